/* Divides a project's limits among its access servers, which ask several times a second while they work.
 *
 * A server that needs less than an equal part gets what it needs, and the others share the rest (max-min
 * fairness). It gets more only as far as the others have been told to take less. All this is volatile: a new
 * leader confirms what each one has until it has heard them all. */
#include "common/base/mem.h"
#include "hint-server/catalog/loans.h"
#include "hint-server/quorum/state.h"

#define HEARD_FOR (1500 * NSEC_MSEC)
#define ALL_HEARD_AFTER (600 * NSEC_MSEC)
#define LEAST_OF_DUE 8 /* a newcomer gets this part at once, so that it does not stall */
#define GREEDY UINT64_MAX

enum { OPS, BYTES, KINDS };

struct taker {
	session_id_t session;
	nsec_t heard;
	uint32_t round;
	uint64_t rate[KINDS], demand[KINDS], given[KINDS]; /* a second */
	uint32_t throttled_permille;
};

struct project_load {
	UT_hash_handle hh;
	project_t number;
	nsec_t since;
	uint64_t done[KINDS], throttled_ms;
	unsigned takers;
	struct taker *taker;
};

static struct project_load *find(struct hint *h, project_t number)
{
	struct project_load *l;

	HASH_FIND(hh, h->leader->jobs.loads, &number, sizeof(number), l);
	for (unsigned i = l ? l->takers : 0; i-- > 0;)
		if (hint_now(h) >= l->taker[i].heard + HEARD_FOR)
			l->taker[i] = l->taker[--l->takers];
	return l;
}

static struct project_load *load_of(struct hint *h, project_t number)
{
	struct project_load *l = find(h, number);

	if (l)
		return l;
	l = mem_new(sizeof(*l));
	l->number = number;
	l->since = hint_now(h);
	HASH_ADD(hh, h->leader->jobs.loads, number, sizeof(number), l);
	return l;
}

static struct taker *taker_of(struct project_load *l, session_id_t session)
{
	for (struct taker *t = l->taker; t < l->taker + l->takers; t++)
		if (t->session == session)
			return t;
	l->taker = mem_resize(l->taker, l->takers + 1, sizeof(*l->taker));
	l->taker[l->takers] = (struct taker){.session = session};
	return &l->taker[l->takers++];
}

void shares_forget(struct hint *h, project_t number)
{
	struct project_load *l = find(h, number);

	if (!l)
		return;
	HASH_DEL(h->leader->jobs.loads, l);
	mem_free(l->taker);
	mem_free(l);
}

void shares_drop(struct hint *h)
{
	while (h->leader->jobs.loads)
		shares_forget(h, h->leader->jobs.loads->number);
}

/* --- dividing --- */

static uint64_t due_to(const struct project_load *l, const struct taker *own, unsigned kind, uint64_t limit)
{
	uint64_t level = limit / l->takers, modest;

	for (unsigned before = l->takers + 1, more;; before = more) {
		more = 0;
		modest = 0;
		for (const struct taker *t = l->taker; t < l->taker + l->takers; t++) {
			more += t->demand[kind] > level;
			modest += t->demand[kind] > level ? 0 : t->demand[kind];
		}
		if (more == 0)
			return own->demand[kind] + (limit - modest) / l->takers;
		if (more == before)
			return MIN(own->demand[kind], level);
		level = (limit - modest) / more;
	}
}

static uint64_t share(const struct project_load *l, const struct taker *own, unsigned kind, uint64_t limit)
{
	const uint64_t due = due_to(l, own, kind, limit);
	uint64_t left = limit;

	for (const struct taker *t = l->taker; t < l->taker + l->takers; t++)
		left -= t == own ? 0 : MIN(left, t->given[kind]);
	return MAX(MIN(due, left), due / LEAST_OF_DUE + 1);
}

static void note(struct project_load *l, struct taker *t, const struct msg_q_share *q)
{
	const uint64_t done[KINDS] = {MIN(q->ops, (uint64_t)1 << 40), MIN(q->bytes, (uint64_t)1 << 48)};
	const uint32_t ms = MAX(q->ms, 1u);

	if (t->round == q->round)
		return;
	t->round = q->round;
	t->throttled_permille = (uint32_t)((uint64_t)MIN(q->throttled_ms, ms) * 1000 / ms);
	l->throttled_ms += MIN(q->throttled_ms, ms);
	for (unsigned k = 0; k < KINDS; k++) {
		l->done[k] += done[k];
		t->rate[k] = done[k] * 1000 / ms;
		t->demand[k] = q->short_of >> k & 1 ? GREEDY : t->rate[k] + t->rate[k] / 8;
	}
}

/* A silent server keeps its session until somebody needs what it holds. Near the quota, others need its loan,
 * which comes back when its files are recovered. */
static void call_in_loans(struct hint *h, const struct catalog_project *p)
{
	struct project_usage u;
	struct sess *s;

	catalog_usage(h->catalog, p->number, &u);
	if (u.pages + 2 * catalog_lent(h->catalog, p->number) < p->quota_pages)
		return;
	for (session_id_t id = 0; catalog_borrower_next(h->catalog, p->number, id, &id);) {
		if (!(s = sess_find(h, id)) || !sess_lapsed(h, s) || !reclaim_grace_over(h, id))
			continue;
		reclaim_grace_spent(h, id);
		sess_end(h, s);
	}
}

void shares_answer(struct hint *h, const struct msg *m, struct msg *reply)
{
	const struct msg_q_share *q = &m->q_share;
	struct catalog_project p;
	struct project_load *l;
	struct taker *t;

	*reply = (struct msg){.type = MSG_TYPE_r_share};
	reply->r_share = (struct msg_r_share){.session = q->session, .slot = q->slot, .seq = q->seq};
	if (!catalog_project(h->catalog, q->project, &p))
		return;
	const uint64_t limit[KINDS] = {p.iops, p.rate}, has[KINDS] = {q->has_ops, q->has_bytes};

	if (p.quota_pages)
		call_in_loans(h, &p);
	l = load_of(h, q->project);
	t = taker_of(l, q->session);
	t->heard = hint_now(h);
	note(l, t, q);
	for (unsigned k = 0; k < KINDS; k++) {
		const bool keeps = has[k] && hint_now(h) < l->since + ALL_HEARD_AFTER;

		t->given[k] = !limit[k] ? 0 : keeps ? MIN(has[k], limit[k]) : share(l, t, k, limit[k]);
	}
	reply->r_share.ops = t->given[OPS];
	reply->r_share.bytes = t->given[BYTES];
}

void shares_activity(struct hint *h, project_t number, struct project_activity *out)
{
	const struct project_load *l = find(h, number);

	*out = (struct project_activity){0};
	if (!l)
		return;
	out->ops_total = l->done[OPS];
	out->bytes_total = l->done[BYTES];
	out->throttled_ms = l->throttled_ms;
	for (const struct taker *t = l->taker; t < l->taker + l->takers; t++) {
		out->ops += t->rate[OPS];
		out->bytes += t->rate[BYTES];
		out->throttled_permille = MAX(out->throttled_permille, (uint64_t)t->throttled_permille);
	}
}
