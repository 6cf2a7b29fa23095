/* The results that several commands of this folder print. They live in ctl_arena(). */
#pragma once

#include "common/admin/status/snapshots.h"

#define SNAPSHOT_FILE_INFO_FIELDS(X) \
	X(PATH, name) \
	X(PATH, path) \
	X(NUMBER, size) \
	X(NUMBER, time_ms) \
	X(FLAG, damaged) \
	X(FLAG, export_base) \
	X(LOCAL(const char *), snapshot)
SCHEMA(snapshot_file_info, SNAPSHOT_FILE_INFO_FIELDS);

#define SNAPSHOT_INFO_FIELDS(X) \
	X(PATH, name) \
	X(NUMBER, time_ms) \
	X(FLAG, scheduled) \
	X(LIST(snapshot_file_info), files)
SCHEMA(snapshot_info, SNAPSHOT_INFO_FIELDS);

#define EXPORT_ORPHAN_FIELDS(X) X(TEXT, snapshot) X(PATH, name)
SCHEMA(export_orphan, EXPORT_ORPHAN_FIELDS);
#define ORPHANS_DOC DOC("the last exports of files that are gone, which schedules spare")

#define SCHEDULE_INFO_FIELDS(X) \
	X(PATH, path) \
	X(ENUM(schedule_period), every) \
	X(NUMBER, keep) \
	X(ENUM(schedule_state), state) \
	X(TEXT, why) \
	X(NUMBER, time_ms, DOC("of its last turn")) \
	X(FLAG, cluster, DOC("it belongs to the cluster")) \
	X(FLAG, each, DOC("it is for each guest in that path"))
SCHEMA(schedule_info, SCHEDULE_INFO_FIELDS);

#define SCHEDULE_LISTING_FIELDS(X) X(LIST(schedule_info), schedules, BARE)
SCHEMA(schedule_listing, SCHEDULE_LISTING_FIELDS);

#define TURN_RESULT_FIELDS(X) \
	X(INLINE(schedule_info), schedule) \
	X(TEXT, taken, NULLABLE, DOC("the name of the new snapshot")) \
	X(TEXTS, deleted, DOC("names of snapshots")) \
	X(LIST(export_orphan), orphans, ORPHANS_DOC)
SCHEMA(turn_result, TURN_RESULT_FIELDS);

#define TURN_REPORT_FIELDS(X) \
	X(LIST(turn_result), turns, BARE, \
	  DOC("a schedule for each guest has one entry for itself, and then one with the path of each guest"))
SCHEMA(turn_report, TURN_REPORT_FIELDS);
