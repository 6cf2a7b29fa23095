#include "tests/sim/clients/qemu.h"

#define STEP (200 * 1000)
#define WAITS_FOR (30 * NSEC_SEC)

static void put(struct qemu *q, unsigned bytes, uint64_t n)
{
	uint8_t be[8];

	nbd_put(be, bytes, n);
	stream_add(&q->socket->in, be, bytes);
}

static void kick(struct qemu *q)
{
	if (q->n->alive)
		node_after(q->n);
}

/* --- sending --- */

static void put_option(struct qemu *q, uint32_t code, size_t len)
{
	put(q, 8, NBD_OPTION_MAGIC);
	put(q, 4, code);
	put(q, 4, len);
}

/* `host`: it only announces a migration. */
static void connect_to_server(struct qemu *q, const char *host)
{
	const size_t len = strlen(q->export);

	q->socket = machine_connect(q->n, q->pid, q->only);
	q->socket->stir = q->stir;
	q->socket->ctx = q->ctx;
	q->greeted = q->open = q->refused = false;
	put(q, 4, NBD_FIXED_NEWSTYLE);
	put_option(q, NBD_OPT_STRUCTURED_REPLY, 0);
	put_option(q, host ? NBD_OPT_ANNOUNCE : NBD_OPT_GO, 4 + len + (host ? 8 + strlen(host) : 2));
	put(q, 4, len);
	stream_add(&q->socket->in, q->export, len);
	put(q, host ? 8 : 2, 0);
	if (host)
		stream_add(&q->socket->in, host, strlen(host));
}

static void put_request(struct qemu *q, const struct qemu_op *op, uint64_t cookie)
{
	uint64_t page[PAGE_BYTES / 8];

	put(q, 4, NBD_REQUEST_MAGIC);
	put(q, 2, op->flags);
	put(q, 2, op->command);
	put(q, 8, cookie);
	put(q, 8, (uint64_t)op->page * PAGE_BYTES);
	put(q, 4, (uint64_t)op->pages * PAGE_BYTES);
	if (op->from) {
		stream_add(&q->socket->in, op->from, (size_t)op->pages * PAGE_BYTES);
		return;
	}
	for (unsigned i = 0; i < ARRAY_LEN(page); i++)
		page[i] = op->value;
	for (uint32_t i = 0; op->command == NBD_CMD_WRITE && i < op->pages; i++)
		stream_add(&q->socket->in, page, sizeof(page));
}

void qemu_hang_up(struct qemu *q)
{
	if (q->socket)
		q->socket->client_closed = true;
	q->socket = NULL;
	q->open = false;
	kick(q);
}

/* --- receiving. Each of these returns false if its message is not whole yet --- */

static bool take_option_reply(struct qemu *q, struct cursor *c)
{
	const uint64_t magic = nbd_take(c, 8), option = nbd_take(c, 4), type = nbd_take(c, 4);

	if (!cursor_take(c, nbd_take(c, 4)) || c->bad)
		return false;
	CHECK(magic == NBD_OPTION_REPLY_MAGIC);
	q->refused = type & NBD_REP_ERROR;
	q->open = type == NBD_REP_ACK && option != NBD_OPT_STRUCTURED_REPLY;
	for (unsigned i = 0; i < QEMU_DEPTH; i++) {
		if (q->op[i].busy && q->open)
			put_request(q, &q->op[i], i);
		if (q->op[i].busy && q->refused)
			q->op[i] = (struct qemu_op){.error = NBD_EIO};
	}
	return true;
}

static void take_pages(struct qemu *q, struct qemu_op *op, struct cursor *chunk)
{
	CHECK(nbd_take(chunk, 8) == (uint64_t)op->page * PAGE_BYTES && chunk->left == op->pages * PAGE_BYTES);
	if (op->to) {
		memcpy(op->to, chunk->p, chunk->left);
		return;
	}
	for (uint32_t i = 0; i < op->pages; i++) {
		const uint8_t *p = cursor_take(chunk, PAGE_BYTES);

		memcpy(&op->got[i], p, 8);
		if (memcmp(p, p + 8, PAGE_BYTES - 8) != 0)
			world_fail(&q->n->c->w, "P4: page %u is torn", op->page + i);
	}
}

static bool take_reply(struct qemu *q, struct cursor *c)
{
	const uint64_t magic = nbd_take(c, 4), word = nbd_take(c, 4), cookie = nbd_take(c, 8);
	const size_t len = magic == NBD_CHUNK_MAGIC ? nbd_take(c, 4) : 0;
	struct cursor chunk = {cursor_take(c, len), len, false};
	struct qemu_op *op = &q->op[cookie % QEMU_DEPTH];

	if (c->bad)
		return false;
	CHECK(cookie < QEMU_DEPTH && op->busy && (magic == NBD_SIMPLE_MAGIC || word >> 16 == NBD_CHUNK_DONE));
	op->busy = false;
	op->error = (int)(magic == NBD_SIMPLE_MAGIC           ? word
	                  : (uint16_t)word == NBD_CHUNK_ERROR ? nbd_take(&chunk, 4)
	                                                      : 0);
	if (op->command == NBD_CMD_READ && !op->error)
		take_pages(q, op, &chunk);
	world_mix(&q->n->c->w, cookie << 8 | (uint64_t)op->error);
	world_trace(&q->n->c->w, "process %" PRIu64 " on %u: command %d at page %u ends with %d", q->pid,
	            q->n->id, op->command, op->page, op->error);
	return true;
}

static bool take_message(struct qemu *q)
{
	struct stream *s = &q->socket->out;
	struct cursor c = {s->p + s->at, s->end - s->at, false};
	const bool whole = !q->greeted ? (q->greeted = cursor_take(&c, NBD_GREETING_BYTES))
	                   : q->open   ? take_reply(q, &c)
	                               : take_option_reply(q, &c);

	if (whole)
		s->at = s->end - c.left;
	return whole;
}

static bool is_busy(const struct qemu *q)
{
	for (unsigned i = 0; i < QEMU_DEPTH; i++)
		if (q->op[i].busy)
			return true;
	return false;
}

void qemu_converse(struct qemu *q)
{
	for (bool more = true; more;) {
		more = false;
		while (q->socket && q->socket->out.at < q->socket->out.end && take_message(q))
			more = true;
		if (q->socket && (q->socket->server_closed || q->refused))
			qemu_hang_up(q);
		if (!q->socket && is_busy(q)) {
			connect_to_server(q, NULL);
			more = true;
		}
		if (more)
			kick(q);
	}
}

void qemu_step(struct qemu *q)
{
	world_run(&q->n->c->w, q->n->c->w.now + STEP);
	qemu_converse(q);
}

/* --- what scenarios call --- */

void qemu_launch(struct qemu *q, const char *host)
{
	q->pid = machine_spawn(q->n);
	connect_to_server(q, host);
	kick(q);
}

static bool shake_hands(struct qemu *q, const char *host)
{
	struct world *w = &q->n->c->w;
	const nsec_t until = w->now + WAITS_FOR;

	qemu_launch(q, host);
	while (q->socket && !q->open && !w->failed) {
		if (w->now > until)
			world_fail(w, "process %" PRIu64 " on %u gets no answer to its handshake", q->pid,
			           q->n->id);
		qemu_step(q);
	}
	world_trace(w, "process %" PRIu64 " on %u: handshake %s", q->pid, q->n->id,
	            q->open ? "done" : "failed");
	return q->open;
}

bool qemu_start(struct qemu *q, struct node *n, const char *export, const char *only)
{
	*q = (struct qemu){.n = n, .export = export, .only = only};
	if (shake_hands(q, NULL))
		return true;
	qemu_kill(q);
	return false;
}

bool qemu_announce(struct node *n, const char *export, const char *host)
{
	struct qemu command = {.n = n, .export = export};
	const bool done = shake_hands(&command, host);

	qemu_kill(&command);
	return done;
}

void qemu_kill(struct qemu *q)
{
	memset(q->op, 0, sizeof(q->op));
	qemu_hang_up(q);
	machine_reap(q->n, q->pid);
}

void qemu_quit(struct qemu *q)
{
	if (q->open)
		put_request(q, &(struct qemu_op){.command = NBD_CMD_DISC}, 0);
	qemu_kill(q);
}

void qemu_begin_at(struct qemu *q, unsigned i, struct qemu_op op)
{
	CHECK(op.command != NBD_CMD_READ || op.pages <= QEMU_PAGES_MAX);
	q->op[i] = op;
	q->op[i].busy = true;
	if (q->open)
		put_request(q, &op, i);
	kick(q);
	qemu_converse(q);
}

struct qemu_op *qemu_begin(struct qemu *q, struct qemu_op op)
{
	unsigned i = 0;

	while (q->op[i].busy)
		CHECK(++i < QEMU_DEPTH);
	qemu_begin_at(q, i, op);
	return &q->op[i];
}

int qemu_finish(struct qemu *q, struct qemu_op *op)
{
	const struct world *w = &q->n->c->w;
	const nsec_t until = w->now + WAITS_FOR;

	while (op->busy && w->now < until && !w->failed)
		qemu_step(q);
	return op->busy ? -ETIMEDOUT : op->error;
}

int qemu_do(struct qemu *q, struct qemu_op op)
{
	return qemu_finish(q, qemu_begin(q, op));
}
