/* Sessions on the leader: who is alive, and who is not let in any more. */
#include <criterion/criterion.h>
#include <jansson.h>

#include "tests/planted/quorum.h"
#include "tests/unit/quorum/leases.h"

TestSuite(sessions, .fini = stop);

Test(sessions, a_session_lives_by_answered_heartbeats)
{
	start(2);
	cr_assert_gt(g.client[0].answered, 5);
	cr_assert_eq(g.client[0].shared_ms, 800);
	g.client[0].beating = false;
	rig_run(&g, 20 * NSEC_SEC);
	/* It lapsed and nobody asked for anything: a heartbeat revives it. */
	g.client[0].beating = true;
	g.client[0].answered = 0;
	rig_run(&g, NSEC_SEC);
	cr_assert_gt(g.client[0].answered, 0);
	cr_assert_eq(g.client[0].beat_status, STATUS_OK);
}

Test(sessions, an_unknown_session_hears_so)
{
	start(1);
	g.client[0].session -= 1000;
	rig_run(&g, NSEC_SEC);
	cr_assert_eq(g.client[0].beat_status, STATUS_NO_SESSION);
	cr_assert_eq(rig_create(&g, 0, "x"), STATUS_NO_SESSION);
}

/* A16: only a later state of the catalog can have given it. */
Test(sessions, a_session_above_all_that_its_server_had_is_refused)
{
	start(1);
	g.client[0].session += 1000;
	rig_run(&g, NSEC_SEC);
	cr_assert_eq(g.client[0].beat_status, STATUS_OLDER_CATALOG);
}

Test(sessions, a_second_process_of_a_server_ends_the_first)
{
	session_id_t first;

	start(1);
	first = g.client[0].session;
	rig_open(&g, 0);
	cr_assert_neq(g.client[0].session, first);
	g.client[0].session = first;
	rig_run(&g, NSEC_SEC);
	cr_assert_eq(g.client[0].beat_status, STATUS_NO_SESSION);
}

/* Heartbeats at a leader cut off from the others: answered after its majority was gone? (A10b) */
static unsigned old_leader_answers(unsigned bug)
{
	unsigned leader, before;
	nsec_t cut_at;

	rig_init(&g, 3, 1, 2);
	plant_only(bug);
	for (unsigned i = 0; i < 3; i++)
		rig_start(&g, i);
	rig_open(&g, 0);
	rig_run(&g, NSEC_SEC);
	leader = (unsigned)rig_leader(&g);
	g.client[0].at = leader;
	rig_run(&g, 500 * NSEC_MSEC);
	for (unsigned i = 0; i < 3; i++)
		if (i != leader)
			g.cut[leader][i] = g.cut[i][leader] = g.cut[3][i] = g.cut[i][3] = true;
	cut_at = g.w.now;
	rig_run(&g, 20 * NSEC_MSEC);
	before = g.client[0].answered;
	rig_run(&g, 5 * NSEC_SEC);
	cr_assert_leq(g.client[0].valid_sent, g.w.now);
	return g.client[0].answered > before || g.client[0].valid_sent > cut_at;
}

Test(sessions, an_old_leader_keeps_nobody_alive)
{
	cr_assert_eq(old_leader_answers(0), 0);
}

Test(sessions, the_test_of_old_leaders_can_fail, PLANTS)
{
	cr_assert_eq(old_leader_answers(HINT_BUG_OLD_LEADER_ACKS), 1);
}

Test(sessions, a_leader_that_slept_blames_nobody)
{
	unsigned leader;
	session_id_t id;
	struct hint_status st;

	start(1);
	id = g.client[0].session;
	/* All hint servers stand still (the host was suspended) for longer than T. */
	for (unsigned i = 0; i < 3; i++)
		g.node[i].paused = true;
	g.client[0].beating = false;
	rig_run(&g, 8 * NSEC_SEC);
	for (unsigned i = 0; i < 3; i++)
		g.node[i].paused = false;
	g.client[0].beating = true;
	g.client[0].answered = 0;
	rig_run(&g, 4 * NSEC_SEC);
	cr_assert_eq(g.client[0].session, id);
	cr_assert_gt(g.client[0].answered, 0);
	leader = (unsigned)rig_leader(&g);
	hint_get_status(g.node[leader].hint, &st);
	cr_assert(st.leader);
}

static int old_leader;

static bool has_new_leader(struct rig *r)
{
	int leader = rig_leader(r);

	return leader >= 0 && leader != old_leader;
}

/* A new leader loads the sessions once it knows all that was committed. */
Test(sessions, status_calls_no_session_ended_behind_an_election)
{
	struct msg m = {.type = MSG_TYPE_admin};
	const struct msg *r;
	uint64_t ino;

	start_with_file(&ino);
	m.admin.verb = span_of("status");
	old_leader = rig_leader(&g);
	rig_isolate(&g, (unsigned)old_leader, true);
	cr_assert(rig_until(&g, 10 * NSEC_SEC, has_new_leader));
	g.client[1].at = (unsigned)rig_leader(&g);
	r = rig_call(&g, 1, &m, NSEC_SEC);
	cr_assert_not_null(r);
	cr_assert_eq(r->admin_reply.status, STATUS_NOT_LEADER);
	rig_run(&g, 700 * NSEC_MSEC); /* it waits a moment for the sessions that are cut off */
	r = rig_call(&g, 1, &m, NSEC_SEC);
	cr_assert_eq(r->admin_reply.status, STATUS_OK);
	cr_assert_not(memmem(r->admin_reply.json.p, r->admin_reply.json.len, "\"ended\"", 7));
}

static bool health_says(const char *words)
{
	json_t *status = hint_status_json(g.node[rig_leader(&g)].hint);
	const bool says = strstr(json_string_value(json_object_get(status, "health")), words) != NULL;

	json_decref(status);
	return says;
}

/* A8b: a core server whose disk went back shows less than its heartbeats did. */
Test(sessions, a_disk_that_went_back_gets_no_session)
{
	uint64_t ino;
	struct rig_client *core = &g.client[3];

	start_with_file(&ino);
	core->journal = 50;
	rig_run(&g, NSEC_SEC);
	core->beating = false;
	core->start = 2;
	core->journal = 20;
	cr_assert_eq(rig_register(&g, 3), STATUS_DISK);
	rig_run(&g, 4 * NSEC_SEC);
	cr_assert_not(health_says("has lost data"), "one such word may be a late one");
	cr_assert_eq(rig_register(&g, 3), STATUS_DISK);
	cr_assert(health_says("has lost data"));
	core->journal = 51;
	cr_assert_eq(rig_register(&g, 3), STATUS_OK);
	/* A new disk knows that it knows nothing. */
	core->start = 1;
	core->journal = 0;
	cr_assert_eq(rig_register(&g, 3), STATUS_OK);
}

/* ... and nobody who could have forgotten what they showed is the only one to know. */
Test(sessions, a_disk_that_went_back_is_known_to_later_leaders)
{
	uint64_t ino;
	struct rig_client *core = &g.client[3];
	unsigned answered;

	start_with_file(&ino);
	rig_run(&g, NSEC_SEC);
	core->journal = 50;
	answered = core->answered;
	while (core->answered < answered + 2)
		rig_run(&g, 50 * NSEC_MSEC);
	core->beating = false;
	for (unsigned i = 0; i < g.hints; i++)
		rig_kill(&g, i);
	for (unsigned i = 0; i < g.hints; i++)
		rig_start(&g, i);
	core->start = 2;
	core->journal = 49;
	cr_assert_eq(rig_register(&g, 3), STATUS_DISK);
	core->journal = 50;
	cr_assert_eq(rig_register(&g, 3), STATUS_OK);
}
