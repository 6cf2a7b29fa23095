/* Names: what is asked of the leader, what is answered from the cache, what the kernel is told. */
#include "tests/unit/names/world.h"

#include <criterion/criterion.h>
#include <sys/stat.h>

#include "common/base/bytes.h"

#define DIR_MODE (S_IFDIR | 0755)
#define FILE_MODE (S_IFREG | 0644)

TestSuite(names, .init = world_up, .fini = world_down);

/* A14: without a lease the leader is asked; its answer brings the lease. */
Test(names, a_lookup_is_asked_once_and_then_answered_here)
{
	lookup(1, "d");
	answer_inode(MSG_TYPE_q_lookup, STATUS_OK, 5, DIR_MODE, true);
	settle();
	expect("ask lookup 1/d\n"
	       "done lookup: 5 known\n");
	lookup(1, "d");
	expect("done lookup: 5 known\n");
}

Test(names, an_absent_name_is_remembered_too)
{
	lookup(1, "x");
	answer_inode(MSG_TYPE_q_lookup, STATUS_NOT_FOUND, 0, 0, true);
	settle();
	lookup(1, "x");
	expect("ask lookup 1/x\n"
	       "done lookup: No such file or directory\n"
	       "done lookup: No such file or directory\n");
}

Test(names, nothing_is_remembered_without_a_lease)
{
	lookup(1, "d");
	answer_inode(MSG_TYPE_q_lookup, STATUS_OK, 5, DIR_MODE, false);
	settle();
	lookup(1, "d");
	expect("ask lookup 1/d\n"
	       "done lookup: 5\n"
	       "ask lookup 1/d\n");
}

static void know(uint64_t dir, const char *name, uint64_t ino, uint32_t mode)
{
	lookup(dir, name);
	answer_inode(MSG_TYPE_q_lookup, ino ? STATUS_OK : STATUS_NOT_FOUND, ino, mode, true);
	settle();
	forget_trace();
}

/* P3: a recall drops what is cached here and in the kernel before it is answered. */
Test(names, a_recall_drops_the_kernels_entry_before_the_answer)
{
	know(1, "d", 5, DIR_MODE);
	recall_meta(1, 77);
	pass(5 * NSEC_MSEC);
	lookup(1, "d");
	expect("kernel drops attributes of 1\n"
	       "kernel drops 1/d\n"
	       "ack 1 id 77\n"
	       "ask lookup 1/d\n");
}

/* Dropping an entry can wait for a change of our own, which waits for the leader, who waits for
 * this answer. What the kernel was told ends by itself. */
Test(names, a_recall_is_answered_when_the_kernels_validity_has_ended)
{
	know(1, "d", 5, DIR_MODE);
	w.kernel_waits = true;
	recall_meta(1, 77);
	pass(400 * NSEC_MSEC);
	expect("kernel drops attributes of 1\n"
	       "kernel drops 1/d\n");
	pass(300 * NSEC_MSEC);
	expect("ack 1 id 77\n");
}

Test(names, a_contended_directory_gives_the_kernel_no_validity)
{
	know(1, "d", 5, DIR_MODE);
	recall_meta(1, 77);
	pass(5 * NSEC_MSEC);
	know(1, "d", 5, DIR_MODE);
	lookup(1, "d");
	expect("done lookup: 5\n");
}

/* Linux asks for an inode's owner when it looks up a name, not when chmod(2) checks it. */
Test(names, a_recalled_inode_is_looked_up_again_under_all_its_names)
{
	know(1, "a", 5, S_IFIFO | 0644);
	know(9, "b", 5, S_IFIFO | 0644);
	know(1, "c", 6, S_IFIFO | 0644);
	recall_meta(5, 77);
	pass(5 * NSEC_MSEC);
	expect("kernel drops attributes of 5\n"
	       "kernel looks at 1/a again\n"
	       "kernel looks at 9/b again\n"
	       "ack 5 id 77\n");
}

/* A reply that a recall overtook may be older than the change the recall was for. */
Test(names, a_reply_overtaken_by_a_recall_is_not_remembered)
{
	lookup(1, "d");
	recall_meta(1, 77);
	pass(5 * NSEC_MSEC);
	answer_inode(MSG_TYPE_q_lookup, STATUS_OK, 5, DIR_MODE, true);
	settle();
	lookup(1, "d");
	expect("ask lookup 1/d\n"
	       "kernel drops attributes of 1\n"
	       "ack 1 id 77\n"
	       "done lookup: 5\n"
	       "ask lookup 1/d\n");
}

/* The kernel may forget an inode in between. */
Test(names, a_reply_overtaken_by_the_recall_of_a_forgotten_inode_is_not_remembered)
{
	know(1, "a", 5, DIR_MODE);
	lookup(1, "b");
	recall_meta(5, 77);
	pass(5 * NSEC_MSEC);
	vol_forget(w.volume, &w.front, 5);
	settle();
	answer_inode(MSG_TYPE_q_lookup, STATUS_OK, 5, DIR_MODE, true);
	settle();
	forget_trace();
	plain(VOL_GETATTR, 5, 0, 0);
	expect("ask q_inode\n");
}

/* B3: shared leases are good for R from the last answered heartbeat, read when used. */
Test(names, a_cached_name_is_not_used_once_the_leases_ran_out)
{
	know(1, "d", 5, DIR_MODE);
	w.mute = true;
	pass(900 * NSEC_MSEC);
	lookup(1, "d");
	expect("ask lookup 1/d\n");
}

Test(names, leases_that_ran_out_stay_gone_when_heartbeats_return)
{
	know(1, "d", 5, DIR_MODE);
	w.mute = true;
	pass(900 * NSEC_MSEC);
	w.mute = false;
	pass(500 * NSEC_MSEC);
	lookup(1, "d");
	expect("ask lookup 1/d\n");
}

Test(names, a_reply_asked_for_before_the_leases_were_void_is_not_remembered)
{
	lookup(1, "d");
	w.mute = true;
	pass(900 * NSEC_MSEC);
	w.mute = false;
	pass(500 * NSEC_MSEC);
	answer_inode(MSG_TYPE_q_lookup, STATUS_OK, 5, DIR_MODE, true);
	settle();
	lookup(1, "d");
	expect("ask lookup 1/d\n"
	       "done lookup: 5\n"
	       "ask lookup 1/d\n");
}

Test(names, a_change_of_our_own_updates_the_cache)
{
	know(1, "d", 0, 0);
	create(1, "d", DIR_MODE, VOL_F_EXCL);
	answer_inode(MSG_TYPE_op_create, STATUS_OK, 6, DIR_MODE, true);
	settle();
	lookup(1, "d");
	expect("ask create 1/d lease 0\n"
	       "done create: 6 known\n"
	       "done lookup: 6 known\n");
	named(VOL_RMDIR, 1, "d");
	answer_inode(MSG_TYPE_op_unlink, STATUS_OK, 6, DIR_MODE, false);
	settle();
	lookup(1, "d");
	expect("ask rmdir 1/d\n"
	       "done rmdir\n"
	       "done lookup: No such file or directory\n");
}

/* Others may see a change of ours before we are told that it is made. */
Test(names, the_cache_is_not_used_while_a_change_of_our_own_is_under_way)
{
	know(1, "d", 0, 0);
	create(1, "d", DIR_MODE, VOL_F_EXCL);
	lookup(1, "d");
	expect("ask create 1/d lease 0\n"
	       "ask lookup 1/d\n");
}

/* The lookup was answered before the create and arrives after it. */
Test(names, a_reply_overtaken_by_our_own_change_is_not_remembered)
{
	know(1, "other", 0, 0);
	lookup(1, "d");
	create(1, "d", DIR_MODE, VOL_F_EXCL);
	answer_inode(MSG_TYPE_op_create, STATUS_OK, 6, DIR_MODE, true);
	settle();
	answer_inode(MSG_TYPE_q_lookup, STATUS_NOT_FOUND, 0, 0, true);
	settle();
	lookup(1, "d");
	expect("ask lookup 1/d\n"
	       "ask create 1/d lease 0\n"
	       "done create: 6 known\n"
	       "done lookup: No such file or directory\n"
	       "done lookup: 6 known\n");
}

static void make_dir(void)
{
	know(1, "d", 0, 0);
	create(1, "d", DIR_MODE, VOL_F_EXCL);
	answer_inode(MSG_TYPE_op_create, STATUS_OK, 6, DIR_MODE, true);
	settle();
	forget_trace();
}

/* What is in a directory that was made here is known: nobody is asked before a create in it. */
Test(names, all_entries_of_a_directory_made_here_are_known)
{
	make_dir();
	lookup(6, "f");
	expect("done lookup: No such file or directory\n");
	create(6, "f", DIR_MODE, VOL_F_EXCL);
	answer_inode(MSG_TYPE_op_create, STATUS_OK, 7, DIR_MODE, true);
	settle();
	lookup(6, "f");
	lookup(6, "g");
	expect("ask create 6/f lease 0\n"
	       "done create: 7 known\n"
	       "done lookup: 7 known\n"
	       "done lookup: No such file or directory\n");
}

Test(names, after_a_recall_a_directory_made_here_is_like_any_other)
{
	make_dir();
	recall_meta(6, 77);
	pass(5 * NSEC_MSEC);
	know(6, "other", 0, 0);
	lookup(6, "f");
	expect("ask lookup 6/f\n");
}

/* The lease on the new directory was recalled before we heard that we have it. */
Test(names, a_recall_that_overtakes_the_mkdir_counts)
{
	know(1, "d", 0, 0);
	create(1, "d", DIR_MODE, VOL_F_EXCL);
	recall_meta(6, 77);
	pass(5 * NSEC_MSEC);
	answer_inode(MSG_TYPE_op_create, STATUS_OK, 6, DIR_MODE, true);
	settle();
	w.len = 0;
	lookup(6, "f");
	expect("ask lookup 6/f\n");
}

/* Two changes of our own at once: which came first is not known here. */
Test(names, the_directorys_attributes_come_with_a_change_that_was_alone)
{
	make_dir();
	plain(VOL_GETATTR, 6, 0, 0);
	w.dir_size = 1;
	create(6, "f", DIR_MODE, VOL_F_EXCL);
	answer_inode(MSG_TYPE_op_create, STATUS_OK, 7, DIR_MODE, true);
	settle();
	plain(VOL_GETATTR, 6, 0, 0);
	expect("done getattr: size 0\n"
	       "ask create 6/f lease 0\n"
	       "done create: 7 known\n"
	       "done getattr: size 1\n");
	create(6, "g", DIR_MODE, VOL_F_EXCL);
	create(6, "h", DIR_MODE, VOL_F_EXCL);
	answer_inode(MSG_TYPE_op_create, STATUS_OK, 8, DIR_MODE, true);
	answer_inode(MSG_TYPE_op_create, STATUS_OK, 9, DIR_MODE, true);
	settle();
	plain(VOL_GETATTR, 6, 0, 0);
	lookup(6, "i");
	expect("ask create 6/g lease 0\n"
	       "ask create 6/h lease 0\n"
	       "done create: 8\n"
	       "done create: 9\n"
	       "ask q_inode\n"
	       "ask lookup 6/i\n");
}

Test(names, rename_moves_the_entry)
{
	know(1, "a", 5, DIR_MODE);
	know(1, "b", 0, 0);
	know(1, "sub", 8, DIR_MODE);
	know(8, "b", 0, 0);
	renamed(1, "a", 8, "b", 0);
	w.moved = 5;
	answer_inode(MSG_TYPE_op_rename, STATUS_OK, 0, 0, false);
	settle();
	lookup(1, "a");
	lookup(8, "b");
	expect("ask rename 1/a 8/b\n"
	       "done rename\n"
	       "done lookup: No such file or directory\n"
	       "ask lookup 8/b\n"); /* its attributes changed: ctime */
}

/* What moved is not known where the directory's entries may not be cached: the answer says it. */
Test(names, what_a_rename_moved_has_another_ctime)
{
	know(1, "a", 5, DIR_MODE);
	know(1, "b", 6, DIR_MODE);
	recall_meta(1, 70);
	settle();
	plain(VOL_GETATTR, 5, 0, 0);
	plain(VOL_GETATTR, 6, 0, 0);
	w.len = 0;
	renamed(1, "a", 1, "b", 2);
	answer_inode(MSG_TYPE_q_lookup, STATUS_OK, 5, DIR_MODE, false);
	settle();
	w.moved = 5;
	w.swapped = 6;
	answer_inode(MSG_TYPE_op_rename, STATUS_OK, 0, 0, false);
	settle();
	plain(VOL_GETATTR, 5, 0, 0);
	plain(VOL_GETATTR, 6, 0, 0);
	expect("ask lookup 1/a\n"
	       "ask rename 1/a 1/b\n"
	       "done rename\n"
	       "ask q_inode\n"
	       "ask q_inode\n");
}

/* What the catalog knows of the size of a file that another site writes is old. */
Test(names, a_link_asks_the_holder_for_the_size)
{
	struct vol_req *r = linked(5, 1, "l");

	w.state = INODE_HELD;
	answer_inode(MSG_TYPE_op_link, STATUS_OK, 5, FILE_MODE, false);
	settle();
	w.size = 4096;
	answer_inode(MSG_TYPE_q_inode, STATUS_OK, 5, FILE_MODE, false);
	settle();
	expect("ask op_link\n"
	       "ask q_inode\n"
	       "done link: 5\n");
	cr_assert_eq(r->attr.size, 4096);
}

/* B5: it is made, and only the question goes on in the next session. */
Test(names, a_link_is_not_made_again_for_the_size)
{
	linked(5, 1, "l");
	w.state = INODE_HELD;
	answer_inode(MSG_TYPE_op_link, STATUS_OK, 5, FILE_MODE, false);
	settle();
	find_asked(MSG_TYPE_q_inode)->answered = true; /* the answer is lost */
	w.no_session = true;
	w.given = 8;
	pass(250 * NSEC_MSEC);
	w.no_session = false;
	pass(700 * NSEC_MSEC);
	answer_inode(MSG_TYPE_q_inode, STATUS_OK, 5, FILE_MODE, false);
	settle();
	expect("ask op_link\n"
	       "ask q_inode\n"
	       "ask q_inode\n"
	       "done link: 5\n");
}

/* By a handle the kernel comes back to an inode it has forgotten: "." of a file is the file. */
Test(names, dot_of_any_inode_is_itself)
{
	lookup(7, ".");
	answer_inode(MSG_TYPE_q_inode, STATUS_OK, 7, S_IFIFO | 0644, true);
	settle();
	lookup(9, ".");
	answer_inode(MSG_TYPE_q_inode, STATUS_STALE, 0, 0, false);
	settle();
	expect("ask q_inode\n"
	       "done lookup: 7\n"
	       "ask q_inode\n"
	       "done lookup: Stale file handle\n");
}

/* The kernel moves its entry along: a recall of the new directory has to name it. */
Test(names, a_renamed_entry_is_recalled_under_its_new_name)
{
	know(1, "sub", 8, DIR_MODE);
	know(8, "b", 0, 0);
	know(1, "a", 5, DIR_MODE);
	renamed(1, "a", 8, "b", 0);
	w.moved = 5;
	answer_inode(MSG_TYPE_op_rename, STATUS_OK, 0, 0, false);
	settle();
	recall_meta(8, 70);
	pass(5 * NSEC_MSEC);
	expect("ask rename 1/a 8/b\n"
	       "done rename\n"
	       "kernel drops attributes of 8\n"
	       "kernel drops 8/b\n"
	       "kernel looks at 1/sub again\n"
	       "ack 8 id 70\n");
}

Test(names, create_with_excl_says_that_the_name_exists)
{
	create(1, "f", FILE_MODE, VOL_F_EXCL);
	answer_inode(MSG_TYPE_op_create, STATUS_EXISTS, 9, FILE_MODE, false);
	settle();
	expect("ask create 1/f lease 2\n"
	       "done create: File exists\n");
}

Test(names, create_without_excl_opens_what_exists)
{
	create(1, "f", FILE_MODE, 0);
	answer_inode(MSG_TYPE_op_create, STATUS_EXISTS, 9, FILE_MODE, false);
	settle();
	expect("ask create 1/f lease 2\n"
	       "done create: 9\n");
	cr_assert_neq(last_handle(), 0);
}

/* B5: what became of a change when the session ended is unknown; it is never tried again. */
Test(names, a_change_is_not_repeated_in_another_session)
{
	create(1, "d", DIR_MODE, VOL_F_EXCL);
	lookup(1, "e");
	expect("ask create 1/d lease 0\n"
	       "ask lookup 1/e\n");
	w.no_session = true;
	w.given = 8;
	pass(250 * NSEC_MSEC);
	w.no_session = false;
	pass(700 * NSEC_MSEC);
	expect("ask lookup 1/e\n"
	       "done create: Input/output error\n");
}

/* B8: a signal must not leave its process unkillable, but mkdir(2) does not fail for SIGCHLD. */
Test(names, an_interrupted_change_is_given_time_to_end)
{
	struct vol_req *r = create(1, "d", DIR_MODE, VOL_F_EXCL);

	vol_interrupt(w.volume, r);
	pass(100 * NSEC_MSEC);
	answer_inode(MSG_TYPE_op_create, STATUS_OK, 6, DIR_MODE, true);
	settle();
	expect("ask create 1/d lease 0\n"
	       "done create: 6\n");
	r = create(1, "e", DIR_MODE, VOL_F_EXCL);
	vol_interrupt(w.volume, r);
	pass(600 * NSEC_MSEC);
	answer_inode(MSG_TYPE_op_create, STATUS_OK, 7, DIR_MODE, true);
	settle();
	expect("ask create 1/e lease 0\n"
	       "done create: Interrupted system call\n");
}

Test(names, a_busy_leader_is_asked_again)
{
	lookup(1, "d");
	answer_status(MSG_TYPE_q_lookup, STATUS_BUSY);
	pass(100 * NSEC_MSEC);
	expect("ask lookup 1/d\n"
	       "ask lookup 1/d\n");
}

Test(names, names_that_are_too_long_are_not_asked_for)
{
	char name[300];

	memset(name, 'x', sizeof(name) - 1);
	name[sizeof(name) - 1] = '\0';
	lookup(1, name);
	expect("done lookup: File name too long\n");
}

/* --- attributes, links --- */

Test(names, an_absent_attribute_is_asked_for_once)
{
	named(VOL_GETXATTR, 5, "security.capability");
	answer_bytes(MSG_TYPE_q_getxattr, STATUS_NO_ATTR, NULL, 0, true, 0);
	settle();
	named(VOL_GETXATTR, 5, "security.capability");
	expect("ask q_getxattr\n"
	       "done getxattr: No data available\n"
	       "done getxattr: No data available\n");
	recall_meta(5, 1);
	pass(5 * NSEC_MSEC);
	named(VOL_GETXATTR, 5, "security.capability");
	expect("kernel drops attributes of 5\n"
	       "ack 5 id 1\n"
	       "ask q_getxattr\n");
}

Test(names, setting_an_attribute_drops_the_old_value)
{
	named(VOL_GETXATTR, 5, "user.a");
	answer_bytes(MSG_TYPE_q_getxattr, STATUS_OK, "old", 3, true, 0);
	settle();
	named(VOL_SETXATTR, 5, "user.a");
	answer_status(MSG_TYPE_op_setxattr, STATUS_OK);
	settle();
	named(VOL_GETXATTR, 5, "user.a");
	expect("ask q_getxattr\n"
	       "done getxattr: 3 bytes\n"
	       "ask op_setxattr\n"
	       "done setxattr\n"
	       "ask q_getxattr\n");
}

/* The kernel asks about each inode that another than its owner uses, and keeps the answer until told. */
Test(names, an_acl_is_asked_for_where_attributes_tell_of_one)
{
	know(1, "a", 5, DIR_MODE);
	w.state = INODE_ACL | INODE_XATTRS;
	know(1, "b", 6, DIR_MODE);
	named(VOL_GETXATTR, 5, "system.posix_acl_access");
	named(VOL_GETXATTR, 6, "system.posix_acl_default");
	named(VOL_GETXATTR, 6, "system.posix_acl_access");
	named(VOL_GETXATTR, 6, "system.nothing");
	pass(600 * NSEC_MSEC);
	recall_meta(5, 1);
	pass(5 * NSEC_MSEC);
	expect("done getxattr: No data available\n"
	       "done getxattr: No data available\n"
	       "ask q_getxattr\n"
	       "done getxattr: Operation not supported\n"
	       "kernel drops attributes of 5\n"
	       "ack 5 id 1\n");
}

/* `ls -l` and `cp -a` ask for one of each file, and most have none. */
Test(names, only_files_that_have_attributes_are_asked_for_them)
{
	know(1, "a", 5, S_IFREG | 0644);
	w.state = INODE_XATTRS;
	know(1, "b", 6, S_IFREG | 0644);
	named(VOL_GETXATTR, 5, "security.selinux");
	named(VOL_GETXATTR, 6, "security.selinux");
	recall_meta(5, 1);
	pass(5 * NSEC_MSEC);
	named(VOL_GETXATTR, 5, "security.selinux");
	expect("done getxattr: No data available\n"
	       "ask q_getxattr\n"
	       "kernel looks at 1/a again\n"
	       "ack 5 id 1\n"
	       "ask q_getxattr\n");
}

/* The leader grants nothing there while others make files, which may go on for long. */
Test(names, a_busy_directory_keeps_nobody_waiting_for_its_acl)
{
	know(1, "d", 5, DIR_MODE);
	recall_meta(5, 77);
	pass(5 * NSEC_MSEC);
	named(VOL_GETXATTR, 5, "system.posix_acl_access");
	for (unsigned i = 0; find_asked(MSG_TYPE_q_getxattr); i++) {
		cr_assert_lt(i, 10);
		answer_bytes(MSG_TYPE_q_getxattr, STATUS_NO_ATTR, "", 0, false, 0);
		pass(5 * NSEC_MSEC);
	}
	cr_assert_not_null(strstr(w.trace, "done getxattr: No data available"), "%s", w.trace);
}

/* P3: the answer to a change in a directory tells its size and times, not who may use it. */
Test(names, a_create_brings_no_old_mode_back)
{
	know(1, "d", 5, DIR_MODE);
	recall_meta(5, 1);
	pass(5 * NSEC_MSEC);
	w.len = 0;
	create(5, "a", S_IFIFO | 0644, 0);
	w.dir_size = 1;
	answer_inode(MSG_TYPE_op_create, STATUS_OK, 7, S_IFIFO | 0644, true);
	settle();
	plain(VOL_GETATTR, 5, 0, 0);
	expect("ask create 5/a lease 0\n"
	       "done create: 7\n"
	       "ask q_inode\n");
}

Test(names, the_target_of_a_link_is_asked_for_once_whatever_leases_do)
{
	plain(VOL_READLINK, 5, 0, 0);
	answer_bytes(MSG_TYPE_q_readlink, STATUS_OK, "target", 6, false, 0);
	settle();
	recall_meta(5, 1);
	pass(5 * NSEC_MSEC);
	plain(VOL_READLINK, 5, 0, 0);
	expect("ask q_readlink\n"
	       "done readlink: 6 bytes\n"
	       "kernel drops attributes of 5\n"
	       "ack 5 id 1\n"
	       "done readlink: 6 bytes\n");
}

static void remove_known(const char *name, uint64_t ino, uint32_t mode)
{
	know(1, name, ino, mode);
	named(S_ISDIR(mode) ? VOL_RMDIR : VOL_UNLINK, 1, name);
	w.state = INODE_ORPHAN;
	answer_inode(MSG_TYPE_op_unlink, STATUS_OK, ino, mode, false);
	w.state = 0;
	settle();
}

/* A shell stands in it, or a descriptor by O_PATH leads there: no handle tells. The kernel also keeps inodes
 * for names that others changed long ago, so a file's space is not kept for ever. */
Test(names, what_was_removed_here_is_used_until_the_kernel_forgets_it)
{
	remove_known("d", 5, DIR_MODE);
	remove_known("e", 6, DIR_MODE);
	remove_known("f", 7, FILE_MODE);
	remove_known("g", 8, FILE_MODE);
	cr_assert_not(orphan_given_up(5));
	cr_assert_not(orphan_given_up(7));
	vol_forget(w.volume, &w.front, 6);
	vol_forget(w.volume, &w.front, 8);
	settle();
	cr_assert(orphan_given_up(6));
	cr_assert(orphan_given_up(8));
	w.len = 0;
	for (unsigned i = 0; i < 70; i++) {
		pass(NSEC_SEC);
		w.len = 0;
	}
	cr_assert_not(orphan_given_up(5), "a directory holds no space");
	cr_assert(orphan_given_up(7));
}

/* The leader repeats a recall until it is answered. */
Test(names, a_repeated_recall_is_answered_once)
{
	know(1, "d", 5, DIR_MODE);
	recall_meta(1, 77);
	recall_meta(1, 77);
	pass(5 * NSEC_MSEC);
	expect("kernel drops attributes of 1\n"
	       "kernel drops 1/d\n"
	       "ack 1 id 77\n");
}
