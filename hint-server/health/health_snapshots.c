/* Snapshots in the status: the space that they hold, those that are damaged, schedules that take none, and
 * rollbacks that were interrupted. */
#include "hint-server/catalog/schedules.h"
#include "hint-server/health/health.h"

#include <stdio.h>

#define SCHEDULES_NAMED_MAX 20u
#define SCHEDULE_PATH_BYTES (HEALTH_PATH_BYTES + NAME_BYTES_MAX + 1)

struct cases {
	unsigned n;
	struct schedule first;
};

struct tally {
	struct hint *h;
	uint64_t now_s;
	struct cases in_state[SCHEDULE_STATES], unattended, local;
	struct cluster_status *status;
};

static const char *path_of(struct hint *h, uint64_t in, const char *file, char out[SCHEDULE_PATH_BYTES])
{
	char dir[HEALTH_PATH_BYTES];

	health_path(h, in, dir);
	snprintf(out, SCHEDULE_PATH_BYTES, "%s%s%s", dir, file[0] && strcmp(dir, "/") != 0 ? "/" : "", file);
	return out;
}

static void add_case(struct cases *cases, const struct schedule *s)
{
	if (cases->n++ == 0)
		cases->first = *s;
}

static void count(void *ctx, const struct schedule *s)
{
	struct tally *t = ctx;
	struct status_snapshots *out = &t->status->snapshots;
	const enum schedule_state state = schedule_state_at(s, t->now_s);
	char path[SCHEDULE_PATH_BYTES];

	if (!schedule_is_live(t->h->catalog, s->dir))
		return;
	out->schedules++;
	add_case(state == SCHEDULE_STOPPED && s->of_cluster ? &t->unattended : &t->in_state[state], s);
	if (!s->of_cluster)
		add_case(&t->local, s);
	if (state == SCHEDULE_OK || out->attention.n == SCHEDULES_NAMED_MAX)
		return;
	path_of(t->h, s->dir, s->file, path);
	LIST_NEW(t->status->arena, &out->attention, .path = arena_text(t->status->arena, path),
	         .every = s->period, .state = state,
	         .why = status_keep(t->status, schedule_why_at(s, t->now_s)));
}

static void judge(struct cluster_status *status, const struct tally *t, const struct cases *cases,
                  enum problem_code code)
{
	const struct schedule *s = &cases->first;
	char path[SCHEDULE_PATH_BYTES];

	if (cases->n > 0)
		problem_add(status, &(const struct problem){code, .name = path_of(t->h, s->dir, s->file, path),
		                                            .more = cases->n - 1,
		                                            .detail = schedule_why_at(s, t->now_s),
		                                            .other = schedule_period_word(s->period),
		                                            .n = (t->now_s - MIN(t->now_s, s->turn_s)) / 3600});
}

struct interrupted {
	struct hint *h;
	uint64_t only; /* the file that is asked for; 0: all */
	unsigned n;
	uint64_t first;
	char path[SCHEDULE_PATH_BYTES];
};

/* A command that runs has the whole disk locked. */
static void count_rollback(void *ctx, uint64_t dir, const char *file, uint64_t ino)
{
	struct interrupted *t = ctx;
	struct catalog_lock lock;
	const bool locked = catalog_locks(t->h->catalog, ino, &lock, 1) > 0;
	const struct sess *s = locked ? sess_find(t->h, lock.session) : NULL;

	if ((t->only && ino != t->only) || (s && !sess_lapsed(t->h, s)) || t->n++ > 0)
		return;
	t->first = ino;
	path_of(t->h, dir, file, t->path);
}

bool health_rollback_interrupted(struct hint *h, uint64_t ino)
{
	struct interrupted t = {.h = h, .only = ino};

	catalog_rollbacks(h->catalog, file_project(ino), FILES_COUNTED_MAX, count_rollback, &t);
	return t.n > 0;
}

static void judge_rollbacks(struct hint *h, struct cluster_status *status, project_t project)
{
	struct interrupted t = {.h = h};

	catalog_rollbacks(h->catalog, project, FILES_COUNTED_MAX, count_rollback, &t);
	if (t.n > 0)
		PROBLEM_ADD(status, ROLLBACK_INTERRUPTED, .ino = t.first, .name = t.path, .more = t.n - 1);
}

/* After a restore, restored_judge() counts them with the other damaged files. */
static void judge_damaged(struct hint *h, struct cluster_status *status, project_t project)
{
	uint64_t ino = project ? project_root(project) : 0, first = 0;
	char path[HEALTH_PATH_BYTES];
	unsigned n = 0;

	if (catalog_restored(h->catalog).server)
		return;
	while (n < FILES_COUNTED_MAX && catalog_damaged_next(h->catalog, ino, &ino) &&
	       project_sees(project, ino))
		first = n++ ? first : ino;
	if (n > 0)
		PROBLEM_ADD(status, SNAPSHOTS_DAMAGED, .ino = first, .name = health_path(h, first, path),
		            .more = n - 1);
}

/* With all copies, on the core servers that report. */
static uint64_t retained(struct hint *h)
{
	struct catalog_server s = {0};
	struct hint_report r;
	uint64_t bytes = 0;

	while (catalog_server_next(h->catalog, s.id, &s))
		if (s.kind == SERVER_CORE && report_of(h, s.id, &r) && r.recent)
			bytes += r.figures->retained_bytes;
	return bytes;
}

void health_judge_snapshots(struct hint *h, struct cluster_status *status, project_t project)
{
	struct tally t = {.h = h, .now_s = clocks_time_s(h), .status = status};

	if (catalog_level(h->catalog) < LEVEL_SNAPSHOTS)
		return;
	judge_damaged(h, status, project);
	judge_rollbacks(h, status, project);
	status->has.snapshots = true;
	catalog_schedules(h->catalog, project, FILES_COUNTED_MAX, count, &t);
	judge(status, &t, &t.in_state[SCHEDULE_FAILED], PROBLEM_SCHEDULE_FAILED);
	judge(status, &t, &t.in_state[SCHEDULE_SKIPPED], PROBLEM_SCHEDULE_SKIPPED);
	judge(status, &t, &t.in_state[SCHEDULE_STOPPED], PROBLEM_SCHEDULE_STOPPED);
	judge(status, &t, &t.unattended, PROBLEM_SCHEDULE_UNATTENDED);
	judge(status, &t, &t.in_state[SCHEDULE_CLOCK], PROBLEM_SCHEDULE_CLOCK);
	judge(status, &t, &t.in_state[SCHEDULE_INCOMPLETE], PROBLEM_SCHEDULE_INCOMPLETE);
	judge(status, &t, &t.in_state[SCHEDULE_HOLDING], PROBLEM_SCHEDULE_HOLDING);
	if (catalog_level(h->catalog) >= LEVEL_SCHEDULES)
		judge(status, &t, &t.local, PROBLEM_SCHEDULES_LOCAL);
	if (!project)
		FIELD_SET(&status->snapshots, retained_bytes, retained(h));
}
