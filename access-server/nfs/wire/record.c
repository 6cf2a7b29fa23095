#include "access-server/nfs/wire/record.h"

#include "access-server/nfs/wire/rpc.h"
#include "common/base/iobuf_shared.h"
#include "common/base/mem.h"

/* with so much bulk data to come, it is read directly into its buffer */
#define DIRECT_BYTES (32u << 10)
#define HEAD_BYTES_FIRST 256

void record_rx_init(struct record_rx *rx, struct record_limits limits, record_look *look, void *ctx)
{
	*rx = (struct record_rx){.limits = limits, .look = look, .ctx = ctx};
}

void record_free(struct record *r)
{
	mem_free(r->head);
	iobuf_put(r->bulk.buf);
	*r = (struct record){0};
}

void record_rx_fini(struct record_rx *rx)
{
	record_free(&rx->r);
}

bool record_begun(const struct record_rx *rx)
{
	return rx->mark_bytes > 0 || rx->r.head;
}

static uint32_t bulk_left(const struct record_rx *rx)
{
	return rx->bulk_bytes - rx->r.bulk.len;
}

static void skip(struct span *bytes, size_t n)
{
	bytes->p += n;
	bytes->len -= (uint32_t)n;
}

/* --- marks --- */

static void take_mark(struct record_rx *rx, struct span *bytes)
{
	size_t n = MIN(RPC_MARK_BYTES - rx->mark_bytes, bytes->len);
	uint32_t mark;

	memcpy(rx->mark + rx->mark_bytes, bytes->p, n);
	rx->mark_bytes += (unsigned)n;
	skip(bytes, n);
	if (rx->mark_bytes < RPC_MARK_BYTES)
		return;
	memcpy(&mark, rx->mark, 4);
	mark = be32toh(mark);
	rx->last = (mark & RPC_MARK_LAST) != 0;
	rx->fragment_left = mark & ~RPC_MARK_LAST;
}

static bool fragment_fits(const struct record_rx *rx)
{
	uint64_t limit = (uint64_t)rx->limits.head_bytes + rx->limits.bulk_bytes;

	/* An empty fragment that is not the last could be repeated for ever. */
	return (rx->fragment_left > 0 || rx->last) &&
	       (uint64_t)rx->r.head_bytes + rx->r.bulk.len + rx->fragment_left <= limit;
}

/* --- what is between them --- */

static int add_head(struct record_rx *rx, const uint8_t *p, size_t n)
{
	size_t need = rx->r.head_bytes + n;

	if (need > rx->limits.head_bytes)
		return ERR_CORRUPT;
	if (need > rx->cap || !rx->r.head) {
		rx->cap = MAX(need, rx->cap ? 2 * rx->cap : HEAD_BYTES_FIRST);
		rx->r.head = mem_resize(rx->r.head, rx->cap, 1);
	}
	memcpy(rx->r.head + rx->r.head_bytes, p, n);
	rx->r.head_bytes = (uint32_t)need;
	return 0;
}

/* Looks for bulk data when the head has enough of the message, and moves what is there to a buffer of its
 * own. */
static int look(struct record_rx *rx)
{
	struct record *r = &rx->r;
	uint32_t at, len, have;

	rx->looked = true;
	if (!rx->look || !rx->look(rx->ctx, (struct span){r->head, r->head_bytes}, &at, &len) || len == 0)
		return 0;
	CHECK(at <= r->head_bytes);
	if (len > rx->limits.bulk_bytes)
		return ERR_CORRUPT;
	r->bulk.buf = iobuf_new_shared(len);
	if (!r->bulk.buf) {
		rx->looked = false;
		return -ENOMEM;
	}
	have = MIN(r->head_bytes - at, len);
	memcpy(r->bulk.buf->data, r->head + at, have);
	memmove(r->head + at, r->head + at + have, r->head_bytes - at - have);
	r->head_bytes -= have;
	r->bulk.len = have;
	r->bulk_at = at;
	rx->bulk_bytes = len;
	return 0;
}

/* Takes bytes of the present fragment to where they belong. */
static int take_some(struct record_rx *rx, struct span *bytes)
{
	size_t n = MIN(rx->fragment_left, bytes->len);
	int rc = 0;

	if (bulk_left(rx) > 0) {
		n = MIN(n, bulk_left(rx));
		memcpy(rx->r.bulk.buf->data + rx->r.bulk.len, bytes->p, n);
		rx->r.bulk.len += (uint32_t)n;
	} else {
		if (!rx->looked)
			n = MIN(n, RECORD_LOOK_BYTES - rx->r.head_bytes);
		rc = add_head(rx, bytes->p, n);
	}
	rx->fragment_left -= (uint32_t)n;
	skip(bytes, n);
	return rc;
}

static int finish(struct record_rx *rx, struct record *out)
{
	if (bulk_left(rx) > 0)
		return ERR_CORRUPT; /* the message is shorter than it said */
	*out = rx->r;
	record_rx_init(rx, rx->limits, rx->look, rx->ctx);
	return 1;
}

int record_take(struct record_rx *rx, struct span *bytes, struct record *out)
{
	for (;;) {
		bool whole = rx->mark_bytes == RPC_MARK_BYTES && rx->fragment_left == 0 && rx->last;
		int rc = 0;

		if (!rx->looked && (whole || rx->r.head_bytes == RECORD_LOOK_BYTES))
			rc = look(rx);
		if (rc < 0)
			return rc;
		if (whole)
			return finish(rx, out);
		if (bytes->len == 0)
			return 0;
		if (rx->mark_bytes == RPC_MARK_BYTES && rx->fragment_left == 0)
			rx->mark_bytes = 0;
		if (rx->mark_bytes < RPC_MARK_BYTES) {
			take_mark(rx, bytes);
			if (rx->mark_bytes == RPC_MARK_BYTES && !fragment_fits(rx))
				return ERR_CORRUPT;
		} else if ((rc = take_some(rx, bytes)) < 0) {
			return rc;
		}
	}
}

bool record_space(struct record_rx *rx, uint8_t **p, size_t *len)
{
	uint32_t direct = MIN(bulk_left(rx), rx->fragment_left);

	if (direct < DIRECT_BYTES)
		return false;
	*len = direct;
	*p = rx->r.bulk.buf->data + rx->r.bulk.len;
	return true;
}

void record_filled(struct record_rx *rx, size_t len)
{
	CHECK(len <= MIN(bulk_left(rx), rx->fragment_left));
	rx->r.bulk.len += (uint32_t)len;
	rx->fragment_left -= (uint32_t)len;
}

struct xdr_in record_in(const struct record *r)
{
	struct xdr_in x = xdr_in(r->head, r->head_bytes);

	if (r->bulk.len > 0) {
		x.left = r->bulk_at;
		x.behind = r->head_bytes - r->bulk_at;
		x.bulk = (struct span){slice_data(r->bulk), r->bulk.len};
	}
	return x;
}

uint32_t record_bytes(const struct record *r)
{
	return r->head_bytes + (r->bulk.buf ? r->bulk.buf->size : 0);
}
