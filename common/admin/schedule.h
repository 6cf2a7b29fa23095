/* Schedules of snapshots. `distcloud snapshot` keeps each in an extended attribute of the directory, and notes
 * every turn there. The catalog only has an index of these directories, so that the leader can tell which
 * schedule has failed or stopped. Rollbacks that have begun are noted in the same way.
 *
 * A schedule of the cluster is one that only root can write, and that every machine runs. Its last turn is in a
 * second attribute, so that no turn undoes a change. The others are local: some machine's timer runs them. */
#pragma once

#include "common/base/types.h"

/* The attribute's name goes on with the period's word, and for a single file with a slash and its name. */
#define SCHEDULE_XATTR "user.distcloud.schedule."
#define SCHEDULE_CLUSTER_XATTR "trusted.distcloud.schedule." /* "each-" may come before the period */
#define SCHEDULE_TURN_XATTR "trusted.distcloud.turn."        /* goes on like that one, with the same value */
#define SCHEDULE_WHY_BYTES 240
#define SCHEDULE_VALUE_BYTES (SCHEDULE_WHY_BYTES + 80)
#define SCHEDULE_LATE_S 1800 /* beyond its period, or beyond SCHEDULE_TURN_S */
#define SCHEDULE_TURN_S 3600 /* one of the cluster has a turn in every hour, whatever its period */
#define SCHEDULE_AHEAD_S 600 /* a clock that differs by more is wrong */

enum schedule_period { SCHEDULE_HOUR, SCHEDULE_DAY, SCHEDULE_WEEK, SCHEDULE_PERIODS };
enum schedule_state { /* the numbers are stored */
	              SCHEDULE_OK,
	              SCHEDULE_SKIPPED,
	              SCHEDULE_FAILED,
	              SCHEDULE_STOPPED,
	              SCHEDULE_CLOCK,      /* a turn or a snapshot is dated in the future */
	              SCHEDULE_INCOMPLETE, /* it leaves out what may be a disk */
	              SCHEDULE_HOLDING,    /* it spares the last snapshot of a disk that is gone */
	              SCHEDULE_STATES
};

struct schedule {
	uint64_t dir; /* its inode: a copy of the directory with all attributes has no schedule */
	enum schedule_period period;
	char file[NAME_BYTES_MAX + 1]; /* "": all files of the directory */
	bool of_cluster;
	bool each;    /* it is for the guests in the directory, and not for its files */
	bool has_run; /* false: it is the cluster's, and has had no turn since it was set */
	unsigned keep;
	uint64_t turn_s;              /* since 1970: its last turn, or when it was set */
	enum schedule_state state;    /* of that turn; never SCHEDULE_STOPPED */
	char why[SCHEDULE_WHY_BYTES]; /* escaped */
};

const char *schedule_period_word(enum schedule_period period); /* "hour" */
unsigned schedule_period_seconds(enum schedule_period period);
const char *schedule_state_word(enum schedule_state state);
enum schedule_state schedule_state_at(const struct schedule *s, uint64_t now_s);
const char *schedule_why_at(const struct schedule *s, uint64_t now_s);

bool schedule_name(const struct schedule *s, char out[NAME_BYTES_MAX + 1]); /* false: it is too long */
bool schedule_turn_name(const struct schedule *s, char out[NAME_BYTES_MAX + 1]); /* of one of the cluster */
size_t schedule_value(const struct schedule *s, char out[SCHEDULE_VALUE_BYTES]);
/* False unless this attribute of that directory is a schedule. Any user may have written it. */
bool schedule_parse(uint64_t dir, struct span name, struct span value, struct schedule *out);
void schedule_add_turn(struct schedule *s, struct span value); /* that of its second attribute */

/* The attribute's name goes on with the disk's inode. Its value is the disk's name, without the ending. */
#define ROLLBACK_XATTR "user.distcloud.rollback."
#define ROLLBACK_ENDING ".rollback"
