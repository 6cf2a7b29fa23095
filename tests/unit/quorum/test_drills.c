/* The leader's part of drills: one at a time, a report for each, and warnings by the calendar. */
#include <criterion/criterion.h>
#include <jansson.h>
#include <stdio.h>

#include "hint-server/catalog/drills.h"
#include "hint-server/catalog/state.h"
#include "tests/unit/quorum/rig.h"

#define HOUR (3600 * NSEC_SEC)
#define BEGIN(id) "{\"step\": \"begin\", \"id\": " #id ", \"drill\": {\"host\": \"st" #id "\"}}"
#define END(id, result) "{\"step\": \"end\", \"id\": " #id ", \"report\": {\"result\": \"" result "\"}}"

static struct rig g;

static void start(void)
{
	rig_init(&g, 3, 2, 7);
	for (unsigned i = 0; i < 3; i++)
		rig_start(&g, i);
	cr_assert(rig_until(&g, 10 * NSEC_SEC, rig_has_leader), "no leader");
	rig_run(&g, 2 * NSEC_SEC);
	g.client[0].at = g.client[1].at = (unsigned)rig_leader(&g);
	g.jitter = 0;
}

static void stop(void)
{
	rig_fini(&g);
}

TestSuite(drills, .init = start, .fini = stop);

static void say(unsigned client, const char *json)
{
	struct msg m = {.type = MSG_TYPE_admin, .admin = {.verb = span_of("drill"), .json = span_of(json)}};

	rig_send(&g, client, &m);
}

static uint16_t heard(unsigned client)
{
	for (unsigned i = 0; i < 1000 && !rig_replied(&g, client); i++)
		rig_run(&g, NSEC_MSEC);
	cr_assert(rig_replied(&g, client));
	return g.client[client].reply.admin_reply.status;
}

static uint16_t step(const char *json)
{
	say(0, json);
	return heard(0);
}

static void skip_time(nsec_t time)
{
	for (unsigned i = 0; i < 3; i++)
		g.node[i].clock_ahead += time;
}

static struct catalog *catalog(void)
{
	return hint_catalog(g.node[rig_leader(&g)].hint);
}

/* The codes of drills in the status, or the phase of the one that runs. */
static const char *shown(bool phase)
{
	static char text[128];
	json_t *status = hint_status_json(g.node[rig_leader(&g)].hint), *check;
	const json_t *running = json_object_get(json_object_get(status, "drill"), "running");
	size_t i;

	text[0] = '\0';
	json_array_foreach(json_object_get(status, "checks"), i, check) {
		const char *code = json_string_value(json_object_get(check, "code"));

		if (strncmp(code, "drill-", 6) == 0)
			snprintf(text + strlen(text), 32, "%s;", code + 6);
	}
	if (phase)
		snprintf(text, sizeof(text), "%s", json_string_value(json_object_get(running, "phase")));
	json_decref(status);
	return text;
}

Test(drills, of_two_that_begin_at_once_one_is_refused)
{
	say(0, BEGIN(1));
	say(1, BEGIN(2));
	cr_assert_eq(heard(0), STATUS_OK);
	cr_assert_eq(heard(1), STATUS_MOVED);
	cr_assert_eq(step(BEGIN(2)), STATUS_BUSY);
	cr_assert_eq(step(BEGIN(1)), STATUS_OK, "a repetition");
	cr_assert_eq(step(END(2, "skipped")), STATUS_OK);
	cr_assert_str_eq(shown(false), "running;skipped;");
	cr_assert_eq(step(END(1, "passed")), STATUS_OK);
	cr_assert_eq(step(END(1, "passed")), STATUS_OK);
	cr_assert_eq(step(BEGIN(1)), STATUS_NOT_FOUND, "a late repetition");
	cr_assert_str_eq(shown(false), "");
	cr_assert_eq(catalog_drills(catalog()).reports, 2);
}

Test(drills, a_fault_that_was_called_off_never_begins)
{
	cr_assert_eq(step(BEGIN(1)), STATUS_OK);
	cr_assert_eq(step("{\"step\": \"note\", \"id\": 1, \"why\": \"stop\"}"), STATUS_OK);
	cr_assert_eq(step("{\"step\": \"note\", \"id\": 1, \"phase\": \"fault\"}"), STATUS_OK);
	cr_assert_str_eq(shown(true), "recovery");
}

Test(drills, a_silent_runner_has_failed_and_makes_way)
{
	cr_assert_eq(step(BEGIN(1)), STATUS_OK);
	skip_time(20 * NSEC_SEC);
	cr_assert_eq(step("{\"step\": \"note\", \"id\": 1, \"renew\": true}"), STATUS_OK);
	skip_time(20 * NSEC_SEC);
	cr_assert_str_eq(shown(false), "running;");
	skip_time(20 * NSEC_SEC);
	cr_assert_str_eq(shown(false), "failed;");
	cr_assert_eq(step(BEGIN(2)), STATUS_OK);
	cr_assert_eq(step(BEGIN(2)), STATUS_OK, "it was told to come again");
	cr_assert_str_eq(shown(false), "running;failed;");
	cr_assert_eq(step("{\"step\": \"note\", \"id\": 1, \"renew\": true}"), STATUS_NOT_FOUND);
	cr_assert_eq(catalog_drills(catalog()).reports, 1);
}

static uint64_t wall(void)
{
	struct env *env = &g.node[rig_leader(&g)].env;

	return env->wall(env);
}

Test(drills, one_that_ran_when_the_catalog_was_copied_has_not_failed)
{
	uint64_t during, after;

	cr_assert_eq(step(BEGIN(1)), STATUS_OK);
	during = wall();
	skip_time(HOUR);
	after = wall();
	skip_time(HOUR);
	catalog()->restored = (struct catalog_restored){.wall = wall(), .source_wall = after};
	cr_assert_str_eq(shown(false), "failed;", "it had died before the copy");
	catalog()->restored.source_wall = during;
	cr_assert_str_eq(shown(false), "");
	cr_assert_eq(step(BEGIN(2)), STATUS_OK);
	cr_assert_eq(step(BEGIN(2)), STATUS_OK, "it was told to come again");
	cr_assert_eq(catalog_drills(catalog()).reports, 0);
	skip_time(HOUR);
	cr_assert_str_eq(shown(false), "failed;", "a later one is not excused");
}

Test(drills, a_skipped_drill_hides_no_failure)
{
	cr_assert_eq(step(END(1, "failed")), STATUS_OK);
	cr_assert_eq(step(END(2, "skipped")), STATUS_OK);
	cr_assert_str_eq(shown(false), "failed;skipped;");
	cr_assert_eq(step(END(3, "passed")), STATUS_OK);
	cr_assert_str_eq(shown(false), "");
}

Test(drills, a_lease_from_a_wrong_clock_keeps_nobody_away)
{
	skip_time(HOUR);
	cr_assert_eq(step(BEGIN(1)), STATUS_OK);
	skip_time(-20 * NSEC_SEC);
	cr_assert_str_eq(shown(false), "running;");
	skip_time(-HOUR / 2);
	cr_assert_str_eq(shown(false), "failed;");
}

Test(drills, only_the_timer_keeps_a_schedule_from_being_overdue)
{
	cr_assert_eq(step("{\"step\": \"schedule\", \"schedule\": {\"period_s\": 86400}}"), STATUS_OK);
	skip_time(25 * HOUR);
	cr_assert_str_eq(shown(false), "");
	skip_time(2 * HOUR);
	cr_assert_eq(step(END(1, "passed")), STATUS_OK);
	cr_assert_str_eq(shown(false), "overdue;");
	cr_assert_eq(step("{\"step\": \"end\", \"id\": 2, \"report\": {\"scheduled\": true}}"), STATUS_OK);
	cr_assert_str_eq(shown(false), "skipped;");
	skip_time(27 * HOUR);
	cr_assert_str_eq(shown(false), "skipped;overdue;");
	cr_assert_eq(step("{\"step\": \"unschedule\"}"), STATUS_OK);
	cr_assert_str_eq(shown(false), "");
}

Test(drills, the_newest_reports_are_kept_through_a_change_of_leader)
{
	const int leader = rig_leader(&g);
	struct span text;
	char json[128];

	for (unsigned id = 1; id <= DRILL_REPORTS_KEPT + 2; id++) {
		snprintf(json, sizeof(json), "{\"step\": \"end\", \"id\": %u, \"report\": {}}", id);
		cr_assert_eq(step(json), STATUS_OK);
	}
	rig_kill(&g, (unsigned)leader);
	rig_run(&g, 10 * NSEC_SEC);
	cr_assert_not(catalog_drill_report(catalog(), 2, &text));
	cr_assert(catalog_drill_report(catalog(), 3, &text));
	cr_assert(catalog_drill_report(catalog(), DRILL_REPORTS_KEPT + 2, &text));
}

Test(drills, senseless_steps_do_no_harm)
{
	cr_assert_eq(step("{\"step\": 3}"), STATUS_INVALID);
	cr_assert_eq(step("{\"step\": \"note\", \"id\": 1}"), STATUS_NOT_FOUND);
	cr_assert_eq(step("{\"step\": \"schedule\", \"schedule\": [1]}"), STATUS_OK);
	cr_assert_eq(step("{\"step\": \"begin\", \"id\": 1, \"drill\": {\"targets\": 1}}"), STATUS_OK);
	cr_assert_eq(step("{\"step\": \"note\", \"id\": 1, \"ready\": [{}], \"phase\": \"fault\"}"), STATUS_OK);
	cr_assert_str_eq(shown(false), "running;");
}
