/* Who waits for whom, in virtual time, on a disk that does one thing at a time and 100 MB a second. */
#include <criterion/criterion.h>

#include "common/base/mem.h"
#include "common/base/random.h"
#include "common/kv/kv_ops.h"
#include "tests/unit/store/suite.h"

#define KIB 1024u
#define MIB (1024 * KIB)
#define SHIFT 18
#define BLOCK_BYTES (1u << SHIFT)
#define BLOCKS 32
#define MS NSEC_MSEC

static const struct store_config sizes = {.journal_bytes = 32 * MIB, .cache_bytes = 16 * MIB,
                                          .window_bytes = 512 * KIB};
static const struct sim_disk_faults slow = {.serial = true, .byte_ps = 10000, .write_ns = MS / 2,
                                            .read_ns = MS / 2, .sync_ns = MS / 2};

/* Keeps `depth` requests for one file under way. */
struct load {
	file_id_t file;
	uint32_t len;
	unsigned depth;
	bool reads, background;
	bool stopped;
	unsigned running;
	uint64_t submitted, answered;
	nsec_t longest;
};

struct job {
	struct load *load;
	struct store_req req;
	struct store_read read;
	nsec_t began;
};

static struct iobuf *data;
static struct random dice;

static void start_with(const struct store_config *c, const struct sim_disk_faults *disk)
{
	rig_init(&rig, 1, 512 * MIB, c);
	cr_assert_eq(rig_open(&rig), 0);
	sim_disk_set_faults(rig.disk, disk);
	store_grant_return(rig.store, store_grant(rig.store, 128 * MIB));
	data = iobuf_new(BLOCK_BYTES);
	rig_fill(data->data, BLOCK_BYTES, 1);
	random_seed(&dice, 1);
}

static void teardown(void)
{
	rig_fini(&rig);
	iobuf_put(data);
}

TestSuite(store_order, .fini = teardown);

static void submit(struct load *l);

static void answered(struct job *j)
{
	struct load *l = j->load;

	l->longest = MAX(l->longest, rig.now - j->began);
	l->answered++;
	l->running--;
	mem_free(j);
	if (!l->stopped && l->depth)
		submit(l);
}

static void on_written(struct store_req *req)
{
	struct job *j = container_of(req, struct job, req);

	cr_assert_eq(req->result, 0);
	cr_assert_eq(req->version.n, j->load->answered + 1, "the changes of a file keep their order");
	answered(j);
}

static void on_read(struct store_read *r)
{
	cr_assert_eq(r->result, 0);
	cr_assert_eq(r->data.len, r->len);
	iobuf_put(r->data.buf);
	mem_free(r->sums);
	answered(container_of(r, struct job, read));
}

static void submit_at(struct load *l, uint64_t block, uint32_t off, uint32_t len)
{
	struct job *j = mem_new(sizeof(*j));

	j->load = l;
	j->began = rig.now;
	l->running++;
	l->submitted++;
	j->read = (struct store_read){.file = l->file, .block = block, .block_shift = SHIFT, .off = off,
	                              .len = len, .background = l->background, .done = on_read};
	j->req = (struct store_req){.op = STORE_WRITE, .file = l->file, .block = block, .block_shift = SHIFT,
	                            .off = off, .len = len, .data = {data, 0, len}, .seal = 1,
	                            .version = {1, l->submitted}, .background = l->background,
	                            .done = on_written};
	if (l->reads)
		store_read(rig.store, &j->read);
	else
		store_submit(rig.store, &j->req);
}

static void submit(struct load *l)
{
	uint32_t off = (uint32_t)random_below(&dice, BLOCK_BYTES / l->len) * l->len;

	submit_at(l, random_below(&dice, BLOCKS), off, l->len);
}

static void start(struct load *l)
{
	for (unsigned i = 0; i < l->depth; i++)
		submit(l);
}

static void finish(struct load *l)
{
	l->stopped = true;
	while (l->running)
		rig_sleep(&rig, MS);
}

/* All pages of the file get their places, so that a checkpoint has to write each by itself. */
static void fill(file_id_t file)
{
	struct load l = {.file = file};

	for (unsigned block = 0; block < BLOCKS; block++)
		submit_at(&l, block, 0, BLOCK_BYTES);
	finish(&l);
	cr_assert_eq(rig_checkpoint(&rig), 0);
}

/* The longest of small requests, one after the other with pauses, for so long. */
static nsec_t guest(bool reads, nsec_t pause, nsec_t time)
{
	struct load l = {.file = 1, .len = PAGE_BYTES, .reads = reads};

	for (nsec_t end = rig.now + time; rig.now < end; rig_sleep(&rig, pause)) {
		submit(&l);
		finish(&l);
	}
	return l.longest;
}

#define AT_MOST(ns, ms) \
	do { \
		nsec_t took = (ns); \
		cr_assert_leq(took, (ms) * MS, "%d ms", (int)(took / MS)); \
	} while (0)

/* The copy has 120 ms of work outstanding. The disk takes 160 of its writes in half a second. */
Test(store_order, a_small_write_does_not_wait_behind_large_ones)
{
	struct load copy = {.file = 2, .len = BLOCK_BYTES, .depth = 48};

	start_with(&sizes, &slow);
	(void)guest(false, 0, 1);
	start(&copy);
	AT_MOST(guest(false, 10 * MS, 500 * MS), 30);
	cr_assert_geq(copy.answered, 128, "%" PRIu64, copy.answered);
	finish(&copy);
}

Test(store_order, large_writes_have_a_wider_window_while_they_are_alone)
{
	struct load copy = {.file = 2, .len = BLOCK_BYTES, .depth = 48};
	uint64_t before;

	start_with(&sizes, &slow);
	(void)guest(false, 0, 1);
	start(&copy);
	rig_sleep(&rig, 400 * MS);
	before = copy.answered;
	rig_sleep(&rig, 500 * MS);
	cr_assert_geq(copy.answered - before, 146, "%" PRIu64, copy.answered - before);
	AT_MOST(guest(false, 10 * MS, 200 * MS), 120);
	AT_MOST(guest(false, 10 * MS, 200 * MS), 30); /* the window has narrowed */
	finish(&copy);
}

/* A checkpoint takes half a second, for which the writer has to wait. */
static void beside_a_random_writer(const struct store_config *c, unsigned depth)
{
	struct load writer = {.file = 2, .len = PAGE_BYTES, .depth = depth};

	start_with(c, &slow);
	fill(writer.file);
	start(&writer);
	AT_MOST(guest(false, 50 * MS, 2000 * MS), 40);
	finish(&writer);
	cr_assert_geq(writer.longest, 100 * MS, "there was always room: %d ms", (int)(writer.longest / MS));
}

static const struct store_config little_memory = {.journal_bytes = 32 * MIB, .cache_bytes = 4 * MIB,
                                                  .window_bytes = 512 * KIB};
static const struct store_config little_journal = {.journal_bytes = 4 * MIB, .cache_bytes = 16 * MIB,
                                                   .window_bytes = 512 * KIB};

Test(store_order, a_small_write_has_room_when_a_neighbour_fills_the_memory)
{
	beside_a_random_writer(&little_memory, 512);
}

Test(store_order, a_small_write_has_room_when_a_neighbour_fills_the_journal)
{
	beside_a_random_writer(&little_journal, 512);
}

/* This one never has much outstanding. */
Test(store_order, no_file_takes_all_the_room_that_is_kept)
{
	struct store_config c = little_memory;

	c.window_bytes = 4 * MIB;
	beside_a_random_writer(&c, 32);
}

Test(store_order, files_share_the_disk_and_the_background_gets_what_is_left)
{
	struct load deep = {.file = 2, .len = BLOCK_BYTES, .depth = 24};
	struct load flat = {.file = 3, .len = BLOCK_BYTES / 4, .depth = 16};
	struct load repair = {.file = 4, .len = BLOCK_BYTES, .depth = 8, .background = true};
	uint64_t both;

	start_with(&sizes, &slow);
	start(&repair);
	start(&deep);
	start(&flat);
	rig_sleep(&rig, 600 * MS);
	both = deep.answered + flat.answered / 4;
	cr_assert(deep.answered > both * 4 / 10 && deep.answered < both * 6 / 10, "%" PRIu64 " of %" PRIu64,
	          deep.answered, both);
	cr_assert(repair.answered > both / 12 && repair.answered < both / 5, "%" PRIu64 " beside %" PRIu64,
	          repair.answered, both);
	deep.stopped = flat.stopped = true;
	finish(&repair);
	finish(&deep);
	finish(&flat);
}

/* 20 ms of work each, which would get a ninth of the disk. */
Test(store_order, what_stands_before_a_waited_change_is_hurried)
{
	struct load copy = {.file = 2, .len = BLOCK_BYTES, .depth = 16};
	struct load written = {.file = 3, .len = BLOCK_BYTES, .background = true};
	struct load sealed = {.file = 4, .len = BLOCK_BYTES, .background = true};

	start_with(&sizes, &slow);
	start(&copy);
	for (unsigned i = 0; i < 8; i++)
		submit(&written);
	written.background = false;
	submit_at(&written, 0, 0, PAGE_BYTES);
	finish(&written);
	AT_MOST(written.longest, 80);
	for (unsigned i = 0; i < 8; i++)
		submit(&sealed);
	store_hurry(rig.store, sealed.file);
	finish(&sealed);
	AT_MOST(sealed.longest, 80);
	finish(&copy);
}

/* With the smallest window it would be 512 KiB for each sync. */
Test(store_order, a_fast_disk_with_slow_syncs_is_kept_busy)
{
	struct load copy = {.file = 2, .len = BLOCK_BYTES, .depth = 32};
	uint64_t before;

	start_with(&sizes, &(struct sim_disk_faults){.sync_ns = 20 * MS});
	(void)guest(false, 0, 1);
	start(&copy);
	rig_sleep(&rig, 600 * MS);
	before = copy.answered;
	rig_sleep(&rig, 200 * MS);
	cr_assert_geq((copy.answered - before) * BLOCK_BYTES, 20 * MIB, "%" PRIu64, copy.answered - before);
	finish(&copy);
}

Test(store_order, a_small_read_does_not_wait_behind_large_ones)
{
	struct load backup = {.file = 2, .len = BLOCK_BYTES, .depth = 32, .reads = true};
	struct load scrub = {.file = 3, .len = BLOCK_BYTES, .depth = 32, .reads = true, .background = true};

	start_with(&sizes, &slow);
	for (file_id_t file = 1; file <= 3; file++)
		fill(file);
	start(&scrub);
	start(&backup);
	AT_MOST(guest(true, 10 * MS, 600 * MS), 8);
	cr_assert_geq(backup.answered, 160, "%" PRIu64, backup.answered);
	cr_assert(scrub.answered >= 3 && scrub.answered < 10, "%" PRIu64, scrub.answered);
	backup.stopped = true;
	finish(&scrub);
	finish(&backup);
}

/* Every other page is a hole or elsewhere, so no two of a read are neighbours on the disk. */
static void scatter(file_id_t file)
{
	struct load l = {.file = file};

	for (uint32_t odd = 0; odd < 2; odd++) {
		for (unsigned block = 0; block < BLOCKS; block++)
			for (uint32_t off = odd * PAGE_BYTES; off < BLOCK_BYTES; off += 2 * PAGE_BYTES)
				submit_at(&l, block, off, PAGE_BYTES);
		finish(&l);
		cr_assert_eq(rig_checkpoint(&rig), 0);
	}
}

/* B14: with the usual window, on a disk that takes 5 ms for each request. */
Test(store_order, a_commit_does_not_wait_behind_the_seeks_of_large_reads)
{
	const struct store_config usual = {.journal_bytes = 32 * MIB, .cache_bytes = 16 * MIB};
	const struct sim_disk_faults seeks = {.serial = true, .byte_ps = 5000, .write_ns = 5 * MS,
	                                      .read_ns = 5 * MS, .sync_ns = MS};
	struct load backup = {.file = 2, .len = BLOCK_BYTES, .depth = 32, .reads = true};
	struct load neighbour = {.file = 3, .len = BLOCK_BYTES, .reads = true};

	start_with(&usual, &(struct sim_disk_faults){0});
	scatter(2);
	fill(3);
	sim_disk_set_faults(rig.disk, &seeks);
	start(&backup);
	AT_MOST(guest(false, 10 * MS, 1000 * MS), 450);
	AT_MOST(guest(false, 100 * MS, 3000 * MS), 120);
	submit(&neighbour);
	finish(&neighbour);
	AT_MOST(neighbour.longest, 120);
	cr_assert(backup.answered >= 9 && backup.answered < 16, "%" PRIu64, backup.answered);
	finish(&backup);
}

/* Whether a read of scattered pages counts as progressing 450 ms after it was asked for. */
static bool progresses(nsec_t seek, bool copy, bool behind_copy)
{
	const struct store_config usual = {.journal_bytes = 32 * MIB, .cache_bytes = 16 * MIB};
	struct store_read ahead = {.file = 2, .block_shift = SHIFT, .len = BLOCK_BYTES, .background = true};
	struct store_read r = {.file = 2, .block = 1, .block_shift = SHIFT, .len = BLOCK_BYTES,
	                       .background = copy};
	bool told;

	start_with(&usual, &(struct sim_disk_faults){0});
	scatter(2);
	rig_sleep(&rig, 10 * NSEC_SEC);
	sim_disk_set_faults(rig.disk, &(struct sim_disk_faults){.serial = true, .read_ns = seek});
	if (behind_copy)
		rig_read_begin(&rig, &ahead);
	rig_read_begin(&rig, &r);
	rig_sleep(&rig, 450 * MS);
	told = store_read_progresses(rig.store, &r);
	rig_close(&rig);
	return told;
}

Test(store_order, a_read_progresses_on_a_disk_that_seeks)
{
	cr_assert(progresses(10 * MS, false, false));
}

/* P6 */
Test(store_order, but_not_on_a_sick_one)
{
	cr_assert_not(progresses(200 * MS, false, false));
}

Test(store_order, nor_behind_a_copy)
{
	cr_assert_not(progresses(10 * MS, false, true));
}

Test(store_order, a_copy_progresses_on_a_sick_disk)
{
	cr_assert(progresses(200 * MS, true, false));
}

Test(store_order, but_not_on_one_that_hangs)
{
	cr_assert_not(progresses(100 * NSEC_SEC, true, false));
}

/* B14: the background's share would make it take a minute. */
Test(store_order, a_checkpoint_does_not_wait_long_for_a_read_of_the_background)
{
	const struct store_config usual = {.journal_bytes = 32 * MIB, .cache_bytes = 16 * MIB};
	const struct sim_disk_faults seeks = {.serial = true, .byte_ps = 5000, .write_ns = 5 * MS,
	                                      .read_ns = 5 * MS, .sync_ns = MS};
	struct load backup = {.file = 2, .len = BLOCK_BYTES, .depth = 32, .reads = true};
	struct load repair = {.file = 3, .len = BLOCK_BYTES, .reads = true, .background = true};
	nsec_t began;

	start_with(&usual, &(struct sim_disk_faults){0});
	scatter(2);
	scatter(3);
	sim_disk_set_faults(rig.disk, &seeks);
	submit(&repair);
	start(&backup);
	(void)guest(false, 100 * MS, 300 * MS);
	cr_assert_eq(repair.answered, 0);
	began = rig.now;
	cr_assert_eq(rig_checkpoint(&rig), 0);
	AT_MOST(rig.now - began, 4000);
	cr_assert_eq(repair.answered, 1);
	finish(&backup);
}

static uint64_t reads_in(nsec_t time)
{
	struct load reader = {.file = 1, .len = PAGE_BYTES, .depth = 1, .reads = true};

	start(&reader);
	rig_sleep(&rig, time);
	finish(&reader);
	return reader.answered;
}

Test(store_order, a_checkpoint_yields_to_reads_and_still_ends)
{
	struct load burst = {.file = 2, .len = PAGE_BYTES, .depth = 64};
	uint64_t idle, after, ops;

	start_with(&little_memory, &slow);
	fill(1);
	fill(burst.file);
	idle = reads_in(200 * MS);
	start(&burst);
	while (burst.submitted < 600)
		rig_sleep(&rig, MS / 10);
	finish(&burst);
	ops = sim_disk_ops(rig.disk);
	after = reads_in(200 * MS);
	cr_assert_geq(after, idle * 9 / 10, "%" PRIu64 " of %" PRIu64, after, idle);
	(void)guest(true, 10 * MS, 30 * NSEC_SEC);
	cr_assert_geq(sim_disk_ops(rig.disk) - ops, 150, "%" PRIu64, sim_disk_ops(rig.disk) - ops);
}

/* --- the loop never waits for a file to grow --- */
static const struct disk_ops *plain;
static unsigned resizes, resize_requests, holds;

static int count_resize(struct disk_file *f, uint64_t bytes)
{
	resizes++;
	return plain->resize(f, bytes);
}

static void count_submit(struct disk *d, struct disk_req *r)
{
	resize_requests += r->op == DISK_RESIZE;
	plain->submit(d, r);
}

static int count_hold(struct kv *kv, uint64_t bytes)
{
	holds += bytes > kv_held(kv);
	return kv_hold(rig.index.below, bytes);
}

Test(store_order, files_grow_in_the_background)
{
	struct load copy = {.file = 2, .len = BLOCK_BYTES, .depth = 8};
	static struct disk_ops disk_ops; /* for the teardown, too */
	static struct kv_ops kv_ops;
	uint64_t held;

	rig_init(&rig, 1, 64 * MIB, &config);
	cr_assert_eq(rig_open(&rig), 0);
	data = iobuf_new(BLOCK_BYTES);
	rig_fill(data->data, BLOCK_BYTES, 1);
	sim_kv_fill(&rig.index, 64 * MIB);
	held = kv_held(rig.kv);
	plain = rig.disk->ops;
	disk_ops = *plain;
	disk_ops.resize = count_resize;
	disk_ops.submit = count_submit;
	rig.disk->ops = &disk_ops;
	kv_ops = *rig.kv->ops;
	kv_ops.hold = count_hold;
	rig.kv->ops = &kv_ops;
	for (unsigned block = 0; block < 48; block++)
		submit_at(&copy, block, 0, BLOCK_BYTES);
	copy.stopped = true;
	finish(&copy);
	cr_assert_eq(resizes, 1, "for writes without a promise");
	while (store_grow_for(rig.store, 32 * MIB))
		rig_sleep(&rig, MS);
	cr_assert_eq(store_grant(rig.store, 32 * MIB), 32 * MIB);
	cr_assert_eq(resizes, 2);
	cr_assert_eq(resize_requests, resizes);
	cr_assert_gt(kv_held(rig.kv), held);
	cr_assert_eq(holds, 0);
}

/* Trap D3. The journal's disk is fast, and the data's takes 100 MB a second. */
static void start_apart(nsec_t sync_ns)
{
	struct sim_disk_faults spinning = slow;

	spinning.sync_ns = sync_ns;
	spinning.syncs_overtake = !sync_ns;
	start_with(&sizes, &(struct sim_disk_faults){0});
	sim_disk_set_data_bytes(rig.disk, 512 * MIB);
	sim_disk_set_data_timing(rig.disk, &spinning);
	fill(1);
	(void)guest(false, 0, 1);
}

/* With the smallest window it would write 10 MB a second. */
Test(store_order, a_data_disk_is_kept_busy_though_the_journal_is_far_faster)
{
	struct load repair = {.file = 2, .len = BLOCK_BYTES, .depth = 48, .background = true};
	uint64_t before;

	start_apart(20 * MS);
	start(&repair);
	(void)guest(true, 10 * MS, 1500 * MS);
	before = repair.answered;
	AT_MOST(guest(true, 10 * MS, 1000 * MS), 90);
	cr_assert_geq((repair.answered - before) * BLOCK_BYTES, 25 * MIB, "%" PRIu64, repair.answered - before);
	finish(&repair);
}

/* The repair has 120 ms of work outstanding, and no sync waits for it, as behind a controller's cache. */
Test(store_order, a_read_does_not_wait_behind_a_repair_on_the_data_disk)
{
	struct load repair = {.file = 2, .len = BLOCK_BYTES, .depth = 48, .background = true};

	start_apart(0);
	start(&repair);
	(void)guest(true, 10 * MS, 1500 * MS);
	AT_MOST(guest(true, 10 * MS, 1000 * MS), 20);
	cr_assert_geq(repair.answered, 600, "%" PRIu64, repair.answered);
	finish(&repair);
}
