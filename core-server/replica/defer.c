/* A request whose records of the index are not in memory is deferred while other threads prefetch them, and the
 * loop serves others meanwhile.
 *
 * Nothing about it is judged before the wait: session, seal and version count as they are afterwards. To the
 * protocol the wait is therefore a delay in the network. As there, the requests that change a file keep their
 * order (msg_changed_file()), so one that needs no fetch waits behind an earlier one that does. A read also
 * waits behind a change of its block, whose version it may ask for.
 *
 * P8: past the bounds, a request is served at once, after those before it in its file's order. The loop then
 * waits for the disk itself, and reads no further requests meanwhile. */
#include "core-server/replica/internal.h"

#define DEFERRED_MAX 4096u
#define DEFERRED_BYTES_MAX (32u << 20) /* of their fields; payloads count in the budget of buffers */

struct deferred {
	struct replica *r;
	struct deferred_queue *queue; /* NULL: it has no order to keep */
	struct kv_fetch fetch;
	unsigned round; /* of request_fetch() */
	struct msg m;
	uint8_t *body; /* which the spans of `m` point into */
	size_t body_bytes;
	struct deferred *prev, *next;
};

/* Of one file; never empty between two events. */
struct deferred_queue {
	file_id_t file;
	struct deferred *requests;
	UT_hash_handle hh;
};

static struct deferred_queue *queue_of(const struct replica *r, file_id_t file)
{
	struct deferred_queue *q;

	HASH_FIND(hh, r->deferred.queues, &file, sizeof(file), q);
	return q;
}

static void deferred_free(struct deferred *d)
{
	struct replica *r = d->r;

	if (d->queue)
		DL_DELETE(d->queue->requests, d);
	else
		DL_DELETE(r->deferred.unordered, d);
	r->deferred.n--;
	r->deferred.bytes -= d->body_bytes;
	kv_fetch_cancel(&d->fetch);
	iobuf_put(d->m.payload.buf);
	mem_free(d->body);
	mem_free(d);
}

static void queue_free(struct replica *r, struct deferred_queue *q)
{
	CHECK(!q->requests);
	HASH_DELETE(hh, r->deferred.queues, q);
	mem_free(q);
}

static void serve(struct deferred *d)
{
	replica_dispatch(d->r, &d->m);
	deferred_free(d);
}

/* Serves the requests up to the first one that still waits for its fetch, or else all of them. */
static void serve_queue(struct replica *r, struct deferred_queue *q, bool all)
{
	while (q->requests && (all || !kv_fetching(&q->requests->fetch)))
		serve(q->requests);
	if (!q->requests)
		queue_free(r, q);
}

static void on_fetched(struct kv_fetch *fetch)
{
	struct deferred *d = container_of(fetch, struct deferred, fetch);

	request_fetch(d->r, &d->m, ++d->round, fetch);
	if (kv_fetching(fetch))
		return;
	if (d->queue)
		serve_queue(d->r, d->queue, false);
	else
		serve(d);
}

static void defer(struct deferred *d, const struct msg *m, file_id_t file)
{
	struct replica *r = d->r;

	TRACE("defer type peer id file", m->type, m->src, m->id, file);
	d->body_bytes = msg_body_bytes(m);
	d->body = mem_new(d->body_bytes);
	msg_encode_body(m, d->body);
	CHECK(msg_decode_body(d->body, d->body_bytes, &d->m) == 0);
	memcpy(&d->m, m, offsetof(struct msg, request)); /* addresses, id and payload */
	if (m->payload.buf)
		(void)iobuf_get(m->payload.buf);
	r->deferred.n++;
	r->deferred.bytes += d->body_bytes;
	if (!file) {
		DL_APPEND(r->deferred.unordered, d);
		return;
	}
	d->queue = queue_of(r, file);
	if (!d->queue) {
		d->queue = mem_new(sizeof(*d->queue));
		d->queue->file = file;
		HASH_ADD(hh, r->deferred.queues, file, sizeof(file), d->queue);
	}
	DL_APPEND(d->queue->requests, d);
}

/* The file in whose order the request stands; 0: none. */
static file_id_t ordered_by(const struct replica *r, const struct msg *m)
{
	const struct deferred_queue *q = m->type == MSG_TYPE_read ? queue_of(r, m->read.file) : NULL;

	for (const struct deferred *d = q ? q->requests : NULL; d; d = d->next)
		if ((d->m.type == MSG_TYPE_write && d->m.write.block == m->read.block) ||
		    (d->m.type == MSG_TYPE_install && d->m.install.block == m->read.block))
			return q->file;
	return msg_changed_file(m);
}

/* Its sender repeats a request that takes long, and a second fetch would not be faster (trap B14). */
static bool merge_repeat(const struct replica *r, const struct msg *m)
{
	for (struct deferred *d = m->id ? r->deferred.unordered : NULL; d; d = d->next) {
		if (d->m.id == m->id && d->m.src == m->src && d->m.type == m->type) {
			d->m.via = m->via; /* the first one's relay may be gone */
			return true;
		}
	}
	return false;
}

static bool is_full(const struct replica *r, enum priority priority)
{
	return r->deferred.n >= DEFERRED_MAX || r->deferred.bytes >= DEFERRED_BYTES_MAX ||
	       store_fetches_are_full(r->store, priority);
}

bool defer_request(struct replica *r, const struct msg *m)
{
	const bool cold = store_is_cold(r->store);
	const file_id_t file = ordered_by(r, m);
	const enum priority priority =
		file ? PRIORITY_WAITED : request_priority(m); /* a guest may be behind it */
	struct deferred_queue *earlier = queue_of(r, file);
	struct deferred *d;

	if (!cold && !earlier)
		return false;
	if (!file && merge_repeat(r, m))
		return true;
	if (is_full(r, priority)) {
		if (earlier)
			serve_queue(r, earlier, true);
		return false;
	}
	d = mem_new(sizeof(*d));
	d->r = r;
	d->fetch = (struct kv_fetch){.priority = priority, .done = on_fetched};
	if (cold)
		request_fetch(r, m, 0, &d->fetch);
	if (!kv_fetching(&d->fetch) && !earlier) {
		mem_free(d);
		return false;
	}
	defer(d, m, file);
	return true;
}

void deferred_free_all(struct replica *r)
{
	while (r->deferred.unordered)
		deferred_free(r->deferred.unordered);
	while (r->deferred.queues) {
		while (r->deferred.queues->requests)
			deferred_free(r->deferred.queues->requests);
		queue_free(r, r->deferred.queues);
	}
}
