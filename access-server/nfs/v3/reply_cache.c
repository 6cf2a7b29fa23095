/* Calls that come twice. A client that has lost its connection sends again what was not answered. A change must
 * not happen again then: a name that was removed is not there any more, and a late copy of a write would
 * overwrite what was written since. So such a call gets the answer of the first one, also if that is not done
 * yet.
 *
 * Answers are kept here only, the newest of them. A call is recognized by its sender, its number and every byte
 * of its arguments: a client that has started anew may use the numbers of its former self, for other data. */
#include "access-server/nfs/shared.h"
#include "common/base/hash.h"

#define REPEATS_MAX 16384

struct repeat {
	UT_hash_handle hh; /* in the order of their coming */
	uint64_t key;
	bool answered;
	struct nfs3_res res;
	struct nfs_call *waiting; /* linked by next_of() */
};

static struct nfs_call **next_of(struct nfs_call *c)
{
	return (struct nfs_call **)(void *)&c->backend[0];
}

static bool changes(enum nfs3_proc proc)
{
	switch (proc) {
	case NFS3_PROC_setattr:
	case NFS3_PROC_write:
	case NFS3_PROC_create:
	case NFS3_PROC_mkdir:
	case NFS3_PROC_symlink:
	case NFS3_PROC_mknod:
	case NFS3_PROC_remove:
	case NFS3_PROC_rmdir:
	case NFS3_PROC_rename:
	case NFS3_PROC_link:
		return true;
	case NFS3_PROC_null:
	case NFS3_PROC_getattr:
	case NFS3_PROC_lookup:
	case NFS3_PROC_access:
	case NFS3_PROC_readlink:
	case NFS3_PROC_read:
	case NFS3_PROC_readdir:
	case NFS3_PROC_readdirplus:
	case NFS3_PROC_fsstat:
	case NFS3_PROC_fsinfo:
	case NFS3_PROC_pathconf:
	case NFS3_PROC_commit:
	case NFS3_PROC_MAX:
		break;
	}
	return false;
}

static void drop(struct nfs *n, struct repeat *r)
{
	HASH_DEL(n->v3.replies, r);
	mem_free(r);
}

static void drop_oldest(struct nfs *n)
{
	struct repeat *r, *next;

	HASH_ITER(hh, n->v3.replies, r, next) {
		if (HASH_COUNT(n->v3.replies) <= REPEATS_MAX)
			return;
		if (r->answered)
			drop(n, r);
	}
}

/* Of the credential only the user counts: Linux before 5.1 stamps it with the time of each transmission. */
static uint64_t key_of(const struct nfs *n, const struct nfs_call *c)
{
	const uint32_t call[] = {c->rpc.xid, c->rpc.proc, c->rpc.cred.flavor, c->rpc.cred.uid};
	struct xdr_in args = record_in(&c->record);
	struct rpc_call header;
	const enum rpc_status status = rpc_get_call(&args, &header);
	uint64_t key = hash64_seeded(c->from.ip, sizeof(c->from.ip), n->boot);

	CHECK(status == RPC_SUCCESS);
	key = hash64_seeded(call, sizeof(call), key);
	key = hash64_seeded(args.p, (size_t)(c->record.head + c->record.head_bytes - args.p), key);
	if (c->record.bulk.len > 0)
		key = hash64_seeded(slice_data(c->record.bulk), c->record.bulk.len, key);
	return key;
}

bool reply_cache_hit(struct op *op)
{
	struct nfs *n = op->n;
	struct nfs_call *c = op->c;
	struct repeat *r;
	uint64_t key;

	if (!changes(c->rpc.proc))
		return false;
	key = key_of(n, c);
	HASH_FIND(hh, n->v3.replies, &key, sizeof(key), r);
	if (!r) {
		r = mem_new(sizeof(*r));
		r->key = key;
		HASH_ADD(hh, n->v3.replies, key, sizeof(key), r);
		op->v3.repeat = r;
		drop_oldest(n);
		return false;
	}
	n->v3.repeated++;
	if (r->answered) {
		c->res.nfs3 = r->res;
		serve_end(op, r->res.status);
	} else {
		*next_of(c) = r->waiting;
		r->waiting = c;
		serve_leave(op);
	}
	return true;
}

/* JUKEBOX is an answer for now only. A copy whose client cannot take it is carried out instead. */
void reply_cache_store(struct op *op)
{
	const struct nfs_call *first = op->c;
	const bool later = first->status == RPC_SUCCESS && first->res.nfs3.status == NFS3_JUKEBOX;
	struct repeat *r = op->v3.repeat;
	struct nfs_call *waiting;

	if (!r)
		return;
	CHECK(!r->answered);
	op->v3.repeat = NULL;
	waiting = r->waiting;
	r->waiting = NULL;
	r->answered = true;
	r->res = first->res.nfs3;
	if (later || first->status != RPC_SUCCESS)
		drop(op->n, r);
	while (waiting) {
		struct nfs_call *c = waiting;

		waiting = *next_of(c);
		if (later && wants_no_jukebox(c)) {
			v3_call(op->n, c);
			continue;
		}
		c->status = first->status;
		c->res.nfs3 = first->res.nfs3;
		c->done(c);
	}
}

uint64_t reply_cache_bytes(const struct nfs *n)
{
	return HASH_COUNT(n->v3.replies) * sizeof(struct repeat);
}

void reply_cache_free(struct nfs *n)
{
	while (n->v3.replies)
		drop(n, n->v3.replies);
}
