#include "hint-server/raft/voter_private.h"

#include "common/base/mem.h"
#include "common/base/trace.h"

#include <stdio.h>

/* What this server has trimmed is committed: such entries are the same in every leader's log.
 * libraft no longer knows their terms and would append them again, or refuse a message that begins
 * before; so the message is made to begin at the first committed entry that it knows. */
static void skip_trimmed(const struct voter *v, struct raft_append_entries *a, struct raft_entry *all)
{
	const struct raft_trail *t = &v->raft.trail;
	uint64_t first = t->snapshot.index > t->offset ? t->offset + 1 : t->offset;
	unsigned n;

	if (a->prev_log_index > t->offset || a->prev_log_index >= first)
		return;
	n = (unsigned)MIN(first - a->prev_log_index, a->n_entries);
	a->n_entries -= n;
	if (a->n_entries > 0)
		memmove(all, all + n, a->n_entries * sizeof(*all));
	a->prev_log_index = first;
	a->prev_log_term = rlog_term_of(v->log, first);
}

/* True for a refusal that is out of date: the same entries were acknowledged since, or the voter lost them
 * (voter_refill.c). libraft (0.22.1) would go back behind the entries known to match, ignore later answers,
 * and never send this server an entry again. */
static bool refusal_overtaken(const struct voter *v, const struct raft_message *m)
{
	const struct raft_append_entries_result *r = &m->append_entries_result;
	raft_index match;

	return v->raft.state == RAFT_LEADER && r->term == v->raft.current_term && r->rejected > 0 &&
	       raft_match_index(&v->raft, m->server_id, &match) == 0 && r->rejected <= match;
}

/* True if too many entries already wait in memory for room in the log. */
static bool too_much(const struct voter *v, const struct raft_message *m)
{
	uint64_t used, total;

	if (!v->choked || m->type != RAFT_APPEND_ENTRIES || m->append_entries.n_entries == 0)
		return false;
	rlog_space(v->log, &used, &total);
	return used > total - total / 4;
}

static bool out_of_place(const struct voter *v, const struct raft_message *m)
{
	if (!voter_may_vote(v) && (m->type == RAFT_REQUEST_VOTE || m->type == RAFT_TIMEOUT_NOW))
		return true;
	/* This server is not a candidate any more. libraft (0.22.1) would first check whether it is in a
	 * pre-vote, by reading memory that a follower uses for a pointer. Depending on that address, a late
	 * answer raised the term and deposed the leader. */
	if (m->type == RAFT_REQUEST_VOTE_RESULT)
		return v->raft.state != RAFT_CANDIDATE || !voter_counts(v, &m->request_vote_result);
	if (m->type == RAFT_APPEND_ENTRIES_RESULT)
		return refusal_overtaken(v, m);
	if (m->type == RAFT_APPEND_ENTRIES)
		return v->raft.state == RAFT_LEADER && m->append_entries.term == v->raft.current_term;
	return false;
}

/* See VOTER_BEGINNING. The leader sends a snapshot once it has trimmed its log. */
static bool builds_on_own_beginning(const struct voter *v, const struct msg *m, const struct raft_message *rm)
{
	return rm->type == RAFT_APPEND_ENTRIES && rm->append_entries.prev_log_index < VOTER_BEGINNING &&
	       m->raft.origin && !voter_may_vote(v);
}

/* libraft refuses its vote unless its own log gives it one. But the candidate may have the entry that does, and
 * need this very vote before it can pass that on. Candidates count only those who vote by their own log. */
static int step_as_voter(struct voter *v, struct raft_event *e)
{
	struct raft_configuration *conf = &v->raft.configuration;
	struct raft_server *self = NULL;
	int rc;

	for (unsigned i = 0; i < conf->n; i++)
		if (conf->servers[i].id == v->config.self && conf->servers[i].role != RAFT_VOTER)
			self = &conf->servers[i];
	if (!self)
		return voter_step(v, e);
	self->role = RAFT_VOTER;
	rc = voter_step(v, e); /* it changes no members, so `self` stays */
	self->role = RAFT_STANDBY;
	return rc;
}

/* libraft (0.22.1) sends TimeoutNow once, at the successor's first answer, even if that still lacks entries. It
 * is ignored then, and the cluster waits for an election. So each answer brings another one. */
static void repeat_timeout_now(struct voter *v, const struct raft_message *m)
{
	if (m->type == RAFT_APPEND_ENTRIES_RESULT && v->raft.state == RAFT_LEADER &&
	    v->raft.leader_state.transferee == m->server_id)
		v->raft.leader_state.transferring = false;
}

/* The sender need not be a member: it may have become one while this server was away. */
void voter_recv(struct voter *v, const struct msg *m)
{
	struct raft_message rm;
	struct raft_event e = {.type = RAFT_RECEIVE};
	struct peer_state *peer = voter_peer(v, m->src);
	char address[16];
	void *batch;
	int rc;

	if (!v->running || m->src == v->config.self)
		return;
	if (raft_wire_decode(m->raft.bytes, m->src, &rm)) {
		TRACE("voter.bad_message from", m->src, 0, 0, 0);
		return;
	}
	if (peer)
		peer->heard = v->env->now(v->env);
	if (peer && rm.type == RAFT_APPEND_ENTRIES_RESULT)
		voter_answered(v, &rm);
	if (out_of_place(v, &rm) || too_much(v, &rm) || builds_on_own_beginning(v, m, &rm) ||
	    (rm.type == RAFT_APPEND_ENTRIES && voter_members_arrive(v, &rm.append_entries))) {
		raft_wire_free(&rm, true);
		return;
	}
	if (rm.type == RAFT_REQUEST_VOTE)
		voter_asked(v, &rm.request_vote);
	repeat_timeout_now(v, &rm);
	snprintf(address, sizeof(address), "%u", m->src);
	rm.server_address = address;
	batch = rm.type == RAFT_APPEND_ENTRIES && rm.append_entries.n_entries
	                ? rm.append_entries.entries[0].batch : NULL;
	if (rm.type == RAFT_APPEND_ENTRIES && !v->installing)
		skip_trimmed(v, &rm.append_entries, rm.append_entries.entries);
	if (batch && rm.append_entries.n_entries == 0)
		raft_free(batch);
	e.receive.message = &rm;
	v->outdated = rm.type == RAFT_APPEND_ENTRIES && rm.append_entries.term < v->raft.current_term;
	rc = rm.type == RAFT_REQUEST_VOTE ? step_as_voter(v, &e) : voter_step(v, &e);
	v->outdated = false;
	if (rm.type == RAFT_APPEND_ENTRIES)
		mem_free(rm.append_entries.entries);
	if (rc == 0 && rm.type == RAFT_REQUEST_VOTE_RESULT && !rm.request_vote_result.vote_granted)
		voter_refused(v);
	if (rc)
		voter_fail(v, ERR_CORRUPT, "the leader's log contradicts what was committed here");
	voter_tell(v);
}

bool voter_wants_install(const struct voter *v, uint64_t index, uint64_t term)
{
	return v->running && !v->installing && index > rlog_base(v->log) &&
	       rlog_term_of(v->log, index) != term;
}

void voter_snapshot_received(struct voter *v, server_id_t from, uint64_t leader_term,
                             uint64_t index, uint64_t term)
{
	struct raft_message m = {.type = RAFT_INSTALL_SNAPSHOT, .server_id = from};
	struct raft_event e = {.type = RAFT_RECEIVE};
	char address[16];

	if (!voter_wants_install(v, index, term) || leader_term < v->raft.current_term ||
	    (v->raft.state == RAFT_LEADER && leader_term == v->raft.current_term))
		return;
	snprintf(address, sizeof(address), "%u", from);
	m.server_address = address;
	m.install_snapshot.term = leader_term;
	m.install_snapshot.last_index = index;
	m.install_snapshot.last_term = term;
	e.receive.message = &m; /* without members: they are known once it is installed */
	if (voter_step(v, &e))
		voter_fail(v, ERR_CORRUPT, "raft refused a snapshot");
	voter_tell(v);
}
