/* Reads pages of a base. All layers are asked at once, each at its nearest replica that is not stale, and at
 * the next one if that is slow or refuses. A page comes from the first layer that has data or a stamp for it.
 *
 * If no replica can give a layer's range, its pages are read one by one, so that only the bad ones fail
 * (P7). */
#include "access-server/volume/snapshots/view.h"

#define HEDGE_MIN (10 * NSEC_MSEC)
#define HEDGE_UNKNOWN (50 * NSEC_MSEC)
#define HEDGE_PER_PAGE (400 * NSEC_MSEC / 1000) /* a second copy of a large read takes a link from others */
#define RETRY (200 * NSEC_MSEC)

enum found { FOUND_NOT_YET, FOUND_NOTHING, FOUND_HOLE, FOUND_DATA, FOUND_BAD };

/* What one layer has. */
struct part {
	struct base_read *read;
	unsigned layer;
	uint32_t at, end;  /* the pages that are being asked for, counted from the read's first */
	uint32_t last;     /* the end of all that are wanted */
	uint8_t *found;    /* enum found of each page */
	struct slice data; /* has each page at its place */
	server_id_t server[SLOTS];
	struct rpc *rpc[SLOTS];
	unsigned replicas, asked, bad;
	uint32_t era;
	struct vol_timer timer;
};

struct base_read {
	struct base_read *prev, *next; /* in view.reads */
	struct view *view;
	uint64_t no;
	uint32_t from, pages;
	unsigned layers; /* 0: it waits for the view */
	struct part part[LAYERS_MAX];
	int error;
	bool finished, ahead;
	struct vol_timer timer;
	void (*done)(void *ctx);
	void *ctx;
};

static struct volume *volume_of(const struct base_read *r)
{
	return r->view->f->v;
}

static uint64_t start_of(const struct base_read *r)
{
	return r->no * file_block_bytes(r->view->f) + r->from;
}

static void part_quiet(struct part *p)
{
	timer_stop(volume_of(p->read), &p->timer);
	for (unsigned i = 0; i < SLOTS; i++) {
		rpc_cancel(p->rpc[i]);
		p->rpc[i] = NULL;
	}
}

/* --- the result --- */

/* The first layer that has anything to say of the page; r->layers: none has. */
static unsigned layer_of(const struct base_read *r, uint32_t page)
{
	unsigned n = 0;

	while (n < r->layers && r->part[n].found[page] == FOUND_NOTHING)
		n++;
	return n;
}

static bool is_complete(const struct base_read *r)
{
	for (uint32_t page = 0; page < r->pages; page++) {
		const unsigned n = layer_of(r, page);

		if (n < r->layers && r->part[n].found[page] == FOUND_NOT_YET)
			return false;
	}
	return true;
}

/* done() may free the read. */
static void finish(struct base_read *r, int error)
{
	for (unsigned n = 0; n < r->layers; n++)
		part_quiet(&r->part[n]);
	timer_stop(volume_of(r), &r->timer);
	r->error = error;
	r->finished = true;
	r->done(r->ctx);
}

int base_read_copy(const struct base_read *r, uint32_t off, uint32_t len, uint8_t *out)
{
	const uint32_t at = off - r->from, n = layer_of(r, at / PAGE_BYTES);
	const uint64_t pos = start_of(r) + at;
	uint64_t limit;

	memset(out, 0, len);
	if (r->error || n == r->layers)
		return r->error;
	limit = view_layer_limit(r->view, n);
	if (pos >= limit || r->part[n].found[at / PAGE_BYTES] == FOUND_HOLE)
		return 0;
	if (r->part[n].found[at / PAGE_BYTES] == FOUND_BAD)
		return -EIO;
	memcpy(out, slice_data(r->part[n].data) + at, MIN(limit - pos, (uint64_t)len));
	return 0;
}

struct slice base_read_whole(const struct base_read *r)
{
	const unsigned n = layer_of(r, 0);

	if (r->error || n == r->layers || start_of(r) + r->pages * PAGE_BYTES > view_layer_limit(r->view, n))
		return (struct slice){0};
	for (uint32_t page = 0; page < r->pages; page++)
		if (layer_of(r, page) != n || r->part[n].found[page] != FOUND_DATA)
			return (struct slice){0};
	return r->part[n].data;
}

/* --- one layer --- */

static void part_begin(struct part *p);
static void part_next(struct part *p);

static void part_goes_on(struct part *p)
{
	part_quiet(p);
	if (is_complete(p->read)) {
		finish(p->read, 0);
	} else if (p->end < p->last) {
		p->at = p->end++;
		part_begin(p);
	}
}

static bool take_pages(struct part *p, const struct msg *m)
{
	const struct msg_read_reply *reply = &m->read_reply;
	const struct base_read *r = p->read;
	const uint32_t pages = p->end - p->at;
	const bool whole = m->payload.len == r->pages * PAGE_BYTES;
	uint64_t *stamp = mem_new_array(pages, sizeof(*stamp));
	const uint8_t *next = m->payload.len ? slice_data(m->payload) : NULL;

	/* The last layer needs none: nothing lies below it. */
	if (p->layer + 1 < r->layers && stamps_decode(reply->stamps, pages, stamp) < 0) {
		mem_free(stamp);
		return false;
	}
	if (whole)
		p->data = (struct slice){iobuf_get(m->payload.buf), m->payload.off, m->payload.len};
	else if (next && !p->data.buf)
		p->data = (struct slice){iobuf_new_reserve(r->pages * PAGE_BYTES), 0, r->pages * PAGE_BYTES};
	for (uint32_t i = 0; i < pages; i++) {
		p->found[p->at + i] =
			bit_get(reply->present, i) ? FOUND_DATA : stamp[i] ? FOUND_HOLE : FOUND_NOTHING;
		if (whole || !next || p->found[p->at + i] != FOUND_DATA)
			continue;
		memcpy(p->data.buf->data + (p->at + i) * PAGE_BYTES, next, PAGE_BYTES);
		next += PAGE_BYTES;
	}
	mem_free(stamp);
	return true;
}

static bool on_read(struct rpc *rpc, const struct msg *m)
{
	struct part *p = rpc->ctx;
	struct view *w = p->read->view;
	const struct msg_read *q = &rpc->m.read;
	const struct msg_read_reply *r = &m->read_reply;
	const unsigned i = rpc->tag;

	if (m->type != MSG_TYPE_read_reply || r->file != q->file || r->block != q->block)
		return false;
	peer_answered(w->f->v, m, r->status);
	if (!view_holds(w, p->era)) {
		part_begin(p);
		return true;
	}
	if (r->status == STATUS_OK && r->at == q->at && r->off == q->off && r->len == q->len) {
		if (!read_reply_of(q->file, r, m->payload)) {
			vol_log(w->f->v, "volume.checksum", "file=%" PRIu64 " block=%" PRIu64 " server=%u",
			        q->file, q->block, m->src);
		} else if (take_pages(p, m)) {
			peer_read_answered(w->f->v, rpc);
			part_goes_on(p);
			return true;
		}
	}
	if (r->status == STATUS_BAD_PAGE || r->status == STATUS_NOT_FOUND)
		p->bad |= 1u << i;
	p->rpc[i] = NULL;
	rpc_cancel(rpc);
	part_next(p);
	return true;
}

static void ask(struct part *p, unsigned i)
{
	const struct base_read *r = p->read;
	const struct layer *l = &r->view->base.layer[p->layer];
	struct volume *v = volume_of(r);
	const struct peer *peer = peer_get(v, p->server[i]);
	const nsec_t usual = peer->latency ? MAX(2 * peer->latency, HEDGE_MIN)
	                                   : MAX(2 * peer_rtt(v, peer->id), HEDGE_UNKNOWN);
	struct msg m = {.type = MSG_TYPE_read, .dst = peer->id};

	m.read = (struct msg_read){
		.file = l->origin,
		.map = view_placement(r->view, p->layer, m.dst),
		.block = r->no,
		.block_shift = r->view->f->inode.catalog.block_shift,
		.flags = p->layer + 1 < r->layers ? READ_STAMPS : 0,
		.off = r->from + p->at * PAGE_BYTES,
		.len = (p->end - p->at) * PAGE_BYTES,
		.at = l->epoch,
	};
	m.read.flags |= r->ahead ? READ_BACKGROUND : 0;
	peer_read_asked(v, m.dst);
	p->rpc[i] = rpc_start(v, &m, on_read, p, i);
	if (r->ahead)
		return;
	timer_set(v, &p->timer, v->now + usual + (peer->down ? 0 : (p->end - p->at) * HEDGE_PER_PAGE));
}

/* True if all replicas that can be reached have said that they cannot give these pages. */
static bool all_bad(const struct part *p)
{
	for (unsigned i = 0; i < p->replicas; i++)
		if (!(p->bad >> i & 1) && !(i < p->asked && peer_get(volume_of(p->read), p->server[i])->down))
			return false;
	return p->bad != 0;
}

static void part_bad(struct part *p)
{
	if (p->end - p->at > 1) {
		p->end = p->at + 1;
		part_begin(p);
		return;
	}
	vol_log(volume_of(p->read), "volume.lost_page",
	        "file=%" PRIu64 " offset=%" PRIu64 " origin=%" PRIu64 ": no replica that can be reached has it",
	        p->read->view->f->ino, start_of(p->read) + p->at * PAGE_BYTES,
	        p->read->view->base.layer[p->layer].origin);
	p->found[p->at] = FOUND_BAD;
	part_goes_on(p);
}

static bool awaits_reply(const struct part *p)
{
	for (unsigned i = 0; i < SLOTS; i++)
		if (p->rpc[i])
			return true;
	return false;
}

/* Asks the next replica. If all were asked, waits for an answer and then begins again. */
static void part_next(struct part *p)
{
	struct volume *v = volume_of(p->read);

	while (p->asked < p->replicas && p->rpc[p->asked])
		p->asked++;
	if (all_bad(p))
		part_bad(p);
	else if (p->asked < p->replicas)
		ask(p, p->asked++);
	else
		timer_set(v, &p->timer, v->now + (awaits_reply(p) ? 5 * RETRY : RETRY));
}

static void part_begin(struct part *p)
{
	struct view *w = p->read->view;

	part_quiet(p);
	p->replicas = p->asked = p->bad = 0;
	if (!view_ready(w)) {
		timer_set(w->f->v, &p->timer, w->f->v->now + VIEW_LOOK);
		return;
	}
	p->era = w->era;
	p->replicas = view_replicas(w, p->layer, p->read->no, p->server);
	part_next(p);
}

static bool same_replicas(const struct part *p)
{
	server_id_t now[SLOTS];
	const unsigned n = view_replicas(p->read->view, p->layer, p->read->no, now);
	unsigned same = 0;

	for (unsigned i = 0; i < n; i++)
		for (unsigned k = 0; k < p->replicas; k++)
			same += now[i] == p->server[k];
	return same == n && n == p->replicas;
}

static void on_part_timer(struct volume *v, struct vol_timer *t)
{
	struct part *p = container_of(t, struct part, timer);
	struct view *w = p->read->view;

	if (view_error(w->f)) {
		finish(p->read, view_error(w->f));
		return;
	}
	if (!view_holds(w, p->era) || !view_ready(w) || !same_replicas(p)) {
		part_begin(p);
		return;
	}
	if (v->now < rpc_progress_until(p->rpc)) {
		timer_set(v, t, rpc_progress_until(p->rpc));
		return;
	}
	if (p->asked == p->replicas && !all_bad(p)) { /* a stale one may have been repaired */
		view_refresh(w);
		p->asked = p->bad = 0;
	}
	part_next(p);
}

/* --- all layers --- */

static void begin(struct base_read *r)
{
	struct view *w = r->view;
	const uint64_t start = start_of(r);

	if (!view_ready(w)) {
		timer_set(w->f->v, &r->timer, w->f->v->now + (view_error(w->f) ? 0 : VIEW_LOOK));
		return;
	}
	timer_stop(w->f->v, &r->timer);
	while (r->layers < w->base.layers && view_layer_limit(w, r->layers) > start)
		r->layers++;
	for (unsigned n = 0; n < r->layers; n++) {
		struct part *p = &r->part[n];
		const uint64_t below = DIV_UP(view_layer_limit(w, n) - start, PAGE_BYTES);

		*p = (struct part){r, n, .last = (uint32_t)MIN(below, (uint64_t)r->pages),
		                   .timer.fire = on_part_timer};
		p->end = p->last;
		p->found = mem_new(r->pages);
		memset(p->found + p->last, FOUND_NOTHING, r->pages - p->last);
	}
	for (unsigned n = 0; n < r->layers; n++)
		part_begin(&r->part[n]);
	if (r->layers == 0) {
		r->finished = true;
		timer_set(w->f->v, &r->timer, w->f->v->now);
	}
}

static void on_timer(struct volume *v UNUSED, struct vol_timer *t)
{
	struct base_read *r = container_of(t, struct base_read, timer);

	if (r->finished || view_error(r->view->f))
		finish(r, r->finished ? 0 : view_error(r->view->f));
	else
		begin(r);
}

void base_reads_go_on(struct view *w)
{
	for (struct base_read *r = w->reads; r; r = r->next)
		if (r->layers == 0 && !r->finished)
			begin(r);
}

struct base_read *base_read_start(struct file *f, uint64_t no, uint32_t from, uint32_t to, bool ahead,
                                  void (*done)(void *ctx), void *ctx)
{
	struct base_read *r = mem_new(sizeof(*r));

	r->view = view_get(f);
	r->no = no;
	r->ahead = ahead;
	r->from = from;
	r->pages = (to - from) / PAGE_BYTES;
	r->timer.fire = on_timer;
	r->done = done;
	r->ctx = ctx;
	DL_APPEND(r->view->reads, r);
	begin(r);
	return r;
}

void base_read_free(struct base_read *r)
{
	if (!r)
		return;
	for (struct part *p = r->part; p < r->part + r->layers; p++) {
		part_quiet(p);
		iobuf_put(p->data.buf);
		mem_free(p->found);
	}
	timer_stop(volume_of(r), &r->timer);
	DL_DELETE(r->view->reads, r);
	mem_free(r);
}
