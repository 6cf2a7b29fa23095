/* The verbs of local durability: its setting, its groups with their intent logs, and a takeover. */
#pragma once

#include "common/admin/status/names.h"
#include "common/admin/verb.h"

/* clang-format off */
#define DURABILITIES(X) X(DURABILITY_DEFAULT, "default") X(DURABILITY_LOCAL, "local")
SCHEMA_ENUM(durability, DURABILITY_UNKNOWN, DURABILITIES);

#define LAST_TAKEOVER_FIELDS(X) \
	X(NUMBER, index) X(NUMBER, time_ms) X(TEXT, home) X(NUMBER, files) X(NUMBER, bound_ms) X(FLAG, timed)
SCHEMA(last_takeover, LAST_TAKEOVER_FIELDS);

#define GROUP_SETTING_FIELDS(X) \
	X(PATH, path) X(NUMBER, ino) X(ENUM(durability), durability) X(NUMBER, lag_ms) \
	X(NUMBER, bound_ms, DOC("what a takeover would give up at most")) \
	X(NUMBER, takeover_s, DOC("0: manual")) \
	X(OBJECT(last_takeover), last_takeover, OPTIONAL, DOC("if there was one"))
SCHEMA(group_setting, GROUP_SETTING_FIELDS);

/* The leader names the writer, and the command adds what that one says. */
#define WRITER_REPORT_FIELDS(X) \
	X(ID, id, JSON_KEY("writer"), OPTIONAL, DOC("if it is in use")) X(NUMBER, behind_ms, OPTIONAL) \
	X(TEXT, obstacle, OPTIONAL, DOC("what last kept a flush from the log"))
SCHEMA(writer_report, WRITER_REPORT_FIELDS);

#define LOGGED_FILE_FIELDS(X) \
	X(PATH, path) X(NUMBER, ino) X(TEXT, home) X(ENUM(intent_state), state) X(NUMBERS, servers) \
	X(INLINE(writer_report), writer) \
	X(ENUM(intent_cause), cause, OPTIONAL, DOC("if it waits")) X(NUMBER, silent_ms, OPTIONAL)
SCHEMA(logged_file, LOGGED_FILE_FIELDS);

#define UNLOGGED_FILE_FIELDS(X) X(PATH, path) X(NUMBER, ino) X(INLINE(writer_report), writer)
SCHEMA(unlogged_file, UNLOGGED_FILE_FIELDS);

/* The group in replies about one file. */
#define FILE_GROUP_FIELDS(X) \
	X(INLINE(group_setting), setting) X(OBJECT(logged_file), log, OPTIONAL, DOC("the file's intent log"))
SCHEMA(file_group, FILE_GROUP_FIELDS);

#define DURABILITY_GROUP_FIELDS(X) \
	X(INLINE(group_setting), setting) \
	X(NUMBER, logs) X(NUMBER, waiting, DOC("how many of the logs")) X(NUMBER, behind_ms) \
	X(LIST(logged_file), files, DOC("the first 32 that have a log, and up to 32 that wait")) \
	/* The command adds these. */ \
	X(LIST(unlogged_file), unlogged, OPTIONAL, DOC("files that are flushed without a log")) \
	X(ID, unheard, OPTIONAL, DOC("a writer that does not reply")) \
	X(LOCAL(uint64_t), writers_behind_ms)
SCHEMA(durability_group, DURABILITY_GROUP_FIELDS);

/* Lists the group of the path and those below it, or all. A reply's `next` is the next request's `after`. */
#define GROUPS_REQUEST_FIELDS(X) X(EXACT_PATH, path, OPTIONAL, STRICT) X(NUMBER, after, OPTIONAL)
SCHEMA(groups_request, GROUPS_REQUEST_FIELDS);
#define GROUPS_REPLY_FIELDS(X) X(LIST(durability_group), groups) X(NUMBER, next, OPTIONAL, INTERNAL)
SCHEMA(groups_reply, GROUPS_REPLY_FIELDS);
ADMIN_VERB(durability_show, "durability-show", groups_request, groups_reply, .level = LEVEL_LOCAL,
           .for_members = true);

#define WRITTEN_FILE_FIELDS(X) X(PATH, path) X(NUMBER, ino) X(ID, writer) X(TEXT, site) X(FLAG, has_replica)
SCHEMA(written_file, WRITTEN_FILE_FIELDS);

#define DURABILITY_STAKES_FIELDS(X) \
	X(TEXTS, one_machine) /* sites that may store it, on only one machine */ \
	X(TEXTS, no_replica)  /* sites that may not store it, but write */ \
	X(NUMBER, data_sites) X(FLAG, goes_on) \
	X(LIST(written_file), written) /* some of its files that have a writer now */
SCHEMA(durability_stakes, DURABILITY_STAKES_FIELDS);

/* A time that is left out keeps its value. Without `confirm` nothing changes, and the reply has the stakes. */
#define DURABILITY_REQUEST_FIELDS(X) \
	X(FLAG, local, DEFAULTED) X(NUMBER, lag_ms, OPTIONAL) X(NUMBER, takeover_s, OPTIONAL) \
	X(EXACT_PATH, path, OPTIONAL) X(FLAG, confirm, OPTIONAL)
SCHEMA(durability_request, DURABILITY_REQUEST_FIELDS);
#define DURABILITY_REPLY_FIELDS(X) \
	X(NUMBER, ino) X(ENUM(durability), durability) X(NUMBER, lag_ms) \
	X(NUMBER, takeover_s, DOC("0: manual")) X(FLAG, directory) X(FLAG, changed) \
	X(INLINE(durability_stakes), stakes, OPTIONAL, INTERNAL)
SCHEMA(durability_reply, DURABILITY_REPLY_FIELDS);
ADMIN_VERB(durability_set, "durability-set", durability_request, durability_reply, .level = LEVEL_LOCAL,
           .for_members = true);

/* `ino` is the group, and `after` the index of its last takeover, so that a repeated order does nothing. The
 * reply has only `again` while the writer's session is being ended. */
#define TAKEOVER_REQUEST_FIELDS(X) X(NUMBER, ino) X(NUMBER, after)
SCHEMA(takeover_request, TAKEOVER_REQUEST_FIELDS);
#define TAKEOVER_REPLY_FIELDS(X) X(NUMBER, files, OPTIONAL) X(FLAG, again, OPTIONAL)
SCHEMA(takeover_reply, TAKEOVER_REPLY_FIELDS);
ADMIN_VERB(durability_takeover, "durability-takeover", takeover_request, takeover_reply, .level = LEVEL_LOCAL,
           .for_members = true);

#define FLUSH_OBSTACLES(X) \
	X(OBSTACLE_NO_REPLICA, "no-replica") X(OBSTACLE_NOT_NEEDED, "not-needed") \
	X(OBSTACLE_HOME_STALE, "home-stale") X(OBSTACLE_NO_SPACE, "no-space") X(OBSTACLE_TOO_MANY, "too-many") \
	X(OBSTACLE_GROWS, "grows") X(OBSTACLE_BULK, "bulk") X(OBSTACLE_OTHER_FILE, "other-file") \
	X(OBSTACLE_SLOW_LINK, "slow-link")
SCHEMA_ENUM(flush_obstacle, OBSTACLE_UNKNOWN, FLUSH_OBSTACLES);

/* An access server lists the files with local durability that it writes. */
#define LOCAL_FILE_FIELDS(X) \
	X(PATH, path) /* "" if none is cached */ \
	X(FLAG, confirms) /* by its log */ \
	X(NUMBER, ino) X(NUMBER, group) X(NUMBER, behind_ms) \
	X(ENUM(flush_obstacle), obstacle) /* what last kept a flush from the log, or "" */
SCHEMA(local_file, LOCAL_FILE_FIELDS);
#define LOCAL_FILES_FIELDS(X) X(LIST(local_file), files)
SCHEMA(local_files, LOCAL_FILES_FIELDS);
ADMIN_VERB(local_files, "local-files", no_fields, local_files, .for_members = true);
/* clang-format on */
