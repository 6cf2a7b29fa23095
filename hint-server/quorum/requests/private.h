/* The inside of requests/. */
#pragma once

#include "hint-server/quorum/state.h"

struct slot_key {
	session_id_t session;
	uint64_t slot;
};

/* A request of a session until its reply has left. */
struct request {
	struct request *next, *prev;    /* in arrival order: waiting or proposed */
	bool proposed;
	bool own;                       /* the leader's: it has no session, and gets no reply */
	struct order *order;            /* ... and this waits for it, or NULL */
	UT_hash_handle hh_slot;
	struct msg m;                   /* spans point into `body` */
	uint8_t *body;
	size_t body_len;
	struct slot_key key;
	bool keyed;
	uint64_t arrival;               /* number in order of arrival */
	uint64_t round, commit;         /* what a read has to wait for; round 0: not set yet */
	bool unconfirmed;               /* ... and whether it still does */
	bool looked_at;
	struct catalog_ahead ahead;     /* how far the files of a query are prefetched (time_slice.c) */
	struct claim claim;             /* of a change; leases/ writes it */
	uint64_t attr_id;               /* id of the question to a holder about attributes */
	nsec_t attr_resend_at, attr_since;
	nsec_t since;                   /* snapshots.c: when it was first looked at */
	session_id_t *closed;           /* ... and who has said that the file is not open there */
	unsigned closed_n;
	struct known_page *known;       /* last_known.c: the answer, while writers are asked */
};

/* --- requests.c --- */
bool request_confirmed(struct hint *h, struct request *r); /* joins a round if it has none yet */
bool request_strays(struct hint *h, const struct request *r); /* it names what its session may not see */
void request_amend(struct hint *h, struct request *r); /* r->m was changed, and claims nothing any more */
void request_propose(struct hint *h, struct request *r);
void request_finish(struct hint *h, struct request *r, struct msg *reply);
void request_finish_status(struct hint *h, struct request *r, enum status status);

/* --- hooks.c --- */

/* The leader's own part in one operation of the catalog. A row of catalog/operations.h names the hooks that
 * its operation needs; the others are NULL. Hooks run on the leader alone, so they never change the catalog. */
struct op_hooks {
	/* True if many others may wait for the request: it is accepted when all places are taken. */
	bool (*urgent)(struct hint *h, const struct msg *m);
	/* True if it has to be refused with BUSY now. */
	bool (*busy)(struct hint *h, const struct msg *m);
	/* True if it waits for more than leases. The leader may amend it, with request_amend(). */
	bool (*waits)(struct hint *h, struct request *r);
	/* It is about to go to the log, and the leader writes its own findings into the request's spans. */
	void (*judge)(struct hint *h, const struct msg *m);
	/* A server's request goes to the log. */
	void (*proposed)(struct hint *h, const struct msg *m);
	/* The catalog has applied it, with any status. The reply is not sent yet. */
	void (*applied)(struct hint *h, const struct msg *m, struct msg *reply);
	/* After that, if it succeeded and its sender still has the session: leases that come with the reply. */
	void (*grant)(struct hint *h, struct sess *s, const struct msg *m, struct msg *reply);
};

const struct op_hooks *hooks_of(const struct msg *m); /* all NULL for a message that is no change */

/* --- alone.c --- */

void alone_judge(struct hint *h, const struct msg *m); /* op_quorums */

/* --- snapshots.c --- */

bool snapshot_waits(struct hint *h, struct request *r); /* op_snapshot */
bool fence_waits(struct hint *h, struct request *r);    /* op_fence */
void base_grant(struct hint *h, struct msg_r_base *reply); /* the leases on its places, or BUSY */

/* --- last_known.c --- */

bool last_known_run(struct hint *h, struct request *r); /* true when answered */

/* --- schedules.c --- */

void schedules_answer(struct hint *h, struct request *r);

/* --- changes.c --- */
void change_run(struct hint *h, struct request *r);      /* proposes it, answers it, or leaves it waiting */

/* --- register.c --- */
/* May this op_session go to the catalog? 0: yes; otherwise the status to answer with; -EAGAIN: wait. */
int registration_check(struct hint *h, struct request *r);

/* --- queries.c, lease_read.c, time_slice.c --- */
bool query_run(struct hint *h, struct request *r);       /* true when answered */
/* True for a regular file that is unclean, or is held by a lapsed session other than the asker's. */
bool writer_is_absent(struct hint *h, uint64_t ino, session_id_t asker);
bool lease_read_suffices(struct hint *h, const struct request *r); /* its answer is certain without a round */
void slice_query(struct hint *h, struct request *r);     /* query_run(), if this iteration has time for it */
