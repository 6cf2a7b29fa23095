/* A voter with a new log may be an old one that lost its memory: it may have voted and acknowledged
 * entries, and must not vote otherwise now (trap A8c). Until that is settled it does not vote; it
 * takes entries and acknowledges them. That holds for a server without a vote, too, which may have had one or
 * get one. It asks the voters, and may vote when
 *
 * - it is a voter, and all others are still in the first term: the cluster is new, nobody has ever voted; or
 * - a majority, counted without itself and with the leader among them, says that the leader's term is
 *   the newest, and its log holds all that the leader's held then: whatever it acknowledged or voted
 *   for before is part of that, or void. The members are the leader's then; none may be changing.
 *
 * So a new cluster starts once all its voters have been there, and a vote that was lost comes back
 * only while a majority of the others lives. One of two votes cannot come back: it has to be taken and given
 * again. Pure. */
#pragma once

#include "common/base/env.h"
#include "hint-server/raft/voter.h"

struct proof {
	server_id_t self;
	uint64_t round;
	nsec_t ask_at, round_ends;
	struct proof_peer {
		server_id_t id;
		bool first_term;   /* it answered so since this server started */
		bool other_seed;   /* its catalog was formatted with something else */
		uint64_t round;    /* of its newest answer */
		uint64_t term, commit; /* from its first answer in the round, */
		bool leads;            /* ... which came from the leader */
	} peer[VOTER_PEERS_MAX]; /* the other voters */
	unsigned peers;
};

/* Asks again when it is time; returns when that is. `send` gets a message complete but for src. */
nsec_t proof_tick(struct proof *p, const struct voter *v, nsec_t now,
                  void (*send)(void *ctx, const struct msg *m), void *ctx);
/* True if the leader, or most others, were formatted with another configuration than this server. */
bool proof_is_foreign(const struct proof *p);
/* Takes an answer to a question of this module. True: this voter may vote. */
MUST_CHECK bool proof_answer(struct proof *p, const struct voter *v, uint64_t seed, const struct msg *m);
