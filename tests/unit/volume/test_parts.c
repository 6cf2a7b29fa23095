/* The small parts: attribute record, timers. */
#include <criterion/criterion.h>

#include "access-server/volume/state.h"
#include "tests/unit/volume/world.h"

Test(attr_record, round_trip)
{
	struct attr_record a = {1 << 20, 1, 2, 3, UINT64_MAX, {4, 5}}, b;
	uint8_t page[PAGE_BYTES];

	attr_record_encode(&a, page);
	cr_assert_eq(attr_record_decode(page, sizeof(page), &b), 0);
	cr_assert_eq(b.size, a.size);
	cr_assert_eq(b.atime, 1);
	cr_assert_eq(b.mtime, 2);
	cr_assert_eq(b.ctime, 3);
	cr_assert_eq(b.trim_from, UINT64_MAX);
	cr_assert(version_eq(b.trim_at, a.trim_at));
}

/* A record of level 25 has no note, and one with a note reads as before. A path ends where the page does. */
Test(attr_record, has_a_note_or_none)
{
	const struct attr_note n = {7, {1, 2, 3}, {0, 4, 0}, 20, 0100640, 1000, 50, {0}};
	struct attr_record a = {.size = 9};
	uint8_t page[PAGE_BYTES], name[NAME_BYTES_MAX];
	struct attr_step step;
	struct attr_note got;
	file_id_t steps = 0;

	attr_record_encode(&a, page);
	cr_assert_eq(attr_note_decode(page, &got), -ENOENT);
	attr_note_encode(&n, page);
	memset(name, 'n', sizeof(name));
	while (attr_note_add_step(page, (struct attr_step){steps + 1, {name, sizeof(name)}}))
		steps++;
	cr_assert(attr_record_decode(page, sizeof(page), &a) == 0 && a.size == 9);
	cr_assert_eq(attr_note_decode(page, &got), 0);
	cr_assert(got.map == 7 && got.site[2] == 3 && got.moved[1] == 4 && got.block_shift == 20);
	cr_assert(got.mode == 0100640 && got.uid == 1000 && got.gid == 50 && steps == 15);
	for (file_id_t dir = 1; dir <= steps; dir++)
		cr_assert(attr_path_next(&got.path, &step) && step.dir == dir && step.name.len == sizeof(name));
	cr_assert(!attr_path_next(&got.path, &step));
}

Test(attr_record, refuses_what_is_none)
{
	struct attr_record a = {1, 1, 1, 1, 1, {1, 1}}, b;
	uint8_t page[PAGE_BYTES];

	attr_record_encode(&a, page);
	for (size_t n = 0; n < ATTR_RECORD_BYTES; n++)
		cr_assert_eq(attr_record_decode(page, n, &b), ERR_CORRUPT);
	page[0] ^= 1;
	cr_assert_eq(attr_record_decode(page, sizeof(page), &b), ERR_CORRUPT);
	page[0] ^= 1;
	put_u64le(page + 4, FILE_BYTES_MAX + 1);
	cr_assert_eq(attr_record_decode(page, sizeof(page), &b), ERR_CORRUPT);
}

static unsigned fired[64], fires;
static struct vol_timer timer[64];

static void fire(struct volume *v UNUSED, struct vol_timer *t)
{
	fired[fires++] = (unsigned)(t - timer);
}

static void no_step(struct volume *v UNUSED)
{
}

/* Whatever the order of setting, moving and stopping, timers fire by due time. */
Test(timers, fire_in_order)
{
	struct volume *v = mem_new(sizeof(*v));
	uint64_t random = 7;

	for (unsigned i = 0; i < 64; i++) {
		random = random * 6364136223846793005u + 1442695040888963407u;
		timer[i].fire = fire;
		timer_set(v, &timer[i], (nsec_t)(random >> 40));
	}
	for (unsigned i = 0; i < 64; i += 3) {
		random = random * 6364136223846793005u + 1442695040888963407u;
		timer_set(v, &timer[i], (nsec_t)(random >> 40));
	}
	for (unsigned i = 0; i < 64; i += 5)
		timer_stop(v, &timer[i]);
	v->now = NSEC_NEVER;
	timers_run(v, no_step);
	cr_assert_eq(fires, 64 - 13);
	for (unsigned i = 1; i < fires; i++)
		cr_assert_leq(timer[fired[i - 1]].due, timer[fired[i]].due);
	cr_assert_eq(timers_due(v), NSEC_NEVER);
	timers_free(v);
	mem_free(v);
}

/* P8: blocks of a file that waits for a repair are forgotten as others are, in turn. */
Test(volume_blocks, files_under_repair_keep_no_more_than_others, .init = world_up, .fini = world_down)
{
	struct file *f;

	w.stale = (struct stale_run){0, 0, 1 << 2};
	w.quiet = true;
	writes(opened(), 0, 4096, 1, 0);
	pass(1500 * NSEC_MSEC);
	f = file_find(w.volume, INO);
	cr_assert(f && f->repair.run);
	learns_cancel(f);
	for (uint64_t no = 1; no < BLOCKS_CLEAN_MAX + 1000; no++)
		(void)block_get(f, no);
	settle();
	cr_assert_leq(w.volume->blocks.clean_n, BLOCKS_CLEAN_MAX);
}

/* A busy server in our own site takes longer to answer than one that is idle and far away. */
Test(volume_blocks, reads_stay_in_the_site, .init = world_up, .fini = world_down)
{
	w.size = 4096;
	w.quiet = true;
	w.rtt[11] = 60 * NSEC_MSEC;
	reads(opened(), 0, 4096);
	settle();
	cr_assert(asked(MSG_TYPE_read, 11));
	cr_assert_not(asked(MSG_TYPE_read, 21));
}

/* A copy that begins again all the time looks at its block each time: that put off the resend for ever. */
Test(volume_blocks, are_sent_again_however_often_somebody_looks, .init = world_up, .fini = world_down)
{
	writes(opened(), 0, 4096, 1, 0);
	settle();
	forget_trace();
	for (unsigned i = 0; i < 1000; i++) {
		block_settle(block_find(file_find(w.volume, INO), 0));
		pass(2 * NSEC_MSEC / 5);
	}
	cr_assert(strstr(w.trace, "31 write 0 data [0,+4096) 0.0 -> 1.1\n"), "%s", w.trace);
}
