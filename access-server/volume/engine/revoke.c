/* Whether a lease was revoked while the reply that grants it was in flight. Recalls can overtake replies.
 *
 * Revocations are numbered, and a ticket is the number of the last one. Each revocation leaves its number where
 * the check will find it: with the file, or with the volume if the file is not in memory. The volume's number
 * stands for all files, so a check can err, but only towards "revoked", which costs another request.
 *
 * Invariant: no other file reads or writes struct file_revoked or struct vol_revoked. */
#include "access-server/volume/state.h"

#include <stdlib.h>

#define TRIMS_KEPT 128 /* far more than are sent in a round trip */

/* The last batches of shared leases that were released voluntarily. Most of their files are not in memory, and
 * to count each batch against all files would void most replies during a walk through a large tree. */
struct trims {
	struct trim {
		ticket_t at;
		uint64_t *inos; /* ascending */
		size_t n;
	} last[TRIMS_KEPT];
	uint64_t count;
};

static int compare(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

/* --- tickets --- */

ticket_t ticket_take(const struct volume *v)
{
	return v->engine.revoked.last;
}

/* A leader that was replaced, but has not noticed yet, may answer (requests/lease_read.c). Its answer
 * is correct, but the next leader does not know of the leases in it, and would not recall them. So they are
 * ignored, as if they had been recalled. */
ticket_t ticket_of_reply(const struct volume *v, const struct msg *m, ticket_t ticket)
{
	bool leads = m && m->src == session_leader(v->session);

	return leads ? ticket : 0;
}

/* --- revocations --- */

struct revoke_mark revoke_mark(struct volume *v)
{
	return (struct revoke_mark){++v->engine.revoked.last};
}

void revoke_recalled(struct volume *v, struct file *f, unsigned what, uint64_t id)
{
	struct vol_revoked *all = &v->engine.revoked;

	all->last++;
	if (f)
		f->engine.revoked.last = f->engine.revoked.recalled = all->last;
	else
		all->any_file = all->last;
	if (what & RECALL_DATA && f)
		f->engine.revoked.recall_id = MAX(f->engine.revoked.recall_id, id);
	else if (what & RECALL_DATA)
		all->recall_id = MAX(all->recall_id, id);
}

void revoke_changed(struct file *f)
{
	f->engine.revoked.last = ++f->v->engine.revoked.last;
}

void revoke_disowned(struct file *f)
{
	f->engine.revoked.disowned = ++f->v->engine.revoked.last;
}

void revoke_all_shared(struct volume *v)
{
	struct vol_revoked *all = &v->engine.revoked;

	all->shared = all->any_file = ++all->last;
}

void revoke_unknown_lease(struct volume *v)
{
	v->engine.revoked.unknown_lease = v->engine.revoked.last;
}

void revoke_trimmed(struct volume *v, uint64_t *inos, size_t n)
{
	struct vol_revoked *all = &v->engine.revoked;
	struct trim *oldest;

	if (!all->trims)
		all->trims = mem_new(sizeof(*all->trims));
	oldest = &all->trims->last[all->trims->count++ % TRIMS_KEPT];
	all->any_file = MAX(all->any_file, oldest->at);
	mem_free(oldest->inos);
	qsort(inos, n, sizeof(*inos), compare);
	*oldest = (struct trim){++all->last, inos, n};
}

/* Leases in answers that are still on their way may have been recalled. With the file, the number of its last
 * recall is forgotten, so it is kept for all files. */
void revoke_file_free(struct file *f)
{
	struct vol_revoked *all = &f->v->engine.revoked;

	all->any_file = MAX(all->any_file, f->engine.revoked.recalled);
}

void revoke_free(struct volume *v)
{
	struct trims *trims = v->engine.revoked.trims;

	for (unsigned i = 0; trims && i < TRIMS_KEPT; i++)
		mem_free(trims->last[i].inos);
	mem_free(trims);
}

/* --- checks --- */

static bool trimmed_since(const struct trims *trims, uint64_t ino, ticket_t ticket)
{
	for (uint64_t back = 1; trims && back <= MIN(trims->count, (uint64_t)TRIMS_KEPT); back++) {
		const struct trim *t = &trims->last[(trims->count - back) % TRIMS_KEPT];

		if (t->at <= ticket)
			break;
		if (bsearch(&ino, t->inos, t->n, sizeof(ino), compare))
			return true;
	}
	return false;
}

bool revoked_since(struct volume *v, uint64_t ino, ticket_t ticket)
{
	struct file *f = file_find(v, ino);

	return (f && f->engine.revoked.last > ticket) || v->engine.revoked.any_file > ticket ||
	       trimmed_since(v->engine.revoked.trims, ino, ticket);
}

bool revoked_mark_since(struct revoke_mark mark, ticket_t ticket)
{
	return mark.at > ticket;
}

bool revoked_all_shared_since(const struct volume *v, ticket_t ticket)
{
	return v->engine.revoked.shared > ticket;
}

bool revoked_unknown_lease_since(const struct volume *v, ticket_t ticket)
{
	return v->engine.revoked.unknown_lease > ticket;
}

bool revoked_disowned_since(const struct file *f, ticket_t ticket)
{
	return f->engine.revoked.disowned > ticket;
}

bool revoked_grant(const struct file *f, uint64_t grant)
{
	return grant < MAX(f->engine.revoked.recall_id, f->v->engine.revoked.recall_id);
}

bool revoked_ever(const struct file *f)
{
	return f->engine.revoked.recalled != 0;
}
