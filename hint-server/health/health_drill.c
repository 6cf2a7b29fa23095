/* Drills in the status: which problems are the present one's own, and whether the last one has passed. */
#include "common/base/mem.h"
#include "hint-server/catalog/drills.h"
#include "hint-server/health/health.h"
#include "hint-server/quorum/jobs/drill_state.h"

#define HOUR_MS (3600u * 1000u)
#define LATE_MS (2 * HOUR_MS) /* beyond its period; one hour of that is for the end of summer time */

static const char remedy[] =
	"wait: a drill has caused this, and ends it by itself; distcloud drill stop ends it now";

/* Servers go on writing without the targets, so replicas become stale. */
static bool is_caused(const json_t *running, const struct status_problem *p)
{
	return drill_lists(running, "targets", p->server) || p->code == PROBLEM_FILES_STALE ||
	       p->code == PROBLEM_BLOCKS_STALE;
}

static void mark(struct cluster_status *status, struct status_problem *p)
{
	char *text = mem_printf("%s (drill)", p->text);

	FIELD_SET(p, drill, true);
	FIELD_SET(p, remedy, remedy);
	STATUS_SET_TEXT(status, p, text, text);
	mem_free(text);
}

/* A check may stand for a whole machine or site, and then names no server. */
static void mark_problems(struct cluster_status *status, const json_t *running)
{
	bool all = true;

	FOR_EACH_IN(p, &status->problems) {
		all &= is_caused(running, p);
		if (is_caused(running, p))
			mark(status, p);
	}
	FOR_EACH_IN(p, &status->checks)
		if (p->severity >= SEVERITY_ERROR && (all || is_caused(running, p)))
			mark(status, p);
	problems_sum_up(status);
}

static void judge_reports(struct cluster_status *status, const json_t *failed, const json_t *last)
{
	const enum drill_result result = drill_result_of(last);

	if (failed)
		PROBLEM_ADD(status, DRILL_FAILED, .name = drill_text(failed, "what"),
		            .detail = drill_text(failed, "why"));
	if (last && !json_object_get(last, "dismissed") && result != DRILL_RESULT_PASSED &&
	    result != DRILL_RESULT_FAILED)
		PROBLEM_ADD(status, DRILL_SKIPPED, .name = drill_text(last, "host"),
		            .other = drill_text(last, "result"), .detail = drill_text(last, "why"));
}

static void judge_schedule(struct hint *h, struct cluster_status *status, const json_t *schedule)
{
	const uint64_t now = drill_now_ms(h), since = now - MIN(now, drill_number(schedule, "turn_ms"));

	if (schedule && since > drill_number(schedule, "period_s") * 1000 + LATE_MS)
		PROBLEM_ADD(status, DRILL_OVERDUE, .name = drill_text(schedule, "host"), .n = since / HOUR_MS,
		            .other = drill_text(schedule, "at"));
}

void health_judge_drills(struct hint *h, struct cluster_status *status)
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
	status_take(status, "drill", state); /* the catalog stores it as JSON */
}
