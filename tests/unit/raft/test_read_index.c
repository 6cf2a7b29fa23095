/* The rounds that confirm a leader: which answers count for which question. */
#include <criterion/criterion.h>

#include "hint-server/raft/read_index.h"

#define TERM 7u

static struct read_index r;
static unsigned sent; /* messages */

static void on_send(void *ctx, const struct msg *m)
{
	(void)ctx;
	cr_assert_eq(m->term_check.term, TERM);
	cr_assert_eq(m->term_check.nonce, r.sent);
	sent++;
}

static void begin(void)
{
	struct hint_list members = {0};

	for (unsigned i = 0; i < 3; i++)
		hint_list_add(&members, i + 1, true, "");
	sent = 0;
	read_index_reset(&r, TERM);
	read_index_members(&r, 1, &members);
}

TestSuite(read_index, .init = begin);

static bool answered(server_id_t from, uint64_t term, uint64_t round, nsec_t now)
{
	struct msg m = {.type = MSG_TYPE_term_check_reply, .src = from};

	m.term_check_reply.term = term;
	m.term_check_reply.nonce = round;
	return read_index_answer(&r, &m, now);
}

static uint64_t ask(nsec_t now)
{
	uint64_t round = read_index_join(&r);

	read_index_flush(&r, now, on_send, NULL);
	return round;
}

Test(read_index, one_of_two_others_suffices)
{
	uint64_t round = ask(NSEC_SEC);

	cr_assert_eq(sent, 2);
	cr_assert_lt(r.confirmed, round);
	cr_assert(answered(2, TERM, round, NSEC_SEC));
	cr_assert_eq(r.confirmed, round);
	cr_assert_not(answered(3, TERM, round, NSEC_SEC), "it was known");
}

/* Rounds of this server's last leadership have the same numbers. */
Test(read_index, answers_of_an_earlier_term_do_not_count)
{
	uint64_t round = ask(NSEC_SEC);

	cr_assert_not(answered(2, TERM - 1, round, NSEC_SEC));
	cr_assert_not(answered(3, TERM - 1, round, NSEC_SEC));
	cr_assert_lt(r.confirmed, round);
}

Test(read_index, nobody_answers_what_was_not_asked)
{
	uint64_t round = ask(NSEC_SEC);

	cr_assert_not(answered(2, TERM, round + 1, NSEC_SEC));
	cr_assert_not(answered(4, TERM, round, NSEC_SEC), "a stranger");
	cr_assert_lt(r.confirmed, round);
}

/* Who comes while a round is under way waits for the next: what it asks may have changed since that began. */
Test(read_index, a_question_waits_for_a_round_of_its_own)
{
	uint64_t first = ask(NSEC_SEC), second = ask(2 * NSEC_SEC);

	cr_assert_gt(second, first);
	cr_assert(answered(2, TERM, first, 3 * NSEC_SEC));
	cr_assert_lt(r.confirmed, second);
	cr_assert(read_index_fresh(&r, NSEC_SEC - 1));
	cr_assert_not(read_index_fresh(&r, NSEC_SEC));
	cr_assert(answered(3, TERM, second, 3 * NSEC_SEC));
	cr_assert_eq(r.confirmed, second);
	cr_assert(read_index_fresh(&r, 2 * NSEC_SEC - 1));
}

/* So a new leader waits no longer than it must for leases of the last one: the first of two others suffices. */
Test(read_index, one_answer_bounds_what_earlier_leaders_granted)
{
	struct msg m = {.type = MSG_TYPE_term_check_reply, .src = 2};
	uint64_t round = ask(100 * NSEC_SEC);
	nsec_t since;

	cr_assert_not(read_index_older(&r, 0, &since));
	m.term_check_reply.term = TERM;
	m.term_check_reply.nonce = round;
	m.term_check_reply.older_ms = 50000;
	cr_assert(read_index_answer(&r, &m, 100 * NSEC_SEC));
	cr_assert(read_index_older(&r, 0, &since));
	cr_assert_lt(since, 60 * NSEC_SEC);
	cr_assert(read_index_older(&r, 70 * NSEC_SEC, &since));
	cr_assert_eq(since, 70 * NSEC_SEC, "this server itself confirmed one later");
}

Test(read_index, a_round_under_way_needs_a_majority_of_the_new_members)
{
	struct hint_list members = {0};
	uint64_t round = ask(NSEC_SEC);

	for (unsigned i = 0; i < 4; i++)
		hint_list_add(&members, i + 1, true, "");
	read_index_members(&r, 1, &members);
	cr_assert_not(answered(2, TERM, round, NSEC_SEC));
	cr_assert(answered(4, TERM, round, NSEC_SEC));
}
