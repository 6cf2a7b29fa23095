#include "tests/unit/nfs/calls.h"

#include <criterion/criterion.h>

#include "common/base/mem.h"

struct nfs *server;
uint8_t calls_from = 1;
uint32_t calls_uid, calls_stamp;
bool calls_resent;
const char *calls_machine = "";
static struct answered *made[64];
static unsigned mades;

static void on_done(struct nfs_call *c)
{
	struct answered *a = container_of(c, struct answered, call);

	cr_assert(!a->done, "answered twice");
	a->done = true;
	a->res = c->res.nfs3;
	iobuf_put(c->keep[0]);
	iobuf_put(c->keep[1]);
}

static void receive(struct xdr_out *x, struct record *r)
{
	uint8_t *bytes = mem_new(xdr_out_bytes(x));
	struct span left = {bytes, (uint32_t)xdr_out_bytes(x)};
	struct record_rx rx;

	xdr_out_copy(x, bytes);
	record_rx_init(&rx, (struct record_limits){65536, 1 << 20}, nfs_call_look, NULL);
	cr_assert_eq(record_take(&rx, &left, r), 1);
	record_rx_fini(&rx);
	mem_free(bytes);
}

static void begin_call(struct xdr_out *x, unsigned number, uint32_t prog, uint32_t proc)
{
	const struct span machine = {(const uint8_t *)calls_machine, (uint32_t)strlen(calls_machine)};
	const struct rpc_call rpc = {.xid = nfs3_xid(number, proc), .prog = prog, .vers = 3, .proc = proc,
	                             .cred = {.flavor = RPC_AUTH_SYS, .stamp = calls_stamp, .uid = calls_uid,
	                                      .machine = machine}};

	rpc_begin(x);
	rpc_put_call(x, &rpc);
}

static struct answered *end_call(struct xdr_out *x)
{
	struct answered *a = mem_new(sizeof(*a));
	struct rpc_reply reply;

	cr_assert_lt(mades, ARRAY_LEN(made));
	made[mades++] = a;
	cr_assert(rpc_end(x));
	receive(x, &a->call.record);
	cr_assert_eq(nfs_call_read(&a->call, &reply), RPC_SUCCESS);
	a->call.from.ip[15] = calls_from;
	a->call.resent = calls_resent;
	a->call.done = on_done;
	nfs_call(server, &a->call);
	return a;
}

struct answered *call_nfs(unsigned number, enum nfs3_proc proc, const union nfs3_args *args)
{
	uint8_t bytes[4096];
	struct xdr_out x = xdr_out(bytes, sizeof(bytes));

	begin_call(&x, number, NFS3_PROGRAM, proc);
	nfs3_put_args(&x, proc, args);
	return end_call(&x);
}

struct answered *call_mount(unsigned number, const char *path)
{
	const struct mount3_args args = {.path = {(const uint8_t *)path, (uint32_t)strlen(path)}};
	uint8_t bytes[4096];
	struct xdr_out x = xdr_out(bytes, sizeof(bytes));

	begin_call(&x, number, MOUNT3_PROGRAM, MOUNT3_PROC_mnt);
	mount3_put_args(&x, MOUNT3_PROC_mnt, &args);
	return end_call(&x);
}

void calls_end(void)
{
	nfs_free(server);
	for (unsigned i = 0; i < mades; i++) {
		cr_assert(made[i]->done, "a call got no answer");
		record_free(&made[i]->call.record);
		mem_free(made[i]);
	}
	mades = 0;
}
