/* Members that change, one vote at a time (Ongaro's dissertation, chapter 4; trap A18).
 *
 * A change is in force from the moment it is in the log, and the next one is appended only when it is
 * committed. This file follows that from the log itself. libraft (0.22.1) keeps its own account and errs in
 * some schedules, which are avoided here, in voter_out.c and in voter_in.c. If the two ever disagree, the
 * server stops. */
#include "hint-server/raft/voter_private.h"

#include "common/base/trace.h"

#define BARRIER_BYTES 8 /* as libraft's own */

const struct hint_list *voter_members(const struct voter *v)
{
	return &v->members;
}

uint64_t voter_origin(const struct voter *v)
{
	return v->committed.origin;
}

bool voter_is_sole(const struct voter *v)
{
	return hint_list_votes(&v->members) == 1 && hint_list_has_vote(&v->members, v->config.self);
}

struct peer_state *voter_peer(const struct voter *v, uint64_t id)
{
	for (unsigned i = 0; i < v->members.n; i++)
		if (v->state[i].id == id)
			return (struct peer_state *)(uintptr_t)&v->state[i];
	return NULL;
}

void voter_read_change(const struct rlog_entry *e, uint64_t index, struct hint_list *out)
{
	CHECK(raft_change_decode((struct span){e->data, e->len}, index, out) == 0);
}

/* --- following the log --- */

static uint64_t index_of(const struct hint_list *l)
{
	return l->version ? l->version : 1;
}

static void put_in_force(struct voter *v, const struct hint_list *l)
{
	struct peer_state state[VOTER_PEERS_MAX] = {0};

	for (unsigned i = 0; i < l->n; i++) {
		const struct peer_state *known = voter_peer(v, l->entry[i].id);

		state[i] = known ? *known : (struct peer_state){.id = l->entry[i].id};
	}
	memcpy(v->state, state, sizeof(state));
	v->members = *l;
	TRACE("voter.members version n votes", l->version, l->n, hint_list_votes(l), 0);
	if (v->ops->members)
		v->ops->members(v->ctx);
}

void voter_members_reset(struct voter *v, const struct hint_list *applied, struct raft_snapshot_metadata *meta)
{
	v->committed = applied->version ? *applied : v->config.first;
	put_in_force(v, &v->committed);
	if (!meta)
		return;
	raft_change_configuration(&v->members, &meta->configuration);
	meta->configuration_index = index_of(&v->members);
}

void voter_members_stored(struct voter *v, uint64_t index)
{
	const struct rlog_entry *e = rlog_get(v->log, index);
	struct hint_list next;

	if (index <= index_of(&v->committed))
		return;
	if (index <= v->members.version) /* that change is overwritten */
		put_in_force(v, &v->committed);
	if (e->type != RAFT_CHANGE)
		return;
	voter_read_change(e, index, &next);
	v->committed = v->members;
	put_in_force(v, &next);
}

static bool is_pending(const struct voter *v)
{
	return v->members.version != v->committed.version;
}

static int confirm(struct voter *v)
{
	struct raft_event e = {.type = RAFT_CONFIGURATION};

	v->committed = v->members;
	e.configuration.index = v->members.version;
	raft_change_configuration(&v->members, &e.configuration.conf);
	return voter_step(v, &e);
}

int voter_members_stepped(struct voter *v)
{
	const struct raft *r = &v->raft;
	const uint64_t in_force = r->configuration_uncommitted_index ? r->configuration_uncommitted_index
	                                                             : r->configuration_committed_index;

	if (v->installing)
		return 0;
	if (in_force != index_of(&v->members)) {
		voter_fail(v, ERR_CORRUPT, "raft has other members than its log");
		return 0;
	}
	return is_pending(v) && r->commit_index >= v->members.version ? confirm(v) : 0;
}

/* libraft remembers one change that is not confirmed, and the members before it. If the next one came first and
 * were overwritten later, it would go back by two. A change proves that the one before it is committed. */
int voter_members_arrive(struct voter *v, const struct raft_append_entries *a)
{
	if (!is_pending(v) || v->installing || a->n_entries == 0 || a->entries[0].type != RAFT_CHANGE ||
	    a->prev_log_index < v->members.version ||
	    rlog_term_of(v->log, a->prev_log_index) != a->prev_log_term)
		return 0;
	return confirm(v);
}

/* --- on the leader --- */

/* Suppose that only the demoted server got the entry, and the leader died. That server would never stand, and
 * refuse its vote to those with a shorter log, who may need it. */
bool voter_withholds(const struct voter *v, uint64_t index, uint64_t to)
{
	return is_pending(v) && index >= v->members.version &&
	       hint_list_has_vote(&v->committed, (server_id_t)to) &&
	       !hint_list_has_vote(&v->members, (server_id_t)to);
}

static bool append_one(struct voter *v, enum raft_entry_type type, struct raft_buffer buf)
{
	struct raft_entry entry = {.term = v->raft.current_term, .type = type, .buf = buf, .batch = buf.base};

	CHECK(buf.base);
	return voter_append(v, &entry, 1);
}

/* An earlier leader may have left a change that this one never saw. The two would be two steps apart, and have
 * a majority each. Once an entry of this term is committed, nobody with that change can be elected. */
static bool term_is_established(struct voter *v)
{
	const uint64_t term = v->raft.current_term;

	if (rlog_term_of(v->log, v->raft.commit_index) == term)
		return true;
	if (rlog_term_of(v->log, rlog_last(v->log)) != term)
		(void)append_one(v, RAFT_BARRIER,
		                 (struct raft_buffer){raft_calloc(1, BARRIER_BYTES), BARRIER_BYTES});
	return false;
}

/* libraft keeps its followers' progress by their places, and rebuilds that only when their number changes. */
static void check_one_step(const struct voter *v, const struct hint_list *next)
{
	const struct hint_list *now = &v->members;
	unsigned differ = 0;

	FOR_EACH_HINT(now, e)
		differ += e->vote && !hint_list_has_vote(next, e->id);
	FOR_EACH_HINT(next, e) {
		differ += e->vote && !hint_list_has_vote(now, e->id);
		CHECK(next->n != now->n || e->id == now->entry[e - next->entry].id);
	}
	CHECK(differ <= (next->n == now->n));
	CHECK(next->origin && hint_list_has_vote(next, v->config.self));
}

bool voter_change(struct voter *v, const struct hint_list *members)
{
	struct hint_list next = *members;

	if (!voter_leads(v) || is_pending(v) || !term_is_established(v))
		return false;
	check_one_step(v, &next);
	next.version = rlog_last(v->log) + 1;
	return append_one(v, RAFT_CHANGE, raft_change_encode(&next));
}
