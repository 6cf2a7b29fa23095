/* Lease: the state machine of the lease on a file's data (P2, P3, traps A9, A10). It is asked for at the first
 * operation, kept while nobody else wants it, released on a recall, and reclaimed in a new session.
 *
 * This is the highest room. When a lease ends it aborts the work of the others with plain calls. */
#pragma once

#include "access-server/volume/engine/engine.h"
#include "access-server/volume/io/io.h"

#define LAPSES_MAX 4  /* after so many file_lease.lapses an exclusive lease is asked for, even to read */
#define LOSSES_MAX 64 /* how many losses are remembered */

enum file_phase {
	PHASE_IDLE,    /* the lease is not changing; file_lease.mode says what may be done */
	PHASE_ASK,     /* op_lease is under way; file_lease.mode still says what may be done */
	PHASE_RECOVER, /* the lease came with the order to recover: nothing is served before that is done */
	PHASE_INVAL,   /* recalled: the kernel drops its pages, reads and writes go on */
	PHASE_DRAIN,   /* recalled: running requests end, new ones wait */
	PHASE_SETTLE,  /* recalled: waits until all replicas have everything, or are marked as stale */
	PHASE_RELEASE, /* op_release is under way */
	PHASE_RECLAIM, /* the session has ended; op_reclaim is under way */
};

/* Whether the catalog has taken the release that was under way when the session ended. */
enum given { GIVEN_NOT, GIVEN_PERHAPS, GIVEN_BACK };

struct file_lease {
	enum file_phase phase;
	enum lease_mode mode;
	uint64_t epoch;
	uint64_t above;    /* the highest seal seen on a core server; 0: none above `epoch` */
	uint32_t grant;    /* counts the leases granted */
	nsec_t granted_at;
	bool again;        /* this server will recover the file once more, and keeps the lease */
	bool unserved;     /* its recovery failed, so the lease can only be released */
	bool given_up;     /* its records were dropped, perhaps with intents that the recovery had replayed */
	bool stale_reported; /* the catalog has a stale map of the file that is not empty */
	bool recovery_untold; /* the catalog takes the file to be in recovery, and frees no old copy */
	struct vol_timer timer;
	struct lease_call *call;

	/* Asking. */
	enum lease_mode asked;
	enum file_use asked_use;
	nsec_t asked_at;
	bool will_write;    /* the next request is for the exclusive lease, and announces a write (ahead.c) */
	unsigned lapses;    /* how many shared leases in a row had expired on arrival */
	nsec_t reads_until; /* until then it is read under shared leases, because others want it */

	/* What the catalog knows of its use (uses.c). */
	enum file_use announced; /* a stronger use needs an op_use first, */
	bool announcing;         /* ... which is under way */
	uint32_t announced_era;  /* grows whenever earlier announcements cease to count */
	bool other_writer;       /* the grant has told of one, and no writer here is announced since */
	bool granted_deleted;    /* it had no name when the exclusive lease was granted */
	session_id_t open_in;    /* the session that has said that it uses the deleted file */

	/* Recall and release. */
	bool recalled;     /* a recall waits, or is under way */
	bool yields;       /* this server wants to release it: there is no minimum hold time */
	bool recall_held;  /* the recall means the exclusive lease, not a shared one */
	enum lease_mode recall_to, release_to;
	uint64_t recall_id;
	nsec_t recalled_at;
	nsec_t hold_until; /* minimum hold time: a writer that syncs keeps the lease until then */
	nsec_t hold_ended; /* when it last had to be released */
	unsigned inval_rounds;
	bool inval_dirty;  /* requests were served during the invalidation */
	nsec_t settle_since;
	uint32_t acked;    /* file_blocks.acked when the leader last heard of progress */
	struct releases *batch; /* the message that has its release, and the place there */
	unsigned batch_at;

	/* In PHASE_RECLAIM. */
	uint64_t reclaim_session; /* the session that ended */
	enum given given;
	enum reclaim_role role;   /* what was asked */
	unsigned ended;           /* vol_lease.sessions_ended when this file was last handled for it */

	/* While it is inherited (resume.c). */
	struct replay *replay;
	bool next_tried;          /* the reclaim is for the epoch that a predecessor may have asked for */

	struct file *lru_prev, *lru_next; /* in vol_lease.held_lru */
	bool in_lru;
	bool releasing; /* being released because there are too many (lease_bound()) */

	session_id_t orphan_of; /* the session in which the leader asked, and it was in use; 0: not asked */
	uint64_t orphan_seen;   /* ... and `seen` of that question */
	bool gone;              /* deleted, and this server has said that it does not use it */
};

struct vol_lease {
	struct file *held_lru;    /* exclusive leases, least recently used first */
	unsigned held, releasing; /* how many, and how many of them are being released */
	struct releases *unsent, *sent; /* release_batch.c */
	struct vol_timer push;
	unsigned sessions_ended;
	struct vol_loss loss[LOSSES_MAX];
	unsigned next_loss;
};

/* --- lease_step.c --- */

void lease_act_on(struct file *f, unsigned outcomes); /* enum outcome */
/* True if the request may run now. In PHASE_IDLE and PHASE_ASK that depends on the lease, checked against the
 * clock each time. In every other phase requests wait, with a few exceptions. */
bool lease_admits(struct file *f, const struct vol_req *req, enum need need);
void lease_step(struct file *f);                      /* after the waiting requests were tried */

/* --- lease.c: acquiring and dropping --- */

void lease_init(struct file *f);
void lease_fini(struct file *f);
/* An answer about the inode grants r->lease: a shared one, or the exclusive one of a new file. */
void lease_came_along(struct file *f, const struct msg_r_inode *r);
bool lease_keeps_pages(const struct file *f, uint32_t grant); /* pages read under that lease are still valid */
void lease_drop_shared(struct file *f); /* it has expired: drops what depends on it, also in the kernel */
void file_expire(struct file *f);       /* its shared leases, on data and metadata, are over */
void lease_fencing(struct volume *v);   /* the session may end soon */

/* --- uses.c --- */

/* False: the request has to wait. With *taken it is requeued later. */
bool uses_admit(struct file *f, struct vol_req *req, bool *taken);

/* --- recall.c, release_batch.c, stale_report.c --- */

void recall_arrived(struct volume *v, uint64_t ino, unsigned what, unsigned to, uint64_t id);
void recall_invalidated(struct volume *v, uint64_t cookie);
void lease_release(struct file *f, enum lease_mode to); /* without a recall */
/* Size and times have been dirty for a while: reports them, or writes an attribute record. */
void releases_on_attr_timer(struct volume *v, struct vol_timer *t);
enum status releases_status(const struct msg *reply, uint64_t ino); /* of one file in op_releases */
/* Tells the catalog how far a core server has acknowledged writes: its disk may come back with less (A8). */
void releases_peer_down(struct volume *v, server_id_t peer);
void releases_fini(struct volume *v);

/* --- loss.c, reclaim.c --- */

/* Another server took the file (`by`; 0: unknown). Unwritten data is gone and open handles fail. */
void lease_lost(struct file *f, const char *why, server_id_t by);
void lease_sealed(struct file *f, uint64_t seal); /* a core server has a seal above our epoch */
void lease_session_ended(struct volume *v, session_id_t old);

/* --- resume.c: files that a predecessor held --- */

void resume_inherit(struct file *f, struct row_file *row);
bool resume_must_keep(const struct file *f); /* it has changes to replay, and is not given back before that */
void resume_granted(struct file *f); /* the predecessor has not seen the answer with its exclusive lease */
void resume_released(struct file *f, uint64_t epoch, enum status status); /* by the predecessor */
void resume_give_up(struct file *f, const char *why);                     /* drops these changes */
void resume_tick(struct volume *v);

/* --- held.c, trim_shared.c: not too many --- */

void file_touch(struct file *f); /* its exclusive lease was used */
void lease_bound(struct volume *v);       /* releases some if there are too many */
bool file_unused(const struct file *f);   /* nothing but what front ends know keeps it */
bool file_may_idle(const struct file *f); /* unused, and nothing is under way or due for it */
void spare_check_arrived(struct volume *v, const struct msg *m);

/* --- orphans.c: deleted files --- */

void orphan_check_arrived(struct volume *v, const struct msg *m);
void orphan_forgotten(struct file *f);
void orphan_step(struct file *f); /* of one that the leader has asked about: it may have a name again */
void orphan_ask(struct file *f, struct vol_req *req); /* whether a file that is `gone` has a name again */
