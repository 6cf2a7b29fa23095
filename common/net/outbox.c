/* A payload that goes in parts has a lane until its last part is out. Its own frame follows that part at once,
 * without the payload (msg.h, `part`). Parts of other lanes and whole frames may come in between.
 * A small payload that is compressed is a single part. */
#include "common/net/outbox.h"

#include "common/base/mem.h"

#define SMALL_BYTES (36u << 10) /* 32 KiB of data with its head */
#define OVERTAKEN_MAX 4 /* with so many waited flows in the queue, small messages take their turn, too */
#define NO_LANE WIRE_LANES
#define PIECE_CHUNKS 3 /* a guest's data then makes a part of about one chunk */
#define MISSES_MAX 5u

/* Flows. A file's id alone is that of the requests that change it. Answers with data need no order: those for
 * background work have a flow of their own, so that a program's read does not wait for them. */
#define FLOW_READS ((uint64_t)1 << 63)
#define FLOW_BACKGROUND ((uint64_t)1 << 62)
#define FLOW_OTHER FLOW_READS
#define FLOW_NONE UINT64_MAX

struct parcel {
	struct fair_item item; /* first */
	uint64_t id, since;
	server_id_t dst;
	enum msg_type type;
	unsigned lane;
	struct slice payload;
	uint32_t payload_sent;
	uint32_t plain_until; /* of the payload: not worth another try */
	unsigned misses;      /* pieces in a row that did not shrink */
	size_t head_bytes;
	uint8_t head[];
};

static uint64_t flow_of(const struct msg *m)
{
	file_id_t changed = msg_changed_file(m);

	if (changed)
		return changed;
	if (m->payload.len == 0)
		return FLOW_NONE;
	if (m->type == MSG_TYPE_read_reply)
		return m->read_reply.file | FLOW_READS | (m->priority == PRIORITY_WAITED ? 0 : FLOW_BACKGROUND);
	return FLOW_OTHER | (m->priority == PRIORITY_BACKGROUND ? FLOW_BACKGROUND : 0);
}

void outbox_init(struct outbox *o, server_id_t src, const struct levels *levels, struct compressor *z)
{
	*o = (struct outbox){.src = src, .levels = levels, .compressor = z};
	tx_init(&o->tx);
	window_init(&o->window);
}

static void parcel_free(struct parcel *p)
{
	iobuf_put(p->payload.buf);
	mem_free(p);
}

void outbox_fini(struct outbox *o)
{
	struct fair_item *item;

	while ((item = fair_next(&o->queue))) {
		fair_remove(&o->queue, item);
		parcel_free((struct parcel *)item);
	}
	tx_fini(&o->tx);
}

/* --- out of the queue --- */

static struct msg own_frame(const struct outbox *o, enum msg_type type)
{
	return (struct msg){.type = type, .src = o->src, .dst = o->dst, .knows = o->levels->known,
	                    .level = o->levels->cluster};
}

void outbox_ping(struct outbox *o, nsec_t now)
{
	struct msg m = own_frame(o, MSG_TYPE_ping);

	m.id = (uint64_t)window_mark(&o->window, now);
	tx_add(&o->tx, &m);
}

/* `bytes` of the parcel have left, as `on_link` bytes. */
static void served(struct outbox *o, struct parcel *p, uint64_t bytes, uint64_t on_link)
{
	window_sent(&o->window, on_link, fair_weight(&o->queue));
	fair_served(&o->queue, &p->item, bytes);
	if (!p->item.flow)
		parcel_free(p);
}

static void send_whole(struct outbox *o, struct parcel *p)
{
	tx_add_bytes(&o->tx, p->head, p->head_bytes);
	tx_add_slice(&o->tx, p->payload);
	served(o, p, p->item.left, p->item.left);
}

static struct msg_part next_part(const struct parcel *p, unsigned lane, uint32_t bytes)
{
	return (struct msg_part){.lane = (uint8_t)lane, .type = (uint8_t)p->type, .total = p->payload.len,
	                         .bytes = bytes};
}

static void add_part_head(struct outbox *o, const struct msg_part *part)
{
	struct msg m = own_frame(o, MSG_TYPE_part);

	m.part = *part;
	tx_add(&o->tx, &m);
}

static void part_sent(struct outbox *o, struct parcel *p, uint32_t bytes, uint64_t on_link)
{
	p->payload_sent += bytes;
	if (p->payload_sent < p->payload.len) {
		served(o, p, bytes, on_link);
		return;
	}
	tx_add_bytes(&o->tx, p->head, p->head_bytes);
	o->lane[p->lane] = NULL;
	o->lane_bytes -= p->payload.len;
	served(o, p, p->item.left, on_link + p->head_bytes);
}

static void send_part(struct outbox *o, struct parcel *p, uint32_t bytes)
{
	const struct msg_part part = next_part(p, p->lane, bytes);

	add_part_head(o, &part);
	tx_add_slice(&o->tx, (struct slice){p->payload.buf, p->payload.off + p->payload_sent, bytes});
	part_sent(o, p, bytes, bytes);
}

/* For a payload of so many bytes; NO_LANE if there is none. */
static unsigned free_lane(const struct outbox *o, uint32_t bytes)
{
	unsigned i = 0;

	while (i < WIRE_LANES && o->lane[i])
		i++;
	return o->lane_bytes + bytes <= WIRE_LANE_BYTES_MAX ? i : NO_LANE;
}

/* Gives the parcel a lane and returns it. If there is none, returns the parcel that frees one soonest. */
static struct parcel *take_lane(struct outbox *o, struct parcel *p)
{
	struct parcel *soonest = NULL;

	p->lane = free_lane(o, p->payload.len);
	if (p->lane != NO_LANE) {
		o->lane[p->lane] = p;
		o->lane_bytes += p->payload.len;
		return p;
	}
	for (unsigned i = 0; i < WIRE_LANES; i++)
		if (o->lane[i] && (!soonest || o->lane[i]->item.left < soonest->item.left))
			soonest = o->lane[i];
	CHECK(soonest);
	return soonest;
}

/* --- compressed --- */

/* Only payloads that are data of one file: the catalog has names and attributes of many. */
static bool compresses(const struct outbox *o, enum msg_type type)
{
	return compressor_covers(o->compressor, o->peer_site) && o->levels->cluster >= LEVEL_COMPRESSION &&
	       (type == MSG_TYPE_write || type == MSG_TYPE_install || type == MSG_TYPE_read_reply ||
	        type == MSG_TYPE_peer_attr_reply);
}

static bool is_ready(struct outbox *o, enum msg_type type, nsec_t now)
{
	const uint64_t rate = o->window.bytes * NSEC_SEC / (uint64_t)MAX(o->window.rtt, 1);

	return compresses(o, type) && compressor_ready(o->compressor, rate, now);
}

static void count_plain(struct outbox *o, enum msg_type type, uint32_t bytes, bool declined, nsec_t now)
{
	const struct compressor_stats sent = {bytes, bytes, declined ? bytes : 0};

	if (compresses(o, type))
		compressor_sent(o->compressor, &sent, now);
}

/* False: the part's bytes do not shrink, and nothing was added. */
static bool add_compressed(struct outbox *o, struct msg_part *part, const uint8_t *bytes, nsec_t now)
{
	const struct span small = compressor_run(o->compressor, (struct span){bytes, part->bytes}, now);

	if (small.len == 0)
		return false;
	part->compressed = small.len;
	add_part_head(o, part);
	tx_add_bytes(&o->tx, small.p, small.len);
	compressor_sent(o->compressor, &(struct compressor_stats){part->bytes, small.len, 0}, now);
	return true;
}

/* False: nothing was sent. With each piece in a row that does not shrink, twice as much is left untried. */
static bool send_compressed(struct outbox *o, struct parcel *p, uint32_t chunk, nsec_t now)
{
	const uint32_t left = p->payload.len - p->payload_sent;
	const uint32_t piece = PIECE_CHUNKS * chunk;
	const uint32_t bytes = MIN(left < piece + chunk ? left : piece, PIECE_BYTES_MAX);
	struct msg_part part = next_part(p, p->lane == NO_LANE ? free_lane(o, left) : p->lane, bytes);
	const uint64_t before = o->tx.added;

	if (part.lane == NO_LANE)
		return false;
	if (!add_compressed(o, &part, slice_data(p->payload) + p->payload_sent, now)) {
		p->plain_until = p->payload_sent + (bytes << p->misses);
		p->misses = MIN(p->misses + 1, MISSES_MAX);
		return false;
	}
	p->misses = 0;
	if (p->lane == NO_LANE)
		CHECK(take_lane(o, p) == p);
	part_sent(o, p, bytes, o->tx.added - before);
	return true;
}

/* --- whose turn it is --- */

static void send_some(struct outbox *o, struct parcel *p, uint32_t chunk, nsec_t now)
{
	bool declined = false;
	uint32_t left, bytes;

	if (p->lane == NO_LANE && p->payload.len > 2 * chunk)
		p = take_lane(o, p);
	left = p->payload.len - p->payload_sent;
	if (left > 0 && p->payload_sent >= p->plain_until) {
		declined = !is_ready(o, p->type, now);
		if (!declined && send_compressed(o, p, chunk, now))
			return;
	}
	bytes = p->lane == NO_LANE || left < 2 * chunk ? left : chunk;
	count_plain(o, p->type, bytes, declined, now);
	if (p->lane == NO_LANE)
		send_whole(o, p);
	else
		send_part(o, p, bytes);
}

static bool is_urgent(enum priority priority, uint64_t bytes)
{
	return priority == PRIORITY_WAITED && bytes <= SMALL_BYTES;
}

static void pump(struct outbox *o, nsec_t now)
{
	for (;;) {
		struct parcel *p = (struct parcel *)fair_next(&o->queue);
		bool alone = p && p->payload_sent == 0 && !p->item.next;

		if (window_wants_mark(&o->window, p != NULL))
			outbox_ping(o, now);
		if (!p || !window_admits(&o->window, alone && is_urgent(p->item.priority, p->item.left)))
			return;
		send_some(o, p, window_chunk(&o->window), now);
	}
}

void outbox_empty(struct outbox *o)
{
	o->peer_site = 0; /* there is no time to compress it all */
	while (!fair_empty(&o->queue))
		send_some(o, (struct parcel *)fair_next(&o->queue), WIRE_PAYLOAD_BYTES_MAX, 0);
}

/* --- into the queue --- */

/* True if this is a repetition, or the answer to one, and the first has not even left. */
static bool waits_already(const struct fair_item *first, const struct msg *m)
{
	if (m->type == MSG_TYPE_write || m->payload.len <= SMALL_BYTES)
		return false;
	for (const struct fair_item *item = first; item; item = item->next) {
		const struct parcel *p = (const struct parcel *)item;

		if (m->id != 0 && p->id == m->id && p->type == m->type && p->dst == m->dst)
			return true;
	}
	return false;
}

static void enqueue(struct outbox *o, const struct msg *m, uint64_t flow, size_t head_bytes)
{
	struct parcel *p = mem_new(sizeof(*p) + head_bytes);

	*p = (struct parcel){.id = m->id, .since = o->tx.added, .dst = m->dst, .type = m->type, .lane = NO_LANE,
	                     .head_bytes = head_bytes};
	if (m->payload.len > 0)
		p->payload = (struct slice){iobuf_get(m->payload.buf), m->payload.off, m->payload.len};
	msg_encode(m, p->head);
	fair_add(&o->queue, &p->item, flow, m->priority, head_bytes + m->payload.len);
}

/* True if a message whose flow has nothing queued need not be queued either. */
static bool passes(struct outbox *o, const struct msg *m, uint64_t bytes)
{
	if (m->payload.len > PIECE_BYTES_MAX && compresses(o, m->type))
		return false;
	if (is_urgent(m->priority, bytes))
		return o->queue.flows_at[PRIORITY_WAITED] < OVERTAKEN_MAX && window_admits(&o->window, true);
	return fair_empty(&o->queue) && m->payload.len <= 2 * window_chunk(&o->window) &&
	       window_admits(&o->window, false);
}

static void pass(struct outbox *o, const struct msg *m, nsec_t now)
{
	const uint64_t before = o->tx.added;
	const uint32_t len = m->payload.len;
	struct msg_part part = {.lane = (uint8_t)free_lane(o, len), .type = (uint8_t)m->type, .total = len,
	                        .bytes = len};
	const bool tries = len > 0 && part.lane != NO_LANE && is_ready(o, m->type, now);

	if (tries && add_compressed(o, &part, slice_data(m->payload), now)) {
		tx_add_head(&o->tx, m);
	} else {
		tx_add(&o->tx, m);
		count_plain(o, m->type, len, !tries, now);
	}
	window_sent(&o->window, o->tx.added - before, fair_weight(&o->queue));
}

int outbox_send(struct outbox *o, const struct msg *m, uint64_t limit, nsec_t now)
{
	const size_t head_bytes = msg_head_bytes(m);
	const uint64_t flow = o->levels->cluster < LEVEL_PARTS ? FLOW_NONE : flow_of(m);
	const uint64_t bytes = head_bytes + m->payload.len;
	const struct fair_item *first = fair_first(&o->queue, flow);

	if (o->tx.bytes > 0 && o->tx.bytes + bytes > limit)
		return -EAGAIN;
	if (flow == FLOW_NONE) {
		tx_add(&o->tx, m);
		return 0;
	}
	if (!first && passes(o, m, bytes)) {
		pass(o, m, now);
	} else if (!fair_empty(&o->queue) && outbox_unsent(o) + bytes > (first ? limit : 2 * limit)) {
		return -EAGAIN;
	} else if (!waits_already(first, m)) {
		enqueue(o, m, flow, head_bytes);
	}
	pump(o, now);
	return 0;
}

void outbox_hurry(struct outbox *o, file_id_t file, nsec_t now)
{
	fair_hurry(&o->queue, file);
	pump(o, now);
}

void outbox_answer(struct outbox *o, const struct msg *ping, nsec_t now, bool calm)
{
	struct msg m = own_frame(o, MSG_TYPE_pong);

	m.level = (uint8_t)MIN(ping->level, o->levels->known);
	m.id = ping->id;
	m.pong.arrived = (uint64_t)now;
	m.pong.calm = calm;
	m.pong.site = o->compressor ? o->compressor->site : 0;
	tx_add(&o->tx, &m);
}

void outbox_answered(struct outbox *o, const struct msg *pong, nsec_t now, uint64_t wall, uint64_t resent,
                     nsec_t rtt)
{
	const struct window_answer answer = {(nsec_t)pong->id, pong->pong.arrived, now, wall, resent, rtt};

	if (pong->pong.site)
		o->peer_site = pong->pong.site;
	window_answered(&o->window, &answer);
	pump(o, now);
}

void outbox_hold(struct outbox *o, uint64_t bytes, nsec_t now)
{
	window_hold(&o->window, bytes);
	pump(o, now);
}

void outbox_link_empty(struct outbox *o)
{
	window_link_empty(&o->window);
}

uint64_t outbox_unsent(const struct outbox *o)
{
	return o->tx.bytes + o->queue.bytes;
}

uint64_t outbox_waits_since(const struct outbox *o, file_id_t file)
{
	const struct parcel *p = (const struct parcel *)fair_first(&o->queue, file);

	return p ? p->since : UINT64_MAX;
}
