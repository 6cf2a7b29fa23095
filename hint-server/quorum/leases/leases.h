/* Shared leases, the recall of all leases, and waits for locks. None of this is logged.
 *
 * Owns h->leases, h->leader->leases and the structs below, also the struct claim in each request. Calls
 * sessions/ (an expired session that is in the way is ended) and node/. It answers no request: a function that
 * says "wait" has sent the recalls, and hint_retry() or hint_wake() follows when the wait may be over.
 *
 * A change passes through: claim_find(), claim_clear() and claim_collides() until nothing is in its way, then
 * claim_proposed(), and claim_end() when it is applied or given up. */
#pragma once

#include "hint-server/quorum/sessions/sessions.h"

#define HOLDS_MAX 393216 /* of a session, two for a file. See trim.c; past 7/8 the oldest are recalled */
#define RECALL_RECORD_BYTES 18
#define MAPPED_MAX 64
#define MAPPED_PATH_BYTES 256

/* What the leader knows of an inode's leases beyond the catalog. */
struct ilease {
	UT_hash_handle hh;
	uint64_t ino;
	struct hold *holds;
	struct claim *claim;            /* waits until others give up; nobody else is granted anything */
	unsigned changes;               /* proposed changes of it that are not applied yet */
	unsigned users;                 /* claims with a pointer to this */
	nsec_t granted_at;
	session_id_t releasing;         /* this session's release of everything is in the log; 0: none */
	struct ilease *ex_next, *ex_prev; /* in the list of exclusive leases being recalled */
	session_id_t ex_from;           /* ... from this session */
	uint64_t ex_id;
	uint8_t ex_to, ex_what;
	nsec_t ex_at, ex_resend_at;
	nsec_t ex_heard;                /* when it last reported progress */
	bool ex_patient;                /* nobody waits, so the recall is never overdue */
	uint64_t doubted_epoch;         /* the last one in which readers of its snapshots have waited */
	nsec_t doubted_until, patience; /* when its holder is asked, and how long the next one may keep it */
};

/* The inodes and names that one change touches. All zero: none. */
struct claim {
	struct claim *next, *prev;      /* among those that are proposed */
	const struct msg *m;            /* the change */
	uint64_t arrival;               /* the earlier one goes first */
	bool proposed;
	unsigned touches, names;
	struct catalog_touch touch[CATALOG_TOUCH_MAX];
	struct ilease *touched[CATALOG_TOUCH_MAX];
	uint64_t name[CATALOG_NAMES_MAX]; /* hashes of (directory, name) */
};

/* A file that programs in several sites store into through mappings. */
struct mapped {
	uint64_t ino;
	server_id_t by[2]; /* the last access server that reported it, and the one before */
	nsec_t at, before; /* when each last did */
	nsec_t said;       /* since when they take turns; 0: they do not */
	char path[MAPPED_PATH_BYTES]; /* as it was then, since such files come and go with the programs */
};

struct leases_state {
	struct {
		uint64_t term;          /* the newest term that this server confirmed, */
		nsec_t at;              /* when it last did, */
		nsec_t before;          /* and when it last confirmed an earlier one */
		uint64_t over;          /* no shared lease of this term or an earlier one is valid */
	} grace;
	struct reap {
		struct lessee *lessees; /* of sessions that have ended, with their holds */
		struct ilease *inodes;  /* of earlier terms, linked by hh.next */
		nsec_t due;
	} reap;
	struct mapped mapped[MAPPED_MAX];
};

struct leases_term {
	struct ilease *inodes;
	struct lessee *lessees;         /* by session */
	struct hold *recalled;
	struct ilease *ex_recalled;
	struct claim *proposed;
	nsec_t grace_until;             /* shared leases of earlier leaders may live until then */
	bool grace_known;               /* ... by the answers of a majority */
	struct lease_drain {
		nsec_t over_at;         /* then no shared lease is valid any more; 0: no drain */
		bool said;              /* all voters were told so, */
		nsec_t until;           /* ... and this long it waits for another leader */
	} drain;
	struct lock_wait *lock_waits;
	unsigned n_lock_waits;
};

/* --- leases.c --- */
struct ilease *lease_find(const struct hint *h, uint64_t ino); /* NULL: nothing is known */
bool lease_may_grant(struct hint *h, const struct sess *s, uint64_t ino);
bool lease_may_place(struct hint *h, const struct sess *s, uint64_t ino); /* the same for RECALL_PLACE */
/* Records shared leases. False, with nothing recorded, at the session's limit. */
bool lease_grant(struct hint *h, const struct sess *s, uint64_t ino, unsigned what);
/* The same if the log has granted them already: at the limit others are recalled. */
void lease_granted(struct hint *h, const struct sess *s, uint64_t ino, unsigned what);
/* lease_grant() for an op_lease that is answered without the log. */
bool lease_grant_unlogged(struct hint *h, const struct sess *s, const struct msg *op);
bool lease_was_unlogged(const struct hint *h, const struct msg *op); /* this is a copy of such a request */
/* Forgets the session's shared lease on the data: it has the exclusive one now. */
void lease_exclusive_granted(struct hint *h, const struct sess *s, uint64_t ino);
bool lease_others(struct hint *h, uint64_t ino, session_id_t mine); /* others share its data, or wait for it */
void lease_ask_back(struct hint *h, uint64_t ino, session_id_t holder); /* though nobody else needs it */
/* The same for background work: a holder that cannot flush keeps its session (trap B3). */
void lease_ask_back_patiently(struct hint *h, uint64_t ino, session_id_t holder);
/* True if a live holder has not obeyed such a recall for a while. Otherwise it wakes the leader by then. */
bool lease_recall_lingers(struct hint *h, uint64_t ino);
/* lease_ask_back() for readers who wait for a clean release. Each further holder gets twice as long. */
void lease_ask_back_doubted(struct hint *h, uint64_t ino, const struct catalog_inode *i);
void lease_ack(struct hint *h, const struct msg *m);
void lease_release_proposed(struct hint *h, const struct msg *m); /* an op_release */
void lease_release_over(struct hint *h, const struct msg *m);     /* ... was applied, or refused */
void lease_holder_changed(struct hint *h, uint64_t ino);
void lease_inode_removed(struct hint *h, uint64_t ino); /* ends its shared leases */
/* A recall is overdue: the session's heartbeats are not answered (trap B3). */
bool lease_overdue(const struct hint *h, const struct sess *s);
/* Outstanding recalls of a session, as records for a heartbeat reply. */
unsigned lease_recalls(struct hint *h, const struct sess *s, uint8_t *out, unsigned max);
void leases_renew(struct hint *h, const struct sess *s, nsec_t arrived); /* its heartbeat is answered */
nsec_t leases_tick(struct hint *h, nsec_t now);
void leases_shift(struct hint *h, nsec_t late);          /* this server slept for so long */
void leases_drop(struct hint *h);                        /* the term ends; all claims have ended */

/* --- claims.c --- */
/* Finds what `m` touches as the catalog is now. `m` has to last as long as the claim. */
void claim_find(struct hint *h, struct claim *c, const struct msg *m, uint64_t arrival);
/* True when nobody else has what the claim names. Otherwise recalls are under way, and the change waits.
 * `changes`: it is more than a shared lease, so it also waits for leases of earlier leaders. */
bool claim_clear(struct hint *h, struct claim *c, bool changes);
bool claim_collides(struct hint *h, struct claim *c);    /* true: it waits for a change that is proposed */
void claim_withdraw(struct hint *h, struct claim *c); /* it is given up: holders need not obey its recalls */
void claim_proposed(struct hint *h, struct claim *c);
void claim_end(struct hint *h, struct claim *c);         /* in any state, and more than once */

/* --- trim.c, reap.c --- */
void trim_answer(struct hint *h, const struct msg *m);
void reap_session(struct hint *h, session_id_t id);      /* it has ended: its leases count no more */
nsec_t reap_tick(struct hint *h, nsec_t now);
void reap_all(struct hint *h);

/* --- grace.c --- */
void grace_start(struct hint *h);                        /* when this server starts */
/* A leader checks its term, and this server confirms its own. Returns how many ms ago it last confirmed an
 * earlier one. */
uint32_t grace_checked(struct hint *h, const struct msg_term_check *check);
void grace_members_changed(struct hint *h);
void grace_won(struct hint *h);
void grace_learn(struct hint *h);                        /* another voter has answered */

/* --- lease_drain.c: shared leases run out before a planned leadership transfer --- */
nsec_t lease_drain_begin(struct hint *h);                /* returns when leadership can be transferred */
void lease_drain_say(struct hint *h);                    /* ... and now it is */
void lease_drain_end(struct hint *h);                    /* or not, since nobody can take over */
nsec_t lease_drain_promise(const struct hint *h, nsec_t arrived); /* validity for this heartbeat's sender */
bool lease_drain_lapses(const struct hint *h);           /* shared leases are for the next leader now, */
bool lease_drain_pauses(const struct hint *h);           /* ... and so are all requests */
nsec_t lease_drain_tick(struct hint *h, nsec_t now);

/* --- lock_waits.c --- */
/* A lock was refused, and its caller waits. False: it would wait for ever, EDEADLK. */
MUST_CHECK bool lock_wait_add(struct hint *h, const struct msg *op);
bool lock_waits_for_end(struct hint *h, const struct msg *m); /* of an expired session that has it */
void lock_wait_forget(struct hint *h, session_id_t session, uint64_t ino, uint64_t owner);
void lock_waits_freed(struct hint *h, uint64_t ino);
nsec_t lock_waits_tick(struct hint *h, nsec_t now);

/* --- mmap_conflict.c --- */
void mmap_conflict_arrived(struct hint *h, const struct msg *m);
void mmap_conflict_warn(struct hint *h, struct cluster_status *status);
