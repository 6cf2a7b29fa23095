/* The verbs of drills, and their state in the catalog. cli/drills/README.md has the steps of a drill. Times are
 * those of the leader's wall clock. Leaders store what a command gives them, so any key may be missing. */
#pragma once

#include "common/admin/status/names.h"
#include "common/admin/verb.h"

/* clang-format off */
#define DRILL_SETTINGS_FIELDS(X) \
	X(TEXT, fault, DEFAULTED) X(NUMBER, length_ms, DEFAULTED) X(NUMBER, stall_limit_ms, DEFAULTED) \
	X(TEXT, site, OPTIONAL) X(NUMBER, server, OPTIONAL)
SCHEMA(drill_settings, DRILL_SETTINGS_FIELDS);

#define DRILL_SCHEDULE_FIELDS(X) \
	X(TEXT, at, DEFAULTED) X(NUMBER, period_s, DEFAULTED) X(TEXT, host, DEFAULTED) \
	X(NUMBER, access, DEFAULTED, DOC("the access server of the timer's machine")) \
	X(OBJECT(drill_settings), settings, DEFAULTED) \
	X(NUMBER, turn_ms, OPTIONAL, DOC("when it was set, or ran last"))
SCHEMA(drill_schedule, DRILL_SCHEDULE_FIELDS);

#define DRILL_OUTLINE_FIELDS(X) \
	X(TEXT, what, DEFAULTED) X(TEXT, host, DEFAULTED) X(NUMBERS, targets, OPTIONAL) \
	X(TEXT, fault, OPTIONAL) X(FLAG, scheduled, OPTIONAL) \
	X(NUMBER, length_ms, OPTIONAL, DOC("this and the next are in no report of a command that has died")) \
	X(NUMBER, stall_limit_ms, OPTIONAL)
SCHEMA(drill_outline, DRILL_OUTLINE_FIELDS);

#define RUNNING_DRILL_FIELDS(X) \
	X(FLAG, by_hand, OPTIONAL) X(INLINE(drill_outline), outline) X(NUMBER, id, OPTIONAL) \
	X(NUMBER, began_ms, OPTIONAL) X(NUMBER, until_ms, OPTIONAL, DOC("the end of its lease")) \
	X(ENUM(drill_phase), phase, OPTIONAL) X(NUMBERS, ready, OPTIONAL) \
	X(NUMBER, fault_ms, OPTIONAL, DOC("when its fault began")) X(TEXT, why, OPTIONAL, DOC("it ends early"))
SCHEMA(running_drill, RUNNING_DRILL_FIELDS);

#define DRILL_DATA(X) \
	X(DRILL_DATA_INTACT, "intact") X(DRILL_DATA_WRONG, "wrong") X(DRILL_DATA_UNCHECKED, "unchecked")
SCHEMA_ENUM(drill_data, DRILL_DATA_UNKNOWN, DRILL_DATA);

#define DRILL_REPORT_FIELDS(X) \
	X(INLINE(drill_outline), outline) \
	X(NUMBER, stall_ms, OPTIONAL) X(TEXT, stalled, OPTIONAL) \
	X(NUMBER, fault_ms, OPTIONAL, DOC("after a fault, as are stall_ms, stalled, writes and data")) \
	X(NUMBER, recovery_ms, OPTIONAL, DOC("after a recovery, as is whole_replicas")) \
	X(NUMBER, whole_replicas, OPTIONAL) X(NUMBER, writes, OPTIONAL) X(ENUM(drill_data), data, OPTIONAL) \
	X(TEXT, kept, OPTIONAL, DOC("its file, if the data is wrong")) \
	X(ENUM(drill_result), result, DEFAULTED) X(TEXT, why, DEFAULTED) \
	X(NUMBER, id, OPTIONAL) X(NUMBER, time_ms, OPTIONAL) \
	X(FLAG, dismissed, OPTIONAL, DOC("it needs no warning any more"))
SCHEMA(drill_report, DRILL_REPORT_FIELDS);

#define DRILL_STATE_FIELDS(X) \
	X(OBJECT(drill_schedule), schedule, OPTIONAL) X(OBJECT(running_drill), running, OPTIONAL) \
	X(OBJECT(drill_report), last, OPTIONAL) X(OBJECT(drill_report), passed, OPTIONAL) \
	X(OBJECT(drill_report), failed, OPTIONAL, DOC("until a drill passes")) \
	X(FLAG, again, OPTIONAL, INTERNAL) /* in a reply: repeat the step, as after a refusal as MOVED */
SCHEMA(drill_state, DRILL_STATE_FIELDS);

#define DRILL_STEPS(X) \
	X(DRILL_STEP_SCHEDULE, "schedule") X(DRILL_STEP_UNSCHEDULE, "unschedule") X(DRILL_STEP_BEGIN, "begin") \
	X(DRILL_STEP_NOTE, "note") X(DRILL_STEP_END, "end")
SCHEMA_ENUM(drill_step, DRILL_STEP_NONE, DRILL_STEPS);

/* Without a step it only asks for the state. */
#define DRILL_ORDER_FIELDS(X) \
	X(ENUM(drill_step), step, OPTIONAL, STRICT) X(NUMBER, id, DEFAULTED) \
	X(OBJECT(drill_schedule), schedule, OPTIONAL) \
	X(OBJECT(running_drill), drill, OPTIONAL) /* to begin */ \
	X(OBJECT(drill_report), report, OPTIONAL) /* at the end; the rest is for notes */ \
	X(FLAG, renew, OPTIONAL) X(NUMBERS, ready, OPTIONAL) X(ENUM(drill_phase), phase, OPTIONAL) \
	X(TEXT, why, OPTIONAL)
SCHEMA(drill_order, DRILL_ORDER_FIELDS);
ADMIN_VERB(drill, "drill", drill_order, drill_state, .level = LEVEL_DRILLS);

#define DRILL_HISTORY_FIELDS(X) X(LIST(drill_report), reports)
SCHEMA(drill_history, DRILL_HISTORY_FIELDS);
ADMIN_VERB(drill_reports, "drill-reports", no_fields, drill_history, .level = LEVEL_DRILLS);
ADMIN_VERB(drill_wake, "drill-wake", no_fields, no_fields, .level = LEVEL_DRILLS);
