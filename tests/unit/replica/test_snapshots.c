/* P13 at one core server: stamps, reads at an epoch, steps of a copy, pins, and changed pages. */
#include "tests/unit/replica/rig.h"

#include <stdio.h>

#include "tests/planted/replica.h"
#include "tests/planted/store.h"

#define PAGES (BLOCK_BYTES / PAGE_BYTES)

static struct {          /* what is added to the rig's requests */
	uint8_t stamped, step;
	uint64_t keep, stamp, at;
	uint32_t inherited;
} with;

static struct {          /* of the last reply */
	unsigned status;
	uint64_t next, retained, stamp[PAGES];
	char runs[256];
	struct msg_list_reply list; /* without its spans' bytes */
} got;

static void before(struct msg *m)
{
	static uint8_t runs[PAGES * STAMP_RUN_BYTES];
	const uint64_t stamps[PAGES] = {with.stamp};

	if (m->type == MSG_TYPE_write) {
		m->write.stamped = with.stamped;
		m->write.keep = with.keep;
		m->write.inherited = with.inherited;
	} else if (m->type == MSG_TYPE_install) {
		m->install.stamped = with.stamped;
		m->install.keep = with.keep;
		m->install.step = with.step;
		m->install.stamps = (struct span){runs, stamps_encode(stamps, PAGES, runs)};
	} else if (m->type == MSG_TYPE_read) {
		m->read.at = with.at;
		m->read.flags = READ_STAMPS;
	}
}

static void print_runs(const struct msg_changes_reply *r)
{
	struct cursor c = {r->runs.p, r->runs.len, false};
	struct change_run run;
	int len = 0;

	got.runs[0] = '\0';
	while (change_run_take(&c, &run))
		len += snprintf(got.runs + len, sizeof(got.runs) - (size_t)len, "%" PRIu64 ":%u+%u%c ",
		                run.block, run.page, run.pages, "dh?!"[run.kind]);
	if (r->more)
		snprintf(got.runs + len, sizeof(got.runs) - (size_t)len, "next %" PRIu64, r->next);
}

static void heard(const struct msg *m)
{
	got.status = m->write_reply.status; /* the first field of every reply */
	rig.log_len = 0;
	if (m->type == MSG_TYPE_write_reply)
		got.retained = m->write_reply.retained;
	if (m->type == MSG_TYPE_list_reply)
		got.retained = m->list_reply.retained.len ? get_u32le(m->list_reply.retained.p) : 0;
	if (m->type == MSG_TYPE_list_reply)
		got.list = m->list_reply;
	if (m->type == MSG_TYPE_changes_reply)
		print_runs(&m->changes_reply);
	if (m->type != MSG_TYPE_read_reply || got.status != STATUS_OK)
		return;
	cr_assert_eq(stamps_decode(m->read_reply.stamps, m->read_reply.len / PAGE_BYTES, got.stamp), 0);
	got.next = m->read_reply.next;
}

static void start(void)
{
	rig_start();
	rig.env.levels = (struct levels){WIRE_LEVEL, WIRE_LEVEL};
	rig.before = before;
	rig.heard = heard;
	memset(&with, 0, sizeof(with));
}

static void start_again(unsigned bug)
{
	rig_stop();
	start();
	plant(bug);
}

TestSuite(replica_snapshots, .init = start, .fini = rig_stop);

static unsigned status(void)
{
	rig_run();
	return got.status;
}

/* The first byte of that page; 0 for a hole; or the refusal, negated. */
static int seen(uint64_t block, uint32_t page, uint64_t at)
{
	iobuf_put(rig.payload);
	rig.payload = NULL;
	with.at = at;
	rig_read(at ? 0 : 99, block, page, 1, VERSION_NONE);
	if (status() != STATUS_OK)
		return -(int)got.status;
	return rig.payload ? rig.payload->data[0] : 0;
}

/* Snapshots in the epochs 2 and 4. Page 0 is a, b, c; page 1 is punched after the first; page 2 stays. */
static void history(void)
{
	rig_write(0, VERSION_NONE, ver(1, 1), 0, 3, 'a');
	with.stamped = STAMP_FILE;
	with.keep = 2;
	rig_write(0, ver(1, 1), ver(3, 1), 0, 1, 'b');
	rig_zero(0, ver(3, 1), ver(3, 2), PAGE_BYTES, PAGE_BYTES);
	with.keep = 4;
	rig_write(0, ver(3, 2), ver(5, 1), 0, 1, 'c');
	rig_write(3, VERSION_NONE, ver(5, 2), 4, 2, 'c');
	rig_run();
	cr_assert_eq(status(), STATUS_OK);
}

static void send_pins(uint64_t epoch, uint64_t pinned)
{
	uint8_t list[PIN_BYTES];
	struct msg m = {.type = MSG_TYPE_pins};

	pin_put(list, &(struct pin){.epoch = pinned});
	m.pins = (struct msg_pins){FILE_7, MAP, epoch, STAMP_FILE, {list, pinned ? PIN_BYTES : 0}};
	got.status = STATUS_PENDING;
	rig_send(&m);
}

static unsigned pins(uint64_t epoch, uint64_t pinned)
{
	send_pins(epoch, pinned);
	rig_advance(NSEC_SEC);
	return got.status;
}

static const char *changes(uint64_t since, uint64_t at, uint32_t max)
{
	struct msg m = {.type = MSG_TYPE_changes};

	m.changes = (struct msg_changes){FILE_7, MAP, at, since, SHIFT, 0, BLOCK_ATTR, max};
	rig_send(&m);
	cr_assert_eq(got.status, STATUS_OK);
	return got.runs;
}

Test(replica_snapshots, reads_each_epoch_without_a_lease)
{
	history();
	rig_reopen(true);
	cr_assert(seen(0, 0, 2) == 'a' && got.stamp[0] == 0 && got.next == 2);
	cr_assert(seen(0, 0, 4) == 'b' && got.stamp[0] == 3 && got.next == 4);
	cr_assert(seen(0, 0, 6) == 'c' && got.stamp[0] == 5 && got.next == 0);
	cr_assert(seen(0, 1, 2) == 'a' && seen(0, 1, 4) == 0 && got.stamp[0] == 3);
	cr_assert(seen(0, 2, 2) == 'a' && got.next == 0);
	cr_assert(seen(3, 4, 2) == 0 && got.next == 4 && seen(3, 4, 0) == 'c');
	rig_list(5, 0, 0, 1);
	cr_assert_eq(got.retained, 3);
}

Test(replica_snapshots, tells_changed_pages)
{
	history();
	cr_assert_str_eq(changes(0, 2, 99), "0:0+3d ");
	cr_assert_str_eq(changes(2, 4, 99), "0:0+1d 0:1+1h ");
	cr_assert_str_eq(changes(4, 6, 99), "0:0+1d 3:4+2d ");
	cr_assert_str_eq(changes(4, 6, 1), "0:0+1d next 3");
	cr_assert_eq(pins(5, 4), STATUS_OK);
	cr_assert_str_eq(changes(0, 2, 99), "0:0+2! 0:2+1d ");
	rig_close(5, true, 2, (uint64_t[]){1, 9});
	cr_assert_str_eq(changes(4, 6, 99), "0:0+1d 1:0+16? 3:4+2d 9:0+16? ");
}

/* As if each look at the index were a seek. */
static nsec_t waited, look = 10 * NSEC_MSEC;

static nsec_t slow_now(struct env *env UNUSED)
{
	return rig.now + (waited += look);
}

static void retain_in(uint64_t blocks)
{
	for (uint64_t block = 0; block < blocks; block++) {
		rig_write(block, VERSION_NONE, ver(3, block + 1), 0, 1, 'a');
		rig_run();
	}
	with.stamped = STAMP_FILE;
	with.keep = 4;
	for (uint64_t block = 0; block < blocks; block++) {
		rig_write(block, ver(3, block + 1), ver(5, block + 1), 0, 1, 'b');
		cr_assert_eq(status(), STATUS_OK);
	}
}

Test(replica_snapshots, slow_lists_come_in_parts_and_miss_nothing)
{
	char want[64];

	retain_in(20);
	rig.env.now = slow_now;
	for (uint64_t first = 0; first < 20; first++) {
		struct msg m = {.type = MSG_TYPE_changes};

		m.changes = (struct msg_changes){FILE_7, MAP, 6, 4, SHIFT, first, BLOCK_ATTR, 99};
		rig_send(&m);
		snprintf(want, sizeof(want), "%" PRIu64 ":0+1d %s", first, first < 18 ? "next" : "");
		cr_assert(strncmp(got.runs, want, strlen(want)) == 0, "%s", got.runs);
		cr_assert(first >= 18 || strtoull(got.runs + strlen(want), NULL, 10) == first + 1);
	}
	for (uint64_t first = 0, n; first < 20; first += n) {
		rig_list(5, first, 19, 64);
		n = got.list.entries.len / LIST_ENTRY_BYTES;
		cr_assert(got.status == STATUS_OK && n > 0 && n < 10);
		cr_assert_eq(got.list.more ? got.list.next : 20, first + n);
	}
}

Test(replica_snapshots, pruning_pauses_when_its_time_is_up)
{
	retain_in(20);
	send_pins(7, 0);
	rig.env.now = slow_now;
	look = NSEC_SEC;
	rig_advance(20 * NSEC_MSEC);
	cr_assert(got.status == STATUS_PENDING && store_retained_pages(rig.store) == 20);
	look = 10 * NSEC_MSEC;
	rig_advance(NSEC_SEC);
	cr_assert(got.status == STATUS_OK && store_retained_pages(rig.store) == 0);
}

Test(replica_snapshots, prunes_what_no_pin_sees_before_it_answers)
{
	history();
	cr_assert_eq(pins(5, 2), STATUS_OK);
	rig_reopen(true);
	cr_assert_eq(store_retained_pages(rig.store), 2);
	cr_assert(seen(0, 0, 2) == 'a' && seen(3, 4, 2) == 0);
	cr_assert_eq(seen(0, 0, 4), -STATUS_NOT_FOUND, "S16");
	cr_assert_eq(pins(3, 0), STATUS_SEALED);
	send_pins(7, 0);
	send_pins(7, 0);
	cr_assert_eq(got.status, STATUS_PENDING);
	rig_reopen(true);
	cr_assert_eq(pins(7, 0), STATUS_OK);
	cr_assert_eq(store_retained_pages(rig.store), 0);
	cr_assert_eq(seen(0, 0, 0), 'c');
}

/* Two whole batches and a part of one, then exactly two. */
Test(replica_snapshots, pruning_goes_on_after_each_rest)
{
	for (uint64_t blocks = 131; blocks >= 128; blocks -= 3) {
		start_again(0);
		retain_in(blocks);
		cr_assert_eq(store_retained_pages(rig.store), blocks);
		cr_assert_eq(pins(7, 0), STATUS_OK);
		cr_assert_eq(store_retained_pages(rig.store), 0);
	}
}

/* A new disk, closed without block 0, gets the first step of that. What does the second snapshot see? */
static int seen_after_one_step(void)
{
	rig_seal(5);
	rig_run();
	rig_close(5, true, 1, (uint64_t[]){0});
	cr_assert_eq(status(), STATUS_OK);
	with.stamped = STAMP_FILE;
	with.step = 1;
	rig_install(5, 0, VERSION_NONE, 0, ver(2, 0), 5, 1, 'a');
	cr_assert_eq(status(), STATUS_OK);
	return seen(0, 0, 4);
}

/* S6, S9 */
Test(replica_snapshots, serves_only_the_history_that_a_copy_has_brought)
{
	cr_assert_eq(seen_after_one_step(), -STATUS_GAP);
	rig_reopen(true);
	cr_assert(seen(0, 0, 2) == 'a' && seen(0, 0, 4) == -STATUS_GAP);
	with.step = 0;
	with.keep = 2;
	with.stamp = 3;
	rig_install(5, 0, ver(2, 0), 0, ver(3, 1), 5, 1, 'b');
	cr_assert_eq(status(), STATUS_OK, "`closed` has stayed 0");
	cr_assert(seen(0, 0, 2) == 'a' && seen(0, 0, 4) == 'b');
}

Test(replica_snapshots, history_that_is_served_too_early_is_noticed, PLANTS)
{
	plant(REPLICA_BUG_STEP_ENDS_EXCEPTION);
	cr_assert_eq(seen_after_one_step(), 'a');
	start_again(REPLICA_BUG_EXCEPTION_SERVES);
	cr_assert_eq(seen_after_one_step(), 'a');
}

static unsigned write_part_of_clone(uint32_t page)
{
	with.stamped = STAMP_CLONE;
	with.inherited = 2 * PAGE_BYTES;
	rig_write_part(page, VERSION_NONE, ver(1, 1 + page), page * PAGE_BYTES + 512, 512, 'p');
	return status();
}

/* S20, S21 */
Test(replica_snapshots, keeps_the_base_of_a_clone_apart)
{
	cr_assert_eq(write_part_of_clone(1), STATUS_INVALID);
	cr_assert_eq(write_part_of_clone(2), STATUS_OK);
	rig_zero(0, VERSION_NONE, ver(1, 9), 512, 2 * PAGE_BYTES);
	cr_assert_eq(status(), STATUS_OK);
	cr_assert(seen(0, 0, 0) == 0 && got.stamp[0] == 0);
	cr_assert(seen(0, 1, 0) == 0 && got.stamp[0] == 1);
	rig_zero(0, ver(1, 9), ver(3, 1), PAGE_BYTES, PAGE_BYTES);
	cr_assert_eq(status(), STATUS_OK);
	cr_assert(seen(0, 1, 0) == 0 && got.stamp[0] == 1, "a hole keeps its stamp");
}

Test(replica_snapshots, a_clone_that_fills_a_page_is_noticed, PLANTS)
{
	plant(STORE_BUG_CLONE_FILLS);
	cr_assert_eq(write_part_of_clone(1), STATUS_OK);
}

static int seen_after_unstamped_write(void)
{
	history();
	memset(&with, 0, sizeof(with));
	rig_write(0, ver(5, 1), ver(5, 3), 2, 1, 'x');
	rig_run();
	return seen(0, 2, 2);
}

/* S23 */
Test(replica_snapshots, takes_and_tells_nothing_without_its_stamps)
{
	cr_assert_eq(seen_after_unstamped_write(), 'a');
	rig.env.levels.cluster = LEVEL_SNAPSHOTS - 1;
	cr_assert_eq(seen(0, 0, 2), -STATUS_FENCED);
}

Test(replica_snapshots, missing_stamps_are_noticed, PLANTS)
{
	cr_assert_eq(seen_after_unstamped_write(), 'a');
	rig.env.levels.cluster = LEVEL_SNAPSHOTS - 1;
	plant(REPLICA_BUG_STAMPS_TOO_EARLY);
	cr_assert_eq(seen(0, 0, 2), 'a');

	start_again(STORE_BUG_UNSTAMPED_TAKEN);
	cr_assert_eq(seen_after_unstamped_write(), 'x');
}
