/* Shared leases on attributes, entries (META) and data (DATA): the leader's own, never logged.
 *
 *   granted --recall--> recalled --recall_ack--------------------------> gone
 *      |                    |  reader's validity runs out (shared_until)    ^
 *      +--------------------+---- session ends, leadership ends ------------+
 *
 * Changes cause the recalls (claims.c). Recalls are pushed, repeated, and carried in heartbeat answers; a
 * session that does not give up in time is not answered any more, so its validity runs out (trap B3).
 * Exclusive leases live in the catalog; here is only their recall. */
#include "common/base/bytes.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/base/trace.h"
#include "hint-server/quorum/leases/private.h"

#include <sys/stat.h>

#define PATIENCE_MIN (1 * NSEC_SEC) /* with a holder of a doubted file */
#define PATIENCE_MAX (8 * NSEC_SEC)
#define RECALL_RESEND (100 * NSEC_MSEC)
#define RECALL_LINGERS (2 * NSEC_SEC)
#define GRANT_UNDER_WAY (150 * NSEC_MSEC) /* longer than any detour through a hint server */
#define HOLDS_LEAVING 64 /* recalled at a time from a session near its limit */

struct lessee *lessee_find(const struct hint *h, session_id_t id)
{
	struct lessee *l;

	HASH_FIND(hh, h->leader->leases.lessees, &id, sizeof(id), l);
	return l;
}

struct lessee *lessee_get(struct hint *h, const struct sess *s)
{
	struct lessee *l = lessee_find(h, s->id);

	if (l)
		return l;
	l = mem_new(sizeof(*l));
	l->id = s->id;
	l->server = s->server;
	HASH_ADD(hh, h->leader->leases.lessees, id, sizeof(l->id), l);
	return l;
}

struct ilease *lease_find(const struct hint *h, uint64_t ino)
{
	struct ilease *il;

	HASH_FIND(hh, h->leader->leases.inodes, &ino, sizeof(ino), il);
	return il;
}

struct ilease *lease_get(struct hint *h, uint64_t ino)
{
	struct ilease *il = lease_find(h, ino);

	if (il)
		return il;
	il = mem_new(sizeof(*il));
	il->ino = ino;
	HASH_ADD(hh, h->leader->leases.inodes, ino, sizeof(il->ino), il);
	table_grow_early(&il->hh);
	return il;
}

void lease_maybe_free(struct hint *h, struct ilease *il)
{
	if (il->holds || il->claim || il->changes || il->users || il->ex_id)
		return;
	/* granted_at matters only under contention, and then there is a claim */
	HASH_DEL(h->leader->leases.inodes, il);
	mem_free(il);
}

static void recall_end(struct hint *h, struct hold *d)
{
	if (!d->recall)
		return;
	CHECK(d->lessee->n_recalled > 0);
	DL_DELETE2(h->leader->leases.recalled, d, r_prev, r_next);
	d->lessee->n_recalled--;
	d->recall = 0;
	hint_retry(h, RETRY_ALL);
}

void hold_drop(struct hint *h, struct hold *d)
{
	struct lessee *s = d->lessee;

	CHECK(s->n_holds > 0);
	recall_end(h, d);
	DL_DELETE(d->il->holds, d);
	DL_DELETE2(s->holds, d, s_prev, s_next);
	s->n_holds--;
	mem_free(d);
}

static void ex_clear(struct hint *h, struct ilease *il)
{
	if (!il->ex_id)
		return;
	DL_DELETE2(h->leader->leases.ex_recalled, il, ex_prev, ex_next);
	il->ex_id = 0;
	il->ex_from = 0;
}

static void send_recall(struct hint *h, server_id_t server, uint64_t ino, uint8_t what, uint8_t to, uint64_t id)
{
	struct msg m = {.type = MSG_TYPE_recall, .dst = server};

	m.recall = (struct msg_recall){.ino = ino, .what = what, .to = to, .id = id};
	relay_send(h, &m);
}

/* A grant goes back the way its request came, which may be a detour. A recall that overtook it would void it,
 * and the reader would never get a turn while others write. So it follows a grant that may still be under
 * way. */
static void send_shared_recall(struct hint *h, const struct hold *d)
{
	const struct msg asker = {.src = d->lessee->server, .via = d->lessee->granted_via};
	struct msg m = {.type = MSG_TYPE_recall};

	m.recall = (struct msg_recall){.ino = d->il->ino, .what = d->what, .to = LEASE_NONE, .id = d->recall};
	if (d->what == RECALL_DATA && hint_now(h) < d->granted_at + GRANT_UNDER_WAY &&
	    voters_find(h, asker.via) && relay_direct(h, asker.via))
		relay_reply(h, &m, &asker);
	else
		send_recall(h, d->lessee->server, d->il->ino, d->what, LEASE_NONE, d->recall);
}

void recall_hold(struct hint *h, struct hold *d)
{
	if (d->recall)
		return;
	d->recall = hint_new_id(h);
	d->recalled_at = hint_now(h);
	d->resend_at = d->recalled_at + RECALL_RESEND;
	DL_APPEND2(h->leader->leases.recalled, d, r_prev, r_next);
	d->lessee->n_recalled++;
	hint_wake(h, d->resend_at);
	TRACE("lease.recall ino what session id", d->il->ino, d->what, d->lessee->id, d->recall);
	send_shared_recall(h, d);
}

/* --- granting --- */

bool lease_may_grant(struct hint *h, const struct sess *s, uint64_t ino)
{
	struct ilease *il;

	if (!s || s->ending || sess_lapsed(h, s))
		return false;
	il = lease_find(h, ino);
	return !il || (!il->claim && !il->changes);
}

/* Writers that wait for each other do not hold up the readers of snapshots. */
bool lease_may_place(struct hint *h, const struct sess *s, uint64_t ino)
{
	const struct ilease *il = lease_find(h, ino);

	if (!s || s->ending || sess_lapsed(h, s) || (il && il->changes))
		return false;
	for (const struct hold *d = il ? il->holds : NULL; d; d = d->next)
		if (d->what == RECALL_PLACE && d->recall && hint_now(h) < d->lessee->shared_until)
			return false;
	return true;
}

static struct hold *hold_find(struct ilease *il, const struct lessee *s, unsigned what)
{
	struct hold *d;

	DL_FOREACH(il->holds, d)
		if (d->lessee == s && d->what == what)
			return d;
	return NULL;
}

/* A session that does not spare enough of its leases has to give back the oldest. */
static void make_room(struct hint *h, struct lessee *s)
{
	unsigned max = h->config.holds_max;

	for (unsigned n = 0; n < 2 && s->n_holds + 2 + max / 8 > max && s->n_recalled < HOLDS_LEAVING; n++) {
		struct hold *oldest = s->holds;

		DL_DELETE2(s->holds, oldest, s_prev, s_next);
		DL_APPEND2(s->holds, oldest, s_prev, s_next);
		recall_hold(h, oldest);
	}
}

static bool is_nameless(struct hint *h, uint64_t ino)
{
	struct catalog_inode i;

	return catalog_inode(h->catalog, ino, &i) && i.fields.nlink == 0;
}

static void note(struct hint *h, struct lessee *s, uint64_t ino, unsigned what)
{
	struct ilease *il = lease_get(h, ino);

	for (unsigned w = RECALL_META; w <= RECALL_PLACE; w <<= 1) {
		struct hold *d;

		if (!(what & w))
			continue;
		d = hold_find(il, s, w);
		if (d) {
			/* an answer to an earlier recall is not about this grant */
			recall_end(h, d);
			d->spare_check = 0;
			DL_DELETE2(s->holds, d, s_prev, s_next);
			DL_APPEND2(s->holds, d, s_prev, s_next);
		} else {
			trim_count(h, s);
			d = mem_new(sizeof(*d));
			d->lessee = s;
			d->il = il;
			d->what = (uint8_t)w;
			DL_APPEND(il->holds, d);
			DL_APPEND2(s->holds, d, s_prev, s_next);
			s->n_holds++;
		}
		d->granted_at = hint_now(h);
		d->nameless = w == RECALL_DATA && is_nameless(h, ino);
	}
}

bool lease_grant(struct hint *h, const struct sess *s, uint64_t ino, unsigned what)
{
	struct lessee *l = lessee_get(h, s);

	make_room(h, l);
	if (l->n_holds + 2 > h->config.holds_max)
		return false;
	note(h, l, ino, what);
	return true;
}

void lease_granted(struct hint *h, const struct sess *s, uint64_t ino, unsigned what)
{
	struct lessee *l = lessee_get(h, s);

	make_room(h, l);
	note(h, l, ino, what);
}

bool lease_grant_unlogged(struct hint *h, const struct sess *s, const struct msg *op)
{
	const struct msg_op_lease *asked = &op->op_lease;
	struct lessee *l = lessee_get(h, s);

	if (!lease_grant(h, s, asked->ino, RECALL_DATA))
		return false;
	l->granted_via = op->via;
	if (asked->slot >= CATALOG_SLOTS)
		return true;
	if (!l->unlogged)
		l->unlogged = mem_new_array(CATALOG_SLOTS, sizeof(*l->unlogged));
	l->unlogged[asked->slot] = MAX(l->unlogged[asked->slot], asked->seq);
	return true;
}

/* True for a copy of a request that was answered without the log. Its session has long gone on, or repeats it
 * because the answer was lost. What was granted then may not be available any more, and an exclusive lease
 * would be one that nobody knows about. */
bool lease_was_unlogged(const struct hint *h, const struct msg *op)
{
	const struct lessee *l = op->type == MSG_TYPE_op_lease ? lessee_find(h, op->request.session) : NULL;

	return l && l->unlogged && op->request.slot < CATALOG_SLOTS &&
	       op->request.seq <= l->unlogged[op->request.slot];
}

/* Drops the session's shared lease, since the exclusive one replaces it. If both were recalled, the holder
 * would take the recall of the shared one for that of the exclusive one, and never answer it. */
void lease_exclusive_granted(struct hint *h, const struct sess *s, uint64_t ino)
{
	struct ilease *il = lease_find(h, ino);
	struct hold *d;

	d = il ? hold_find(il, lessee_find(h, s->id), RECALL_DATA) : NULL;
	if (!d)
		return;
	hold_drop(h, d);
	lease_maybe_free(h, il);
}

/* Nothing can change it any more, and its number is not used again. A recall under way ends as usual.
 * Whoever got a lease after the deletion may have been without a session when the others were asked, and
 * may still read the file (trap T5). */
void lease_inode_removed(struct hint *h, uint64_t ino)
{
	struct ilease *il = lease_find(h, ino);
	struct hold *d, *next;

	if (!il)
		return;
	DL_FOREACH_SAFE(il->holds, d, next) {
		if (d->nameless)
			recall_hold(h, d);
		else if (!d->recall)
			hold_drop(h, d);
	}
	lease_maybe_free(h, il);
}

/* --- recalling --- */

/* True if another session shares the file, or waits for it. */
bool lease_others(struct hint *h, uint64_t ino, session_id_t mine)
{
	const struct ilease *il = lease_find(h, ino);
	const struct hold *d;

	if (!il)
		return false;
	DL_FOREACH(il->holds, d)
		if (d->lessee->id != mine && hint_now(h) < d->lessee->shared_until)
			return true;
	return il->claim && il->claim->m->request.session != mine;
}

void recall_hurry(struct hint *h, struct ilease *il)
{
	if (il->ex_patient)
		il->ex_heard = hint_now(h);
	il->ex_patient = false;
}

void recall_exclusive(struct hint *h, struct ilease *il, const struct sess *s, uint8_t to, bool patient)
{
	struct catalog_inode i;

	if (il->ex_id && il->ex_from == s->id) {
		if (!patient)
			recall_hurry(h, il);
		return;
	}
	ex_clear(h, il);
	il->ex_patient = patient;
	il->ex_id = hint_new_id(h);
	il->ex_from = s->id;
	il->ex_to = to;
	il->ex_what = RECALL_DATA | RECALL_HELD;
	if (catalog_inode(h->catalog, il->ino, &i) && S_ISDIR(i.fields.mode))
		il->ex_what |= RECALL_DIR;
	il->ex_at = il->ex_heard = hint_now(h);
	il->ex_resend_at = il->ex_at + RECALL_RESEND;
	DL_APPEND2(h->leader->leases.ex_recalled, il, ex_prev, ex_next);
	hint_wake(h, il->ex_resend_at);
	TRACE("lease.recall_exclusive ino session id", il->ino, s->id, il->ex_id, 0);
	send_recall(h, s->server, il->ino, il->ex_what, to, il->ex_id);
}

void claim_withdraw(struct hint *h, struct claim *c)
{
	for (unsigned i = 0; i < c->touches; i++)
		if (c->touched[i])
			ex_clear(h, c->touched[i]); /* whoever else waits for it recalls it again */
}

void lease_ask_back(struct hint *h, uint64_t ino, session_id_t holder)
{
	struct sess *s = sess_find(h, holder);

	if (s)
		recall_exclusive(h, lease_get(h, ino), s, LEASE_NONE, false);
}

void lease_ask_back_patiently(struct hint *h, uint64_t ino, session_id_t holder)
{
	struct sess *s = sess_find(h, holder);

	if (s)
		recall_exclusive(h, lease_get(h, ino), s, LEASE_NONE, true);
}

bool lease_recall_lingers(struct hint *h, uint64_t ino)
{
	const struct ilease *il = lease_find(h, ino);
	const struct sess *s = il && il->ex_id && il->ex_patient ? sess_find(h, il->ex_from) : NULL;

	if (!s || s->ending || sess_lapsed(h, s))
		return false;
	if (hint_now(h) >= il->ex_at + RECALL_LINGERS)
		return true;
	hint_wake(h, il->ex_at + RECALL_LINGERS);
	return false;
}

/* A clean release may need a repair first, and a recall stops that. */
void lease_ask_back_doubted(struct hint *h, uint64_t ino, const struct catalog_inode *i)
{
	struct ilease *il = lease_get(h, ino);

	if (il->doubted_epoch != i->fields.epoch) {
		il->doubted_epoch = i->fields.epoch;
		il->doubted_until = hint_now(h) + il->patience;
		il->patience = MIN(MAX(2 * il->patience, PATIENCE_MIN), PATIENCE_MAX);
	}
	if (hint_now(h) >= il->doubted_until)
		lease_ask_back(h, ino, i->holder);
	else
		lease_maybe_free(h, il);
}

void lease_ack(struct hint *h, const struct msg *m)
{
	const struct msg_recall_ack *a = &m->recall_ack;
	const struct sess *holder;
	struct ilease *il = lease_find(h, a->ino);
	struct hold *d, *tmp;

	if (!a->id || !il)
		return;
	if (a->what & RECALL_HELD) { /* the holder is flushing, as fast as its link allows */
		holder = il->ex_id == a->id ? sess_find(h, il->ex_from) : NULL;
		if (holder && holder->server == m->src)
			il->ex_heard = hint_now(h);
		return;
	}
	DL_FOREACH_SAFE(il->holds, d, tmp) {
		if (d->recall != a->id || d->lessee->server != m->src)
			continue;
		hold_drop(h, d);
		lease_maybe_free(h, il);
		return;
	}
}

/* Requests that wait for this lease need not wait until the release is applied. */
void lease_release_proposed(struct hint *h, const struct msg *m)
{
	struct ilease *il = lease_find(h, m->op_release.ino);

	if (!il || m->op_release.to != LEASE_NONE)
		return;
	il->releasing = m->op_release.session;
	hint_retry(h, RETRY_ALL);
}

/* The release was applied, or refused: then its holder has to be asked again. */
void lease_release_over(struct hint *h, const struct msg *m)
{
	struct ilease *il = lease_find(h, m->op_release.ino);

	if (il && m->op_release.to == LEASE_NONE)
		il->releasing = 0;
}

void lease_holder_changed(struct hint *h, uint64_t ino)
{
	struct ilease *il = lease_find(h, ino);

	if (il) {
		il->releasing = 0;
		ex_clear(h, il);
		il->granted_at = hint_now(h);
		lease_maybe_free(h, il); /* lease_ask_back() recalled it though nobody else needed it */
	}
	hint_retry(h, RETRY_ALL);
}

/* --- time --- */

bool lease_overdue(const struct hint *h, const struct sess *s)
{
	const struct lessee *l = lessee_find(h, s->id);
	const struct hold *d;
	const struct ilease *il;
	nsec_t now = hint_now(h);

	if (l && l->n_recalled)
		DL_FOREACH2(h->leader->leases.recalled, d, r_next)
			if (d->lessee == l && now >= d->recalled_at + h->node.shared_timeout)
				return true;
	DL_FOREACH2(h->leader->leases.ex_recalled, il, ex_next)
		if (il->ex_from == s->id && !il->ex_patient && now >= il->ex_heard + h->node.session_timeout)
			return true;
	return false;
}

unsigned lease_recalls(struct hint *h, const struct sess *s, uint8_t *out, unsigned max)
{
	const struct lessee *l = lessee_find(h, s->id);
	struct ilease *il;
	struct hold *d;
	unsigned n = 0;

	DL_FOREACH2(h->leader->leases.ex_recalled, il, ex_next) {
		uint8_t *p = out + (size_t)n * RECALL_RECORD_BYTES;

		if (il->ex_from != s->id || n == max)
			continue;
		put_u64le(p, il->ino);
		p[8] = il->ex_what;
		p[9] = il->ex_to;
		put_u64le(p + 10, il->ex_id);
		n++;
	}
	if (!l || !l->n_recalled)
		return n;
	DL_FOREACH2(h->leader->leases.recalled, d, r_next) {
		uint8_t *p = out + (size_t)n * RECALL_RECORD_BYTES;

		if (d->lessee != l || n == max)
			continue;
		put_u64le(p, d->il->ino);
		p[8] = d->what;
		p[9] = LEASE_NONE;
		put_u64le(p + 10, d->recall);
		n++;
	}
	return n;
}

void leases_renew(struct hint *h, const struct sess *s, nsec_t arrived)
{
	struct lessee *l = lessee_get(h, s);

	l->shared_until = MAX(l->shared_until, arrived + h->node.shared_timeout + h->node.shared_margin);
}

nsec_t leases_tick(struct hint *h, nsec_t now)
{
	nsec_t next = NSEC_NEVER;
	struct ilease *il;
	struct hold *d, *after;

	DL_FOREACH_SAFE2(h->leader->leases.recalled, d, after, r_next) {
		/* No claim waits for the recall of a removed file, and it must end no session (trap S12). */
		if (d->nameless && now >= d->lessee->shared_until) {
			il = d->il;
			hold_drop(h, d);
			lease_maybe_free(h, il);
			continue;
		}
		if (now >= d->resend_at) {
			d->resend_at = now + RECALL_RESEND;
			send_shared_recall(h, d);
		}
		next = MIN(next, d->resend_at);
	}
	DL_FOREACH2(h->leader->leases.ex_recalled, il, ex_next) {
		const struct sess *s = sess_find(h, il->ex_from);

		if (s && now >= il->ex_resend_at) {
			il->ex_resend_at = now + RECALL_RESEND;
			send_recall(h, s->server, il->ino, il->ex_what, il->ex_to, il->ex_id);
		}
		next = MIN(next, MAX(il->ex_resend_at, now + NSEC_MSEC));
	}
	return next;
}

void leases_shift(struct hint *h, nsec_t late)
{
	struct lessee *l, *next;
	struct ilease *il;
	struct hold *d;

	HASH_ITER(hh, h->leader->leases.lessees, l, next)
		if (l->shared_until)
			l->shared_until += late;
	if (h->leader->leases.grace_until)
		h->leader->leases.grace_until += late;
	DL_FOREACH2(h->leader->leases.recalled, d, r_next)
		d->recalled_at += late;
	DL_FOREACH2(h->leader->leases.ex_recalled, il, ex_next)
		il->ex_heard += late;
}

void leases_drop(struct hint *h)
{
	CHECK(!h->leader->leases.proposed);
	lock_waits_drop(h);
	reap_term(h);
	grace_lost(h);
}
