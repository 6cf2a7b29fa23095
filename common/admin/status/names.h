/* The states that the status and other replies tell of, and their names. No other file knows these names.
 * UNKNOWN stands for one of a later release, or for none. */
#pragma once

#include "common/admin/schema.h"
#include "common/topology/hint_list.h"

/* clang-format off */
#define SERVER_KINDS(X) X(SERVER_CORE, "core") X(SERVER_ACCESS, "access") X(SERVER_HINT, "hint")
SCHEMA_NAMES(server_kind, 0, SERVER_KINDS);

#define SERVER_STATES(X) \
	X(SERVER_UP, "up") \
	X(SERVER_LAPSED, "lapsed")     /* its heartbeats are overdue, but its session may come back */ \
	X(SERVER_ENDED, "ended")       /* it has no session */ \
	X(SERVER_BLANK, "blank")       /* its disk has lost what it had */ \
	X(SERVER_DRAINING, "draining") /* it has a session, and its replicas are moving to others */ \
	X(SERVER_DRAINED, "drained")   /* they have moved; it may run or not */ \
	X(SERVER_SILENT, "silent")     /* a hint server that the leader does not hear */
SCHEMA_ENUM(server_state, SERVER_STATE_UNKNOWN, SERVER_STATES);

/* Only `has` tells an unknown goal from the first. */
#define HINT_GOALS(X) X(HINT_GOAL_NO_VOTE, "no-vote") X(HINT_GOAL_VOTE, "vote") X(HINT_GOAL_GONE, "gone")
SCHEMA_NAMES(hint_goal, HINT_GOAL_NO_VOTE, HINT_GOALS);

/* One of a later release counts as an error. So an optional member needs FIELD_SET(). */
#define SEVERITIES(X) \
	X(SEVERITY_NOTICE, "notice") X(SEVERITY_WARNING, "warning") X(SEVERITY_ERROR, "error") \
	X(SEVERITY_CRITICAL, "critical")
enum severity { SEVERITIES(SCHEMA_CONSTANT) };
SCHEMA_NAMES(severity, SEVERITY_ERROR, SEVERITIES);

#define CERT_STATES(X) \
	X(CERT_STATE_NONE, "none") /* the server has never had a certificate */ \
	X(CERT_STATE_PENDING, "pending") X(CERT_STATE_VALID, "valid") X(CERT_STATE_RENEWING, "renewing") \
	X(CERT_STATE_REVOKED, "revoked")
SCHEMA_ENUM(cert_state, CERT_STATE_UNKNOWN, CERT_STATES);

/* Of a file's intent log, and why it waits. */
#define INTENT_STATES(X) \
	X(INTENT_IN_USE, "in-use") X(INTENT_RECOVERABLE, "recoverable") X(INTENT_WAITS, "waits") \
	X(INTENT_TAKEN_OVER, "taken-over")
SCHEMA_ENUM(intent_state, INTENT_UNKNOWN, INTENT_STATES);
#define INTENT_CAUSES(X) \
	X(INTENT_CAUSE_SILENT, "silent") X(INTENT_CAUSE_NEW_DISK, "new-disk") \
	X(INTENT_CAUSE_BAD_PAGE, "bad-page")
SCHEMA_ENUM(intent_cause, INTENT_CAUSE_UNKNOWN, INTENT_CAUSES);

#define DRILL_PHASES(X) \
	X(DRILL_PHASE_PREPARING, "preparing") X(DRILL_PHASE_FAULT, "fault") X(DRILL_PHASE_RECOVERY, "recovery")
SCHEMA_ENUM(drill_phase, DRILL_PHASE_UNKNOWN, DRILL_PHASES);
#define DRILL_RESULTS(X) \
	X(DRILL_RESULT_PASSED, "passed") X(DRILL_RESULT_FAILED, "failed") X(DRILL_RESULT_ABORTED, "aborted") \
	X(DRILL_RESULT_SKIPPED, "skipped")
SCHEMA_ENUM(drill_result, DRILL_RESULT_UNKNOWN, DRILL_RESULTS);

/* What one of two data sites does without the other. */
#define ALONE_POLICIES(X) X(ALONE_POLICY_WAIT, "wait") X(ALONE_POLICY_GO_ON, "go-on")
SCHEMA_ENUM(alone_policy, ALONE_POLICY_UNKNOWN, ALONE_POLICIES);
/* clang-format on */
