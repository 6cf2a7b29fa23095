/* The scrubber's pace, in virtual time, on disks that do one thing at a time. */
#include <criterion/criterion.h>

#include "common/base/random.h"
#include "core-server/store/state.h"
#include "tests/planted/store.h"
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
static unsigned hours; /* snapshots of COLD */

/* One pass, driven as the replica does it. */
static struct {
	bool on, reading;
	unsigned good, bad, bad_live;
	uint32_t bad_page;
} scrub;

static void on_step(void *ctx UNUSED, int rc, file_id_t file, uint64_t block UNUSED, uint32_t bad_page)
{
	scrub.reading = false;
	scrub.on = rc != -ENOENT;
	scrub.good += rc == 0 && file == COLD;
	scrub.bad += rc == ERR_CORRUPT;
	scrub.bad_live += rc == ERR_CORRUPT && !store_scrub_bad(rig.store).keep;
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
	const uint64_t epoch = file == COLD ? 1 + 2 * hours : 1;
	struct store_req req = {.op = STORE_WRITE, .file = file, .block = block, .block_shift = SHIFT,
	                        .off = first * PAGE_BYTES, .len = pages * PAGE_BYTES,
	                        .data = {data, 0, pages * PAGE_BYTES}, .seal = epoch,
	                        .version = {epoch, ++version}, .stamped = epoch > 1, .keep = epoch - 1,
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

Test(store_scrub, a_planted_scrub_without_rests_is_noticed, PLANTS)
{
	fill(&ssd);
	plant_only(STORE_BUG_SCRUB_RESTLESS);
	cr_assert_gt(scrub_beside(commit, NSEC_SEC).times, TIMES_MAX);
}

Test(store_scrub, a_planted_scrub_that_waits_for_an_idle_disk_is_noticed, PLANTS)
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

static double rate_beside_commits(const struct sim_disk_faults *disk)
{
	const nsec_t began = rig.now;

	sim_disk_set_faults(rig.disk, disk);
	scrub.good = 0;
	cr_assert(scrub_beside(commit, 100 * NSEC_SEC).ended);
	cr_assert(scrub.good == BLOCKS && scrub.bad == 0);
	sim_disk_set_faults(rig.disk, &(struct sim_disk_faults){0});
	return (double)(BLOCKS * BLOCK_PAGES + store_retained_pages(rig.store)) / (double)(rig.now - began);
}

/* A hundredth of the pages in each hour, with a checkpoint after each few of them. */
static void age(void)
{
	struct random random;

	random_seed(&random, 1);
	for (hours = 1; hours <= 31; hours++)
		for (unsigned i = 0; i < BLOCKS * BLOCK_PAGES / 100; i++) {
			const uint32_t p = (uint32_t)random_below(&random, BLOCKS * BLOCK_PAGES);

			write_pages(COLD, p / BLOCK_PAGES, p % BLOCK_PAGES, 1);
			cr_assert(i % 4 || rig_checkpoint(&rig) == 0);
		}
	cr_assert_eq(rig_checkpoint(&rig), 0);
	cr_assert_gt(store_retained_pages(rig.store), BLOCKS * BLOCK_PAGES / 4);
}

/* As 0.3.0 did: a large write gets a new place. */
static void scatter_live_pages(void)
{
	rig.store->config.large_bytes = PAGE_BYTES;
}

static void keeps_its_rate(void)
{
	const struct sim_disk_faults seeks = {.serial = true, .byte_ps = 5000, .seek_ns = 5 * MS};
	double young[2];

	fill(&(struct sim_disk_faults){0});
	young[0] = rate_beside_commits(&seeks);
	young[1] = rate_beside_commits(&ssd);
	age();
	cr_assert_geq(rate_beside_commits(&seeks) / young[0], 0.5);
	cr_assert_geq(rate_beside_commits(&ssd) / young[1], 0.5);
}

Test(store_scrub, keeps_its_rate_on_an_aged_disk)
{
	keeps_its_rate();
}

Test(store_scrub, keeps_its_rate_where_live_pages_are_scattered_too)
{
	scatter_live_pages();
	keeps_its_rate();
}

static bool is_each_50th(void *ctx, const uint8_t *bytes UNUSED)
{
	return ++*(int *)ctx > 0 && *(int *)ctx % 50 == 0;
}

/* Of those that lie behind the first pages of the data file. Some rot, and others cannot be read. */
static unsigned spoil_behind(int pages)
{
	const unsigned rotten = sim_disk_rot_if(rig.disk, "data", is_each_50th, &(int){-pages});

	return rotten + sim_disk_break_if(rig.disk, "data", is_each_50th, &(int){-pages - 25});
}

Test(store_scrub, finds_each_bad_retained_page)
{
	unsigned bad;

	fill(&(struct sim_disk_faults){0});
	age();
	bad = spoil_behind(BLOCKS * BLOCK_PAGES);
	for (scrub.on = true; scrub.on;)
		pass_time();
	cr_assert(bad > 40 && scrub.bad == bad, "%u of %u", scrub.bad, bad);
}

/* A pass that is dropped once it has walked over two blocks, and goes on from its place. Returns how many of
 * the bad pages it misses. */
static int missed_across_a_break(bool catches_up)
{
	struct store_scrub_place place;
	unsigned bad;

	fill(&(struct sim_disk_faults){0});
	age();
	bad = spoil_behind(BLOCKS * BLOCK_PAGES);
	for (scrub.on = true; scrub.good < 2;)
		pass_time();
	if (catches_up) {
		store_scrub_catch_up(rig.store);
		while (scrub.good < 3)
			pass_time();
	}
	for (scrub.on = false; scrub.reading;)
		pass_time();
	place = store_scrub_place(rig.store);
	cr_assert(!catches_up || (place.blocks == 2 && scrub.bad > 0));
	store_scrub_seek(rig.store, place);
	for (scrub.on = true; scrub.on;)
		pass_time();
	place = store_scrub_place(rig.store);
	cr_assert_eq(place.blocks, BLOCKS);
	cr_assert_eq(place.pages, BLOCKS * BLOCK_PAGES + store_retained_pages(rig.store));
	return (int)bad - (int)scrub.bad;
}

Test(store_scrub, its_place_stays_before_scattered_pages_that_wait)
{
	cr_assert_eq(missed_across_a_break(false), 0);
}

Test(store_scrub, its_place_advances_when_it_catches_up)
{
	cr_assert_eq(missed_across_a_break(true), 0);
}

Test(store_scrub, a_planted_place_behind_them_is_noticed, PLANTS)
{
	plant_only(STORE_BUG_SCRUB_PLACE_AHEAD);
	cr_assert_gt(missed_across_a_break(false), 0);
}

/* A repair compares all of them. */
Test(store_scrub, finds_one_bad_live_page_of_a_fragmented_block)
{
	scatter_live_pages();
	fill(&(struct sim_disk_faults){0});
	age();
	cr_assert_gt(spoil_behind(BLOCKS * BLOCK_PAGES), 40);
	for (scrub.on = true; scrub.on;)
		pass_time();
	cr_assert_eq(scrub.bad_live, BLOCKS);
}

/* Their places hold other bytes by the time that they are read. */
Test(store_scrub, pages_that_change_after_they_were_noted_are_not_bad)
{
	struct store_req delete = {.op = STORE_DELETE, .file = COLD};

	fill(&(struct sim_disk_faults){0});
	age();
	for (scrub.on = true; scrub.good < BLOCKS;)
		pass_time();
	scrub.on = false;
	cr_assert_eq(rig_do(&rig, &delete), 0);
	hours = 0;
	rig_fill(data->data, MIB, 2);
	for (unsigned round = 0; round < 2; round++) {
		fill(&(struct sim_disk_faults){0});
		write_pages(GUEST, round, 0, MIB / PAGE_BYTES);
	}
	for (scrub.on = true; scrub.on;)
		pass_time();
	cr_assert_eq(scrub.bad, 0);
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
