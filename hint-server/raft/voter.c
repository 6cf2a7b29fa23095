#include "hint-server/raft/voter_private.h"

#include "common/base/mem.h"
#include "common/base/trace.h"

#include <assert.h>
#include <stdio.h>

static_assert(VOTER_COMMAND == RAFT_COMMAND && VOTER_CHANGE == RAFT_CHANGE, "entry types are libraft's");

raft_time voter_now(const struct voter *v)
{
	return (raft_time)(v->env->now(v->env) / NSEC_MSEC);
}

void voter_fail(struct voter *v, int rc, const char *why)
{
	if (v->failed)
		return;
	v->failed = true;
	v->running = false;
	snprintf(v->why, sizeof(v->why), "%s", why);
	TRACE("voter.failed rc", rc, 0, 0, 0);
	v->ops->failed(v->ctx, rc);
}

const char *voter_why(const struct voter *v)
{
	return v->why;
}

bool voter_running(const struct voter *v)
{
	return v->running;
}

/* --- carrying out an update --- */

static void store_entries(struct voter *v, const struct raft_update *u)
{
	void *batch = u->entries.batch[0].batch;

	for (unsigned i = 0; i < u->entries.n; i++) {
		const struct raft_entry *e = &u->entries.batch[i];

		rlog_append(v->log, u->entries.index + i, e->term, (uint8_t)e->type, e->buf.base,
		            (uint32_t)e->buf.len);
		voter_members_stored(v, u->entries.index + i);
	}
	raft_free(batch);
}

static void carry_out(struct voter *v, const struct raft_update *u)
{
	if (u->flags & (RAFT_UPDATE_CURRENT_TERM | RAFT_UPDATE_VOTED_FOR))
		v->vote_needed = rlog_set_vote(v->log, raft_current_term(&v->raft),
		                               raft_voted_for(&v->raft));
	if (u->flags & RAFT_UPDATE_ENTRIES)
		store_entries(v, u);
	if (u->flags & RAFT_UPDATE_SNAPSHOT) {
		v->installing = true;
		v->replacing = v->replaced = false;
		v->reset_at = 0;
		v->incoming = u->snapshot.metadata;
		rlog_install_begin(v->log, v->incoming.index, v->incoming.term);
	}
	if (u->flags & RAFT_UPDATE_MESSAGES)
		voter_post_all(v, u);
	rlog_flush(v->log);
}

int voter_step(struct voter *v, struct raft_event *e)
{
	struct raft_update u;
	int rc;

	CHECK(!v->stepping);
	v->stepping = true;
	e->time = voter_now(v);
	e->capacity = UINT16_MAX;
	memset(&u, 0, sizeof(u));
	rc = raft_step(&v->raft, e, &u);
	if (rc == 0)
		carry_out(v, &u);
	v->stepping = false;
	return rc ? rc : voter_members_stepped(v);
}

void voter_tell(struct voter *v)
{
	server_id_t leader = voter_leader(v);

	if (!v->running || (voter_applicable(v) == v->commit_told && v->raft.state == v->state_told &&
	                    v->raft.current_term == v->term_told && leader == v->leader_told))
		return;
	if (leader)
		v->refused = v->yields = 0;
	v->commit_told = voter_applicable(v);
	v->state_told = v->raft.state;
	v->term_told = v->raft.current_term;
	v->leader_told = leader;
	v->ops->progress(v->ctx);
}

/* --- what the log reports --- */

/* Raft accepted a snapshot: first the log notes it, then the state machine is replaced, then the
 * log is emptied, then raft hears of it. A crash at any point is settled by voter_start(). */
static void install_go_on(struct voter *v)
{
	struct raft_event e = {.type = RAFT_PERSISTED_SNAPSHOT};

	if (!v->replacing && rlog_install_durable(v->log)) {
		v->replacing = true;
		v->ops->install(v->ctx, v->incoming.index, v->incoming.term);
	}
	if (!v->replaced || rlog_busy(v->log))
		return; /* called again */
	if (!v->reset_at) {
		v->reset_at = rlog_reset(v->log, v->incoming.index, v->incoming.term);
		rlog_flush(v->log);
	}
	if (rlog_vote_durable(v->log) < v->reset_at)
		return;
	v->installing = false;
	e.persisted_snapshot.metadata = v->incoming;
	e.persisted_snapshot.last = true;
	voter_members_reset(v, &v->installed, &e.persisted_snapshot.metadata);
	if (voter_step(v, &e))
		voter_fail(v, ERR_CORRUPT, "raft refused an installed snapshot");
}

void voter_installed(struct voter *v, int rc, const struct hint_list *members)
{
	if (v->failed)
		return;
	if (rc) {
		voter_fail(v, rc, "a snapshot from the leader could not be installed");
		return;
	}
	v->replaced = true;
	v->installed = *members;
	install_go_on(v);
	voter_tell(v);
}

static void report_durable(struct voter *v)
{
	struct raft_event e = {.type = RAFT_PERSISTED_ENTRIES};

	e.persisted_entries.index = rlog_durable(v->log);
	if (v->raft.state == RAFT_CANDIDATE || e.persisted_entries.index <= v->raft.last_stored)
		return;
	if (voter_step(v, &e))
		voter_fail(v, ERR_CORRUPT, "raft could not go on after a log write");
}

static void on_durable(void *ctx)
{
	struct voter *v = ctx;

	if (v->failed)
		return;
	if (v->sole_start && rlog_vote_durable(v->log) >= v->vote_needed) {
		v->sole_start = false;
		if (voter_start_raft(v))
			return;
	}
	voter_outbox_send(v);
	if (!v->running)
		return;
	if (v->installing)
		install_go_on(v);
	else
		report_durable(v);
	voter_tell(v);
}

static void on_failed(void *ctx, int rc)
{
	struct voter *v = ctx;

	voter_fail(v, rc, rlog_why(v->log));
}

static void on_loaded(void *ctx, int rc)
{
	struct voter *v = ctx;

	if (rc)
		snprintf(v->why, sizeof(v->why), "%s", rlog_why(v->log));
	v->ops->loaded(v->ctx, rc);
}

const struct rlog_ops voter_log_ops = {on_loaded, on_durable, on_failed};

/* --- events --- */

/* A leader's timeout must not come more often than heartbeats: libraft counts a follower as unreachable if it
 * has not answered since the last one. */
static nsec_t timeout_due(const struct voter *v)
{
	nsec_t due = (nsec_t)raft_timeout(&v->raft) * NSEC_MSEC;

	if (v->raft.state == RAFT_LEADER)
		return MAX(due, v->timed_out_at + v->config.heartbeat_ms * NSEC_MSEC);
	return MAX(due, (nsec_t)v->patient_until * NSEC_MSEC);
}

/* True while a sole voter that has lost its term must not take the lead again. */
static bool sole_waits(struct voter *v)
{
	if (v->raft.state != RAFT_FOLLOWER || !voter_is_sole(v))
		return false;
	if (v->sole_term != v->raft.current_term) {
		voter_raise_sole_term(v);
		v->raft.current_term = v->sole_term;
		v->raft.voted_for = v->config.self;
		v->raft.follower_state.current_leader.id = 0;
		v->raft.follower_state.match = 0;
	}
	return rlog_vote_durable(v->log) < v->vote_needed;
}

nsec_t voter_tick(struct voter *v, nsec_t now)
{
	struct raft_event e = {.type = RAFT_TIMEOUT};

	if (!v->running)
		return NSEC_NEVER;
	if (!voter_may_vote(v))
		return now + v->config.heartbeat_ms * NSEC_MSEC; /* it is never a candidate */
	voter_stand_soon(v);
	if (now >= timeout_due(v) && !sole_waits(v)) {
		v->timed_out_at = now;
		v->yielded = false;
		if (voter_step(v, &e))
			voter_fail(v, ERR_CORRUPT, "raft could not handle a timeout");
		voter_tell(v);
		if (!v->running)
			return NSEC_NEVER;
	}
	return MAX(timeout_due(v), now + NSEC_MSEC);
}

bool voter_append(struct voter *v, struct raft_entry *entries, unsigned n)
{
	struct raft_event e = {.type = RAFT_SUBMIT, .submit = {entries, n}};
	int rc;

	/* Makes libraft send to a follower that was idle. Otherwise that would get the entry only with the
	 * next heartbeat. */
	raft_set_heartbeat_timeout(&v->raft, 0);
	rc = voter_step(v, &e);
	raft_set_heartbeat_timeout(&v->raft, v->config.heartbeat_ms);
	if (rc)
		raft_free(entries[0].batch);
	return rc == 0;
}

uint64_t voter_submit(struct voter *v, unsigned n, const struct span *command)
{
	struct raft_entry *entries;
	uint64_t first = rlog_last(v->log) + 1;
	size_t bytes = 0;
	uint8_t *batch;
	bool appended;

	if (!voter_leads(v) || n == 0)
		return 0;
	for (unsigned i = 0; i < n; i++)
		bytes += command[i].len;
	entries = mem_new_array(n, sizeof(*entries));
	entries[0].batch = batch = raft_malloc(bytes);
	CHECK(batch);
	for (unsigned i = 0; i < n; i++) {
		entries[i] = (struct raft_entry){
			.term = v->raft.current_term, .type = RAFT_COMMAND,
			.buf = {batch, command[i].len}, .batch = entries[0].batch,
		};
		memcpy(batch, command[i].p, command[i].len);
		batch += command[i].len;
	}
	appended = voter_append(v, entries, n);
	mem_free(entries);
	return appended ? first : 0;
}

/* libraft knows the committed members already, and ignores those of an index that is not newer. */
static void checkpoint(struct voter *v, uint64_t index, unsigned trailing)
{
	struct raft_event e = {.type = RAFT_SNAPSHOT};

	e.snapshot.metadata.index = index;
	e.snapshot.metadata.term = rlog_term_of(v->log, index);
	e.snapshot.metadata.configuration_index = 1;
	e.snapshot.trailing = trailing;
	if (voter_step(v, &e)) {
		voter_fail(v, ERR_CORRUPT, "raft refused a checkpoint");
		return;
	}
	if (v->raft.trail.offset > rlog_base(v->log))
		rlog_trim(v->log, v->raft.trail.offset);
	rlog_flush(v->log);
}

void voter_checkpoint(struct voter *v, uint64_t index, unsigned trailing)
{
	if (v->running && !v->installing && index > v->raft.trail.snapshot.index)
		checkpoint(v, index, trailing);
}

void voter_trim_beginning(struct voter *v, uint64_t durable)
{
	if (v->running && !v->installing)
		checkpoint(v, durable, (unsigned)(durable - VOTER_BEGINNING));
}

void voter_release(struct voter *v, uint64_t index, unsigned trailing)
{
	if (!v->running || v->installing || index <= trailing)
		return;
	rlog_release(v->log, index - trailing);
	rlog_flush(v->log);
}

void voter_choke(struct voter *v, bool choked)
{
	v->choked = choked;
}

void voter_stepdown(struct voter *v)
{
	voter_hand_over(v, 0);
}

void voter_hand_over(struct voter *v, server_id_t to)
{
	struct raft_event e = {.type = RAFT_TRANSFER};

	e.transfer.server_id = to;
	if (!voter_leads(v))
		return;
	if (voter_step(v, &e))
		TRACE("voter.stepdown nobody to take over", 0, 0, 0, 0);
	else
		v->handed_over_term = voter_term(v);
}

uint64_t voter_handed_over_term(const struct voter *v)
{
	return v->handed_over_term;
}

/* --- state --- */

bool voter_leads(const struct voter *v)
{
	return v->running && v->raft.state == RAFT_LEADER;
}

server_id_t voter_leader(const struct voter *v)
{
	raft_id id = 0;
	const char *address;

	if (v->running)
		raft_leader((struct raft *)(uintptr_t)&v->raft, &id, &address);
	return (server_id_t)id;
}

bool voter_may_vote(const struct voter *v)
{
	return rlog_proven(v->log);
}

void voter_prove(struct voter *v)
{
	rlog_prove(v->log);
	rlog_flush(v->log);
}

uint64_t voter_term(const struct voter *v)
{
	return v->inited ? raft_current_term(&v->raft) : 0;
}

uint64_t voter_commit(const struct voter *v)
{
	return v->inited ? raft_commit_index(&v->raft) : 0;
}

uint64_t voter_applicable(const struct voter *v)
{
	return v->installing ? 0 : MIN(voter_commit(v), rlog_durable(v->log));
}

uint64_t voter_last(const struct voter *v)
{
	return rlog_last(v->log);
}

uint64_t voter_match(const struct voter *v, server_id_t peer)
{
	raft_index index;

	if (!voter_leads(v) || raft_match_index(&v->raft, peer, &index))
		return 0;
	return voter_refills(v, peer) ? voter_peer(v, peer)->has : index;
}

struct rlog *voter_log(struct voter *v)
{
	return v->log;
}
