/* Where pages lie in the data file, and how many disk requests that makes of a sequential MiB. */
#include <criterion/criterion.h>

#include "common/base/mem.h"
#include "common/base/random.h"
#include "common/kv/kv_ops.h"
#include "core-server/store/space/bitmap.h"
#include "tests/unit/store/suite.h"

#define FILE 42
#define SHIFT 20
#define PAGES 256u
#define BYTES (PAGES * PAGE_BYTES)

/* --- the allocator against a model with a byte for each page --- */

#define MODEL_PAGES (5 * SPACE_CHUNK_PAGES + 77)

struct model {
	struct store store;
	struct random random;
	bool used[MODEL_PAGES];
	uint32_t pages;
};

/* From 1 to `most`, small numbers more often. */
static uint32_t some(struct model *m, uint32_t most)
{
	const uint32_t bound = 2u << random_below(&m->random, 13);

	return 1 + (uint32_t)random_below(&m->random, MIN(bound, most));
}

static void model_alloc(struct model *m)
{
	const uint32_t want = some(m, 4096);
	uint32_t best = 0, best_at = 0;
	uint64_t loc = 0;

	for (uint32_t p = 0, run = 0; p < m->pages && best < want; p++) {
		run = m->used[p] ? 0 : run + 1;
		if (run > best) {
			best = run;
			best_at = p + 1 - run;
		}
	}
	m->store.space.reserved = want;
	cr_assert_eq(space_alloc(&m->store, want, &loc), best);
	cr_assert(!best || loc == best_at, "%u pages at %" PRIu64 ", not at %u", best, loc, best_at);
	memset(m->used + best_at, 1, best);
}

static void model_take_last(struct model *m)
{
	const uint32_t least = 16, most = least + some(m, 20000);
	uint32_t end = m->pages, run = 0;
	struct grains taken = {0};

	for (uint32_t p = m->pages; p-- > 0 && run < most && (!m->used[p] || run < least);) {
		run = m->used[p] ? 0 : run + 1;
		end = m->used[p] ? p : end;
	}
	run = run < least ? 0 : run;
	cr_assert_eq(space_take_last(&m->store, least, most, &taken), run);
	cr_assert(!run || (taken.n == 1 && taken.v[0].loc == end - run));
	memset(m->used + end - run, 1, run);
	mem_free(taken.v);
}

static void model_free(struct model *m)
{
	const uint32_t from = (uint32_t)random_below(&m->random, m->pages), most = some(m, m->pages - from);
	uint32_t n = 0;

	while (n < most && m->used[from + n])
		m->used[from + n++] = false;
	if (n)
		space_unmark(&m->store, from, n);
}

static void model_restart(struct model *m)
{
	uint64_t left = 0;

	for (uint32_t p = 0; p < m->pages; p++) {
		m->used[p] &= random_below(&m->random, 1000) > 0;
		space_commit(&m->store, p, m->used[p]);
		left += !m->used[p];
	}
	space_use_committed(&m->store);
	cr_assert_eq(m->store.space.free, left);
	for (uint32_t p = 0; p < m->pages; p++)
		space_commit(&m->store, p, false);
}

Test(store_allocator, takes_the_first_run_that_fits_or_else_the_longest)
{
	for (uint64_t seed = 1; seed <= 4; seed++) {
		struct model *m = mem_new(sizeof(*m));

		random_seed(&m->random, seed);
		m->store.config.file_pages = DATA_FILE_PAGES;
		space_init(&m->store, 0, false);
		for (unsigned i = 0; i < 3000; i++) {
			if (i % 25 == 0 && m->pages < MODEL_PAGES) {
				m->pages += some(m, MODEL_PAGES - m->pages);
				space_set_pages(&m->store, m->pages);
			}
			if (i % 500 == 499)
				model_restart(m);
			if (i % 40 == 0)
				model_take_last(m);
			if (random_below(&m->random, 2 + seed) == 0)
				model_alloc(m);
			else
				model_free(m);
		}
		while (m->store.space.free > 0)
			model_alloc(m);
		cr_assert_null(memchr(m->used, 0, m->pages), "the last page is found, too");
		model_alloc(m);
		space_fini(&m->store);
		mem_free(m);
	}
}

Test(store_allocator, finds_runs_in_any_segment_and_over_their_borders)
{
	const uint64_t pages = 5 * (uint64_t)SEGMENT_PAGES + 9;
	struct store *s = mem_new(sizeof(*s));
	struct grains taken = {0};
	uint64_t loc;

	s->config.file_pages = DATA_FILE_PAGES;
	space_init(s, 0, false);
	for (uint64_t at = 0; at < pages; at = s->space.pages) {
		space_set_pages(s, MIN(at + SEGMENT_PAGES / 2 + 1, pages));
		space_mark(s, at, s->space.pages - at);
		if (at == 0)
			space_unmark(s, 7, 20);
	}
	space_unmark(s, 2 * SEGMENT_PAGES - 30, 100);
	space_unmark(s, 4 * SEGMENT_PAGES - 10, 20);
	space_unmark(s, pages - 15, 15);
	cr_assert_eq(space_take_last(s, 16, 1000, &taken), 20);
	cr_assert_eq(taken.v[0].loc, 4 * SEGMENT_PAGES - 10);
	s->space.reserved = 1000;
	cr_assert(space_alloc(s, 200, &loc) == 100 && loc == 2 * SEGMENT_PAGES - 30);
	cr_assert(space_alloc(s, 200, &loc) == 20 && loc == 7);
	cr_assert_eq(space_take_last(s, 16, 1000, &taken), 0);
	cr_assert(space_alloc(s, 200, &loc) == 15 && loc == pages - 15);
	mem_free(taken.v);
	space_fini(s);
	mem_free(s);
}

/* --- requests for the data file --- */

static const struct disk_ops *plain;
static unsigned reads, writes;
static uint64_t version;
static uint8_t bytes[BYTES];

static void count(struct disk *d, struct disk_req *r)
{
	reads += r->op == DISK_READ && r->file == rig.store->data.file[0];
	writes += r->op == DISK_WRITE && r->file == rig.store->data.file[0];
	plain->submit(d, r);
}

static void open_store(uint64_t data_bytes_max)
{
	static struct disk_ops ops;
	const struct store_config c = {.journal_bytes = 4u << 20, .data_bytes_max = data_bytes_max};

	rig_init(&rig, 1, 256u << 20, &c);
	cr_assert_eq(rig_open(&rig), 0);
	plain = rig.disk->ops;
	ops = *plain;
	ops.submit = count;
	rig.disk->ops = &ops;
}

TestSuite(store_places, .fini = suite_teardown);

/* Whole pages of one byte; 0: holes. A snapshot has each even epoch. */
static struct store_req request(uint64_t block, uint64_t epoch, uint32_t first, uint32_t pages, uint8_t fill)
{
	struct store_req r = {.op = STORE_WRITE, .file = FILE, .block = block, .block_shift = SHIFT,
	                      .zero = !fill, .off = first * PAGE_BYTES, .len = pages * PAGE_BYTES,
	                      .version = {epoch, ++version}, .seal = epoch, .map = 1,
	                      .stamped = epoch > 1, .keep = epoch - 1};

	memset(bytes, fill, r.len);
	if (fill)
		r.data = (struct slice){rig_data(bytes, r.len), 0, r.len};
	return r;
}

static int run(struct store_req r)
{
	const int rc = rig_do(&rig, &r);

	iobuf_put(r.data.buf);
	return rc;
}

static int put(uint64_t block, uint64_t epoch, uint32_t first, uint32_t pages, uint8_t fill)
{
	return run(request(block, epoch, first, pages, fill));
}

/* Leaves what the epoch sees in `bytes`. */
static unsigned reads_for(uint64_t block, uint64_t epoch)
{
	reads = 0;
	cr_assert_eq(rig_read_epoch(&rig, FILE, block, SHIFT, epoch, bytes), 0);
	return reads;
}

/* Every second page of so many blocks becomes free. */
static void make_holes(uint64_t blocks)
{
	for (uint64_t b = 0; b < blocks; b++)
		for (uint32_t p = 0; p < PAGES; p += 2)
			cr_assert_eq(put(b, 1, p, 1, 0), 0);
	cr_assert_eq(rig_checkpoint(&rig), 0);
}

Test(store_places, grows_the_file_rather_than_split_a_large_write)
{
	uint64_t size;

	open_store(0);
	for (uint64_t b = 0; b < 40; b++)
		cr_assert_eq(put(b, 1, 0, PAGES, 'a'), 0);
	make_holes(40);
	size = rig.store->space.pages;
	writes = 0;
	for (uint64_t b = 40; b < 80; b++)
		cr_assert_eq(put(b, 1, 0, PAGES, 'b'), 0);
	cr_assert_eq(writes, 40);
	cr_assert_gt(rig.store->space.pages, size);
	cr_assert_eq(reads_for(79, 0), 1);
}

Test(store_places, splits_large_writes_over_the_last_pages_of_a_full_disk)
{
	uint64_t blocks = 0;

	open_store(8u << 20);
	while (put(blocks, 1, 0, PAGES, 'a') == 0)
		blocks++;
	make_holes(4);
	cr_assert_eq(put(blocks, 1, 0, PAGES, 'b'), 0);
	cr_assert_eq(put(blocks + 1, 1, 0, PAGES, 'c'), 0);
	cr_assert_eq(put(blocks + 2, 1, 0, PAGES, 'd'), -ENOSPC);
	cr_assert_eq(rig_crash(&rig), 0);
	cr_assert_gt(reads_for(blocks + 1, 0), PAGES / 2);
	cr_assert(bytes[0] == 'c' && memcmp(bytes, bytes + 1, BYTES - 1) == 0);
}

/* The rig's index has a file system of its own, of which it is told here that it holds nothing yet. */
static uint64_t holds_nothing(struct kv *kv UNUSED)
{
	return 0;
}

Test(store_places, does_not_grow_for_a_run_into_what_the_index_needs)
{
	static struct kv_ops ops;

	open_store(0);
	for (uint32_t p = 0; p < rig.store->space.pages; p += PAGES)
		space_mark(rig.store, p, 1);
	ops = *rig.kv->ops;
	ops.held = holds_nothing;
	rig.kv->ops = &ops;
	sim_disk_set_bytes(rig.disk, sim_disk_used(rig.disk) + INDEX_SLACK + (8u << 20));
	cr_assert_not(grow_run_start(rig.store, 4096));
	sim_disk_set_bytes(rig.disk, 256u << 20);
	cr_assert(grow_run_start(rig.store, 4096));
	rig_run(&rig);
	cr_assert_not(grow_run_start(rig.store, 4096), "it is there");
}

/* --- snapshots --- */

#define HOURS 48
#define HOURLY 3 /* pages: about 1 % */

static uint8_t fills[HOURS + 1][PAGES]; /* of each page, as the snapshot after that hour has it */

static void begin_with_a_block(void)
{
	open_store(0);
	cr_assert_eq(put(0, 1, 0, PAGES, 'a'), 0);
	cr_assert_eq(rig_checkpoint(&rig), 0);
	memset(fills, 'a', sizeof(fills));
}

static unsigned reads_checked(uint64_t epoch, const uint8_t *fill)
{
	const unsigned n = reads_for(0, epoch);

	for (uint32_t at = 0; at < BYTES; at += PAGE_BYTES / 2)
		cr_assert_eq(bytes[at], fill[at / PAGE_BYTES], "epoch %" PRIu64 ", byte %u", epoch, at);
	return n;
}

Test(store_places, keeps_the_live_pages_together_under_hourly_snapshots)
{
	struct random r;

	begin_with_a_block();
	random_seed(&r, 1);
	reads = writes = 0;
	for (uint8_t hour = 1; hour <= HOURS; hour++) {
		memcpy(fills[hour], fills[hour - 1], PAGES);
		for (unsigned i = 0; i < HOURLY; i++) {
			const uint32_t p = (uint32_t)random_below(&r, PAGES);

			cr_assert_eq(put(0, 2u * hour + 1, p, 1, hour), 0);
			fills[hour][p] = hour;
		}
		if (hour % 8 == 0)
			cr_assert_eq(rig_crash(&rig), 0);
		cr_assert_eq(rig_checkpoint(&rig), 0);
	}
	cr_assert_leq(reads, HOURS * HOURLY);
	cr_assert_leq(writes, 2 * HOURS * HOURLY);
	cr_assert_eq(reads_checked(0, fills[HOURS]), 1);
	for (unsigned hour = 0; hour < HOURS; hour++)
		(void)reads_checked(2 * hour + 2, fills[hour]);
}

Test(store_places, reads_no_old_page_unless_that_keeps_the_live_ones_together)
{
	begin_with_a_block();
	cr_assert_eq(put(1, 1, 7, 1, 'a'), 0);
	cr_assert_eq(rig_checkpoint(&rig), 0);
	reads = 0;
	cr_assert_eq(put(0, 1, 0, 1, 'b'), 0, "no snapshot");
	cr_assert_eq(put(0, 3, 64, 64, 'b'), 0, "a large write");
	cr_assert_eq(put(0, 3, 128, 2, 0), 0, "a discard");
	cr_assert_eq(put(1, 3, 7, 1, 'b'), 0, "a page without neighbours");
	cr_assert_eq(reads, 0);
	cr_assert_eq(put(0, 3, 200, 8, 'b'), 0);
	cr_assert_eq(rig_checkpoint(&rig), 0);
	cr_assert_eq(put(0, 3, 200, 8, 'c'), 0, "retained already");
	cr_assert_eq(reads, 1);
}

/* As a copy brings them: every fourth page from `first` on. */
static int install(uint64_t epoch, uint32_t first, uint8_t fill)
{
	struct store_req r = request(0, epoch, 0, PAGES / 4, fill);
	uint8_t set[PAGES / 8];
	uint64_t stamps[PAGES];

	memset(set, 0x11 << first, sizeof(set));
	for (uint32_t p = 0; p < PAGES; p++)
		stamps[p] = epoch;
	r.op = STORE_INSTALL;
	r.set = (struct span){set, sizeof(set)};
	r.stamps = stamps;
	return run(r);
}

Test(store_places, keeps_the_live_pages_together_when_a_copy_brings_their_history)
{
	begin_with_a_block();
	cr_assert_eq(install(3, 1, 'b'), 0);
	for (uint32_t p = 1; p < PAGES; p += 4)
		fills[1][p] = 'b';
	cr_assert_eq(rig_checkpoint(&rig), 0);
	cr_assert_eq(reads_checked(0, fills[1]), 1);
	(void)reads_checked(2, fills[0]);
}

static bool is_x(void *ctx UNUSED, const uint8_t *p)
{
	return p[0] == 'x' && p[PAGE_BYTES - 1] == 'x';
}

/* The change has good pages before and behind the bad one, and one that is only in the journal. */
static void replace_a_bad_page(bool unreadable)
{
	struct store_req r;
	const uint32_t bad = 8;
	uint64_t sum;

	begin_with_a_block();
	cr_assert_eq(put(0, 1, bad, 1, 'x'), 0);
	cr_assert_eq(put(0, 1, 12, 1, fills[0][12] = 'y'), 0);
	cr_assert_eq(rig_checkpoint(&rig), 0);
	cr_assert_eq(put(0, 1, 16, 1, fills[0][16] = 'z'), 0);
	cr_assert_eq((unreadable ? sim_disk_break_if : sim_disk_rot_if)(rig.disk, "data", is_x, NULL), 1);
	cr_assert_eq(install(3, 0, 'b'), 0);
	cr_assert_eq(rig_crash(&rig), 0);
	cr_assert_eq(rig_checkpoint(&rig), 0);
	for (uint32_t p = 0; p < PAGES; p += 4)
		fills[1][p] = 'b';
	cr_assert_eq(reads_checked(0, fills[1]), 3, "only the bad page has given up its place");
	cr_assert_eq(rig_read_epoch(&rig, FILE, 0, SHIFT, 2, bytes), ERR_CORRUPT);

	r = request(0, 3, 0, 1, fills[0][bad] = 'x');
	sum = page_sum(FILE, 0, bad, bytes);
	r.op = STORE_MEND;
	r.set = (struct span){(const uint8_t[]){0, 1}, 2};
	r.sums = (const uint8_t *)&sum;
	cr_assert_eq(run(r), 0);
	(void)reads_checked(2, fills[0]);
}

Test(store_places, retains_a_rotten_page_where_it_is)
{
	replace_a_bad_page(false);
}

Test(store_places, retains_an_unreadable_page_where_it_is)
{
	replace_a_bad_page(true);
}

static void on_answer(struct store_req *req)
{
	container_of(req, struct rig_write, req)->answered = true;
}

Test(store_places, gives_the_disk_few_reads_of_one_file_at_a_time)
{
	enum { BLOCKS = 40 };
	struct rig_write w[BLOCKS] = {0};

	open_store(0);
	for (uint64_t b = 0; b < BLOCKS; b++)
		cr_assert_eq(put(b, 3, 0, 16, 'a'), 0);
	reads = 0;
	for (uint64_t b = 0; b < BLOCKS; b++) {
		w[b].req = request(b, 5, 1, 1, 'b');
		w[b].req.done = on_answer;
		store_submit(rig.store, &w[b].req);
		iobuf_put(w[b].req.data.buf);
	}
	cr_assert_eq(reads, 16);
	rig_run(&rig);
	cr_assert_eq(reads, BLOCKS);
	for (uint64_t b = 0; b < BLOCKS; b++)
		cr_assert(w[b].answered && w[b].req.result == 0);
}
