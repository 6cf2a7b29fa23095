/* Inside of the session client: session.c owns standing and time, session_calls.c the calls,
 * session_seen.c which catalog it may be, session_ledger.c what outlives the process. */
#pragma once

#include "common/ledger/ledger.h"
#include "common/session/session.h"
#include "common/topology/hint_list.h"

#include <uthash.h>

#define NONCES 64

enum session_state {
	SESSION_OPENING,   /* no session: op_session is sent until answered */
	SESSION_PROVING,   /* id given, no heartbeat of it answered yet */
	SESSION_STANDING,  /* answered once; the clock says whether it is valid */
};

/* A heartbeat that was sent and may still be answered. */
struct session_nonce {
	uint64_t nonce; /* 0: free */
	nsec_t sent;
	server_id_t via;
	bool probe;     /* to a nearer hint server than the one in use */
	bool showed_state;
	uint64_t term;  /* the newest that was seen when it was sent */
};

enum pending_place {
	PENDING_HELD,     /* held back by the owner's gate */
	PENDING_WAITING,  /* for a session, a slot, or room among the queries */
	PENDING_SENT,
	PENDING_ENDED,    /* its session ended: done(NULL) is due */
	PENDING_REFUSED,  /* too many waiting: done(BUSY) is due */
	PENDING_INHERITED, /* a predecessor's, before session_resume() */
};

/* A call's copy of its request. */
struct pending {
	struct session_call *call; /* NULL: cancelled, only the slot has to be answered */
	struct msg request;        /* spans point into `bytes` */
	uint8_t *bytes;
	enum pending_place place;
	struct row_call *row;      /* NULL: it is not in the ledger */
	bool uncommitted;          /* its row is, so it may not be sent yet */
	nsec_t resend;
	unsigned turns;            /* how often that time has come */
	struct pending *prev, *next;
	UT_hash_handle hh;         /* by request.id, while sent */
};

struct session {
	struct env *env;
	struct session_config config;
	struct session_ops ops;
	void *ctx;

	enum session_state state;
	session_id_t id, before;
	struct msg_r_session given;
	nsec_t valid_until;   /* 0: not valid */
	nsec_t shared_until;
	uint64_t term;
	server_id_t leader;   /* of that term */
	bool up_told, shared_told; /* what the owner heard last: session valid, shared leases valid */

	bool outvoted;
	nsec_t outvoted_at; /* when the heartbeat was sent whose answer said so, or not */
	uint32_t policy, settings;
	uint32_t exports;
	uint32_t scrub_every;
	struct session_call naming; /* op_machine; under way if done is set */

	struct catalog_seen seen;
	enum status refusal;
	bool silent;          /* refused, and sends nothing */

	struct hint_list told; /* by the leader */
	unsigned hint;        /* index of the one in use */
	nsec_t patient_until; /* no more distant one is used before this only because it connected first */
	unsigned unanswered;  /* messages sent through it since it last passed on an answer */
	unsigned leaderless;  /* ... and its own answers since then that there is no leader */
	unsigned low_levels;  /* answers of the leader with a level below config.level_needed */
	nsec_t next_probe;    /* of the nearest hint server, while another is in use */

	nsec_t next_beat;     /* of heartbeats, or of op_session while opening */
	nsec_t open_not_before;
	uint64_t open_id;     /* request id of the op_session under way */
	uint64_t again_id;    /* ... of one that is repeated within the session */
	uint64_t start;       /* of a server without a disk: above what the catalog told */
	uint32_t open_seq;
	uint64_t next_id;
	uint64_t map_said;
	struct session_nonce nonce[NONCES];
	unsigned nonce_at;

	struct pending *slot[SESSION_SLOTS];
	uint32_t seq[SESSION_SLOTS];
	unsigned slots_used, queries;
	unsigned slots_back;       /* slots in use for what gives something back */
	unsigned slots_reclaim;    /* ... and among them for reclaims */
	struct pending *by_id;
	struct pending *sent;      /* in order of `resend` */
	struct pending *held;
	bool (*may_go)(void *ctx, const struct msg *request);
	void *may_go_ctx;
	void (*before_answer)(void *ctx), (*after_answer)(void *ctx);
	void *brackets_ctx;
	struct pending *waiting;   /* without those in `reclaims` */
	struct pending *reclaims;
	struct pending *finished;  /* done() is due */

	struct row_session *row;   /* NULL: there is no ledger */
	unsigned uncommitted;      /* such calls in `sent` */
	struct pending **inherited;
	unsigned inherited_n;
	struct session_stats stats;
};

int session_send(struct session *s, struct msg *m, unsigned hint);

/* True if the answer is a refusal, or comes from a catalog that has to be refused. Sets s->refusal. */
bool seen_refuses_opening(struct session *s, const struct msg *m);
bool seen_refuses_beat(struct session *s, const struct msg *m, const struct session_nonce *n);
void seen_accept(struct session *s, const struct msg_heartbeat_reply *r);

/* Sends what waits, as far as slots go. */
void calls_pump(struct session *s);
void calls_resend_due(struct session *s, nsec_t now);
/* The way changed: everything under way is sent again. */
void calls_resend_all(struct session *s);
void calls_session_ended(struct session *s);
/* Calls done() of what ended or was refused. */
void calls_finish(struct session *s);
nsec_t calls_due(const struct session *s);
/* *ended: the catalog says the session is no more. */
void calls_recv(struct session *s, const struct msg *m, bool *ended);
void calls_free(struct session *s);
void calls_occupy(struct session *s, struct pending *p); /* the slot that its request names */
void calls_send(struct session *s, struct pending *p, nsec_t now); /* one that has its slot */

void session_inherit(struct session *s);
void session_keep(struct session *s); /* its standing has changed */
void call_keep(struct session *s, struct pending *p);
