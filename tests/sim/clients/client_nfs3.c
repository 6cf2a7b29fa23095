/* Version 3 of NFS, as a client of data speaks it. What it does not have (holes, locks) is asked of the
 * volume. */
#include <errno.h>
#include <sys/stat.h>

#include "tests/sim/clients/client.h"
#include "tests/support/nfs_codec.h"

#define AGAIN_AFTER NSEC_SEC /* after JUKEBOX; Linux takes 5 s */

static int errno_of(enum nfs3_status status)
{
	return status == NFS3_OK ? 0 : status == NFS3_STALE ? -ESTALE : -EIO;
}

static void take_entries(struct client *cl, struct span entries, bool plus, bool eof)
{
	struct xdr_in in = xdr_in(entries.p, entries.len);
	struct nfs3_entry e;

	while (nfs3_get_entry(&in, &e, plus)) {
		struct msg_r_inode a = {.ino = e.fileid};

		if (e.attr.known) {
			a.mode = e.attr.attr.type == NFS3_DIR ? S_IFDIR : S_IFREG;
			a.size = e.attr.attr.size;
		}
		client_nfs_take_entry(cl, e.name, e.cookie, &a);
	}
	client_nfs_take_eof(cl, eof);
}

static int take(struct client *cl, struct nfs_call *c)
{
	struct nfs_file *f = &cl->nfs->file[cl->file];
	const struct nfs3_res *res = &c->res.nfs3;

	switch (c->rpc.proc) {
	case NFS3_PROC_readdir:
		take_entries(cl, res->readdir.entries, false, res->readdir.eof);
		return 0;
	case NFS3_PROC_readdirplus:
		take_entries(cl, res->readdirplus.entries, true, res->readdirplus.eof);
		return 0;
	case NFS3_PROC_lookup:
		*f = (struct nfs_file){.fh = res->lookup.file};
		cl->req.out_handle = 1;
		return 0;
	case NFS3_PROC_read:
		client_nfs_take_data(cl, res->read.data);
		return 0;
	case NFS3_PROC_write:
		cl->req.out_len = res->write.count;
		if (!f->write_answered)
			f->wrote = cl->c->hist.op[cl->op].opened = history_stamp(&cl->c->hist);
		f->write_answered = true;
		if (res->write.committed == NFS3_UNSTABLE)
			return client_nfs_verify(cl, f, res->write.verifier, false);
		return 0;
	case NFS3_PROC_commit:
		if (!f->wrote) /* the server has no handle for it that a loss meanwhile could have failed */
			cl->c->hist.op[cl->op].opened = history_stamp(&cl->c->hist);
		return client_nfs_verify(cl, f, res->commit.verifier, true);
	case NFS3_PROC_getattr:
		cl->req.attr.size = res->getattr.attr.size;
		return 0;
	default:
		return 0;
	}
}

static bool needs_depot(const struct client *cl)
{
	char name[NFS_NAME_BYTES];

	return cl->req.op == VOL_OPEN && !cl->nfs->depot.len && client_nfs_name(cl, name);
}

void client_nfs3_answered(struct client *cl, struct nfs_call *c)
{
	enum nfs3_status status = c->res.nfs3.status;
	const bool of_dir = c->rpc.proc == NFS3_PROC_lookup && cl->req.op == VOL_READDIR;

	if (c->rpc.prog == MOUNT3_PROGRAM) {
		cl->nfs->root = c->res.mount3.fh;
		if (c->res.mount3.status == MOUNT3_OK)
			client_nfs_again(cl, 0);
		else
			client_nfs_answer(cl, -EIO);
	} else if (status == NFS3_OK && of_dir) {
		cl->nfs->dir = c->res.nfs3.lookup.file;
		client_nfs_again(cl, 0);
	} else if (status == NFS3_OK && needs_depot(cl)) {
		cl->nfs->depot = c->res.nfs3.lookup.file;
		client_nfs_again(cl, 0);
	} else if (status == NFS3_JUKEBOX) {
		client_nfs_again(cl, AGAIN_AFTER);
	} else {
		client_nfs_answer(cl, status == NFS3_OK ? take(cl, c) : errno_of(status));
	}
}

/* --- calls --- */

static void send(struct client *cl, enum nfs3_proc proc, const union nfs3_args *args)
{
	const struct rpc_call rpc = {.prog = NFS3_PROGRAM, .vers = 3, .proc = proc};
	uint8_t bytes[NFS_CALL_BYTES];
	struct xdr_out x = xdr_out(bytes, sizeof(bytes));

	client_nfs_begin(cl, &x, &rpc);
	nfs3_put_args(&x, proc, args);
	client_nfs_send(cl, &x);
}

static void mount(struct client *cl)
{
	const struct mount3_args args = {.path = {(const uint8_t *)"/", 1}};
	const struct rpc_call rpc = {.prog = MOUNT3_PROGRAM, .vers = 3, .proc = MOUNT3_PROC_mnt};
	uint8_t bytes[NFS_CALL_BYTES];
	struct xdr_out x = xdr_out(bytes, sizeof(bytes));

	client_nfs_begin(cl, &x, &rpc);
	mount3_put_args(&x, MOUNT3_PROC_mnt, &args);
	client_nfs_send(cl, &x);
}

static void lookup(struct client *cl)
{
	char name[NFS_NAME_BYTES] = DEPOT;
	const bool in_depot = !needs_depot(cl) && client_nfs_name(cl, name);
	union nfs3_args a = {.lookup = {.dir = in_depot ? cl->nfs->depot : cl->nfs->root}};

	a.lookup.name = (struct span){(const uint8_t *)name, (uint32_t)strlen(name)};
	send(cl, NFS3_PROC_lookup, &a);
}

static void list(struct client *cl)
{
	const struct vol_req *r = &cl->req;
	const bool root = r->ino == cl->c->root;
	const struct nfs3_fh *dir = root ? &cl->nfs->root : &cl->nfs->dir;

	if (!cl->nfs->root.len)
		mount(cl);
	else if (!dir->len)
		send(cl, NFS3_PROC_lookup, &(union nfs3_args){
			.lookup = {.dir = cl->nfs->root, .name = {(const uint8_t *)"dir", 3}}});
	else if (r->flags & VOL_F_PLUS)
		send(cl, NFS3_PROC_readdirplus, &(union nfs3_args){
			.readdirplus = {.dir = *dir, .cookie = r->off, .dir_count = (uint32_t)r->len,
			                .count = (uint32_t)r->len}});
	else
		send(cl, NFS3_PROC_readdir, &(union nfs3_args){
			.readdir = {.dir = *dir, .cookie = r->off, .count = (uint32_t)r->len}});
}

static void write(struct client *cl, struct nfs3_fh fh)
{
	const struct vol_req *r = &cl->req;
	union nfs3_args a = {.write = {.file = fh, .offset = r->off, .count = r->data.len,
	                               .stable = r->flags & VOL_F_DSYNC ? NFS3_DATA_SYNC : NFS3_UNSTABLE,
	                               .data = {slice_data(r->data), r->data.len}}};

	send(cl, NFS3_PROC_write, &a);
}

static void cut(struct client *cl, struct nfs3_fh fh)
{
	union nfs3_args a = {.setattr = {.file = fh, .attr = {.set_size = true, .size = cl->req.size}}};

	send(cl, NFS3_PROC_setattr, &a);
}

void client_nfs3_ask(struct client *cl)
{
	struct nfs_file *f = &cl->nfs->file[cl->file];
	const struct vol_req *r = &cl->req;

	switch ((int)r->op) {
	case VOL_OPEN:
		(cl->nfs->root.len ? lookup : mount)(cl);
		return;
	case VOL_READDIR:
		list(cl);
		return;
	case VOL_CLOSE:
		client_nfs_answer(cl, 0);
		return;
	case VOL_READ:
		send(cl, NFS3_PROC_read, &(union nfs3_args){
			.read = {.file = f->fh, .offset = r->off, .count = (uint32_t)r->len}});
		return;
	case VOL_WRITE:
		write(cl, f->fh);
		return;
	case VOL_FSYNC:
		send(cl, NFS3_PROC_commit, &(union nfs3_args){.commit = {.file = f->fh}});
		return;
	case VOL_SETATTR:
		cut(cl, f->fh);
		return;
	case VOL_GETATTR:
		send(cl, NFS3_PROC_getattr, &(union nfs3_args){.getattr = {.file = f->fh}});
		return;
	default:
		if (r->op == VOL_FALLOCATE) /* NFS 3 has none, so no file handle that may be stale is used */
			cl->c->hist.op[cl->op].opened = history_stamp(&cl->c->hist);
		cl->req.handle = 0;
		vol_submit(cl->n->volume, &cl->req);
	}
}
