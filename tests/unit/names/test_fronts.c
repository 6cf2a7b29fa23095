/* Names under several front ends: the kernel remembers what it is told, the other one nothing. */
#include "tests/unit/names/world.h"

#include <criterion/criterion.h>
#include <sys/stat.h>

#define DIR_MODE (S_IFDIR | 0755)

TestSuite(fronts, .init = world_up, .fini = world_down);

static void know(uint64_t dir, const char *name, uint64_t ino, uint32_t mode)
{
	lookup(dir, name);
	answer_inode(MSG_TYPE_q_lookup, ino ? STATUS_OK : STATUS_NOT_FOUND, ino, mode, true);
	settle();
	forget_trace();
}

/* P3: a name that one front end makes is there for the other before the answer. */
Test(fronts, a_change_is_answered_when_the_others_have_dropped_the_name)
{
	know(1, "d", 0, 0);
	w.asker = &w.plain;
	create(1, "d", DIR_MODE, VOL_F_EXCL);
	answer_inode(MSG_TYPE_op_create, STATUS_OK, 6, DIR_MODE, true);
	settle();
	expect("ask create 1/d lease 0\n"
	       "kernel drops 1/d\n"
	       "done create: 6\n");
}

/* Dropping a name may wait for a change of the same directory that the kernel is at. */
Test(fronts, a_change_waits_no_longer_than_the_name_is_believed)
{
	know(1, "d", 6, DIR_MODE);
	w.asker = &w.plain;
	w.kernel_waits = true;
	named(VOL_RMDIR, 1, "d");
	answer_inode(MSG_TYPE_op_unlink, STATUS_OK, 6, DIR_MODE, false);
	pass(300 * NSEC_MSEC);
	cr_assert_null(strstr(w.trace, "done"), "%s", w.trace);
	pass(300 * NSEC_MSEC);
	cr_assert_not_null(strstr(w.trace, "done rmdir"), "%s", w.trace);
}

Test(fronts, what_was_told_to_nobody_who_remembers_is_not_dropped)
{
	w.asker = &w.plain;
	know(1, "d", 5, DIR_MODE);
	lookup(1, "d");
	expect("done lookup: 5\n");
	recall_meta(5, 77);
	pass(5 * NSEC_MSEC);
	expect("ack 5 id 77\n");
}

/* The inode stays until each that was told of it has forgotten it. */
Test(fronts, an_inode_is_forgotten_when_all_have)
{
	know(1, "d", 5, DIR_MODE);
	w.asker = &w.plain;
	lookup(1, "d");
	settle();
	forget_trace();
	vol_forget(w.volume, &w.front, 5);
	settle();
	plain(VOL_GETATTR, 5, 0, 0);
	expect("done getattr: size 0\n");
	vol_forget(w.volume, &w.plain, 5);
	settle();
	plain(VOL_GETATTR, 5, 0, 0);
	expect("ask q_inode\n");
}

/* The kernel remembers inodes that nobody uses. What it was told of one runs out or is dropped, then the volume
 * forgets it, and asks again when it is needed. */
Test(fronts, an_inode_rests_when_nothing_of_it_is_believed)
{
	know(1, "d", 5, DIR_MODE);
	cr_assert_not(vol_evict(w.volume, &w.front, 5), "its name and its attributes are valid");
	pass(NSEC_SEC);
	expect("");
	cr_assert_not(vol_evict(w.volume, &w.front, 5));
	expect("kernel drops pages of 5\n");
	cr_assert_not(vol_evict(w.volume, &w.front, 5), "it is not done yet");
	settle();
	cr_assert(vol_evict(w.volume, &w.front, 5));
	recall_meta(5, 77);
	pass(5 * NSEC_MSEC);
	expect("kernel drops attributes of 5\n"
	       "ack 5 id 77\n");
	plain(VOL_GETATTR, 5, 0, 0);
	expect("ask q_inode\n");
}
