/* The other end of `distcloud check --network`. Each server answers for itself. */
#pragma once

#include "common/admin/verb.h"

/* An echo with `want` bytes of padding, the server's clock, and what TCP knows of this connection. */
#define PROBE_REQUEST_FIELDS(X) X(NUMBER, want, DEFAULTED) X(TEXT, pad, DEFAULTED)
SCHEMA(probe_request, PROBE_REQUEST_FIELDS);
#define PROBE_REPLY_FIELDS(X) \
	X(NUMBER, wall_us) \
	X(NUMBER, packets) \
	X(NUMBER, lost) \
	X(NUMBER, packet_bytes) \
	X(TEXT, congestion, DEFAULTED) \
	X(NUMBER, send_buffer, DEFAULTED) \
	X(NUMBER, receive_buffer, DEFAULTED) \
	X(TEXT, pad)
SCHEMA(probe_reply, PROBE_REPLY_FIELDS);
ADMIN_VERB(probe, "probe", probe_request, probe_reply, .level = LEVEL_PROBES);

/* Jobs block, so the command repeats its request, with the same ticket, until the job is done. */
#define PROBE_JOB_FIELDS(X) X(NUMBER, ticket, DEFAULTED) X(TEXT, addr, OPTIONAL) X(FLAG, say, OPTIONAL)
SCHEMA(probe_job, PROBE_JOB_FIELDS);
#define PROBE_RESULT_FIELDS(X) \
	X(FLAG, done) X(NUMBER, error, OPTIONAL, JSON_KEY("errno")) X(NUMBER, sync_us, OPTIONAL)
SCHEMA(probe_result, PROBE_RESULT_FIELDS);
/* Connects to `addr`, and with `say` sends the ticket there. */
ADMIN_VERB(reach, "reach", probe_job, probe_result, .level = LEVEL_PROBES);
ADMIN_VERB(sync_time, "sync-time", probe_job, probe_result, .level = LEVEL_PROBES); /* of its own disk */
