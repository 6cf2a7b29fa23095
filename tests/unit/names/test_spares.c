/* Shared leases that the leader asks about, because a session has many. */
#include "tests/unit/names/world.h"

#include <criterion/criterion.h>
#include <sys/stat.h>

#define DIR_MODE (S_IFDIR | 0755)

TestSuite(spares, .init = world_up, .fini = world_down);

static void found(uint64_t ino)
{
	answer_inode(MSG_TYPE_q_lookup, STATUS_OK, ino, DIR_MODE, true);
	settle();
}

static bool has_to_ask(uint64_t ino)
{
	plain(VOL_GETATTR, ino, 0, 0);
	return find_asked(MSG_TYPE_q_inode) != NULL;
}

Test(spares, what_the_kernel_believes_stays)
{
	lookup(1, "d");
	found(5);
	cr_assert_not(spared(5));
	cr_assert_not(spared(1));
	cr_assert_not(has_to_ask(5));
}

Test(spares, what_nobody_has_used_is_asked_for_again)
{
	lookup(1, "d");
	found(5);
	pass(2 * NSEC_SEC);
	cr_assert(spared(5));
	cr_assert(has_to_ask(5));
}

Test(spares, so_are_the_names_in_such_a_directory)
{
	lookup(1, "d");
	found(5);
	pass(2 * NSEC_SEC);
	cr_assert(spared(1));
	lookup(1, "d");
	expect("ask spare_answer\n"
	       "ask lookup 1/d\n");
}

/* No recall will come when it changes. */
Test(spares, the_kernel_drops_an_acl)
{
	lookup(1, "d");
	found(5);
	named(VOL_GETXATTR, 5, "system.posix_acl_access");
	pass(2 * NSEC_SEC);
	cr_assert(spared(5));
	expect("kernel drops attributes of 5\n"
	       "ask spare_answer\n");
}

/* The leader granted it, asked about it, and its question came first. */
Test(spares, an_answer_under_way_does_not_bring_back_what_was_given_up)
{
	lookup(1, "d");
	cr_assert(spared(5));
	cr_assert(spared(6));
	found(5);
	cr_assert(has_to_ask(5));
}

Test(spares, nor_after_very_many_others)
{
	lookup(1, "d");
	for (uint64_t ino = 5; ino < 500; ino++) {
		cr_assert(spared(ino));
		w.questions = 1; /* the world has no room for all answers */
	}
	found(5);
	cr_assert(has_to_ask(5));
}

/* Otherwise a listing would get no lease while older ones go. */
Test(spares, but_it_brings_other_leases)
{
	lookup(1, "d");
	cr_assert(spared(6));
	found(5);
	cr_assert_not(has_to_ask(5));
}
