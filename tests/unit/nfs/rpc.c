#include "access-server/nfs/wire/rpc.h"

#include <criterion/criterion.h>

#define W(n) 0, 0, 0, (n)

static const uint8_t sys_call[] = {
	0x12, 0x34, 0x56, 0x78, W(0), W(2),     /* xid, CALL, RPC version */
	0, 1, 0x86, 0xa3, W(3), W(1),           /* NFS 3 GETATTR */
	W(1), W(36),                            /* AUTH_SYS */
	W(7), W(5), 'e', 's', 'x', '-', '1', 0, 0, 0, W(36), W(37), W(2), W(4), W(5),
	W(0), W(0),                             /* verifier */
};

static enum rpc_status get(const void *bytes, size_t len, struct rpc_call *c)
{
	struct xdr_in x = xdr_in(bytes, len);

	return rpc_get_call(&x, c);
}

Test(nfs_rpc, reads_a_call_with_its_user)
{
	struct xdr_in x = xdr_in(sys_call, sizeof(sys_call));
	struct rpc_call c;

	cr_assert_eq(rpc_get_call(&x, &c), RPC_SUCCESS);
	cr_assert(xdr_in_done(&x));
	cr_assert_eq(c.xid, 0x12345678);
	cr_assert_eq(c.prog, 100003);
	cr_assert_eq(c.vers, 3);
	cr_assert_eq(c.proc, 1);
	cr_assert_eq(c.cred.flavor, RPC_AUTH_SYS);
	cr_assert_eq(c.cred.stamp, 7);
	cr_assert_eq(c.cred.uid, 36);
	cr_assert_eq(c.cred.gid, 37);
	cr_assert_eq(c.cred.groups_n, 2);
	cr_assert_eq(c.cred.groups[1], 5);
	cr_assert_arr_eq(c.cred.machine.p, "esx-1", 5);
}

Test(nfs_rpc, writes_the_same_call)
{
	uint8_t buf[RPC_CALL_BYTES_MAX];
	struct xdr_out x = xdr_out(buf, sizeof(buf));
	struct rpc_call c;

	cr_assert_eq(get(sys_call, sizeof(sys_call), &c), RPC_SUCCESS);
	rpc_begin(&x);
	rpc_put_call(&x, &c);
	cr_assert(rpc_end(&x));
	cr_assert_eq(x.len, sizeof(sys_call) + 4);
	cr_assert_eq(buf[0], 0x80);
	cr_assert_eq(buf[3], sizeof(sys_call));
	cr_assert_arr_eq(buf + 4, sys_call, sizeof(sys_call));
}

/* Cut off anywhere, a call is none. */
Test(nfs_rpc, truncated_calls_are_refused)
{
	struct rpc_call c;

	for (size_t len = 0; len < sizeof(sys_call); len++)
		cr_assert_eq(get(sys_call, len, &c), RPC_NO_CALL, "%zu bytes", len);
}

Test(nfs_rpc, refuses_what_it_does_not_speak)
{
	uint8_t bytes[sizeof(sys_call)];
	struct rpc_call c;

	memcpy(bytes, sys_call, sizeof(bytes));
	bytes[7] = 1; /* a reply */
	cr_assert_eq(get(bytes, sizeof(bytes), &c), RPC_NO_CALL);
	bytes[7] = 0;
	bytes[11] = 3;
	cr_assert_eq(get(bytes, sizeof(bytes), &c), RPC_MISMATCH);
	cr_assert_eq(c.xid, 0x12345678, "the refusal needs it");
	bytes[11] = 2;
	bytes[27] = 6; /* RPCSEC_GSS */
	cr_assert_eq(get(bytes, sizeof(bytes), &c), RPC_AUTH_BADCRED);
	bytes[27] = 1;
	bytes[32 + 27] = 17; /* groups */
	cr_assert_eq(get(bytes, sizeof(bytes), &c), RPC_AUTH_BADCRED);
	bytes[32 + 27] = 3; /* one more than there are */
	cr_assert_eq(get(bytes, sizeof(bytes), &c), RPC_AUTH_BADCRED);
}

Test(nfs_rpc, sixteen_groups_and_a_long_name_fit)
{
	uint8_t buf[RPC_CALL_BYTES_MAX], name[RPC_MACHINE_BYTES_MAX];
	struct xdr_out x = xdr_out(buf, sizeof(buf));
	struct rpc_call c = {.xid = 1, .cred = {.flavor = RPC_AUTH_SYS, .groups_n = RPC_GROUPS_MAX}}, back;

	memset(name, 'n', sizeof(name));
	c.cred.machine = (struct span){name, sizeof(name)};
	for (uint32_t i = 0; i < RPC_GROUPS_MAX; i++)
		c.cred.groups[i] = i * i;
	rpc_put_call(&x, &c);
	cr_assert(!x.bad);
	cr_assert_eq(get(buf, x.len, &back), RPC_SUCCESS);
	cr_assert_eq(back.cred.groups[15], 225);
	cr_assert_eq(back.cred.machine.len, sizeof(name));
}

/* RFC 5531, section 9: every form of a reply. */
Test(nfs_rpc, replies_have_the_form_of_the_standard)
{
	static const struct {
		struct rpc_reply r;
		size_t len;
		uint8_t bytes[32];
	} cases[] = {
		{{9, RPC_SUCCESS, 0, 0}, 24, {W(9), W(1), W(0), W(0), W(0), W(0)}},
		{{9, RPC_PROG_UNAVAIL, 0, 0}, 24, {W(9), W(1), W(0), W(0), W(0), W(1)}},
		{{9, RPC_PROG_MISMATCH, 3, 4}, 32, {W(9), W(1), W(0), W(0), W(0), W(2), W(3), W(4)}},
		{{9, RPC_PROC_UNAVAIL, 0, 0}, 24, {W(9), W(1), W(0), W(0), W(0), W(3)}},
		{{9, RPC_GARBAGE_ARGS, 0, 0}, 24, {W(9), W(1), W(0), W(0), W(0), W(4)}},
		{{9, RPC_SYSTEM_ERR, 0, 0}, 24, {W(9), W(1), W(0), W(0), W(0), W(5)}},
		{{9, RPC_MISMATCH, 2, 2}, 24, {W(9), W(1), W(1), W(0), W(2), W(2)}},
		{{9, RPC_AUTH_BADCRED, 0, 0}, 20, {W(9), W(1), W(1), W(1), W(1)}},
		{{9, RPC_AUTH_TOOWEAK, 0, 0}, 20, {W(9), W(1), W(1), W(1), W(5)}},
	};

	for (unsigned i = 0; i < ARRAY_LEN(cases); i++) {
		uint8_t buf[RPC_REPLY_BYTES_MAX];
		struct xdr_out x = xdr_out(buf, sizeof(buf));
		struct rpc_reply back;
		struct xdr_in in;

		rpc_put_reply(&x, &cases[i].r);
		cr_assert_eq(x.len, cases[i].len, "case %u", i);
		cr_assert_arr_eq(buf, cases[i].bytes, x.len, "case %u", i);
		for (size_t len = 0; len < x.len; len++) {
			in = xdr_in(buf, len);
			cr_assert(!rpc_get_reply(&in, &back));
		}
		in = xdr_in(buf, x.len);
		cr_assert(rpc_get_reply(&in, &back));
		cr_assert(xdr_in_done(&in));
		cr_assert_eq(back.xid, 9);
		cr_assert_eq(back.status, cases[i].r.status);
		cr_assert_eq(back.low, cases[i].r.low);
		cr_assert_eq(back.high, cases[i].r.high);
	}
}

Test(nfs_rpc, a_message_without_room_is_not_sent)
{
	uint8_t buf[20];
	struct xdr_out x = xdr_out(buf, sizeof(buf));
	struct rpc_reply r = {.xid = 1};

	rpc_begin(&x);
	rpc_put_reply(&x, &r);
	cr_assert(!rpc_end(&x));
}
