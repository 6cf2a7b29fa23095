#include "tests/unit/nfs/calls.h"

#include <criterion/criterion.h>

#include "access-server/nfs/shared.h"
#include "common/base/mem.h"
#include "tests/support/nfs_codec.h"

struct nfs *server;
uint8_t calls_from = 1;
uint32_t calls_uid, calls_stamp;
bool calls_resent;
const char *calls_machine = "";
uint32_t compounds_minor = 2;
struct nfs4_session_id session_used;
uint32_t slot_used, sequence_used;
uint64_t client_used;
static struct sent *made[256];
static unsigned mades;

static void on_done(struct nfs_call *c)
{
	struct sent *s = container_of(c, struct sent, call);

	cr_assert(!s->done, "answered twice");
	s->done = true;
	if (!s->compound) {
		s->res = c->res.nfs3;
		if (c->rpc.prog == NFS3_PROGRAM && c->rpc.proc == NFS3_PROC_readdirplus &&
		    s->res.status == NFS3_OK) {
			s->answer = mem_dup(s->res.readdirplus.entries.p, s->res.readdirplus.entries.len);
			s->in = xdr_in(s->answer, s->res.readdirplus.entries.len);
		}
	} else if (c->status == RPC_SUCCESS) {
		s->answer = mem_new(xdr_out_bytes(&c->res.nfs4));
		xdr_out_copy(&c->res.nfs4, s->answer);
		s->in = xdr_in(s->answer, xdr_out_bytes(&c->res.nfs4));
		cr_assert(nfs4_get_answer(&s->in, &s->status, &s->results));
	}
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

static void begin_call(struct xdr_out *x, uint32_t xid, uint32_t prog, uint32_t vers, uint32_t proc)
{
	const struct span machine = {(const uint8_t *)calls_machine, (uint32_t)strlen(calls_machine)};
	const struct rpc_call rpc = {.xid = xid, .prog = prog, .vers = vers, .proc = proc,
	                             .cred = {.flavor = RPC_AUTH_SYS, .stamp = calls_stamp, .uid = calls_uid,
	                                      .machine = machine}};

	rpc_begin(x);
	rpc_put_call(x, &rpc);
}

static struct sent *end_call(struct xdr_out *x, bool compound)
{
	struct sent *s = mem_new(sizeof(*s));
	struct rpc_reply reply;

	cr_assert_lt(mades, ARRAY_LEN(made));
	made[mades++] = s;
	s->compound = compound;
	s->status = NFS4_ILLEGAL; /* no answer yet */
	cr_assert(rpc_end(x));
	receive(x, &s->call.record);
	cr_assert_eq(nfs_call_read(&s->call, &reply), RPC_SUCCESS);
	s->call.from.ip[15] = calls_from;
	s->call.resent = calls_resent;
	s->call.done = on_done;
	nfs_call(server, &s->call);
	return s;
}

void calls_end(void)
{
	nfs_free(server);
	for (unsigned i = 0; i < mades; i++) {
		cr_assert(made[i]->done, "a call got no answer");
		record_free(&made[i]->call.record);
		mem_free(made[i]->answer);
		mem_free(made[i]);
	}
	mades = 0;
}

/* --- version 3 --- */

struct sent *call_nfs(unsigned number, enum nfs3_proc proc, const union nfs3_args *args)
{
	uint8_t bytes[4096];
	struct xdr_out x = xdr_out(bytes, sizeof(bytes));

	begin_call(&x, nfs3_xid(number, proc), NFS3_PROGRAM, 3, proc);
	nfs3_put_args(&x, proc, args);
	return end_call(&x, false);
}

struct sent *call_mount(unsigned number, const char *path)
{
	const struct mount3_args args = {.path = {(const uint8_t *)path, (uint32_t)strlen(path)}};
	uint8_t bytes[4096];
	struct xdr_out x = xdr_out(bytes, sizeof(bytes));

	begin_call(&x, nfs3_xid(number, (uint32_t)MOUNT3_PROC_mnt), MOUNT3_PROGRAM, 3, MOUNT3_PROC_mnt);
	mount3_put_args(&x, MOUNT3_PROC_mnt, &args);
	return end_call(&x, false);
}

/* --- version 4 --- */

struct sent *send_ops(const struct task *ops, unsigned n)
{
	const struct nfs4_compound head = {.minor = compounds_minor, .ops = n};
	static uint8_t bytes[60000];
	struct xdr_out x = xdr_out(bytes, sizeof(bytes));

	begin_call(&x, mades, NFS3_PROGRAM, 4, NFS4_PROC_COMPOUND);
	nfs4_put_compound(&x, &head);
	for (unsigned i = 0; i < n; i++)
		nfs4_put_op(&x, ops[i].op, &ops[i].a);
	return end_call(&x, true);
}

struct nfs4_res result(const struct sent *s, unsigned n)
{
	struct xdr_in in = s->in;
	struct nfs4_res r;
	uint32_t op;

	cr_assert(s->done);
	cr_assert_lt(n, s->results, "result %u of %u; status %d", n, s->results, s->status);
	do
		cr_assert(nfs4_get_res(&in, &op, &r));
	while (n-- > 0);
	return r;
}

void client_known(uint64_t verifier)
{
	static const struct nfs4_channel channel = {.request_max = 1 << 20, .response_max = 1 << 20,
	                                            .cached_max = 4096, .ops_max = 8, .requests_max = 4};
	const struct task known = TASK(exchange_id, .verifier = verifier,
	                               .owner = {(const uint8_t *)"host", 4});
	const struct nfs4_res r = result(send_ops(&known, 1), 0);
	const struct task begin = TASK(create_session, .client = r.exchange_id.client,
	                               .sequence = r.exchange_id.sequence, .fore = channel, .back = channel);

	cr_assert_eq(r.status, NFS4_OK);
	client_used = r.exchange_id.client;
	session_used = result(send_ops(&begin, 1), 0).create_session.session;
	slot_used = sequence_used = 0;
}

void client_up(uint64_t verifier)
{
	client_known(verifier);
	cr_assert_eq(SEND(TASK(reclaim_complete, .one_fs = false))->status, NFS4_OK);
}

struct sent *send_in_session(const struct task *ops, unsigned n)
{
	struct task all[40] = {TASK(sequence, .session = session_used, .sequence = ++sequence_used,
	                            .slot = slot_used, .cache = true)};

	cr_assert_lt(n, ARRAY_LEN(all));
	memcpy(all + 1, ops, n * sizeof(*ops));
	return send_ops(all, n + 1);
}

struct nfs4_fh fh_of(uint64_t ino)
{
	const struct nfs3_fh from = handle_make(server, ino, 0);
	struct nfs4_fh fh = {.len = from.len};

	memcpy(fh.data, from.data, from.len);
	return fh;
}

struct nfs4_owner owner_named(const char *name)
{
	return (struct nfs4_owner){.owner = {(const uint8_t *)name, (uint32_t)strlen(name)}};
}

void compounds_begin(struct env *env, struct volume *v, const struct session *s)
{
	static const struct nfs_config config = {.cluster = 9, .clients = ""};

	server = nfs_new(env, v, s, &config);
}
