/* What a change waits for: the leases of others on the inodes that it touches, and earlier changes of them.
 *
 * A change claims what it touches: from then on nobody is granted anything there, so that it cannot starve.
 * Claims go by arrival. */
#include "hint-server/quorum/leases/private.h"

#define LEASE_HOLD_MIN (2 * NSEC_MSEC) /* under contention: time for a few operations */

/* --- what it touches --- */

static uint64_t name_hash(uint64_t dir, struct span name)
{
	uint64_t x = 0xcbf29ce484222325u ^ dir;

	for (uint32_t i = 0; i < name.len; i++)
		x = (x ^ name.p[i]) * 0x100000001b3u;
	return x ? x : 1;
}

static void find_names(struct claim *c)
{
	struct catalog_name names[CATALOG_NAMES_MAX];

	c->names = catalog_names(c->m, names);
	for (unsigned i = 0; i < c->names; i++)
		c->name[i] = name_hash(names[i].dir, names[i].name);
}

/* True for a directory that only gains or loses an entry: changes of other names in it can run at the same
 * time. */
static bool is_parent(const struct msg *m, uint64_t ino)
{
	struct catalog_name names[CATALOG_NAMES_MAX];

	for (unsigned i = 0, n = catalog_names(m, names); i < n; i++)
		if (names[i].dir == ino)
			return true;
	return false;
}

/* Forgets which inodes the request touches, claims included. */
static void release(struct hint *h, struct claim *c)
{
	for (unsigned i = 0; i < c->touches; i++) {
		struct ilease *il = c->touched[i];

		if (!il)
			continue;
		CHECK(il->users > 0);
		c->touched[i] = NULL;
		il->users--;
		if (il->claim == c)
			il->claim = NULL;
		lease_maybe_free(h, il);
	}
}

void claim_find(struct hint *h, struct claim *c, const struct msg *m, uint64_t arrival)
{
	unsigned i = 0;

	release(h, c);
	c->m = m;
	c->arrival = arrival;
	c->touches = catalog_touches(h->catalog, c->m, c->touch);
	find_names(c);
	if (c->m->type != MSG_TYPE_op_lease)
		return;
	while (i < c->touches && c->touch[i].ino != c->m->op_lease.ino)
		i++;
	if (i == c->touches)
		c->touch[c->touches++] = (struct catalog_touch){.ino = c->m->op_lease.ino};
	/* a writer also changes size and times, without asking */
	if (c->touch[i].what & RECALL_DATA)
		c->touch[i].what |= RECALL_META;
}

/* --- leases of others --- */

/* A grant lasts for at least one operation. Otherwise two writers would only pass the file to each other. */
static bool too_fresh(struct hint *h, nsec_t granted_at)
{
	nsec_t until = granted_at + LEASE_HOLD_MIN;

	if (!granted_at || hint_now(h) >= until)
		return false;
	hint_wake(h, until);
	return true;
}

/* Recalls what others share of the inode. True when nobody does any more. */
static bool clear_shared(struct hint *h, struct ilease *il, unsigned what, session_id_t mine)
{
	struct hold *d, *tmp;
	bool clear = true;

	DL_FOREACH_SAFE(il->holds, d, tmp) {
		struct lessee *s = d->lessee;

		if (!(d->what & what) || s->id == mine)
			continue;
		if (hint_now(h) >= s->shared_until) {
			hold_drop(h, d); /* expired; its owner noticed that earlier */
			continue;
		}
		clear = false;
		hint_wake(h, s->shared_until);
		if (d->what != RECALL_DATA || !too_fresh(h, d->granted_at))
			recall_hold(h, d);
	}
	return clear;
}

static bool clear_exclusive(struct hint *h, struct ilease *il, session_id_t holder, uint8_t to, bool patient)
{
	struct sess *s = sess_find(h, holder);

	if (!s || s->ending)
		return false; /* its end is being applied */
	if (sess_lapsed(h, s)) {
		sess_end(h, s);
		return false;
	}
	hint_wake(h, s->deadline);
	if (!too_fresh(h, il->granted_at))
		recall_exclusive(h, il, s, to, patient);
	return false;
}

/* True if `claim` waits for the exclusive lease of this very session. The holder cannot give the lease back
 * before its own writes are done, and a write may need a change of the inode first, to clear setuid. So such
 * a change goes first. There will not be many, since the holder is being recalled. */
static bool waits_for(const struct claim *claim, uint64_t ino, session_id_t session)
{
	for (unsigned i = 0; i < claim->touches; i++)
		if (claim->touch[i].ino == ino && claim->touch[i].holder == session)
			return true;
	return false;
}

static bool clear_touch(struct hint *h, struct claim *c, unsigned i)
{
	const struct catalog_touch *t = &c->touch[i];
	struct ilease *il = c->touched[i];
	session_id_t mine = c->m->request.session;
	bool lease = c->m->type == MSG_TYPE_op_lease;
	/* The asker's own leases end too: it has to learn the new placement, epoch or generation. */
	bool move = c->m->type == MSG_TYPE_op_move || c->m->type == MSG_TYPE_op_snapshot ||
	            c->m->type == MSG_TYPE_op_fence || t->what == RECALL_PLACE;
	const bool repairs = lease && c->m->op_lease.repair;
	bool clear = true;

	if (il->claim && il->claim != c && il->claim->arrival < c->arrival &&
	    !waits_for(il->claim, t->ino, mine)) {
		if (!repairs)
			recall_hurry(h, il);
		return false;
	}
	if (lease && il->changes)
		return false;
	if (t->what)
		clear = clear_shared(h, il, t->what, move ? 0 : mine);
	/* A release in the log is applied before what is proposed now. If it fails, so does this change. */
	if (t->holder && (t->holder != mine || move) && !(lease && t->holder == il->releasing))
		clear &= clear_exclusive(h, il, t->holder,
		                         lease && c->m->op_lease.mode == LEASE_SHARED ? LEASE_SHARED
		                                                                     : LEASE_NONE,
		                         repairs);
	return clear;
}

/* c->touch has just been found by claim_find(). */
bool claim_clear(struct hint *h, struct claim *c, bool changes)
{
	bool clear = true;

	for (unsigned i = 0; i < c->touches; i++) {
		c->touched[i] = lease_get(h, c->touch[i].ino);
		c->touched[i]->users++;
	}
	for (unsigned i = 0; i < c->touches; i++)
		clear &= clear_touch(h, c, i);
	/* Readers of the previous leader may still trust what it granted. */
	if (changes && c->touches && hint_now(h) < h->leader->leases.grace_until) {
		hint_wake(h, h->leader->leases.grace_until);
		clear = false;
	}
	for (unsigned i = 0; i < c->touches; i++) {
		struct ilease *il = c->touched[i];

		if (!clear && (!il->claim || il->claim->arrival > c->arrival))
			il->claim = c;
		else if (clear && il->claim == c)
			il->claim = NULL;
	}
	return clear;
}

/* --- changes that are proposed --- */

static bool collides(const struct claim *a, const struct claim *b)
{
	for (unsigned i = 0; i < a->names; i++)
		for (unsigned j = 0; j < b->names; j++)
			if (a->name[i] == b->name[j])
				return true;
	for (unsigned i = 0; i < a->touches; i++)
		for (unsigned j = 0; j < b->touches; j++)
			if (a->touch[i].ino == b->touch[j].ino &&
			    !(is_parent(a->m, a->touch[i].ino) && is_parent(b->m, a->touch[i].ino)))
				return true;
	return false;
}

/* A change that is not applied yet may alter which leases this one has to recall. */
static bool in_flight_collides(struct hint *h, const struct claim *c)
{
	struct claim *o;
	bool any = false;

	for (unsigned i = 0; i < c->touches; i++)
		any |= c->touched[i]->changes > 0;
	if (!any)
		return false;
	DL_FOREACH(h->leader->leases.proposed, o)
		if (collides(c, o))
			return true;
	return false;
}

/* In a busy directory there is always a change of some entry under way. A change of the directory itself
 * would wait for ever if later ones did not wait for it. op_hold makes nobody wait. */
static void claim_changing(struct claim *c)
{
	for (unsigned i = 0; i < c->touches && c->m->type != MSG_TYPE_op_hold; i++) {
		struct ilease *il = c->touched[i];

		if (il->changes && !is_parent(c->m, il->ino) &&
		    (!il->claim || il->claim->arrival > c->arrival))
			il->claim = c;
	}
}

bool claim_collides(struct hint *h, struct claim *c)
{
	if (!in_flight_collides(h, c))
		return false;
	claim_changing(c);
	return true;
}

void claim_proposed(struct hint *h, struct claim *c)
{
	c->proposed = true;
	DL_APPEND(h->leader->leases.proposed, c);
	for (unsigned i = 0; i < c->touches; i++)
		c->touched[i]->changes++;
}

/* What it touches may be changed by others again. */
void claim_end(struct hint *h, struct claim *c)
{
	if (c->proposed) {
		DL_DELETE(h->leader->leases.proposed, c);
		for (unsigned i = 0; i < c->touches; i++) {
			CHECK(c->touched[i]->changes > 0);
			c->touched[i]->changes--;
		}
	}
	release(h, c);
	c->proposed = false;
	c->touches = c->names = 0;
}
