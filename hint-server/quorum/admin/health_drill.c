/* Drills in the status: which problems are the present one's own, and whether the last one has passed. */
#include "common/server/admin.h"
#include "hint-server/catalog/drills.h"
#include "hint-server/quorum/admin/drill.h"
#include "hint-server/quorum/admin/health.h"

#define HOUR_MS (3600u * 1000u)
#define LATE_MS (2 * HOUR_MS) /* beyond its period; one hour of that is for the end of summer time */

static const char remedy[] =
	"wait: a drill has caused this, and ends it by itself; distcloud drill stop ends it now";

/* Servers go on writing without the targets, so replicas become stale. */
static bool is_caused(const json_t *running, const json_t *problem)
{
	return drill_lists(running, "targets", drill_number(problem, "server")) ||
	       problem_is(problem, PROBLEM_FILES_STALE) || problem_is(problem, PROBLEM_BLOCKS_STALE);
}

static void mark(json_t *problem)
{
	admin_put_bool(problem, "drill", true);
	admin_put_text(problem, "remedy", remedy);
	(void)json_object_set_new(problem, "text", json_sprintf("%s (drill)", drill_text(problem, "text")));
}

/* A check may stand for a whole machine or site, and then names no server. */
static void mark_problems(json_t *status, const json_t *running)
{
	bool all = true;
	json_t *p;
	size_t i;

	json_array_foreach(json_object_get(status, "problems"), i, p) {
		all &= is_caused(running, p);
		if (is_caused(running, p))
			mark(p);
	}
	json_array_foreach(json_object_get(status, "checks"), i, p)
		if (problem_severity(p) >= SEVERITY_ERROR && (all || is_caused(running, p)))
			mark(p);
	problems_sum_up(status);
}

static void judge_reports(json_t *status, const json_t *failed, const json_t *last)
{
	const char *result = drill_text(last, "result");

	if (failed)
		PROBLEM_ADD(status, DRILL_FAILED, .name = drill_text(failed, "what"),
		            .detail = drill_text(failed, "why"));
	if (last && !json_object_get(last, "dismissed") && strcmp(result, "passed") != 0 &&
	    strcmp(result, "failed") != 0)
		PROBLEM_ADD(status, DRILL_SKIPPED, .name = drill_text(last, "host"), .other = result,
		            .detail = drill_text(last, "why"));
}

static void judge_schedule(struct hint *h, json_t *status, const json_t *schedule)
{
	const uint64_t now = drill_now_ms(h), since = now - MIN(now, drill_number(schedule, "turn_ms"));

	if (schedule && since > drill_number(schedule, "period_s") * 1000 + LATE_MS)
		PROBLEM_ADD(status, DRILL_OVERDUE, .name = drill_text(schedule, "host"), .n = since / HOUR_MS,
		            .other = drill_text(schedule, "at"));
}

void health_judge_drills(struct hint *h, json_t *status)
{
	const json_t *running;
	json_t *state;

	if (!catalog_drills(h->catalog).version)
		return;
	state = drill_state(h);
	running = json_object_get(state, "running");
	if (running)
		PROBLEM_ADD(status, DRILL_RUNNING, .name = drill_text(running, "host"),
		            .detail = drill_text(running, "what"));
	if (drill_number(running, "fault_ms"))
		mark_problems(status, running);
	judge_reports(status, json_object_get(state, "failed"), json_object_get(state, "last"));
	judge_schedule(h, status, json_object_get(state, "schedule"));
	(void)json_object_set_new(status, "drill", state);
}
