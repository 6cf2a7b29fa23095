/* Local durability in the status: how far the other sites are behind, and which files wait for their home. */
#include "hint-server/health/health.h"

#include <stdio.h>
#include <stdlib.h>

#define GROUPS_NAMED_MAX 20u
#define LATE_AFTER_MS 1000u /* beyond the lag: a lag below the round trip is exceeded all the time */

/* The files that wait for one reason. */
struct waiting {
	struct number_list groups; /* of each file */
	uint64_t first_group;
	uint32_t bound_ms;
	uint16_t site;
	bool other_sites;
};

static int by_value(const void *a, const void *b)
{
	const uint64_t *x = a, *y = b;

	return (*x > *y) - (*x < *y);
}

static unsigned count_distinct(struct number_list *list)
{
	unsigned n = 0;

	if (list->n > 0)
		qsort(list->at, list->n, sizeof(*list->at), by_value);
	for (size_t i = 0; i < list->n; i++)
		n += i == 0 || list->at[i] != list->at[i - 1];
	return n;
}

static void note_waiting(struct hint *h, struct arena *a, struct waiting *w, const struct catalog_log *log)
{
	numbers_append(a, &w->groups, log->group);
	if (w->groups.n == 1) {
		w->first_group = log->group;
		w->site = log->site;
	}
	w->other_sites |= log->site != w->site;
	w->bound_ms = MAX(w->bound_ms, local_group(h, log->group).bound_ms);
}

static void judge_waiting(struct hint *h, struct cluster_status *status, struct waiting *w,
                          enum problem_code code)
{
	char path[HEALTH_PATH_BYTES], bound[24], sites[REPORT_SITE_BYTES + 32];

	if (w->groups.n == 0)
		return;
	snprintf(bound, sizeof(bound), "%g s", w->bound_ms / 1000.0);
	snprintf(sites, sizeof(sites), "%s%s", hint_site_name(h, w->site),
	         w->other_sites ? " or another site" : "");
	problem_add(status, &(const struct problem){code, .n = w->groups.n, .other = sites, .detail = bound,
	                                            .name = health_path(h, w->first_group, path),
	                                            .more = count_distinct(&w->groups) - 1});
}

/* There is one for each set of core servers that confirms by a log. */
static struct status_home *home_of(struct hint *h, struct cluster_status *status, const struct catalog_log *log,
                                   const struct log_finding *found)
{
	uint64_t at[SLOTS] = {0};
	struct number_list ids = {.at = at};
	char path[HEALTH_PATH_BYTES];

	for (; ids.n < SLOTS && found->server[ids.n]; ids.n++)
		ids.at[ids.n] = found->server[ids.n];
	FOR_EACH_IN(known, &status->durability.homes)
		if (memcmp(known->servers.at, ids.at, sizeof(at)) == 0)
			return known;
	ids.at = arena_dup(status->arena, at, sizeof(at));
	return LIST_NEW(status->arena, &status->durability.homes, .servers = ids,
	                .path = arena_text(status->arena, health_path(h, log->group, path)));
}

static void note_home(struct hint *h, struct cluster_status *status, const struct catalog_log *log,
                      const struct log_finding *found)
{
	const struct sess *writer = found->state == LOG_IN_USE ? local_writer(h, log) : NULL;
	struct status_home *home = home_of(h, status, log, found);

	if (writer && evidence_alive(h, writer))
		home->in_use++;
	else
		home->unrecovered++;
}

static void judge_logs(struct hint *h, struct cluster_status *status, project_t project)
{
	struct status_durability *o = &status->durability;
	struct arena *a = status->arena;
	struct waiting away = {0}, lost = {0};
	struct number_list groups = {0}, named = {0};
	struct catalog_log log = {.ino = project ? project_root(project) : 0};
	char path[HEALTH_PATH_BYTES];

	for (; catalog_any_log_next(h->catalog, log.ino, &log) && project_sees(project, log.ino); o->logs++) {
		const struct log_finding found = takeovers_find(h, &log);

		if (log.home && found.state <= LOG_HOME_SILENT)
			note_home(h, status, &log, &found);
		if (found.state < LOG_HOME_SILENT)
			continue;
		note_waiting(h, a, found.state == LOG_HOME_SILENT ? &away : &lost, &log);
		numbers_append(a, &groups, log.group);
		if (named.n == GROUPS_NAMED_MAX || numbers_have(&named, log.group))
			continue;
		numbers_append(a, &named, log.group);
		LIST_NEW(a, &o->waiting, .path = arena_text(a, health_path(h, log.group, path)),
		         .ino = log.group, .home = arena_text(a, hint_site_name(h, log.site)));
	}
	judge_waiting(h, status, &away, PROBLEM_HOME_AWAY);
	judge_waiting(h, status, &lost, PROBLEM_HOME_LOST);
	o->waiting_files = groups.n;
	o->waiting_groups = count_distinct(&groups);
}

static void judge_lag(struct hint *h, struct cluster_status *status, project_t project)
{
	char path[HEALTH_PATH_BYTES];
	struct catalog_server s = {0};
	uint32_t most = 0;

	while (catalog_server_next(h->catalog, s.id, &s)) {
		const struct sess *sess = sessions_of_server(h, s.id);
		const struct msg_heartbeat *beat = sess && evidence_alive(h, sess) ? &sess->stats : NULL;

		if (!beat || !beat->behind_ms || !project_sees(project, beat->behind_group))
			continue;
		most = MAX(most, beat->behind_ms);
		if (beat->behind_ms > local_group(h, beat->behind_group).bound_ms + LATE_AFTER_MS)
			PROBLEM_ADD(status, COMMITS_BEHIND, .server = s.id, .kind = SERVER_ACCESS,
			            .n = beat->behind_ms / 1000, .other = hint_site_name(h, s.site),
			            .name = health_path(h, beat->behind_group, path));
	}
	status->durability.behind_ms = most;
}

static bool group_next(struct hint *h, project_t project, struct catalog_group *g)
{
	const uint64_t after = project && !g->ino ? project_root(project) - 1 : g->ino;

	return catalog_group_next(h->catalog, after, g) && project_sees(project, g->ino);
}

static void judge_takeovers(struct hint *h, struct cluster_status *status, project_t project)
{
	const uint64_t now = h->env->wall(h->env), minute = 60 * (uint64_t)NSEC_SEC;
	struct catalog_group g = {0}, last = {0};
	char path[HEALTH_PATH_BYTES];
	unsigned n = 0;

	while (group_next(h, project, &g)) {
		if (!g.taken_index || now >= g.taken_wall + EVENT_SHOWN_MINUTES * minute)
			continue;
		n++;
		if (g.taken_index > last.taken_index)
			last = g;
	}
	if (n > 0)
		PROBLEM_ADD(status, TAKEN_OVER, .name = health_path(h, last.ino, path), .more = n - 1,
		            .other = hint_site_name(h, last.taken_site),
		            .n = (now - MIN(now, last.taken_wall)) / minute);
}

static unsigned count_groups(struct hint *h, project_t project)
{
	struct catalog_group g = {0};
	unsigned n = 0;

	while (group_next(h, project, &g))
		n += local_in_force(h, &g);
	return n;
}

const char *health_local_exception(struct hint *h, project_t project)
{
	struct catalog_group g = {0};

	while (group_next(h, project, &g))
		if (local_in_force(h, &g))
			return ". Files with local durability are the exception: their last commits are only "
			       "in the writer's site, often on one disk";
	return "";
}

void health_judge_local(struct hint *h, struct cluster_status *status, project_t project)
{
	if (!catalog_settings(h->catalog))
		return;
	status->has.durability = true;
	status->durability.groups = count_groups(h, project);
	judge_logs(h, status, project);
	judge_lag(h, status, project);
	health_judge_splits(h, status, project);
	judge_takeovers(h, status, project);
}

/* --- groups and their logs, also for admin/ --- */

bool local_in_force(struct hint *h, const struct catalog_group *g)
{
	struct catalog_log log;

	return g->lag_ms || catalog_log_next(h->catalog, g->ino, 0, &log);
}

struct catalog_group local_group(struct hint *h, uint64_t ino)
{
	struct catalog_group g;

	if (!catalog_group(h->catalog, ino, &g))
		g = (struct catalog_group){.ino = ino, .bound_ms = GROUP_LAG_MS_MAX};
	return g;
}

const struct sess *local_writer(struct hint *h, const struct catalog_log *log)
{
	struct catalog_inode i;

	return catalog_inode(h->catalog, log->ino, &i) && i.fields.epoch == log->epoch ? sess_find(h, i.holder)
	                                                                               : NULL;
}
