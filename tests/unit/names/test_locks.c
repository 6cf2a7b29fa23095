/* Locks: asked of the catalog, remembered per handle, dropped by closing. */
#include "tests/unit/names/world.h"
#include "tests/unit/volume/waits.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "access-server/volume/locks/lock_table.h"

#define FILE_MODE (S_IFREG | 0644)

static void setup(void)
{
	world_up();
	create(1, "f", FILE_MODE, 0);
	answer_inode(MSG_TYPE_op_create, STATUS_EXISTS, LOCKED_INO, FILE_MODE, false);
	settle();
	forget_trace();
}

TestSuite(locks, .init = setup, .fini = world_down);

static void take(uint64_t owner, uint8_t type, uint64_t start, uint64_t end, unsigned flags)
{
	locked(VOL_SETLK, last_handle(), owner, type, start, end, flags);
	answer_status(MSG_TYPE_op_lock, STATUS_OK);
	settle();
}

Test(locks, a_lock_is_asked_for_and_held)
{
	take(100, F_WRLCK, 0, 9, 0);
	expect("ask lock 9 owner 100 type 1 [0,9]\n"
	       "done setlk\n");
}

Test(locks, who_may_not_wait_is_told_at_once)
{
	locked(VOL_SETLK, last_handle(), 100, F_WRLCK, 0, 9, 0);
	answer_status(MSG_TYPE_op_lock, STATUS_AGAIN);
	settle();
	expect("ask lock 9 owner 100 type 1 [0,9]\n"
	       "done setlk: Resource temporarily unavailable\n");
}

Test(locks, who_waits_asks_again_when_the_leader_says_so)
{
	locked(VOL_SETLK, last_handle(), 100, F_WRLCK, 0, 9, VOL_F_WAIT);
	answer_status(MSG_TYPE_op_lock, STATUS_AGAIN);
	pass(100 * NSEC_MSEC);
	expect("ask lock 9 owner 100 type 1 [0,9]\n");
	lock_ready(LOCKED_INO, 100);
	answer_status(MSG_TYPE_op_lock, STATUS_OK);
	settle();
	expect("ask lock 9 owner 100 type 1 [0,9]\n"
	       "done setlk\n");
}

/* The word of the leader may be lost. */
Test(locks, who_waits_asks_again_by_itself)
{
	locked(VOL_SETLK, last_handle(), 100, F_WRLCK, 0, 9, VOL_F_WAIT);
	answer_status(MSG_TYPE_op_lock, STATUS_AGAIN);
	pass(600 * NSEC_MSEC);
	expect("ask lock 9 owner 100 type 1 [0,9]\n"
	       "ask lock 9 owner 100 type 1 [0,9]\n");
}

/* The lock was freed between the question and its answer. */
Test(locks, a_ready_that_overtakes_the_answer_is_not_lost)
{
	locked(VOL_SETLK, last_handle(), 100, F_WRLCK, 0, 9, VOL_F_WAIT);
	lock_ready(LOCKED_INO, 100);
	answer_status(MSG_TYPE_op_lock, STATUS_AGAIN);
	settle();
	expect("ask lock 9 owner 100 type 1 [0,9]\n"
	       "ask lock 9 owner 100 type 1 [0,9]\n");
}

Test(locks, a_waiting_lock_ends_with_the_signal)
{
	struct vol_req *r = locked(VOL_SETLK, last_handle(), 100, F_WRLCK, 0, 9, VOL_F_WAIT);

	answer_status(MSG_TYPE_op_lock, STATUS_AGAIN);
	settle();
	vol_interrupt(w.volume, r);
	settle();
	expect("ask lock 9 owner 100 type 1 [0,9]\n"
	       "done setlk: Interrupted system call\n");
}

/* Granted after its caller had gone: given back. */
Test(locks, a_lock_nobody_waits_for_is_given_back)
{
	struct vol_req *r = locked(VOL_SETLK, last_handle(), 100, F_WRLCK, 0, 9, VOL_F_WAIT);

	vol_interrupt(w.volume, r);
	pass(600 * NSEC_MSEC);
	answer_status(MSG_TYPE_op_lock, STATUS_OK);
	settle();
	expect("ask lock 9 owner 100 type 1 [0,9]\n"
	       "done setlk: Interrupted system call\n"
	       "ask lock 9 owner 100 type 2 [0,9]\n");
}

/* B8: the kernel sends no unlock when an OFD lock's file is closed. */
Test(locks, closing_a_handle_drops_what_was_taken_through_it)
{
	take(100, F_WRLCK, 0, 9, 0);
	take(101, F_RDLCK, 20, 29, VOL_F_FLOCK);
	forget_trace();
	plain(VOL_CLOSE, LOCKED_INO, last_handle(), 0);
	expect("ask lock 9 owner 100 type 2 [0,9]\n"
	       "ask lock 9 owner 101 type 2 [20,29]\n"
	       "done close\n");
}

Test(locks, close_drops_the_posix_locks_of_its_process_only)
{
	take(100, F_WRLCK, 0, 9, 0);
	take(101, F_WRLCK, 20, 29, 0);
	forget_trace();
	plain(VOL_FLUSH, LOCKED_INO, last_handle(), 100);
	answer_status(MSG_TYPE_op_lock, STATUS_OK);
	settle();
	plain(VOL_FLUSH, LOCKED_INO, last_handle(), 100);
	expect("ask lock 9 owner 100 type 2 [0,0]\n"
	       "done flush\n"
	       "done flush\n");
}

Test(locks, unlocking_what_is_not_locked_asks_nobody)
{
	locked(VOL_SETLK, last_handle(), 100, F_UNLCK, 0, 9, 0);
	expect("done setlk\n");
}

/* Nothing orders two questions on their way: a late unlock would take the newer lock with it. */
Test(locks, one_owner_has_one_question_out_at_a_time)
{
	take(100, F_WRLCK, 0, 9, 0);
	forget_trace();
	locked(VOL_SETLK, last_handle(), 100, F_UNLCK, 0, 9, 0);
	locked(VOL_SETLK, last_handle(), 100, F_WRLCK, 0, 9, 0);
	expect("ask lock 9 owner 100 type 2 [0,9]\n");
	answer_status(MSG_TYPE_op_lock, STATUS_OK);
	settle();
	expect("ask lock 9 owner 100 type 1 [0,9]\n"
	       "done setlk\n");
}

Test(locks, getlk_tells_who_holds_it)
{
	struct vol_req *r = locked(VOL_GETLK, last_handle(), 100, F_WRLCK, 0, 9, 0);

	answer_lock(STATUS_OK, F_RDLCK);
	settle();
	cr_assert_eq(r->lock.type, F_RDLCK);
	cr_assert_eq(r->lock.pid, 99);
}

static struct volume without_ledger;

/* fcntl(2): a lock in the middle of another of the same owner splits it. */
Test(locks, a_lock_in_the_middle_splits_what_the_owner_held)
{
	struct file f = {.v = &without_ledger};
	struct msg_op_lock l = {.owner = 1, .start = 0, .end = 99, .type = F_WRLCK}, out;
	struct span s;

	held_set(&f, &l, 7);
	l.start = 40;
	l.end = 59;
	l.type = F_RDLCK;
	held_set(&f, &l, 7);
	s = locks_encode(&f);
	cr_assert_eq(s.len, 3 * 30);
	l.start = 0;
	l.end = 39;
	held_clear(&f, &l);
	s = locks_encode(&f);
	cr_assert_eq(s.len, 2 * 30);
	cr_assert_not(held_overlaps(&f, &l));
	cr_assert_not(held_take(&f, 8, &out));
	cr_assert(held_take(&f, 7, &out));
	cr_assert(held_take(&f, 7, &out));
	cr_assert_not(locks_held(&f));
	locks_file_free(&f);
}

/* The catalog has one lock then, and takes back 1,024 of a file: a program may have taken more of them. */
Test(locks, what_is_locked_piece_by_piece_is_one_lock)
{
	struct msg_op_lock l = {.owner = 1, .type = F_WRLCK};
	struct file f = {.v = &without_ledger};

	for (uint64_t i = 0; i < 2000; i++) {
		l.start = l.end = i % 2 ? 1000 + i / 2 : 999 - i / 2;
		held_set(&f, &l, 7);
	}
	cr_assert_eq(locks_encode(&f).len, 30);
	l.start = l.end = 2000;
	held_set(&f, &l, 8);
	cr_assert_eq(locks_encode(&f).len, 2 * 30, "closing a handle drops what was taken through it only");
	locks_file_free(&f);
}

Test(locks, a_wait_for_a_lock_is_named_and_is_no_fault)
{
	struct vol_req *req = locked(VOL_SETLK, last_handle(), 100, F_WRLCK, 0, 9, VOL_F_WAIT);
	struct msg_heartbeat hb = {0};

	waits_for(req, "catalog 18");
	answer_status(MSG_TYPE_op_lock, STATUS_AGAIN);
	waits_for(req, "lock");
	pass(5100 * NSEC_MSEC);
	waits_for(req, "lock"); /* also while it asks again */
	cr_assert(strstr(w.noted, "volume.lock_wait file=9 op=setlk reason=lock"), "%s", w.noted);
	vol_session_ops.stats(w.volume, &hb);
	cr_assert_eq(hb.wait_ms, 0);
	cr_assert_eq(vol_waiting(w.volume, LOCKED_INO), 0);
	answer_status(MSG_TYPE_op_lock, STATUS_OK);
	settle();
	cr_assert(strstr(w.noted, "volume.lock_wait_over file=9"), "%s", w.noted);
}

Test(locks, a_server_on_standby_is_no_waiting_program)
{
	waits_for(locked(VOL_SETLK, 0, 100, F_WRLCK, 0, 9, VOL_F_WAIT | VOL_F_STANDBY), "none");
}
