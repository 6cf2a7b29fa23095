/* Calls to the catalog: exactly once, in bounded slots, whatever the network does. */
#include "tests/unit/common/session_world.h"

TestSuite(session_calls, .init = setup, .fini = teardown);

struct call {
	struct session_call c;
	unsigned done;
	bool null;
	uint16_t status;
	struct session_call *then; /* cancelled by done() */
};

static void on_done(struct session_call *c, const struct msg *reply)
{
	struct call *call = container_of(c, struct call, c);

	call->done++;
	call->null = !reply;
	if (reply)
		call->status = reply->r_status.status;
	if (call->then)
		session_cancel(w.s, call->then);
}

static void change(struct call *call, const char *name)
{
	struct msg m = {
		.type = MSG_TYPE_op_unlink,
		.op_unlink = {.dir = 1, .name = {(const uint8_t *)name, (uint32_t)strlen(name)}},
	};

	call->c.done = on_done;
	session_call(w.s, &call->c, &m);
}

static void query(struct call *call)
{
	struct msg m = {.type = MSG_TYPE_q_inode, .q_inode = {.ino = 7}};

	call->c.done = on_done;
	session_call(w.s, &call->c, &m);
}

Test(session_calls, a_change_goes_out_at_once_in_a_slot)
{
	struct call a = {0};
	char name[] = "report.txt";

	open_session(5);
	change(&a, name);
	const struct msg *m = last(MSG_TYPE_op_unlink);
	cr_assert_eq(m->op_unlink.session, 5);
	cr_assert_eq(m->op_unlink.slot, 0);
	cr_assert_eq(m->op_unlink.seq, 1);
	cr_assert_eq(m->via, HINT_NEAR);
	cr_assert_eq(a.done, 0);

	answer_call(m, STATUS_NOT_FOUND);
	cr_assert_eq(a.done, 1);
	cr_assert_eq(a.status, STATUS_NOT_FOUND);
	answer_call(m, STATUS_OK); /* the network repeats it */
	cr_assert_eq(a.done, 1);

	change(&a, name);
	cr_assert_eq(last(MSG_TYPE_op_unlink)->op_unlink.slot, 0);
	cr_assert_eq(last(MSG_TYPE_op_unlink)->op_unlink.seq, 2);
}

Test(session_calls, a_large_query_is_repeated_ever_more_rarely)
{
	static const uint8_t files[Q_FILES_BYTES * 1000];
	struct call large = {.c.done = on_done}, small = {0};
	unsigned larges = 0, smalls = 0;

	open_session(5);
	session_call(w.s, &large.c,
	             &(struct msg){.type = MSG_TYPE_q_files, .q_files.inos = {files, sizeof(files)}});
	query(&small);
	for (unsigned turn = 0; turn < 48; turn++) {
		clear_sent();
		run_ms(300);
		answer_beat(last(MSG_TYPE_heartbeat), 1);
		larges += count(MSG_TYPE_q_files);
		smalls += count(MSG_TYPE_q_inode);
	}
	cr_assert_eq(smalls, 48);
	cr_assert_eq(larges, 7, "after 1, 2, 4, 8, 16, 32 and 48 turns");
}

/* The request belongs to the session from the call on: the caller's memory may go. */
Test(session_calls, keeps_its_own_copy_of_the_request)
{
	struct call a = {0};
	char name[] = "report.txt";

	open_session(5);
	change(&a, name);
	memset(name, 'x', sizeof(name));
	clear_sent();
	run_ms(300);
	const struct msg *m = last(MSG_TYPE_op_unlink);
	cr_assert_eq(m->op_unlink.name.len, 10);
	cr_assert_eq(memcmp(m->op_unlink.name.p, "report.txt", 10), 0);
}

/* B5: a lost reply leads to the same slot and number again, never to a second change. */
Test(session_calls, is_sent_again_with_the_same_number_until_answered)
{
	struct call a = {0};

	open_session(5);
	change(&a, "f");
	struct msg first = *last(MSG_TYPE_op_unlink);

	clear_sent();
	run_ms(3000);
	cr_assert_geq(count(MSG_TYPE_op_unlink), 9);
	for (unsigned i = 0; i < w.sent_n; i++) {
		if (w.sent[i].type != MSG_TYPE_op_unlink)
			continue;
		cr_assert_eq(w.sent[i].id, first.id);
		cr_assert_eq(w.sent[i].op_unlink.slot, first.op_unlink.slot);
		cr_assert_eq(w.sent[i].op_unlink.seq, first.op_unlink.seq);
	}
	answer_call(last(MSG_TYPE_op_unlink), STATUS_OK);
	clear_sent();
	run_ms(3000);
	cr_assert_eq(count(MSG_TYPE_op_unlink), 0);
}

Test(session_calls, is_sent_again_at_once_by_another_hint_server)
{
	struct call a = {0}, b = {0};

	open_session(5);
	change(&a, "f");
	query(&b);
	clear_sent();
	session_hint_down(w.s, HINT_NEAR);
	cr_assert_eq(count(MSG_TYPE_op_unlink), 1);
	cr_assert_eq(last(MSG_TYPE_op_unlink)->via, HINT_MIDDLE);
	cr_assert_eq(last(MSG_TYPE_op_unlink)->op_unlink.seq, 1);
	cr_assert_eq(count(MSG_TYPE_q_inode), 1);
}

/* The last one may have taken it with it. */
Test(session_calls, is_sent_again_at_once_to_a_new_leader)
{
	struct call a = {0};
	struct msg beat;

	open_session(5);
	run_ms(200);
	beat = *last(MSG_TYPE_heartbeat);
	change(&a, "f");
	clear_sent();
	answer_beat(&beat, 7);
	cr_assert_eq(count(MSG_TYPE_op_unlink), 1);
}

Test(session_calls, not_leader_is_no_answer)
{
	struct call a = {0};

	open_session(5);
	change(&a, "f");
	answer_call(last(MSG_TYPE_op_unlink), STATUS_NOT_LEADER);
	cr_assert_eq(a.done, 0);
	clear_sent();
	run_ms(300);
	cr_assert_eq(count(MSG_TYPE_op_unlink), 1);
}

Test(session_calls, queries_need_no_slot)
{
	struct call a = {0};

	open_session(5);
	query(&a);
	cr_assert_eq(last(MSG_TYPE_q_inode)->q_inode.slot, 0xffff);
	cr_assert_eq(last(MSG_TYPE_q_inode)->q_inode.session, 5);
	answer_call(last(MSG_TYPE_q_inode), STATUS_OK);
	cr_assert_eq(a.done, 1);
}

Test(session_calls, wait_until_there_is_a_session)
{
	struct call a = {0};

	change(&a, "f");
	run_ms(0);
	cr_assert_eq(count(MSG_TYPE_op_unlink), 0);
	open_session(5);
	cr_assert_eq(count(MSG_TYPE_op_unlink), 1);
}

#define CALL_SLOTS (SESSION_SLOTS - SESSION_SLOTS_KEPT)

/* Past 224 changes under way the next ones wait, in order. Queries go past them, and what gives back. */
Test(session_calls, wait_for_a_free_slot)
{
	static struct call calls[CALL_SLOTS + 2];
	struct msg release = {.type = MSG_TYPE_op_release, .op_release.ino = 7};
	struct call q = {0}, back = {.c.done = on_done};
	struct session_stats stats;

	memset(calls, 0, sizeof(calls));
	open_session(5);
	for (unsigned i = 0; i < ARRAY_LEN(calls); i++)
		change(&calls[i], "f");
	cr_assert_eq(count(MSG_TYPE_op_unlink), CALL_SLOTS);
	session_get_stats(w.s, &stats);
	cr_assert_eq(stats.waiting, 2);

	query(&q);
	run_ms(0);
	cr_assert_eq(count(MSG_TYPE_q_inode), 1);
	session_call(w.s, &back.c, &release);
	cr_assert_eq(count(MSG_TYPE_op_release), 1);

	for (unsigned i = 0; i < w.sent_n; i++) {
		if (w.sent[i].type == MSG_TYPE_op_unlink && w.sent[i].op_unlink.slot == 17) {
			answer_call(&w.sent[i], STATUS_OK);
			break;
		}
	}
	const struct msg *m = last(MSG_TYPE_op_unlink);
	cr_assert_eq(m->op_unlink.slot, 17);
	cr_assert_eq(m->op_unlink.seq, 2);
	answer_call(m, STATUS_OK);
	cr_assert_eq(calls[CALL_SLOTS].done, 1);
	cr_assert_eq(calls[CALL_SLOTS + 1].done, 0);
	cr_assert_eq(count(MSG_TYPE_op_unlink), CALL_SLOTS + 2);
}

/* There may be thousands after a session that ended, and who does something else must not wait for them. */
Test(session_calls, reclaims_leave_room_for_others)
{
	static struct call calls[3 * CALL_SLOTS];
	struct msg reclaim = {.type = MSG_TYPE_op_reclaim};
	struct call other = {0};

	memset(calls, 0, sizeof(calls));
	open_session(5);
	for (unsigned i = 0; i < ARRAY_LEN(calls); i++) {
		calls[i].c.done = on_done;
		reclaim.op_reclaim.ino = i + 2;
		session_call(w.s, &calls[i].c, &reclaim);
	}
	cr_assert_eq(count(MSG_TYPE_op_reclaim), SESSION_RECLAIMS_MAX);
	change(&other, "f");
	cr_assert_eq(count(MSG_TYPE_op_unlink), 1);
	session_cancel(w.s, &calls[SESSION_RECLAIMS_MAX].c);
	answer_call(last(MSG_TYPE_op_reclaim), STATUS_OK);
	cr_assert_eq(last(MSG_TYPE_op_reclaim)->op_reclaim.ino, SESSION_RECLAIMS_MAX + 3, "the next follows");
}

/* B5: the outcome of what was under way when the session ended is unknown, and nothing of it is
 * tried in the next one. */
Test(session_calls, end_with_the_session)
{
	struct call a = {0}, b = {0}, late = {0};

	open_session(5);
	change(&a, "f");
	query(&b);
	run_ms(200);
	answer_beat_with(last(MSG_TYPE_heartbeat), STATUS_NO_SESSION, 1, 0);
	cr_assert_eq(a.done, 1);
	cr_assert(a.null);
	cr_assert_eq(b.done, 1);
	cr_assert(b.null);

	change(&late, "g");
	clear_sent();
	run_ms(400);
	answer_open(last(MSG_TYPE_op_session), 9);
	answer_beat(last(MSG_TYPE_heartbeat), 1);
	run_ms(1000);
	const struct msg *m = last(MSG_TYPE_op_unlink);
	cr_assert_eq(m->op_unlink.session, 9);
	cr_assert_eq(m->op_unlink.slot, 0);
	cr_assert_eq(m->op_unlink.seq, 1);
	cr_assert_eq(m->op_unlink.name.p[0], 'g');
	cr_assert_eq(count(MSG_TYPE_q_inode), 0);
}

/* The catalog may say so in the answer to a call as well. */
Test(session_calls, learn_from_a_reply_that_the_session_ended)
{
	struct call a = {0}, b = {0};

	open_session(5);
	change(&a, "f");
	change(&b, "g");
	answer_call(last(MSG_TYPE_op_unlink), STATUS_NO_SESSION);
	cr_assert_eq(session_id(w.s), 0);
	cr_assert(a.null && b.null);
	cr_assert_eq(a.done + b.done, 2);
}

/* A cancelled change keeps its slot until answered, or the slot's numbers would have a gap. */
Test(session_calls, a_cancelled_change_keeps_its_slot_until_answered)
{
	struct call a = {0}, b = {0};

	open_session(5);
	change(&a, "f");
	struct msg m = *last(MSG_TYPE_op_unlink);

	session_cancel(w.s, &a.c);
	change(&b, "g");
	cr_assert_eq(last(MSG_TYPE_op_unlink)->op_unlink.slot, 1);
	clear_sent();
	run_ms(300);
	cr_assert_eq(count(MSG_TYPE_op_unlink), 2);
	answer_call(&m, STATUS_OK);
	cr_assert_eq(a.done, 0);
	change(&a, "h");
	cr_assert_eq(last(MSG_TYPE_op_unlink)->op_unlink.slot, 0);
	cr_assert_eq(last(MSG_TYPE_op_unlink)->op_unlink.seq, 2);
}

/* A9: until the owner hears that its session ended it speaks for that one, and may think better of it then. */
Test(session_calls, wait_until_their_owner_knows_the_next_session)
{
	struct call a = {0}, b = {0};

	open_session(5);
	run_ms(200);
	answer_beat_with(last(MSG_TYPE_heartbeat), STATUS_NO_SESSION, 1, 0);
	change(&a, "a");
	run_ms(400);
	answer_open(last(MSG_TYPE_op_session), 9);
	change(&b, "b");
	run_ms(100);
	cr_assert_eq(count(MSG_TYPE_op_unlink), 0);

	session_cancel(w.s, &a.c);
	answer_beat(last(MSG_TYPE_heartbeat), 1);
	cr_assert_eq(w.before, 5);
	cr_assert_eq(count(MSG_TYPE_op_unlink), 1);
	cr_assert_eq(last(MSG_TYPE_op_unlink)->op_unlink.session, 9);
	cr_assert_eq(last(MSG_TYPE_op_unlink)->op_unlink.name.p[0], 'b');
}

Test(session_calls, done_may_cancel_another_that_ends_with_it)
{
	struct call a = {0}, b = {0};

	open_session(5);
	change(&a, "f");
	change(&b, "g");
	a.then = &b.c;
	run_ms(200);
	answer_beat_with(last(MSG_TYPE_heartbeat), STATUS_NO_SESSION, 1, 0);
	cr_assert_eq(a.done, 1);
	cr_assert_eq(b.done, 0);
}

/* P8: the queue has an end, and says so. */
Test(session_calls, are_refused_past_the_limit)
{
	struct call *calls = calloc(SESSION_WAITING_MAX + 1, sizeof(*calls));

	for (unsigned i = 0; i <= SESSION_WAITING_MAX; i++)
		query(&calls[i]);
	cr_assert_eq(calls[SESSION_WAITING_MAX].done, 0); /* never from inside the call */
	run_ms(0);
	cr_assert_eq(calls[SESSION_WAITING_MAX].done, 1);
	cr_assert_eq(calls[SESSION_WAITING_MAX].status, STATUS_BUSY);
	cr_assert_eq(calls[0].done, 0);
	free(calls);
}

static bool gate_open;

static bool may_go(void *ctx, const struct msg *request)
{
	(void)ctx;
	return gate_open || request->type != MSG_TYPE_op_unlink;
}

/* What the owner holds back leaves when it says so, and ends with the session as all calls do. */
Test(session_calls, wait_at_the_gate)
{
	struct call a = {0}, b = {0}, c = {0};

	open_session(5);
	session_set_gate(w.s, may_go, NULL);
	change(&a, "a");
	change(&b, "b");
	query(&c);
	cr_assert_eq(count(MSG_TYPE_op_unlink), 0);
	cr_assert_eq(count(MSG_TYPE_q_inode), 1);
	session_cancel(w.s, &b.c);
	gate_open = true;
	session_calls_go(w.s);
	cr_assert_eq(count(MSG_TYPE_op_unlink), 1);
	answer_call(last(MSG_TYPE_op_unlink), STATUS_OK);
	cr_assert_eq(a.done, 1);
	cr_assert_eq(b.done, 0);

	gate_open = false;
	change(&a, "a");
	answer_call(last(MSG_TYPE_q_inode), STATUS_NO_SESSION);
	run_ms(1);
	cr_assert_eq(a.done, 2);
	cr_assert(a.null);
}
