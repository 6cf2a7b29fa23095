/* Records of the kv. Keys begin with a letter, then big-endian numbers, so that their order is the
 * order of files and blocks (BLOCK_ATTR comes last). Every value is
 *
 *   fields (little-endian) ... | u64 XXH3 of the fields, seeded with the XXH3 of the key
 *
 *   S                      superblock: magic, format, cluster, server, salt, start counter, size of
 *                          the journal, checkpointed position (sequence number, offset),
 *                          bytes of the data files
 *   F file                 seal, closed, map, flags (1 complete, 2 damaged, 4 tidy), exceptions n, n x block
 *   B file block           epoch, n, closed, shift, flags (2 damaged, 8 stamped, 16 clone, 32 partial),
 *                          present pages; if stamped: retained pages, a bit for each leaf that has stamps;
 *                          with flag 64: a bit for each live table, and the u32 checksum of each of these;
 *                          with flag 128: the u64 sum of its retained tables' checksums (table_sums.c)
 *   L file block leaf(1)   present bits, sum per present page, runs (u32 location, u8 pages) covering
 *                          the present pages in order. With stamps: a run of no pages, then runs (u64 stamp,
 *                          u8 pages) covering all pages. In a further data file a run has 128 added to its
 *                          pages, and the u8 number of that file follows
 *   R file block leaf(1) keep   pages that are retained up to that epoch, as in L; STAMP_ABSENT: no such page
 *   P file                 its pins: the epoch of their sender, flags (16 clone), the list as it was sent
 *   T                      retained pages of all files
 *   Y                      a generation that the data disk has had (generation.c); from level 30 on
 *   M                      how far the blocks have got their tables' checksums: file, block, pages, u8 done
 *   N file                 epoch, n, map: what all replicas have (store_req.all). The map is masked with the
 *                          start counter, so that it matches no placement after a restart
 *   D file                 the file is deleted; some of its other records are still to be removed
 *   G group                bit per file that was deleted here, for DELETED_GROUP ids in a row; from level 27 on
 *   A chunk                bit per page of the data files, counted in a row, that L and R records refer to
 *   H                      free pages of the data file that may have no blocks: runs (u32 location, u32 pages).
 *                          One of no pages has the number of the data file of those behind it, at first 0
 *
 * A value that fails its sum is damage: ERR_CORRUPT here, a damaged block or file above. From FORMAT_SUMMED on,
 * range sums (common/kv/kv_sums.h) prove that all records but L and R are current, or absent. */
#include "core-server/store/format/format.h"

#include <endian.h>

#include "common/base/bytes.h"
#include "common/base/hash.h"
#include "common/kv/kv_damage.h"
#include "common/kv/kv_sums.h"
#include "core-server/store/format/fetch_jobs.h"
#include "core-server/store/format/key.h"

#define SUPER_MAGIC 0x65726f7473646364ull /* "dcdstore" */
#define FORMAT_VERSION 1
#define FORMAT_RAISED 2 /* it may have stamps, pins and intent logs, which 0.2.0 would misread */
#define FORMAT_LARGE 3  /* ... and places in further data files, which 0.4.0 would misread */
#define FORMAT_SUMMED 4 /* a raised one with range sums, which 0.5.0 would not keep up */
#define FORMAT_SUMMED_LARGE 5
#define RUN_HAS_FILE 128
#define FLAG_COMPLETE 1
#define FLAG_DAMAGED 2
#define FLAG_TIDY 4
#define FLAG_STAMPED 8
#define FLAG_CLONE 16
#define FLAG_PARTIAL 32
#define FLAG_TABLE_SUMS 64
#define FLAG_RETAINED_SUM 128
#define STORED_LOST (UINT32_MAX - 1) /* LOC_LOST in a table */
#define DELETED_GROUP 1024
#define LEAF_VALUE_MAX (8 + LEAF_PAGES * (8 + 6) + 5 + LEAF_PAGES * 9 + 8)

static struct key make_key(char kind, uint64_t a, uint64_t b, unsigned leaf)
{
	struct key k = {.b = {(uint8_t)kind}, .len = 1};

	if (kind == 'S' || kind == 'H' || kind == 'T' || kind == 'Y' || kind == 'M')
		return k;
	put_u64be(k.b + 1, a);
	k.len = 9;
	if (kind == 'F' || kind == 'N' || kind == 'D' || kind == 'G' || kind == 'A' || kind == 'P')
		return k;
	put_u64be(k.b + 9, b);
	k.len = 17;
	if (kind == 'B')
		return k;
	k.b[17] = (uint8_t)leaf;
	k.len = 18;
	return k;
}

static struct key retained_key(const struct block_key *bk, struct table_id id)
{
	struct key k = make_key('R', bk->file, bk->block, id.leaf);

	put_u64be(k.b + k.len, id.keep);
	k.len += 8;
	return k;
}

static uint64_t value_sum(const struct key *k, const uint8_t *p, size_t len)
{
	return hash64_seeded(p, len, hash64(k->b, k->len));
}

/* `p` has room for 8 bytes more. */
static int put_value(struct kv *kv, const struct key *k, uint8_t *p, size_t len)
{
	put_u64le(p + len, value_sum(k, p, len));
	return kv_put(kv, key_span(k), (struct kv_span){p, len + 8});
}

static int check_value(const struct key *k, struct kv_span v, struct cursor *c)
{
	if (v.len < 8 || get_u64le((const uint8_t *)v.p + v.len - 8) != value_sum(k, v.p, v.len - 8))
		return ERR_CORRUPT;
	*c = (struct cursor){.p = v.p, .left = v.len - 8};
	return 0;
}

static int get_value(struct kv *kv, const struct key *k, struct cursor *c)
{
	struct kv_span v;
	int rc = kv_get(kv, key_span(k), &v);

	return rc < 0 ? rc : check_value(k, v, c);
}

static int get_super(struct kv *kv, struct superblock *out)
{
	struct key k = make_key('S', 0, 0, 0);
	struct cursor c;
	uint32_t format;
	int rc = get_value(kv, &k, &c);

	if (rc < 0)
		return rc;
	if (cursor_u64(&c) != SUPER_MAGIC)
		return ERR_CORRUPT;
	format = cursor_u32(&c);
	if (format < FORMAT_VERSION || format > FORMAT_SUMMED_LARGE)
		return ERR_VERSION;
	out->raised = format >= FORMAT_RAISED;
	out->large = format == FORMAT_LARGE || format == FORMAT_SUMMED_LARGE;
	out->summed = format >= FORMAT_SUMMED;
	out->cluster = cursor_u64(&c);
	out->server = cursor_u32(&c);
	out->salt = cursor_u64(&c);
	out->start = cursor_u64(&c);
	out->journal_bytes = cursor_u64(&c);
	out->seq = cursor_u64(&c);
	out->head = cursor_u64(&c);
	out->data_bytes = cursor_u64(&c);
	return cursor_done(&c) ? 0 : ERR_CORRUPT;
}

int format_get_super(struct kv *kv, struct superblock *out)
{
	struct kv_span key, value;
	const int rc = get_super(kv, out);

	if (rc != ERR_CORRUPT &&
	    (rc != -ENOENT || kv_seek_prefix(kv, (struct kv_span){"", 0}, 0, &key, &value) == -ENOENT))
		return rc;
	kv_mark_damaged(kv, "its superblock is missing or fails its checksum");
	return ERR_CORRUPT;
}

static uint32_t format_of(const struct superblock *sb)
{
	if (sb->summed)
		return sb->large ? FORMAT_SUMMED_LARGE : FORMAT_SUMMED;
	return sb->large ? FORMAT_LARGE : sb->raised ? FORMAT_RAISED : FORMAT_VERSION;
}

int format_put_super(struct kv *kv, const struct superblock *sb)
{
	struct key k = make_key('S', 0, 0, 0);
	uint8_t v[80];

	put_u64le(v, SUPER_MAGIC);
	put_u32le(v + 8, format_of(sb));
	put_u64le(v + 12, sb->cluster);
	put_u32le(v + 20, sb->server);
	put_u64le(v + 24, sb->salt);
	put_u64le(v + 32, sb->start);
	put_u64le(v + 40, sb->journal_bytes);
	put_u64le(v + 48, sb->seq);
	put_u64le(v + 56, sb->head);
	put_u64le(v + 64, sb->data_bytes);
	return put_value(kv, &k, v, 72);
}

int format_get_file(struct kv *kv, file_id_t id, struct store_file *out)
{
	struct key k = make_key('F', id, 0, 0);
	struct cursor c;
	uint8_t flags;
	int rc = get_value(kv, &k, &c);

	*out = (struct store_file){0};
	if (rc < 0)
		return rc;
	out->seal = cursor_u64(&c);
	out->closed = cursor_u64(&c);
	out->map = cursor_u64(&c);
	flags = cursor_u8(&c);
	out->complete = flags & FLAG_COMPLETE;
	out->damaged = flags & FLAG_DAMAGED;
	out->tidy = flags & FLAG_TIDY;
	out->exceptions = cursor_u32(&c);
	if (c.bad || c.left != (size_t)out->exceptions * 8)
		return ERR_CORRUPT;
	if (out->exceptions)
		out->exception = mem_new_array(out->exceptions, 8);
	for (unsigned i = 0; i < out->exceptions; i++)
		out->exception[i] = cursor_u64(&c);
	return 0;
}

int format_put_file(struct kv *kv, file_id_t id, const struct store_file *f)
{
	struct key k = make_key('F', id, 0, 0);
	size_t len = 29 + (size_t)f->exceptions * 8;
	uint8_t *v = mem_new(len + 8);
	int rc;

	put_u64le(v, f->seal);
	put_u64le(v + 8, f->closed);
	put_u64le(v + 16, f->map);
	v[24] = (uint8_t)((f->complete ? FLAG_COMPLETE : 0) | (f->damaged ? FLAG_DAMAGED : 0) |
	                  (f->tidy ? FLAG_TIDY : 0));
	put_u32le(v + 25, f->exceptions);
	for (unsigned i = 0; i < f->exceptions; i++)
		put_u64le(v + 29 + (size_t)i * 8, f->exception[i]);
	rc = put_value(kv, &k, v, len);
	mem_free(v);
	return rc;
}

/* The odd factor keeps different starts apart, and spreads them over all bits. */
static uint64_t map_masked(uint64_t map, uint64_t start)
{
	return map ^ start * 0x9e3779b97f4a7c15ull;
}

int format_get_all(struct kv *kv, file_id_t id, uint64_t start, struct store_all *out)
{
	struct key k = make_key('N', id, 0, 0);
	struct cursor c;
	int rc = get_value(kv, &k, &c);

	if (rc < 0)
		return rc;
	out->version = cursor_ver(&c);
	out->map = map_masked(cursor_u64(&c), start);
	return cursor_done(&c) ? 0 : ERR_CORRUPT;
}

int format_put_all(struct kv *kv, file_id_t id, uint64_t start, const struct store_all *all)
{
	struct key k = make_key('N', id, 0, 0);
	uint8_t v[32];

	put_u64le(v, all->version.epoch);
	put_u64le(v + 8, all->version.n);
	put_u64le(v + 16, map_masked(all->map, start));
	return put_value(kv, &k, v, 24);
}

int format_get_dead(struct kv *kv, file_id_t id)
{
	struct key k = make_key('D', id, 0, 0);
	struct cursor c;

	return get_value(kv, &k, &c);
}

int format_put_dead(struct kv *kv, file_id_t id)
{
	struct key k = make_key('D', id, 0, 0);
	uint8_t v[8];

	return put_value(kv, &k, v, 0);
}

/* Of a damaged record all bits are set. */
static void get_deleted_group(struct kv *kv, const struct key *k, uint8_t bits[DELETED_GROUP / 8])
{
	struct cursor c;
	const int rc = get_value(kv, k, &c);

	if (rc == 0 && c.left == DELETED_GROUP / 8)
		memcpy(bits, c.p, DELETED_GROUP / 8);
	else
		memset(bits, rc == -ENOENT ? 0 : 0xff, DELETED_GROUP / 8);
}

bool format_get_deleted(struct kv *kv, file_id_t id)
{
	const struct key k = make_key('G', id / DELETED_GROUP, 0, 0);
	uint8_t bits[DELETED_GROUP / 8];

	get_deleted_group(kv, &k, bits);
	return bits[id % DELETED_GROUP / 8] >> id % 8 & 1;
}

bool format_surely_deleted(struct kv *kv, file_id_t id)
{
	const struct key k = make_key('G', id / DELETED_GROUP, 0, 0);
	uint8_t bits[DELETED_GROUP / 8], all = 0xff;

	get_deleted_group(kv, &k, bits);
	for (size_t i = 0; i < sizeof(bits); i++)
		all &= bits[i];
	return all != 0xff && bits[id % DELETED_GROUP / 8] >> id % 8 & 1;
}

int format_put_deleted(struct kv *kv, file_id_t id)
{
	const struct key k = make_key('G', id / DELETED_GROUP, 0, 0);
	uint8_t v[DELETED_GROUP / 8 + 8];

	get_deleted_group(kv, &k, v);
	v[id % DELETED_GROUP / 8] |= (uint8_t)(1u << id % 8);
	return put_value(kv, &k, v, DELETED_GROUP / 8);
}

static void take_table_sums(struct cursor *c, uint32_t *out)
{
	for (uint64_t left = cursor_u64(c); left; left &= left - 1) {
		const uint32_t sum = cursor_u32(c);

		if (out)
			out[__builtin_ctzll(left)] = sum;
	}
}

static int take_blk(struct cursor *c, struct blk *out, uint32_t *table_sum)
{
	uint8_t flags;

	out->version = cursor_ver(c);
	out->closed = cursor_u64(c);
	out->shift = cursor_u8(c);
	flags = cursor_u8(c);
	out->damaged = flags & FLAG_DAMAGED;
	out->stamped = flags & FLAG_STAMPED;
	out->clone = flags & FLAG_CLONE;
	out->partial = flags & FLAG_PARTIAL;
	out->pages = cursor_u32(c);
	out->retained = out->stamped ? cursor_u32(c) : 0;
	out->stamped_leaves = out->stamped ? cursor_u64(c) : 0;
	out->has_sums = flags & FLAG_TABLE_SUMS;
	if (out->has_sums)
		take_table_sums(c, table_sum);
	out->retained_sum = flags & FLAG_RETAINED_SUM ? cursor_u64(c) : 0;
	if (!cursor_done(c) || out->shift > BLOCK_SHIFT_MAX || (out->shift && out->shift < BLOCK_SHIFT_MIN))
		return ERR_CORRUPT;
	return 0;
}

int format_get_blk(struct kv *kv, struct blk *out, uint32_t *table_sum)
{
	struct key k = make_key('B', out->key.file, out->key.block, 0);
	struct cursor c;
	int rc = get_value(kv, &k, &c);

	return rc < 0 ? rc : take_blk(&c, out, table_sum);
}

struct blk_walk {
	format_each_blk *each;
	void *ctx;
};

static bool walk_blk(void *ctx, struct kv_span key, struct kv_span value)
{
	const struct blk_walk *w = ctx;
	struct blk b = {0};
	struct cursor c;
	struct key k = {.len = key.len};

	if (key.len != 17)
		return true;
	memcpy(k.b, key.p, key.len);
	b.key = (struct block_key){get_u64be(k.b + 1), get_u64be(k.b + 9)};
	if (check_value(&k, value, &c) < 0 || take_blk(&c, &b, NULL) < 0)
		b = (struct blk){.key = b.key, .damaged = true};
	b.exists = true;
	return w->each(w->ctx, &b);
}

int format_walk_blks(struct kv *kv, file_id_t file, uint64_t from, format_each_blk *each, void *ctx)
{
	struct key k = make_key('B', file, from, 0);
	struct blk_walk w = {each, ctx};

	return kv_walk(kv, key_span(&k), 9, walk_blk, &w);
}

struct number_walk {
	format_each_number *each;
	void *ctx;
};

static bool walk_number(void *ctx, struct kv_span key, struct kv_span value UNUSED)
{
	const struct number_walk *w = ctx;

	return key.len != 17 || w->each(w->ctx, get_u64be((const uint8_t *)key.p + 9));
}

int format_walk_blk_numbers(struct kv *kv, struct block_key from, format_each_number *each, void *ctx)
{
	struct key k = make_key('B', from.file, from.block, 0);
	struct number_walk w = {each, ctx};

	return kv_walk(kv, key_span(&k), 9, walk_number, &w);
}

static uint8_t *put_table_sums(uint8_t *q, const struct blk *b)
{
	uint8_t *const bits = q;
	uint64_t live = 0;

	q += 8;
	for (unsigned i = 0; i < b->leaves_n; i++) {
		if (!b->table_sum[i])
			continue;
		live |= 1ull << i;
		put_u32le(q, b->table_sum[i]);
		q += 4;
	}
	put_u64le(bits, live);
	put_u64le(q, b->retained_sum);
	return b->retained_sum ? q + 8 : q;
}

int format_put_blk(struct kv *kv, const struct blk *b)
{
	struct key k = make_key('B', b->key.file, b->key.block, 0);
	uint8_t v[42 + 8 + 4 * BLOCK_LEAVES_MAX + 8 + 8], *end = v + (b->stamped ? 42 : 30);

	put_u64le(v, b->version.epoch);
	put_u64le(v + 8, b->version.n);
	put_u64le(v + 16, b->closed);
	v[24] = b->shift;
	v[25] = (uint8_t)((b->damaged ? FLAG_DAMAGED : 0) | (b->stamped ? FLAG_STAMPED : 0) |
	                  (b->clone ? FLAG_CLONE : 0) | (b->partial ? FLAG_PARTIAL : 0));
	put_u32le(v + 26, b->pages);
	put_u32le(v + 30, b->retained);
	put_u64le(v + 34, b->stamped_leaves);
	if (b->has_sums) {
		v[25] |= (uint8_t)(FLAG_TABLE_SUMS | (b->retained_sum ? FLAG_RETAINED_SUM : 0));
		end = put_table_sums(end, b);
	}
	return put_value(kv, &k, v, (size_t)(end - v));
}

static void take_stamps(struct cursor *c, uint64_t *out)
{
	for (unsigned page = 0; page < LEAF_PAGES && !c->bad;) {
		const uint64_t stamp = cursor_u64(c);
		unsigned n = cursor_u8(c);

		c->bad |= n == 0 || n > LEAF_PAGES - page;
		for (; n && !c->bad; n--, page++)
			if (out)
				out[page] = stamp;
	}
}

/* 32 bits of the checksum with which a table's value ends. 0 is kept for a table that does not exist. */
static uint32_t table_checksum(struct kv_span v)
{
	const uint32_t sum = v.len < 8 ? 0 : get_u32le((const uint8_t *)v.p + v.len - 8);

	return sum ? sum : 1;
}

static int get_table(struct kv *kv, const struct key *k, struct leaf *out, uint32_t *checksum)
{
	struct kv_span v;
	struct cursor c = { 0 };
	unsigned page = 0;
	int rc = kv_get(kv, key_span(k), &v);

	if (checksum)
		*checksum = rc == 0 ? table_checksum(v) : 0;
	if (rc == 0)
		rc = check_value(k, v, &c);
	if (rc < 0)
		return rc;
	out->present = cursor_u64(&c);
	for (unsigned p = 0; p < LEAF_PAGES; p++)
		out->sum[p] = out->present >> p & 1 ? cursor_u64(&c) : 0;
	while (c.left && !c.bad) {
		uint64_t loc = cursor_u32(&c);
		unsigned n = cursor_u8(&c);

		if (n & RUN_HAS_FILE) {
			loc = loc_make(cursor_u8(&c), (uint32_t)loc);
			n -= RUN_HAS_FILE;
			c.bad |= n == 0 || !loc_in_further_file(loc, n);
		} else if (loc == STORED_LOST) {
			loc = LOC_LOST;
			c.bad |= n > 1;
		} else {
			c.bad |= loc + n > DATA_FILE_PAGES;
		}
		if (!n)
			take_stamps(&c, out->stamp);
		for (; n; n--, page++) {
			while (page < LEAF_PAGES && !(out->present >> page & 1))
				page++;
			if (page >= LEAF_PAGES)
				return ERR_CORRUPT;
			out->loc[page] = loc++;
		}
	}
	while (page < LEAF_PAGES && !(out->present >> page & 1))
		page++;
	return cursor_done(&c) && page >= LEAF_PAGES ? 0 : ERR_CORRUPT;
}

static uint8_t *put_stamps(uint8_t *q, const uint64_t *stamp)
{
	memset(q, 0, 5);
	q += 5;
	for (unsigned p = 0; p < LEAF_PAGES; p++) {
		if (p == 0 || stamp[p] != stamp[p - 1]) {
			put_u64le(q, stamp[p]);
			q[8] = 0;
			q += 9;
		}
		q[-1]++;
	}
	return q;
}

/* A run that has no pages yet: they are counted in q[4]. */
static uint8_t *put_run(uint8_t *q, uint64_t loc)
{
	const bool further = loc != LOC_LOST && loc_file(loc) > 0;

	put_u32le(q, loc == LOC_LOST ? STORED_LOST : (uint32_t)loc);
	q[4] = further ? RUN_HAS_FILE : 0;
	if (further)
		q[5] = (uint8_t)loc_file(loc);
	return q + 5 + further;
}

static int del(struct kv *kv, const struct key *k)
{
	int rc = kv_del(kv, key_span(k));

	return rc == -ENOENT ? 0 : rc;
}

/* Pages that have no place in the data file yet are left out. Their records are behind the cut of this
 * checkpoint, so replay restores them. */
static int put_table(struct kv *kv, const struct key *k, const struct leaf *l, const uint64_t *stamp,
                     uint32_t *checksum)
{
	uint8_t v[LEAF_VALUE_MAX];
	uint8_t *q = v + 8, *runs = NULL;
	uint64_t present = 0;
	uint64_t next = LOC_NONE;
	int rc;

	*checksum = 0;
	for (unsigned p = 0; p < LEAF_PAGES; p++) {
		if (!(l->present >> p & 1) || l->loc[p] == LOC_NONE)
			continue;
		present |= 1ull << p;
		put_u64le(q, l->sum[p]);
		q += 8;
	}
	if (!present && !stamp)
		return del(kv, k);
	for (unsigned p = 0; p < LEAF_PAGES; p++) {
		if (!(present >> p & 1))
			continue;
		if (!runs || l->loc[p] != next) {
			runs = q;
			q = put_run(q, l->loc[p]);
		}
		runs[4]++;
		next = l->loc[p] + 1;
	}
	if (stamp)
		q = put_stamps(q, stamp);
	put_u64le(v, present);
	rc = put_value(kv, k, v, (size_t)(q - v));
	*checksum = table_checksum((struct kv_span){v, (size_t)(q - v) + 8});
	return rc;
}

static struct key table_key(const struct block_key *bk, struct table_id id)
{
	return id.keep ? retained_key(bk, id) : make_key('L', bk->file, bk->block, id.leaf);
}

int format_get_table(struct kv *kv, const struct block_key *bk, struct table_id id, struct leaf *out,
                     uint32_t *checksum)
{
	const struct key k = table_key(bk, id);

	return get_table(kv, &k, out, checksum);
}

int format_del_table(struct kv *kv, const struct block_key *bk, struct table_id id)
{
	const struct key k = table_key(bk, id);

	return del(kv, &k);
}

int format_put_table(struct kv *kv, const struct block_key *bk, struct table_id id, const struct leaf *l,
                     uint32_t *checksum)
{
	const struct key k = table_key(bk, id);
	uint64_t stamp[LEAF_PAGES];
	bool any = false;

	if (!id.keep)
		return put_table(kv, &k, l, l->stamp, checksum);
	for (unsigned p = 0; p < LEAF_PAGES; p++) {
		stamp[p] = l->present >> p & 1 && l->loc[p] == LOC_NONE ? STAMP_ABSENT : l->stamp[p];
		any = any || stamp[p] != STAMP_ABSENT;
	}
	*checksum = 0;
	return any ? put_table(kv, &k, l, stamp, checksum) : del(kv, &k);
}

static bool add_retained(void *ctx, struct kv_span key, struct kv_span value)
{
	struct retained_sum *r = ctx;
	struct key k = {.len = MIN(key.len, sizeof(k.b))};
	struct cursor c;

	memcpy(k.b, key.p, k.len);
	r->sum += table_checksum(value);
	r->has_bad_value |= check_value(&k, value, &c) < 0;
	return true;
}

int format_sum_retained(struct kv *kv, const struct block_key *bk, struct retained_sum *out)
{
	const struct key k = retained_key(bk, (struct table_id){0});

	*out = (struct retained_sum){0};
	return kv_walk(kv, key_span(&k), WITHIN_BLOCK, add_retained, out);
}

struct retained_walk {
	format_each_retained *each;
	void *ctx;
};

static bool walk_retained(void *ctx, struct kv_span key, struct kv_span value UNUSED)
{
	const struct retained_walk *w = ctx;
	const uint8_t *k = key.p;

	return key.len != 26 || w->each(w->ctx, get_u64be(k + 9), get_u64be(k + 18));
}

int format_walk_retained(struct kv *kv, file_id_t file, uint64_t from, format_each_retained *each, void *ctx)
{
	const struct key k = retained_key(&(struct block_key){file, from}, (struct table_id){0});
	struct retained_walk w = {each, ctx};

	return kv_walk(kv, key_span(&k), 9, walk_retained, &w);
}

uint64_t format_get_generation(struct kv *kv)
{
	const struct key k = make_key('Y', 0, 0, 0);
	struct cursor c;

	return get_value(kv, &k, &c) == 0 ? cursor_u64(&c) : 0;
}

int format_put_generation(struct kv *kv, uint64_t generation)
{
	const struct key k = make_key('Y', 0, 0, 0);
	uint8_t v[16];

	put_u64le(v, generation);
	return put_value(kv, &k, v, 8);
}

struct sums_cursor format_get_sums_cursor(struct kv *kv)
{
	const struct key k = make_key('M', 0, 0, 0);
	struct sums_cursor at = {0};
	struct cursor c;

	if (get_value(kv, &k, &c) < 0)
		return at;
	at.next.file = cursor_u64(&c);
	at.next.block = cursor_u64(&c);
	at.pages = cursor_u64(&c);
	at.done = cursor_u8(&c);
	return at;
}

int format_put_sums_cursor(struct kv *kv, const struct sums_cursor *at)
{
	const struct key k = make_key('M', 0, 0, 0);
	uint8_t v[25 + 8];

	put_u64le(v, at->next.file);
	put_u64le(v + 8, at->next.block);
	put_u64le(v + 16, at->pages);
	v[24] = at->done;
	return put_value(kv, &k, v, 25);
}

uint64_t format_get_retained_pages(struct kv *kv)
{
	const struct key k = make_key('T', 0, 0, 0);
	struct cursor c;

	return get_value(kv, &k, &c) == 0 ? cursor_u64(&c) : 0;
}

int format_put_retained_pages(struct kv *kv, uint64_t pages)
{
	const struct key k = make_key('T', 0, 0, 0);
	uint8_t v[16];

	put_u64le(v, pages);
	return put_value(kv, &k, v, 8);
}

int format_get_pins(struct kv *kv, file_id_t id, struct store_pins *out)
{
	const struct key k = make_key('P', id, 0, 0);
	struct store_pins got;
	struct cursor c;
	const int rc = get_value(kv, &k, &c);

	*out = (struct store_pins){0};
	if (rc < 0)
		return rc;
	got.epoch = cursor_u64(&c);
	got.clone = cursor_u8(&c) & FLAG_CLONE;
	got.list = (struct span){c.p, (uint32_t)c.left};
	if (c.bad || !pins_valid(got.list))
		return ERR_CORRUPT;
	*out = pins_copy(&got);
	return 0;
}

int format_put_pins(struct kv *kv, file_id_t id, const struct store_pins *pins)
{
	const struct key k = make_key('P', id, 0, 0);
	const size_t len = 9 + (size_t)pins->list.len;
	uint8_t *v = mem_new(len + 8);
	int rc;

	put_u64le(v, pins->epoch);
	v[8] = pins->clone ? FLAG_CLONE : 0;
	if (pins->list.len > 0)
		memcpy(v + 9, pins->list.p, pins->list.len);
	rc = put_value(kv, &k, v, len);
	mem_free(v);
	return rc;
}

int format_get_chunk(struct kv *kv, uint64_t chunk, uint64_t *bits)
{
	struct key k = make_key('A', chunk, 0, 0);
	struct cursor c;
	int rc = get_value(kv, &k, &c);

	if (rc < 0)
		return rc;
	for (unsigned i = 0; i < SPACE_CHUNK_PAGES / 64; i++)
		bits[i] = cursor_u64(&c);
	return cursor_done(&c) ? 0 : ERR_CORRUPT;
}

int format_put_chunk(struct kv *kv, uint64_t chunk, const uint64_t *bits)
{
	struct key k = make_key('A', chunk, 0, 0);
	uint8_t v[SPACE_CHUNK_PAGES / 8 + 8];

	if (kv_is_cold(kv)) /* the thread that commits would wait for one page after the other */
		fetch_chunks(kv, NULL, chunk, 1);
	for (unsigned i = 0; i < SPACE_CHUNK_PAGES / 64; i++)
		put_u64le(v + (size_t)i * 8, bits[i]);
	return put_value(kv, &k, v, SPACE_CHUNK_PAGES / 8);
}

int format_get_holes(struct kv *kv, struct grains *out)
{
	struct key k = make_key('H', 0, 0, 0);
	struct cursor c = { 0 };
	uint32_t file = 0;
	int rc = get_value(kv, &k, &c);

	while (rc == 0 && c.left && !c.bad) {
		const uint32_t first = cursor_u32(&c), pages = cursor_u32(&c);

		c.bad |= pages ? (uint64_t)first + pages > DATA_FILE_PAGES : first >= DATA_FILES_MAX;
		if (pages)
			grains_add(out, loc_make(file, first), pages);
		else
			file = first;
	}
	return rc == 0 && c.bad ? ERR_CORRUPT : rc;
}

static uint8_t *put_hole(uint8_t *q, uint32_t first, uint64_t pages)
{
	put_u32le(q, first);
	put_u32le(q + 4, (uint32_t)pages);
	return q + 8;
}

int format_put_holes(struct kv *kv, const struct grains *g)
{
	struct key k = make_key('H', 0, 0, 0);
	uint8_t *v = mem_new(g->n * 16 + 8), *q = v;
	uint32_t file = 0;
	int rc;

	for (size_t i = 0; i < g->n; i++) {
		if (loc_file(g->v[i].loc) != file) {
			file = loc_file(g->v[i].loc);
			q = put_hole(q, file, 0);
		}
		q = put_hole(q, (uint32_t)g->v[i].loc, g->v[i].pages);
	}
	rc = put_value(kv, &k, v, (size_t)(q - v));
	mem_free(v);
	return rc;
}

/* First key at or after `from` of the same kind and, for `same` more bytes, the same numbers. */
static bool next_key(struct kv *kv, const struct key *from, size_t same, struct key *out)
{
	struct kv_span k, v;
	struct key behind;
	int rc = kv_seek_prefix(kv, key_span(from), 1 + same, &k, &v);

	if (rc == ERR_CORRUPT && key_skip_damage(kv, from, 1 + same, &behind))
		rc = kv_seek_prefix(kv, key_span(&behind), 1 + same, &k, &v);
	if (rc < 0 || k.len != from->len)
		return false;
	memcpy(out->b, k.p, k.len);
	out->len = k.len;
	return true;
}

static bool next_id(struct kv *kv, char kind, file_id_t from, file_id_t *out)
{
	struct key k = make_key(kind, from, 0, 0);

	if (!next_key(kv, &k, 0, &k))
		return false;
	*out = get_u64be(k.b + 1);
	return true;
}

bool format_next_file(struct kv *kv, file_id_t from, file_id_t *out)
{
	return next_id(kv, 'F', from, out);
}

bool format_next_dead(struct kv *kv, file_id_t from, file_id_t *out)
{
	return next_id(kv, 'D', from, out);
}

bool format_next_blk(struct kv *kv, file_id_t file, uint64_t from, uint64_t *out)
{
	struct key k = make_key('B', file, from, 0);

	if (!next_key(kv, &k, 8, &k))
		return false;
	*out = get_u64be(k.b + 9);
	return true;
}

bool format_next_any_blk(struct kv *kv, struct block_key *bk)
{
	struct key k = make_key('B', bk->file, bk->block, 0);

	if (!next_key(kv, &k, 0, &k))
		return false;
	*bk = (struct block_key){get_u64be(k.b + 1), get_u64be(k.b + 9)};
	return true;
}

bool format_next_leaf(struct kv *kv, struct block_key *bk, unsigned *i, bool any_block)
{
	struct key k = make_key('L', bk->file, bk->block, *i);

	if (*i > UINT8_MAX || !next_key(kv, &k, any_block ? 8 : 16, &k))
		return false;
	bk->block = get_u64be(k.b + 9);
	*i = k.b[17];
	return true;
}

bool format_next_retained(struct kv *kv, struct block_key *bk, struct table_id *id, bool any_block)
{
	struct key k = retained_key(bk, *id);

	if (!next_key(kv, &k, any_block ? 8 : 16, &k))
		return false;
	bk->block = get_u64be(k.b + 9);
	*id = (struct table_id){k.b[17], get_u64be(k.b + 18)};
	return true;
}

int format_del_pins(struct kv *kv, file_id_t id)
{
	struct key k = make_key('P', id, 0, 0);

	return del(kv, &k);
}

int format_del_file(struct kv *kv, file_id_t id)
{
	struct key k = make_key('F', id, 0, 0);

	return del(kv, &k);
}

int format_del_all(struct kv *kv, file_id_t id)
{
	struct key k = make_key('N', id, 0, 0);

	return del(kv, &k);
}

int format_del_dead(struct kv *kv, file_id_t id)
{
	struct key k = make_key('D', id, 0, 0);

	return del(kv, &k);
}

int format_del_blk(struct kv *kv, const struct block_key *bk)
{
	struct key k = make_key('B', bk->file, bk->block, 0);

	return del(kv, &k);
}

int format_check_blk_sum(struct kv *kv, const struct block_key *bk)
{
	const struct key k = make_key('B', bk->file, bk->block, 0);

	return kv_check_stored_sum(kv, key_span(&k));
}

bool format_check_others(struct kv *kv, struct others_cursor *at, unsigned records)
{
	static const char kinds[] = "ADFGHMNPSTY";

	for (; kinds[at->kind] && records > 0; records--) {
		struct key k = make_key(kinds[at->kind], at->number, 0, 0);
		const bool found = next_key(kv, &k, 0, &k) && kv_check_stored_sum(kv, key_span(&k)) == 0;

		at->number = found && k.len > 1 ? get_u64be(k.b + 1) + 1 : 0;
		at->kind += at->number == 0;
	}
	return kinds[at->kind];
}

unsigned format_fetch(struct kv *reader, char kind, const struct block_key *bk, struct table_id id,
                      enum key_scope scope, unsigned records)
{
	const struct key k = kind == 'R' ? retained_key(bk, id) : make_key(kind, bk->file, bk->block, id.leaf);

	return kv_fetch_records(reader, key_span(&k), MIN((size_t)scope, k.len), records);
}
