#include "access-server/nfs/wire/record.h"

#include "access-server/nfs/wire/nfs3.h"
#include "access-server/nfs/wire/rpc.h"
#include "common/base/mem.h"
#include "common/base/random.h"
#include "tests/support/nfs_codec.h"

#include <criterion/criterion.h>

#define HEAD_MAX 4096
#define BULK_MAX 100000

static const struct record_limits limits = {HEAD_MAX, BULK_MAX};
static struct random rnd;

static void check_memory(void)
{
	cr_assert_eq(iobuf_used(), 0);
}

TestSuite(nfs_record, .fini = check_memory);

static size_t put_mark(uint8_t *p, uint32_t v)
{
	v = htobe32(v);
	memcpy(p, &v, 4);
	return 4;
}

/* The message in fragments of at most `most` bytes. */
static size_t cut(const uint8_t *msg, size_t len, size_t most, uint8_t *out)
{
	size_t to = 0, n;

	do {
		n = 1 + (size_t)random_below(&rnd, most);
		n = MIN(n, len);
		to += put_mark(out + to, (n == len ? RPC_MARK_LAST : 0) | (uint32_t)n);
		memcpy(out + to, msg, n);
		to += n;
		msg += n;
		len -= n;
	} while (len > 0);
	return to;
}

static size_t make_write(uint8_t *to, uint32_t data_len)
{
	static uint8_t data[BULK_MAX], head[HEAD_MAX];
	struct rpc_call call = {.xid = data_len, .prog = NFS3_PROGRAM, .vers = 3, .proc = NFS3_PROC_write};
	union nfs3_args a = {.write = {.file = {.len = 32}, .offset = 4096, .count = data_len,
	                               .data = {data, data_len}}};
	struct xdr_out x = xdr_out(head, sizeof(head));

	for (uint32_t i = 0; i < data_len; i++)
		data[i] = (uint8_t)(i * 13 + data_len);
	rpc_put_call(&x, &call);
	nfs3_put_args(&x, NFS3_PROC_write, &a);
	cr_assert(!x.bad);
	xdr_out_copy(&x, to);
	return xdr_out_bytes(&x);
}

static void check_write(struct record *r, uint32_t data_len)
{
	struct xdr_in x = record_in(r);
	struct rpc_call call;
	union nfs3_args a;

	cr_assert_eq(rpc_get_call(&x, &call), RPC_SUCCESS);
	cr_assert(nfs3_get_args(&x, NFS3_PROC_write, &a));
	cr_assert(xdr_in_done(&x));
	cr_assert_eq(a.write.data.len, data_len);
	cr_assert_eq(r->bulk.len, data_len, "in a buffer of its own");
	for (uint32_t i = 0; i < data_len; i++)
		cr_assert_eq(a.write.data.p[i], (uint8_t)(i * 13 + data_len), "byte %u of %u", i, data_len);
	record_free(r);
}

/* Gives the stream in pieces, some of them straight into the record, as a socket does. */
static int give(struct record_rx *rx, struct span *s, size_t most, struct record *out)
{
	while (s->len > 0) {
		uint8_t *p;
		size_t room, n = 1 + (size_t)random_below(&rnd, most);
		struct span piece = {s->p, (uint32_t)MIN(n, s->len)};
		int rc;

		n = piece.len;
		if (record_space(rx, &p, &room)) {
			n = MIN(n, room);
			memcpy(p, s->p, n);
			record_filled(rx, n);
			piece.len = 0;
			rc = record_take(rx, &piece, out);
		} else {
			rc = record_take(rx, &piece, out);
			n -= piece.len;
		}
		s->p += n;
		s->len -= (uint32_t)n;
		if (rc != 0)
			return rc;
	}
	return 0;
}

/* Any lengths, in any fragments, read in any pieces. */
Test(nfs_record, puts_writes_together)
{
	static uint8_t msg[BULK_MAX + HEAD_MAX], wire[5 * (BULK_MAX + HEAD_MAX)];
	struct record_rx rx;

	random_seed(&rnd, 1);
	record_rx_init(&rx, limits, nfs3_look_call, NULL);
	for (unsigned i = 0; i < 300; i++) {
		uint32_t len = (uint32_t)random_below(&rnd, i % 3 ? 2000 : BULK_MAX);
		size_t bytes = cut(msg, make_write(msg, len), i % 2 ? SIZE_MAX >> 1 : 1 + len / 3, wire);
		struct span s = {wire, (uint32_t)bytes};
		struct record r;

		cr_assert_eq(give(&rx, &s, i % 5 ? bytes : 700, &r), 1);
		cr_assert_eq(s.len, 0);
		cr_assert(!record_begun(&rx));
		check_write(&r, len);
	}
	record_rx_fini(&rx);
}

/* Many in one read: each comes out by itself. */
Test(nfs_record, takes_one_record_after_the_other)
{
	static uint8_t msg[4096], wire[20 * 4096];
	struct span s = {wire, 0};
	struct record_rx rx;
	struct record r;

	for (uint32_t i = 0; i < 20; i++) {
		size_t len = make_write(msg, i * 50);

		s.len += (uint32_t)put_mark(wire + s.len, RPC_MARK_LAST | (uint32_t)len);
		memcpy(wire + s.len, msg, len);
		s.len += (uint32_t)len;
	}
	record_rx_init(&rx, limits, nfs3_look_call, NULL);
	for (uint32_t i = 0; i < 20; i++) {
		cr_assert_eq(record_take(&rx, &s, &r), 1);
		check_write(&r, i * 50);
	}
	cr_assert_eq(record_take(&rx, &s, &r), 0);
	record_rx_fini(&rx);
}

static int take(const uint8_t *p, size_t len)
{
	struct span s = {p, (uint32_t)len};
	struct record_rx rx;
	struct record r;
	int rc;

	record_rx_init(&rx, limits, nfs3_look_call, NULL);
	rc = record_take(&rx, &s, &r);
	if (rc == 1)
		record_free(&r);
	record_rx_fini(&rx);
	return rc;
}

Test(nfs_record, ends_streams_that_cannot_be_served)
{
	static uint8_t wire[2 * HEAD_MAX + BULK_MAX], msg[BULK_MAX + HEAD_MAX];
	size_t len = make_write(msg, 5000);

	put_mark(wire, RPC_MARK_LAST | (HEAD_MAX + BULK_MAX + 1));
	cr_assert_eq(take(wire, 4), ERR_CORRUPT, "too long");
	put_mark(wire, 0);
	cr_assert_eq(take(wire, 4), ERR_CORRUPT, "an empty fragment that is not the last");
	put_mark(wire, RPC_MARK_LAST);
	cr_assert_eq(take(wire, 4), 1, "an empty record is one");
	put_mark(wire, RPC_MARK_LAST | (HEAD_MAX + 1));
	cr_assert_eq(take(wire, HEAD_MAX + 5), ERR_CORRUPT, "a long head");
	put_mark(wire, RPC_MARK_LAST | (uint32_t)(len - 1000));
	memcpy(wire + 4, msg, len - 1000);
	cr_assert_eq(take(wire, len - 996), ERR_CORRUPT, "less data than it says");
	len = make_write(msg, 40);
	put_mark(wire, RPC_MARK_LAST | (uint32_t)len);
	memcpy(wire + 4, msg, len);
	put_mark(wire + 4 + len - 44, BULK_MAX + 1);
	cr_assert_eq(take(wire, len + 4), ERR_CORRUPT, "more data than may be");
}

/* Without memory the stream waits where it is. */
Test(nfs_record, waits_for_memory)
{
	static uint8_t msg[BULK_MAX + HEAD_MAX], wire[BULK_MAX + 2 * HEAD_MAX];
	size_t bytes = make_write(msg, 50000);
	struct record_rx rx;
	struct record r;
	struct span s;

	put_mark(wire, RPC_MARK_LAST | (uint32_t)bytes);
	memcpy(wire + 4, msg, bytes);
	s = (struct span){wire, (uint32_t)bytes + 4};
	record_rx_init(&rx, limits, nfs3_look_call, NULL);
	iobuf_budget_set(4096);
	cr_assert_eq(record_take(&rx, &s, &r), -ENOMEM);
	cr_assert_eq(record_take(&rx, &s, &r), -ENOMEM);
	iobuf_budget_set(1 << 20);
	cr_assert_eq(record_take(&rx, &s, &r), 1);
	check_write(&r, 50000);
	record_rx_fini(&rx);
}
