/* What other servers ask of the holder of a file: size and times, and a few bytes of it, or what they need to
 * read it from a replica (remote_serve_data.c).
 *
 * So somebody who only looks at a file leaves the lease where it is, and its writer does not have to take it
 * back (remote_read.c). All that is told is durable first (P4): another site must not see a size or a byte that
 * goes when this server dies. A file that was not written for a while goes to whoever asks, who can cache
 * it. */
#include "access-server/volume/io/remote.h"

#define IN_USE (5 * NSEC_SEC)
#define RECORDS_SEEN 256
#define ASKS_MAX 256 /* of one file: a backup has many reads under way */

struct lent_read {
	struct lent_read *prev, *next;
	struct vol_req req;
	struct volume *v;
	struct holder_ask ask;
	uint64_t epoch;
	uint8_t sums[]; /* PEER_COMPARE */
};

/* What a program has stored to a mapping shows only once the lease goes. */
static bool lends(const struct file *f)
{
	return f->lease.phase == PHASE_IDLE && !f->lease.recalled && !f->repair.background &&
	       f->io.mapped_grant != f->lease.grant && f->v->now < f->io.written_at + IN_USE;
}

/* The same words to the leader and to another access server. */
static void reply(struct volume *v, const struct holder_ask *ask, const struct msg_peer_attr_reply *r)
{
	struct msg m = {.type = MSG_TYPE_holder_attr_reply, .dst = SERVER_LEADER};

#define X(kind, name, ...) m.holder_attr_reply.name = r->name;
	MSG_HOLDER_ATTR_REPLY(X)
#undef X
	if (ask->from) {
		m.type = MSG_TYPE_peer_attr_reply;
		m.dst = ask->from;
		m.via = ask->via;
		m.payload = ask->data;
		m.peer_attr_reply = *r;
	}
	vol_send(v, &m);
	iobuf_put(ask->data.buf);
}

static void holder_reply(struct file *f, const struct holder_ask *ask)
{
	reply(f->v, ask,
	      &(struct msg_peer_attr_reply){STATUS_OK, f->ino, ask->id, ask->size, f->blocks.pages, ask->atime,
	                                    ask->mtime, ask->ctime, handles_write(f), ask->bytes, ask->lends,
	                                    (uint8_t)ask->what, ask->off, f->lease.epoch, ask->pos, ask->more});
}

static void refuse(struct volume *v, uint64_t ino, struct holder_ask ask)
{
	iobuf_put(ask.data.buf);
	ask.data = (struct slice){0};
	reply(v, &ask, &(struct msg_peer_attr_reply){.status = STATUS_NOT_FOUND, .ino = ino, .id = ask.id});
}

void holder_attr_refuse(struct file *f)
{
	for (unsigned i = 0; i < f->io.asks_n; i++)
		if (f->io.asks[i].from) /* the leader sees by itself that the holder is another one */
			refuse(f->v, f->ino, f->io.asks[i]);
	f->io.asks_n = 0;
}

/* --- size and times --- */

static void leave_out_data(struct holder_ask *a)
{
	iobuf_put(a->data.buf);
	a->data = (struct slice){0};
	a->bytes = 0;
}

/* The newest write that is not durable yet in the blocks that were read, or one after it. */
static uint64_t newest_read(const struct file *f, const struct holder_ask *a)
{
	const uint64_t from = a->off / file_block_bytes(f), to = (a->off + a->bytes - 1) / file_block_bytes(f);
	const struct record *r = f->blocks.unflushed ? f->blocks.unflushed->uprev : NULL;

	for (unsigned n = 0; r && n < RECORDS_SEEN && (r->b->no < from || r->b->no > to); n++)
		r = r == f->blocks.unflushed ? NULL : r->uprev;
	return r ? r->n : 0;
}

static bool seeks(const struct holder_ask *a)
{
	return a->what == PEER_SEEK_DATA || a->what == PEER_SEEK_HOLE;
}

/* The record up to which everything has to be flushed before the answer leaves. */
static uint64_t told_up_to(struct file *f, const struct holder_ask *a)
{
	if (!attr_safe(f) || seeks(a))
		return f->blocks.n;
	return a->bytes > 0 ? newest_read(f, a) : 0;
}

static bool lends_replicas(const struct file *f)
{
	return lends(f) && handles_write(f) && !f->blocks.unclean && f->blocks.map;
}

/* Size and times as of now, once the record that carries them has its number. Bytes that only came along were
 * read a moment ago: with another size they would show a file that never was. */
static bool ask_taken(struct file *f, struct holder_ask *a)
{
	bool dirty = (f->inode.size_dirty || f->inode.times_dirty) && !attr_safe(f);

	if (!a->taken && a->along && a->n != f->blocks.n)
		leave_out_data(a);
	if (dirty && f->lease.phase == PHASE_RELEASE)
		return false; /* the catalog knows in a moment */
	if (!a->taken && (!dirty || attr_write_ahead(f))) {
		a->taken = true;
		a->n = told_up_to(f, a);
		a->lends = lends_replicas(f);
		if (a->what == PEER_VERSIONS && a->lends)
			holder_versions(f, a);
		else if (a->what == PEER_VERSIONS)
			a->what = PEER_BYTES;
		a->size = f->inode.current.size;
		a->atime = f->inode.current.atime;
		a->mtime = f->inode.current.mtime;
		a->ctime = f->inode.current.ctime;
	}
	return a->taken;
}

void holder_attr_progress(struct file *f)
{
	unsigned left = 0;

	for (unsigned i = 0; i < f->io.asks_n && f->lease.mode == LEASE_EXCLUSIVE; i++) {
		struct holder_ask *a = &f->io.asks[i];

		if (ask_taken(f, a) && file_flushed(f, a->n))
			holder_reply(f, a);
		else
			f->io.asks[left++] = *a;
	}
	f->io.asks_n = left;
}

static void answer_soon(struct file *f, const struct holder_ask *ask)
{
	if (f->io.asks_n == f->io.asks_room) {
		f->io.asks_room = MAX(2 * f->io.asks_room, 4u);
		f->io.asks = mem_resize(f->io.asks, f->io.asks_room, sizeof(*f->io.asks));
	}
	f->io.asks[f->io.asks_n++] = *ask;
	f->io.sought_at = f->v->now;
	holder_attr_progress(f);
	if (f->io.asks_n > 0)
		file_hurry(f);
}

/* --- bytes --- */

/* An image begins with a header and zeros. On a connection that was quiet TCP sends about 14 KiB at once, and
 * the rest a round trip later. */
static uint32_t without_zeros(const uint8_t *data, uint32_t len)
{
	while (len >= 8 && get_u64le(data + len - 8) == 0)
		len -= 8;
	while (len > 0 && data[len - 1] == 0)
		len--;
	return len;
}

/* Takes over the result. False: there is none. */
static bool take_result(struct file *f, struct lent_read *l)
{
	const struct vol_req *req = &l->req;
	struct holder_ask *a = &l->ask;

	if (seeks(a)) {
		a->pos = req->rc == -ENXIO ? UINT64_MAX : req->seek_off;
		a->more = req->rc == -EAGAIN;
		return req->rc == 0 || req->rc == -ENXIO || a->more;
	}
	if (req->rc != 0) {
		leave_out_data(a);
		return a->along;
	}
	a->bytes = a->data.len;
	if (a->what == PEER_COMPARE)
		holder_compare(f, a, l->sums);
	else if (a->data.len > 0)
		a->data.len = without_zeros(slice_data(a->data), a->data.len);
	return true;
}

static void on_read(struct vol_req *req)
{
	struct lent_read *l = container_of(req, struct lent_read, req);
	struct volume *v = l->v;
	struct file *f = file_find(v, req->ino);

	l->ask.data = req->out;
	if (f && f->lease.mode == LEASE_EXCLUSIVE && f->lease.epoch == l->epoch && !f->blocks.unclean &&
	    f->io.asks_n < ASKS_MAX && take_result(f, l))
		answer_soon(f, &l->ask);
	else
		refuse(v, req->ino, l->ask);
	DL_DELETE(v->io.lent, l);
	mem_free(l);
}

static void lend_read(struct file *f, const struct holder_ask *ask, const struct msg_peer_attr *q)
{
	struct lent_read *l = mem_new(sizeof(*l) + q->sums.len);

	l->v = f->v;
	l->ask = *ask;
	l->ask.n = f->blocks.n;
	l->epoch = f->lease.epoch;
	if (q->sums.len > 0)
		memcpy(l->sums, q->sums.p, q->sums.len);
	l->req = (struct vol_req){.op = seeks(ask) ? VOL_SEEK : VOL_READ, .ino = f->ino, .off = q->off,
	                          .flags = VOL_F_FOR_REMOTE |
	                                   (ask->what == PEER_SEEK_DATA ? VOL_F_SEEK_DATA : 0),
	                          .len = ask->what == PEER_COMPARE ? q->len : MIN(q->len, LOOK_MAX),
	                          .done = on_read};
	DL_APPEND(f->v->io.lent, l);
	file_enqueue(f, &l->req);
}

void holder_file_free(struct file *f)
{
	for (unsigned i = 0; i < f->io.asks_n; i++)
		iobuf_put(f->io.asks[i].data.buf);
	mem_free(f->io.asks);
}

void holder_free(struct volume *v)
{
	struct lent_read *l, *next;

	DL_FOREACH_SAFE(v->io.lent, l, next) {
		DL_DELETE(v->io.lent, l);
		iobuf_put(l->req.out.buf);
		mem_free(l);
	}
}

/* --- questions --- */

/* Nothing can be written here any more, unless somebody opens it again. */
static bool done_with(const struct file *f)
{
	return file_quiescent(f) && !handles_write(f) &&
	       ((!f->inode.size_dirty && !f->inode.times_dirty) || report_suffices(f));
}

static bool asked_already(const struct file *f, const struct holder_ask *ask)
{
	for (unsigned i = 0; i < f->io.asks_n; i++)
		if (f->io.asks[i].id == ask->id && f->io.asks[i].from == ask->from)
			return true;
	return false;
}

static bool well_formed(const struct msg_peer_attr *q)
{
	if (q->what == PEER_BYTES)
		return true;
	if (q->what != PEER_COMPARE)
		return q->what <= PEER_SEEK_HOLE && q->len == 0 && !q->along;
	return q->off % PAGE_BYTES == 0 && q->len % PAGE_BYTES == 0 && q->len > 0 && q->len <= COMPARE_BYTES &&
	       q->sums.len == q->len / PAGE_BYTES * 8 && !q->along;
}

/* What is declined is answered with size and times alone. */
static void answer(struct file *f, struct holder_ask ask, const struct msg_peer_attr *q)
{
	if (ask.what == PEER_BYTES ? q->len > 0 && lends(f) : ask.what != PEER_VERSIONS && lends_replicas(f)) {
		lend_read(f, &ask, q);
		return;
	}
	if (ask.what != PEER_VERSIONS)
		ask.what = PEER_BYTES;
	answer_soon(f, &ask);
}

void holder_attr_arrived(struct volume *v, const struct msg *m)
{
	const bool peer = m->type == MSG_TYPE_peer_attr;
	const struct msg_holder_attr *h = &m->holder_attr;
	const struct msg_peer_attr q = peer ? m->peer_attr : (struct msg_peer_attr){.ino = h->ino, .id = h->id};
	const uint64_t ino = q.ino;
	const struct holder_ask ask = {.id = q.id, .from = peer ? m->src : 0, .via = peer ? m->via : 0,
	                               .what = q.what, .off = q.off, .along = q.along};
	struct file *f = file_find(v, ino);
	/* Not known yet, or on its way back after a recovery that failed; the leader asks again. */
	bool unsure = f && (f->ledger.inherited || f->lease.phase == PHASE_ASK ||
	                    f->lease.phase == PHASE_RECOVER || f->lease.phase == PHASE_RECLAIM ||
	                    file_given_up(f) || f->lease.unserved);

	if (f)
		file_want(f);
	if (!well_formed(&q) || (unsure ? peer : !f || f->lease.mode != LEASE_EXCLUSIVE)) {
		refuse(v, ino, ask);
		return;
	}
	if (unsure || !vol_session_valid(v))
		return;
	/* Who asks wants to open it, perhaps: with the lease gone all that follows is answered there. */
	if (done_with(f)) {
		file_report(f, OUTCOME_DOWNGRADE);
		if (peer)
			refuse(v, ino, ask); /* the leader answers once it is back */
		return;
	}
	if (q.what == PEER_BYTES && q.len > 0 && !lends(f) && !ask.along) {
		refuse(v, ino, ask); /* it is recalled in a moment */
		return;
	}
	if (!ask.id || asked_already(f, &ask))
		return;
	if (f->io.asks_n == ASKS_MAX) {
		if (peer)
			refuse(v, ino, ask);
		return;
	}
	answer(f, ask, &q);
}
