/* What the server is certain of about the size that the kernel has, and in which order it is told sizes. */
#include <criterion/criterion.h>

#include "access-server/fuse/size/kernel_size.h"
#include "access-server/fuse/size/newest_attrs.h"

static struct kernel_size k;

static void known_here(void)
{
	kernel_size_introduced(&k, 100);
}

TestSuite(size, .init = known_here);

Test(size, follows_what_is_done_here)
{
	cr_assert(kernel_size_is(&k, 100));
	kernel_size_written(&k, 50, true);
	cr_assert(kernel_size_is(&k, 100), "a write within the file");
	kernel_size_written(&k, 150, true);
	cr_assert(kernel_size_is(&k, 150));
	kernel_size_set(&k, 160);
	cr_assert_not(kernel_size_is(&k, 160), "the kernel takes it when the caller wakes up");
	kernel_size_awake(&k, k.callers);
	cr_assert(kernel_size_is(&k, 160));
	cr_assert_not(kernel_size_is(&k, 150));
}

/* Nobody learns whether the kernel takes an answer. */
Test(size, is_uncertain_once_another_one_was_told)
{
	kernel_size_told(&k, 100);
	cr_assert(kernel_size_is(&k, 100));
	kernel_size_told(&k, 200);
	cr_assert_not(kernel_size_is(&k, 200));
	cr_assert_not(kernel_size_is(&k, 100));
	kernel_size_seen(&k, 200);
	cr_assert(kernel_size_is(&k, 200));
}

Test(size, is_uncertain_after_a_read_that_ended_early)
{
	kernel_size_short(&k, 100);
	cr_assert(kernel_size_is(&k, 100), "at the end");
	kernel_size_short(&k, 60);
	cr_assert_not(kernel_size_is(&k, 100));
}

/* An asynchronous one was sent while the file was long enough, and others have cut it since. */
Test(size, need_not_follow_a_write_that_was_within_the_file)
{
	kernel_size_seen(&k, 20);
	kernel_size_written(&k, 50, false);
	cr_assert_not(kernel_size_is(&k, 50));
	kernel_size_seen(&k, 50);
	cr_assert(kernel_size_is(&k, 50));
}

/* Others have cut the file before the writer wakes up: it makes the file longer again for this kernel. */
Test(size, may_still_grow_by_who_wrote)
{
	kernel_size_written(&k, 150, true);
	kernel_size_seen(&k, 120);
	cr_assert_not(kernel_size_is(&k, 120));
	cr_assert(kernel_size_stays(&k, 150), "a longer file stays as it is");
	kernel_size_awake(&k, k.callers);
	cr_assert_not(kernel_size_is(&k, 120), "it may have woken up behind the look");
	kernel_size_seen(&k, 120);
	cr_assert(kernel_size_is(&k, 120));
}

Test(size, may_still_go_back_by_who_changed_attributes)
{
	kernel_size_set(&k, 100);
	kernel_size_seen(&k, 120);
	cr_assert_not(kernel_size_is(&k, 120));
	kernel_size_awake(&k, k.callers);
	cr_assert(kernel_size_stays(&k, 120), "who changes it next has its lock");
	cr_assert_not(kernel_size_is(&k, 120), "it may have woken up behind the look");
}

Test(size, counts_only_those_as_awake_that_were_answered_before)
{
	uint32_t then;

	kernel_size_written(&k, 150, true);
	then = k.callers;
	kernel_size_written(&k, 140, true);
	kernel_size_awake(&k, then);
	cr_assert_not(kernel_size_stays(&k, 120));
}

/* Calls 1 and 2 were asked together, and the answer to 2 is the newer one. */
Test(newest, lets_no_answer_bring_back_older_sizes)
{
	struct newest n = {0};
	struct msg_r_inode old = {.ctime = 10, .size = 100}, new = {.ctime = 11, .size = 200};

	newest_tell(&n, 2, 2, &new);
	cr_assert_eq(new.size, 200u);
	newest_tell(&n, 1, 2, &old);
	cr_assert_eq(old.size, 200u);
	cr_assert_eq(old.ctime, 11u);
}

/* What a site lost with its session is gone. */
Test(newest, believes_whoever_was_asked_later)
{
	struct newest n = {0};
	struct msg_r_inode lost = {.ctime = 11, .size = 200}, now = {.ctime = 10, .size = 100};

	newest_tell(&n, 1, 1, &lost);
	newest_tell(&n, 2, 2, &now);
	cr_assert_eq(now.size, 100u);
}
