#include "tests/sim/clients/client_nbd.h"

#include <stdio.h>

#include "access-server/nbd/nbd.h"
#include "common/base/mem.h"
#include "tests/sim/clients/qemu.h"
#include "tests/sim/scenarios/stage.h"

#define THREADS 2
#define BLOCK_PAGES ((1u << FILE_BLOCK_SHIFT) / PAGE_BYTES)
#define GUESTS_MAX 60
#define GUESTS_LAST 20 /* of these are kept for the end */
#define HANGS_AFTER (1200 * NSEC_MSEC)
#define START_MAX (3 * NSEC_SEC)
#define END_MAX (40 * NSEC_SEC)

enum guest_state { ANNOUNCES, STARTS, RUNS, ENDS /* when its threads are idle */, DOWN };

struct nbd_guest {
	struct qemu q;
	enum guest_state state;
	uint32_t life;  /* of its access server */
	char export[32];
	struct client *thread[THREADS];
	uint8_t read[THREADS][BLOCK_PAGES * PAGE_BYTES];
	uint32_t wrote; /* stamp at which its first write returned; 0: none has */
	nsec_t heard_at;
};

struct nbd_guests {
	unsigned n;
	struct nbd_guest *running, *coming; /* as the manager sees it; NULL: none */
	struct nbd_guest guest[GUESTS_MAX];
};

static unsigned draw(struct cluster *c, unsigned below)
{
	return (unsigned)random_below(&c->w.stream[STREAM_CLIENT], below);
}

static bool has_host(const struct nbd_guest *g)
{
	return g->q.n->alive && g->q.n->life == g->life;
}

/* --- a process --- */

struct stirred {
	struct node_event ev;
	struct nbd_guest *g;
};

static void serve(struct node *n, struct node_event *ev);

static void stir(void *ctx)
{
	struct stirred *s = mem_new(sizeof(*s));

	s->g = ctx;
	s->ev.run = serve;
	node_event_at(s->g->q.n, s->g->q.n->c->w.now, &s->ev);
}

static void connect_guest(struct nbd_guest *g, struct node *n, enum guest_state state)
{
	g->q = (struct qemu){.n = n, .export = g->export, .only = state == STARTS ? g->export : NULL,
	                     .stir = stir, .ctx = g};
	g->state = state;
	g->heard_at = n->c->w.now;
	qemu_launch(&g->q, state == ANNOUNCES ? "" : NULL);
}

static void end_guest(struct nbd_guest *g, bool in_order)
{
	world_trace(&g->q.n->c->w, "process %" PRIu64 " on %u %s", g->q.pid, g->q.n->id,
	            in_order ? "quits" : "is killed");
	g->state = DOWN;
	(in_order ? qemu_quit : qemu_kill)(&g->q);
}

static void opened(struct nbd_guest *g)
{
	struct cluster *c = g->q.n->c;

	world_trace(&c->w, "process %" PRIu64 " on %u has opened its disk", g->q.pid, g->q.n->id);
	g->state = RUNS;
	g->heard_at = c->w.now;
	for (unsigned i = 0; i < THREADS; i++) {
		struct client *cl = g->thread[i] = client_new(c, g->q.n, CLIENT_NBD);

		cl->nbd = g;
		cl->asks = false;
		cl->handle[NBD_FILE] = 1;
		cl->opened[NBD_FILE] = history_stamp(&c->hist);
		client_rest(cl);
	}
}

static void shake_hands(struct nbd_guest *g)
{
	if (!g->q.socket) {
		end_guest(g, false);
	} else if (g->q.open && g->state == ANNOUNCES) {
		qemu_kill(&g->q);
		connect_guest(g, g->q.n, STARTS);
	} else if (g->q.open) {
		opened(g);
	}
}

static void answer(struct client *cl, const struct qemu_op *op)
{
	cl->req.rc = op->error == 0 ? 0 : op->error == NBD_ENOSPC ? -ENOSPC : -EIO;
	if (op->command == NBD_CMD_READ && !op->error)
		client_nfs_take_data(cl, (struct span){op->to, op->pages * PAGE_BYTES});
	cl->req.done(&cl->req);
}

static void serve(struct node *n UNUSED, struct node_event *ev)
{
	struct nbd_guest *g = ((struct stirred *)ev)->g;

	if (g->state == DOWN || !has_host(g))
		return;
	qemu_converse(&g->q);
	if (g->state < RUNS) {
		shake_hands(g);
		return;
	}
	for (unsigned i = 0; i < THREADS; i++)
		if (g->thread[i]->busy && !g->q.op[i].busy)
			answer(g->thread[i], &g->q.op[i]);
}

/* --- its threads --- */

static unsigned thread_of(const struct client *cl)
{
	return cl == cl->nbd->thread[1];
}

void client_nbd_submit(struct client *cl)
{
	const struct vol_req *req = &cl->req;
	struct qemu_op op = {.page = (uint32_t)(req->off / PAGE_BYTES),
	                     .pages = (uint32_t)(req->len / PAGE_BYTES),
	                     .flags = req->flags & VOL_F_DSYNC ? NBD_FUA : 0};

	op.command = req->op == VOL_READ    ? NBD_CMD_READ
	             : req->op == VOL_WRITE ? NBD_CMD_WRITE
	             : req->op == VOL_FSYNC ? NBD_CMD_FLUSH
	                                    : NBD_CMD_TRIM;
	op.from = req->op == VOL_WRITE ? slice_data(req->data) : NULL;
	op.to = cl->nbd->read[thread_of(cl)];
	qemu_begin_at(&cl->nbd->q, thread_of(cl), op);
	stir(cl->nbd);
}

static void check_fenced(const struct client *cl)
{
	const struct nbd_guests *all = cl->c->nbd_guests;

	for (const struct nbd_guest *later = cl->nbd + 1; later < all->guest + all->n; later++)
		if (later->state == RUNS && later->wrote && later->wrote <= cl->begun_stamp)
			world_fail(&cl->c->w, "N7: process %" PRIu64 " on %u writes after its successor on %u",
			           cl->nbd->q.pid, cl->n->id, later->q.n->id);
}

static void done(struct client *cl)
{
	struct nbd_guest *g = cl->nbd;

	g->heard_at = cl->c->w.now;
	if (cl->rc == 0 && cl->req.op == VOL_WRITE) {
		check_fenced(cl);
		g->wrote = g->wrote ? g->wrote : history_stamp(&cl->c->hist);
	}
	if (cl->rc == -EIO)
		g->state = ENDS;
	client_rest(cl);
}

void client_step_nbd(struct client *cl)
{
	static const uint32_t hot[] = {0, 1, 2, 13};
	const uint32_t first = thread_of(cl) * BLOCK_PAGES, dice = draw(cl->c, 100);
	const bool whole = draw(cl->c, 16) == 0;
	const uint32_t unit = first + (whole ? 0 : hot[draw(cl->c, ARRAY_LEN(hot))]);
	const uint32_t units = whole ? BLOCK_PAGES : 1 + draw(cl->c, 3);

	if (cl->nbd->state != RUNS || client_scans_on(cl, done))
		return;
	if (dice < 55)
		client_write(cl, NBD_FILE, unit, units, dice < 20, done);
	else if (dice < 75)
		client_read(cl, NBD_FILE, unit, units, done);
	else if (dice < 95)
		client_sync(cl, NBD_FILE, done);
	else
		client_punch(cl, NBD_FILE, unit, units, done);
}

/* --- their manager --- */

static bool is_busy(const struct nbd_guest *g)
{
	return (g->state == RUNS || g->state == ENDS) && (g->thread[0]->busy || g->thread[1]->busy);
}

/* A goodbye lets the source of a migration write again, and repeat a write that it has not heard of since. */
static bool may_quit(const struct nbd_guests *all, const struct nbd_guest *g)
{
	for (const struct nbd_guest *earlier = all->guest; earlier < g; earlier++)
		if (is_busy(earlier))
			return false;
	return true;
}

static void reap(struct cluster *c)
{
	struct nbd_guests *all = c->nbd_guests;

	for (struct nbd_guest *g = all->guest; g < all->guest + all->n; g++) {
		if (g->state == DOWN || (has_host(g) && (g->q.n->paused_until > c->w.now || g->q.n->helds)))
			continue;
		if (!has_host(g) || (g->state < RUNS && !c->quiet && c->w.now > g->heard_at + START_MAX))
			end_guest(g, false);
		else if (g->state == ENDS && !is_busy(g))
			end_guest(g, draw(c, 2) && may_quit(all, g));
	}
}

/* The export grows with the file, as the history's files do. NULL: that site cannot start a guest now. */
static struct nbd_guest *launch(struct cluster *c, bool announced)
{
	struct node *n = stage_access(c, 1 + draw(c, c->shape.sites));
	struct nbd_guest *g = &c->nbd_guests->guest[c->nbd_guests->n];

	if (!n->alive || n->paused_until > c->w.now || n->helds || n->env.levels.cluster < LEVEL_NBD)
		return NULL;
	world_trace(&c->w, "a guest %s on %u", announced ? "is announced" : "starts", n->id);
	CHECK(c->nbd_guests->n++ < GUESTS_MAX);
	g->life = n->life;
	snprintf(g->export, sizeof(g->export), "qcow2:%s/f%u", n->project ? "" : c->root_path, NBD_FILE);
	connect_guest(g, n, announced ? ANNOUNCES : STARTS);
	return g;
}

void nbd_guests_turn(struct cluster *c)
{
	struct nbd_guests *all = c->nbd_guests;
	bool runs, hangs;

	if (!c->shape.nbd)
		return;
	if (!all)
		all = c->nbd_guests = mem_new(sizeof(*all));
	reap(c);
	runs = all->running && all->running->state == RUNS;
	hangs = runs && c->w.now > all->running->heard_at + HANGS_AFTER;
	if (all->coming && all->coming->state >= RUNS) {
		if (all->coming->state == RUNS && runs && draw(c, 2))
			all->running->state = ENDS;
		if (all->coming->state == RUNS)
			all->running = all->coming;
		all->coming = NULL;
	} else if (!all->coming && all->n < GUESTS_MAX - GUESTS_LAST && clients_have_room(c) &&
	           draw(c, !runs ? 8 : hangs ? 20 : 70) == 0) {
		all->coming = launch(c, runs && (draw(c, 4) == 0) == hangs);
	}
}

static bool all_down(struct cluster *c)
{
	struct nbd_guests *all = c->nbd_guests;
	bool down = true;

	for (struct nbd_guest *g = all->guest; g < all->guest + all->n; g++)
		g->state = g->state == RUNS ? ENDS : g->state;
	reap(c);
	for (const struct nbd_guest *g = all->guest; g < all->guest + all->n; g++)
		down &= g->state == DOWN;
	for (unsigned site = 1; site <= c->shape.sites; site++)
		down &= machine_clients(stage_access(c, site)) == 0;
	return down;
}

static bool has_tried(struct cluster *c)
{
	return c->nbd_guests->coming->state >= RUNS;
}

/* Its locks may be those of a session that has yet to expire, and its own session may be ending. */
static bool last_guest_works(struct cluster *c)
{
	struct nbd_guest *g = c->nbd_guests->coming = launch(c, false);

	return g && cluster_wait(c, END_MAX, has_tried) && g->state == RUNS &&
	       stage_read(g->thread[0], NBD_FILE, 0, BLOCK_PAGES) == 0 &&
	       stage_write(g->thread[0], NBD_FILE, 0, 1, true) == 0;
}

void nbd_guests_end(struct cluster *c)
{
	bool works = false;

	for (unsigned tries = 0; c->nbd_guests && !c->w.failed; tries++) {
		if (!cluster_wait(c, END_MAX, all_down))
			world_fail(&c->w, "liveness: a guest on NBD hangs, or its client stays after it");
		if (works)
			return;
		if (tries == GUESTS_LAST)
			world_fail(&c->w, "liveness: no guest can start on NBD when all is well again");
		stage_wait(c, tries ? 500 * NSEC_MSEC : 0);
		works = !c->w.failed && last_guest_works(c);
	}
}
