/* Frees shared leases that count no more, a few thousand in a turn: each session may have had 300,000.
 *
 * When a session ends, its leases stay with their inodes as expired ones until they are freed. When leadership
 * ends, the whole table is put aside, and nothing points into it any more. */
#include "common/base/mem.h"
#include "hint-server/quorum/hint_private.h"

#define TURN 4096
#define PAUSE (2 * NSEC_MSEC)

static void sess_free(struct sess *s)
{
	mem_free(s->unlogged);
	mem_free(s);
}

void leftovers_of_session(struct hint *h, struct sess *s)
{
	struct hold *d, *next;

	DL_FOREACH_SAFE2(h->recalled, d, next, r_next) {
		struct ilease *il = d->il;

		if (d->sess != s)
			continue;
		hold_drop(h, d);
		lease_maybe_free(h, il);
	}
	CHECK(s->n_recalled == 0);
	s->shared_until = 0;
	LL_PREPEND2(h->leftovers.sessions, s, next_ended);
}

void leftovers_of_leadership(struct hint *h)
{
	struct leftovers *l = &h->leftovers;
	struct ilease *first = h->ileases;
	struct sess *s, *next;

	HASH_ITER(hh, h->sessions, s, next) {
		HASH_DEL(h->sessions, s);
		sess_free(s);
	}
	for (s = l->sessions; s; s = next) {
		next = s->next_ended;
		sess_free(s);
	}
	l->sessions = NULL;
	h->recalled = NULL;
	h->ex_recalled = NULL;
	if (!first)
		return;
	first->hh.tbl->tail->next = l->inodes; /* they stay linked without their table */
	l->inodes = first;
	HASH_CLEAR(hh, h->ileases);
}

static void free_one(struct hint *h)
{
	struct leftovers *l = &h->leftovers;
	struct ilease *il = l->inodes;
	struct sess *s = l->sessions;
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
		l->sessions = s->next_ended;
		sess_free(s);
	}
}

nsec_t leftovers_tick(struct hint *h, nsec_t now)
{
	struct leftovers *l = &h->leftovers;

	if (now >= l->due) {
		const unsigned most = MIN((unsigned)TURN, h->config.holds_max / 4 + 1);

		for (unsigned n = 0; n < most && (l->inodes || l->sessions); n++)
			free_one(h);
		l->due = now + PAUSE;
	}
	return l->inodes || l->sessions ? l->due : NSEC_NEVER;
}

void leftovers_free(struct hint *h)
{
	while (h->leftovers.inodes || h->leftovers.sessions)
		free_one(h);
}
