/* Catalogs that a server must not work with (trap A16). */
#include "tests/unit/common/session_world.h"

TestSuite(seen, .init = setup, .fini = teardown);
TestSuite(access_seen, .init = setup_access, .fini = teardown);

static void answer_state(const struct msg *beat, uint64_t timeline, uint64_t applied)
{
	w.timeline = timeline;
	w.applied = applied;
	answer_beat(beat, 1);
}

static struct msg next_beat(void)
{
	run_ms(200);
	return *last(MSG_TYPE_heartbeat);
}

static void end_session(void)
{
	struct msg beat = next_beat();

	answer_beat_with(&beat, STATUS_NO_SESSION, 1, 0);
	run_ms(200);
}

Test(seen, the_newest_state_is_shown_whatever_order_answers_come_in)
{
	open_session(5);
	struct msg first = next_beat(), second = next_beat();

	answer_state(&second, 8, 41);
	answer_state(&first, 7, 40);
	cr_assert_eq(next_beat().heartbeat.timeline, 8);
	end_session();
	cr_assert_eq(last(MSG_TYPE_op_session)->op_session.timeline, 8);
	cr_assert_eq(last(MSG_TYPE_op_session)->op_session.applied, 41);
}

static unsigned calls_done;

static void on_done(struct session_call *c, const struct msg *reply)
{
	(void)c;
	cr_assert(reply);
	calls_done++;
}

Test(seen, a_refusal_fences_and_holds_calls_until_the_right_catalog_is_back)
{
	struct session_call call = {.done = on_done};

	open_session(5);
	session_call(w.s, &call, &(struct msg){.type = MSG_TYPE_q_statfs});
	struct msg asked = *last(MSG_TYPE_q_statfs), beat = next_beat();

	answer_beat_with(&beat, STATUS_OLDER_CATALOG, 1, 0);
	cr_assert(!session_valid(w.s));
	answer_call(&asked, STATUS_NO_SESSION);
	clear_sent();
	run_ms(1000);
	cr_assert_eq(count(MSG_TYPE_q_statfs), 0);
	cr_assert_eq(session_refusal(w.s), STATUS_OLDER_CATALOG);

	answer_beat(last(MSG_TYPE_heartbeat), 1);
	run_ms(400);
	answer_call(last(MSG_TYPE_q_statfs), STATUS_OK);
	cr_assert(session_valid(w.s) && session_id(w.s) == 5 && calls_done == 1);
}

Test(seen, at_the_oldest_level_a_lower_term_is_refused_but_not_a_late_answer)
{
	w.level = WIRE_LEVEL_OLDEST;
	open_session(5);
	struct msg late = next_beat(), beat = next_beat();

	answer_beat(&beat, 2);
	answer_beat(&late, 1);
	cr_assert(session_valid(w.s));
	beat = next_beat();
	answer_beat(&beat, 1);
	cr_assert(!session_valid(w.s) && session_refusal(w.s));

	clear_sent();
	run_ms(3000);
	cr_assert_eq(w.sent_n, 0, "the leader must see that it does not serve");
	session_hint_down(w.s, HINT_FAR);
	beat = next_beat();
	answer_beat(&beat, 2);
	cr_assert(session_valid(w.s) && !session_refusal(w.s));
}

Test(seen, at_the_oldest_level_a_session_with_a_lower_number_is_refused)
{
	w.level = WIRE_LEVEL_OLDEST;
	open_session(5);
	end_session();
	answer_open(last(MSG_TYPE_op_session), 4);
	cr_assert(!session_id(w.s) && session_refusal(w.s));
}

Test(access_seen, a_session_that_another_catalog_has_ended_is_not_taken_up_again)
{
	open_session(5);
	end_session();
	answer_open(last(MSG_TYPE_op_session), 5);
	cr_assert(!session_id(w.s) && session_refusal(w.s));
}
