/* What mount, showmount and rpcinfo ask beside NFS itself. */
#include "access-server/nfs/wire/mount3.h"
#include "access-server/nfs/wire/nlm4.h"
#include "access-server/nfs/wire/portmap.h"
#include "tests/support/nfs_codec.h"

#include <criterion/criterion.h>

#define W(n) 0, 0, 0, (n)

static struct span span_of(const char *s)
{
	return (struct span){(const uint8_t *)s, (uint32_t)strlen(s)};
}

static void same(const struct xdr_out *x, const uint8_t *want, size_t len)
{
	cr_assert(!x->bad);
	cr_assert_eq(x->len, len);
	cr_assert_arr_eq(x->p, want, len);
}

Test(nfs_mount, mnt_gives_a_handle_and_flavors)
{
	static const uint8_t want[] = {W(0), W(3), 1, 2, 3, 0, W(2), W(1), W(0)};
	static const uint8_t refused[] = {W(13)};
	struct mount3_res r = {.fh = {3, {1, 2, 3}}, .flavors_n = 2, .flavors = {RPC_AUTH_SYS}}, back;
	uint8_t buf[128];
	struct xdr_out x = xdr_out(buf, sizeof(buf));
	struct xdr_in in;

	mount3_put_res(&x, MOUNT3_PROC_mnt, &r);
	same(&x, want, sizeof(want));
	for (size_t len = 0; len < x.len; len++) {
		in = xdr_in(buf, len);
		cr_assert(!mount3_get_res(&in, MOUNT3_PROC_mnt, &back));
	}
	in = xdr_in(buf, x.len);
	cr_assert(mount3_get_res(&in, MOUNT3_PROC_mnt, &back));
	cr_assert_eq(back.flavors_n, 2);
	cr_assert_eq(back.fh.data[2], 3);
	r.status = MOUNT3_ACCES;
	x = xdr_out(buf, sizeof(buf));
	mount3_put_res(&x, MOUNT3_PROC_mnt, &r);
	same(&x, refused, sizeof(refused));
}

Test(nfs_mount, export_lists_directories_and_who_may)
{
	static const uint8_t want[] = {
		W(1), W(1), '/', 0, 0, 0, W(1), W(8), '1', '0', '.', '0', '.', '0', '/', '8',
		W(1), W(3), 'e', 's', 'x', 0, W(0),
		W(1), W(2), '/', 'a', 0, 0, W(0), /* for everybody */
		W(0),
	};
	struct span groups[2] = {span_of("10.0.0/8"), span_of("esx")}, dir, got[1];
	uint8_t list[128], buf[128];
	struct xdr_out l = xdr_out(list, sizeof(list)), x = xdr_out(buf, sizeof(buf));
	struct mount3_res r = {0};
	struct xdr_in in;
	unsigned n;

	mount3_put_export(&l, span_of("/"), groups, 2);
	mount3_put_export(&l, span_of("/a"), NULL, 0);
	r.list = (struct span){list, (uint32_t)l.len};
	mount3_put_res(&x, MOUNT3_PROC_export, &r);
	same(&x, want, sizeof(want));

	for (size_t len = 0; len < x.len; len++) {
		in = xdr_in(buf, len);
		cr_assert(!mount3_get_res(&in, MOUNT3_PROC_export, &r), "%zu bytes", len);
	}
	in = xdr_in(buf, x.len);
	cr_assert(mount3_get_res(&in, MOUNT3_PROC_export, &r));
	cr_assert(xdr_in_done(&in));
	in = xdr_in(r.list.p, r.list.len);
	cr_assert(mount3_get_export(&in, &dir, got, 1, &n));
	cr_assert_eq(n, 2);
	cr_assert_arr_eq(got[0].p, "10.0.0/8", 8);
	cr_assert(mount3_get_export(&in, &dir, got, 1, &n));
	cr_assert_eq(n, 0);
	cr_assert_eq(dir.len, 2);
	cr_assert(!mount3_get_export(&in, &dir, got, 1, &n));
}

Test(nfs_mount, dump_lists_who_mounted)
{
	uint8_t list[64], buf[64];
	struct xdr_out l = xdr_out(list, sizeof(list)), x = xdr_out(buf, sizeof(buf));
	struct mount3_res r = {0};
	struct span host, dir;
	struct xdr_in in;

	mount3_put_res(&x, MOUNT3_PROC_dump, &r);
	same(&x, (const uint8_t[]){W(0)}, 4);
	mount3_put_mounted(&l, span_of("10.0.0.7"), span_of("/"));
	r.list = (struct span){list, (uint32_t)l.len};
	x = xdr_out(buf, sizeof(buf));
	mount3_put_res(&x, MOUNT3_PROC_dump, &r);
	in = xdr_in(buf, x.len);
	cr_assert(mount3_get_res(&in, MOUNT3_PROC_dump, &r));
	in = xdr_in(r.list.p, r.list.len);
	cr_assert(mount3_get_mounted(&in, &host, &dir));
	cr_assert_arr_eq(host.p, "10.0.0.7", 8);
	cr_assert(!mount3_get_mounted(&in, &host, &dir));
}

Test(nfs_mount, paths_are_bounded)
{
	static uint8_t buf[2048], path[MOUNT3_PATH_BYTES_MAX + 1];
	struct mount3_args a = {{path, sizeof(path) - 1}};

	for (unsigned i = 0; i < 2; i++, a.path.len = sizeof(path)) {
		struct xdr_out x = xdr_out(buf, sizeof(buf));
		struct xdr_in in;

		mount3_put_args(&x, MOUNT3_PROC_mnt, &a);
		in = xdr_in(buf, x.len);
		cr_assert_eq(mount3_get_args(&in, MOUNT3_PROC_mnt, &a), i == 0);
	}
}

/* --- PORTMAP --- */

static const struct portmap_service services[] = {
	{PORTMAP_PROGRAM, 2, PORTMAP_TCP, 111},
	{MOUNT3_PROGRAM, 3, PORTMAP_TCP, 2049},
	{NFS3_PROGRAM, 3, PORTMAP_TCP, 2049},
};

/* The reply without its 24 bytes of header, in `reply`; their last word is returned. */
static uint32_t ask(const char *host, uint32_t vers, uint32_t proc, const void *args, size_t len,
                    struct xdr_in *reply)
{
	static uint8_t buf[PORTMAP_REPLY_BYTES_MAX];
	struct portmap m = {services, ARRAY_LEN(services), host};
	struct rpc_call c = {.xid = 3, .prog = PORTMAP_PROGRAM, .vers = vers, .proc = proc};
	struct xdr_in x = xdr_in(args, len);
	struct xdr_out out = xdr_out(buf, sizeof(buf));
	struct rpc_reply r;

	portmap_answer(&m, &c, &x, &out);
	cr_assert(!out.bad);
	*reply = xdr_in(buf, out.len);
	cr_assert(rpc_get_reply(reply, &r));
	cr_assert_eq(r.xid, 3);
	return r.status;
}

Test(nfs_portmap, getport_as_mount_asks)
{
	static const uint8_t nfs[] = {0, 1, 0x86, 0xa3, W(3), W(6), W(0)};
	static const uint8_t udp[] = {0, 1, 0x86, 0xa3, W(3), W(17), W(0)};
	static const uint8_t nlm[] = {0, 1, 0x86, 0xb5, W(4), W(6), W(0)};
	static const uint8_t older[] = {0, 1, 0x86, 0xa5, W(1), W(6), W(0)};
	struct xdr_in r;

	cr_assert_eq(ask("10.0.0.5", 2, PORTMAP_PROC_getport, nfs, sizeof(nfs), &r), RPC_SUCCESS);
	cr_assert_eq(xdr_get_u32(&r), 2049);
	cr_assert(xdr_in_done(&r));
	cr_assert_eq(ask("10.0.0.5", 2, PORTMAP_PROC_getport, udp, sizeof(udp), &r), RPC_SUCCESS);
	cr_assert_eq(xdr_get_u32(&r), 0);
	cr_assert_eq(ask("10.0.0.5", 2, PORTMAP_PROC_getport, nlm, sizeof(nlm), &r), RPC_SUCCESS);
	cr_assert_eq(xdr_get_u32(&r), 0);
	cr_assert_eq(ask("10.0.0.5", 2, PORTMAP_PROC_getport, older, sizeof(older), &r), RPC_SUCCESS);
	cr_assert_eq(xdr_get_u32(&r), 2049, "the service itself tells its versions");
	cr_assert_eq(ask("10.0.0.5", 2, PORTMAP_PROC_getport, nfs, 12, &r), RPC_GARBAGE_ARGS);
}

Test(nfs_portmap, dump_as_rpcinfo_p_asks)
{
	struct xdr_in r;

	cr_assert_eq(ask("10.0.0.5", 2, PORTMAP_PROC_dump, NULL, 0, &r), RPC_SUCCESS);
	for (unsigned i = 0; i < ARRAY_LEN(services); i++) {
		cr_assert(xdr_get_bool(&r));
		cr_assert_eq(xdr_get_u32(&r), services[i].prog);
		cr_assert_eq(xdr_get_u32(&r), services[i].vers);
		cr_assert_eq(xdr_get_u32(&r), 6);
		cr_assert_eq(xdr_get_u32(&r), services[i].port);
	}
	cr_assert(!xdr_get_bool(&r));
	cr_assert(xdr_in_done(&r));
}

static void expect_text(struct xdr_in *x, const char *want)
{
	struct span s = xdr_get_span(x, 255);

	cr_assert_eq(s.len, strlen(want), "%.*s", (int)s.len, (const char *)s.p);
	cr_assert_arr_eq(s.p, want, s.len);
}

Test(nfs_portmap, dump_as_rpcinfo_asks_rpcbind)
{
	struct xdr_in r;

	for (uint32_t vers = 3; vers <= 4; vers++) {
		cr_assert_eq(ask("fd00::5", vers, RPCBIND_PROC_dump, NULL, 0, &r), RPC_SUCCESS);
		cr_assert(xdr_get_bool(&r));
		cr_assert_eq(xdr_get_u32(&r), PORTMAP_PROGRAM);
		cr_assert_eq(xdr_get_u32(&r), 2);
		expect_text(&r, "tcp6");
		expect_text(&r, "fd00::5.0.111");
		expect_text(&r, "superuser");
	}
}

Test(nfs_portmap, getaddr_gives_a_universal_address)
{
	uint8_t args[128];
	struct xdr_out x = xdr_out(args, sizeof(args));
	struct xdr_in r;

	xdr_put_u32(&x, NFS3_PROGRAM);
	xdr_put_u32(&x, 4);
	xdr_put_text(&x, "tcp");
	xdr_put_text(&x, "10.0.0.9.3.4");
	xdr_put_text(&x, "rpcinfo");
	cr_assert_eq(ask("10.0.0.5", 4, RPCBIND_PROC_getaddr, args, x.len, &r), RPC_SUCCESS);
	expect_text(&r, "10.0.0.5.8.1");
	cr_assert_eq(ask("10.0.0.5", 4, RPCBIND_PROC_getversaddr, args, x.len, &r), RPC_SUCCESS);
	expect_text(&r, "");
	cr_assert_eq(ask("10.0.0.5", 3, RPCBIND_PROC_getversaddr, args, x.len, &r), RPC_PROC_UNAVAIL);
	for (size_t len = 0; len < x.len; len++)
		cr_assert_eq(ask("10.0.0.5", 4, RPCBIND_PROC_getaddr, args, len, &r), RPC_GARBAGE_ARGS);
}

Test(nfs_portmap, registers_nothing_and_calls_nobody)
{
	static const uint8_t args[16];
	struct xdr_in r;

	cr_assert_eq(ask("10.0.0.5", 2, PORTMAP_PROC_set, args, sizeof(args), &r), RPC_SUCCESS);
	cr_assert(!xdr_get_bool(&r));
	cr_assert_eq(ask("10.0.0.5", 2, 5, args, sizeof(args), &r), RPC_PROC_UNAVAIL);
	cr_assert_eq(ask("10.0.0.5", 4, 5, args, sizeof(args), &r), RPC_PROC_UNAVAIL);
	cr_assert_eq(ask("10.0.0.5", 5, 0, NULL, 0, &r), RPC_PROG_MISMATCH);
}

/* --- NLM --- */

static uint32_t ask_nlm(uint32_t vers, uint32_t proc, const void *args, size_t len, struct xdr_in *reply)
{
	static uint8_t buf[NLM4_REPLY_BYTES_MAX];
	struct rpc_call c = {.xid = 3, .prog = NLM4_PROGRAM, .vers = vers, .proc = proc};
	struct xdr_in x = xdr_in(args, len);
	struct xdr_out out = xdr_out(buf, sizeof(buf));
	struct rpc_reply r;

	nlm4_answer(&c, &x, &out);
	cr_assert(!out.bad);
	*reply = xdr_in(buf, out.len);
	cr_assert(rpc_get_reply(reply, &r));
	return r.status;
}

/* A client is told at once, with its cookie, and may give back what it never had. */
Test(nfs_nlm, no_lock_is_granted)
{
	static const struct {
		enum nlm4_proc proc;
		uint32_t status;
	} cases[] = {{NLM4_PROC_test, 2}, {NLM4_PROC_lock, 2}, {NLM4_PROC_cancel, 0}, {NLM4_PROC_unlock, 0},
	             {NLM4_PROC_share, 2}, {NLM4_PROC_unshare, 0}, {NLM4_PROC_nm_lock, 2}};
	static const uint8_t args[] = {W(3), 'a', 'b', 'c', 0, W(1), W(1)};
	struct xdr_in r;

	for (unsigned i = 0; i < ARRAY_LEN(cases); i++) {
		cr_assert_eq(ask_nlm(4, cases[i].proc, args, sizeof(args), &r), RPC_SUCCESS);
		expect_text(&r, "abc");
		cr_assert_eq(xdr_get_u32(&r), cases[i].status);
		cr_assert_eq(ask_nlm(4, cases[i].proc, args, 7, &r), RPC_GARBAGE_ARGS);
	}
	cr_assert_eq(ask_nlm(4, NLM4_PROC_null, NULL, 0, &r), RPC_SUCCESS);
	cr_assert_eq(ask_nlm(4, 7, args, sizeof(args), &r), RPC_PROC_UNAVAIL, "LOCK_MSG wants a call back");
	cr_assert_eq(ask_nlm(3, NLM4_PROC_lock, args, sizeof(args), &r), RPC_PROG_MISMATCH);
}
