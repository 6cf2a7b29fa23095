/* Asks the leader whether access servers can still write under a lock. It changes nothing. The answer describes
 * the instant at which the question arrived. */
#pragma once

#include "common/admin/verb.h"

#define FENCED_SERVERS_MAX 256

/* clang-format off */
/* Only the command finds the last two, by asking a server without locks. */
#define FENCE_STATES(X) \
	X(FENCE_LAPSED, "lapsed") X(FENCE_ENDED, "ended") X(FENCE_NO_LOCKS, "no-locks") \
	X(FENCE_HOLDS_LOCKS, "holds-locks") X(FENCE_WRITES, "writes") X(FENCE_SILENT, "silent")
SCHEMA_ENUM(fence_state, FENCE_UNKNOWN, FENCE_STATES);

#define FENCED_REQUEST_FIELDS(X) X(NUMBERS, servers)
SCHEMA(fenced_request, FENCED_REQUEST_FIELDS);
#define FENCED_SERVER_FIELDS(X) X(ID, id) X(ENUM(fence_state), state, DOC("of its session"))
SCHEMA(fenced_server, FENCED_SERVER_FIELDS);
#define FENCED_REPLY_FIELDS(X) X(FLAG, fenced) X(LIST(fenced_server), servers)
SCHEMA(fenced_reply, FENCED_REPLY_FIELDS);
ADMIN_VERB(fenced, "fenced", fenced_request, fenced_reply, .level = LEVEL_FENCED);
/* clang-format on */
