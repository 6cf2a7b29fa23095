/* A server's standing with the catalog: registration, heartbeats, validity, and calls to the catalog with
 * exactly-once slots. Used by core and access servers. Pure.
 *
 * The session is valid until (send time of the last answered heartbeat) + T - margin, on the clock read at
 * the point of use: session_valid(). Shared leases are valid until + R: session_shared_valid(). Nothing
 * else decides, least of all a message about somebody. */
#pragma once

#include "common/base/env.h"
#include "common/topology/map.h"
#include "common/wire/msg.h"

#define SESSION_SLOTS 256
#define SESSION_SLOTS_KEPT 32 /* of them, for changes that give back what others may wait for */
#define SESSION_RECLAIMS_MAX 64 /* of them at most, for what the session before this one held */
#define SESSION_HINTS_MAX 16
#define SESSION_QUERIES_MAX 1024
#define SESSION_WAITING_MAX 65536

struct session;
struct ledger;
struct hint_list;

/* The newest that answered heartbeats have shown of the catalog (trap A16). Zeros: nothing. */
struct catalog_seen {
	uint64_t timeline, applied; /* from LEVEL_TIMELINES on */
	uint64_t term;
	session_id_t session;
};

struct session_config {
	server_id_t server;
	enum server_kind kind;
	uint64_t boot;               /* random, drawn at process start */
	uint64_t disk;               /* identity of its directory, or core: of its disk; 0: none */
	uint64_t opened;             /* core: how often that was opened, with this time */
	uint64_t journal;            /* core: how far its journal went then */
	uint64_t receipt_key;        /* core: a secret of this process (receipt.h) */
	struct catalog_seen seen;    /* core: by earlier processes on that disk */
	char addr[64];               /* where peers reach this server; "" for access servers */
	char site[32];               /* name of its site; "" if none */
	char machine[MACHINE_NAME_MAX]; /* core: name of its machine; "" if none */
	project_t project;           /* access: the only one that it serves, ... */
	char project_name[PROJECT_NAME_BYTES]; /* ... which has to have this name */
	uint8_t level_needed;        /* it asks for no session while the cluster's level is lower */
	unsigned hints;              /* hint servers, nearest first */
	server_id_t hint[SESSION_HINTS_MAX];
	nsec_t heartbeat;            /* default 200 ms */
	struct ledger *ledger;       /* access: the session outlives the process in it; may be NULL */
};

/* All may be NULL. They are called from session_recv(), session_tick(), session_hint_down()
 * and session_hint_up(). */
struct session_ops {
	/* The session is valid: at the first answered heartbeat of a new one (`before`: the ended one,
	 * valid or not; 0 at first), and again with given == before when one that had lapsed was revived. */
	void (*up)(void *ctx, session_id_t given, session_id_t before, const struct msg_r_session *r);
	/* Shared leases of an older term are void (leader change), or validity has run out. */
	void (*shared_void)(void *ctx);
	/* Fills the statistics of a heartbeat; start and total also go with the opening. */
	void (*stats)(void *ctx, struct msg_heartbeat *hb);
	/* Recalls that a heartbeat reply carried (again): records of 18 bytes, as in MSG_RECALL. */
	void (*recalls)(void *ctx, struct span recalls);
	/* The catalog has a newer map than stats() reported in `map`. Repeated with every heartbeat until
	 * `map` is as new. */
	void (*map_changed)(void *ctx, uint64_t map);
};

/* One call to the catalog. `request` is copied (spans too); done() gets the reply or, when the
 * session ended meanwhile, NULL: the outcome is then unknown and is looked up or reported, never
 * retried (trap B5). */
struct session_call {
	void (*done)(struct session_call *c, const struct msg *reply);
	uint64_t tag; /* of a change: by it a successor knows whose the change was */
	void *backend[8];
};

struct session *session_new(struct env *env, const struct session_config *c,
                            const struct session_ops *ops, void *ctx);
void session_free(struct session *s);

/* Queries go with slot 0xffff, changes in a free slot; when none is free the call waits. Sent again
 * until answered (NOT_LEADER is no answer). type and fields of *request are given; session, slot
 * and seq are filled in. Past SESSION_WAITING_MAX waiting calls the reply is r_status BUSY. */
void session_call(struct session *s, struct session_call *c, const struct msg *request);
/* A core server's capacity has changed: the registration is repeated until it is answered, and the session
 * stays as it is. */
void session_register_again(struct session *s);
bool session_registers_again(const struct session *s);
/* Calls are held back while may_go() is false, because something that they refer to is still on its way. It
 * is asked when a call is made, and by session_calls_go(). */
void session_set_gate(struct session *s, bool (*may_go)(void *ctx, const struct msg *request), void *ctx);
void session_calls_go(struct session *s);
/* before() and after() are called around the done() of every call. Both may be NULL. */
void session_set_brackets(struct session *s, void (*before)(void *ctx), void (*after)(void *ctx), void *ctx);
/* Forgets a call: done() will not be called. The change may still happen. */
void session_cancel(struct session *s, struct session_call *c);
/* With a ledger, changes are sent only by this call, which commits first. The module calls it itself at the end
 * of its own entry points. */
void session_commit(struct session *s);
uint64_t session_inherited_boot(const struct ledger *l); /* 0: no predecessor had a session */
/* The changes that the predecessor had under way. Each keeps its slot, and session_resume() makes it the call
 * `c`. session_inherited_call() gives NULL from then on; what it gave stays until done() is called. */
unsigned session_inherited_calls(const struct session *s);
const struct msg *session_inherited_call(const struct session *s, unsigned i, uint64_t *tag);
void session_resume(struct session *s, unsigned i, struct session_call *c);

/* A message from the catalog's side: replies, heartbeat replies. True if it was for this module. */
bool session_recv(struct session *s, const struct msg *m);
/* True if `m` answers this process's current registration, and not a late one of its predecessor. */
bool session_is_answered_by(const struct session *s, const struct msg *m);
void session_hint_down(struct session *s, server_id_t hint); /* the connection broke */
/* The connection is there: what could not be sent goes out at once. Optional, saves waiting. */
void session_hint_up(struct session *s, server_id_t hint);
/* The hint servers as the leader has last told this process; version 0: it has not. */
const struct hint_list *session_hints(const struct session *s);
/* Replaces config.hint. The one in use stays so if it is among them. */
void session_set_hints(struct session *s, unsigned n, const server_id_t *nearest_first);
nsec_t session_tick(struct session *s, nsec_t now);

session_id_t session_id(const struct session *s);        /* 0: none yet */
bool session_valid(const struct session *s);             /* reads the clock */
nsec_t session_valid_until(const struct session *s);     /* 0: fenced */
bool session_shared_valid(const struct session *s);
nsec_t session_shared_until(const struct session *s);
uint64_t session_term(const struct session *s);          /* of the last answered heartbeat */
server_id_t session_leader(const struct session *s);     /* who answered it */
/* True while the link between two sites is cut, and the verdict is for the other one. The session then runs
 * out. */
bool session_outvoted(const struct session *s);
uint32_t session_settings(const struct session *s); /* the highest heartbeat_reply.settings in this session */
uint32_t session_policy(const struct session *s); /* the highest catalog_policy.number that it has heard of */
uint32_t session_exports(const struct session *s); /* the same of catalog_projects.exports */
uint32_t session_scrub_every(const struct session *s); /* seconds, by the last answer; 0: never, or unknown */
struct catalog_seen session_seen(const struct session *s);
/* For a core server without a valid session: from now on only a catalog that has been in this state takes it
 * (trap A19). */
void session_adopt(struct session *s, struct catalog_seen seen);
/* OK, or why the server is fenced until the right catalog is back: OTHER_CATALOG, OLDER_CATALOG. */
enum status session_refusal(const struct session *s);
/* True if the leader keeps answering with a level below config.level_needed. */
bool session_lacks_level(const struct session *s);
/* The hint server in use, for messages to SERVER_LEADER that are not calls (recall_ack, ...). */
server_id_t session_via(const struct session *s);

struct session_stats {
	uint64_t heartbeats, answered, opened, ended, hint_changes;
	uint64_t senseless; /* answers of the catalog that cannot be: dropped */
	uint64_t calls, resent, waiting, waiting_peak; /* waiting: for a free slot or a session, now */
};
void session_get_stats(const struct session *s, struct session_stats *out);
