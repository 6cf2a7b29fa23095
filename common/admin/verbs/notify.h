/* The verb of notifications: their settings, and what the voters' machines have sent. */
#pragma once

#include "common/admin/verb.h"

#define NOTIFY_REMIND_DEFAULT_S 86400
#define NOTIFY_REMIND_MAX_S (7 * 86400)
#define NOTIFY_NO_REMINDERS "there are no reminders until the upgrade is finished: see distcloud upgrade"

/* clang-format off */
#define NOTIFY_STEPS(X) X(NOTIFY_STEP_SET, "set") X(NOTIFY_STEP_TEST, "test") X(NOTIFY_STEP_REPORT, "report")
SCHEMA_ENUM(notify_step, NOTIFY_STEP_NONE, NOTIFY_STEPS);

/* Without a step it only asks. A step has to be repeated if it is refused as MOVED. */
#define NOTIFY_ORDER_FIELDS(X) \
	X(ENUM(notify_step), step, OPTIONAL, STRICT) \
	X(TEXTS, mail, OPTIONAL, STRICT) X(SIGNED, after_s, OPTIONAL, STRICT) /* to set */ \
	X(SIGNED, remind_s, OPTIONAL, STRICT) /* likewise; 0: off */ \
	X(SIGNED, id, OPTIONAL) /* of the test, or of the hint server whose machine reports */ \
	X(TEXT, failure, OPTIONAL) X(TEXTS, told, OPTIONAL) /* the marks of the events that it has mailed */
SCHEMA(notify_order, NOTIFY_ORDER_FIELDS);

#define NOTIFY_VOTER_FIELDS(X) \
	X(ID, id) X(FLAG, heard) X(TEXT, host) X(TEXT, failure) \
	X(SIGNED, age_ms, OPTIONAL, DOC("of its last report, if it has made one"))
SCHEMA(notify_voter, NOTIFY_VOTER_FIELDS);

#define NOTIFY_SETTINGS_FIELDS(X) \
	X(TEXTS, mail, DOC("the addresses")) X(SIGNED, after_s) X(LIST(notify_voter), voters) \
	X(SIGNED, remind_s, OPTIONAL, \
	  DOC("between mails of an open error, from level 29 on; 0 if that is off")) \
	X(MAP(named_number), told, INTERNAL) /* the marks of mailed events, with their ages in ms */ \
	X(SIGNED, test, OPTIONAL, INTERNAL)  /* the id of a recent one */
SCHEMA(notify_settings, NOTIFY_SETTINGS_FIELDS);
ADMIN_VERB(notify, "notify", notify_order, notify_settings, .level = LEVEL_NOTIFY);
