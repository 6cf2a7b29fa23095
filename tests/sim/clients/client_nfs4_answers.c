/* What a client of version 4 learns from its answers: sessions, opens and locks, and what was lost. */
#include <errno.h>
#include <sys/stat.h>

#include "access-server/nfs/wire/nfs4_attrs.h"
#include "common/base/bytes.h"
#include "common/base/mem.h"
#include "tests/sim/clients/client.h"
#include "tests/support/nfs_codec.h"

#define AGAIN_AFTER (100 * NSEC_MSEC) /* after DELAY, and while a lock is held by others */

struct nfs_file *client_nfs4_file(struct client *cl)
{
	const struct nfs_side *side = cl->nfs;
	const bool claims = !side->complete && side->claims < FILES_MAX;

	return &cl->nfs->file[claims ? side->claims : cl->file];
}

/* A new session has to be made, and what was open is lost with the old one. */
static int lost_session(struct client *cl)
{
	struct nfs_side *side = cl->nfs;

	side->id = 0;
	side->complete = side->session_up = false;
	memset(side->file, 0, sizeof(side->file));
	return -EIO;
}

static bool is_unknown(enum nfs4_status status)
{
	return status == NFS4_BADSESSION || status == NFS4_STALE_CLIENTID || status == NFS4_EXPIRED;
}

static int errno_of(struct client *cl, enum nfs4_status status)
{
	if (is_unknown(status))
		return lost_session(cl);
	switch ((int)status) {
	case NFS4_DENIED:
		return -EAGAIN;
	case NFS4_DEADLOCK:
		return -EDEADLK;
	case NFS4_STALE:
		return -ESTALE;
	default:
		return -EIO;
	}
}

static void take_fh(struct client *cl, const struct nfs4_fh *fh)
{
	struct nfs_file *f = client_nfs4_file(cl);

	f->fh.len = fh->len;
	memcpy(f->fh.data, fh->data, fh->len);
	cl->req.out_handle = 1;
}

static void take_entries(struct client *cl, struct span entries, bool eof)
{
	struct xdr_in in = xdr_in(entries.p, entries.len);
	struct nfs4_entry e;

	while (nfs4_get_entry(&in, &e)) {
		struct nfs4_attrs a;
		struct msg_r_inode attr = {0};

		CHECK(nfs4_get_attrs(&e.attr, &a) == NFS4_OK);
		attr.ino = a.mounted_on_fileid;
		if (nfs4_has(&a.mask, NFS4_ATTR_size)) {
			attr.mode = a.type == NFS3_DIR ? S_IFDIR : S_IFREG;
			attr.size = a.size;
		}
		client_nfs_take_entry(cl, e.name, e.cookie, &attr);
	}
	client_nfs_take_eof(cl, eof);
}

/* It has its lock again: nobody else was told meanwhile that he has it. */
static void claimed(struct client *cl, struct nfs_file *f)
{
	struct cluster *c = cl->c;

	if (c->lock_granted != cl->nfs->granted)
		world_fail(&c->w, "P3: client %u on %u claims a lock that client %u had meanwhile", cl->id,
		           cl->n->id, c->lock_owner);
	f->claim = 0;
	cl->locked = true;
	c->lock_owner = cl->id;
	c->lock_granted = cl->nfs->granted = history_stamp(&c->hist);
	c->lock_granted_at = c->w.now;
}

/* The call that has waited for this claim goes through the new handle too. */
static void opened_again(struct client *cl, uint32_t file)
{
	struct history *h = &cl->c->hist;
	struct hist_op *waiting = cl->op < h->ops ? &h->op[cl->op] : NULL;

	cl->opened[file] = history_stamp(h);
	if (waiting && waiting->client == cl->id && waiting->file == file && waiting->ended == NSEC_NEVER)
		waiting->opened = cl->opened[file];
}

static int take(struct client *cl, uint32_t op, const struct nfs4_res *r)
{
	struct nfs_side *side = cl->nfs;
	struct nfs_file *f = client_nfs4_file(cl);

	switch (op) {
	case NFS4_OP_exchange_id:
		side->id = r->exchange_id.client;
		side->created = r->exchange_id.sequence;
		return 0;
	case NFS4_OP_create_session:
		side->session = r->create_session.session;
		side->sequence = side->claims = 0;
		side->session_up = true;
		return 0;
	case NFS4_OP_reclaim_complete:
		side->complete = true;
		return 0;
	case NFS4_OP_open:
		if (side->complete)
			*f = (struct nfs_file){0};
		else
			opened_again(cl, side->claims);
		f->open = r->open.stateid;
		f->claim &= (uint8_t)~NFS_CLAIM_OPEN;
		return 0;
	case NFS4_OP_getfh:
		take_fh(cl, &r->getfh.fh);
		return 0;
	case NFS4_OP_close:
		*f = (struct nfs_file){0};
		return 0;
	case NFS4_OP_lock:
		f->lock = r->lock.stateid;
		f->locked = true;
		if (f->claim && !f->read_lock)
			claimed(cl, f);
		f->claim = 0;
		return 0;
	case NFS4_OP_locku:
		f->lock = r->locku.stateid;
		return 0;
	case NFS4_OP_readdir:
		take_entries(cl, r->readdir.entries, r->readdir.eof);
		return 0;
	case NFS4_OP_read:
		client_nfs_take_data(cl, r->read.data);
		return 0;
	case NFS4_OP_write:
		cl->req.out_len = r->write.count;
		if (r->write.committed == NFS3_UNSTABLE)
			return client_nfs_verify(cl, f, r->write.verifier, false);
		return 0;
	case NFS4_OP_commit:
		return client_nfs_verify(cl, f, r->commit.verifier, true);
	case NFS4_OP_getattr:
		CHECK(r->getattr.attr.values.len == 8);
		cl->req.attr.size = get_u64be(r->getattr.attr.values.p);
		return 0;
	default:
		return 0;
	}
}

/* Somebody else was faster, or the file is gone. */
static void claim_refused(struct client *cl)
{
	struct nfs_file *f = client_nfs4_file(cl);

	cl->nfs->unclaimed = true;
	if (f->claim & NFS_CLAIM_OPEN) {
		*f = (struct nfs_file){0};
		cl->handle[cl->nfs->claims] = 0;
	}
	f->claim = 0;
	f->locked = false;
}

/* While it makes itself known. Of an EXCHANGE_ID that came twice the second one counts. */
static void not_begun(struct client *cl, enum nfs4_status status)
{
	if (is_unknown(status))
		cl->nfs->id = 0, cl->nfs->session_up = false;
	else if (status == NFS4_COMPLETE_ALREADY) /* it was here before */
		cl->nfs->complete = true;
	else if (cl->nfs->session_up && cl->nfs->claims < FILES_MAX)
		claim_refused(cl);
}

/* True if it is to be asked once more, since an answer is still to come. */
static bool waits(const struct client *cl, enum nfs4_status status)
{
	return status == NFS4_DELAY ||
	       (status == NFS4_DENIED && cl->req.op == VOL_SETLK && cl->req.flags & VOL_F_WAIT);
}

void client_nfs4_answered(struct client *cl, struct nfs_call *c)
{
	const bool complete = cl->nfs->complete;
	uint8_t *bytes = mem_new(xdr_out_bytes(&c->res.nfs4));
	struct xdr_in in = xdr_in(bytes, xdr_out_bytes(&c->res.nfs4));
	enum nfs4_status status;
	struct nfs4_res r;
	uint32_t n, op;
	int rc = 0;

	xdr_out_copy(&c->res.nfs4, bytes);
	CHECK(nfs4_get_answer(&in, &status, &n));
	while (n-- > 0) {
		CHECK(nfs4_get_res(&in, &op, &r));
		if (r.status == NFS4_OK)
			rc = take(cl, op, &r);
		else if (op == NFS4_OP_sequence)
			cl->nfs->sequence--; /* the number was not used */
	}
	if (!complete && status != NFS4_OK && status != NFS4_DELAY)
		not_begun(cl, status);
	if (waits(cl, status))
		client_nfs_again(cl, AGAIN_AFTER);
	else if (!complete)
		client_nfs_again(cl, 0);
	else if (status != NFS4_OK)
		client_nfs_answer(cl, errno_of(cl, status));
	else
		client_nfs_answer(cl, rc);
	mem_free(bytes);
}
