/* The scrubber's pace, in virtual time, on disks that do one thing at a time. */
#include <criterion/criterion.h>

#include "core-server/store/bugs.h"
#include "tests/unit/store/suite.h"

#define MIB (1u << 20)
#define MS NSEC_MSEC
#define SHIFT 22
#define BLOCK_PAGES ((1u << SHIFT) / PAGE_BYTES)
#define BLOCKS 4
#define GUEST 1
#define COLD 2
#define TIMES_MAX 1.3
#define IDLE (11 * NSEC_SEC)

static const struct store_config sizes = {.journal_bytes = 32 * MIB, .cache_bytes = 16 * MIB};
static const struct sim_disk_faults ssd = {.serial = true, .byte_ps = 2500, .write_ns = MS / 5,
                                           .read_ns = MS / 10, .sync_ns = MS / 2};
static const struct sim_disk_faults spinning = {.serial = true, .byte_ps = 7000, .write_ns = 5 * MS,
                                                .read_ns = 5 * MS, .sync_ns = 5 * MS};

static struct iobuf *data;
static uint64_t version;

/* One pass, driven as the replica does it. */
static struct {
	bool on, reading;
	unsigned good, bad;
	uint32_t bad_page;
} scrub;

static void on_step(void *ctx UNUSED, int rc, file_id_t file, uint64_t block UNUSED, uint32_t bad_page)
{
	scrub.reading = false;
	scrub.on = rc != -ENOENT;
	scrub.good += rc == 0 && file == COLD;
	scrub.bad += rc == ERR_CORRUPT;
	scrub.bad_page = rc == ERR_CORRUPT ? bad_page : scrub.bad_page;
}

static void pass_time(void)
{
	if (scrub.on && !scrub.reading && rig.now >= store_scrub_due(rig.store)) {
		scrub.reading = true;
		store_scrub_next(rig.store, on_step, NULL);
	}
	rig_sleep(&rig, MS / 20);
}

static void on_written(struct store_req *req)
{
	cr_assert_eq(req->result, 0);
	req->done = NULL;
}

static void write_pages(file_id_t file, uint64_t block, uint32_t first, uint32_t pages)
{
	struct store_req req = {.op = STORE_WRITE, .file = file, .block = block, .block_shift = SHIFT,
	                        .off = first * PAGE_BYTES, .len = pages * PAGE_BYTES,
	                        .data = {data, 0, pages * PAGE_BYTES}, .seal = 1, .version = {1, ++version},
	                        .done = on_written};

	store_submit(rig.store, &req);
	while (req.done)
		pass_time();
}

static void commit(void)
{
	write_pages(GUEST, 0, 0, 1);
}

static void on_read(struct store_read *r)
{
	cr_assert_eq(r->result, 0);
	iobuf_put(r->data.buf);
	free(r->sums);
	r->done = NULL;
}

static void read_page(void)
{
	struct store_read r = {.file = COLD, .block_shift = SHIFT, .len = PAGE_BYTES, .done = on_read};

	store_read(rig.store, &r);
	while (r.done)
		pass_time();
}

static void setup(void)
{
	rig_init(&rig, 1, 256 * MIB, &sizes);
	cr_assert_eq(rig_open(&rig), 0);
	data = iobuf_new(MIB);
	rig_fill(data->data, MIB, 1);
}

static void teardown(void)
{
	rig_fini(&rig);
	iobuf_put(data);
}

TestSuite(store_scrub, .init = setup, .fini = teardown);

static void fill(const struct sim_disk_faults *disk)
{
	for (uint32_t p = 0; p < BLOCKS * BLOCK_PAGES; p += MIB / PAGE_BYTES)
		write_pages(COLD, p / BLOCK_PAGES, p % BLOCK_PAGES, MIB / PAGE_BYTES);
	cr_assert_eq(rig_checkpoint(&rig), 0);
	sim_disk_set_faults(rig.disk, disk);
	rig_sleep(&rig, IDLE);
}

struct beside {
	double times;  /* the mean request, of one without a scrub */
	nsec_t longest;
	bool ended;
};

/* A pass beside requests without a pause, for `limit` at most. */
static struct beside scrub_beside(void (*request)(void), nsec_t limit)
{
	struct beside b = {0};
	nsec_t began, alone;
	unsigned n = 0;

	request();
	began = rig.now;
	request();
	alone = rig.now - began;
	scrub.on = true;
	for (began = rig.now; scrub.on && rig.now - began < limit; n++) {
		const nsec_t asked = rig.now;

		request();
		b.longest = MAX(b.longest, rig.now - asked);
	}
	b.times = (double)(rig.now - began) / n / (double)alone;
	b.ended = !scrub.on;
	return b;
}

static void gives_way_and_ends(const struct sim_disk_faults *disk, void (*request)(void), nsec_t limit)
{
	struct beside b;

	fill(disk);
	b = scrub_beside(request, limit);
	cr_assert_leq(b.times, TIMES_MAX, "%.2f times", b.times);
	cr_assert(b.ended);
	cr_assert_eq(scrub.good, BLOCKS);
}

Test(store_scrub, gives_way_to_commits_and_ends)
{
	gives_way_and_ends(&ssd, commit, NSEC_SEC);
}

Test(store_scrub, gives_way_to_reads_and_ends)
{
	gives_way_and_ends(&ssd, read_page, NSEC_SEC);
}

Test(store_scrub, gives_way_on_a_spinning_disk_and_ends)
{
	gives_way_and_ends(&spinning, commit, 10 * NSEC_SEC);
}

Test(store_scrub, a_planted_scrub_without_rests_is_noticed)
{
	fill(&ssd);
	plant_only(STORE_BUG_SCRUB_RESTLESS);
	cr_assert_gt(scrub_beside(commit, NSEC_SEC).times, TIMES_MAX);
}

Test(store_scrub, a_planted_scrub_that_waits_for_an_idle_disk_is_noticed)
{
	fill(&ssd);
	plant_only(STORE_BUG_SCRUB_STARVES);
	cr_assert_not(scrub_beside(commit, NSEC_SEC).ended);
}

/* Each of the 33 steps waits for a commit of 200 ms. Nine times that would be a minute of rests. */
Test(store_scrub, rests_have_a_bound_on_an_overloaded_disk)
{
	struct sim_disk_faults overloaded = ssd;

	overloaded.sync_ns = 200 * MS;
	fill(&overloaded);
	cr_assert(scrub_beside(commit, 16 * NSEC_SEC).ended);
}

/* The disk reads the 16 MiB in 42 ms. */
Test(store_scrub, has_all_of_an_idle_disk)
{
	nsec_t began;

	fill(&ssd);
	began = rig.now;
	for (scrub.on = true; scrub.on;)
		pass_time();
	cr_assert_eq(scrub.good, BLOCKS);
	cr_assert_leq(rig.now - began, 46 * MS, "%d ms", (int)((rig.now - began) / MS));
}

/* Pages that were written backwards take a seek each. */
Test(store_scrub, scattered_pages_make_short_steps)
{
	struct beside b;

	for (uint32_t p = 64; p-- > 0;) {
		write_pages(COLD, 0, p, 1);
		cr_assert_eq(rig_checkpoint(&rig), 0);
	}
	sim_disk_set_faults(rig.disk, &spinning);
	b = scrub_beside(commit, 10 * NSEC_SEC);
	cr_assert(b.ended);
	cr_assert_leq(b.longest, 50 * MS, "%d ms", (int)(b.longest / MS));
}

/* Wherever it lies within the steps. */
Test(store_scrub, finds_a_bad_page_in_any_step)
{
	fill(&ssd);
	for (unsigned round = 0; round < 4; round++) {
		cr_assert_eq(sim_disk_rot(rig.disk, "data", 1), 1);
		scrub.good = scrub.bad = 0;
		for (scrub.on = true; scrub.on;)
			pass_time();
		cr_assert_eq(scrub.bad, 1);
		cr_assert_eq(scrub.good, BLOCKS - 1);
		for (uint64_t block = 0; block < BLOCKS; block++)
			write_pages(COLD, block, scrub.bad_page, 1);
		cr_assert_eq(rig_checkpoint(&rig), 0);
	}
}

Test(store_scrub, a_file_may_go_between_two_steps)
{
	struct store_req delete = {.op = STORE_DELETE, .file = COLD};

	fill(&ssd);
	scrub.on = true;
	do
		pass_time();
	while (scrub.reading);
	cr_assert_eq(rig_do(&rig, &delete), 0);
	while (scrub.on)
		pass_time();
	cr_assert_eq(scrub.bad, 0);
	cr_assert_not(store_failed(rig.store));
}
