#include "tests/sim/world/keeper.h"

#include <sys/mman.h>

#include "access-server/fuse/device/saved.h"
#include "tests/planted/fuse.h"
#include "tests/sim/clients/client.h"
#include "tests/sim/world/machine.h"

#define LEDGER_BYTES ((size_t)1 << 30)
#define PART_BYTES ((uint64_t)1 << 30)

static void *reserve(size_t bytes)
{
	void *p = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	CHECK(p != MAP_FAILED);
	return p;
}

static void die(struct node *n)
{
	struct keeper *k = &n->keeper;

	world_trace(&n->c->w, "%u is killed, and its keeper lives", n->id);
	k->kill_in = 0;
	k->left = memcpy(reserve(LEDGER_BYTES), k->memory, ledger_extent(k->ledger));
	k->next = ledger_open(k->left, LEDGER_BYTES);
}

static void on_store(void *ctx)
{
	struct node *n = ctx;

	if (n->alive && n->keeper.kill_in > 0 && !n->keeper.left && --n->keeper.kill_in == 0)
		die(n);
}

void keeper_start(struct node *n)
{
	static bool shared; /* all servers have one region */
	struct keeper *k = &n->keeper;

	if (!shared)
		iobuf_share(reserve(IOBUF_SHARED_SIZES * PART_BYTES), PART_BYTES);
	shared = true;
	*k = (struct keeper){
		.memory = reserve(LEDGER_BYTES), .process = k->process + 1, .requests = k->requests};
	k->ledger = ledger_open(k->memory, LEDGER_BYTES);
	ledger_watch(k->ledger, on_store, n);
}

void keeper_stop(struct node *n)
{
	ledger_close(n->keeper.ledger);
	munmap(n->keeper.memory, LEDGER_BYTES);
}

void keeper_kill(struct node *n)
{
	die(n);
	node_after(n);
}

/* The kernel has the request as it was sent. */
static void submit_again(struct client *cl)
{
	struct vol_req *req = &cl->req;
	const bool writeback = req->flags & VOL_F_WRITEBACK;

	if (!saved_runs_again(!writeback, writeback && !PLANTED(FS_BUG_ANSWERED_DONE))) {
		/* Its program was told long ago that it is done. */
		*req = (struct vol_req){.op = req->op, .ino = req->ino, .out_len = req->len, .done = req->done};
		req->done(req);
		return;
	}
	iobuf_put(req->out.buf);
	if (req->op == VOL_GETATTR)
		iobuf_put(req->prefetch.data.buf);
	req->prefetch = (struct vol_prefetch){0};
	req->attr = (struct msg_r_inode){0};
	req->since_seq = req->out_handle = req->out_off = 0;
	req->result = NULL;
	req->flags |= VOL_F_RESUBMITTED;
	vol_submit(cl->n->volume, req);
}

static struct client *next_waiting(struct node *n, uint64_t after, uint64_t last)
{
	struct client *next = NULL;

	for (unsigned i = 0; i < n->c->clients; i++) {
		struct client *cl = n->c->client[i];

		if (cl->n == n && !cl->dead && cl->busy && cl->req.id > after && cl->req.id <= last &&
		    (!next || cl->req.id < next->req.id))
			next = cl;
	}
	return next;
}

void keeper_after(struct node *n)
{
	struct keeper *k = &n->keeper;
	const uint64_t last = k->requests;

	if (!k->left)
		return;
	access_end(n);
	keeper_stop(n);
	k->memory = k->left;
	k->ledger = k->next;
	k->left = NULL;
	k->kill_in = k->kill_next;
	k->kill_next = 0;
	k->process++;
	k->successors++;
	history_restart(&n->c->hist, n->index << 16 | n->life);
	ledger_watch(k->ledger, on_store, n);
	n->env.levels = levels_at_start(n->installed);
	n->maps_seen = 0;
	simnet_node_replaced(&n->c->net, n, k->gap);
	access_begin(n);
	reports_start(n);
	(void)vol_inherit(n->volume, &n->front, node_clock(n), false);
	for (struct client *cl = next_waiting(n, 0, last); cl; cl = next_waiting(n, cl->req.id, last))
		submit_again(cl);
	vol_resubmit_done(n->volume);
	machine_server_inherits(n);
	clients_nfs_reconnect(n);
	if (k->gap > 0 && n->paused_until < n->c->w.now + k->gap)
		node_pause(n, n->c->w.now + k->gap);
}
