/* Schedules of snapshots. `distcloud snapshot` keeps each in an extended attribute of the directory, and notes
 * every turn there. The catalog only has an index of these directories, so that the leader can tell which
 * schedule has failed or stopped. Rollbacks that have begun are noted in the same way. */
#pragma once

#include "hint-server/catalog/catalog.h"

/* The attribute's name goes on with the period's word, and for a single file with a slash and its name. */
#define SCHEDULE_XATTR "user.distcloud.schedule."
#define SCHEDULE_WHY_BYTES 240
#define SCHEDULE_VALUE_BYTES (SCHEDULE_WHY_BYTES + 80)
#define SCHEDULE_LATE_S 1800 /* beyond its period */

enum schedule_period { SCHEDULE_HOUR, SCHEDULE_DAY, SCHEDULE_PERIODS };
enum schedule_state { SCHEDULE_OK, SCHEDULE_SKIPPED, SCHEDULE_FAILED, SCHEDULE_STOPPED };

struct schedule {
	uint64_t dir; /* its inode: a copy of the directory with all attributes has no schedule */
	enum schedule_period period;
	char file[NAME_BYTES_MAX + 1]; /* "": all files of the directory */
	unsigned keep;
	uint64_t turn_s;              /* since 1970: its last turn, or when it was set */
	enum schedule_state state;    /* of that turn; never SCHEDULE_STOPPED */
	char why[SCHEDULE_WHY_BYTES]; /* escaped */
};

const char *schedule_period_word(enum schedule_period period); /* "hour" */
unsigned schedule_period_seconds(enum schedule_period period);
const char *schedule_state_word(enum schedule_state state);
enum schedule_state schedule_state_at(const struct schedule *s, uint64_t now_s);

bool schedule_name(const struct schedule *s, char out[NAME_BYTES_MAX + 1]); /* false: it is too long */
size_t schedule_value(const struct schedule *s, char out[SCHEDULE_VALUE_BYTES]);
/* False unless this attribute of that directory is a schedule. Any user may have written it. */
bool schedule_parse(uint64_t dir, struct span name, struct span value, struct schedule *out);

/* Calls each() for the schedules of that project; 0: of all. Looks at `most` attributes. */
void catalog_schedules(struct catalog *c, project_t project, unsigned most,
                       void (*each)(void *ctx, const struct schedule *s), void *ctx);

/* The attribute's name goes on with the disk's inode. Its value is the disk's name, without the ending. */
#define ROLLBACK_XATTR "user.distcloud.rollback."
#define ROLLBACK_ENDING ".rollback"

/* The same for those disks that still have the ending. Any user may have written the attribute. */
void catalog_rollbacks(struct catalog *c, project_t project, unsigned most,
                       void (*each)(void *ctx, uint64_t dir, const char *file, uint64_t ino), void *ctx);
