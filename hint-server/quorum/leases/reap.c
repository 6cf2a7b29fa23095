/* Frees shared leases that count no more, a few thousand in a turn: each session may have had 300,000.
 *
 * When a session ends, its leases stay with their inodes as expired ones until they are freed. When leadership
 * ends, the whole table is put aside, and nothing points into it any more. */
#include "common/base/mem.h"
#include "hint-server/quorum/leases/private.h"

#define TURN 4096
#define PAUSE (2 * NSEC_MSEC)

static void lessee_free(struct lessee *s)
{
	mem_free(s->unlogged);
	mem_free(s);
}

void reap_session(struct hint *h, session_id_t id)
{
	const struct sess *ended = sess_find(h, id);
	struct lessee *s;
	struct hold *d, *next;

	if (!ended)
		return;
	s = lessee_get(h, ended);
	HASH_DEL(h->leader->leases.lessees, s);
	DL_FOREACH_SAFE2(h->leader->leases.recalled, d, next, r_next) {
		struct ilease *il = d->il;

		if (d->lessee != s)
			continue;
		hold_drop(h, d);
		lease_maybe_free(h, il);
	}
	CHECK(s->n_recalled == 0);
	s->shared_until = 0;
	LL_PREPEND2(h->leases.reap.lessees, s, next_ended);
}

void reap_term(struct hint *h)
{
	struct reap *l = &h->leases.reap;
	struct ilease *first = h->leader->leases.inodes;
	struct lessee *s, *next;

	HASH_ITER(hh, h->leader->leases.lessees, s, next) {
		HASH_DEL(h->leader->leases.lessees, s);
		lessee_free(s);
	}
	for (s = l->lessees; s; s = next) {
		next = s->next_ended;
		lessee_free(s);
	}
	l->lessees = NULL;
	if (!first)
		return;
	first->hh.tbl->tail->next = l->inodes; /* they stay linked without their table */
	l->inodes = first;
	HASH_CLEAR(hh, h->leader->leases.inodes);
}

static void free_one(struct hint *h)
{
	struct reap *l = &h->leases.reap;
	struct ilease *il = l->inodes;
	struct lessee *s = l->lessees;
	struct hold *d, *next;

	if (il) {
		l->inodes = il->hh.next;
		DL_FOREACH_SAFE(il->holds, d, next)
			mem_free(d);
		mem_free(il);
	} else if (s->holds) {
		il = s->holds->il;
		hold_drop(h, s->holds);
		lease_maybe_free(h, il);
	} else {
		CHECK(s->n_holds == 0);
		l->lessees = s->next_ended;
		lessee_free(s);
	}
}

nsec_t reap_tick(struct hint *h, nsec_t now)
{
	struct reap *l = &h->leases.reap;

	if (now >= l->due) {
		const unsigned most = MIN((unsigned)TURN, h->config.holds_max / 4 + 1);

		for (unsigned n = 0; n < most && (l->inodes || l->lessees); n++)
			free_one(h);
		l->due = now + PAUSE;
	}
	return l->inodes || l->lessees ? l->due : NSEC_NEVER;
}

void reap_all(struct hint *h)
{
	while (h->leases.reap.inodes || h->leases.reap.lessees)
		free_one(h);
}
