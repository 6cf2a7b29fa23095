/* Warnings that only a server itself knows of. `distcloud status` asks the servers, and the leader has their
 * reports for the page and the metrics. */
#include "common/admin/status/problems.h"

#define CONNECTED_SECONDS 5 /* after a start, servers have found each other by then */

/* One hint server is enough for a core or access server, until that one fails. */
static void judge_unreached_hints(struct cluster_status *status, const struct status_server *s)
{
	if (s->kind == SERVER_HINT || s->up_seconds < CONNECTED_SECONDS)
		return;
	for (unsigned i = 0; i < s->unreached_hints.n; i++) {
		const struct status_server *hint = status_lookup(status, s->unreached_hints.at[i]);

		if (hint->up_seconds >= CONNECTED_SECONDS)
			PROBLEM_ADD(status, HINT_UNREACHABLE, .server = s->id, .peer = hint->id,
			            .detail = hint->addr);
	}
}

/* Programs on its mount have not noticed, so nobody else would tell. */
static void judge_keeper(struct cluster_status *status, const struct status_server *s)
{
	const uint64_t minutes = s->keeper.crashed_ms_ago / 60000;

	if (s->keeper.runs_previous)
		PROBLEM_ADD(status, ACCESS_FELL_BACK, .server = s->id);
	if (s->keeper.is_old)
		PROBLEM_ADD(status, KEEPER_OLD, .server = s->id);
	if (s->keeper.crashes > 0 && minutes < EVENT_SHOWN_MINUTES)
		PROBLEM_ADD(status, ACCESS_CRASHED, .server = s->id, .n = minutes, .count = s->keeper.crashes);
}

static void judge_site(struct cluster_status *status, const struct status_server *s)
{
	if (s->kind == SERVER_CORE && *s->site_configured && strcmp(s->site, s->site_configured) != 0)
		PROBLEM_ADD(status, CORE_OTHER_SITE, .server = s->id, .name = s->site,
		            .other = s->site_configured);
}

void problems_of_servers(struct cluster_status *status)
{
	FOR_EACH_IN(s, &status->servers) {
		judge_unreached_hints(status, s);
		judge_keeper(status, s);
		judge_site(status, s);
		if (s->http_any_name)
			PROBLEM_ADD(status, HTTP_ANY_NAME, .server = s->id);
	}
}
