#include "hint-server/raft/rejoin.h"

#include "common/base/trace.h"

#define ASK_AGAIN (100 * NSEC_MSEC)
#define ROUND NSEC_SEC /* longer than any round trip, and long enough under load */
#define FIRST_TERM 1

/* Rounds of this module have term 0, unlike those of read_index.h, which only leaders begin. */
nsec_t proof_tick(struct proof *p, const struct voter_config *c, nsec_t now,
                  void (*send)(void *ctx, const struct msg *m), void *ctx)
{
	if (now < p->ask_at)
		return p->ask_at;
	p->ask_at = now + ASK_AGAIN;
	if (now >= p->round_ends) {
		p->round++;
		p->round_ends = now + ROUND;
	}
	for (unsigned i = 0; i < c->peers; i++) {
		struct msg m = {.type = MSG_TYPE_term_check, .dst = c->peer[i].id};

		if (c->peer[i].id == c->self || !c->peer[i].vote)
			continue;
		m.term_check.nonce = p->round;
		send(ctx, &m);
	}
	return p->ask_at;
}

static bool cluster_is_new(const struct proof *p, const struct voter_config *c)
{
	for (unsigned i = 0; i < c->peers; i++)
		if (c->peer[i].vote && c->peer[i].id != c->self && !p->peer[i].first_term)
			return false;
	return true;
}

/* Each answer describes the state after the round began. */
static bool caught_up(const struct proof *p, const struct voter_config *c, const struct voter *v)
{
	unsigned votes = 0, agree = 0;
	uint64_t need = 0;
	bool leader = false;

	for (unsigned i = 0; i < c->peers; i++) {
		votes += c->peer[i].vote;
		if (!c->peer[i].vote || c->peer[i].id == c->self || p->peer[i].round != p->round ||
		    p->peer[i].term != voter_term(v))
			continue;
		agree++;
		need = MAX(need, p->peer[i].commit);
		leader |= p->peer[i].leads;
	}
	return leader && agree > votes / 2 && voter_applicable(v) >= need;
}

bool proof_is_foreign(const struct proof *p, const struct voter_config *c)
{
	unsigned others = 0, differ = 0;

	for (unsigned i = 0; i < c->peers; i++) {
		if (p->peer[i].leads && p->peer[i].other_seed)
			return true;
		others += c->peer[i].vote && c->peer[i].id != c->self;
		differ += p->peer[i].other_seed;
	}
	return differ > others / 2;
}

bool proof_answer(struct proof *p, const struct voter_config *c, const struct voter *v, uint64_t seed,
                  const struct msg *m)
{
	const struct msg_term_check_reply *r = &m->term_check_reply;
	bool leads = m->src == voter_leader(v) && r->term == voter_term(v);
	unsigned i = 0;

	while (i < c->peers && c->peer[i].id != m->src)
		i++;
	if (i == c->peers || !c->peer[i].vote || r->nonce > p->round || r->nonce < p->peer[i].round)
		return false;
	if (p->peer[i].round != r->nonce || p->peer[i].term != r->term || p->peer[i].leads != leads) {
		p->peer[i].round = r->nonce;
		p->peer[i].term = r->term;
		p->peer[i].commit = r->commit;
		p->peer[i].leads = leads;
	}
	p->peer[i].first_term |= r->term == FIRST_TERM;
	p->peer[i].other_seed = r->seed && seed && r->seed != seed;
	if (proof_is_foreign(p, c))
		return false;
	if (voter_term(v) <= FIRST_TERM ? cluster_is_new(p, c) : caught_up(p, c, v)) {
		TRACE("proof.done term round", voter_term(v), p->round, 0, 0);
		return true;
	}
	return false;
}
