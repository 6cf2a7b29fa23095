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
static bool is_caused(const struct running_drill *running, const struct status_problem *p)
{
	return numbers_have(&running->outline.targets, p->server) || p->code == PROBLEM_FILES_STALE ||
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
static void mark_problems(struct cluster_status *status, const struct running_drill *running)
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

static void judge_reports(struct cluster_status *status, const struct drill_state *state)
{
	const struct drill_report *last = &state->last;

	if (state->has.failed)
		PROBLEM_ADD(status, DRILL_FAILED, .name = state->failed.outline.what,
		            .detail = state->failed.why);
	if (state->has.last && !last->dismissed && last->result != DRILL_RESULT_PASSED &&
	    last->result != DRILL_RESULT_FAILED)
		PROBLEM_ADD(status, DRILL_SKIPPED, .name = last->outline.host,
		            .other = FIELD_TEXT_OF(drill_report, last, result), .detail = last->why);
}

static void judge_schedule(struct hint *h, struct cluster_status *status, const struct drill_schedule *s)
{
	const uint64_t now = drill_now_ms(h), since = now - MIN(now, s->turn_ms);

	if (since > s->period_s * 1000 + LATE_MS)
		PROBLEM_ADD(status, DRILL_OVERDUE, .name = s->host, .n = since / HOUR_MS, .other = s->at);
}

void health_judge_drills(struct hint *h, struct cluster_status *status)
{
	const struct running_drill *running = &status->drill.running;

	if (!catalog_drills(h->catalog).version)
		return;
	FIELD_SET(status, drill, drill_state(h, status->arena));
	if (status->drill.has.running)
		PROBLEM_ADD(status, DRILL_RUNNING, .name = running->outline.host,
		            .detail = running->outline.what);
	if (running->fault_ms)
		mark_problems(status, running);
	judge_reports(status, &status->drill);
	if (status->drill.has.schedule)
		judge_schedule(h, status, &status->drill.schedule);
}
