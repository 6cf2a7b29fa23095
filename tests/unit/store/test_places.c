/* Where pages lie in the data file, and how many disk requests that makes of a sequential MiB. */
#include <criterion/criterion.h>

#include "common/base/mem.h"
#include "common/base/random.h"
#include "common/kv/kv_ops.h"
#include "core-server/store/format/format.h"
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
	uint32_t best = 0, best_at = 0, loc = 0;

	for (uint32_t p = 0, run = 0; p < m->pages && best < want; p++) {
		run = m->used[p] ? 0 : run + 1;
		if (run > best) {
			best = run;
			best_at = p + 1 - run;
		}
	}
	m->store.space.reserved = want;
	cr_assert_eq(space_alloc(&m->store, want, &loc), best);
	cr_assert(!best || loc == best_at, "%u pages at %u, not at %u", best, loc, best_at);
	memset(m->used + best_at, true, best);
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
		space_init(&m->store, 0);
		for (unsigned i = 0; i < 3000; i++) {
			if (i % 25 == 0 && m->pages < MODEL_PAGES) {
				m->pages += some(m, MODEL_PAGES - m->pages);
				space_set_pages(&m->store, m->pages);
			}
			if (i % 500 == 499)
				model_restart(m);
			if (random_below(&m->random, 2 + seed) == 0)
				model_alloc(m);
			else
				model_free(m);
		}
		while (m->store.space.free > 0)
			model_alloc(m);
		cr_assert_null(memchr(m->used, false, m->pages), "the last page is found, too");
		model_alloc(m);
		space_fini(&m->store);
		mem_free(m);
	}
}

/* --- requests for the data file --- */

static const struct disk_ops *plain;
static unsigned reads, writes;
static uint64_t version;
static uint8_t bytes[BYTES];

static void count(struct disk *d, struct disk_req *r)
{
	reads += r->op == DISK_READ && r->file == rig.store->data;
	writes += r->op == DISK_WRITE && r->file == rig.store->data;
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
