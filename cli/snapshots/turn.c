/* One turn of a schedule in one directory: it takes this period's snapshot if that is missing, and deletes the
 * oldest. It goes by their number and never by their age, so no clock's jump makes them old. */
#include "cli/snapshots/schedule.h"

#include "cli/mount/discard.h"
#include "common/base/text.h"

#include <ctype.h>
#include <sys/statvfs.h>

#define FREE_PARTS 10
#define NAME_BYTES 32

struct turn {
	const struct place *p;
	struct schedule *s;
	unsigned keep;
	char name[NAME_BYTES];
	struct text_list *deleted;
	struct export_orphan_list *orphans;
};

/* --- names --- */

static const char *const name_pattern[SCHEDULE_PERIODS] = {"hourly-0000-00-00-00", "daily-0000-00-00",
                                                           "weekly-from-0000-00-00"};

static bool is_of_period(const char *name, enum schedule_period period)
{
	const char *pattern = name_pattern[period];

	while (*pattern && (*pattern == '0' ? isdigit((unsigned char)*name) : *pattern == *name)) {
		pattern++;
		name++;
	}
	return !*pattern && !*name;
}

bool schedule_owns(const char *name)
{
	for (enum schedule_period period = 0; period < SCHEDULE_PERIODS; period++)
		if (is_of_period(name, period))
			return true;
	return false;
}

/* A week begins on Monday. */
static void name_at(enum schedule_period period, uint64_t now_s, char out[NAME_BYTES])
{
	const uint64_t day_s = schedule_period_seconds(SCHEDULE_DAY);
	const uint64_t monday_s = now_s - (now_s / day_s + 3) % 7 * day_s; /* The epoch was a Thursday. */

	if (period == SCHEDULE_HOUR)
		snprintf(out, NAME_BYTES, "hourly-%s", date_text(DATE_UTC_HOUR, now_s * 1000));
	else if (period == SCHEDULE_DAY)
		snprintf(out, NAME_BYTES, "daily-%s", date_text(DATE_UTC_DAY, now_s * 1000));
	else
		snprintf(out, NAME_BYTES, "weekly-from-%s", date_text(DATE_UTC_DAY, monday_s * 1000));
}

/* --- the result --- */

bool turn_is_worse(enum schedule_state state, enum schedule_state than)
{
	static const unsigned rank[SCHEDULE_STATES] = {
		[SCHEDULE_HOLDING] = 1, [SCHEDULE_INCOMPLETE] = 2, [SCHEDULE_CLOCK] = 3,
		[SCHEDULE_SKIPPED] = 4, [SCHEDULE_STOPPED] = 5,    [SCHEDULE_FAILED] = 6};

	return rank[state] > rank[than];
}

void turn_judge(struct schedule *s, enum schedule_state state)
{
	if (!turn_is_worse(state, s->state))
		return;
	s->state = state;
	text_escape(s->why, sizeof(s->why), last_failure());
}

struct turn_result *turn_add(struct turn_result_list *turns, const char *dir, const struct schedule *s)
{
	return LIST_NEW(ctl_arena(), turns, .schedule = *schedule_describe(dir, s, s->turn_s));
}

/* --- pruning --- */

/* An export has a shared lock on its snapshot until it has noted that as the base of the next. */
static bool prune_one(const struct turn *turn, const char *name)
{
	const struct place *p = turn->p;
	struct taken t;
	bool good = taken_read(p, name, &t), wanted;
	const bool holds = good && turn->s->of_cluster && spare_last_snapshots(p, &t);
	struct text_list unreported = {0};
	const int dir = place_taken(p, name);
	int *fd = mem_new_array(t.n + 1, sizeof(*fd));

	if (holds)
		turn_judge(turn->s, SCHEDULE_HOLDING);
	wanted = t.n == 0;
	for (unsigned i = 0; i < t.n; i++) {
		fd[i] = openat(dir, t.file[i].name, O_RDONLY | OPEN_FILE);
		wanted |= flock(fd[i], LOCK_EX | LOCK_NB) < 0;
	}
	if (good && !wanted)
		good = snapshot_expire(p, &t, holds ? &unreported : turn->deleted, turn->orphans);
	for (unsigned i = 0; i < t.n; i++)
		shut(fd[i]);
	mem_free(fd);
	shut(dir);
	taken_free(&t);
	return good;
}

static bool exists(const struct place *p, const char *name)
{
	const int dir = place_taken(p, name);
	struct names names = {0};
	const bool found = dir >= 0 && (p->file ? faccessat(dir, p->file, F_OK, AT_SYMLINK_NOFOLLOW) == 0
	                                        : names_read(dir, &names) == 0 && names.n > 0);

	names_free(&names);
	shut(dir);
	return found;
}

/* Most turns find nothing to delete, and need not look into every snapshot for that. */
static bool has_surplus(const struct turn *t, const struct names *names)
{
	unsigned n = 0;

	for (unsigned i = 0; i < names->n; i++)
		n += is_of_period(names->entry[i]->d_name, t->s->period);
	return n > t->keep;
}

/* Another machine may have begun the next period by now. */
static void judge_future(const struct turn *t, const struct names *names)
{
	char latest[NAME_BYTES];

	name_at(t->s->period, t->s->turn_s + SCHEDULE_LATE_S, latest);
	for (unsigned i = names->n; i-- > 0;) {
		const char *name = names->entry[i]->d_name;

		if (is_of_period(name, t->s->period) && strcmp(name, latest) > 0) {
			fail("the snapshot %s of %s is dated in the future", name, shown(t->p->given, NULL));
			turn_judge(t->s, SCHEDULE_CLOCK);
			return;
		}
	}
}

/* Names that a wrong clock has put into the future neither count nor go. */
static bool prune(const struct turn *t)
{
	const int dir = place_snapshots(t->p);
	struct names names = {0};
	const int rc = dir < 0 ? dir : names_read(dir, &names);
	bool good = rc == 0 || fail("%s: %s", shown(t->p->dir, SNAPSHOTS_DIR), err_text(rc));

	if (t->s->of_cluster)
		judge_future(t, &names);
	for (unsigned i = has_surplus(t, &names) ? names.n : 0, seen = 0; i-- > 0;) {
		const char *name = names.entry[i]->d_name;

		if (!is_of_period(name, t->s->period) || strcmp(name, t->name) > 0)
			continue;
		if (!exists(t->p, name)) {
			if (seen > 0)
				(void)discard_at(dir, name,
				                 AT_REMOVEDIR); /* if a failed turn has left it empty */
		} else if (++seen > t->keep && !prune_one(t, name)) {
			turn_judge(t->s, SCHEDULE_FAILED);
			good = false;
		}
	}
	names_free(&names);
	shut(dir);
	return good;
}

/* --- taking --- */

static bool has_space(const struct place *p)
{
	struct statvfs fs;

	if (fstatvfs(p->fd, &fs) < 0)
		return true; /* taking the snapshot says more */
	if (fs.f_bavail < fs.f_blocks / FREE_PARTS)
		return fail("less than 10 %% of the space or quota is free (%s of %s)",
		            ctl_size_text(fs.f_bavail * fs.f_frsize), ctl_size_text(fs.f_blocks * fs.f_frsize));
	return fs.f_ffree >= fs.f_files / FREE_PARTS || fail("less than 10 %% of the quota of files is free");
}

/* After --keep was lowered, there may be a surplus that is in the way of the limit of snapshots. */
static bool take(const struct turn *t)
{
	const int rc = snapshot_take(t->p, t->name);
	struct turn first = *t;

	if (rc != REFUSAL(REFUSED_LIMIT))
		return rc == 0;
	first.orphans = NULL;
	return prune(&first) && t->deleted->n > 0 && snapshot_take(t->p, t->name) == 0;
}

/* Schedules of one period share their names. So that of the cluster deletes nothing that another one keeps. */
static void look_around(struct turn *t)
{
	struct schedules own;

	if (!schedules_load(t->p, &own)) {
		turn_judge(t->s, SCHEDULE_FAILED);
		t->keep = KEEP_MAX;
	}
	for (unsigned i = 0; i < own.n; i++) {
		const struct schedule *other = &own.at[i];

		if (other->period != t->s->period || other->each ||
		    (t->p->file && other->file[0] && !schedule_is_for(t->p, other)))
			continue;
		t->keep = MAX(t->keep, MIN(other->keep, KEEP_MAX));
		if (other->file[0] && !t->p->file) {
			fail("%s has its own schedule for every %s, whose snapshots lack the other files",
			     shown(t->p->dir, other->file), schedule_period_word(other->period));
			turn_judge(t->s, SCHEDULE_INCOMPLETE);
		}
	}
	if (!t->p->file && (!covers_all(t->p, false, &own) || !covers_disks_elsewhere(t->p)))
		turn_judge(t->s, SCHEDULE_INCOMPLETE);
	mem_free(own.at);
}

/* The last turn is long ago or still to come. If a clock has jumped, it may return. */
static bool follows_gap(const struct schedule *s, uint64_t now_s)
{
	const enum schedule_state state = schedule_state_at(s, now_s);

	return state == SCHEDULE_STOPPED || (state == SCHEDULE_CLOCK && s->turn_s > now_s);
}

void turn_take(const struct place *p, struct schedule *s, uint64_t now_s, struct turn_result_list *turns)
{
	struct turn_result *result = LIST_NEW(ctl_arena(), turns, 0);
	struct turn t = {p, s, s->keep, .deleted = &result->deleted, .orphans = &result->orphans};
	bool due;

	if (s->of_cluster && follows_gap(s, now_s))
		t.keep = MIN(2 * s->keep, KEEP_MAX);
	s->state = SCHEDULE_OK;
	s->why[0] = '\0';
	s->turn_s = now_s;
	name_at(s->period, now_s, t.name);
	if (s->of_cluster)
		look_around(&t);
	due = !exists(p, t.name);
	if (due && !has_space(p))
		turn_judge(s, SCHEDULE_SKIPPED);
	else if ((due && !take(&t)) || !prune(&t))
		turn_judge(s, SCHEDULE_FAILED);
	if (s->of_cluster && t.orphans->n > 0) {
		const struct export_orphan *first = t.orphans->at[0];

		fail("%s is the last export of %s", first->snapshot, shown(p->dir, first->name));
		turn_judge(s, SCHEDULE_HOLDING);
	}
	result->schedule = *schedule_describe(p->dir, s, s->turn_s);
	if (due && exists(p, t.name))
		FIELD_SET(result, taken, arena_text(ctl_arena(), t.name));
}
