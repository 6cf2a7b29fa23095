/* The inside of leases/. */
#pragma once

#include "hint-server/quorum/state.h"

/* A session as a holder of shared leases. It outlives the session until its holds are freed (reap.c). */
struct lessee {
	UT_hash_handle hh;
	session_id_t id;
	server_id_t server;
	nsec_t shared_until;            /* its shared leases are certainly over then */
	struct hold *holds;
	unsigned n_holds, n_recalled;
	server_id_t granted_via;        /* the neighbour that its last shared data lease was sent through */
	unsigned trim_due;              /* holds to ask about (trim.c) */
	struct lessee *next_ended;      /* in struct reap */
	uint64_t *unlogged;             /* by slot: seq of the last request granted a shared lease; or NULL */
};

/* A shared lease: META or DATA of one inode, of one session. */
struct hold {
	struct hold *next, *prev;       /* of the inode */
	struct hold *s_next, *s_prev;   /* of the session */
	struct hold *r_next, *r_prev;   /* of all that are recalled */
	struct lessee *lessee;
	struct ilease *il;
	uint8_t what;
	bool nameless;                  /* on the data of a file that had no name when it was granted */
	nsec_t granted_at;
	uint64_t recall;                /* id of the recall; 0: none */
	nsec_t recalled_at, resend_at;
	uint64_t spare_check;           /* id of the last one since it was granted; 0: none */
};

/* --- leases.c --- */
struct lessee *lessee_find(const struct hint *h, session_id_t id); /* NULL: not granted anything yet */
struct lessee *lessee_get(struct hint *h, const struct sess *s);
struct ilease *lease_get(struct hint *h, uint64_t ino);  /* created if it is new */
void lease_maybe_free(struct hint *h, struct ilease *il);
void hold_drop(struct hint *h, struct hold *d);          /* lease_maybe_free() comes next */
void recall_hold(struct hint *h, struct hold *d);
/* `patient`: for background work. It has no deadline until recall_hurry(), or another recall that has one. */
void recall_exclusive(struct hint *h, struct ilease *il, const struct sess *s, uint8_t to, bool patient);
void recall_hurry(struct hint *h, struct ilease *il);

/* --- trim.c --- */
void trim_count(struct hint *h, struct lessee *s);       /* it is about to get one more hold */

/* --- the term ends --- */
void reap_term(struct hint *h);                          /* all lessees and leases */
void lock_waits_drop(struct hint *h);
void grace_lost(struct hint *h);
