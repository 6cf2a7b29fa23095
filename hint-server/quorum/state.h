/* The state of a hint server, room by room. A room calls only the rooms before it:
 *
 *   raft/ < node/ < sessions/ < leases/ < jobs/ < requests/ < health/ < admin/ < the entry points (hint*.c)
 *
 * Each room declares its part in its own header, and only that room writes it. Any room may read it. */
#pragma once

#include "hint-server/admin/admin.h"
#include "hint-server/health/state.h"
#include "hint-server/quorum/jobs/jobs.h"
#include "hint-server/quorum/leases/leases.h"
#include "hint-server/quorum/node/node.h"
#include "hint-server/quorum/requests/requests.h"
#include "hint-server/quorum/sessions/sessions.h"
#include "hint-server/raft/rejoin.h"

/* Everything that lasts for one term of leadership. leader_begin() creates it and leader_end() discards it,
 * so a new field needs no reset. If a field owns memory, its room's *_drop() frees that. A follower has one
 * that is all zero. */
struct leader {
	/* node/ */
	bool elected;
	bool ready;                     /* it has applied everything that earlier leaders committed */
	uint64_t term;
	nsec_t since;
	uint64_t ready_index;           /* the last entry in the log at the election: B6 */
	struct read_index reads;
	struct proposals proposals;
	uint8_t level_proposed;         /* it has proposed to raise the cluster's level to this one */
	uint64_t orders_audited;

	struct sessions_term sessions;
	struct leases_term leases;
	struct jobs_term jobs;
	struct requests_term requests;
	struct health_term health;
	struct admin_term admin;
};

struct hint {
	/* Set once, at the start. */
	struct env *env;
	struct disk *disk;
	struct kv *kv;
	struct hint_config config;
	struct catalog *catalog;
	struct voter *voter;
	struct snapshots *snapshots;
	struct incoming *incoming;
	uint64_t seed;                  /* hash of what its catalog was formatted with; 0: unknown */
	bool started, fresh;

	/* The entry points' own. */
	unsigned depth;                 /* nesting of entry points: the outermost one tidies up */
	nsec_t tick_due;                /* when the next tick was asked for */
	bool apply_rests;               /* applying has used up its time slice, and goes on at the next tick */
	struct catalog_reply reply;     /* to the entry that is being applied */
	struct proof proof;

	/* The rooms' state that outlasts a term. */
	struct node_state node;
	struct sessions_state sessions;
	struct leases_state leases;
	struct jobs_state jobs;
	struct requests_state requests;
	struct admin_state admin;

	struct leader *leader;          /* never NULL */
};
