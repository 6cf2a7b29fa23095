/* The holder's duties for the pins of a stamped file, as its grant names them:
 *
 *   FREE    the file was deleted: its attribute record says so, for a restore. Then its blocks are zeroed, so
 *           that only what pins see is left
 *   SEND    each core server gets the list of pins, and prunes by it
 *   COUNT   a scan counts the retained pages that are left
 *   IDLE    the catalog is told that, and from then on every few seconds how their number has grown
 *
 * Servers that are away are not waited for. The list stays due, and if they answer later it is counted
 * again. */
#include "access-server/volume/repair/work.h"

#define PATIENCE (3 * NSEC_SEC)
#define ASK_AGAIN (100 * NSEC_MSEC) /* a server that is pruning */
#define TELL_EVERY (5 * NSEC_SEC)

enum pins_phase { PINS_FREE, PINS_SEND, PINS_COUNT, PINS_IDLE };

struct pins_work {
	struct file *f;
	enum pins_phase phase;
	struct scan *scan;
	bool noted, zeroed;
	struct listener {
		server_id_t id;
		bool has;
		struct rpc *rpc;
	} *server;
	unsigned servers, left;  /* left: those that have not got the list */
	nsec_t heard, sent;      /* any of them, last */
	uint8_t done, told_done; /* enum pins_due */
	uint64_t told;           /* retained pages */
	nsec_t told_at;
	struct session_call call;
	bool telling;
	struct vol_timer timer;
};

static void drop_scan(struct pins_work *w)
{
	if (w->scan)
		scan_free(w->scan);
	w->scan = NULL;
}

void pins_stop(struct file *f)
{
	struct pins_work *w = f->repair.pins;

	if (!w)
		return;
	drop_scan(w);
	for (unsigned k = 0; k < w->servers; k++)
		rpc_cancel(w->server[k].rpc);
	if (w->telling)
		session_cancel(f->v->session, &w->call);
	timer_stop(f->v, &w->timer);
	mem_free(w->server);
	mem_free(w);
	f->repair.pins = NULL;
}

static void on_timer(struct volume *v UNUSED, struct vol_timer *t)
{
	file_wake(container_of(t, struct pins_work, timer)->f);
}

static void on_scanned(struct scan *s)
{
	file_wake(s->f);
}

static void look_again(struct pins_work *w, nsec_t at)
{
	timer_set_sooner(w->f->v, &w->timer, at);
}

/* --- FREE --- */

/* A holder that only repairs may die without making the file unclean (INO_UNWRITTEN), and must not write. */
static bool may_free(const struct file *f)
{
	return f->blocks.pinned->due & DUE_FREE && !f->lease.stale_reported && !f->blocks.unsynced_n &&
	       stale_empty(&f->blocks.stale);
}

/* True if it is over. */
static bool free_live(struct pins_work *w)
{
	struct file *f = w->f;
	const struct new_record zeros = {.op = WRITE_ZERO, .len = (uint32_t)file_block_bytes(f),
	                                 .unowed = true};

	if (!w->noted && !may_free(f))
		return true;
	if (!w->noted && attr_write_with(f, true)) {
		w->noted = true;
		file_hurry(f);
	}
	if (!w->noted || (!w->zeroed && !w->scan && f->blocks.records))
		return false;
	if (!w->zeroed && !w->scan)
		w->scan = scan_start(f, 0, BLOCK_LOG - 1, on_scanned, w);
	if (!w->zeroed && w->scan->finished) {
		for (const struct scan_entry *e = w->scan->entry; e < w->scan->entry + w->scan->n; e++)
			if (e->pages > 0 && e->version.epoch > f->blocks.pinned->keep)
				writer_add(scan_block(f, e), &zeros);
		drop_scan(w);
		w->zeroed = true;
		file_hurry(f);
	}
	if (!w->zeroed || f->blocks.records)
		return false;
	w->done |= DUE_FREE;
	return true;
}

/* --- SEND --- */

static bool on_pins(struct rpc *rpc, const struct msg *m)
{
	struct pins_work *w = rpc->ctx;
	struct listener *l = &w->server[rpc->tag];
	const unsigned status = m->pins_reply.status;

	peer_answered(w->f->v, m, status);
	if (status != STATUS_OK && status != STATUS_PENDING)
		return false;
	l->rpc = NULL;
	l->has = status == STATUS_OK;
	w->left -= l->has;
	w->heard = w->f->v->now;
	if (w->left == 0 && w->phase > PINS_SEND) {
		drop_scan(w);
		w->phase = PINS_SEND;
	}
	repair_succeeded(w->f);
	file_wake(w->f);
	return true;
}

static void find_servers(struct pins_work *w)
{
	struct file *f = w->f;
	server_id_t *id = mem_new_array(f->blocks.map->servers, sizeof(*id));

	w->left = w->servers = file_servers(f, id, f->blocks.map->servers, -1);
	w->server = mem_new_array(w->servers + 1, sizeof(*w->server));
	for (unsigned k = 0; k < w->servers; k++)
		w->server[k].id = id[k];
	w->heard = f->v->now;
	mem_free(id);
}

/* Returns how many servers may still answer soon. */
static unsigned send_pins(struct pins_work *w)
{
	struct file *f = w->f;
	const bool again = !w->sent || f->v->now >= w->sent + ASK_AGAIN;
	unsigned expected = 0;

	for (unsigned k = 0; k < w->servers; k++) {
		struct listener *l = &w->server[k];
		struct msg m = {.type = MSG_TYPE_pins, .dst = l->id};

		expected += !l->has && !peer_get(f->v, l->id)->down && f->v->now < w->heard + PATIENCE;
		if (l->has || l->rpc)
			continue;
		if (!again) {
			look_again(w, w->sent + ASK_AGAIN);
			continue;
		}
		m.pins = (struct msg_pins){.stamped = (uint8_t)f->blocks.pinned->stamped,
		                           .pins = f->blocks.pinned->pins};
		l->rpc = file_rpc(f, &m, on_pins, w, k);
		w->sent = f->v->now;
	}
	return expected;
}

/* --- telling the catalog --- */

static void on_told(struct session_call *call, const struct msg *m)
{
	struct pins_work *w = container_of(call, struct pins_work, call);

	w->telling = false;
	if (!m || m->r_status.status == STATUS_BUSY) {
		w->told_done = 0;
		w->told = UINT64_MAX;
	}
	if (w->f->repair.only)
		resync_schedule(w->f, 0);
	file_wake(w->f);
}

/* A project's retained pages are told with its other usage. */
static void tell(struct pins_work *w)
{
	struct file *f = w->f;
	const uint64_t retained = f->blocks.pinned->retained;
	struct msg m = {.type = MSG_TYPE_op_pinned};

	if (w->telling || (w->done == w->told_done && (retained == w->told || file_project(f->ino))))
		return;
	if (w->done == w->told_done && f->v->now < w->told_at + TELL_EVERY) {
		look_again(w, w->told_at + TELL_EVERY);
		return;
	}
	m.op_pinned = (struct msg_op_pinned){.ino = f->ino, .epoch = f->lease.epoch, .retained = retained,
	                                     .done = w->done};
	w->told = retained;
	w->told_done = w->done;
	w->told_at = f->v->now;
	w->telling = true;
	w->call.done = on_told;
	session_call(f->v->session, &w->call, &m);
}

/* --- the step --- */

static struct pins_work *work_of(struct file *f)
{
	struct pins_work *w = f->repair.pins;

	if (w)
		return w;
	w = f->repair.pins = mem_new(sizeof(*w));
	w->f = f;
	w->phase = f->blocks.pinned->due ? PINS_FREE : PINS_IDLE;
	w->told = f->blocks.pinned->granted;
	w->told_at = f->v->now;
	w->timer.fire = on_timer;
	return w;
}

static bool may_work(const struct file *f)
{
	return f->blocks.pinned && f->lease.mode == LEASE_EXCLUSIVE && f->blocks.map && !f->blocks.unclean &&
	       !f->ledger.inherited;
}

void pins_step(struct file *f)
{
	struct pins_work *w;
	unsigned expected;

	if (!may_work(f) || f->lease.phase != PHASE_IDLE)
		return;
	w = work_of(f);
	if (w->phase == PINS_FREE && free_live(w)) {
		find_servers(w);
		w->phase = PINS_SEND;
	}
	expected = w->left ? send_pins(w) : 0;
	if (w->phase == PINS_SEND && expected > 0) {
		look_again(w, f->v->now + NSEC_SEC);
	} else if (w->phase == PINS_SEND) {
		retained_count_begins(f);
		w->scan = scan_start_listed(f, on_scanned, w);
		w->phase = PINS_COUNT;
	}
	if (w->phase == PINS_COUNT && w->scan->finished) {
		retained_counted(f, w->scan);
		drop_scan(w);
		w->done |= w->left ? 0 : DUE_PINS;
		w->phase = PINS_IDLE;
		if (f->repair.only)
			resync_schedule(f, 0);
	}
	if (w->phase == PINS_IDLE)
		tell(w);
}

bool pins_busy(const struct file *f)
{
	const struct pins_work *w = f->repair.pins;

	if (!may_work(f))
		return false;
	return w ? w->phase != PINS_IDLE || w->telling || w->done != w->told_done : f->blocks.pinned->due != 0;
}
