/* Scrubs that do not begin or advance, by the core servers' reports. */
#include <stdio.h>

#include "hint-server/health/health.h"

/* One warning for all servers that have it. It names the first, whose time it tells. */
struct finding {
	struct problem problem;
	char time[32];
};

static void note(struct finding *f, server_id_t server, int64_t ms)
{
	const int64_t s = ms / 1000;

	if (f->problem.server) {
		f->problem.more++;
		return;
	}
	f->problem.server = server;
	f->problem.detail = f->time;
	if (s >= 2 * 86400)
		snprintf(f->time, sizeof(f->time), "%" PRId64 " days", s / 86400);
	else if (s >= 2 * 3600)
		snprintf(f->time, sizeof(f->time), "%" PRId64 " h", s / 3600);
	else
		snprintf(f->time, sizeof(f->time), "%" PRId64 " s", s);
}

void health_judge_scrubs(struct hint *h, struct cluster_status *status)
{
	struct finding overdue = {.problem.code = PROBLEM_SCRUB_OVERDUE};
	struct finding stalled = {.problem.code = PROBLEM_SCRUB_STALLED};
	struct finding unsaved = {.problem.code = PROBLEM_SCRUB_UNSAVED};
	const struct finding *const all[] = {&overdue, &stalled, &unsaved};
	struct catalog_server s = {0};
	struct hint_report r;

	while (catalog_server_next(h->catalog, s.id, &s)) {
		if (s.kind != SERVER_CORE || hint_server_state(h, &s) == SERVER_DRAINED ||
		    !report_of(h, s.id, &r) || !r.recent)
			continue;
		if (r.figures->scrub.overdue)
			note(&overdue, s.id, r.figures->scrub.unverified_ms);
		if (r.figures->scrub.stalled)
			note(&stalled, s.id, r.figures->scrub.still_ms);
		if (r.figures->scrub.unsaved)
			note(&unsaved, s.id, 0);
	}
	for (unsigned i = 0; i < ARRAY_LEN(all); i++)
		if (all[i]->problem.server)
			problem_add(status, &all[i]->problem);
}
