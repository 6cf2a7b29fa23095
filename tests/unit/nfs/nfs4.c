#include "access-server/nfs/wire/nfs4.h"

#include "access-server/nfs/wire/rpc.h"
#include "common/base/mem.h"
#include "tests/support/nfs_codec.h"
#include "tests/unit/nfs/draw.h"

#include <criterion/criterion.h>

#define W(n) 0, 0, 0, (n)
#define MESSAGE_BYTES 16384

static const enum nfs4_op ops[] = {
#define P(name, number, args, ok, no) NFS4_OP_##name,
	NFS4_OPS(P)
#undef P
};

static void same(const struct xdr_out *x, const uint8_t *want, size_t len)
{
	cr_assert(!x->bad);
	cr_assert_eq(x->len, len);
	cr_assert_arr_eq(x->p, want, len);
}

/* --- RFC 8881, byte by byte --- */

/* What a client sends to look at a file: SEQUENCE, PUTFH, GETATTR. */
static const uint8_t getattr[] = {
	W(0), W(2), W(3),                                       /* no tag, version 4.2, three operations */
	W(53), 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, W(7), W(0), W(5), W(1),
	W(22), W(3), 'a', 'b', 'c', 0,
	W(9), W(2), 0, 0x10, 0, 0x1a, 0, 0, 0, 2,               /* type, change, size, fileid; mode */
};

Test(nfs4, reads_a_compound)
{
	struct xdr_in x = xdr_in(getattr, sizeof(getattr));
	struct nfs4_compound c;
	union nfs4_args a;
	uint32_t op;

	cr_assert(nfs4_get_compound(&x, &c));
	cr_assert(c.minor == 2 && c.ops == 3 && c.tag.len == 0);
	cr_assert_eq(nfs4_get_op(&x, 2, &op, &a), NFS4_OK);
	cr_assert_eq(op, NFS4_OP_sequence);
	cr_assert(a.sequence.session.data[15] == 16 && a.sequence.sequence == 7 && a.sequence.slot_max == 5);
	cr_assert_eq(nfs4_get_op(&x, 2, &op, &a), NFS4_OK);
	cr_assert(op == NFS4_OP_putfh && a.putfh.fh.len == 3);
	cr_assert_eq(nfs4_get_op(&x, 2, &op, &a), NFS4_OK);
	cr_assert(nfs4_has(&a.getattr.mask, NFS4_ATTR_fileid) && nfs4_has(&a.getattr.mask, NFS4_ATTR_mode));
	cr_assert(!nfs4_has(&a.getattr.mask, NFS4_ATTR_numlinks));
	cr_assert(xdr_in_done(&x));
}

Test(nfs4, an_answer_has_the_form_of_the_standard)
{
	static const uint8_t want[] = {
		W(70), W(2), 'h', 'i', 0, 0, W(2),                      /* the last status, tag, two results */
		W(9), W(0), W(2), 0, 0, 0, 0x12, W(2), W(16),           /* type and size; mode */
		W(1), W(0), 0, 0, 0x10, 0, 0, 0, 1, 0xa4,
		W(34), W(70), W(0),                                     /* SETATTR: STALE, nothing was set */
	};
	struct nfs4_attrs attrs = {.type = NFS3_REG, .size = 4096, .mode = 0644, .fileid = 5};
	struct nfs4_bitmap asked = {{0x12, 1u << 1}};
	uint8_t buf[256], values[256];
	struct xdr_out x = xdr_out(buf, sizeof(buf)), v = xdr_out(values, sizeof(values));
	struct nfs4_answer a;
	struct nfs4_res r = {.status = NFS4_OK};

	nfs4_add(&attrs.mask, NFS4_ATTR_type);
	nfs4_add(&attrs.mask, NFS4_ATTR_size);
	nfs4_add(&attrs.mask, NFS4_ATTR_mode);
	nfs4_add(&attrs.mask, NFS4_ATTR_fileid);
	nfs4_put_attrs(&v, &attrs, &asked, &r.getattr.attr);
	nfs4_answer_begin(&x, &a, (struct span){(const uint8_t *)"hi", 2});
	nfs4_put_res(&x, &a, NFS4_OP_getattr, &r);
	r = (struct nfs4_res){.status = NFS4_STALE};
	nfs4_put_res(&x, &a, NFS4_OP_setattr, &r);
	nfs4_answer_end(&x, &a, NFS4_STALE);
	same(&x, want, sizeof(want));
}

static enum nfs4_status status_of(uint32_t number, uint32_t minor)
{
	uint8_t buf[128] = {0};
	struct xdr_out out = xdr_out(buf, 4);
	struct xdr_in x = xdr_in(buf, sizeof(buf));
	union nfs4_args a;
	uint32_t op;

	xdr_put_u32(&out, number);
	return nfs4_get_op(&x, minor, &op, &a);
}

Test(nfs4, operations_of_other_versions_have_their_answer)
{
	cr_assert_eq(status_of(35, 1), NFS4_NOTSUPP, "SETCLIENTID of 4.0");
	cr_assert_eq(status_of(50, 1), NFS4_NOTSUPP, "LAYOUTGET");
	cr_assert_eq(status_of(69, 1), NFS4_ILLEGAL, "SEEK comes with 4.2");
	cr_assert_eq(status_of(69, 2), NFS4_OK);
	cr_assert_eq(status_of(2, 2), NFS4_ILLEGAL);
	cr_assert_eq(status_of(72, 1), NFS4_ILLEGAL);
	cr_assert_eq(status_of(72, 2), NFS4_NOTSUPP, "GETXATTR");
	cr_assert_eq(status_of(75, 2), NFS4_NOTSUPP, "REMOVEXATTR");
	cr_assert_eq(status_of(76, 2), NFS4_ILLEGAL);
	cr_assert_eq(status_of(10044, 2), NFS4_ILLEGAL);
}

/* --- drawn values --- */

struct message {
	uint8_t head[MESSAGE_BYTES], bytes[MESSAGE_BYTES];
	size_t len;
};

static void encode(struct message *m, enum nfs4_op op, const union nfs4_args *a, const struct nfs4_res *r)
{
	struct xdr_out x = xdr_out(m->head, sizeof(m->head));
	struct nfs4_answer answer = {0};

	if (a)
		nfs4_put_op(&x, op, a);
	else
		nfs4_put_res(&x, &answer, op, r);
	cr_assert(!x.bad);
	m->len = xdr_out_bytes(&x);
	xdr_out_copy(&x, m->bytes);
}

static bool decodes(const struct message *m, size_t len, bool args)
{
	uint8_t *exact = mem_dup(m->bytes, MAX(len, 1));
	struct xdr_in x = xdr_in(exact, len);
	union nfs4_args a;
	struct nfs4_res r;
	uint32_t op;
	bool good = args ? nfs4_get_op(&x, 2, &op, &a) == NFS4_OK : nfs4_get_res(&x, &op, &r);

	mem_free(exact);
	return good;
}

static void compare(const struct message *m, const struct message *again, enum nfs4_op op)
{
	cr_assert_eq(m->len, again->len, "%s", nfs4_op_name(op));
	cr_assert_arr_eq(m->bytes, again->bytes, m->len, "%s", nfs4_op_name(op));
}

static void round_trip(struct random *rnd, enum nfs4_op op)
{
	static struct message m, again;
	union nfs4_args a;
	struct nfs4_res r;
	struct xdr_in x;
	uint32_t got;

	draw4_args(rnd, op, &a);
	encode(&m, op, &a, NULL);
	x = xdr_in(m.bytes, m.len);
	cr_assert_eq(nfs4_get_op(&x, 2, &got, &a), NFS4_OK, "%s", nfs4_op_name(op));
	cr_assert(xdr_in_done(&x) && got == op);
	encode(&again, op, &a, NULL);
	compare(&m, &again, op);
	for (size_t len = 0; len < m.len; len += 1 + m.len / 200)
		cr_assert(!decodes(&m, len, true), "%s: %zu bytes", nfs4_op_name(op), len);

	draw4_res(rnd, op, &r);
	encode(&m, op, NULL, &r);
	x = xdr_in(m.bytes, m.len);
	cr_assert(nfs4_get_res(&x, &got, &r), "%s", nfs4_op_name(op));
	cr_assert(xdr_in_done(&x) && got == op);
	encode(&again, op, NULL, &r);
	compare(&m, &again, op);
	for (size_t len = 0; len < m.len; len += 1 + m.len / 200)
		cr_assert(!decodes(&m, len, false), "%s: %zu bytes", nfs4_op_name(op), len);
}

Test(nfs4, everything_comes_back_and_nothing_decodes_when_cut_off)
{
	struct random rnd;

	random_seed(&rnd, 5);
	for (unsigned i = 0; i < 60; i++)
		for (unsigned j = 0; j < ARRAY_LEN(ops); j++)
			round_trip(&rnd, ops[j]);
}

Test(nfs4, attributes_come_back)
{
	const struct nfs4_bitmap all = {{UINT32_MAX, UINT32_MAX, UINT32_MAX}};
	static uint8_t first[4096], second[4096];
	struct nfs4_attrs a, back;
	struct nfs4_fattr f, g;
	struct random rnd;

	random_seed(&rnd, 6);
	for (unsigned i = 0; i < 2000; i++) {
		struct xdr_out x = xdr_out(first, sizeof(first)), y = xdr_out(second, sizeof(second));

		draw4_attrs(&rnd, &a);
		nfs4_put_attrs(&x, &a, &all, &f);
		cr_assert(!x.bad);
		cr_assert_eq(nfs4_get_attrs(&f, &back), NFS4_OK);
		nfs4_put_attrs(&y, &back, &all, &g);
		cr_assert_eq(x.len, y.len);
		cr_assert_arr_eq(first, second, x.len);
		if (f.values.len > 0) {
			f.values.len -= 4;
			cr_assert_eq(nfs4_get_attrs(&f, &back), NFS4_BADXDR);
		}
	}
	f = (struct nfs4_fattr){.mask = {{1u << 12}}}; /* an ACL */
	cr_assert_eq(nfs4_get_attrs(&f, &back), NFS4_ATTRNOTSUPP);
}

/* A WRITE's data is found behind the operations that come before it. */
Test(nfs4, finds_the_data_of_a_write)
{
	static uint8_t head[1024], data[4096], msg[8192];
	const struct rpc_call call = {.prog = NFS3_PROGRAM, .vers = 4, .proc = NFS4_PROC_COMPOUND};
	const struct nfs4_compound c = {.minor = 1, .ops = 4};
	struct xdr_out x = xdr_out(head, sizeof(head));
	union nfs4_args a = {0};
	uint32_t at, len;

	rpc_put_call(&x, &call);
	nfs4_put_compound(&x, &c);
	nfs4_put_op(&x, NFS4_OP_sequence, &a);
	a.putfh.fh.len = 32;
	nfs4_put_op(&x, NFS4_OP_putfh, &a);
	memset(data, 0x5a, sizeof(data));
	a = (union nfs4_args){.write = {.offset = 9, .data = {data, sizeof(data)}}};
	nfs4_put_op(&x, NFS4_OP_write, &a);
	nfs4_put_op(&x, NFS4_OP_getattr, &(union nfs4_args){0});
	cr_assert(!x.bad);
	xdr_out_copy(&x, msg);
	cr_assert(nfs4_look_call(NULL, (struct span){msg, 1024}, &at, &len));
	cr_assert_eq(len, sizeof(data));
	cr_assert(msg[at] == 0x5a && msg[at - 1] == 0 && msg[at + len - 1] == 0x5a && msg[at + len] != 0x5a);
	cr_assert(!nfs4_look_call(NULL, (struct span){msg, 100}, &at, &len));
}
