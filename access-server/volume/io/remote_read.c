/* A look at a file that another access server holds: that server is asked, in one round trip.
 *
 * The leader names the holder (r_inode.holder) and grants a lease on what the catalog keeps itself: name,
 * mode and owner. Size, times and a few bytes come from the holder. Its answer is true at that moment, since
 * nobody else can change them while its session is valid. If the holder has given the file back or does not
 * answer, the leader is asked instead.
 *
 * A read that takes the lease costs the writer two handovers. So a file that is being written elsewhere is
 * read through its holder at first, and the kernel keeps none of that (vol_req.remote). Who reads more than a
 * look goes to the replicas (leaseless.c); below LEVEL_LEASELESS it takes the lease.
 *
 * Linux asks for a file's size before each read(2). If the caller says what will be read, those bytes come
 * along with the size, and the read costs no second round trip. */
#include "access-server/volume/io/remote.h"

#define ANSWER_WITHIN (500 * NSEC_MSEC)
#define LOOKS_BYTES (2u << 20) /* of one file within ... */
#define LOOKS_FOR NSEC_SEC
#define LOOKS_ALL (8u << 20)   /* of all files: heartbeats travel the same way */

struct remote_ask {
	struct remote_ask *prev, *next;
	struct file *f;
	struct vol_req *req; /* NULL after an interrupt */
	remote_then *then;     /* instead of a request */
	void *ctx;
	uint64_t id;
	struct asked_at at;
	enum peer_what what;
	server_id_t holder;
	struct vol_timer timer;
};

bool remote_may_read(const struct file *f)
{
	const struct volume *v = f->v;
	const uint32_t most = v->config.look_bytes ? v->config.look_bytes : LOOKS_BYTES;
	bool again = v->now >= f->io.remote_since + LOOKS_FOR, all = v->now >= v->io.remote_since + LOOKS_FOR;

	return holder_known(f) && f->io.holder_writes && f->lease.phase == PHASE_IDLE && !handles_write(f) &&
	       !leaseless_runs(f) && (again || f->io.remote_bytes < most) &&
	       (all || v->io.remote_bytes < LOOKS_ALL);
}

bool remote_takes(const struct file *f, const struct vol_req *read)
{
	return read->len > 0 && read->len <= LOOK_MAX && !(read->flags & VOL_F_NEEDS_LEASE) &&
	       remote_may_read(f);
}

static void count(nsec_t now, uint64_t bytes, uint64_t *looked, nsec_t *since)
{
	if (now >= *since + LOOKS_FOR) {
		*since = now;
		*looked = 0;
	}
	*looked += bytes;
}

/* What a program reads of the file, */
static void count_read(struct file *f, uint64_t bytes)
{
	count(f->v->now, bytes, &f->io.remote_bytes, &f->io.remote_since);
}

/* ... and what is sent, which may be more. */
static void count_sent(struct volume *v, uint64_t bytes)
{
	count(v->now, bytes, &v->io.remote_bytes, &v->io.remote_since);
}

static void end(struct remote_ask *a)
{
	struct file *f = a->f;

	timer_stop(f->v, &a->timer);
	DL_DELETE(f->v->io.remote, a);
	mem_free(a);
	file_op_ends(f);
	file_wake(f);
}

/* Asks the leader instead. */
static void give_up(struct remote_ask *a)
{
	struct file *f = a->f;

	if (f->names.holder)
		/* otherwise an answer of the leader that grants no lease would be ignored */
		meta_lease_drop(f);
	holder_forget(f);
	if (a->req && a->req->op == VOL_READ)
		leaseless_declined(f);
	if (a->req)
		file_requeue(f, a->req);
	if (a->then)
		a->then(a->ctx, NULL, a->at);
	end(a);
}

static void on_timer(struct volume *v UNUSED, struct vol_timer *t)
{
	give_up(container_of(t, struct remote_ask, timer));
}

struct remote_ask *remote_question(struct file *f, const struct msg_peer_attr *q, remote_then *then, void *ctx)
{
	struct volume *v = f->v;
	struct remote_ask *a = mem_new(sizeof(*a));
	struct msg m = {.type = MSG_TYPE_peer_attr, .dst = f->names.holder, .via = session_via(v->session)};

	a->f = f;
	a->then = then;
	a->ctx = ctx;
	a->id = rpc_new_id(v);
	a->at = (struct asked_at){v->last_seq, ticket_take(v)};
	a->what = q->what;
	a->holder = f->names.holder;
	a->timer.fire = on_timer;
	DL_APPEND(v->io.remote, a);
	file_op_begins(f);
	timer_set(v, &a->timer, v->now + ANSWER_WITHIN);
	m.peer_attr = *q;
	m.peer_attr.ino = f->ino;
	m.peer_attr.id = a->id;
	(void)vol_send(v, &m);
	return a;
}

void remote_cancel(struct remote_ask *a)
{
	if (a)
		a->then = NULL;
}

void remote_ask(struct file *f, struct vol_req *req)
{
	struct msg_peer_attr q = {0};

	if (req->op == VOL_READ) {
		q.off = req->off;
		q.len = (uint32_t)req->len;
		count_read(f, req->len);
	} else if (req->flags & VOL_F_READ_FOLLOWS && req->prefetch.len <= LOOK_MAX && remote_may_read(f)) {
		q.off = req->prefetch.off;
		q.len = req->prefetch.len;
		q.along = 1;
	} else {
		leaseless_ask_ahead(f, &q);
	}
	count_sent(f->v, q.len);
	remote_question(f, &q, NULL, NULL)->req = req;
}

static struct remote_ask *find(struct volume *v, const struct msg *m)
{
	struct remote_ask *a;

	DL_FOREACH(v->io.remote, a)
		if (a->id == m->peer_attr_reply.id && a->holder == m->src)
			return a;
	return NULL;
}

static bool as_asked(const struct remote_ask *a, const struct msg *m)
{
	const struct msg_peer_attr_reply *r = &m->peer_attr_reply;
	const struct vol_req *req = a->req;
	const uint64_t wanted = !req ? LOOK_MAX : req->op == VOL_READ ? req->len : req->prefetch.len;

	if (r->what != PEER_BYTES)
		return r->what == a->what && (!req || r->bytes == 0);
	return r->bytes <= wanted && m->payload.len <= r->bytes;
}

/* The holder sends no zeros at the end. */
static struct slice with_zeros(struct slice data, uint32_t bytes)
{
	struct slice all = {NULL, 0, bytes};

	if (data.len == bytes) {
		if (data.buf)
			iobuf_get(data.buf);
		return data;
	}
	all.buf = iobuf_new_reserve(bytes);
	memset(all.buf->data + data.len, 0, bytes - data.len);
	if (data.len > 0)
		memcpy(all.buf->data, slice_data(data), data.len);
	return all;
}

static void complete_read(struct file *f, struct vol_req *req, struct slice data)
{
	req->out = data;
	req->out_len = data.len;
	req->remote = true;
	vol_complete(f->v, req, 0);
}

static void complete(struct remote_ask *a, struct slice data, uint32_t bytes)
{
	struct vol_req *req = a->req;
	struct file *f = a->f;

	if (req->op == VOL_READ) {
		complete_read(f, req, with_zeros(data, bytes));
		return;
	}
	if (bytes > 0) {
		req->prefetch.data = with_zeros(data, bytes);
		req->prefetch.size = f->inode.current.size;
		req->prefetch.ticket = a->at.ticket;
	}
	file_complete_attr(f, req, 0);
}

/* With a lease here, or after a recall, the file may have changed since. */
bool remote_came_along(struct file *f, struct vol_req *read)
{
	const struct vol_prefetch *c = &read->prefetch;
	const uint64_t end = c->off + c->data.len, wants = MIN(read->off + read->len, c->size);

	if (!c->data.buf || read->flags & VOL_F_NEEDS_LEASE || read->off < c->off || read->off >= end ||
	    wants > end || !holder_known(f) || f->lease.phase != PHASE_IDLE ||
	    revoked_since(f->v, f->ino, c->ticket))
		return false;
	count_read(f, read->len);
	iobuf_get(c->data.buf);
	complete_read(f, read, (struct slice){c->data.buf, c->data.off + (uint32_t)(read->off - c->off),
	                                      (uint32_t)MIN(read->len, end - read->off)});
	return true;
}

void remote_recv(struct volume *v, const struct msg *m)
{
	const struct msg_peer_attr_reply *r = &m->peer_attr_reply;
	struct remote_ask *a = find(v, m);
	struct file *f = a ? a->f : NULL;

	if (!a)
		return;
	/* If the lease on the catalog's attributes was recalled meanwhile, the answer is not enough. */
	if (r->status != STATUS_OK || r->size > FILE_BYTES_MAX || !holder_known(f) ||
	    f->names.holder != a->holder || revoked_since(v, f->ino, a->at.ticket) || !as_asked(a, m)) {
		give_up(a);
		return;
	}
	inode_from_holder(f, r);
	f->io.holder_writes = r->writes;
	leaseless_heard(f, m, a->at);
	if (a->req)
		complete(a, m->payload, r->bytes);
	if (a->then)
		a->then(a->ctx, m, a->at);
	end(a);
}

server_id_t remote_asked_of(const struct volume *v, const struct vol_req *req)
{
	for (const struct remote_ask *a = v->io.remote; a; a = a->next)
		if (a->req == req)
			return a->holder;
	return 0;
}

bool remote_interrupt(struct volume *v, struct vol_req *req)
{
	struct remote_ask *a;

	DL_FOREACH(v->io.remote, a)
		if (a->req == req) {
			a->req = NULL;
			rs(req)->flags |= REQ_INTERRUPTED;
			vol_complete(v, req, -EINTR);
			return true;
		}
	return false;
}

void remote_free(struct volume *v)
{
	struct remote_ask *a, *next;

	DL_FOREACH_SAFE(v->io.remote, a, next) {
		DL_DELETE(v->io.remote, a);
		mem_free(a);
	}
}
