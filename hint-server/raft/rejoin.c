#include "hint-server/raft/rejoin.h"

#include "common/base/trace.h"

#define ASK_AGAIN (100 * NSEC_MSEC)
#define ROUND NSEC_SEC /* longer than any round trip, and long enough under load */
#define FIRST_TERM 1

static struct proof_peer *find(struct proof *p, server_id_t id)
{
	for (unsigned i = 0; i < p->peers; i++)
		if (p->peer[i].id == id)
			return &p->peer[i];
	return NULL;
}

static void follow_members(struct proof *p, const struct voter *v)
{
	struct proof old = *p;

	p->peers = 0;
	FOR_EACH_HINT(voter_members(v), e) {
		const struct proof_peer *known = find(&old, e->id);

		if (e->vote && e->id != p->self)
			p->peer[p->peers++] = known ? *known : (struct proof_peer){.id = e->id};
	}
}

/* Rounds of this module have term 0, unlike those of read_index.h, which only leaders begin. */
nsec_t proof_tick(struct proof *p, const struct voter *v, nsec_t now,
                  void (*send)(void *ctx, const struct msg *m), void *ctx)
{
	if (now < p->ask_at)
		return p->ask_at;
	p->ask_at = now + ASK_AGAIN;
	if (now >= p->round_ends) {
		p->round++;
		p->round_ends = now + ROUND;
	}
	follow_members(p, v);
	for (unsigned i = 0; i < p->peers; i++) {
		struct msg m = {.type = MSG_TYPE_term_check, .dst = p->peer[i].id};

		m.term_check.nonce = p->round;
		send(ctx, &m);
	}
	return p->ask_at;
}

static bool cluster_is_new(const struct proof *p, const struct voter *v)
{
	for (unsigned i = 0; i < p->peers; i++)
		if (!p->peer[i].first_term)
			return false;
	return hint_list_has_vote(voter_members(v), p->self);
}

/* Each answer describes the state after the round began. */
static bool caught_up(const struct proof *p, const struct voter *v)
{
	const struct hint_list *members = voter_members(v);
	uint64_t need = members->version;
	unsigned agree = 0;
	bool leader = false;

	for (unsigned i = 0; i < p->peers; i++) {
		if (p->peer[i].round != p->round || p->peer[i].term != voter_term(v))
			continue;
		agree++;
		need = MAX(need, p->peer[i].commit);
		leader |= p->peer[i].leads;
	}
	return leader && agree > hint_list_votes(members) / 2 && voter_applicable(v) >= need;
}

bool proof_is_foreign(const struct proof *p)
{
	unsigned differ = 0;

	for (unsigned i = 0; i < p->peers; i++) {
		if (p->peer[i].leads && p->peer[i].other_seed)
			return true;
		differ += p->peer[i].other_seed;
	}
	return differ > p->peers / 2;
}

bool proof_answer(struct proof *p, const struct voter *v, uint64_t seed, const struct msg *m)
{
	const struct msg_term_check_reply *r = &m->term_check_reply;
	bool leads = m->src == voter_leader(v) && r->term == voter_term(v);
	struct proof_peer *peer;

	follow_members(p, v);
	peer = find(p, m->src);
	if (!peer || r->nonce > p->round || r->nonce < peer->round)
		return false;
	if (peer->round != r->nonce || peer->term != r->term || peer->leads != leads) {
		peer->round = r->nonce;
		peer->term = r->term;
		peer->commit = r->commit;
		peer->leads = leads;
	}
	peer->first_term |= r->term == FIRST_TERM;
	peer->other_seed = r->seed && seed && r->seed != seed;
	if (proof_is_foreign(p))
		return false;
	if (voter_term(v) <= FIRST_TERM ? cluster_is_new(p, v) : caught_up(p, v)) {
		TRACE("proof.done term round", voter_term(v), p->round, 0, 0);
		return true;
	}
	return false;
}
