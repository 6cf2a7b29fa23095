/* A term of leadership: its beginning, its end, and the rounds in which a majority confirms it.
 *
 *   follower --leader_begin()--> elected --(applied up to ready_index)--> ready --leader_end()--> follower */
#include "common/base/mem.h"
#include "common/base/trace.h"
#include "hint-server/quorum/state.h"

static void replace(struct hint *h)
{
	mem_free(h->leader);
	h->leader = mem_new(sizeof(*h->leader));
}

void leader_begin(struct hint *h)
{
	replace(h);
	h->leader->elected = true;
	h->leader->term = voter_term(h->voter);
	h->leader->since = hint_now(h);
	/* Includes the barrier that libraft appends if it is needed: trap B6. */
	h->leader->ready_index = voter_last(h->voter);
	/* Answers to questions of an earlier leader must not match those of this one: they are out of date. */
	h->node.last_id = MAX(h->node.last_id, h->leader->term << 32);
	read_index_reset(&h->leader->reads, h->leader->term);
	leader_follow_members(h);
	voters_lead(h);
	TRACE("hint.leads term ready_index", h->leader->term, h->leader->ready_index, 0, 0);
}

bool leader_becomes_ready(struct hint *h)
{
	if (!h->leader->elected || h->leader->ready || catalog_applied(h->catalog) < h->leader->ready_index)
		return false;
	h->leader->ready = true;
	hint_retry(h, RETRY_ALL);
	TRACE("hint.ready term", h->leader->term, 0, 0, 0);
	return true;
}

void leader_end(struct hint *h)
{
	TRACE("hint.follows term", h->leader->term, 0, 0, 0);
	proposals_drop(h);
	snapshots_stop(h->snapshots);
	replace(h);
}

/* --- rounds --- */

void leader_follow_members(struct hint *h)
{
	read_index_members(&h->leader->reads, h->config.server, voter_members(h->voter));
}

uint64_t leader_join_round(struct hint *h)
{
	return read_index_join(&h->leader->reads);
}

bool leader_send_rounds(struct hint *h)
{
	const uint64_t confirmed = h->leader->reads.confirmed;

	read_index_flush(&h->leader->reads, hint_now(h), hint_send, h);
	if (h->leader->reads.confirmed == confirmed)
		return false;
	hint_retry(h, RETRY_NEW);
	return true;
}

void leader_round_answered(struct hint *h, const struct msg *m)
{
	if (read_index_answer(&h->leader->reads, m, hint_now(h)))
		hint_retry(h, RETRY_NEW);
}

void leader_announce_drained(struct hint *h)
{
	read_index_over(&h->leader->reads, hint_send, h);
}
