#include "common/wire/attr_record.h"

#include "common/base/bytes.h"

#define MAGIC 0x72746164u /* "datr" */
#define NOTE_MAGIC 0x746f6e64u /* "dnot" */
#define CLONE_MAGIC 0x6e6c6364u /* "dcln" */
#define BASE_AT (PAGE_BYTES - 1 - CLONE_DEPTH_MAX * LAYER_BYTES)
#define PATH_AT (PAGE_BYTES - ATTR_PATH_BYTES_MAX)
#define STEP_HEAD_BYTES 9

static_assert(ATTR_RECORD_BYTES == 4 + 5 * 8 + 16, "layout");

void attr_record_encode(const struct attr_record *a, uint8_t page[PAGE_BYTES])
{
	memset(page, 0, PAGE_BYTES);
	put_u32le(page, MAGIC);
	put_u64le(page + 4, a->size);
	put_u64le(page + 12, a->atime);
	put_u64le(page + 20, a->mtime);
	put_u64le(page + 28, a->ctime);
	put_u64le(page + 36, a->trim_from);
	put_u64le(page + 44, a->trim_at.epoch);
	put_u64le(page + 52, a->trim_at.n);
}

int attr_record_decode(const uint8_t *p, size_t len, struct attr_record *out)
{
	struct cursor c = {p, len, false};
	uint32_t magic = cursor_u32(&c);

	out->size = cursor_u64(&c);
	out->atime = cursor_u64(&c);
	out->mtime = cursor_u64(&c);
	out->ctime = cursor_u64(&c);
	out->trim_from = cursor_u64(&c);
	out->trim_at = cursor_ver(&c);
	if (c.bad || magic != MAGIC || out->size > FILE_BYTES_MAX)
		return ERR_CORRUPT;
	return 0;
}

void attr_note_encode(const struct attr_note *n, uint8_t page[PAGE_BYTES])
{
	put_u32le(page + 60, NOTE_MAGIC);
	put_u64le(page + 64, n->map);
	for (size_t i = 0; i < SITES_WANTED; i++) {
		put_u16le(page + 72 + 2 * i, n->site[i]);
		put_u32le(page + 78 + 4 * i, n->moved[i]);
	}
	page[90] = n->block_shift;
	put_u32le(page + 91, n->mode);
	put_u32le(page + 95, n->uid);
	put_u32le(page + 99, n->gid);
	put_u16le(page + PATH_AT - 2, 0);
}

static bool has_base(const uint8_t page[PAGE_BYTES])
{
	return get_u32le(page + ATTR_RECORD_BYTES) == CLONE_MAGIC;
}

void attr_base_encode(const struct base *b, uint8_t page[PAGE_BYTES])
{
	uint8_t bytes[LAYERS_MAX * LAYER_BYTES];
	const struct span layers = base_encode(b, bytes);

	CHECK(b->layers > 0 && b->layers <= CLONE_DEPTH_MAX);
	put_u32le(page + ATTR_RECORD_BYTES, CLONE_MAGIC);
	page[BASE_AT] = (uint8_t)b->layers;
	memcpy(page + BASE_AT + 1, layers.p, layers.len);
}

int attr_base_decode(const uint8_t page[PAGE_BYTES], struct base *out)
{
	if (!has_base(page))
		return -ENOENT;
	if (page[BASE_AT] == 0 || page[BASE_AT] > CLONE_DEPTH_MAX)
		return ERR_CORRUPT;
	return base_decode((struct span){page + BASE_AT + 1, (uint32_t)page[BASE_AT] * LAYER_BYTES}, out);
}

bool attr_note_add_step(uint8_t page[PAGE_BYTES], struct attr_step step)
{
	const uint32_t used = get_u16le(page + PATH_AT - 2), len = used + STEP_HEAD_BYTES + step.name.len;
	uint8_t *p = page + PATH_AT + used;

	CHECK(step.name.len <= NAME_BYTES_MAX);
	if (len > (has_base(page) ? BASE_AT - PATH_AT : ATTR_PATH_BYTES_MAX))
		return false;
	put_u64le(p, step.dir);
	p[8] = (uint8_t)step.name.len;
	memcpy(p + STEP_HEAD_BYTES, step.name.p, step.name.len);
	put_u16le(page + PATH_AT - 2, (uint16_t)len);
	return true;
}

int attr_note_decode(const uint8_t page[PAGE_BYTES], struct attr_note *out)
{
	struct cursor c = {page + ATTR_RECORD_BYTES, PAGE_BYTES - ATTR_RECORD_BYTES, false};
	const uint32_t magic = cursor_u32(&c);

	if (magic != NOTE_MAGIC && magic != CLONE_MAGIC)
		return magic ? ERR_CORRUPT : -ENOENT;
	*out = (struct attr_note){.map = cursor_u64(&c)};
	for (unsigned i = 0; i < SITES_WANTED; i++)
		out->site[i] = cursor_u16(&c);
	for (unsigned i = 0; i < SITES_WANTED; i++)
		out->moved[i] = cursor_u32(&c);
	out->block_shift = cursor_u8(&c);
	out->mode = cursor_u32(&c);
	out->uid = cursor_u32(&c);
	out->gid = cursor_u32(&c);
	out->path.len = cursor_u16(&c);
	out->path.p = cursor_take(&c, out->path.len);
	if (c.bad || out->block_shift < BLOCK_SHIFT_MIN || out->block_shift > BLOCK_SHIFT_MAX)
		return ERR_CORRUPT;
	return 0;
}

bool attr_path_next(struct span *path, struct attr_step *out)
{
	struct cursor c = {path->p, path->len, false};
	struct span *name = &out->name;

	out->dir = cursor_u64(&c);
	name->len = cursor_u8(&c);
	name->p = cursor_take(&c, name->len);
	if (c.bad || !out->dir || (name->len <= 2 && memcmp(name->p, "..", name->len) == 0) ||
	    memchr(name->p, '/', name->len) || memchr(name->p, 0, name->len))
		return false;
	*path = (struct span){c.p, (uint32_t)c.left};
	return true;
}
