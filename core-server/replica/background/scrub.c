/* Bad pages, found by the scrub or by a read, are remembered until a holder's install replaces them. This
 * server never repairs by itself, because only a lease holder knows which bytes are right. It tells the access
 * servers that come here for data, one after the other, until one of them has repaired the page. */
#include "core-server/replica/internal.h"

void scrub_note_asker(struct replica *r, server_id_t peer)
{
	for (unsigned i = 0; i < r->scrub.n_askers; i++)
		if (r->scrub.asker[i] == peer)
			return;
	if (r->scrub.n_askers < ASKERS_MAX)
		r->scrub.n_askers++;
	memmove(r->scrub.asker + 1, r->scrub.asker,
	        (r->scrub.n_askers - 1) * sizeof(r->scrub.asker[0]));
	r->scrub.asker[0] = peer;
}

void replica_peer_up(struct replica *r, server_id_t peer)
{
	scrub_note_asker(r, peer);
}

void scrub_drop_asker(struct replica *r, server_id_t peer)
{
	unsigned kept = 0;

	for (unsigned i = 0; i < r->scrub.n_askers; i++)
		if (r->scrub.asker[i] != peer)
			r->scrub.asker[kept++] = r->scrub.asker[i];
	r->scrub.n_askers = kept;
}

nsec_t scrub_tick(struct replica *r, nsec_t now)
{
	struct msg m = {.type = MSG_TYPE_bad_page};
	struct origin to = {0};

	if (r->scrub.n_bad == 0 || r->scrub.n_askers == 0 || r->disk_failed)
		return NSEC_NEVER;
	if (now < r->scrub.tell_due)
		return r->scrub.tell_due;
	r->scrub.tell_due = now + TELL_EVERY;
	if (replica_fenced(r))
		return r->scrub.tell_due;
	to.peer = r->scrub.asker[r->scrub.next_asker++ % r->scrub.n_askers];
	for (unsigned i = 0; i < MIN(r->scrub.n_bad, (unsigned)TELL_AT_ONCE_MAX); i++) {
		struct replica_bad *b = &r->scrub.bad[r->scrub.next_bad++ % r->scrub.n_bad];

		if (b->wait > 0) {
			b->wait--;
			continue;
		}
		/* What is still bad after that can perhaps not be repaired: report it less and less often. */
		b->told = (uint8_t)MIN(b->told + 1, TOLD_MAX);
		b->wait = (uint8_t)((1u << b->told) - 2);
		m.bad_page = (struct msg_bad_page){b->file, b->block, b->page, b->range.stamp, b->range.keep};
		if (!b->range.keep || replica_knows_stamps(r))
			replica_reply(r, to, &m);
	}
	return r->scrub.tell_due;
}

void scrub_note_bad(struct replica *r, file_id_t file, uint64_t block, uint32_t page, struct store_range range)
{
	TRACE("bad_page file block page", file, block, page, 0);
	for (unsigned i = 0; i < r->scrub.n_bad; i++) {
		const struct replica_bad *b = &r->scrub.bad[i];

		if (b->file == file && b->block == block && b->page == page && b->range.keep == range.keep)
			return;
	}
	r->stats.bad_pages++;
	if (r->scrub.n_bad == BAD_MAX)
		return;
	/* The reader learns it from its reply, and will probably repair it. So wait a second before telling
	 * others. */
	if (r->scrub.n_bad == 0)
		r->scrub.tell_due = r->env->now(r->env) + NSEC_SEC;
	r->scrub.bad[r->scrub.n_bad++] =
		(struct replica_bad){.file = file, .block = block, .page = page, .range = range};
}

static void drop_bad(struct replica *r, unsigned i)
{
	r->scrub.bad[i] = r->scrub.bad[--r->scrub.n_bad];
}

static bool has_bit(struct span bits, uint32_t i)
{
	return i / 8 < bits.len && (bits.p[i / 8] >> i % 8 & 1) != 0;
}

static bool replaces(const struct msg *m, const struct replica_bad *b)
{
	const struct msg_install *i = &m->install;
	const struct msg_write *w = &m->write;
	uint64_t at = (uint64_t)b->page * PAGE_BYTES;

	if (m->type == MSG_TYPE_install && i->mend)
		return b->file == i->file && b->block == i->block && has_bit(i->set, b->page) &&
		       b->range.stamp < i->mend && i->mend <= b->range.keep;
	if (b->range.keep)
		return false;
	if (m->type == MSG_TYPE_install)
		return b->file == i->file && b->block == i->block && !has_bit(i->lost, b->page) &&
		       (has_bit(i->set, b->page) || has_bit(i->zero, b->page));
	return b->file == w->file && b->block == w->block && w->off <= at &&
	       at + PAGE_BYTES <= (uint64_t)w->off + w->len;
}

/* If the install fails, the pages are found again. */
void scrub_note_fixed(struct replica *r, const struct msg *m)
{
	for (unsigned i = 0; i < r->scrub.n_bad;) {
		if (!replaces(m, &r->scrub.bad[i])) {
			i++;
			continue;
		}
		r->stats.repaired++;
		drop_bad(r, i);
	}
}

void scrub_note_deleted(struct replica *r, file_id_t file)
{
	for (unsigned i = 0; i < r->scrub.n_bad;) {
		if (r->scrub.bad[i].file == file)
			drop_bad(r, i);
		else
			i++;
	}
}

void scrub_note_dropped(struct replica *r, file_id_t file, uint64_t block)
{
	for (unsigned i = 0; i < r->scrub.n_bad;) {
		if (r->scrub.bad[i].file == file && r->scrub.bad[i].block == block)
			drop_bad(r, i);
		else
			i++;
	}
}

void scrub_note_pruned(struct replica *r, file_id_t file)
{
	const struct store_pins pins = store_get_pins(r->store, file);

	for (unsigned i = 0; i < r->scrub.n_bad;) {
		const struct replica_bad *b = &r->scrub.bad[i];

		if (b->file == file && b->range.keep && b->range.keep < pins.epoch &&
		    pin_below(pins.list, b->range.keep + 1) <= b->range.stamp)
			drop_bad(r, i);
		else
			i++;
	}
}

unsigned replica_get_bad(const struct replica *r, struct replica_bad *out, unsigned max)
{
	for (unsigned i = 0; i < MIN(max, r->scrub.n_bad); i++)
		out[i] = r->scrub.bad[i];
	return r->scrub.n_bad;
}
