/* Runs the cluster's schedules: each mount, each schedule there, and each of its guests is a process. */
#include "cli/snapshots/schedule.h"

#include "cli/mount/apart.h"
#include "common/base/clock.h"
#include "common/base/project.h"

#include <stdlib.h>

#define GUEST_SECONDS 300
#define SCHEDULE_SECONDS 1500
#define MOUNT_SECONDS 1740  /* distcloud-schedules.service has 30 minutes */
#define OF_PROJECT_MAX 2000 /* schedules, about */

static void turns_add(struct turn_result_list *turns, const struct turn_result_list *more)
{
	FOR_EACH_IN(turn, more)
		LIST_APPEND(ctl_arena(), turns, turn);
}

/* For the reason that fail() has just printed. */
static void add_failure(struct turn_result_list *turns, const char *dir, const struct schedule *of,
                        uint64_t now_s)
{
	struct schedule s = *of;

	s.state = SCHEDULE_OK;
	s.turn_s = now_s;
	turn_judge(&s, SCHEDULE_FAILED);
	turn_add(turns, dir, &s);
}

/* --- one schedule --- */

struct round {
	const struct place *p;
	struct schedule s; /* as it was found */
	uint64_t now_s;
	struct names guests;
	unsigned first; /* machines that run at once begin with different guests */
};

static const char *guest_name(const struct round *r, unsigned job)
{
	return r->guests.entry[(r->first + job) % r->guests.n]->d_name;
}

/* One without files gets no snapshots, but may hide disks. */
static void turn_of_guest(const struct round *r, const struct place *guest, struct turn_result_list *turns)
{
	struct schedule s = r->s;
	struct schedules own;
	bool has_own = false;
	const bool loaded = schedules_load(guest, &own);

	if (!loaded)
		add_failure(turns, guest->dir, &s, r->now_s);
	for (unsigned i = 0; i < own.n; i++)
		has_own |= own.at[i].of_cluster && own.at[i].period == s.period && !own.at[i].each &&
		           !own.at[i].file[0];
	if (loaded && !has_own && guest_has_files(guest)) {
		turn_take(guest, &s, r->now_s, turns);
	} else if (loaded && !has_own && !covers_all(guest, false, &own)) {
		s.state = SCHEDULE_OK;
		s.turn_s = r->now_s;
		turn_judge(&s, SCHEDULE_INCOMPLETE);
		turn_add(turns, guest->dir, &s);
	}
	mem_free(own.at);
}

/* Appends one turn or none. */
static void run_guest(void *ctx, unsigned job, void *result)
{
	struct turn_result_list *turns = &((struct turn_report *)result)->turns;
	struct round *r = ctx;
	struct place guest;
	int rc;

	if (!r->s.each) {
		turn_take(r->p, &r->s, r->now_s, turns);
		return;
	}
	rc = guest_open(r->p, guest_name(r, job), &guest);
	if (rc == 0)
		turn_of_guest(r, &guest, turns);
	else if (rc != -ENOENT && !fail("%s: %s", shown(guest.dir, NULL), err_text(rc)))
		add_failure(turns, guest.dir, &r->s, r->now_s);
	place_close(&guest);
}

static void run_guests(struct round *r, struct turn_result_list *turns)
{
	const struct apart apart = {r->s.each ? r->guests.n : 1, GUEST_SECONDS, run_guest, r,
	                            .result = schema_turn_report()};
	const struct turn_report *results = apart_on_each(&apart);

	for (unsigned i = 0; i < apart.jobs; i++) {
		char *dir = mem_printf("%s%s%s", r->p->dir, r->s.each ? "/" : "",
		                       r->s.each ? guest_name(r, i) : "");

		if (results[i].invalid && !fail("the turn of %s has died, or has not ended in %u minutes; see "
		                                "distcloud why",
		                                shown(dir, NULL), GUEST_SECONDS / 60))
			add_failure(turns, dir, &r->s, r->now_s);
		turns_add(turns, &results[i].turns);
		mem_free(dir);
	}
}

/* The schedule gets the worst state of its guests. */
static void sum_up(struct schedule *s, const struct turn_result_list *turns)
{
	const struct schedule_info *worst = NULL;
	unsigned n = 0;

	FOR_EACH_IN(turn, turns) {
		if (turn_is_worse(turn->schedule.state, s->state)) {
			s->state = turn->schedule.state;
			worst = &turn->schedule;
			n = 0;
		}
		n += turn->schedule.state == s->state;
	}
	if (worst && n > 1)
		snprintf(s->why, sizeof(s->why), "%u guests, such as: %s", n, worst->why);
	else if (worst)
		snprintf(s->why, sizeof(s->why), "%s", worst->why);
}

static bool has_failed(const struct schedule *s)
{
	return s->state == SCHEDULE_FAILED || s->state == SCHEDULE_SKIPPED;
}

static bool is_due(const struct schedule *s, uint64_t now_s)
{
	return !s->has_run || has_failed(s) || s->turn_s / SCHEDULE_TURN_S != now_s / SCHEDULE_TURN_S;
}

/* Not if it was ended or changed meanwhile, nor over a better or later turn of another machine. */
static bool note(const struct round *r, const struct schedule *result)
{
	struct schedules all;
	bool good = schedules_load(r->p, &all);
	const struct schedule *now = schedules_same(&all, result, true);
	const bool by_other = now && now->has_run &&
	                      (!r->s.has_run || now->turn_s != r->s.turn_s || now->state != r->s.state);
	const bool is_outdone =
		by_other && !has_failed(now) && (has_failed(result) || now->turn_s > result->turn_s);

	if (good && now && now->keep == result->keep && !is_outdone)
		good = schedule_note_turn(r->p, result);
	mem_free(all.at);
	return good;
}

void round_run(const struct place *p, const struct schedule *s, struct turn_result_list *turns)
{
	struct round r = {p, *s, .first = (unsigned)(clock_wall() / 1000 % 1000003)};
	const int rc = cluster_time_s(p->fd, &r.now_s);
	struct schedules own = {0};
	struct schedule result = *s;
	struct turn_result_list of_guests = {0};

	if (rc < 0) {
		fail("cannot run the schedule of %s: %s", shown(p->given, NULL), call_why(rc));
		add_failure(turns, p->dir, s, machine_time_s());
		return;
	}
	result.state = SCHEDULE_OK;
	result.why[0] = '\0';
	result.turn_s = r.now_s;
	if (s->each && (!guests_read(p, &r.guests) || !schedules_load(p, &own)))
		turn_judge(&result, SCHEDULE_FAILED);
	else if (s->each && !covers_all(p, true, &own))
		turn_judge(&result, SCHEDULE_INCOMPLETE);
	run_guests(&r, &of_guests);
	sum_up(&result, &of_guests);
	if (s->each)
		turn_add(turns, p->dir, &result);
	turns_add(turns, &of_guests);
	if (!note(&r, &result))
		add_failure(turns, p->dir, s, r.now_s);
	names_free(&r.guests);
	mem_free(own.at);
}

/* --- one mount --- */

struct due {
	const struct found *found;
	uint64_t order;
};

struct mount {
	struct place top;
	struct founds all;
	struct due *due;
};

/* -ENOENT also if the path has come to lead to a link or to another directory: the next run has the new one. */
static int open_found(const struct place *top, const struct found *f, struct place *out)
{
	char *path = mem_printf("%s", f->path), *rest = NULL;
	int rc;

	*out = (struct place){.dir = mem_printf("%s", top->dir), .fd = dup(top->fd), .st = top->st};
	rc = out->fd < 0 ? -errno : 0;
	for (const char *name = strtok_r(path, "/", &rest); name && rc == 0;
	     name = strtok_r(NULL, "/", &rest)) {
		struct place above = *out;

		rc = guest_open(&above, name, out);
		place_close(&above);
	}
	mem_free(path);
	out->given = out->dir;
	out->file = f->s.file[0] ? mem_printf("%s", f->s.file) : NULL;
	return rc == 0 && out->st.st_ino != f->s.dir ? -ENOENT : rc;
}

static void run_found(void *ctx, unsigned job, void *result)
{
	struct turn_result_list *turns = &((struct turn_report *)result)->turns;
	const struct mount *m = ctx;
	const struct found *f = m->due[job].found;
	struct schedules all = {0};
	const struct schedule *s;
	struct place p;
	const int rc = open_found(&m->top, f, &p);

	if (rc < 0 ? rc != -ENOENT && !fail("%s: %s", shown(p.dir, NULL), err_text(rc))
	           : !schedules_load(&p, &all))
		add_failure(turns, p.dir, &f->s, m->all.now_s);
	else if ((s = schedules_same(&all, &f->s, true)) && is_due(s, m->all.now_s))
		round_run(&p, s, turns);
	mem_free(all.at);
	place_close(&p);
}

static int by_order(const void *a, const void *b)
{
	const struct due *x = a, *y = b;

	return (x->order > y->order) - (x->order < y->order);
}

/* Those outside of projects come first. Then the projects take turns, so that none keeps the others waiting. */
static unsigned find_due(struct mount *m)
{
	uint64_t of_project = 0;
	unsigned n = 0;

	m->due = mem_new_array(m->all.n + 1, sizeof(*m->due));
	for (const struct found *f = m->all.at; f && f < m->all.at + m->all.n; f++) {
		const project_t project = file_project(f->s.dir);
		const uint32_t chance = (uint32_t)((f->s.dir + (uint64_t)getpid()) * 0x9e3779b97f4a7c15u >> 32);

		if (!is_due(&f->s, m->all.now_s))
			continue;
		of_project = n > 0 && file_project(m->due[n - 1].found->s.dir) == project ? of_project + 1 : 1;
		m->due[n++] = (struct due){f, (project ? of_project << 32 : 0) | chance};
	}
	qsort(m->due, n, sizeof(*m->due), by_order);
	return n;
}

static void tell_clock(uint64_t now_s)
{
	const uint64_t own_s = machine_time_s(), by_s = MAX(own_s, now_s) - MIN(own_s, now_s);

	if (by_s > SCHEDULE_AHEAD_S)
		ctl_warn("notice: this machine's clock is %" PRIu64 " min %s; schedules go by the "
		         "cluster's",
		         by_s / 60, own_s > now_s ? "ahead" : "behind");
}

/* A job that has not answered counts as a failed turn of the mount, which is noted nowhere. */
static void gather(const struct apart *apart, const char *dir, struct turn_result_list *turns)
{
	const struct turn_report *results = apart_on_each(apart);

	for (unsigned i = 0; i < apart->jobs; i++)
		if (!results[i].invalid)
			turns_add(turns, &results[i].turns);
		else if (!fail("schedules in %s have not ended in time; see distcloud status",
		               shown(dir, NULL)))
			add_failure(turns, dir, &(struct schedule){0}, machine_time_s());
}

static void run_mount(void *ctx, unsigned job, void *result)
{
	struct turn_result_list *turns = &((struct turn_report *)result)->turns;
	const char *dir = ((const struct text_list *)ctx)->at[job];
	struct mount m = {.top = {.dir = mem_printf("%s", dir), .fd = open(dir, OPEN_DIR)}};
	int rc = m.top.fd < 0 || fstat(m.top.fd, &m.top.st) < 0 ? -errno : 0;

	if (rc == 0)
		rc = schedules_find(m.top.fd, true, OF_PROJECT_MAX, &m.all);
	if (rc == 0 && m.all.n > 0) {
		const struct apart apart = {find_due(&m), SCHEDULE_SECONDS, run_found, &m,
		                            .result = schema_turn_report()};

		tell_clock(m.all.now_s);
		gather(&apart, dir, turns);
	} else if (rc < 0 && rc != -ENOTDIR && !is_too_early(rc)) { /* a single disk may be mounted */
		fail("cannot find the schedules in %s: %s", shown(dir, NULL), call_why(rc));
		add_failure(turns, dir, &(struct schedule){0}, machine_time_s());
	}
	mem_free(m.due);
	founds_free(&m.all);
	place_close(&m.top);
}

void rounds_run_due(struct turn_result_list *turns)
{
	struct text_list mounts = mounts_of_root();
	const struct apart apart = {(unsigned)mounts.n, MOUNT_SECONDS, run_mount, &mounts,
	                            .result = schema_turn_report()};

	gather(&apart, "/", turns);
}
