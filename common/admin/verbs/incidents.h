/* The monitor's journal of stalls and outages. Every hint server answers, also without a leader. */
#pragma once

#include "common/admin/verb.h"

#define LOSS_VERDICTS(X) X(LOSS_UNKNOWN, "unknown") X(LOSS_NONE, "no") X(LOSS_SOME, "perhaps")
enum loss_verdict { LOSS_VERDICTS(SCHEMA_CONSTANT) }; /* the journal stores these numbers */
SCHEMA_NAMES(loss_verdict, LOSS_UNKNOWN, LOSS_VERDICTS);

#define INCIDENT_ROW_FIELDS(X) \
	X(SIGNED, began_ms, DOC("since 1970")) \
	X(SIGNED, ended_ms, NULLABLE, DOC("null while it goes on")) \
	X(TEXT, text) X(ENUM(loss_verdict), lost) X(ID, seen_by) X(TEXTS, sites) X(TEXTS, files)
SCHEMA(incident_row, INCIDENT_ROW_FIELDS);

/* Lists those that ended at `since_ms` or later and began before `before_ms`, the newest first. */
#define INCIDENTS_REQUEST_FIELDS(X) X(SIGNED, since_ms, DEFAULTED) X(SIGNED, before_ms, OPTIONAL)
SCHEMA(incidents_request, INCIDENTS_REQUEST_FIELDS);
#define INCIDENTS_REPLY_FIELDS(X) \
	X(ID, server) \
	X(FLAG, led) /* it hears a leader */ \
	X(FLAG, more) /* there are older ones */ \
	X(LIST(incident_row), incidents)
SCHEMA(incidents_reply, INCIDENTS_REPLY_FIELDS);
ADMIN_VERB(incidents, "incidents", incidents_request, incidents_reply, .level = LEVEL_REPORTS,
           .for_members = true);
