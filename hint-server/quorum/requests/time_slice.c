/* Questions and the applying of the log each get a part of a turn of the loop, and go on in the next one.
 *
 * The catalog is read through a mapping, so the loop waits for each page that is not in memory: after a start,
 * or if the catalog is larger than the memory. One question or change can name a thousand files on as many
 * pages. These are read ahead over several turns, without any effect. Then it is carried out in one piece. */
#include "hint-server/quorum/requests/private.h"

#define QUERIES_FOR (10 * NSEC_MSEC)

/* False: the time is over before all of its files are read. */
static bool read_ahead(struct hint *h, const struct msg *m, struct catalog_ahead *a, nsec_t until)
{
	while (catalog_read_ahead(h->catalog, m, a))
		if (hint_now(h) >= until)
			return false;
	return true;
}

bool slice_fits_entry(struct hint *h, const struct rlog_entry *e, uint64_t index, nsec_t until)
{
	struct msg op = {0};

	if (e->type != VOTER_COMMAND || msg_decode_body(e->data, e->len, &op))
		return true;
	if (h->requests.slice.entry != index) {
		h->requests.slice.entry = index;
		h->requests.slice.ahead = (struct catalog_ahead){0};
	}
	return read_ahead(h, &op, &h->requests.slice.ahead, until);
}

void slice_query(struct hint *h, struct request *r)
{
	nsec_t began;

	/* It waits for a holder. If such ones counted, thousands of them would leave no time for new ones. */
	if (r->looked_at && !r->unconfirmed) {
		(void)query_run(h, r);
		return;
	}
	r->looked_at = false;
	if (h->requests.slice.queries_took >= QUERIES_FOR)
		return;
	began = hint_now(h);
	if (read_ahead(h, &r->m, &r->ahead, began + QUERIES_FOR - h->requests.slice.queries_took)) {
		r->looked_at = true;
		(void)query_run(h, r);
	}
	h->requests.slice.queries_took += hint_now(h) - began;
}

nsec_t slice_ends(struct hint *h, nsec_t now)
{
	const bool left = h->requests.slice.queries_took >= QUERIES_FOR;

	h->requests.slice.queries_took = 0;
	if (left)
		hint_retry(h, RETRY_NEW);
	return left ? now : NSEC_NEVER;
}
