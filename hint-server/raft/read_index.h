/* Linearizable reads (trap B6): has a majority confirmed, in a round that began after the request arrived,
 * that the leader's term is still the newest?
 *
 * Rounds are numbered; a peer's answer to round n confirms all up to n. A few rounds may be under way at
 * once; requests that come meanwhile share the next. Pure; leader only. */
#pragma once

#include "common/base/env.h"
#include "common/wire/msg.h"
#include "hint-server/raft/voter.h"

#define READ_ROUNDS_MAX 8   /* under way at once */

struct read_index {
	uint64_t term;
	bool over;           /* said with each round from now on */
	uint64_t wanted;     /* the highest round that anybody waits for */
	uint64_t sent;
	uint64_t confirmed;
	nsec_t resend_at;
	nsec_t began[READ_ROUNDS_MAX + 1]; /* by round, of the last ones */
	struct read_peer {
		server_id_t id;
		uint64_t acked;
		nsec_t older;    /* it confirmed no earlier term after this; valid once `acked` */
	} peer[VOTER_PEERS_MAX]; /* the other voters */
	unsigned peers;
};

/* This server leads in a new term: rounds of older ones do not count. */
void read_index_reset(struct read_index *r, uint64_t term);
/* From now on a majority of these counts, also for the rounds under way. */
void read_index_members(struct read_index *r, server_id_t self, const struct hint_list *members);
/* The round a request that arrives now has to wait for. */
uint64_t read_index_join(struct read_index *r);
/* Sends what is due; `send` gets a complete message but for src. */
void read_index_flush(struct read_index *r, nsec_t now,
                      void (*send)(void *ctx, const struct msg *m), void *ctx);
/* Tells all voters that shared leases are over: term_check.over. */
void read_index_over(struct read_index *r, void (*send)(void *ctx, const struct msg *m), void *ctx);
/* A peer's answer. True if `confirmed` rose. */
bool read_index_answer(struct read_index *r, const struct msg *m, nsec_t now);
/* True if a majority has answered in this term, this server among them; `own` is when it last confirmed an
 * earlier term. *out: since then no majority has confirmed an earlier term. */
bool read_index_older(const struct read_index *r, nsec_t own, nsec_t *out);
/* True if a round that began after `since` has been confirmed. */
bool read_index_fresh(const struct read_index *r, nsec_t since);
nsec_t read_index_due(const struct read_index *r);
