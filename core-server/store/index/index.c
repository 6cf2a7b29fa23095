/* The cache of file and block records. What is dirty or held stays; the rest goes, least recently
 * used first, when index_bytes is passed. A record that fails its checksum is damage: the block or
 * file counts for nothing and is rewritten as damaged by the next checkpoint. */
#include "core-server/store/format/format.h"

#include "common/base/trace.h"

#define FILE_COST 400
#define BLK_COST 400
#define SLOT_COST (sizeof(struct leaf *) + sizeof(uint32_t)) /* for each table that a block may have */

/* --- sorted arrays of new ids --- */
static size_t lower_bound(const uint64_t *v, size_t n, uint64_t x)
{
	size_t lo = 0, hi = n;

	while (lo < hi) {
		size_t mid = lo + (hi - lo) / 2;

		if (v[mid] < x)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

void index_fresh_add(uint64_t **v, size_t *n, size_t *max, uint64_t x)
{
	size_t i = lower_bound(*v, *n, x);

	if (i < *n && (*v)[i] == x)
		return;
	if (*n == *max) {
		*max = *max ? *max * 2 : 8;
		*v = mem_resize(*v, *max, sizeof(uint64_t));
	}
	memmove(*v + i + 1, *v + i, (*n - i) * sizeof(uint64_t));
	(*v)[i] = x;
	(*n)++;
}

void index_fresh_del(uint64_t *v, size_t *n, uint64_t x)
{
	size_t i = lower_bound(v, *n, x);

	if (i == *n || v[i] != x)
		return;
	memmove(v + i, v + i + 1, (*n - i - 1) * sizeof(uint64_t));
	(*n)--;
}

/* --- files --- */
static void touch_file(struct store *s, struct file *f)
{
	DL_DELETE(s->index.file_lru, f);
	DL_APPEND(s->index.file_lru, f);
}

struct file *index_file(struct store *s, file_id_t id)
{
	struct file *f;
	int rc;

	HASH_FIND(hh, s->index.files, &id, sizeof(id), f);
	if (f) {
		touch_file(s, f);
		return f;
	}
	f = mem_new(sizeof(*f));
	f->id = id;
	HASH_ADD(hh, s->index.files, id, sizeof(id), f);
	DL_APPEND(s->index.file_lru, f);
	s->index.bytes += FILE_COST;
	rc = format_get_file(s->kv, id, &f->rec);
	f->exists = f->in_kv = rc != -ENOENT;
	f->was_deleted = !f->exists && format_surely_deleted(s->kv, id);
	if (rc == ERR_CORRUPT) {
		f->rec = (struct store_file){.damaged = true};
		TRACE("store.damaged.record op file block", STORE_FILE, id, 0, 0);
		index_damage_file(s, f, SEAL_UNKNOWN);
	} else if (rc < 0 && rc != -ENOENT) {
		store_fail(s, rc, "reading the record of file %" PRIu64 " failed: %s", id, err_text(rc));
	}
	return f;
}

void index_set_pins(struct store *s, struct file *f, const struct store_pins *pins)
{
	s->index.bytes -= f->pins.list.len;
	s->index.bytes += pins->list.len;
	pins_fini(&f->pins);
	f->pins = pins_copy(pins);
	f->pins_loaded = true;
}

static void free_file(struct store *s, struct file *f)
{
	index_set_pins(s, f, &(struct store_pins){0});
	HASH_DEL(s->index.files, f);
	DL_DELETE(s->index.file_lru, f);
	mem_free(f->rec.exception);
	mem_free(f->fresh);
	mem_free(f);
	s->index.bytes -= FILE_COST;
}

void index_dirty_file(struct store *s, struct file *f)
{
	if (!f->dirty)
		DL_APPEND2(s->index.dirty_files, f, dprev, dnext);
	f->dirty = true;
	if (!f->in_kv && f->exists)
		index_fresh_add(&s->index.fresh_files, &s->index.fresh_n, &s->index.fresh_max, f->id);
}

/* The record of the file is lost: its seal cannot be lower than `seal`, and what the
 * file's blocks are worth (closed, exceptions, complete) is not known any more. */
void index_damage_file(struct store *s, struct file *f, uint64_t seal)
{
	mem_free(f->rec.exception);
	f->rec = (struct store_file){
		.seal = MAX(f->exists ? f->rec.seal : 0, seal), .map = f->rec.map, .damaged = true};
	f->exists = true;
	index_dirty_file(s, f);
	s->index.damaged++;
}

/* --- blocks --- */
void index_set_shift(struct store *s, struct blk *b, uint8_t shift)
{
	CHECK(shift >= BLOCK_SHIFT_MIN && shift <= BLOCK_SHIFT_MAX);
	if (b->shift)
		return;
	b->shift = shift;
	b->leaves_n = b->key.block == BLOCK_ATTR ? 1 : DIV_UP(blk_pages(b), LEAF_PAGES);
	b->leaves = mem_new_array(b->leaves_n, SLOT_COST);
	b->table_sum = (uint32_t *)(b->leaves + b->leaves_n);
	s->index.bytes += b->leaves_n * SLOT_COST;
}

static void load_blk(struct store *s, struct blk *b)
{
	const file_id_t file = b->key.file;
	const uint64_t block = b->key.block;
	uint32_t table_sum[BLOCK_LEAVES_MAX] = {0};
	const int rc = b->file->kv_dead ? -ENOENT : format_get_blk(s->kv, b, table_sum);

	b->exists = b->in_kv = rc != -ENOENT;
	if (b->shift) {
		uint8_t shift = b->shift;

		b->shift = 0;
		index_set_shift(s, b, shift);
		memcpy(b->table_sum, table_sum, b->leaves_n * sizeof(*table_sum));
	}
	if (rc == ERR_CORRUPT) {
		b->damaged = true;
		b->version = VERSION_NONE;
		b->closed = 0;
		b->pages = b->retained = 0;
		b->shift = 0;
		b->stamped_leaves = 0;
		b->partial = false;
		b->has_sums = s->index.summed; /* none of its tables counts */
		s->index.damaged++;
		TRACE("store.damaged.record file block", file, block, 0, 0);
	} else if (rc < 0 && rc != -ENOENT) {
		store_fail(s, rc, "reading the record of file %" PRIu64 " block %" PRIu64 " failed: %s",
		           file, block, err_text(rc));
	}
	b->retained_saved = b->retained;
}

struct blk *index_blk(struct store *s, file_id_t file, uint64_t block)
{
	struct block_key key = {file, block};
	struct file *f;
	struct blk *b;

	HASH_FIND(hh, s->index.blks, &key, sizeof(key), b);
	if (b) {
		DL_DELETE(s->index.blk_lru, b);
		DL_APPEND(s->index.blk_lru, b);
		return b;
	}
	f = index_file(s, file);
	b = mem_new(sizeof(*b));
	b->key = key;
	b->file = f;
	HASH_ADD(hh, s->index.blks, key, sizeof(key), b);
	DL_APPEND(s->index.blk_lru, b);
	DL_APPEND2(f->blks, b, fprev, fnext);
	s->index.bytes += BLK_COST;
	load_blk(s, b);
	return b;
}

/* Pages without a place in the data file held a reservation for one. */
void index_free_overlay(struct store *s, struct leaf *l)
{
	if (!l->overlay)
		return;
	for (unsigned p = 0; p < LEAF_PAGES; p++) {
		if (!l->overlay->buf[p])
			continue;
		jbuf_put(l->overlay->buf[p]);
		if (l->loc[p] == LOC_NONE)
			space_unreserve(s, 1);
	}
	mem_free(l->overlay);
	l->overlay = NULL;
}

static void free_stamps(struct store *s, struct leaf *l)
{
	s->index.bytes -= l->stamp ? STAMPS_COST : 0;
	mem_free(l->stamp);
	l->stamp = NULL;
}

static void add_stamps(struct store *s, struct leaf *l)
{
	l->stamp = mem_new(STAMPS_COST);
	s->index.bytes += STAMPS_COST;
}

void index_stamp_leaf(struct store *s, struct blk *b, unsigned i)
{
	if (!b->leaves[i]->stamp)
		add_stamps(s, b->leaves[i]);
	b->stamped_leaves |= 1ull << i;
}

void index_unstamp(struct store *s, struct blk *b)
{
	for (unsigned i = 0; i < b->leaves_n; i++)
		if (b->leaves[i])
			free_stamps(s, b->leaves[i]);
	b->stamped = b->clone = b->partial = false;
	b->stamped_leaves = 0;
}

void index_supersede(struct store *s, const struct leaf *l)
{
	for (unsigned p = 0; l && p < LEAF_PAGES; p++)
		if (l->present >> p & 1 && loc_real(l->loc[p]))
			space_supersede(s, l->loc[p]);
}

void index_drop_leaf(struct store *s, struct blk *b, unsigned i)
{
	struct leaf *l = b->leaves[i];

	if (!l)
		return;
	if ((b->dirty_leaves | b->cut_leaves) >> i & 1) {
		CHECK(s->index.dirty_bytes >= LEAF_COST);
		s->index.dirty_bytes -= LEAF_COST;
	}
	b->dirty_leaves &= ~(1ull << i);
	b->cut_leaves &= ~(1ull << i);
	index_free_overlay(s, l);
	free_stamps(s, l);
	mem_free(l);
	b->leaves[i] = NULL;
	s->index.bytes -= LEAF_COST;
}

/* Forgets the places of the block's pages: they may be reused once nothing refers to them. */
static void drop_pages(struct store *s, struct blk *b)
{
	for (unsigned i = 0; i < b->leaves_n; i++) {
		index_supersede(s, b->leaves[i]);
		index_drop_leaf(s, b, i);
	}
	retained_forget(s, b);
	b->stamped_leaves = 0;
	b->partial = false;
	b->version = VERSION_NONE;
	b->closed = 0;
	b->pages = 0;
}

/* The page tables it has in the kv stay there, with their space, until a whole INSTALL replaces
 * them. */
void index_damage(struct store *s, struct blk *b)
{
	struct file *f = b->file;

	drop_pages(s, b);
	b->exists = b->damaged = true;
	index_dirty_head(s, b);
	if (f->rec.complete || !f->exists) {
		f->rec.complete = false;
		f->exists = true;
		index_dirty_file(s, f);
	}
	s->index.damaged++;
	TRACE("store.damaged file block", b->key.file, b->key.block, 0, 0);
}

/* An empty page table, whatever the kv has. */
struct leaf *index_leaf_new(struct store *s, struct blk *b, unsigned i)
{
	struct leaf *l;

	if (b->leaves[i])
		return b->leaves[i];
	l = mem_new(sizeof(*l));
	memset(l->loc, 0xff, sizeof(l->loc));
	b->leaves[i] = l;
	s->index.bytes += LEAF_COST;
	return l;
}

/* A missing page table is a hole or was lost. A record without checksums only says how many pages there are. */
static bool lost_tables(struct store *s, struct blk *b)
{
	struct blk rec = {.key = b->key};
	uint32_t pages = 0;

	if (b->has_sums || b->whole || format_get_blk(s->kv, &rec, NULL) < 0)
		return false;
	for (unsigned i = 0; i < b->leaves_n && pages < rec.pages; i++) {
		struct leaf l = {0};

		if (format_get_table(s->kv, &b->key, (struct table_id){i, 0}, &l, NULL) == 0)
			pages += (uint32_t)__builtin_popcountll(l.present);
	}
	b->whole = pages >= rec.pages;
	return !b->whole;
}

struct leaf *index_leaf(struct store *s, struct blk *b, unsigned i, bool make)
{
	struct leaf *l;
	int rc;

	if (!b->shift || i >= b->leaves_n)
		return NULL;
	if (b->leaves[i])
		return b->leaves[i];
	l = mem_new(sizeof(*l));
	memset(l->loc, 0xff, sizeof(l->loc));
	rc = -ENOENT;
	if (b->in_kv && !b->damaged && !b->file->kv_dead) {
		if (b->stamped_leaves >> i & 1)
			add_stamps(s, l);
		rc = b->has_sums ? table_get_checked(s, &b->key, (struct table_id){i, 0}, b->table_sum[i], l)
		                 : format_get_table(s->kv, &b->key, (struct table_id){i, 0}, l, NULL);
		if (rc == -ENOENT && (l->stamp || lost_tables(s, b)))
			rc = ERR_CORRUPT;
	}
	if (rc < 0)
		free_stamps(s, l);
	if (rc == ERR_CORRUPT) {
		mem_free(l);
		index_damage(s, b);
		return NULL;
	}
	if (rc < 0 && rc != -ENOENT) {
		store_fail(s, rc, "reading the page table of file %" PRIu64 " block %" PRIu64
		           " failed: %s", b->key.file, b->key.block, err_text(rc));
	}
	if (rc < 0 && !make) {
		mem_free(l);
		return NULL;
	}
	b->leaves[i] = l;
	s->index.bytes += LEAF_COST;
	return l;
}

static void free_blk(struct store *s, struct blk *b)
{
	for (unsigned i = 0; i < b->leaves_n; i++)
		index_drop_leaf(s, b, i);
	retained_uncache(s, b, true);
	s->index.bytes -= BLK_COST + b->leaves_n * SLOT_COST;
	mem_free(b->leaves);
	HASH_DEL(s->index.blks, b);
	DL_DELETE(s->index.blk_lru, b);
	DL_DELETE2(b->file->blks, b, fprev, fnext);
	mem_free(b);
}

void index_dirty_head(struct store *s, struct blk *b)
{
	if (!b->dirty)
		DL_APPEND2(s->index.dirty_blks, b, dprev, dnext);
	b->dirty = true;
	if (!b->in_kv && b->exists)
		index_fresh_add(&b->file->fresh, &b->file->fresh_n, &b->file->fresh_max, b->key.block);
}

void index_dirty(struct store *s, struct blk *b, unsigned leaf)
{
	if (!((b->dirty_leaves | b->cut_leaves) >> leaf & 1))
		s->index.dirty_bytes += LEAF_COST;
	b->dirty_leaves |= 1ull << leaf;
	index_dirty_head(s, b);
}

/* The file was deleted: its blocks in memory become blocks that never existed. */
void index_forget_blocks(struct store *s, struct file *f)
{
	struct blk *b;

	DL_FOREACH2(f->blks, b, fnext)
	{
		drop_pages(s, b);
		index_unstamp(s, b);
		b->exists = b->in_kv = b->damaged = false;
		s->index.retained_unsaved += b->retained_saved; /* they go with the file's tables in the kv */
		b->retained_saved = 0;
	}
	f->fresh_n = 0;
}

void index_hold(struct file *f, struct blk *b)
{
	f->refs++;
	if (b)
		b->refs++;
}

void index_release(struct file *f, struct blk *b)
{
	f->refs--;
	if (b)
		b->refs--;
}

static bool blk_idle(const struct blk *b)
{
	return !b->refs && !b->dirty && !b->cut && !b->inflight && !b->preparing;
}

void index_trim(struct store *s)
{
	struct blk *b, *bt;
	struct file *f, *ft;
	unsigned budget = 64; /* for each call, since callers come often */

	if (s->index.bytes - s->index.dirty_bytes <= s->config.index_bytes)
		return;
	DL_FOREACH_SAFE(s->index.blk_lru, b, bt)
	{
		if (!budget-- || s->index.bytes - s->index.dirty_bytes <= s->config.index_bytes)
			break;
		if (blk_idle(b)) {
			free_blk(s, b);
		} else {
			DL_DELETE(s->index.blk_lru, b);
			DL_APPEND(s->index.blk_lru, b);
		}
	}
	budget = 16;
	DL_FOREACH_SAFE(s->index.file_lru, f, ft)
	{
		if (!budget--)
			break;
		if (!f->blks && !f->refs && !f->dirty && !f->cut && !f->waiting && !f->kv_dead &&
		    !f->fresh_n)
			free_file(s, f);
		else
			touch_file(s, f);
	}
}

void index_free(struct store *s)
{
	struct blk *b, *bt;
	struct file *f, *ft;

	DL_FOREACH_SAFE(s->index.blk_lru, b, bt)
		free_blk(s, b);
	DL_FOREACH_SAFE(s->index.file_lru, f, ft)
		free_file(s, f);
	mem_free(s->index.fresh_files);
	mem_free(s->index.uncounted.files);
}

static void mark_table(struct store *s, const struct leaf *l)
{
	for (unsigned p = 0; l && p < LEAF_PAGES; p++) {
		if (!(l->present >> p & 1))
			continue;
		if (loc_real(l->loc[p]))
			space_mark(s, l->loc[p], 1);
		else if (leaf_memory(l, p))
			space_reserve_page(s);
	}
}

void index_mark_space(struct store *s)
{
	struct blk *b;

	DL_FOREACH(s->index.blk_lru, b)
	{
		for (unsigned i = 0; i < b->leaves_n; i++)
			mark_table(s, b->leaves[i]);
		for (unsigned i = 0; i < b->tables_n; i++)
			mark_table(s, &b->tables[i]->leaf);
	}
}

/* --- what callers may ask --- */
bool store_has_deleted(struct store *s, file_id_t file)
{
	const struct file *f;

	HASH_FIND(hh, s->index.files, &file, sizeof(file), f);
	return (f && f->note_deleted) || format_get_deleted(s->kv, file);
}

bool store_had_file(struct store *s, file_id_t file)
{
	const struct file *f = index_file(s, file);

	return !f->exists && f->was_deleted;
}

bool store_get_file(struct store *s, file_id_t file, struct store_file *out)
{
	struct file *f;

	index_trim(s); /* before, as it might drop what is looked up now */
	f = index_file(s, file);
	*out = f->exists ? f->rec : (struct store_file){0};
	return f->exists;
}

uint64_t index_start_counter(const struct store *s)
{
	return s->start + store_uncounted(s);
}

struct store_all store_get_all(struct store *s, file_id_t file)
{
	struct file *f;

	index_trim(s);
	f = index_file(s, file);
	if (!f->all_loaded && (f->kv_dead || format_get_all(s->kv, file, index_start_counter(s), &f->all) < 0))
		f->all = (struct store_all){0};
	f->all_loaded = true;
	return f->all;
}

bool store_get_block(struct store *s, file_id_t file, uint64_t block, struct store_block *out)
{
	struct blk *b;

	index_trim(s);
	b = index_blk(s, file, block);
	*out = blk_told(b);
	return b->exists;
}

uint8_t store_block_shift(struct store *s, file_id_t file, uint64_t block)
{
	return index_blk(s, file, block)->shift;
}

bool store_next_block(struct store *s, file_id_t file, uint64_t from, uint64_t *block,
                      struct store_block *out)
{
	for (;; from = *block + 1) {
		struct file *f = index_file(s, file);
		size_t i = lower_bound(f->fresh, f->fresh_n, from);
		bool found = !f->kv_dead && format_next_blk(s->kv, file, from, block);

		if (i < f->fresh_n && (!found || f->fresh[i] < *block)) {
			*block = f->fresh[i];
			found = true;
		}
		if (!found)
			return false;
		if (store_get_block(s, file, *block, out))
			return true;
		if (*block == UINT64_MAX) /* dropped, as others may be that the kv still has */
			return false;
	}
}

/* A rescue also looks for blocks whose file's record lies in a damaged part of the index. */
static bool next_saved_file(struct store *s, file_id_t from, file_id_t *out)
{
	const bool found = format_next_file(s->kv, from, out);
	struct block_key key = {from, 0};

	if (!s->config.read_only || !format_next_any_blk(s->kv, &key) || (found && *out <= key.file))
		return found;
	*out = key.file;
	return true;
}

file_id_t store_next_file(struct store *s, file_id_t after)
{
	while (after != UINT64_MAX) {
		size_t i = lower_bound(s->index.fresh_files, s->index.fresh_n, after + 1);
		file_id_t next = 0;
		struct store_file rec;
		bool found = next_saved_file(s, after + 1, &next);

		if (i < s->index.fresh_n && (!found || s->index.fresh_files[i] < next)) {
			next = s->index.fresh_files[i];
			found = true;
		}
		if (!found)
			return 0;
		if (store_get_file(s, next, &rec)) /* may be deleted and not removed yet */
			return next;
		after = next;
	}
	return 0;
}

uint64_t store_damaged(const struct store *s)
{
	return s->index.damaged;
}

bool store_is_exception(const struct store_file *rec, uint64_t block)
{
	unsigned low = 0, high = rec->exceptions;

	while (low < high) {
		unsigned mid = low + (high - low) / 2;

		if (rec->exception[mid] < block)
			low = mid + 1;
		else
			high = mid;
	}
	return low < rec->exceptions && rec->exception[low] == block;
}

uint64_t store_closed_of(const struct store_file *rec, uint64_t block, const struct store_block *b)
{
	if (b->damaged)
		return 0;
	return store_is_exception(rec, block) ? b->closed : MAX(b->closed, rec->closed);
}
