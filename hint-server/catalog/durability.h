/* Local durability as the catalog keeps it: the groups, and the intent logs of their files. Getters only. */
#pragma once

#include "common/admin/limits.h"
#include "hint-server/catalog/catalog.h"

#define GROUP_LOGS_MAX 1024 /* files of a group that have a log at a time; the others flush as usual */

/* A file or directory that has the setting, had it and still has logs, or has had a takeover.
 * lag_ms 0: it has the default. takeover_s 0: only the operator takes over. taken_*: its last takeover, if
 * taken_index is not 0: the log entry, its time, the home, how many files it had, the first three of them,
 * whether it was timed, and its bound. bound_ms: the largest lag that one of its logs may have had. */
#define GROUP_RECORD(X) \
	X(u64, ino) X(u32, lag_ms) X(u32, takeover_s) X(u64, taken_index) X(u64, taken_wall) \
	X(u16, taken_site) X(u32, taken_files) X(u64, taken_ino0) X(u64, taken_ino1) X(u64, taken_ino2) \
	X(u8, taken_timed) X(u32, taken_bound_ms) X(u32, bound_ms)

/* A file whose recovery has to read BLOCK_LOG. epoch: in which that was listed. home: the slots that confirm by
 * it, all in `site`, one of which a recovery needs; 0 after a takeover. */
#define LOG_RECORD(X) X(u64, ino) X(u64, group) X(u64, epoch) X(u16, site) X(u8, home)

#define X(kind, name) FIELD_##kind(name)
struct catalog_group {
	GROUP_RECORD(X)
};
struct catalog_log {
	LOG_RECORD(X)
};
#undef X

uint32_t catalog_settings(const struct catalog *c); /* rises with each op_durability; 0: there was none */
bool catalog_group(struct catalog *c, uint64_t ino, struct catalog_group *out); /* the inode's own record */
bool catalog_group_next(struct catalog *c, uint64_t after, struct catalog_group *out);
/* The nearest one from the inode upwards that has the setting, or still has logs. A file lies where it got its
 * last name, and a project's files are in no group above the project. */
bool catalog_group_of(struct catalog *c, uint64_t ino, struct catalog_group *out);
bool catalog_log(struct catalog *c, uint64_t ino, struct catalog_log *out);
bool catalog_log_next(struct catalog *c, uint64_t group, uint64_t after, struct catalog_log *out);
bool catalog_any_log_next(struct catalog *c, uint64_t after, struct catalog_log *out); /* of all groups */
