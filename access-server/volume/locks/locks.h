/* Locks: byte-range locks and flock(2) locks. The catalog grants them; this room remembers what this server
 * holds, so that it can release them with their handle and reclaim them in a new session. */
#pragma once

#include "access-server/volume/engine/engine.h"

struct file_locks {
	struct held_locks *held; /* NULL: none */
};

struct vol_locks {
	struct lock_table *table;
};

void locks_init(struct volume *v);
void locks_fini(struct volume *v);
void locks_submit(struct volume *v, struct vol_req *req); /* GETLK, SETLK */
bool locks_interrupt(struct volume *v, struct vol_req *req);
/* For close(2), which drops the POSIX locks of req->lock.owner. True: there are some, and the request will be
 * completed. False: nothing was done. */
bool locks_flush(struct volume *v, struct vol_req *req, struct file *f);
/* Drops all locks that were taken through the handle, in the background. */
void locks_release(struct volume *v, struct file *f, uint64_t handle);
void locks_ready(struct volume *v, const struct msg_lock_ready *m);
bool locks_held(const struct file *f);
bool locks_held_through(const struct file *f, uint64_t handle);
void locks_file_free(struct file *f);

/* --- after a session has ended --- */

/* The locks held on the file, encoded for op_reclaim. Valid until the next call. */
struct span locks_encode(struct file *f);
void locks_lost(struct file *f);            /* another server took the file: all locks are gone */
void locks_of_writers_lost(struct file *f); /* only those of handles that are lost */
void locks_reclaimed(struct file *f);       /* op_reclaim was answered: sends the requests that waited for it */
void locks_session_ended(struct volume *v);

/* --- for a successor --- */

void locks_inherit(struct volume *v); /* after the handles */
bool locks_claim(struct volume *v, struct vol_req *req); /* true: its change is under way, and completes it */
void locks_resume(struct volume *v);  /* all requests are here: sends these changes again */
