/* Asks a session with many shared leases which of its oldest it can spare
 * (access-server/volume/lease/trim_shared.c).
 *
 * A recall takes a round trip and a word to the kernel for each lease, and a listing gets new ones much faster.
 * So beyond 5/8 of the limit each new lease makes two old ones due, and one message asks about many. Nothing
 * waits for the answer and nothing is repeated: what was asked about goes to the end of the line. Recalls begin
 * only at 7/8, if too few are spared (leases.c).
 *
 * An answer counts for the grants that were asked about. A lease that was granted again since stays. */
#include "common/base/bytes.h"
#include "common/base/mem.h"
#include "hint-server/quorum/leases/private.h"

#define DUE_EACH 2
#define PARTS 256 /* so much of the limit is asked about at a time */

/* Marks all that the session has of the inode. Returns how many these are. */
static unsigned mark(struct lessee *s, struct ilease *il, uint64_t id)
{
	struct hold *d;
	unsigned n = 0;

	DL_FOREACH(il->holds, d) {
		if (d->lessee != s)
			continue;
		d->spare_check = id;
		DL_DELETE2(s->holds, d, s_prev, s_next);
		DL_APPEND2(s->holds, d, s_prev, s_next);
		n++;
	}
	return n;
}

static void ask(struct hint *h, struct lessee *s)
{
	struct msg m = {.type = MSG_TYPE_spare_check, .dst = s->server, .id = hint_new_id(h)};
	uint8_t *inos = mem_new_array(SPARE_CHECK_MAX, 8);
	uint32_t n = 0;

	for (unsigned holds = 0; holds < s->trim_due && n < SPARE_CHECK_MAX; n++) {
		struct hold *oldest = s->holds;

		if (oldest->spare_check == m.id)
			break;
		put_u64le(inos + 8 * (size_t)n, oldest->il->ino);
		holds += mark(s, oldest->il, m.id);
	}
	s->trim_due = 0;
	m.spare_check.session = s->id;
	m.spare_check.inos = (struct span){inos, 8 * n};
	relay_send(h, &m);
	mem_free(inos);
}

void trim_count(struct hint *h, struct lessee *s)
{
	const unsigned max = h->config.holds_max;

	if (s->n_holds <= max / 2 + max / 8)
		return;
	s->trim_due += DUE_EACH;
	if (s->trim_due >= MIN(max / PARTS, (unsigned)SPARE_CHECK_MAX))
		ask(h, s);
}

void trim_answer(struct hint *h, const struct msg *m)
{
	const struct span inos = m->spare_answer.inos;
	const struct lessee *s = lessee_find(h, m->spare_answer.session);

	if (!s || s->server != m->src || !m->id)
		return;
	for (uint32_t at = 0; at + 8 <= inos.len; at += 8) {
		struct ilease *il = lease_get(h, get_u64le(inos.p + at));
		struct hold *d, *next;

		DL_FOREACH_SAFE(il->holds, d, next)
			if (d->lessee == s && d->spare_check == m->id)
				hold_drop(h, d);
		lease_maybe_free(h, il);
	}
}
