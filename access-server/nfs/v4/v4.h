/* NFS 4.1 and 4.2: compounds, clients and their leases, sessions, opens and byte-range locks.
 *
 * An operation on files runs as one or more steps, which are procedures of v3/ or functions like them.
 *
 * The room owns all client state. That state is in memory only: after a failover a client reclaims its opens
 * and locks, and the catalog decides. The room calls serve/, fence/ and v3/. Only nfs.c calls it, apart from
 * the callbacks in v3.h. compound.h has its inside. */
#pragma once

#include "access-server/nfs/serve/serve.h"

#define LAPSED_MAX 256

struct nfs_v4 {
	struct nfs_client *by_id;
	struct nfs_session *sessions;
	struct state *states, *uses;   /* states.c */
	uint64_t next_state;
	unsigned denying;              /* how many opens deny something */
	struct kept_file *asking;      /* courtesy.c: those that wait for the volume */
	unsigned kept_locks;
	struct marker *markers;
	uint64_t lapsed[LAPSED_MAX];   /* keys of expired clients that were dropped with their opens */
	unsigned lapsed_at;
	nsec_t looked;                 /* the last tick */
	nsec_t session_for;            /* the longest remaining validity that this server's session has had */
	uint64_t calls, under_way;
	uint64_t repeated;             /* replies from the slots' cache */
};

/* Takes ownership of a call of NFS 4. */
void compound_begin(struct nfs *n, struct nfs_call *c);
/* The client has moved to another server: no further operation of the compound starts. */
void compound_left(struct compound *co);
/* Expires leases, and retries what waits for the catalog. */
void clients_tick(struct nfs *n, nsec_t now);
/* After serve_drop_all(), before writers_free(). */
void clients_free(struct nfs *n);
