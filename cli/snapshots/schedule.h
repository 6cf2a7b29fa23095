/* Schedules (hint-server/catalog/schedules.h), for the files that set, list and run them.
 *
 * A snapshot is named after its period, so a turn that finds it there takes none. That is all that machines
 * need to share a schedule: there is no lock that a dead one, or a user, could keep.
 *
 * Root runs the cluster's schedules in directories of users and of projects' members. So it works through
 * descriptors, follows no link, and does nothing there that their owners could not do themselves. */
#pragma once

#include "cli/snapshots/private.h"

#define KEEP_MAX 250u /* below the limit of a file's snapshots, which each period's turn exceeds by one */
#define SCHEDULES_TIMER "distcloud-schedules.timer"

/* --- schedule_store.c --- */

struct schedules {
	struct schedule *at; /* mem_free() it */
	unsigned n;
};

/* A schedule that the leader has named. */
struct found {
	struct schedule s;
	char *path; /* of its directory, below the one that was asked; "": that one */
};

struct founds {
	struct found *at;
	unsigned n;
	uint64_t now_s; /* by the cluster's clock */
};

/* All of the directory, also those of its single files. Only root sees those of the cluster. */
bool schedules_load(const struct place *p, struct schedules *out);
/* The one of that kind which has the period and the files of `s`; NULL: there is none. */
const struct schedule *schedules_same(const struct schedules *all, const struct schedule *s, bool of_cluster);
bool schedule_is_for(const struct place *p, const struct schedule *s);
bool schedule_store(const struct place *p, const struct schedule *s); /* a new one, or new settings */
bool schedule_note_turn(const struct place *p, const struct schedule *s);
bool schedule_remove(const struct place *p, const struct schedule *s);
struct schedule_info *schedule_describe(const char *dir, const struct schedule *s, uint64_t now_s);

uint64_t machine_time_s(void);
MUST_CHECK int cluster_time_s(int dir, uint64_t *out);
bool is_too_early(int rc); /* that has failed since the upgrade from 0.3.0 is not finished */
/* Adds those in and below `dir`, but at most `most` of each project. For root. founds_free() it in any case. */
MUST_CHECK int schedules_find(int dir, bool of_cluster, unsigned most, struct founds *out);
void founds_free(struct founds *all);

/* --- turn.c --- */

/* One turn in one directory, or for one file. `s` gets its result, which is not stored. */
void turn_take(const struct place *p, struct schedule *s, uint64_t now_s, struct turn_result_list *turns);
/* Gives it that state, for the reason that fail() has just printed, unless it has a worse one. */
void turn_judge(struct schedule *s, enum schedule_state state);
bool turn_is_worse(enum schedule_state state, enum schedule_state than);
struct turn_result *turn_add(struct turn_result_list *turns, const char *dir, const struct schedule *s);

/* --- left_out.c --- */

/* False, after naming each, if a schedule misses something in `p` that may be a disk. `own`: those of `p`. */
bool covers_all(const struct place *p, bool each, const struct schedules *own);
/* False, after naming each, if the guest has a disk in another directory for which there is no schedule. */
bool covers_disks_elsewhere(const struct place *guest);

/* --- last_snapshots.c --- */

/* Takes out of `t`, and names, the files that are all that is left of a disk. True if there was one. */
bool spare_last_snapshots(const struct place *p, struct taken *t);

/* --- rounds.c: the cluster's schedules. These append to `turns` --- */

/* A turn, in each guest if so; and its note. */
void round_run(const struct place *p, const struct schedule *s, struct turn_result_list *turns);
void rounds_run_due(struct turn_result_list *turns); /* on all mounts */
