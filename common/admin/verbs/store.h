/* A core server's space and scrubs. Each core server answers for itself. */
#pragma once

#include "common/admin/verb.h"

#define CORE_SPACE_FIELDS(X) X(NUMBER, total) X(NUMBER, free) X(NUMBER, granted) X(NUMBER, reserve)
SCHEMA(core_space, CORE_SPACE_FIELDS);
ADMIN_VERB(space, "space", no_fields, core_space);

/* Tells the store's size now and as a large one. With `start` it makes the store large. */
#define GROW_REQUEST_FIELDS(X) X(FLAG, start, DEFAULTED)
SCHEMA(grow_request, GROW_REQUEST_FIELDS);
#define GROW_REPLY_FIELDS(X) \
	X(INLINE(core_space), space) \
	X(NUMBER, total_grown) \
	X(NUMBER, capacity) /* as configured; 0: the whole file system */ \
	X(FLAG, large) /* its format is raised, */ \
	X(FLAG, done) /* ... and the cluster has its new size */
SCHEMA(grow_reply, GROW_REPLY_FIELDS);
ADMIN_VERB(grow, "grow", grow_request, grow_reply, .level = LEVEL_LARGE_STORES);

#define SCRUB_PAGE_FIELDS(X) X(NUMBER, ino) X(NUMBER, block) X(NUMBER, page)
SCHEMA(scrub_page, SCRUB_PAGE_FIELDS);
#define SCRUB_REPLY_FIELDS(X) \
	X(FLAG, running) \
	X(NUMBER, completed_ms, DEFAULTED, DOC("since 1970; 0: never")) \
	X(NUMBER, next_in_s, OPTIONAL, DOC("only if a scrub will begin by itself")) \
	X(FLAG, overdue, DEFAULTED) \
	X(FLAG, stalled, DEFAULTED) \
	X(NUMBER, bytes_scrubbed, DEFAULTED) \
	X(NUMBER, blocks_scrubbed) \
	X(NUMBER, bad_pages_found) \
	X(NUMBER, repaired) \
	X(NUMBER, bad_pages_now) \
	X(LIST(scrub_page), bad, DOC("the first pages that wait for repair"))
SCHEMA(scrub_reply, SCRUB_REPLY_FIELDS);
ADMIN_VERB(scrub, "scrub", no_fields, scrub_reply); /* starts a full pass over the checksums */
ADMIN_VERB(scrub_report, "scrub-report", no_fields, scrub_reply);

#define SCRUB_STOP_FIELDS(X) X(FLAG, stopped) /* false: none was running */
SCHEMA(scrub_stop_reply, SCRUB_STOP_FIELDS);
ADMIN_VERB(scrub_stop, "scrub-stop", no_fields, scrub_stop_reply);
