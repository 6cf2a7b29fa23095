/* Engine: what every room works with. Requests, timers, the table of files, open handles, and what front ends
 * cache. It knows no protocol.
 *
 * A request is in at most one list, or belongs to one running operation. The room that has it may write it. */
#pragma once

#include <uthash.h>
#include <utlist.h>

#include "access-server/volume/engine/timer.h"
#include "access-server/volume/volume.h"
#include "common/base/bytes.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/ledger/ledger.h"

#define ATTR_VALID_MAX (500 * NSEC_MSEC)
#define ERRORS_MAX 1024 /* files that are kept only to report an error */

struct file;

/* A moment in the order of revocations. Only revoke.c compares tickets, or touches the three structs below. */
typedef uint64_t ticket_t;

struct revoke_mark {
	ticket_t at;
};

struct file_revoked {
	ticket_t last;      /* the last recall, or change by this server */
	ticket_t recalled;  /* the last recall only */
	ticket_t disowned;  /* this server last said that it does not use the file */
	uint64_t recall_id; /* the highest number of a recall of its data: older leases are void */
};

struct vol_revoked {
	ticket_t last;          /* counts revocations */
	ticket_t any_file;      /* the last one that is not noted with its file */
	ticket_t shared;        /* all shared leases last expired */
	ticket_t unknown_lease; /* the last event that may end an exclusive lease unknown here */
	uint64_t recall_id;     /* like file_revoked.recall_id, for all files that are not in memory */
	struct trims *trims;    /* NULL: no lease was trimmed yet */
};

/* What a kept error stands for. A change of a name or of attributes needs no lease on the data, so the order of
 * the file's writers says nothing about it. */
enum kept_loss { LOST_CHANGE, LOST_WRITES };

struct file_engine {
	struct vol_req *waiting; /* requests that wait for a lease, a version or a truncate */
	unsigned ops;            /* questions to other servers that are under way for the file */
	uint32_t served_grant;   /* file_lease.grant when an operation last ended well */
	struct file *woken_prev, *woken_next; /* in vol_engine.woken, if `woken_prev` is set */
	unsigned outcomes;                    /* enum outcome: reported since the last step */

	struct handle *handles;
	int error;       /* kept for the next fsync: data was lost while nobody had the file open */
	enum kept_loss lost; /* with `error` */
	struct row_error *error_row;
	uint64_t losses; /* how often acknowledged data may have been lost */

	unsigned known;         /* to these front ends, by front.bit */
	bool cached;            /* a front end got data or attributes since the last invalidation */
	bool cache_suspect;     /* front ends were told to drop pages and have not answered */
	bool acl_cached;        /* a front end may have cached an ACL, or that there is none */
	nsec_t attr_until;      /* then all attributes that front ends got have expired */
	uint64_t inval_cookie;  /* of the invalidation that is under way; 0: none */
	unsigned inval_waiting; /* answers still to come */
	UT_hash_handle hh_inval;

	struct file_revoked revoked;

	struct file *active_prev, *active_next; /* in vol_engine.active, unless it is */
	bool idle;                              /* ... idle (idle_files.c), */
	ticket_t idle_ticket;                   /* ... since it took this ticket */
	bool reap;                              /* in vol_engine.reap */
	struct file *reap_next;
};

struct vol_engine {
	struct timer_heap timers;
	struct file *files;
	struct file *active;    /* files that may be in use (idle_files.c), */
	uint64_t active_checks; /* ... and how many of them are to be checked */
	struct file *woken;     /* files whose step is due (wake.c) */
	struct file *reap;
	struct vol_req *done;   /* completed, their answers are not delivered yet */
	struct vol_req *fenced; /* requests that wait for a valid session */
	struct handle *handles;
	uint64_t next_handle;
	struct result *results;
	unsigned errors; /* files with an error that was not reported yet */
	uint64_t losses; /* of all files */
	struct front *fronts;
	struct file *invals; /* by file_engine.inval_cookie */
	uint64_t next_cookie;
	struct vol_revoked revoked;
};

/* --- server.c: the program around the volume --- */

bool vol_session_valid(struct volume *v); /* reads the clock */
void vol_log(struct volume *v, const char *key, const char *fmt, ...) PRINTF(3, 4);
void vol_note(struct volume *v, const char *key, const char *fmt, ...) PRINTF(3, 4); /* of what is no fault */
bool vol_send(struct volume *v, struct msg *m);
void vol_send_recall_ack(struct volume *v, uint64_t ino, unsigned what, unsigned to, uint64_t id);

/* --- request.c --- */

/* A request inside the volume: lives in vol_req.backend. */
struct req_state {
	struct vol_req *prev, *next; /* in the list that the request is in */
	struct vol_req **list;       /* that list, or NULL */
	struct file *f;
	uint64_t n;                  /* flush: everything up to this record of the file */
	uint32_t step;               /* for operations of several steps */
	uint32_t flags;              /* enum req_flag */
	uint32_t grant;              /* file_lease.grant when a READ or WRITE was done, or a GETATTR asked */
	uint8_t parked;              /* enum wait_reason while a front end has it (vol_park()); else 0 */
	uint8_t episode;             /* belongs to wait_log.c */
	uint16_t throttled;          /* its wait for a project's limits, before `since` (evidence.c) */
	void *op;                    /* belongs to whatever runs the request: a read, a scan, a call */
	void *names[4];              /* for names/ and locks/ while they have the request */
	struct req_state *older, *newer; /* in volume.timed, if `older` is set (evidence.c) */
	nsec_t since;
};
enum req_flag {
	REQ_INTERRUPTED = 1, /* the caller got a signal: ends where that is possible */
	REQ_TOLD = 2,        /* the other front ends have dropped what it changed */
	REQ_IN_CALL = 4,     /* req_state.op is a struct req_call */
	REQ_ENDED = 8,       /* one with VOL_F_REPLAY, which is delivered to nobody, is complete */
	REQ_CHARGED = 16,    /* it has passed its project's limits */
	REQ_OVERWRITES = 32, /* a write at the quota: all its pages are stored, */
	REQ_GROWS = 64,      /* ... or some is not */
	REQ_THROTTLED = 128, /* those limits have just let it go */
	REQ_PORTION = 512,    /* a large punch of a clone: it waits until its last portion is flushed */
	REQ_GATED = 256,     /* it has come to the gate of its group (local/changes.c) */
	REQ_RECOVERS = 1024, /* a passive stat has found that only a recovery can tell the size */
};
static_assert(sizeof(struct req_state) <= sizeof(((struct vol_req *)0)->backend), "fits");
static inline struct req_state *rs(struct vol_req *req)
{
	return (struct req_state *)(void *)req->backend;
}
/* FIFO lists of requests. */
void req_push(struct vol_req **list, struct vol_req *req);
void req_push_front(struct vol_req **list, struct vol_req *req);
void req_remove(struct vol_req *req); /* from the list that it is in */
struct vol_req *req_pop(struct vol_req **list);

/* Ends a request. Its answer is delivered by the next vol_tick(), or when there is a valid session if it
 * needs one. The caller fills in the attributes. */
void vol_complete(struct volume *v, struct vol_req *req, int rc);
void req_deliver_again(struct volume *v, struct vol_req *req); /* a completed one that was held back */
/* The request starts again in the next tick with a valid session, which hands it to dispatch(). */
void req_defer(struct volume *v, struct vol_req *req);
void deferred_run(struct volume *v, void (*dispatch)(struct volume *v, struct vol_req *req));
/* The file whose loss would make a successful answer wrong, if the session ends before it is delivered. */
struct file *req_held_file(struct volume *v, const struct vol_req *req);

/* --- results.c: what requests have done that must not run twice --- */

struct result {
	struct result *prev, *next;
	uint64_t request;
	struct row_result *row; /* NULL: it has to run again */
	bool claimed;           /* its request is here */
};

void result_note(struct volume *v, struct vol_req *req, int rc); /* from its outputs */
void result_note_cut(struct volume *v, struct vol_req *req);     /* only the change of size is done */
void result_take_back(struct volume *v, struct vol_req *req);    /* a failure that was noted ahead */
void result_void(struct volume *v, uint64_t request);            /* its effect was dropped */
struct result *result_find(struct volume *v, uint64_t request);
struct result *result_new(struct volume *v, uint64_t request, struct row_result *row);
void result_set(struct volume *v, struct result *r, const struct row_result *row);
bool result_expect(struct volume *v, uint64_t request); /* it is kept for that request; false: there is none */
void result_claim(struct volume *v, struct vol_req *req);
const struct row_result *result_before(const struct vol_req *req); /* NULL: no predecessor has carried it out */
void result_free(struct volume *v, struct result *r);
void results_free_unclaimed(struct volume *v);

/* --- wake.c ---
 *
 * No room runs another room's work on the spot. A room that changes a file wakes it, and the file's step runs
 * once, when the event has been handled (step.c). The step completes flushes, tries waiting requests, and moves
 * the lease on. */

/* What a room has found out and a higher room has to act on. The step does that first, in this order. */
enum outcome {
	OUTCOME_MAP = 1 << 0,             /* the file's map has arrived */
	OUTCOME_BLANK = 1 << 1,           /* a core server's disk is newer than the file */
	OUTCOME_DELETED = 1 << 2,         /* a core server knows for certain that it was deleted */
	OUTCOME_UNWRITABLE = 1 << 3,      /* one of its records can never be flushed */
	OUTCOME_RECOVERED = 1 << 4,
	OUTCOME_RECOVERY_FAILED = 1 << 5,
	OUTCOME_RECOVER_AGAIN = 1 << 6,   /* servers are back that the recovery had to do without */
	OUTCOME_IN_SYNC = 1 << 7,         /* no replica is stale any more */
	OUTCOME_CLIENT_AWAY = 1 << 8,     /* the owner of a lock is not heard of */
	OUTCOME_ACQUIRE = 1 << 9,         /* a repair or a move needs the exclusive lease, */
	OUTCOME_RELEASE = 1 << 10,        /* ... or is done with it */
	OUTCOME_DOWNGRADE = 1 << 11,      /* nobody writes the file: open handles keep a shared lease */
	OUTCOME_DAMAGED = 1 << 12,        /* a record that cannot be spared has changed in memory */
	OUTCOME_BEHIND_LOSS = 1 << 13,    /* a record waits for a log record that was dropped */
	OUTCOME_WILL_STAT = 1 << 14,      /* QEMU is about to ask for the size, */
	OUTCOME_WILL_WRITE = 1 << 15,     /* ... or to write */
	OUTCOME_REOPENED = 1 << 16,       /* a file that was only read here is opened for writing */
};

void file_wake(struct file *f);
void file_report(struct file *f, enum outcome outcome); /* wakes it, too */
/* Takes the file that was woken first, with its outcomes. NULL: there is none. */
struct file *woken_next(struct volume *v, unsigned *out);
void woken_forget(struct file *f); /* it is about to be freed */

/* --- files.c, idle_files.c: the table of files --- */

#define FILES_ACTIVE(v, f) DL_FOREACH2((v)->engine.active, f, engine.active_next) /* all but idle files */

struct file *file_find(struct volume *v, uint64_t ino);
struct file *file_get(struct volume *v, uint64_t ino); /* creates it if it is unknown */
void file_put_if_unused(struct file *f); /* frees it at the end of the entry point if nothing needs it */
struct file *reap_next(struct volume *v); /* takes one of those; NULL: there is none */
void file_free(struct file *f);           /* the last step of file_destroy() */
void file_op_begins(struct file *f);      /* the file stays, and is not quiescent, until */
void file_op_ends(struct file *f);
bool file_quiescent(const struct file *f); /* no request, record or change of the lease is under way */
bool file_lease_good(const struct file *f, enum lease_mode mode); /* the lease is held and has not expired */
bool file_lease_in_doubt(const struct file *f); /* another server may have taken it meanwhile */
bool file_given_up(const struct file *f); /* no data or size until the next recovery (trap L6) */
/* The request waits for the file's next step: behind the others, or before them to start again. */
void file_enqueue(struct file *f, struct vol_req *req);
void file_requeue(struct file *f, struct vol_req *req);
/* Calls run() once for each waiting request. If that returns false, the request goes on waiting. */
void file_try_waiting(struct file *f, bool (*run)(struct file *f, struct vol_req *req));
void file_waiting_fail(struct file *f); /* requests that wait on lost handles get -EIO */
void file_waiting_end(struct file *f, int rc); /* all get that error */
void file_activate(struct file *f);            /* the file is new, or was idle */
void idle_files_tick(struct volume *v, bool (*may_idle)(const struct file *f));

/* --- revoke.c: was a lease revoked while the reply that grants it was in flight? --- */

/* 1. Take a ticket when sending a request. */
ticket_t ticket_take(const struct volume *v);
/* The ticket to use for leases in the reply `m`, which a replaced leader may have sent. */
ticket_t ticket_of_reply(const struct volume *v, const struct msg *m, ticket_t ticket);

/* 2. Note each event that outdates replies in flight. */
/* A recall arrived. `f` is NULL if the file is not in memory. */
void revoke_recalled(struct volume *v, struct file *f, unsigned what, uint64_t id);
void revoke_changed(struct file *f);         /* this server changed the inode */
void revoke_disowned(struct file *f);        /* it told the leader that it does not use the deleted file */
void revoke_all_shared(struct volume *v);    /* the leader may have forgotten any shared lease */
void revoke_unknown_lease(struct volume *v); /* the last event may end a lease in an answer under way */
/* The shared leases of these inodes were released voluntarily. Takes ownership of `inos`. */
void revoke_trimmed(struct volume *v, uint64_t *inos, size_t n);
struct revoke_mark revoke_mark(struct volume *v); /* an event that concerns whatever stores the mark */
void revoke_file_free(struct file *f);
void revoke_free(struct volume *v);

/* 3. Check the ticket on reply. The first covers recalls, changes, trims and the expiry of shared leases. */
bool revoked_since(struct volume *v, uint64_t ino, ticket_t ticket);
bool revoked_disowned_since(const struct file *f, ticket_t ticket);
bool revoked_all_shared_since(const struct volume *v, ticket_t ticket);
bool revoked_unknown_lease_since(const struct volume *v, ticket_t ticket);
bool revoked_mark_since(struct revoke_mark mark, ticket_t ticket);
bool revoked_grant(const struct file *f, uint64_t grant); /* this very grant of a data lease was recalled */
bool revoked_ever(const struct file *f);                  /* a recall came while the file was in memory */

/* --- handle.c: open files --- */

struct handle {
	UT_hash_handle hh;
	struct handle *prev, *next; /* in file_engine.handles */
	uint64_t id;
	struct file *f;
	const struct front *front; /* that opened it; NULL: a predecessor's */
	nsec_t opened_at;          /* 0: by a predecessor */
	bool lost; /* every call through it gives -EIO */
	bool read_only;
	bool probes;     /* its last read was the first of QEMU's two probes (io/read.c) */
	bool sync_fails; /* it only reads, and goes on; but data was dropped while it was open */
	bool change_lost; /* its next fsync reports a lost change of the file's names or attributes */
	struct row_handle *row; /* NULL: it ends with the process */
};
void handle_open(struct volume *v, struct file *f, struct vol_req *req); /* sets req->out_handle */
bool handles_write(const struct file *f); /* true if one of them allows writing and is not lost */
bool file_open_here(struct volume *v, uint64_t ino, uint64_t but); /* or locked, except through that handle */
struct handle *handle_find(struct volume *v, uint64_t id); /* NULL: no such handle */
void handle_close(struct volume *v, struct handle *h);
void handle_lose(struct handle *h);
void handles_inherit(struct volume *v); /* with the errors that files keep */
void handles_fail_syncs(struct file *f);
void handle_set_change_lost(struct handle *h, bool lost);
void file_count_loss(struct file *f); /* answers that are not delivered yet become -EIO */
void file_keep_error(struct file *f, enum kept_loss lost); /* the next fsync gives -EIO, */
int file_take_error(struct file *f);                       /* ... once */

/* --- front.c: the front ends --- */

bool front_remembers(const struct vol_req *req); /* the request's front end caches the answer */
void front_knows(struct file *f, const struct vol_req *req); /* the inode, until vol_forget() */
void front_forgets(struct file *f, const struct front *front);
uint64_t fronts_cookie(struct volume *v);                    /* a new one */
struct file *fronts_find(struct volume *v, uint64_t ino);    /* as file_find(), but also if it was evicted */
bool fronts_use_inode(const struct file *f);     /* one that knows it uses inodes without handles */
bool fronts_forget_unused(const struct file *f); /* one that knows it can be asked to forget it, as by: */
int fronts_ask_unused(const struct file *f);     /* asks them all; as front_ops.forget_unused */
/* Front ends drop data or a name: all, or all `but` one. Each returns how many answers with that cookie will
 * come. */
unsigned fronts_invalidate(struct volume *v, uint64_t ino, uint64_t off, uint64_t cookie);
unsigned fronts_drop_entry(struct volume *v, uint64_t dir, struct span name, bool expire, uint64_t cookie);
unsigned others_invalidate(struct volume *v, const struct front *but, uint64_t ino, uint64_t off, uint64_t len,
                           uint64_t cookie);
unsigned others_drop_entry(struct volume *v, const struct front *but, uint64_t dir, struct span name,
                           bool expire, uint64_t cookie);

/* --- front_cache.c: what front ends cache of a file --- */

void cache_filled(struct file *f, const struct vol_req *req); /* the answer to `req` brings data or a size */
void cache_attr_given(struct file *f, nsec_t valid);
void cache_acl_given(struct file *f, bool cached);
void cache_distrust(struct file *f); /* old pages may be left: the next open drops them */
void cache_new_file(struct file *f); /* it was created just now, so there are none */
void cache_opened(struct file *f, const struct vol_req *req);
void cache_invalidate(struct file *f);        /* front ends drop its pages and attributes, if they got any */
void cache_invalidate_anyway(struct file *f); /* ... or without that condition */
/* A front end has answered. Returns the file if that ends its invalidation. */
struct file *cache_invalidated(struct volume *v, uint64_t cookie);
void cache_inval_forget(struct file *f); /* nobody waits for the end of the invalidation any more */

/* --- from the top: rooms.txt says why --- */

void file_init(struct file *f); /* each room sets up its part of a new file */
