/* Clients that reach their access server by NFS. They do what the others do, and the history judges them like
 * the others: what a WRITE or a COMMIT was answered holds, and what was lost to another site stays refused.
 *
 * Calls go through the whole coding, as a connection would bring them, and now and then twice. */
#include "tests/sim/clients/client_nfs.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

#include "common/base/mem.h"
#include "tests/sim/checks/check_refused.h"
#include "tests/sim/clients/images.h"
#include "tests/support/nfs_codec.h"

#define LISTING_BYTES (16u << 10)
#define LEASE_AT_LEAST (28 * NSEC_SEC) /* by a clock that is fast */

struct sent {
	struct nfs_call call;        /* first */
	struct client *cl;
	bool copy;                   /* the answer to the first one counts */
};

struct reply {
	struct node_event ev;
	struct client *cl;
	bool again;
};

static void ask(struct client *cl)
{
	(cl->nfs->v4 ? client_nfs4_ask : client_nfs3_ask)(cl);
}

static void run_reply(struct node *n, struct node_event *ev)
{
	struct reply *a = (struct reply *)ev;

	(void)n;
	if (a->cl->dead)
		return;
	if (a->again)
		ask(a->cl);
	else
		a->cl->req.done(&a->cl->req);
}

static void reply(struct client *cl, bool again, nsec_t after)
{
	struct reply *a = mem_new(sizeof(*a));

	a->cl = cl;
	a->again = again;
	a->ev.run = run_reply;
	node_event_at(cl->n, cl->c->w.now + after, &a->ev);
}

void client_nfs_answer(struct client *cl, int rc)
{
	if (rc == -ESTALE)
		check_refused(cl);
	cl->req.rc = rc;
	reply(cl, false, 0);
}

void client_nfs_again(struct client *cl, nsec_t after)
{
	reply(cl, true, after);
}

void client_nfs_take_data(struct client *cl, struct span data)
{
	cl->req.out_len = data.len;
	if (!data.len)
		return;
	cl->req.out = (struct slice){iobuf_new_reserve(data.len), 0, data.len};
	memcpy(cl->req.out.buf->data, data.p, data.len);
}

void client_nfs_take_entry(struct client *cl, struct span name, uint64_t cookie,
                           const struct msg_r_inode *attr)
{
	const struct vol_dirent_plus plus = {.attr = *attr, .attr_valid = attr->mode ? 1 : 0};
	const bool with = cl->req.flags & VOL_F_PLUS;
	struct slice *out = &cl->req.out;
	uint8_t *p;

	if (!out->buf)
		out->buf = iobuf_new_reserve(LISTING_BYTES);
	p = out->buf->data + out->len;
	out->len += DIRENT_HEAD_BYTES + name.len + (with ? (uint32_t)sizeof(plus) : 0);
	CHECK(out->len <= LISTING_BYTES);
	put_u64le(p, attr->ino);
	put_u64le(p + 8, cookie);
	put_u32le(p + 16, attr->mode & S_IFMT);
	put_u16le(p + 20, (uint16_t)name.len);
	memcpy(p + DIRENT_HEAD_BYTES, name.p, name.len);
	if (with)
		memcpy(p + DIRENT_HEAD_BYTES + name.len, &plus, sizeof(plus));
}

void client_nfs_take_eof(struct client *cl, bool eof)
{
	cl->req.out_len = eof;
}

int client_nfs_verify(struct client *cl, struct nfs_file *f, uint64_t verifier, bool commit)
{
	bool lost = f->lost || (f->dirty && f->verifier != verifier);

	if (f->dirty && f->dirty != cl->mount && !lost)
		world_fail(&cl->c->w, "P1: client %u on %u is told that what it wrote to file %u through a "
		           "server that died is safe", cl->id, cl->n->id, cl->file);
	f->verifier = verifier;
	f->dirty = commit ? 0 : cl->mount;
	f->lost = lost && !commit;
	return lost && commit ? -EIO : 0;
}

/* --- calls --- */

static void on_done(struct nfs_call *c)
{
	struct sent *s = (struct sent *)c;
	struct client *cl = s->cl;

	cl->nfs_calls--;
	if (!cl->dead && !cl->n->keeper.left && !s->copy && c->status != RPC_NO_CALL)
		(cl->nfs->v4 ? client_nfs4_answered : client_nfs3_answered)(cl, c);
	iobuf_put(c->keep[0]);
	iobuf_put(c->keep[1]);
	record_free(&c->record);
	mem_free(s);
}

static void receive(struct span left, struct record *r)
{
	const struct record_limits limits = {NFS_CALL_BYTES, 1u << 20};
	struct record_rx rx;

	record_rx_init(&rx, limits, nfs_call_look, NULL);
	CHECK(record_take(&rx, &left, r) == 1);
	record_rx_fini(&rx);
}

static struct nfs_client_addr addr_of(const struct client *cl)
{
	return (struct nfs_client_addr){.ip = {[14] = (uint8_t)(cl->nfs->who >> 8), (uint8_t)cl->nfs->who}};
}

static void send_one(struct client *cl, struct span bytes, bool copy)
{
	struct sent *s = mem_new(sizeof(*s));
	struct rpc_reply refused;

	s->cl = cl;
	s->copy = copy;
	s->call.done = on_done;
	s->call.from = addr_of(cl);
	s->call.project = file_project(cl->c->root);
	receive(bytes, &s->call.record);
	CHECK(nfs_call_read(&s->call, &refused) == RPC_SUCCESS);
	cl->nfs_calls++;
	nfs_call(cl->n->nfs, &s->call);
}

/* A connection was lost, and the call was sent again by another one. What the server had received by the first
 * one it reads late. */
struct late {
	struct node_event ev;
	struct client *cl;
	uint32_t len;
	uint8_t bytes[];
};

static void run_late(struct node *n, struct node_event *ev)
{
	struct late *l = (struct late *)ev;

	if (n->nfs && !l->cl->dead)
		send_one(l->cl, (struct span){l->bytes, l->len}, true);
}

static void send_late(struct client *cl, struct span bytes)
{
	struct late *l = mem_new(sizeof(*l) + bytes.len);

	l->ev.run = run_late;
	l->cl = cl;
	l->len = bytes.len;
	memcpy(l->bytes, bytes.p, bytes.len);
	node_event_at(cl->n, cl->c->w.now + world_between(&cl->c->w, STREAM_CLIENT, 0, 50 * NSEC_MSEC),
	              &l->ev);
}

void client_nfs_begin(struct client *cl, struct xdr_out *x, const struct rpc_call *rpc)
{
	struct rpc_call call = *rpc;

	call.xid = nfs3_xid(++cl->nfs->calls, rpc->proc);
	call.cred.flavor = RPC_AUTH_SYS;
	rpc_begin(x);
	rpc_put_call(x, &call);
}

void client_nfs_send(struct client *cl, struct xdr_out *x)
{
	struct span bytes;
	uint8_t *copy;

	CHECK(rpc_end(x));
	cl->nfs->lapsed |= cl->nfs->v4 && cl->nfs->asked && cl->c->w.now > cl->nfs->asked + LEASE_AT_LEAST;
	cl->nfs->asked = cl->c->w.now;
	copy = mem_new(xdr_out_bytes(x));
	xdr_out_copy(x, copy);
	bytes = (struct span){copy, (uint32_t)xdr_out_bytes(x)};
	if (cl->nfs->calls % 8 == 0)
		send_late(cl, bytes);
	send_one(cl, bytes, false);
	mem_free(copy);
}

bool client_nfs_name(const struct client *cl, char name[NFS_NAME_BYTES])
{
	const struct images *all = cl->c->images;

	for (unsigned i = 0; all && cl->c->depot && i < all->n; i++)
		if (all->image[i].file == cl->file) {
			snprintf(name, NFS_NAME_BYTES, "%s", all->image[i].name);
			return true;
		}
	snprintf(name, NFS_NAME_BYTES, "f%u", cl->file % 10);
	return false;
}

void client_nfs_submit(struct client *cl)
{
	cl->req.out = (struct slice){0};
	cl->req.out_len = 0;
	ask(cl);
}

void client_nfs_new(struct client *cl, bool v4)
{
	cl->nfs = mem_new(sizeof(*cl->nfs));
	cl->nfs->v4 = v4;
	cl->nfs->who = cl->id;
}

/* In the next site that has one. */
static struct node *another_server(struct cluster *c, const struct node *dead)
{
	for (unsigned i = 1; i < c->nodes; i++) {
		struct node *n = &c->node[(dead->index + i) % c->nodes];

		if (n->alive && n->nfs && !n->tenant)
			return n;
	}
	return NULL;
}

/* The listing goes on where it was: cookies are good at every server. */
static void take_listing(struct client *next, struct client *from)
{
	next->list = from->list;
	next->list_op = from->list_op;
	from->list.names = NULL;
}

static void go_on_at(struct client *cl, struct node *n)
{
	struct cluster *c = cl->c;
	struct client *next;

	if (!n || c->quiet || !clients_have_room(c))
		return;
	next = client_new(c, n, cl->kind);
	if (!next->nfs)
		client_nfs_new(next, cl->nfs->v4);
	*next->nfs = *cl->nfs;
	if (cl->kind == CLIENT_SCRIPT)
		next->read_only = cl->read_only;
	next->nfs->complete = next->nfs->session_up = false;
	next->nfs->id = 0;
	for (uint32_t i = 0; i < FILES_MAX; i++) {
		struct nfs_file *f = &next->nfs->file[i];

		f->wrote = 0;
		f->write_answered = false;
		f->claim = (uint8_t)((f->open.seqid ? NFS_CLAIM_OPEN : 0) | (f->locked ? NFS_CLAIM_LOCK : 0));
		f->lock = (struct nfs4_stateid){0};
		next->handle[i] = cl->handle[i];
	}
	take_listing(next, cl);
	world_trace(&c->w, "client %u goes on as %u on %u", cl->id, next->id, n->id);
	client_wake(next, world_between(&c->w, STREAM_CLIENT, 0, NSEC_SEC));
}

void client_nfs_goes_on(struct client *cl)
{
	go_on_at(cl, another_server(cl->c, cl->n));
}

void clients_nfs_reconnect(struct node *n)
{
	for (unsigned i = 0, clients = n->c->clients; i < clients; i++) {
		struct client *cl = n->c->client[i];

		if (cl->n != n || !cl->nfs || cl->dead)
			continue;
		cl->dead = true;
		go_on_at(cl, n);
		client_list_given_up(cl);
	}
}

void client_nfs_cut(struct client *cl)
{
	cl->dead = true;
	if (!cl->nfs->cut)
		cl->nfs->cut = MAX(history_stamp(&cl->c->hist), 1u);
}

bool client_nfs_missed(const struct client *cl)
{
	const struct nfs_client_addr addr = addr_of(cl);

	return cl->n->alive && cl->n->nfs && nfs_cut_off(cl->n->nfs, &addr);
}

void client_nfs_found(struct client *cl)
{
	const struct nfs_client_addr addr = addr_of(cl);

	cl->dead = false;
	nfs_answers(cl->n->nfs, &addr);
}

uint32_t client_nfs_opened(struct client *cl, bool writes)
{
	struct nfs_file *f = &cl->nfs->file[cl->file];
	uint32_t now = history_stamp(&cl->c->hist);

	if (cl->nfs->v4)
		return cl->opened[cl->file];
	if (writes && !f->wrote)
		f->wrote = cl->opened[cl->file] = now;
	return f->wrote ? f->wrote : now;
}
