/* How fast each core server takes large records over its own connection, while it has any to take.
 *
 * A record has taken the time since it was sent, or since the server's previous acknowledgement if that is
 * later. So the rate is that of the slowest of link, window and disk, and idle times do not count. */
#include "access-server/volume/blocks/writer.h"

#define MEASURED_OVER (500 * NSEC_MSEC)
#define LEFT_BEHIND_AFTER (150 * NSEC_MSEC) /* some replica always answers after the quorum */
#define TAKES_MAX (60 * NSEC_SEC)

bool bulk_is_measured(const struct peer *p)
{
	return p->bulk.bytes > 0;
}

nsec_t bulk_takes(const struct peer *p, uint64_t bytes)
{
	CHECK(bulk_is_measured(p));
	return (nsec_t)MIN((double)p->bulk.busy * (double)bytes / (double)p->bulk.bytes, (double)TAKES_MAX);
}

nsec_t bulk_gap_after(nsec_t gap, nsec_t waited)
{
	return MAX(waited, gap - gap / 8);
}

void bulk_sent(struct record *r, unsigned i)
{
	r->bulk.timed |= (uint8_t)(1u << i);
	r->bulk.sent_at = r->b->f->v->now;
}

bool record_left_behind(const struct record *r)
{
	const struct file *f = r->b->f;

	return r->flushed && f->v->now > r->flushed_at + LEFT_BEHIND_AFTER &&
	       backlog_outruns(&f->blocks.backlog);
}

void bulk_acked(struct record *r, unsigned i)
{
	struct volume *v = r->b->f->v;
	struct peer_bulk *p = &peer_get(v, r->b->server[i])->bulk;
	const nsec_t waited = v->now - MAX(r->bulk.sent_at, p->acked_at);

	if (!(r->bulk.timed >> i & 1))
		return;
	r->bulk.timed &= (uint8_t)~(1u << i);
	if (p->busy > MEASURED_OVER) {
		p->bytes = (uint64_t)((double)p->bytes * (double)MEASURED_OVER / (double)p->busy);
		p->busy = MEASURED_OVER;
	}
	p->bytes += r->len;
	p->busy += waited;
	p->gap = bulk_gap_after(p->gap, waited);
	p->acked_at = v->now;
	p->outrun = record_left_behind(r);
}
