#include "tests/sim/clients/client.h"

#include <stdio.h>

#include "common/base/mem.h"
#include "tests/sim/checks/check_space.h"
#include "tests/sim/clients/deleters.h"
#include "tests/sim/clients/images.h"
#include "tests/sim/clients/qemu_mount.h"

/* Works also when the others are quiet, until it has done what it is there for. */
static bool has_task(const struct client *cl)
{
	return ((cl->kind == CLIENT_VERIFY || cl->kind == CLIENT_GO_ON) && !cl->finished) || cl->list.names ||
	       deleter_has_file(cl);
}

static void step(struct client *cl)
{
	if (cl->c->quiet && !has_task(cl) && !cl->locked && !cl->qemu)
		return;
	switch (cl->kind) {
	case CLIENT_MAKER:
		client_make(cl);
		break;
	case CLIENT_DATA:
		client_step_data(cl);
		break;
	case CLIENT_NAMES:
		client_step_names(cl);
		break;
	case CLIENT_APPEND:
		client_step_append(cl);
		break;
	case CLIENT_LOCK:
		client_step_lock(cl);
		break;
	case CLIENT_LIST:
		client_step_list(cl);
		break;
	case CLIENT_STAT:
		client_step_stat(cl);
		break;
	case CLIENT_IMAGES:
		client_step_images(cl);
		break;
	case CLIENT_TRASH:
		client_step_trash(cl);
		break;
	case CLIENT_NBD:
		client_step_nbd(cl);
		break;
	case CLIENT_QEMU:
		client_step_qemu(cl);
		break;
	case CLIENT_VERIFY:
		client_step_verify(cl);
		break;
	case CLIENT_GO_ON:
		client_step_go_on(cl);
		break;
	case CLIENT_SCRIPT:
		break;
	}
}

struct wake {
	struct node_event ev;
	struct client *cl;
};

static void run_wake(struct node *n, struct node_event *ev)
{
	struct client *cl = ((struct wake *)ev)->cl;

	(void)n;
	if (!cl->dead && !cl->busy)
		step(cl);
}

void client_wake(struct client *cl, nsec_t delay)
{
	struct wake *w = mem_new(sizeof(*w));

	w->cl = cl;
	w->ev.run = run_wake;
	node_event_at(cl->n, cl->c->w.now + delay, &w->ev);
}

bool clients_have_room(const struct cluster *c)
{
	return c->clients + (c->shape.mixed ? 4u : 1u) * CLIENTS_LAST < CLIENTS_MAX;
}

/* Every other one, unless a mixed run has drawn none for the mount. */
static bool uses_nfs(const struct client *cl)
{
	const struct shape *s = &cl->c->shape;

	if (!cl->n->nfs || (cl->kind != CLIENT_DATA && cl->kind != CLIENT_LOCK && cl->kind != CLIENT_LIST))
		return false;
	return cl->id % 2 || (s->mixed && !(s->features & FEATURE(MOUNT)));
}

struct client *client_new(struct cluster *c, struct node *n, enum client_kind kind)
{
	struct client *cl = mem_new(sizeof(*cl));

	CHECK(c->clients < CLIENTS_MAX);
	cl->c = c;
	cl->n = n;
	cl->kind = kind;
	cl->id = c->clients;
	cl->mount = n->index << 16 | n->life;
	cl->read_only = kind == CLIENT_DATA && (n->site == c->shape.looking_site ||
	                                        (c->shape.writing_site && n->site != c->shape.writing_site));
	cl->asks = cl->read_only || cl->id % 4 == 2;
	c->client[c->clients++] = cl;
	if (uses_nfs(cl))
		client_nfs_new(cl, kind == CLIENT_LOCK || cl->id % 4 <= 1);
	return cl;
}

static void start_kind(struct cluster *c, struct node *n, enum client_kind kind, unsigned count)
{
	for (unsigned i = 0; i < count && clients_have_room(c); i++)
		client_wake(client_new(c, n, kind), world_between(&c->w, STREAM_CLIENT, 0, c->shape.think));
}

void clients_start(struct cluster *c, struct node *n)
{
	if (c->dir == 0)
		return; /* nothing to work on yet */
	start_kind(c, n, CLIENT_STAT, c->shape.stats);
	if (c->shape.only_stats_from && n->site >= c->shape.only_stats_from)
		return;
	start_kind(c, n, CLIENT_DATA, c->shape.clients);
	start_kind(c, n, CLIENT_NAMES, c->shape.names);
	start_kind(c, n, CLIENT_APPEND, c->shape.appends);
	start_kind(c, n, CLIENT_LOCK, c->shape.locks);
	start_kind(c, n, CLIENT_LIST, c->shape.lists ? 1 + c->shape.nfs : 0);
	start_kind(c, n, CLIENT_IMAGES, c->shape.snapshots && n->site <= 3);
	if (c->deleters && !c->deleters->catalog_lost && n->site <= 3)
		start_kind(c, n, CLIENT_TRASH, c->shape.mixed ? 1 : 2);
}

void clients_die(struct cluster *c, struct node *n)
{
	for (unsigned i = 0; i < c->clients; i++) {
		struct client *cl = c->client[i];

		if (cl->n != n || cl->dead)
			continue;
		cl->dead = true;
		if (cl->nfs)
			client_nfs_goes_on(cl);
		client_standing(c);
		if (cl->naming)
			history_name_event(&c->hist, NAME_UNKNOWN, cl->op);
		client_list_given_up(cl);
	}
	history_crash(&c->hist, n->index << 16 | n->life);
}

bool clients_idle(struct cluster *c)
{
	for (unsigned i = 0; i < c->clients; i++) {
		const struct client *cl = c->client[i];

		if (!cl->dead && (cl->busy || cl->locked || has_task(cl)))
			return false;
	}
	return true;
}

void clients_free(struct cluster *c)
{
	for (unsigned i = 0; i < c->clients; i++) {
		iobuf_put(c->client[i]->data);
		mem_free(c->client[i]->nfs);
		mem_free(c->client[i]);
	}
	c->clients = 0;
	deleters_free(c->deleters);
	c->deleters = NULL;
	images_free(c->images);
	c->images = NULL;
	mem_free(c->nbd_guests);
	c->nbd_guests = NULL;
}

/* --- one operation --- */

static nsec_t fenced_since(const struct client *cl)
{
	bool over = check_fence_over(cl->c, cl->n);

	return over ? MAX(cl->c->fence.node[cl->n->index].good_until, 1) : 0;
}

/* P5: I/O that begins without a session waits for one. */
static void check_held(struct client *cl)
{
	enum vol_op op = cl->req.op;
	bool io = op == VOL_READ || op == VOL_WRITE || op == VOL_FSYNC || op == VOL_FALLOCATE;

	if (io && cl->rc == 0 && cl->fenced && fenced_since(cl) == cl->fenced)
		world_fail(&cl->c->w, "P5: access server %u has no session and does op %d of client %u",
		           cl->n->id, (int)op, cl->id);
}

bool client_changes(const struct client *cl)
{
	return cl->req.op == VOL_WRITE || cl->req.op == VOL_SETATTR || cl->req.op == VOL_FALLOCATE;
}

static uint64_t features_of(const struct client *cl)
{
	const enum vol_op op = cl->req.op;

	if (cl->rc < 0)
		return (cl->rc == -ENOSPC && op == VOL_WRITE) * FEATURE(FULL);
	if (cl->req.inexact)
		return FEATURE(STATS);
	if (cl->qemu)
		return (op == VOL_WRITE) * FEATURE(QEMU);
	if (op == VOL_WRITE && cl->kind != CLIENT_NAMES)
		return cl->nfs ? FEATURE(NFS) : cl->nbd ? FEATURE(NBD) : FEATURE(MOUNT);
	return (op == VOL_CREATE && cl->kind == CLIENT_NAMES) * FEATURE(NAMES) |
	       (op == VOL_SETLK && !cl->locked) * FEATURE(LOCKS);
}

static void on_done(struct vol_req *req)
{
	struct client *cl = container_of(req, struct client, req);
	struct world *w = &cl->c->w;
	struct iobuf *given = cl->data, *got = req->out.buf;

	if (cl->dead || cl->n->keeper.left)
		return;
	CHECK(cl->busy);
	if (req->id)
		vol_reply_sent(cl->n->volume, req);
	cl->busy = false;
	cl->rc = req->rc;
	cl->ops++;
	world_mix(w, (uint64_t)cl->id << 32 ^ (uint64_t)(int64_t)req->rc);
	world_trace(w, "client %u on %u: op %d done, rc %d, %" PRId64 " us", cl->id, cl->n->id,
	            (int)req->op, req->rc, (w->now - cl->begun) / 1000);
	if (req->rc > 0)
		world_fail(w, "client %u: op %d gives %d: neither 0 nor a negative errno", cl->id,
		           (int)req->op, req->rc);
	check_space(cl);
	cl->c->met.features |= features_of(cl);
	if (client_changes(cl))
		client_lists_forget(cl->c, cl->n, req->ino);
	cl->data = NULL; /* of what may follow at once */
	check_held(cl);
	cl->after(cl);
	iobuf_put(given);
	iobuf_put(got);
}

void client_submit(struct client *cl, void (*after)(struct client *cl))
{
	CHECK(!cl->busy && !cl->dead);
	cl->busy = true;
	cl->begun = cl->c->w.now;
	cl->fenced = fenced_since(cl);
	cl->begun_stamp = history_stamp(&cl->c->hist);
	cl->after = after;
	cl->req.done = on_done;
	cl->req.front = &cl->n->front;
	cl->req.page_sums = cl->page_sums;
	cl->req.rc = 0;
	cl->req.id = client_on_mount(cl) ? ++cl->n->keeper.requests : 0;
	cl->req.flags &= ~(unsigned)VOL_F_RESUBMITTED;
	world_trace(&cl->c->w, "client %u on %u: op %d ino %" PRIu64 " off %" PRIu64 " len %" PRIu64,
	            cl->id, cl->n->id, (int)cl->req.op, cl->req.ino, cl->req.off, cl->req.len);
	check_returns_submitted(cl);
	if (cl->nfs)
		client_nfs_submit(cl);
	else if (cl->nbd)
		client_nbd_submit(cl);
	else
		vol_submit(cl->n->volume, &cl->req);
}

void client_failed(struct client *cl, const char *what)
{
	cl->errors++;
	if (cl->c->calm)
		world_fail(&cl->c->w, "client %u on %u: %s fails with %d and nothing was broken", cl->id,
		           cl->n->id, what, cl->rc);
	if (cl->errors > 200)
		world_fail(&cl->c->w, "client %u on %u: %s fails again and again, last with %d", cl->id,
		           cl->n->id, what, cl->rc);
}
