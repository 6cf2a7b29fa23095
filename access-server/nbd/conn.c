/* A connection: its input, its queue of replies, what it may hold (P8), and its end.
 *
 * Input is taken only while the connection may hold more, so a client that reads no replies, or whose writes
 * wait for the buffer, is not read either. A connection outlives its socket until the volume has answered all
 * that it has begun.
 *
 * All connections share a part of the server's buffers. When that is used up, each process has one piece at a
 * time, and connections that sit on replies or on half a write are closed. */
#include "access-server/nbd/state.h"

#define HELD_MAX 128
#define ALL_SHARE 4u /* of the budget of buffers, for all connections, */
#define OWN_SHARE 4u /* ... and of that, for one */
#define CROWDED_AGAIN (5 * NSEC_MSEC)
#define STUCK_FOR (5 * NSEC_SEC)
#define KEPT_FOR_CLIENTS 128 /* connections, so that they can reconnect */

static_assert(INPUT_BYTES >= NBD_OPTION_BYTES + NBD_OPTION_MAX, "any message fits");

struct reply {
	struct reply *prev, *next;
	struct slice data;
	uint32_t head_len, zeros;
	uint8_t head[];
};

static uint8_t zeros[PIECE_MAX];

void conn_wake(struct nbd_conn *c)
{
	if (!c->woken_prev)
		DL_APPEND2(c->n->woken, c, woken_prev, woken_next);
}

static void unwake(struct nbd_conn *c)
{
	if (c->woken_prev)
		DL_DELETE2(c->n->woken, c, woken_prev, woken_next);
	c->woken_prev = NULL;
}

void conn_set_due(struct nbd_conn *c, nsec_t due)
{
	c->due = due;
	c->n->due = MIN(c->n->due, due);
}

/* --- what it holds --- */

static bool is_crowded(const struct nbd *n)
{
	return n->load >= iobuf_budget() / ALL_SHARE;
}

static bool process_holds_data(const struct nbd_conn *c)
{
	const struct nbd_conn *other;

	DL_FOREACH(c->n->conns, other)
		if (other->load > 0 && other->peer.process.pid == c->peer.process.pid)
			return true;
	return false;
}

bool conn_may_hold_more(struct nbd_conn *c)
{
	struct nbd *n = c->n;

	if (c->held >= HELD_MAX || c->load >= iobuf_budget() / ALL_SHARE / OWN_SHARE)
		return false;
	if (!is_crowded(n))
		return true;
	if (!n->sweep_at)
		n->sweep_at = nbd_now(n);
	n->due = MIN(n->due, n->sweep_at);
	if (!c->client || !process_holds_data(c))
		return c->held == 0 || c->client;
	if (c->held == 0) /* nothing of its own will wake it */
		conn_set_due(c, nbd_now(n) + CROWDED_AGAIN);
	return false;
}

void conns_sweep(struct nbd *n)
{
	struct nbd_conn *c;

	n->sweep_at = is_crowded(n) ? nbd_now(n) + STUCK_FOR : 0;
	DL_FOREACH(n->conns, c) {
		if (c->stuck && n->sweep_at && !c->mute)
			conn_malformed(c, "it takes no replies or sends no data, and others need the memory");
		c->stuck = n->sweep_at && (c->replies || c->filling);
	}
}

void conn_charge(struct nbd_conn *c, uint32_t bytes)
{
	c->held++;
	c->load += bytes;
	c->n->load += bytes;
}

void conn_discharge(struct nbd_conn *c, uint32_t bytes)
{
	c->held--;
	c->load -= bytes;
	c->n->load -= bytes;
	conn_wake(c);
}

/* --- output --- */

static uint32_t reply_bytes(const struct reply *r)
{
	return r->head_len + r->data.len + r->zeros;
}

void conn_reply(struct nbd_conn *c, struct span head, struct slice data, uint32_t zero_bytes)
{
	struct reply *r;

	CHECK(zero_bytes <= sizeof(zeros));
	conn_wake(c);
	if (c->mute) {
		iobuf_put(data.buf);
		return;
	}
	r = mem_new(sizeof(*r) + head.len);
	r->data = data;
	r->head_len = head.len;
	r->zeros = zero_bytes;
	memcpy(r->head, head.p, head.len);
	DL_APPEND(c->replies, r);
	conn_charge(c, reply_bytes(r));
}

static void drop_reply(struct nbd_conn *c)
{
	struct reply *r = c->replies;

	c->stuck = false;
	DL_DELETE(c->replies, r);
	conn_discharge(c, reply_bytes(r));
	iobuf_put(r->data.buf);
	mem_free(r);
}

unsigned nbd_conn_output(const struct nbd_conn *c, struct span *out, unsigned max)
{
	size_t skip = c->sent;
	unsigned n = 0;

	for (const struct reply *r = c->replies; r && n + 3 <= max; r = r->next) {
		const struct span parts[] = {
			{r->head, r->head_len}, {slice_data(r->data), r->data.len}, {zeros, r->zeros}};

		for (const struct span *part = parts; part < parts + ARRAY_LEN(parts); part++) {
			if (skip < part->len)
				out[n++] = (struct span){part->p + skip, part->len - (uint32_t)skip};
			skip -= MIN(skip, (size_t)part->len);
		}
	}
	return n;
}

void nbd_conn_sent(struct nbd_conn *c, size_t bytes)
{
	c->sent += bytes;
	while (c->replies && c->sent >= reply_bytes(c->replies)) {
		c->sent -= reply_bytes(c->replies);
		drop_reply(c);
	}
}

void nbd_conn_mute(struct nbd_conn *c)
{
	if (!c->mute)
		conn_wake(c);
	c->mute = true;
	c->sent = 0;
	while (c->replies)
		drop_reply(c);
}

/* --- input --- */

struct span conn_input(const struct nbd_conn *c)
{
	return (struct span){c->in + c->in_at, c->in_end - c->in_at};
}

static uint32_t unfilled(const struct nbd_conn *c)
{
	return c->filling ? c->filling->bytes - c->filled : 0;
}

void conn_break(struct nbd_conn *c)
{
	c->phase = CONN_ENDING;
	request_abandon(c);
	nbd_conn_mute(c);
	conn_wake(c);
}

void conn_malformed(struct nbd_conn *c, const char *why)
{
	c->n->stats.malformed++;
	nbd_log(c->n, "nbd.malformed", "a connection of process %" PRIu64 " is closed: %s", c->peer.process.pid,
	        why);
	conn_break(c);
}

/* False: the input has no whole message. */
static bool take_message(struct nbd_conn *c)
{
	const enum conn_phase phase = c->phase;
	struct nbd_request request;
	struct nbd_option option;
	const char *why = "";
	uint32_t flags = 0;
	const int len = phase == CONN_FLAGS     ? nbd_parse_flags(conn_input(c), &flags, &why)
	                : phase == CONN_OPTIONS ? nbd_parse_option(conn_input(c), &option, &why)
	                                        : nbd_parse_request(conn_input(c), &request, &why);

	if (len < 0)
		conn_malformed(c, why);
	if (len <= 0)
		return false;
	c->in_at += (uint32_t)len;
	if (phase == CONN_REQUESTS) {
		request_begin(c, &request);
	} else if (phase == CONN_OPTIONS) {
		option_begin(c, &option);
	} else {
		c->no_zeroes = flags & NBD_NO_ZEROES;
		c->phase = CONN_OPTIONS;
	}
	return true;
}

/* All that a client has sent before its stream ended is carried out: the last request may be its goodbye. */
static void take_input(struct nbd_conn *c)
{
	bool starves = false;

	while (c->phase != CONN_ENDING && !c->question) {
		if (c->cutting && request_go_on(c))
			continue;
		if (c->cutting) {
			starves = c->cutting->is.command == NBD_CMD_WRITE && conn_input(c).len == 0;
			break;
		}
		if (conn_input(c).len > 0 && !conn_may_hold_more(c))
			break;
		starves = !take_message(c);
		if (starves)
			break;
	}
	if (c->at_end && c->phase != CONN_ENDING && (starves || c->question))
		conn_break(c);
}

unsigned nbd_conn_room(struct nbd_conn *c, struct nbd_room room[2])
{
	unsigned n = 0;

	if (c->at_end || c->phase == CONN_ENDING)
		return 0;
	if (c->in_at > 0 && conn_input(c).len <= INPUT_BYTES / 2) {
		memmove(c->in, c->in + c->in_at, conn_input(c).len);
		c->in_end -= c->in_at;
		c->in_at = 0;
	}
	if (c->filling) /* it has taken all that there was */
		room[n++] = (struct nbd_room){c->filling->req.data.buf->data + c->filled, unfilled(c)};
	if (c->in_end < INPUT_BYTES)
		room[n++] = (struct nbd_room){c->in + c->in_end, INPUT_BYTES - c->in_end};
	return n;
}

void nbd_conn_received(struct nbd_conn *c, size_t bytes)
{
	const uint32_t data = (uint32_t)MIN(bytes, (size_t)unfilled(c));

	c->at_end = bytes == 0;
	c->filled += data;
	c->in_end += (uint32_t)bytes - data;
	take_input(c);
	conn_wake(c);
}

/* --- life --- */

static bool is_one_too_many(const struct nbd *n, const struct nbd_peer *peer)
{
	unsigned own = 0, of_socket = 0, room = NBD_CONNECTIONS_MAX - KEPT_FOR_CLIENTS;
	const struct nbd_conn *c;
	const struct client *cl;

	DL_FOREACH(n->conns, c) {
		own += c->peer.process.pid == peer->process.pid;
		of_socket += peer->confined && c->peer.confined == peer->confined;
	}
	DL_FOREACH(n->clients, cl)
		if (cl->is->pid == peer->process.pid && cl->conns == 0)
			room = NBD_CONNECTIONS_MAX;
	return n->stats.connections >= room || own >= NBD_PER_PROCESS_MAX || of_socket >= NBD_PER_IMAGE_MAX;
}

struct nbd_conn *nbd_accept(struct nbd *n, const struct nbd_peer *peer, void *socket)
{
	uint8_t greeting[NBD_GREETING_BYTES];
	struct nbd_conn *c;

	if (is_one_too_many(n, peer)) {
		n->stats.refused++;
		nbd_log(n, "nbd.refused", "process %" PRIu64 ": it, its socket or this server has too many "
		        "connections: see reference/nbd.md", peer->process.pid);
		return NULL;
	}
	c = mem_new(sizeof(*c));
	c->n = n;
	c->socket = socket;
	c->peer = *peer;
	c->peer.who.groups =
		peer->who.groups_n ? mem_dup(peer->who.groups, peer->who.groups_n * sizeof(uint32_t)) : NULL;
	DL_APPEND(n->conns, c);
	n->stats.connections++;
	conn_set_due(c, nbd_now(n) + HANDSHAKE_WITHIN);
	nbd_put(nbd_put(nbd_put(greeting, 8, NBD_MAGIC), 8, NBD_OPTION_MAGIC), 2,
	        NBD_FIXED_NEWSTYLE | NBD_NO_ZEROES);
	conn_reply(c, (struct span){greeting, sizeof(greeting)}, (struct slice){0}, 0);
	return c;
}

bool conn_is_dying(const struct nbd_conn *c)
{
	return c->phase == CONN_ENDING || c->at_end || c->n->ops->hung_up(c->n->ctx, c->socket);
}

void conn_free(struct nbd_conn *c)
{
	conn_break(c);
	while (c->pieces) {
		iobuf_put(c->pieces->req.out.buf);
		piece_end(c->pieces, -EIO);
	}
	if (c->question)
		question_free(c->question);
	unwake(c);
	DL_DELETE(c->n->conns, c);
	c->n->stats.connections--;
	mem_free((void *)c->peer.who.groups);
	mem_free(c);
}

static void on_due(struct nbd_conn *c)
{
	c->due = NSEC_NEVER;
	if (!c->client && !c->question)
		conn_malformed(c, "it has opened no export in 30 s");
}

static void end_if_done(struct nbd_conn *c)
{
	struct nbd *n = c->n;

	if (c->socket && (c->mute || c->held == 0)) {
		n->ops->closed(n->ctx, c->socket);
		c->socket = NULL;
		nbd_conn_mute(c);
		if (c->question)
			step_interrupt(&c->question->walk.step);
	}
	if (c->held > 0 || (c->question && c->question->walk.step.then))
		return;
	if (c->client)
		client_detach(c);
	conn_free(c);
}

void conn_turn(struct nbd_conn *c)
{
	if (c->due != NSEC_NEVER && c->due <= nbd_now(c->n))
		on_due(c);
	if (c->question && c->question->waits && c->phase != CONN_ENDING)
		question_go_on(c->question);
	take_input(c);
	unwake(c);
	if (c->socket)
		c->n->ops->changed(c->n->ctx, c->socket);
	if (c->phase == CONN_ENDING)
		end_if_done(c);
}
