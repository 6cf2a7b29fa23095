/* NFS: any bytes as a client's stream, and as a server's results. What decodes encodes again, to the same
 * bytes as before once its padding is zeros. */
#include "access-server/nfs/wire/nfs4_attrs.h"
#include "access-server/nfs/wire/portmap.h"
#include "access-server/nfs/wire/wire.h"
#include "common/base/mem.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/nfs_codec.h"

#define MESSAGE_BYTES (128u << 10)

struct message {
	uint8_t head[MESSAGE_BYTES], all[MESSAGE_BYTES];
	struct xdr_out x;
};

static struct message first, second;

static void begin(struct message *m)
{
	m->x = xdr_out(m->head, sizeof(m->head));
}

static struct xdr_in end(struct message *m)
{
	CHECK(!m->x.bad && xdr_out_bytes(&m->x) <= sizeof(m->all));
	xdr_out_copy(&m->x, m->all);
	return xdr_in(m->all, xdr_out_bytes(&m->x));
}

static void check_same(void)
{
	struct xdr_in a = end(&first), b = end(&second);

	CHECK(a.left == b.left && memcmp(a.p, b.p, a.left) == 0);
}

/* --- calls --- */

static void put_args(struct message *m, const struct nfs_call *c)
{
	begin(m);
	if (c->rpc.prog == NFS3_PROGRAM)
		nfs3_put_args(&m->x, c->rpc.proc, &c->args.nfs3);
	else
		mount3_put_args(&m->x, c->rpc.proc, &c->args.mount3);
}

static void check_args(const struct nfs_call *c)
{
	struct nfs_call back = {.rpc = c->rpc};
	struct xdr_in x;

	put_args(&first, c);
	x = end(&first);
	if (c->rpc.prog == NFS3_PROGRAM)
		CHECK(nfs3_get_args(&x, c->rpc.proc, &back.args.nfs3));
	else
		CHECK(mount3_get_args(&x, c->rpc.proc, &back.args.mount3));
	CHECK(xdr_in_done(&x));
	put_args(&second, &back);
	check_same();
}

static void ask_portmap(const struct nfs_call *c)
{
	static const struct portmap_service services[] = {{NFS3_PROGRAM, 3, PORTMAP_TCP, NFS3_PORT}};
	const struct portmap m = {services, 1, "10.1.0.5"};
	struct xdr_in in = record_in(&c->record);
	struct rpc_reply r;
	struct rpc_call call;

	CHECK(rpc_get_call(&in, &call) == RPC_SUCCESS);
	begin(&first);
	portmap_answer(&m, &call, &in, &first.x);
	in = end(&first);
	CHECK(rpc_get_reply(&in, &r) && r.xid == c->rpc.xid);
}

static void check_attrs(const struct nfs4_fattr *f)
{
	struct nfs4_attrs attrs, back;
	struct nfs4_fattr again;

	if (nfs4_get_attrs(f, &attrs) != NFS4_OK)
		return;
	begin(&first);
	nfs4_put_attrs(&first.x, &attrs, &f->mask, &again);
	CHECK(nfs4_get_attrs(&again, &back) == NFS4_OK);
	CHECK(memcmp(&f->mask, &again.mask, sizeof(again.mask)) == 0);
}

/* Operations until one is wrong, and the attributes that some have. */
static void check_compound(struct nfs4_compound c, struct xdr_in x)
{
	union nfs4_args a, back;
	struct xdr_in again;
	uint32_t op, same;

	for (uint32_t i = 0; i < c.ops && nfs4_get_op(&x, c.minor, &op, &a) == NFS4_OK; i++) {
		begin(&first);
		nfs4_put_op(&first.x, op, &a);
		again = end(&first);
		CHECK(nfs4_get_op(&again, NFS4_MINOR_MAX, &same, &back) == NFS4_OK && same == op);
		CHECK(xdr_in_done(&again));
		begin(&second);
		nfs4_put_op(&second.x, op, &back);
		check_same();
		if (op == NFS4_OP_setattr)
			check_attrs(&a.setattr.attr);
	}
}

static void take_call(struct record *record)
{
	struct nfs_call c = {.record = *record};
	struct rpc_reply r, back;
	enum rpc_status status = nfs_call_read(&c, &r);
	struct xdr_in x;

	if (status == RPC_SUCCESS && nfs_call_is_4(&c)) {
		(void)nfs_call_wants(&c);
		if (c.rpc.proc == NFS4_PROC_COMPOUND)
			check_compound(c.args.nfs4.head, c.args.nfs4.ops);
	} else if (status == RPC_SUCCESS) {
		check_args(&c);
	} else if (status != RPC_NO_CALL) {
		begin(&first);
		rpc_put_reply(&first.x, &r);
		x = end(&first);
		CHECK(rpc_get_reply(&x, &back) && xdr_in_done(&x) && back.status == status);
	}
	if (status == RPC_PROG_UNAVAIL && c.rpc.prog == PORTMAP_PROGRAM)
		ask_portmap(&c);
	record_free(&c.record);
}

/* In pieces, whose sizes the data tells, some of them straight into the record. */
static void stream(const uint8_t *data, size_t size)
{
	struct record_rx rx;
	struct record record;
	int rc = 0;

	record_rx_init(&rx, (struct record_limits){65536, 1 << 20}, nfs_call_look, NULL);
	while (size > 0 && rc >= 0) {
		size_t n = MIN(size, (size_t)1 + data[0] * 16u), room;
		struct span piece = {data, (uint32_t)n};
		uint8_t *p;

		if (record_space(&rx, &p, &room)) {
			n = MIN(n, room);
			memcpy(p, data, n);
			record_filled(&rx, n);
			piece.len = 0;
		}
		while ((rc = record_take(&rx, &piece, &record)) == 1)
			take_call(&record);
		data += n;
		size -= n;
	}
	record_rx_fini(&rx);
}

/* --- results --- */

static void results(enum nfs3_proc proc, const uint8_t *data, size_t size)
{
	struct xdr_in x = xdr_in(data, size);
	struct nfs3_res r, back;

	if (!nfs3_get_res(&x, proc, &r))
		return;
	begin(&first);
	nfs3_put_res(&first.x, proc, &r);
	x = end(&first);
	CHECK(nfs3_get_res(&x, proc, &back) && xdr_in_done(&x));
	begin(&second);
	nfs3_put_res(&second.x, proc, &back);
	check_same();
}

static void mount_results(enum mount3_proc proc, const uint8_t *data, size_t size)
{
	struct xdr_in x = xdr_in(data, size);
	struct mount3_res r, back;

	if (!mount3_get_res(&x, proc, &r))
		return;
	begin(&first);
	mount3_put_res(&first.x, proc, &r);
	x = end(&first);
	CHECK(mount3_get_res(&x, proc, &back) && xdr_in_done(&x));
	begin(&second);
	mount3_put_res(&second.x, proc, &back);
	check_same();
}

static void results4(const uint8_t *data, size_t size)
{
	struct xdr_in x = xdr_in(data, size);
	struct nfs4_res r, back;
	struct nfs4_answer a = {0};
	uint32_t op, same;

	if (!nfs4_get_res(&x, &op, &r))
		return;
	begin(&first);
	nfs4_put_res(&first.x, &a, op, &r);
	x = end(&first);
	CHECK(nfs4_get_res(&x, &same, &back) && same == op && xdr_in_done(&x));
	begin(&second);
	nfs4_put_res(&second.x, &a, op, &back);
	check_same();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size == 0 || size > MESSAGE_BYTES / 2)
		return 0;
	if (data[0] < NFS3_PROC_MAX)
		results(data[0], data + 1, size - 1);
	else if (data[0] < NFS3_PROC_MAX + MOUNT3_PROC_MAX)
		mount_results(data[0] - NFS3_PROC_MAX, data + 1, size - 1);
	else if (data[0] == NFS3_PROC_MAX + MOUNT3_PROC_MAX)
		results4(data + 1, size - 1);
	else
		stream(data, size);
	return 0;
}
