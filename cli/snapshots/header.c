#include "cli/snapshots/header.h"

#define BITS_MIN 9
#define BITS_MAX 21
#define V2_HEADER_BYTES 72u
#define OTHERS_BYTES 65536u /* where the other formats have their names */
#define FEATURE_CORRUPT 2u
#define FEATURE_DATA_FILE 4u
#define EXTENSION_DATA_FILE 0x44415441u
#define REFCOUNT_TABLE_MAX (8u << 20)

static uint32_t get_u32be(const uint8_t *p)
{
	return __builtin_bswap32(get_u32le(p));
}

static bool begins(struct span s, const char *magic, size_t len)
{
	return s.len >= len && memcmp(s.p, magic, len) == 0;
}

/* As for QEMU, a name ends at its first zero, and an empty one is none. False: it does not fit. */
static bool take_name(struct span s, uint64_t off, uint64_t len, struct header_name *out)
{
	if (len > QCOW2_BACKING_MAX || off > s.len || len > s.len - off)
		return false;
	memcpy(out->text, s.p + off, len);
	out->text[len] = '\0';
	out->is_there = out->text[0] != '\0';
	return true;
}

/* --- qcow2 --- */

static bool take_label(struct span e, struct qcow2_label *out)
{
	*out = (struct qcow2_label){get_u64be(e.p), get_u64be(e.p + 8), get_u64be(e.p + 16)};
	return out->size <= FILE_BYTES_MAX;
}

static bool take_extension(uint32_t type, struct span e, struct header *h)
{
	switch (type) {
	case QCOW2_EXTENSION_BACKING_FORMAT:
		h->backing_is_qcow2 = e.len == 5 && begins(e, "qcow2", 5);
		h->backing_is_raw = e.len == 3 && begins(e, "raw", 3);
		return true;
	case EXTENSION_DATA_FILE:
		return take_name(e, 0, e.len, &h->data_file);
	case QCOW2_EXTENSION_LABEL:
		h->labelled = true;
		return e.len == QCOW2_LABEL_BYTES && take_label(e, &h->label);
	case QCOW2_EXTENSION_PARENT:
		h->knows_parent = true;
		h->parent.written = e.len == QCOW2_PARENT_BYTES && get_u64be(e.p + QCOW2_LABEL_BYTES) != 0;
		return e.len == QCOW2_PARENT_BYTES && take_label(e, &h->parent.label);
	default:
		return true;
	}
}

static bool take_extensions(struct span s, uint64_t at, struct header *h)
{
	while (at + 8 <= s.len && get_u32be(s.p + at) != 0) {
		const struct span e = {s.p + at + 8, get_u32be(s.p + at + 4)};

		if (e.len > s.len - at - 8 || !take_extension(get_u32be(s.p + at), e, h))
			return false;
		at += 8 + ALIGN_UP((uint64_t)e.len, 8);
	}
	return true;
}

static bool parse_qcow2(struct span s, struct header *h)
{
	uint64_t name_at, features = 0, length = V2_HEADER_BYTES;
	uint32_t version;

	if (s.len < QCOW2_HEADER_BYTES)
		return false;
	version = get_u32be(s.p + 4);
	name_at = get_u64be(s.p + 8);
	h->bits = get_u32be(s.p + 20);
	h->size = get_u64be(s.p + 24);
	h->refcount_table = get_u64be(s.p + 48);
	h->refcount_clusters = get_u32be(s.p + 56);
	h->refcount_order = version == 3 ? get_u32be(s.p + 96) : 4;
	if ((version != 2 && version != 3) || h->bits < BITS_MIN || h->bits > BITS_MAX ||
	    h->refcount_order > 6 || h->refcount_clusters << h->bits > REFCOUNT_TABLE_MAX)
		return false;
	s.len = MIN(s.len, 1u << h->bits);
	if (version == 3) {
		features = get_u64be(s.p + 72);
		length = get_u32be(s.p + 100);
	}
	if ((version == 3 && length < QCOW2_HEADER_BYTES) || length > s.len ||
	    (name_at && !take_name(s, name_at, get_u32be(s.p + 16), &h->backing)) ||
	    !take_extensions((struct span){s.p, name_at ? (uint32_t)name_at : s.len}, length, h))
		return false;
	h->corrupt = features & FEATURE_CORRUPT;
	h->data_file.is_there = features & FEATURE_DATA_FILE;
	return true;
}

/* --- of the others only the files that they need --- */

static bool parse_qcow(struct span s, struct header *h)
{
	return s.len >= 20 &&
	       (!get_u64be(s.p + 8) || take_name(s, get_u64be(s.p + 8), get_u32be(s.p + 16), &h->backing));
}

static bool parse_qed(struct span s, struct header *h)
{
	return s.len >= 64 &&
	       (!(s.p[16] & 1) || take_name(s, get_u32le(s.p + 56), get_u32le(s.p + 60), &h->backing));
}

/* Its descriptor is text. If that is the whole file, all data is in others. */
static bool parse_vmdk(struct span s, struct header *h)
{
	static const char key[] = "parentFileNameHint=\"";
	const uint8_t *at = memmem(s.p, s.len, key, strlen(key)), *end;

	h->data_file.is_there = s.p[0] == '#';
	if (!at)
		return true;
	at += strlen(key);
	end = memchr(at, '"', (size_t)(s.p + s.len - at));
	return end && take_name(s, (uint64_t)(at - s.p), (uint64_t)(end - at), &h->backing);
}

static enum header_format format_of(struct span s)
{
	if (begins(s, "QFI\xfb", 4))
		return begins(s, "QFI\xfb\0\0\0\1", 8) ? FORMAT_QCOW : FORMAT_QCOW2;
	if (begins(s, "QED", 4))
		return FORMAT_QED;
	return begins(s, "KDMV", 4) || begins(s, "# Disk DescriptorFile", 21) ? FORMAT_VMDK : FORMAT_OTHER;
}

void header_parse(struct span start, struct header *out)
{
	static bool (*const parse[])(struct span, struct header *) = {[FORMAT_QCOW] = parse_qcow,
	                                                              [FORMAT_QCOW2] = parse_qcow2,
	                                                              [FORMAT_QED] = parse_qed,
	                                                              [FORMAT_VMDK] = parse_vmdk};
	const enum header_format format = format_of(start);

	*out = (struct header){.format = format};
	if (format != FORMAT_OTHER && !parse[format](start, out))
		*out = (struct header){.format = format, .damaged = true};
}

/* --- files --- */

static uint32_t bytes_to_parse(struct span page)
{
	const enum header_format format = format_of(page);

	if (page.len < PAGE_BYTES || format == FORMAT_OTHER)
		return page.len;
	return format == FORMAT_QCOW2 ? 1u << MIN(get_u32be(page.p + 20), (uint32_t)BITS_MAX) : OTHERS_BYTES;
}

int header_read(int fd, struct header *out)
{
	uint8_t *bytes = mem_new(PAGE_BYTES);
	ssize_t n = pread(fd, bytes, PAGE_BYTES, 0);
	const uint32_t all = n < 0 ? 0 : bytes_to_parse((struct span){bytes, (uint32_t)n});
	int rc;

	if (all > PAGE_BYTES) {
		bytes = mem_resize(bytes, all, 1);
		n = pread(fd, bytes, all, 0);
	}
	rc = n < 0 ? -errno : 0;
	header_parse((struct span){bytes, n < 0 ? 0 : (uint32_t)n}, out);
	mem_free(bytes);
	return rc;
}

/* The end of the last byte in that part of the file that is not zero; 0: there is none. -1: it is not there. */
static int64_t used_bytes(int fd, uint64_t off, uint8_t *bytes, uint64_t len)
{
	if (off > INT64_MAX || pread(fd, bytes, len, (off_t)off) != (ssize_t)len)
		return -1;
	while (len > 0 && bytes[len - 1] == 0)
		len--;
	return (int64_t)len;
}

/* The last cluster in use is the last one with a refcount. QEMU's own files may end amid it. */
bool header_is_cut_off(int fd, const struct header *h)
{
	const uint64_t cluster = (uint64_t)1 << h->bits, table_bytes = h->refcount_clusters << h->bits;
	uint8_t *table = mem_new(table_bytes + 1), *block = mem_new(cluster);
	const int64_t in_table = used_bytes(fd, h->refcount_table, table, table_bytes);
	int64_t in_block = in_table > 0 ? 0 : -1;
	uint64_t n = in_table > 0 ? DIV_UP((uint64_t)in_table, 8) : 0, last;
	struct stat st;

	while (in_block == 0 && n > 0)
		if (get_u64be(table + 8 * --n))
			in_block = used_bytes(fd, get_u64be(table + 8 * n), block, cluster);
	mem_free(block);
	mem_free(table);
	if (in_block <= 0 || fstat(fd, &st) < 0)
		return true;
	last = (n * cluster + (uint64_t)in_block - 1) * 8 >> h->refcount_order;
	return last >= (h->labelled ? (uint64_t)st.st_size / cluster : DIV_UP((uint64_t)st.st_size, cluster));
}
