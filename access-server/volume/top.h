/* Calls among the files at the top of the volume: entry points, dispatch and the step of a file. */
#pragma once

#include "access-server/volume/state.h"

#define COOKIE_FRONTS                                                                                          \
	((uint64_t)1 << 62) /* set in the cookies of invalidations that front_notify.c asked for */

/* An entry point begins with vol_enter(), which reads the clock and drops expired shared leases. It ends with
 * vol_step(), which runs the step of each file that was woken meanwhile. */
void vol_enter(struct volume *v);
void vol_step(struct volume *v);
void vol_shared_void(struct volume *v); /* all shared leases are over */

/* --- file.c --- */
void file_destroy(struct file *f); /* frees it with everything it has; no request may wait for it */
void reap(struct volume *v);       /* frees the files that file_put_if_unused() named */

/* --- deliver.c --- */
void deliver(struct volume *v); /* calls done() of the completed requests that may be answered now */
bool more_to_deliver(struct volume *v);

/* --- front_notify.c --- */
/* For a completed request. True if other front ends have to drop something first: it is delivered after
 * that. */
bool fronts_must_hear(struct volume *v, struct vol_req *req);
void fronts_answered(struct volume *v, uint64_t cookie); /* cookie has COOKIE_FRONTS */
void fronts_fini(struct volume *v);

/* --- inherit.c: only for a successor --- */

bool inherit_claims(struct volume *v, struct vol_req *req); /* a resubmitted one; true: it is under way */
bool inherit_takes(struct volume *v, struct vol_req *req);  /* true: it waits, or is answered from its result */
/* For a request that has to wait for something else. True: it waits at the gate of local durability instead,
 * where it fails with what it builds on, also for a successor (trap L9). */
bool inherit_gates_first(struct volume *v, struct vol_req *req);
void inherit_tick(struct volume *v);
bool inherit_defers_recall(struct volume *v, uint64_t ino, unsigned what);
bool inherit_defers_orphans(struct volume *v);
void inherit_fini(struct volume *v);

/* --- unwritten.c --- */
/* For a request that came after vol_end_changes(). */
bool unwritten_too_late(const struct volume *v, const struct vol_req *req);

/* --- wait_log.c --- */
void wait_log_tick(struct volume *v);
void wait_log_ended(struct volume *v, struct vol_req *req); /* before it leaves volume.timed */
void wait_log_free(struct volume *v);
