#include "access-server/nfs/wire/xdr.h"

#include "common/base/random.h"

#include <criterion/criterion.h>

static struct span span_of(const char *s)
{
	return (struct span){(const uint8_t *)s, (uint32_t)strlen(s)};
}

/* RFC 4506, section 7: the file record of its example, byte by byte. */
Test(nfs_xdr, encodes_the_example_of_the_standard)
{
	static const uint8_t want[48] =
		"\0\0\0\x9sillyprog\0\0\0\0\0\0\x2\0\0\0\x4lisp\0\0\0\x4john\0\0\0\x6(quit)\0";
	uint8_t buf[64];
	struct xdr_out x = xdr_out(buf, sizeof(buf));
	struct xdr_in in;

	xdr_put_text(&x, "sillyprog");
	xdr_put_u32(&x, 2); /* EXEC */
	xdr_put_text(&x, "lisp");
	xdr_put_text(&x, "john");
	xdr_put_span(&x, span_of("(quit)"));
	cr_assert_eq(x.len, sizeof(want));
	cr_assert_arr_eq(buf, want, sizeof(want));

	in = xdr_in(want, sizeof(want));
	cr_assert_eq(xdr_get_span(&in, 255).len, 9);
	cr_assert_eq(xdr_get_upto(&in, 2), 2);
	cr_assert_arr_eq(xdr_get_span(&in, 4).p, "lisp", 4);
	cr_assert_eq(xdr_get_span(&in, 32).len, 4);
	cr_assert_eq(xdr_get_span(&in, 65535).len, 6);
	cr_assert(xdr_in_done(&in));
}

/* Whatever the room, nothing is written behind it, and the error stays. */
Test(nfs_xdr, never_writes_beyond_its_room)
{
	for (size_t cap = 0; cap < 40; cap++) {
		uint8_t buf[48];
		struct xdr_out x = xdr_out(buf, cap);

		memset(buf, 0xee, sizeof(buf));
		xdr_put_u64(&x, 1);
		xdr_put_text(&x, "seven..");
		xdr_put_bool(&x, true);
		xdr_put_fixed(&x, "abcde", 5);
		xdr_put_u32(&x, 9);
		cr_assert_eq(x.bad, cap < 36, "%zu bytes", cap);
		cr_assert_leq(x.len, cap);
		for (size_t i = cap; i < sizeof(buf); i++)
			cr_assert_eq(buf[i], 0xee);
	}
}

Test(nfs_xdr, the_first_error_stays)
{
	static const uint8_t bytes[16] = {0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 7};
	struct xdr_in x = xdr_in(bytes, sizeof(bytes));

	cr_assert_eq(xdr_get_span(&x, 8).len, 0, "longer than allowed");
	cr_assert(x.bad);
	cr_assert_eq(xdr_get_u32(&x), 0);
	cr_assert_eq(xdr_get_u64(&x), 0);
	cr_assert_null(xdr_get_span(&x, 100).p);

	x = xdr_in(bytes, sizeof(bytes));
	cr_assert_eq(xdr_get_upto(&x, 8), 0);
	cr_assert(x.bad, "9 is none of the values");
	x = xdr_in(bytes, 3);
	cr_assert_eq(xdr_get_u32(&x), 0);
	cr_assert(x.bad);
	x = xdr_in(bytes, 15);
	cr_assert_null(xdr_get_span(&x, 100).p, "the padding is missing");
}

/* A length near 4 GiB must not wrap around to something that is there. */
Test(nfs_xdr, lengths_do_not_wrap)
{
	for (uint32_t len = UINT32_MAX; len > UINT32_MAX - 8; len--) {
		uint8_t bytes[64] = {0};
		struct xdr_out out = xdr_out(bytes, 4);
		struct xdr_in x = xdr_in(bytes, sizeof(bytes));

		xdr_put_u32(&out, len);
		cr_assert_null(xdr_get_span(&x, UINT32_MAX).p);
		cr_assert(x.bad);
	}
}

/* Large data is not copied, and comes out where it belongs. */
Test(nfs_xdr, data_stays_where_it_is)
{
	static uint8_t data[2003], head[64], all[4096];
	struct xdr_out x = xdr_out(head, sizeof(head));
	struct xdr_in in;
	struct span got;

	for (size_t i = 0; i < sizeof(data); i++)
		data[i] = (uint8_t)(i * 7);
	xdr_put_u32(&x, 1);
	xdr_put_data(&x, (struct span){data, sizeof(data)});
	xdr_put_u32(&x, 2);
	cr_assert_eq(x.pieces_n, 1);
	cr_assert_eq(x.len, 4 + 4 + 1 + 4);
	cr_assert_eq(xdr_out_bytes(&x), 4 + 4 + 2004 + 4);
	xdr_out_copy(&x, all);

	in = xdr_in(all, xdr_out_bytes(&x));
	cr_assert_eq(xdr_get_u32(&in), 1);
	got = xdr_get_data(&in);
	cr_assert_eq(got.len, sizeof(data));
	cr_assert_arr_eq(got.p, data, sizeof(data));
	cr_assert_eq(xdr_get_u32(&in), 2);
	cr_assert(xdr_in_done(&in));

	/* The same with the data cut out, as a receiver does it. */
	in = (struct xdr_in){.p = head, .left = 8, .behind = x.len - 8, .bulk = {data, sizeof(data)}};
	cr_assert_eq(xdr_get_u32(&in), 1);
	got = xdr_get_data(&in);
	cr_assert_eq(got.p, data);
	cr_assert_eq(got.len, sizeof(data));
	cr_assert_eq(xdr_get_u32(&in), 2);
	cr_assert(xdr_in_done(&in));
}

/* Who reads something else where the data was gets an error, never what lies behind it. */
Test(nfs_xdr, nothing_is_read_across_cut_out_data)
{
	static const uint8_t head[16] = {0, 0, 0, 1, 0, 0, 0, 8, 1, 2, 3, 4, 5, 6, 7, 8};
	static const uint8_t data[8];
	const struct xdr_in start = {.p = head, .left = 8, .behind = 8, .bulk = {data, 8}};
	struct xdr_in x = start;

	(void)xdr_get_u64(&x);
	cr_assert_eq(xdr_get_u32(&x), 0);
	cr_assert(x.bad);
	x = start;
	(void)xdr_get_u32(&x);
	cr_assert_null(xdr_get_span(&x, 100).p);
	x = start;
	x.bulk.len = 7;
	(void)xdr_get_u32(&x);
	cr_assert_eq(xdr_get_data(&x).len, 0, "another length");
	cr_assert(x.bad);
}

/* Many pieces: those for which there is no place are copied, the message is the same. */
Test(nfs_xdr, pieces_are_bounded)
{
	static uint8_t data[XDR_PIECES_MAX + 3][600], head[8192], all[8192];
	struct xdr_out x = xdr_out(head, sizeof(head));
	struct xdr_in in;

	for (unsigned i = 0; i < ARRAY_LEN(data); i++) {
		memset(data[i], (int)i + 1, sizeof(data[i]));
		xdr_put_data(&x, (struct span){data[i], sizeof(data[i]) - i});
	}
	cr_assert(!x.bad);
	cr_assert_eq(x.pieces_n, XDR_PIECES_MAX);
	xdr_out_copy(&x, all);
	in = xdr_in(all, xdr_out_bytes(&x));
	for (unsigned i = 0; i < ARRAY_LEN(data); i++) {
		struct span got = xdr_get_data(&in);

		cr_assert_eq(got.len, sizeof(data[i]) - i);
		cr_assert_arr_eq(got.p, data[i], got.len);
	}
	cr_assert(xdr_in_done(&in));
}
