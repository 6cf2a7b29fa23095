/* Versions of blocks that have left their file's table. */
#include <criterion/criterion.h>

#include "access-server/volume/state.h"
#include "tests/unit/volume/world.h"

#define BLOCK_SHIFT 22
#define LARGE_BLOCK ((uint64_t)1 << BLOCK_SHIFT)
#define TIB ((uint64_t)1 << 40)
#define LIST_BLOCKS 64 /* that an answer covers, with one server in a site */

TestSuite(evicted, .init = world_up, .fini = world_down);

static uint64_t handle;

/* Returns the version that the write names as its predecessor. */
static struct version commit(uint64_t no)
{
	struct version before;

	cr_assert_eq(rc_of(writes(handle, no * LARGE_BLOCK, PAGE_BYTES, 1, 0)), 0);
	settle();
	cr_assert_gt(w.wrotes, 0);
	cr_assert_eq(w.wrote[w.wrotes - 1].m.write.block, no);
	before = w.wrote[w.wrotes - 1].m.write.prev;
	ack(11);
	ack(21);
	ack(31);
	settle();
	forget_trace();
	return before;
}

/* An image that is held here, and whose block 0 was written. */
static struct file *held_image(uint64_t bytes)
{
	w.size = bytes;
	w.block_shift = BLOCK_SHIFT;
	handle = opened();
	(void)commit(0);
	return file_find(w.volume, INO);
}

static void learn(struct file *f, uint64_t first, uint64_t end)
{
	for (uint64_t no = first; no < end; no += LIST_BLOCKS) {
		(void)block_known(f, no);
		pass(1000);
		forget_trace();
	}
}

static void limit(unsigned clean, unsigned evicted)
{
	w.volume->config.clean_blocks_max = clean;
	w.volume->config.evicted_blocks_max = evicted;
	settle();
}

Test(evicted, scattered_writes_beyond_the_tables_ask_for_no_versions)
{
	const uint64_t blocks = 2 * TIB / LARGE_BLOCK;
	struct file *f = held_image(2 * TIB);
	const struct version written = block_find(f, 0)->version;

	learn(f, LIST_BLOCKS, blocks);
	cr_assert_leq(w.volume->blocks.clean_n, BLOCKS_CLEAN_MAX);
	cr_assert_null(block_find(f, 0));
	w.quiet = true; /* a write that asks never ends */
	cr_assert(version_eq(commit(0), written));
	for (uint64_t no = 1; no < blocks; no += blocks / 100)
		cr_assert(version_eq(commit(no), VERSION_NONE));
}

Test(evicted, beyond_the_limit_the_oldest_versions_are_asked_for_again)
{
	struct file *f = held_image(TIB);

	limit(1, 4 * LIST_BLOCKS);
	learn(f, LIST_BLOCKS, 100 * LIST_BLOCKS);
	cr_assert_leq(w.volume->blocks.chunks, 4);
	w.quiet = true;
	cr_assert_not_null(block_known(f, 99 * LIST_BLOCKS));
	cr_assert_null(block_known(f, 0));
	cr_assert_not_null(asked(MSG_TYPE_list, 11));
}

/* The answer says that block 70 was never written. It was, after the question. */
Test(evicted, a_late_answer_does_not_replace_a_newer_version)
{
	struct file *f = held_image(TIB);
	struct msg question, empty = {.type = MSG_TYPE_list_reply, .list_reply.file = INO};
	struct version written;

	w.quiet = true;
	cr_assert_null(block_known(f, 65));
	question = *asked(MSG_TYPE_list, 11);
	w.quiet = false;
	(void)commit(70);
	written = block_find(f, 70)->version;
	limit(1, 1);
	learn(f, 1024, 2048);
	cr_assert_null(block_find(f, 70));
	limit(1, 1024);
	answer(&question, &empty);
	settle();
	cr_assert(version_eq(commit(70), written));
}

Test(evicted, versions_end_with_the_lease)
{
	struct file *f = held_image(TIB);

	limit(1, 1024);
	cr_assert_gt(w.volume->blocks.chunks, 0);
	recall(LEASE_NONE, 1);
	pass(100 * NSEC_MSEC);
	ack(11);
	ack(21);
	ack(31);
	pass(100 * NSEC_MSEC);
	cr_assert_eq(f->lease.mode, LEASE_NONE);
	cr_assert_eq(w.volume->blocks.chunks, 0);
}

Test(evicted, page_counts_come_back_with_the_version)
{
	struct file *f = held_image(TIB);
	struct block *b = block_get(f, 500);

	block_learnt(b, (struct version){1, 7}, 12);
	retained_listed(b, b->version, 5);
	limit(1, 1024);
	learn(f, 1024, 1025);
	cr_assert_null(block_find(f, 500));
	b = block_known(f, 500);
	cr_assert(b->pages == 12 && b->retained_known && b->retained == 5);
}

/* After pruning the replicas have fewer retained pages, and later growth counts from there. */
Test(evicted, retained_pages_are_counted_anew)
{
	struct file *f = held_image(TIB);
	struct scan_entry entry = {.no = 500, .version = {1, 7}, .retained = 2};

	pinned_begin(f, &(struct msg_r_lease){.granted = LEASE_EXCLUSIVE, .sharing = SHARING_STAMPED});
	(void)scan_block(f, &(struct scan_entry){.no = 500, .version = {1, 7}, .retained = 5});
	limit(1, 1024);
	learn(f, 1024, 1025);
	cr_assert_null(block_find(f, 500));
	retained_count_begins(f);
	retained_counted(f, &(struct scan){.entry = &entry, .n = 1});
	retained_reported(block_known(f, 500), 3);
	cr_assert_eq(file_retained(f), 3);
}

Test(version_lists, a_site_with_more_servers_is_asked_for_a_longer_range, .fini = world_down)
{
	struct file *f;
	const struct msg *question;

	world_up_with(3);
	w.size = TIB;
	w.block_shift = BLOCK_SHIFT;
	w.quiet = true;
	writes(opened(), 0, PAGE_BYTES, 1, 0);
	f = file_find(w.volume, INO);
	cr_assert_null(block_known(f, 5000));
	question = &w.asked[w.askeds - 1];
	cr_assert_eq(question->list.first, 19 * 4 * LIST_BLOCKS);
	cr_assert_eq(question->list.last, 20 * 4 * LIST_BLOCKS - 1);
}

/* The answer may lack block 66, and arrive after its repair. */
Test(evicted, a_question_begins_behind_a_block_that_lags)
{
	struct file *f = held_image(TIB);

	cr_assert(lag_mark_stale(f, 66, 0));
	w.quiet = true;
	cr_assert_null(block_known(f, 70));
	cr_assert_eq(asked(MSG_TYPE_list, 11)->list.first, 70);
}

Test(evicted, an_answer_that_ends_too_soon_is_followed_by_a_question_from_the_block_on)
{
	struct file *f = held_image(TIB);
	struct msg cut = {.type = MSG_TYPE_list_reply, .list_reply = {.file = INO, .more = true, .next = 65}};

	w.quiet = true;
	cr_assert_null(block_known(f, 70));
	answer(asked(MSG_TYPE_list, 11), &cut);
	settle();
	cr_assert_eq(asked(MSG_TYPE_list, 11)->list.first, 70);
}
