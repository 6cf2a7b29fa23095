#include "cli/snapshots/qcow2.h"

#include "common/base/bytes.h"

#define MAGIC 0x514649fbu
#define REFCOUNT_ORDER 4 /* 16 bits */
#define ENTRY_ZERO 1u
#define SNAPSHOT_ID "1"
#define SNAPSHOT_NAME "exported"

/* A cluster is a page where possible, so that an image has no more than has changed. QEMU takes a refcount
 * table of at most 8 MiB, which then reaches 8 TiB, and four times as far with each further bit. */
static unsigned cluster_bits(uint64_t size)
{
	unsigned bits = 12;

	while (size > (uint64_t)1 << (2 * bits + 18))
		bits++;
	return bits;
}

uint64_t qcow2_cluster_bytes(uint64_t size)
{
	return (uint64_t)1 << cluster_bits(size);
}

/* How much of the disk an L2 table maps. */
static uint64_t table_span(const struct qcow2 *q)
{
	return (uint64_t)1 << (2 * q->bits - 3);
}

static uint64_t l1_entries(const struct qcow2 *q)
{
	return DIV_UP(q->label.size, table_span(q));
}

static uint64_t count_l2_tables(const struct qcow2 *q)
{
	uint64_t tables = 0, next = 0;

	for (size_t i = 0; i < q->ranges->n; i++) {
		const struct range *r = &q->ranges->at[i];
		const uint64_t end = DIV_UP(r->off + r->len, table_span(q));

		tables += end - MAX(next, r->off / table_span(q));
		next = end;
	}
	return tables;
}

void qcow2_plan(struct qcow2 *q)
{
	const uint64_t cluster = qcow2_cluster_bytes(q->label.size);
	uint64_t blocks = 0, before;

	q->bits = cluster_bits(q->label.size);
	q->copy_at = 1 + DIV_UP(l1_entries(q) * 8, cluster);
	q->entry_at = q->copy_at + DIV_UP(l1_entries(q) * 8, cluster);
	q->l2_at = q->entry_at + 1;
	q->table_at = q->l2_at + count_l2_tables(q);
	do { /* the refcount blocks count themselves, too */
		before = blocks;
		q->blocks_at = q->table_at + DIV_UP(blocks * 8, cluster);
		q->data_at = q->blocks_at + blocks;
		q->end = q->data_at + DIV_UP(ranges_bytes(q->ranges, true), cluster);
		blocks = DIV_UP(q->end, cluster / 2);
	} while (blocks != before);
}

/* --- writing --- */

struct out {
	const struct qcow2 *q;
	int fd, rc; /* the first error stays */
};

static void put(struct out *o, uint64_t cluster, const uint8_t *bytes, uint64_t len)
{
	if (o->rc == 0)
		o->rc = write_all(o->fd, bytes, len, cluster << o->q->bits);
}

static void put_mapping(struct out *o)
{
	const struct qcow2 *q = o->q;
	const uint64_t cluster = (uint64_t)1 << q->bits, span = table_span(q);
	uint8_t *l1 = mem_new_array(l1_entries(q) + 1, 8), *l2 = mem_new(cluster);
	uint64_t table = q->l2_at - 1, data = q->data_at, index = UINT64_MAX;

	for (size_t i = 0; i < q->ranges->n; i++) {
		const struct range *r = &q->ranges->at[i];

		for (uint64_t off = r->off; off < r->off + r->len; off += cluster) {
			if (off / span != index) {
				put(o, table++, l2, index == UINT64_MAX ? 0 : cluster);
				memset(l2, 0, cluster);
				index = off / span;
				put_u64be(l1 + 8 * index, table << q->bits);
			}
			put_u64be(l2 + 8 * (off % span >> q->bits),
			          r->data ? data++ << q->bits : ENTRY_ZERO);
		}
	}
	put(o, table, l2, index == UINT64_MAX ? 0 : cluster);
	CHECK(table + 1 == q->table_at && data == q->end);
	put(o, 1, l1, 8 * l1_entries(q));
	put(o, q->copy_at, l1, 8 * l1_entries(q));
	mem_free(l2);
	mem_free(l1);
}

static uint8_t refcount(const struct qcow2 *q, uint64_t cluster)
{
	if (cluster >= q->end)
		return 0;
	return cluster >= q->data_at || (cluster >= q->l2_at && cluster < q->table_at) ? 2 : 1;
}

static void put_refcounts(struct out *o)
{
	const struct qcow2 *q = o->q;
	const uint64_t cluster = (uint64_t)1 << q->bits, blocks = q->data_at - q->blocks_at;
	uint8_t *table = mem_new_array(blocks, 8), *block = mem_new(cluster);

	for (uint64_t b = 0; b < blocks; b++) {
		for (uint64_t i = 0; i < cluster / 2; i++)
			block[2 * i + 1] = refcount(q, b * (cluster / 2) + i);
		put(o, q->blocks_at + b, block, cluster);
		put_u64be(table + 8 * b, (q->blocks_at + b) << q->bits);
	}
	put(o, q->table_at, table, 8 * blocks);
	mem_free(block);
	mem_free(table);
}

static void put_pair(uint8_t *at, uint64_t first, uint64_t second)
{
	put_u64be(at, first << 32 | second);
}

static void put_snapshot(struct out *o)
{
	const struct qcow2 *q = o->q;
	uint8_t e[80] = {0};

	put_u64be(e, l1_entries(q) ? q->copy_at << q->bits : 0);
	put_pair(e + 8, l1_entries(q), strlen(SNAPSHOT_ID) << 16 | strlen(SNAPSHOT_NAME));
	put_pair(e + 16, q->label.taken_ms / 1000, 0);
	put_pair(e + 32, 0, 16); /* two more fields: the sizes of the machine's state, and of the disk */
	put_u64be(e + 48, ALIGN_UP(q->label.size, QCOW2_SECTOR_BYTES));
	memcpy(e + 56, SNAPSHOT_ID SNAPSHOT_NAME, sizeof(SNAPSHOT_ID SNAPSHOT_NAME));
	put(o, q->entry_at, e, sizeof(e));
}

static void put_label(uint8_t *at, const struct qcow2_label *label)
{
	put_u64be(at, label->ino);
	put_u64be(at + 8, label->taken_ms);
	put_u64be(at + 16, label->size);
}

static void put_header(struct out *o)
{
	const struct qcow2 *q = o->q;
	const size_t backing = q->backing ? strlen(q->backing) : 0;
	uint8_t h[PAGE_BYTES] = {0}, *at = h + QCOW2_HEADER_BYTES;

	CHECK(backing <= QCOW2_BACKING_MAX);
	put_pair(h, MAGIC, 3);
	put_pair(h + 16, backing, q->bits);
	put_u64be(h + 24, ALIGN_UP(q->label.size, QCOW2_SECTOR_BYTES));
	put_pair(h + 32, 0, l1_entries(q));
	put_u64be(h + 40, l1_entries(q) ? (uint64_t)1 << q->bits : 0);
	put_u64be(h + 48, q->table_at << q->bits);
	put_pair(h + 56, q->blocks_at - q->table_at, 1);
	put_u64be(h + 64, q->entry_at << q->bits);
	put_pair(h + 96, REFCOUNT_ORDER, QCOW2_HEADER_BYTES);
	put_pair(at, QCOW2_EXTENSION_LABEL, QCOW2_LABEL_BYTES);
	put_label(at + 8, &q->label);
	at += 8 + QCOW2_LABEL_BYTES;
	put_pair(at, QCOW2_EXTENSION_PARENT, QCOW2_PARENT_BYTES);
	put_label(at + 8, &q->parent.label);
	put_u64be(at + 8 + QCOW2_LABEL_BYTES, q->parent.written);
	at += 8 + QCOW2_PARENT_BYTES;
	if (backing) {
		put_pair(at, QCOW2_EXTENSION_BACKING_FORMAT, 5);
		memcpy(at + 8, "qcow2", 6);
		at += 16 + 8; /* eight zeros end the extensions */
		put_u64be(h + 8, (uint64_t)(at - h));
		memcpy(at, q->backing, backing + 1);
	}
	put(o, 0, h, sizeof(h));
}

int qcow2_finish(const struct qcow2 *q, int fd)
{
	struct out o = {.q = q, .fd = fd};

	put_mapping(&o);
	put_snapshot(&o);
	put_refcounts(&o);
	if (o.rc == 0 && (ftruncate(fd, (off_t)(q->end << q->bits)) < 0 || fsync(fd) < 0))
		return -errno;
	put_header(&o);
	return o.rc == 0 && fsync(fd) < 0 ? -errno : o.rc;
}

/* --- reading --- */

static bool get(int fd, uint8_t *bytes, uint64_t len, uint64_t off)
{
	return pread(fd, bytes, len, (off_t)off) == (ssize_t)len;
}

bool qcow2_is_unchanged(int fd, const struct qcow2_label *label)
{
	const struct qcow2 q = {.label = *label, .bits = cluster_bits(label->size)};
	const uint64_t bytes = 8 * l1_entries(&q);
	uint8_t h[QCOW2_HEADER_BYTES], entry[8], now[PAGE_BYTES], then[PAGE_BYTES];

	if (!get(fd, h, sizeof(h), 0) || get_u64be(h + 24) != ALIGN_UP(label->size, QCOW2_SECTOR_BYTES) ||
	    (uint32_t)get_u64be(h + 56) != 1 || !get(fd, entry, sizeof(entry), get_u64be(h + 64)) ||
	    get_u64be(entry) != (bytes ? (1 + DIV_UP(bytes, (uint64_t)1 << q.bits)) << q.bits : 0))
		return false;
	for (uint64_t at = 0; at < bytes; at += sizeof(now)) {
		const uint64_t len = MIN(bytes - at, sizeof(now));

		if (!get(fd, now, len, get_u64be(h + 40) + at) || !get(fd, then, len, get_u64be(entry) + at) ||
		    memcmp(now, then, len) != 0)
			return false;
	}
	return true;
}
