/* Version 4.2 of NFS, as a client of data or of locks speaks it: it makes itself known, opens what it uses, and
 * names its open with everything it asks for. */
#include <fcntl.h>

#include "access-server/nfs/wire/nfs4_attrs.h"
#include "common/base/bytes.h"
#include "tests/sim/clients/client.h"
#include "tests/support/nfs_codec.h"

struct step {
	enum nfs4_op op;
	union nfs4_args a;
};
#define STEP(name, ...) {NFS4_OP_##name, {.name = {__VA_ARGS__}}}

/* --- calls --- */

static void send(struct client *cl, const struct step *steps, unsigned n)
{
	const struct rpc_call rpc = {.prog = NFS3_PROGRAM, .vers = NFS4_VERSION, .proc = NFS4_PROC_COMPOUND};
	const struct nfs4_compound head = {.minor = NFS4_MINOR_MAX, .ops = n};
	uint8_t bytes[NFS_CALL_BYTES];
	struct xdr_out x = xdr_out(bytes, sizeof(bytes));

	client_nfs_begin(cl, &x, &rpc);
	nfs4_put_compound(&x, &head);
	for (unsigned i = 0; i < n; i++)
		nfs4_put_op(&x, steps[i].op, &steps[i].a);
	client_nfs_send(cl, &x);
}
#define SEND(cl, ...) \
	send(cl, (const struct step[]){__VA_ARGS__}, \
	     sizeof((const struct step[]){__VA_ARGS__}) / sizeof(struct step))

/* In the session, on the file. */
static void send_on_file(struct client *cl, const struct step *step)
{
	const struct nfs_file *f = client_nfs4_file(cl);
	struct nfs_side *side = cl->nfs;
	struct step steps[] = {STEP(sequence, .session = side->session, .sequence = ++side->sequence,
	                            .cache = true),
	                       STEP(putfh, .fh = {.len = f->fh.len}), *step};

	memcpy(steps[1].a.putfh.fh.data, f->fh.data, f->fh.len);
	send(cl, steps, ARRAY_LEN(steps));
}

static struct nfs4_owner owner_of(struct client *cl)
{
	return (struct nfs4_owner){.owner = {(const uint8_t *)&cl->nfs->who, sizeof(cl->nfs->who)}};
}

/* What it had open and locked at a server that died. False: that is all. */
static bool claim_next(struct client *cl)
{
	struct nfs_side *side = cl->nfs;

	while (side->claims < FILES_MAX && !side->file[side->claims].claim)
		side->claims++;
	if (side->claims == FILES_MAX)
		return false;
	cl->claimed[side->claims] = true;
	check_returns_uses(cl, cl->c->hist.file[side->claims].ino);
	if (client_nfs4_file(cl)->claim & NFS_CLAIM_OPEN)
		send_on_file(cl, &(const struct step)STEP(open, .owner = owner_of(cl),
			.access = cl->read_only ? NFS4_SHARE_READ : NFS4_SHARE_READ | NFS4_SHARE_WRITE,
			.claim = {.type = NFS4_CLAIM_PREVIOUS}));
	else
		send_on_file(cl, &(const struct step)STEP(lock, .reclaim = true, .length = UINT64_MAX,
			.type = client_nfs4_file(cl)->read_lock ? NFS4_LOCK_READ : NFS4_LOCK_WRITE,
			.locker = {.first = true, .stateid = client_nfs4_file(cl)->open,
			           .owner = owner_of(cl)}));
	return true;
}

static void begin_session(struct client *cl)
{
	static const struct nfs4_channel channel = {.request_max = 1 << 20, .response_max = 1 << 20,
	                                            .cached_max = 4096, .ops_max = 8, .requests_max = 1};
	struct nfs_side *side = cl->nfs;

	if (!side->id)
		SEND(cl, STEP(exchange_id, .verifier = 1, .owner = owner_of(cl).owner));
	else if (!side->session_up)
		SEND(cl, STEP(create_session, .client = side->id, .sequence = side->created, .fore = channel,
		              .back = channel));
	else if (!claim_next(cl))
		SEND(cl, STEP(sequence, .session = side->session, .sequence = ++side->sequence),
		     STEP(reclaim_complete, .one_fs = false));
}

static void open_file(struct client *cl)
{
	struct nfs_side *side = cl->nfs;
	char name[NFS_NAME_BYTES];
	const bool in_depot = client_nfs_name(cl, name);
	const struct step first = STEP(sequence, .session = side->session, .sequence = ++side->sequence,
	                               .cache = true);
	const struct step open = STEP(open, .owner = owner_of(cl),
		.access = cl->read_only ? NFS4_SHARE_READ : NFS4_SHARE_READ | NFS4_SHARE_WRITE,
		.claim = {.type = NFS4_CLAIM_NULL, .name = {(const uint8_t *)name, (uint32_t)strlen(name)}});

	if (in_depot)
		SEND(cl, first, {NFS4_OP_putrootfh, {}},
		     STEP(lookup, .name = {(const uint8_t *)DEPOT, sizeof(DEPOT) - 1}), open,
		     {NFS4_OP_getfh, {}});
	else
		SEND(cl, first, {NFS4_OP_putrootfh, {}}, open, {NFS4_OP_getfh, {}});
}

static void list(struct client *cl)
{
	const struct vol_req *r = &cl->req;
	struct nfs_side *side = cl->nfs;
	struct step read = STEP(readdir, .cookie = r->off, .dir_count = (uint32_t)r->len,
	                        .count = (uint32_t)r->len);
	struct nfs4_bitmap *mask = &read.a.readdir.mask;

	nfs4_add(mask, NFS4_ATTR_type);
	nfs4_add(mask, NFS4_ATTR_size);
	nfs4_add(mask, NFS4_ATTR_rdattr_error);
	nfs4_add(mask, NFS4_ATTR_mounted_on_fileid);
	if (r->ino == cl->c->root)
		SEND(cl, STEP(sequence, .session = side->session, .sequence = ++side->sequence, .cache = true),
		     {NFS4_OP_putrootfh, {}}, read);
	else
		SEND(cl, STEP(sequence, .session = side->session, .sequence = ++side->sequence, .cache = true),
		     {NFS4_OP_putrootfh, {}}, STEP(lookup, .name = {(const uint8_t *)"dir", 3}), read);
}

static void lock_file(struct client *cl)
{
	struct nfs_file *f = client_nfs4_file(cl);
	const bool first = f->lock.seqid == 0;

	if (cl->req.lock.type == F_UNLCK && first) {
		client_nfs_answer(cl, 0);
		return;
	}
	f->read_lock = cl->req.lock.type == F_RDLCK;
	if (cl->req.lock.type == F_UNLCK)
		f->locked = false; /* it does not claim what it gives back, answered or not */
	if (cl->req.lock.type == F_UNLCK)
		send_on_file(cl, &(const struct step)STEP(locku, .type = NFS4_LOCK_WRITE, .stateid = f->lock,
		                                          .length = UINT64_MAX));
	else
		send_on_file(cl, &(const struct step)STEP(lock, .length = UINT64_MAX,
			.type = cl->req.lock.type == F_WRLCK ? NFS4_LOCK_WRITE : NFS4_LOCK_READ,
			.locker = {.first = first, .stateid = first ? f->open : f->lock,
			           .owner = owner_of(cl)}));
}

/* Truncates, the only change of attributes there is here. */
static void cut_file(struct client *cl, const struct nfs4_stateid *id)
{
	uint8_t size[8];

	put_u64be(size, cl->req.size);
	send_on_file(cl, &(const struct step)STEP(setattr, .stateid = *id, .attr = {
		.mask = {{1u << NFS4_ATTR_size}}, .values = {size, sizeof(size)}}));
}

void client_nfs4_ask(struct client *cl)
{
	const struct vol_req *r = &cl->req;
	struct nfs_file *f = client_nfs4_file(cl);
	const struct nfs4_stateid id = f->lock.seqid ? f->lock : f->open;

	if (!cl->nfs->complete) {
		begin_session(cl);
		return;
	}
	switch ((int)r->op) {
	case VOL_OPEN:
		open_file(cl);
		return;
	case VOL_READDIR:
		list(cl);
		return;
	case VOL_CLOSE:
		send_on_file(cl, &(const struct step)STEP(close, .stateid = f->open));
		return;
	case VOL_READ:
		send_on_file(cl, &(const struct step)STEP(read, .stateid = id, .offset = r->off,
		                                          .count = (uint32_t)r->len));
		return;
	case VOL_WRITE:
		send_on_file(cl, &(const struct step)STEP(write, .stateid = id, .offset = r->off,
			.stable = r->flags & VOL_F_DSYNC ? NFS3_DATA_SYNC : NFS3_UNSTABLE,
			.data = {slice_data(r->data), r->data.len}));
		return;
	case VOL_FSYNC:
		send_on_file(cl, &(const struct step)STEP(commit, .offset = 0));
		return;
	case VOL_SETATTR:
		cut_file(cl, &id);
		return;
	case VOL_FALLOCATE:
		send_on_file(cl, &(const struct step)STEP(deallocate, .stateid = id, .offset = r->off,
		                                          .length = r->len));
		return;
	case VOL_GETATTR:
		send_on_file(cl, &(const struct step)STEP(getattr, .mask = {{1u << NFS4_ATTR_size}}));
		return;
	case VOL_SETLK:
		lock_file(cl);
		return;
	default:
		CHECK(!"an operation that clients of data do");
	}
}
