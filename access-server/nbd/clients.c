/* The table of clients. A client is a process with one handle of an image, shared by all its connections.
 *
 *   OPENING --handle, locks, size, note--> OPEN --goodbye--> LEAVING --> CLOSING --> gone
 *      '---refused------------------------------'--its process has ended---^
 *
 * A broken connection ends nothing (trap N5). Each client with a handle has a row in the ledger. A successor
 * goes on with those that are open or leaving, and closes the others. */
#include "access-server/nbd/state.h"

#include <stdio.h>

#define LOOK_FIRST (5 * NSEC_MSEC) /* whether the process lives; it doubles */
#define LOOK_DOUBLINGS 6
#define TRY_AGAIN_FIRST (50 * NSEC_MSEC)
#define TRIES_MAX 5 /* 1.5 to 3 s: as long as another host's goodbye may take on a lossy link (trap M1) */

static struct nbd_process process_of(const struct client *cl)
{
	return (struct nbd_process){cl->is->pid, cl->is->started};
}

static size_t row_bytes(const char *name)
{
	return sizeof(struct row_nbd_client) + strlen(name) + 1;
}

static bool is_for(const struct client *cl, struct nbd_process p, const char *name)
{
	return cl->is->pid == p.pid && cl->is->started == p.started && strcmp(cl->is->name, name) == 0;
}

struct client *client_for(const struct nbd *n, struct nbd_process p, const char *name)
{
	struct client *cl;

	DL_FOREACH(n->clients, cl)
		if (is_for(cl, p, name))
			return cl;
	return NULL;
}

/* Takes ownership of `is`. */
static struct client *client_new(struct nbd *n, struct row_nbd_client *is)
{
	struct client *cl = mem_new(sizeof(*cl));

	cl->is = is;
	cl->export = nbd_export_of(is->name);
	cl->step.n = n;
	cl->epoch = cl->seen = EPOCH_NONE;
	DL_APPEND(n->clients, cl);
	n->stats.clients++;
	return cl;
}

void client_free(struct client *cl)
{
	struct nbd *n = cl->step.n;

	if (cl->step.then)
		iobuf_put(cl->step.req.out.buf);
	DL_DELETE(n->clients, cl);
	n->stats.clients--;
	mem_free(cl->is);
	mem_free(cl);
}

void client_keep(struct client *cl)
{
	struct ledger *l = cl->step.n->config.ledger;

	cl->row = ledger_replace(l, cl->row, ROW_NBD_CLIENT, cl->is, row_bytes(cl->is->name));
	ledger_commit(l);
}

static void set_state(struct client *cl, enum row_nbd_state state)
{
	cl->is->state = (uint16_t)state;
	cl->woken = NULL;
	cl->tries = 0;
	if (cl->is->handle)
		client_keep(cl);
}

/* --- steps and timers --- */

/* With an id, a successor gives back a lock that was granted while the process died. The mount's ids are the
 * kernel's, which count up from 0. */
void client_step(struct client *cl, struct vol_req req, void (*then)(struct step *s))
{
	struct env *env = cl->step.n->env;

	req.ino = cl->is->ino;
	req.handle = vol_op_route(req.op) == ROUTE_NAMES ? 0 : cl->is->handle;
	if (req.op == VOL_SETLK)
		req.id = env->random(env) | (uint64_t)1 << 63;
	step_begin(&cl->step, req, then);
}

void client_after(struct client *cl, nsec_t time, void (*woken)(struct client *cl))
{
	struct nbd *n = cl->step.n;

	cl->wake_at = nbd_now(n) + time;
	cl->woken = woken;
	n->due = MIN(n->due, cl->wake_at);
}

bool client_try_again(struct client *cl, void (*woken)(struct client *cl))
{
	struct env *env = cl->step.n->env;
	const nsec_t time = TRY_AGAIN_FIRST << cl->tries;

	if (cl->tries == TRIES_MAX)
		return false;
	cl->tries++;
	client_after(cl, time + (nsec_t)(env->random(env) % (uint64_t)time), woken);
	return true;
}

/* --- connections that wait for it --- */

static bool waits_for(const struct nbd_conn *c, const struct client *cl)
{
	return c->question && c->question->waits && is_for(cl, c->peer.process, c->question->name);
}

/* False: there is none. */
static bool wake_waiting(const struct client *cl)
{
	struct nbd_conn *c;
	bool any = false;

	DL_FOREACH(cl->step.n->conns, c) {
		if (waits_for(c, cl)) {
			conn_wake(c);
			any |= c->phase != CONN_ENDING;
		}
	}
	return any;
}

bool client_has_dying_conn(const struct client *cl)
{
	const struct nbd_conn *c;

	DL_FOREACH(cl->step.n->conns, c)
		if (c->client == cl && conn_is_dying(c))
			return true;
	return false;
}

/* --- closing --- */

static void unnote(const struct client *cl)
{
	const struct nbd *n = cl->step.n;

	if (!cl->export.read_only)
		n->ops->unnote(n->ctx, process_of(cl), cl->is->name);
}

static void on_closed(struct step *s)
{
	struct client *cl = client_of(s);

	ledger_drop(s->n->config.ledger, cl->row);
	ledger_commit(s->n->config.ledger);
	(void)wake_waiting(cl);
	client_free(cl);
}

/* As after close(2), what it has not flushed stays in the write buffer. */
void client_close(struct client *cl)
{
	set_state(cl, ROW_NBD_CLOSING);
	unnote(cl);
	if (cl->is->handle)
		client_step(cl, (struct vol_req){.op = VOL_CLOSE}, on_closed);
	else
		on_closed(&cl->step);
}

static void leave(struct client *cl)
{
	set_state(cl, ROW_NBD_LEAVING);
	unnote(cl);
	writer_leave(cl);
}

static void watch(struct client *cl)
{
	const struct nbd *n = cl->step.n;

	if (n->ops->lives(n->ctx, process_of(cl))) {
		client_after(cl, LOOK_FIRST << cl->tries, watch);
		cl->tries += cl->tries < LOOK_DOUBLINGS;
	} else {
		client_close(cl);
	}
}

void client_attach(struct client *cl, struct nbd_conn *c)
{
	if (cl->conns++ == 0) {
		cl->woken = NULL;
		cl->tries = 0;
	}
	c->n->stats.reconnects += cl->away;
	cl->away = false;
	c->client = cl;
	c->phase = CONN_REQUESTS;
	c->due = NSEC_NEVER;
}

void client_detach(struct nbd_conn *c)
{
	struct client *cl = c->client;

	c->client = NULL;
	(void)wake_waiting(cl);
	if (--cl->conns > 0)
		return;
	cl->away = !c->orderly;
	cl->tries = 0;
	if (c->orderly)
		leave(cl);
	else
		watch(cl);
}

/* --- opening --- */

void client_refuse(struct client *cl, const char *fmt, ...)
{
	char why[WHY_MAX];
	struct nbd_conn *c;
	va_list args;

	va_start(args, fmt);
	vsnprintf(why, sizeof(why), fmt, args);
	va_end(args);
	DL_FOREACH(cl->step.n->conns, c)
		if (waits_for(c, cl))
			question_refuse(c->question, NBD_REP_ERR_POLICY, "%s", why);
	client_close(cl);
}

void client_failed(struct client *cl, int rc)
{
	if (rc == -EPERM || rc == -EROFS)
		client_refuse(cl, "it cannot be written: use distcloud nbd uri --read-only");
	else
		client_refuse(cl, "it cannot be opened: %s", err_text(rc));
}

static void finish_opening(struct client *cl, uint64_t size)
{
	const struct nbd *n = cl->step.n;
	int rc;

	if (!wake_waiting(cl)) {
		client_close(cl);
		return;
	}
	rc = cl->export.read_only ? 0 : n->ops->note(n->ctx, process_of(cl), cl->is->name);
	if (rc < 0) {
		client_refuse(cl, "the writer cannot be noted in nbd_directory: %s", err_text(rc));
		return;
	}
	cl->is->size = size;
	set_state(cl, ROW_NBD_OPEN);
	client_after(cl, LOOK_FIRST, watch); /* in case its connection ends before it is attached */
}

static void on_header(struct step *s)
{
	finish_opening(client_of(s), size_by_header(&s->req, client_of(s)->is->size));
}

/* The target of a migration repairs nothing: the source makes the image clean before it hands it over. */
static void on_size(struct step *s)
{
	struct client *cl = client_of(s);

	cl->is->size = s->req.attr.size;
	if (s->req.rc < 0)
		client_failed(cl, s->req.rc);
	else if (!cl->is->source && size_needs_header(cl->export, cl->is->size))
		client_step(cl, size_header_req(cl->is->ino), on_header);
	else
		finish_opening(cl, size_without_header(cl->export, cl->is->size));
}

void client_locked(struct client *cl)
{
	client_step(cl, (struct vol_req){.op = VOL_GETATTR}, on_size);
}

static void on_opened(struct step *s)
{
	struct client *cl = client_of(s);

	if (s->req.rc < 0) {
		client_failed(cl, s->req.rc);
		return;
	}
	cl->is->handle = s->req.out_handle;
	vol_handle_keep(s->n->v, cl->is->handle);
	client_keep(cl);
	if (cl->export.read_only)
		client_locked(cl);
	else
		writer_lock(cl);
}

bool clients_have_room(const struct question *q)
{
	const struct nbd *n = q->c->n;
	unsigned own = 0, of_export = 0;
	const struct client *cl;

	DL_FOREACH(n->clients, cl) {
		own += cl->is->pid == q->c->peer.process.pid;
		of_export += strcmp(cl->is->name, q->name) == 0;
	}
	return n->stats.clients < NBD_CLIENTS_MAX && own < NBD_PER_PROCESS_MAX && of_export < NBD_PER_IMAGE_MAX;
}

void client_open(const struct question *q)
{
	struct row_nbd_client *is = mem_new(row_bytes(q->name));
	const struct nbd_peer *peer = &q->c->peer;
	struct client *cl;

	is->pid = peer->process.pid;
	is->started = peer->process.started;
	is->uid = peer->who.uid;
	is->ino = q->walk.attr.ino;
	memcpy(is->name, q->name, strlen(q->name));
	cl = client_new(q->c->n, is);
	client_step(cl, (struct vol_req){.op = VOL_OPEN, .flags = cl->export.read_only ? VOL_F_READ_ONLY : 0},
	            on_opened);
}

/* --- a successor --- */

void nbd_inherit(struct nbd *n, bool end)
{
	const struct ledger_rows rows = ledger_inherited(n->config.ledger, ROW_NBD_CLIENT);

	for (size_t i = 0; i < rows.n; i++) {
		struct client *cl = client_new(n, mem_dup(rows.row[i], ledger_row_bytes(rows.row[i])));

		cl->row = rows.row[i];
		cl->away = true;
		if (cl->is->state == ROW_NBD_LEAVING) {
			leave(cl);
		} else if (cl->is->state != ROW_NBD_OPEN) {
			client_close(cl);
		} else if (end) { /* its note stays */
			set_state(cl, ROW_NBD_CLOSING);
			client_step(cl, (struct vol_req){.op = VOL_CLOSE}, on_closed);
		} else {
			if (!cl->export.read_only) /* nbd_directory may have changed */
				(void)n->ops->note(n->ctx, process_of(cl), cl->is->name);
			watch(cl);
		}
	}
}
