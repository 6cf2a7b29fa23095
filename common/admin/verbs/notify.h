/* The verb of notifications: their settings, and what the voters' machines have sent. */
#pragma once

#include "common/admin/verb.h"

/* clang-format off */
#define NOTIFY_STEPS(X) X(NOTIFY_STEP_SET, "set") X(NOTIFY_STEP_TEST, "test") X(NOTIFY_STEP_REPORT, "report")
SCHEMA_ENUM(notify_step, NOTIFY_STEP_NONE, NOTIFY_STEPS);

/* Without a step it only asks. A step has to be repeated if it is refused as MOVED. */
#define NOTIFY_ORDER_FIELDS(X) \
	X(ENUM(notify_step), step, OPTIONAL, STRICT) \
	X(TEXTS, mail, OPTIONAL, STRICT) X(SIGNED, after_s, OPTIONAL, STRICT) /* to set */ \
	X(SIGNED, id, OPTIONAL) /* of the test, or of the hint server whose machine reports */ \
	X(TEXT, failure, OPTIONAL) X(TEXTS, told, OPTIONAL) /* the marks of the events that it has mailed */
SCHEMA(notify_order, NOTIFY_ORDER_FIELDS);

#define NOTIFY_VOTER_FIELDS(X) \
	X(ID, id) X(FLAG, heard) X(TEXT, host) X(TEXT, failure) \
	X(SIGNED, age_ms, OPTIONAL, DOC("of its last report, if it has made one"))
SCHEMA(notify_voter, NOTIFY_VOTER_FIELDS);

#define NOTIFY_SETTINGS_FIELDS(X) \
	X(TEXTS, mail, DOC("the addresses")) X(SIGNED, after_s) X(LIST(notify_voter), voters) \
	X(MAP(named_number), told, INTERNAL) /* the marks of mailed events, with their ages in ms */ \
	X(SIGNED, test, OPTIONAL, INTERNAL)  /* the id of a recent one */
SCHEMA(notify_settings, NOTIFY_SETTINGS_FIELDS);
ADMIN_VERB(notify, "notify", notify_order, notify_settings, .level = LEVEL_NOTIFY);
