#include "tests/sim/checks/check_returns.h"

#include "access-server/nfs/fence/away_record.h"
#include "common/base/bytes.h"
#include "common/base/mem.h"
#include "common/wire/release.h"
#include "tests/sim/clients/client.h"

struct tenure {
	uint64_t ino, epoch;
	session_id_t session;
	server_id_t server;
	bool recovery;
	bool over;        /* its holder has offered it back, or has asked for the file in a later session */
	uint32_t granted; /* stamp */
	uint32_t mount;   /* whose handles from before `taken` must be fenced from `returned` on; both are
	                     stamps */
	uint32_t taken, returned;
};

static struct tenure *find(const struct check_returns *r, uint64_t ino, uint64_t epoch)
{
	for (unsigned i = r->tenures; i-- > 0;)
		if (r->tenure[i].ino == ino && r->tenure[i].epoch == epoch)
			return &r->tenure[i];
	return NULL;
}

static bool is_clients_file(const struct history *h, uint64_t ino)
{
	for (unsigned i = 0; i < h->files; i++)
		if (h->file[i].ino == ino)
			return true;
	return false;
}

static void on_lease(struct cluster *c, const struct msg *m)
{
	const struct msg_r_lease *l = &m->r_lease;
	struct check_returns *r = &c->returns;

	if (l->status != STATUS_OK || l->granted != LEASE_EXCLUSIVE || !is_clients_file(&c->hist, l->ino) ||
	    find(r, l->ino, l->epoch))
		return;
	r->tenure = mem_resize(r->tenure, r->tenures + 1, sizeof(*r->tenure));
	r->tenure[r->tenures++] = (struct tenure){l->ino, l->epoch, l->session, m->dst, l->recover != 0,
	                                          .granted = history_stamp(&c->hist)};
}

static void on_release(struct cluster *c, const struct msg_op_release *m)
{
	struct tenure *t = find(&c->returns, m->ino, m->epoch);

	if (t && m->to != LEASE_EXCLUSIVE)
		t->over = true;
}

static bool is_use(const struct cluster *c, const struct hist_op *op)
{
	const struct nfs_side *nfs = c->client[op->client]->nfs;

	return op->type == HIST_WRITE || (op->type == HIST_READ && !op->read_only && (!nfs || nfs->v4));
}

static bool others_used(const struct cluster *c, uint64_t ino, uint32_t mount, uint32_t since)
{
	const struct history *h = &c->hist;

	for (uint32_t i = since; i < h->events; i++) {
		const struct hist_op *op = h->event[i].type == HIST_INVOKE ? &h->op[h->event[i].arg] : NULL;

		if (op && h->file[op->file].ino == ino && op->mount != mount && op->ended != NSEC_NEVER &&
		    op->rc == 0 && is_use(c, op))
			return true;
	}
	return false;
}

static void on_reclaim(struct cluster *c, const struct node *from, const struct msg_op_reclaim *m)
{
	for (unsigned i = 0; i < c->returns.tenures; i++) {
		struct tenure *t = &c->returns.tenure[i];
		const struct tenure *next;

		if (t->over || t->ino != m->ino || t->server != from->id)
			continue;
		t->over = true;
		t->mount = from->index << 16 | from->life;
		next = find(&c->returns, t->ino, t->epoch + 1);
		if (t->session != m->old_session || !next || !next->recovery || next->server == t->server ||
		    !others_used(c, t->ino, t->mount, next->granted))
			continue;
		t->taken = next->granted;
		t->returned = history_stamp(&c->hist);
	}
}

/* --- passive stats --- */

struct file_user {
	server_id_t server;
	uint64_t ino;
};

static bool is_user(const struct check_returns *r, server_id_t server, uint64_t ino)
{
	for (unsigned i = 0; i < r->users; i++)
		if (r->user[i].server == server && r->user[i].ino == ino)
			return true;
	return false;
}

static void add_user(struct check_returns *r, server_id_t server, uint64_t ino)
{
	if (is_user(r, server, ino))
		return;
	r->user = mem_resize(r->user, r->users + 1, sizeof(*r->user));
	r->user[r->users++] = (struct file_user){server, ino};
}

/* A clone may be open before it becomes one of the clients' files. */
void check_returns_uses(const struct client *cl, uint64_t ino)
{
	if (is_clients_file(&cl->c->hist, ino) || cl->req.op == VOL_OPEN)
		add_user(&cl->c->returns, cl->n->id, ino);
}

/* A repairer cannot tell a recall that arrives after its release from that of a lease whose grant it has
 * missed. So it asks for the file, with or without a stat. */
static void on_recall(struct cluster *c, const struct node *at, uint64_t ino, unsigned what)
{
	if (!(what & RECALL_HELD))
		return;
	for (unsigned i = c->returns.tenures; i-- > 0;) {
		const struct tenure *t = &c->returns.tenure[i];

		if (t->ino != ino)
			continue;
		if (t->server != at->id || t->over) /* the file has a later holder, or none */
			add_user(&c->returns, at->id, t->ino);
		return;
	}
}

/* The server of an NFS client that has returned needs the exact times of the files in that client's note. */
static void on_bytes(struct cluster *c, const struct node *at, struct span bytes)
{
	if (bytes.len % AWAY_FILE_BYTES != 0)
		return;
	for (size_t i = 0; i < bytes.len; i += AWAY_FILE_BYTES) {
		const uint64_t ino = get_u64le(bytes.p + i) & UINT64_MAX >> 1; /* as in struct away_file */

		if (is_clients_file(&c->hist, ino))
			add_user(&c->returns, at->id, ino);
	}
}

void check_returns_arrived(struct cluster *c, const struct node *at, const struct msg *m)
{
	if (m->type == MSG_TYPE_r_bytes && m->dst == at->id && at->kind == SERVER_ACCESS)
		on_bytes(c, at, m->r_bytes.bytes);
	if (m->type == MSG_TYPE_recall && m->dst == at->id)
		on_recall(c, at, m->recall.ino, m->recall.what);
	if (m->type != MSG_TYPE_heartbeat_reply || m->dst != at->id)
		return;
	for (struct cursor all = {m->heartbeat_reply.recalls.p, m->heartbeat_reply.recalls.len, false};
	     all.left > 0 && !all.bad;) {
		const uint64_t ino = cursor_u64(&all);

		on_recall(c, at, ino, cursor_u8(&all));
		(void)cursor_u8(&all);  /* the lease that may be kept */
		(void)cursor_u64(&all); /* the recall's id */
	}
}

void check_returns_submitted(const struct client *cl)
{
	if (!(cl->req.flags & VOL_F_PASSIVE) || cl->n->env.levels.cluster < LEVEL_PASSIVE_STAT)
		check_returns_uses(cl, cl->req.ino);
}

/* A guest on NBD has a handle without a client's request. A restore or a bad page may need a recovery. */
static bool stat_may_recover(const struct cluster *c, uint64_t ino)
{
	for (unsigned i = 0; i < c->nodes; i++)
		if (c->node[i].rotted)
			return true;
	return c->restored || (c->shape.nbd && ino == c->hist.file[NBD_FILE].ino);
}

/* A repairer asks for exclusive leases. It may also be the holder without knowing it, since it has missed the
 * answer or has restarted. A recall then makes it ask for a shared lease. */
static void on_lease_asked(struct cluster *c, const struct node *from, const struct msg_op_lease *m)
{
	if (m->mode != LEASE_SHARED || stat_may_recover(c, m->ino) || is_user(&c->returns, from->id, m->ino))
		return;
	for (unsigned i = 0; i < c->returns.tenures; i++) {
		const struct tenure *t = &c->returns.tenure[i];

		if (t->ino == m->ino && t->server == from->id && !t->over)
			return;
	}
	for (unsigned i = 0; i < c->clients; i++) {
		const struct client *cl = c->client[i];

		if (cl->n == from && !cl->dead && cl->busy && cl->req.ino == m->ino &&
		    cl->req.flags & VOL_F_PASSIVE)
			world_fail(&c->w, "A9: the stat of client %u on %u takes file %u from its writer",
			           cl->id, from->id, cl->file);
	}
}

static void check_inexact(const struct client *cl)
{
	struct cluster *c = cl->c;
	bool allowed = cl->req.flags & VOL_F_PASSIVE && cl->req.attr_valid == 0 && !c->calm;

	for (unsigned i = 0; i < c->clients; i++) {
		const struct client *other = c->client[i];

		if (other->n == cl->n && !other->dead && client_on_mount(other) && other->handle[cl->file])
			allowed &= other->busy && other->req.op == VOL_CLOSE;
	}
	if (!allowed)
		world_fail(&c->w, "P3: client %u on %u is told an inexact size of file %u", cl->id, cl->n->id,
		           cl->file);
}

/* --- entry points --- */

void check_returns_sent(struct cluster *c, const struct node *from, const struct msg *m)
{
	const bool own = from->kind == SERVER_ACCESS && from->id == m->src;

	if (m->type == MSG_TYPE_r_lease) {
		on_lease(c, m);
	} else if (own && m->type == MSG_TYPE_op_lease) {
		on_lease_asked(c, from, &m->op_lease);
	} else if (own && m->type == MSG_TYPE_op_reclaim) {
		on_reclaim(c, from, &m->op_reclaim);
	} else if (own && m->type == MSG_TYPE_op_release) {
		on_release(c, &m->op_release);
	} else if (own && m->type == MSG_TYPE_op_releases) {
		struct cursor cur = {m->op_releases.files.p, m->op_releases.files.len, false};
		struct msg one;

		while (release_take(&cur, 0, &one))
			on_release(c, &one.op_release);
	}
}

static void check_reader(const struct client *cl)
{
	const struct shape *s = &cl->c->shape;

	if (shape_first_level(s) >= LEVEL_USES && (s->old_programs || !s->upgrade) && !cl->has_locked &&
	    vol_handle_lost(cl->n->volume, cl->handle[cl->file]))
		world_fail(&cl->c->w, "A9: client %u on %u only reads file %u, and is fenced", cl->id,
		           cl->n->id, cl->file);
}

void check_returned_io(const struct client *cl)
{
	struct cluster *c = cl->c;

	if (cl->req.inexact)
		check_inexact(cl);
	if (cl->nfs || !cl->handle[cl->file])
		return;
	if (cl->read_only) {
		check_reader(cl);
		return;
	}
	for (unsigned i = 0; i < c->returns.tenures && cl->rc == 0; i++) {
		const struct tenure *t = &c->returns.tenure[i];

		if (t->returned && t->mount == cl->mount && t->ino == c->hist.file[cl->file].ino &&
		    cl->opened[cl->file] < t->taken && cl->begun_stamp > t->returned)
			world_fail(&c->w, "A9: client %u on %u goes on with file %u, which another one used "
			           "while it was away", cl->id, cl->n->id, cl->file);
	}
}

void check_returns_fini(struct check_returns *r)
{
	mem_free(r->tenure);
	mem_free(r->user);
	*r = (struct check_returns){0};
}
