/* Data under several front ends: one keeps what it reads, as the kernel does, the other one nothing. */
#include <criterion/criterion.h>

#include "tests/unit/volume/world.h"

TestSuite(volume_fronts, .init = world_up, .fini = world_down);

/* P3: no recall comes for what is written here. */
Test(volume_fronts, a_write_is_answered_when_the_others_have_dropped_the_old_data)
{
	uint64_t h = opened();
	struct vol_req *write;

	reads(h, 0, 4096);
	settle();
	w.dropping = true;
	w.asker = &w.plain;
	write = writes(0, 0, 4096, 1, 0);
	pass(NSEC_SEC);
	cr_assert_eq(rc_of(write), PENDING_RC);
	w.dropping = false;
	settle();
	cr_assert_eq(rc_of(write), 0);
}

Test(volume_fronts, a_write_waits_for_nobody_who_has_nothing_of_the_file)
{
	struct vol_req *write;

	w.dropping = true;
	w.asker = &w.plain;
	opened();
	write = writes(0, 0, 4096, 1, 0);
	settle();
	cr_assert_eq(rc_of(write), 0);
	cr_assert_eq(w.invalidateds, 0);
}

/* Trap N1. */
Test(volume_fronts, further_writes_wait_only_when_the_others_have_read_again)
{
	uint64_t h = opened();

	for (unsigned round = 0; round < 2; round++) {
		struct vol_req *write;

		w.dropping = false;
		w.asker = &w.front;
		reads(h, 0, 4096);
		settle();
		w.dropping = true;
		w.asker = &w.plain;
		write = writes(0, 0, 4096, 1, 0);
		pass(NSEC_SEC);
		cr_assert_eq(rc_of(write), PENDING_RC);
		w.dropping = false;
		settle();
		cr_assert_eq(rc_of(write), 0);
		w.dropping = true;
		write = writes(0, 4096, 4096, 2, 0);
		settle();
		cr_assert_eq(rc_of(write), 0);
	}
}

/* The lease on a closed file ends without a word to the kernel, whose next open has to drop the pages. */
Test(volume_fronts, an_open_by_another_one_does_not_stand_for_that_of_the_kernel)
{
	uint64_t h = opened();
	struct vol_req *open;

	reads(h, 0, 4096);
	settle();
	op(VOL_CLOSE, h);
	session_ends();
	pass(NSEC_SEC);
	w.asker = &w.plain;
	reads(opened(), 0, 4096);
	settle();
	w.asker = &w.front;
	for (unsigned n = 0; n < 2; n++) {
		open = op(VOL_OPEN, 0);
		settle();
		cr_assert_eq(rc_of(open), 0);
		cr_assert_eq(open->keep_cache, n > 0);
	}
}
