#include "hint-server/raft/read_index.h"

#define RESEND (100 * NSEC_MSEC)
#define CLOCKS_AGREE 0.9 /* a peer's clock may run faster by so much (P3's margin) */

void read_index_reset(struct read_index *r, uint64_t term)
{
	*r = (struct read_index){.term = term};
}

void read_index_members(struct read_index *r, server_id_t self, const struct hint_list *members)
{
	const struct read_index old = *r;

	r->peers = 0;
	FOR_EACH_HINT(members, e) {
		if (!e->vote || e->id == self)
			continue;
		r->peer[r->peers] = (struct read_peer){.id = e->id};
		for (unsigned i = 0; i < old.peers; i++)
			if (old.peer[i].id == e->id)
				r->peer[r->peers] = old.peer[i];
		r->peers++;
	}
	r->resend_at = 0;
}

uint64_t read_index_join(struct read_index *r)
{
	r->wanted = r->sent + 1;
	return r->wanted;
}

/* The newest round that a majority, with this server, has answered. */
static uint64_t majority(const struct read_index *r)
{
	unsigned need = (r->peers + 1) / 2; /* answers needed from others */
	uint64_t best = 0;

	if (need == 0)
		return r->sent;
	for (unsigned i = 0; i < r->peers; i++) {
		unsigned n = 0;

		for (unsigned j = 0; j < r->peers; j++)
			n += r->peer[j].acked >= r->peer[i].acked;
		if (n >= need)
			best = MAX(best, r->peer[i].acked);
	}
	return best;
}

static void ask(struct read_index *r, uint64_t round, bool again,
                void (*send)(void *ctx, const struct msg *m), void *ctx)
{
	for (unsigned i = 0; i < r->peers; i++) {
		struct msg m = {.type = MSG_TYPE_term_check, .dst = r->peer[i].id};

		if (again && r->peer[i].acked >= round)
			continue;
		m.term_check.term = r->term;
		m.term_check.nonce = round;
		m.term_check.over = r->over;
		send(ctx, &m);
	}
}

void read_index_flush(struct read_index *r, nsec_t now,
                      void (*send)(void *ctx, const struct msg *m), void *ctx)
{
	if (r->wanted > r->sent && r->sent - r->confirmed < READ_ROUNDS_MAX) {
		ask(r, ++r->sent, false, send, ctx);
		r->began[r->sent % ARRAY_LEN(r->began)] = now;
		r->resend_at = now + RESEND;
	} else if (r->sent > r->confirmed && now >= r->resend_at) {
		ask(r, r->sent, true, send, ctx);
		r->resend_at = now + RESEND;
	}
	r->confirmed = MAX(r->confirmed, majority(r));
	CHECK(r->confirmed <= r->sent && r->wanted <= r->sent + 1);
}

void read_index_over(struct read_index *r, void (*send)(void *ctx, const struct msg *m), void *ctx)
{
	r->over = true;
	ask(r, r->sent, false, send, ctx);
}

bool read_index_answer(struct read_index *r, const struct msg *m, nsec_t now)
{
	uint64_t before = r->confirmed;

	for (unsigned i = 0; i < r->peers; i++) {
		if (r->peer[i].id != m->src)
			continue;
		if (m->term_check_reply.term != r->term || m->term_check_reply.nonce > r->sent)
			continue;
		r->peer[i].acked = MAX(r->peer[i].acked, m->term_check_reply.nonce);
		r->peer[i].older = now - (nsec_t)((double)m->term_check_reply.older_ms * CLOCKS_AGREE *
		                                  (double)NSEC_MSEC);
	}
	r->confirmed = MAX(r->confirmed, majority(r));
	CHECK(r->confirmed <= r->sent);
	return r->confirmed > before;
}

bool read_index_older(const struct read_index *r, nsec_t own, nsec_t *out)
{
	unsigned need = (r->peers + 1) / 2;
	bool known = need == 0;

	/* The best bound of all majorities with this server: that of the `need` peers that confirmed the
	 * longest ago. */
	*out = own;
	for (unsigned i = 0; i < r->peers; i++) {
		const struct read_peer *last = &r->peer[i];
		unsigned n = 0;

		for (unsigned j = 0; j < r->peers && last->acked; j++)
			n += r->peer[j].acked && r->peer[j].older <= last->older;
		if (n >= need && (!known || MAX(own, last->older) < *out)) {
			*out = MAX(own, last->older);
			known = true;
		}
	}
	return known;
}

/* Of the rounds since the last confirmed one each has a place of its own in `began`. */
bool read_index_fresh(const struct read_index *r, nsec_t since)
{
	return r->confirmed > 0 && r->began[r->confirmed % ARRAY_LEN(r->began)] > since;
}

nsec_t read_index_due(const struct read_index *r)
{
	return r->sent > r->confirmed ? r->resend_at : NSEC_NEVER;
}
