#include "tests/sim/world/simlink.h"

#include "common/base/hash.h"
#include "common/base/mem.h"
#include "common/net/outbox.h"
#include "common/net/rx.h"
#include "tests/sim/world/cluster.h"

#define QUEUE_BYTES (64u << 20)
#define IDLE_PING (200 * NSEC_MSEC)
#define FIRST_PING (25 * NSEC_MSEC) /* at the latest: the next tick of common/net */
#define LINK_SITES 4
#define BYTE_TAKES 5 /* ns, to compress it. The world's time stands still meanwhile */

/* One direction of a connection. */
struct stream {
	struct node *from, *to;
	uint64_t number;
	uint32_t life; /* of `to`, when the connection was opened */
	struct outbox out;
	struct rx rx;
	uint64_t arrived;
	bool full;
};

struct simlink {
	struct cluster *c;
	uint64_t rate, streams;
	struct router {
		uint64_t rate; /* 0: that of all links */
		nsec_t free_at;
		uint64_t carried;
	} router[LINK_SITES + 1][LINK_SITES + 1];
	struct stream *stream[NODES_MAX][NODES_MAX];
	struct compressor compressor[NODES_MAX];
};

struct segment {
	struct node_event ev; /* first */
	unsigned from;
	uint64_t stream;
	size_t len;
	uint8_t bytes[];
};

static void stream_drop(struct simlink *l, unsigned from, unsigned to)
{
	struct stream *s = l->stream[from][to];

	if (!s)
		return;
	outbox_fini(&s->out);
	rx_fini(&s->rx);
	mem_free(s);
	l->stream[from][to] = NULL;
}

void simlink_free(struct simlink *l)
{
	for (unsigned i = 0; l && i < NODES_MAX * NODES_MAX; i++)
		stream_drop(l, i / NODES_MAX, i % NODES_MAX);
	for (unsigned i = 0; l && i < NODES_MAX; i++)
		compressor_fini(&l->compressor[i]);
	mem_free(l);
}

bool simlink_between(const struct simlink *l, const struct node *a, const struct node *b)
{
	return l && a && b && a->site != b->site;
}

static struct stream *stream_get(struct simlink *l, struct node *from, struct node *to)
{
	struct stream *s = l->stream[from->index][to->index];

	if (s)
		return s;
	s = l->stream[from->index][to->index] = mem_new(sizeof(*s));
	*s = (struct stream){.from = from, .to = to, .number = ++l->streams,
	                     .life = l->c->net.pair[from->index][to->index].life};
	outbox_init(&s->out, from->id, &from->env.levels, &l->compressor[from->index]);
	s->out.dst = to->id;
	rx_init(&s->rx);
	rx_set_limits(&s->rx, WIRE_BODY_BYTES_MAX, WIRE_PAYLOAD_BYTES_MAX);
	return s;
}

static void arrive(struct node *n, struct node_event *ev);

/* What the outbox has let out joins the router's queue. */
static void transmit(struct simlink *l, struct stream *s)
{
	struct router *r = &l->router[s->from->site][s->to->site];
	struct tx *tx = &s->out.tx;
	struct segment *g;

	if (tx->bytes == 0)
		return;
	g = mem_new(sizeof(*g) + tx->bytes);
	g->from = s->from->index;
	g->stream = s->number;
	g->ev.run = arrive;
	while (tx->bytes > 0) {
		const struct tx_piece *piece = tx_piece(tx, 0);

		memcpy(g->bytes + g->len, piece->p, piece->len);
		g->len += piece->len;
		tx_consume(tx, piece->len);
	}
	world_mix(&l->c->w, hash64(g->bytes, g->len));
	r->free_at = MAX(r->free_at, l->c->w.now) + (nsec_t)(g->len * NSEC_SEC / (r->rate ? r->rate : l->rate));
	r->carried += g->len;
	node_event_at(s->to, r->free_at + l->c->net.latency[s->from->site][s->to->site], &g->ev);
	g->ev.life = s->life;
}

static void take(struct simlink *l, struct stream *s, struct msg *m)
{
	struct stream *back = stream_get(l, s->to, s->from);

	if (m->type == MSG_TYPE_ping) {
		outbox_answer(&back->out, m, node_clock(s->to), false);
	} else if (m->type == MSG_TYPE_pong) {
		outbox_answered(&back->out, m, node_clock(s->to), s->to->env.wall(&s->to->env), 0, 0);
	} else if (m->level <= s->to->env.levels.known) {
		simnet_arrived(&l->c->net, s->from, s->to, m);
	}
	transmit(l, back);
	if (back->full && outbox_unsent(&back->out) <= QUEUE_BYTES / 2) {
		back->full = false;
		node_peer(s->to, s->from->id, true);
	}
}

static void arrive(struct node *n, struct node_event *ev)
{
	const struct segment *g = (struct segment *)ev;
	struct simlink *l = n->c->net.links;
	struct stream *s = l->stream[g->from][n->index];
	struct msg m;
	int rc;

	if (!s || s->number != g->stream)
		return;
	s->arrived += g->len;
	for (size_t at = 0, len; at < g->len; at += len) {
		uint8_t *p;

		rx_space(&s->rx, &p, &len);
		len = MIN(len, g->len - at);
		memcpy(p, g->bytes + at, len);
		rx_filled(&s->rx, len);
		while ((rc = rx_next(&s->rx, &m)) == 1)
			take(l, s, &m);
		CHECK(rc == 0);
	}
}

struct pings {
	struct event e; /* first */
	struct simlink *l;
	struct node *a, *b; /* of a new connection */
};

static void ping(struct simlink *l, struct node *from, struct node *to)
{
	if (!from->alive || !simlink_between(l, from, to) || !l->c->net.pair[from->index][to->index].up)
		return;
	outbox_ping(&stream_get(l, from, to)->out, node_clock(from));
	transmit(l, stream_get(l, from, to));
}

static void ping_all(struct event *e)
{
	struct simlink *l = ((struct pings *)e)->l;
	struct cluster *c = l->c;

	for (unsigned i = 0; i < c->nodes * c->nodes; i++)
		ping(l, &c->node[i / c->nodes], &c->node[i % c->nodes]);
	world_at(&c->w, c->w.now + IDLE_PING, e);
}

static void drop_pings(struct event *e)
{
	mem_free(e);
}

static void ping_first(struct event *e)
{
	struct pings *p = (struct pings *)e;

	ping(p->l, p->a, p->b);
	ping(p->l, p->b, p->a);
	mem_free(p);
}

void simlink_connected(struct simlink *l, struct node *a, struct node *b)
{
	struct pings *first = mem_new(sizeof(*first));

	stream_drop(l, a->index, b->index);
	stream_drop(l, b->index, a->index);
	*first = (struct pings){{.fire = ping_first, .drop = drop_pings}, l, a, b};
	world_at(&l->c->w, l->c->w.now + FIRST_PING, &first->e);
}

void simlink_process_ended(struct simlink *l, const struct node *n)
{
	for (unsigned i = 0; l && i < l->c->nodes; i++) {
		stream_drop(l, n->index, i);
		stream_drop(l, i, n->index);
	}
}

static nsec_t stopwatch(const struct compressor *z)
{
	return (nsec_t)z->tried * BYTE_TAKES;
}

void simlink_start(struct cluster *c, uint64_t rate)
{
	struct pings *pings = mem_new(sizeof(*pings));

	CHECK(!c->net.links && c->shape.sites <= LINK_SITES);
	c->net.links = mem_new(sizeof(struct simlink));
	c->net.links->c = c;
	c->net.links->rate = rate;
	for (const struct node *n = c->node; n < c->node + c->nodes; n++)
		c->net.links->compressor[n->index] =
		        (struct compressor){.on = &n->env.compress, .site = n->site, .stopwatch = stopwatch};
	*pings = (struct pings){.e = {.fire = ping_all, .drop = drop_pings}, .l = c->net.links};
	ping_all(&pings->e);
}

void simlink_set_rate(struct simlink *l, unsigned from_site, unsigned to_site, uint64_t rate)
{
	l->router[from_site][to_site].rate = rate;
}

int simlink_send(struct simlink *l, struct node *from, struct node *to, const struct msg *m)
{
	struct stream *s = stream_get(l, from, to);
	int rc = outbox_send(&s->out, m, QUEUE_BYTES, node_clock(from));

	s->full |= rc < 0;
	transmit(l, s);
	return rc;
}

void simlink_expedite(struct simlink *l, struct node *from, file_id_t file)
{
	for (unsigned i = 0; l && i < l->c->nodes; i++) {
		struct stream *s = l->stream[from->index][i];

		if (!s)
			continue;
		outbox_hurry(&s->out, file, node_clock(from));
		transmit(l, s);
	}
}

static const struct stream *stream_find(const struct simlink *l, const struct node *from, const struct node *to)
{
	return simlink_between(l, from, to) ? l->stream[from->index][to->index] : NULL;
}

uint64_t simlink_position(struct simlink *l, const struct node *from, const struct node *to)
{
	const struct stream *s = stream_find(l, from, to);

	return s ? s->out.tx.added : 0;
}

bool simlink_on_its_way(struct simlink *l, const struct node *from, const struct node *to, file_id_t file,
                        uint64_t position)
{
	const struct stream *s = stream_find(l, from, to);

	return s && position <= s->out.tx.added &&
	       (outbox_waits_since(&s->out, file) <= position || s->arrived < position);
}

uint64_t simlink_carried(const struct simlink *l, unsigned from_site, unsigned to_site)
{
	return l->router[from_site][to_site].carried;
}

const struct compressor *simlink_compressor(const struct simlink *l, const struct node *n)
{
	return &l->compressor[n->index];
}
