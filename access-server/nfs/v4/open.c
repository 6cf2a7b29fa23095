/* OPEN: finds or makes the file, looks whether the client may use it like that, and remembers it.
 *
 *   by name: LOOKUP -- there ------------------> ACCESS -> cut, if asked for -> opened, marked -> answer
 *            `--- not there, to be made: CREATE -------------------------------^
 *   by handle, or claimed again: as if it was found
 *
 * A file is cut only after it is known that the client may write it. Where CREATE meets a file that came
 * meanwhile, it begins again. */
#include "access-server/nfs/v4/compound.h"

#include <errno.h>

#define SHARE_BOTH (NFS4_SHARE_READ | NFS4_SHARE_WRITE)
#define RESULT_POSIX_LOCKS 4u

static const struct nfs4_how *how_of(const struct compound *co)
{
	return &co->a.open.how;
}

static uint32_t access_of(const struct compound *co)
{
	return co->a.open.access & SHARE_BOTH;
}

/* --- the answer --- */

static void remember(struct compound *co)
{
	const uint32_t deny = co->a.open.deny;
	enum nfs4_status status;
	struct state *s;
	uint32_t era;
	uint64_t ino;

	status = (enum nfs4_status)handle_read(co->n, &co->file, &ino, &era);
	CHECK(status == NFS4_OK);
	s = state_get(co, &co->file, co->a.open.owner.owner, NULL);
	status = s ? share_check(co->n, ino, s, access_of(co), deny) : NFS4_DELAY;
	if (status != NFS4_OK) {
		if (s && !s->access)
			state_end(co->n, s);
		compound_next(co, status);
		return;
	}
	state_share(co->n, s, s->access | access_of(co), s->deny | deny);
	s->era = era;
	if (!s->stale_from)
		s->stale_from = co->stale_from;
	if (co->marker && !s->marker) {
		s->marker = co->marker;
		co->marker = NULL;
	}
	co->r.open.change = change_after(co->n, &co->fh);
	co->fh = co->file;
	co->stateid = co->r.open.stateid = stateid_of(co->n, s);
	co->r.open.flags = RESULT_POSIX_LOCKS;
	compound_next(co, NFS4_OK);
}

/* --- for the volume --- */

static void on_opened(struct op *op, int rc)
{
	serve_answer(op, rc);
}

static void on_generation(struct op *op, int rc)
{
	if (rc < 0) {
		serve_answer(op, rc);
		return;
	}
	op->of->stale_from = op->req.attr.generation + 1u;
	writers_open(op, op->v3.ino, on_opened);
}

/* The commits that a claiming client made at its former server may yet be lost in a takeover (trap L6). After
 * one the catalog refuses the claim. A lookup of "." asks the catalog, and waits for no holder. */
static void proc_open_to_write(struct op *op)
{
	if (!v3_file(op, &op->c->args.nfs3.getattr.file))
		return;
	if (op->of->a.open.claim.type != NFS4_CLAIM_PREVIOUS || !session_settings(op->n->session)) {
		writers_open(op, op->v3.ino, on_opened);
		return;
	}
	serve_start(op, VOL_LOOKUP, op->v3.ino, on_generation);
	op->req.name = (struct span){(const uint8_t *)".", 1};
	serve_submit(op);
}

static void opened(struct compound *co, enum nfs4_status status)
{
	if (status == NFS4_OK)
		remember(co);
	else
		compound_next(co, status);
}

static void marked(struct compound *co, enum nfs4_status status)
{
	uint32_t era;
	uint64_t ino;

	CHECK(handle_read(co->n, &co->file, &ino, &era) == NFS3_OK);
	opened(co, status == NFS4_OK && !writers_admit(co->n, &co->call->from, ino, era) ? NFS4_STALE : status);
}

static void mark(struct compound *co, enum nfs4_status status)
{
	if (status == NFS4_OK)
		co->marker = marker_get(co, &co->file, co->a.open.claim.type == NFS4_CLAIM_PREVIOUS);
	if (status != NFS4_OK || co->created)
		opened(co, status);
	else
		marker_await(co, marked);
}

static void open_to_write(struct compound *co, enum nfs4_status status)
{
	if (status != NFS4_OK || !(access_of(co) & NFS4_SHARE_WRITE)) {
		opened(co, status);
		return;
	}
	co->step.args.nfs3.getattr.file = co->file;
	compound_step(co, NFS3_PROC_getattr, proc_open_to_write, mark);
}

/* --- a file that is there --- */

/* To execute a file is to read it. */
static enum nfs4_status judge(const struct compound *co, uint32_t type, uint32_t rights)
{
	const uint32_t access = access_of(co);

	if (type != NFS3_REG)
		/* Clients know this answer for a name that is not a file, whatever else it is. */
		return type == NFS3_DIR ? NFS4_ISDIR : NFS4_SYMLINK;
	if (access & NFS4_SHARE_READ && !(rights & (NFS3_ACCESS_READ | NFS3_ACCESS_EXECUTE)))
		return NFS4_ACCESS;
	return access & NFS4_SHARE_WRITE && !(rights & NFS3_ACCESS_MODIFY) ? NFS4_ACCESS : NFS4_OK;
}

/* Before the file is cut: others may deny it. */
static enum nfs4_status may_cut(const struct compound *co)
{
	const struct state *own;
	uint32_t era;
	uint64_t ino;
	enum nfs4_status status = (enum nfs4_status)handle_read(co->n, &co->file, &ino, &era);

	if (status != NFS4_OK)
		return status;
	own = state_known(co, &co->file, co->a.open.owner.owner);
	return share_check(co->n, ino, own, access_of(co) | NFS4_SHARE_WRITE, co->a.open.deny);
}

static void on_access(struct compound *co, enum nfs4_status status)
{
	const struct nfs3_res *res = &co->step.res.nfs3;
	struct nfs3_sattr cut = {0}; /* moves the time of an empty file, too */

	if (status == NFS4_OK)
		status = judge(co, res->access.attr.attr.type, res->access.access);
	if (status == NFS4_OK && how_of(co)->mode == NFS4_CREATE_UNCHECKED)
		status = sattr_read(&how_of(co)->attr, &cut);
	if (status == NFS4_OK && cut.set_size)
		status = may_cut(co);
	if (status != NFS4_OK || !cut.set_size) {
		open_to_write(co, status);
		return;
	}
	co->opened = (access_of(co) & NFS4_SHARE_WRITE) != 0;
	co->r.open.set = (struct nfs4_bitmap){{1u << NFS4_ATTR_size}};
	co->step.args.nfs3.setattr = (__typeof__(co->step.args.nfs3.setattr)){
		.file = co->file, .attr = {.set_size = true, .size = cut.size, .set_mtime = NFS3_TIME_SERVER}};
	STEP(co, setattr, open_to_write);
}

/* Nobody has to have the right to go on with what he has open. Where users are squashed that would let them
 * in. */
static void found(struct compound *co)
{
	if (co->a.open.claim.type == NFS4_CLAIM_PREVIOUS && co->n->config.squash == NFS_SQUASH_NONE) {
		open_to_write(co, NFS4_OK);
		return;
	}
	co->step.args.nfs3.access = (__typeof__(co->step.args.nfs3.access)){
		.file = co->file, .access = NFS3_ACCESS_READ | NFS3_ACCESS_MODIFY | NFS3_ACCESS_EXECUTE};
	STEP(co, access, on_access);
}

/* --- by name --- */

static void look_up(struct compound *co);

/* The verifier of an exclusive CREATE is in the file's times: the client has to set them, and all else but the
 * mode (suppattr_exclcreat). */
static void on_created(struct compound *co, enum nfs4_status status)
{
	const struct nfs3_res *res = &co->step.res.nfs3;

	if (status == NFS4_EXIST && how_of(co)->mode == NFS4_CREATE_UNCHECKED && !co->again) {
		co->again = true;
		look_up(co);
		return;
	}
	if (status != NFS4_OK) {
		compound_next(co, status);
		return;
	}
	co->file = res->create.file.fh;
	co->created = true;
	if (how_of(co)->mode >= NFS4_CREATE_EXCLUSIVE) {
		if (nfs4_has(&how_of(co)->attr.mask, NFS4_ATTR_mode))
			nfs4_add(&co->r.open.set, NFS4_ATTR_mode);
		nfs4_add(&co->r.open.set, NFS4_ATTR_time_access_set);
		nfs4_add(&co->r.open.set, NFS4_ATTR_time_modify_set);
	} else {
		co->r.open.set = how_of(co)->attr.mask;
	}
	open_to_write(co, NFS4_OK);
}

static void create(struct compound *co)
{
	struct nfs3_how how = {.mode = NFS3_GUARDED};
	const enum nfs4_status status = sattr_read(&how_of(co)->attr, &how.attr);

	if (status != NFS4_OK) {
		compound_next(co, status);
		return;
	}
	if (how_of(co)->mode >= NFS4_CREATE_EXCLUSIVE) {
		how.mode = NFS3_EXCLUSIVE;
		how.verifier = how_of(co)->verifier;
	}
	co->step.args.nfs3.create = (__typeof__(co->step.args.nfs3.create)){
		.dir = co->fh, .name = co->a.open.claim.name, .how = how};
	STEP(co, create, on_created);
}

static void on_looked_up(struct compound *co, enum nfs4_status status)
{
	if (status == NFS4_NOENT && how_of(co)->mode == NFS4_CREATE_UNCHECKED) {
		create(co);
	} else if (status != NFS4_OK) {
		compound_next(co, status);
	} else {
		co->file = co->step.res.nfs3.lookup.file;
		found(co);
	}
}

static void look_up(struct compound *co)
{
	co->step.args.nfs3.lookup = (__typeof__(co->step.args.nfs3.lookup)){
		.dir = co->fh, .name = co->a.open.claim.name};
	STEP(co, lookup, on_looked_up);
}

/* --- what is asked for --- */

static enum nfs4_status check(const struct compound *co)
{
	const struct nfs_client *c = client_find(co->n, co->client);
	const enum nfs4_claim_type claim = co->a.open.claim.type;

	if (!c)
		return NFS4_EXPIRED;
	if (!co->fh.len)
		return NFS4_NOFILEHANDLE;
	if (!access_of(co) || co->a.open.deny > SHARE_BOTH)
		return NFS4_INVAL;
	if (claim == NFS4_CLAIM_PREVIOUS)
		return client_may_claim(co->n, c) ? NFS4_OK : NFS4_NO_GRACE;
	if (claim != NFS4_CLAIM_NULL && claim != NFS4_CLAIM_FH)
		return NFS4_NOTSUPP;
	return claim == NFS4_CLAIM_FH && how_of(co)->mode != NFS4_CREATE_NO ? NFS4_INVAL : NFS4_OK;
}

void op_open(struct compound *co)
{
	const enum nfs4_status status = check(co);

	if (status != NFS4_OK) {
		compound_next(co, status);
	} else if (co->a.open.claim.type != NFS4_CLAIM_NULL) {
		co->file = co->fh;
		found(co);
	} else if (how_of(co)->mode > NFS4_CREATE_UNCHECKED) {
		create(co);
	} else {
		look_up(co);
	}
}
