/* Core servers and requests to them (rpc.h). */
#include "access-server/volume/state.h"

#define RESEND_MAX (2 * NSEC_SEC)
#define PROGRESS_HOLDS (5 * READ_PROGRESS_EVERY) /* a server that hangs costs less than a second (P6) */
#define LAG_MAX (5 * NSEC_SEC)
#define ANSWER_RATE (4u << 20) /* bytes a second; how long to wait for data before asking again */

struct peer *peer_get(struct volume *v, server_id_t id)
{
	struct peer *p;

	HASH_FIND(hh, v->rpc.peers, &id, sizeof(id), p);
	if (p)
		return p;
	p = mem_new(sizeof(*p));
	p->id = id;
	p->v = v;
	HASH_ADD(hh, v->rpc.peers, id, sizeof(id), p);
	return p;
}

#define UNWELL_FOR (2 * NSEC_SEC)

void peer_answered(struct volume *v, const struct msg *m, unsigned status)
{
	struct peer *p = peer_get(v, m->src);

	p->down = false;
	p->refused_at = status == STATUS_FENCED || status == STATUS_DISK ? v->now : 0;
}

void peer_acknowledged(struct volume *v, server_id_t id, const struct msg_write_reply *r)
{
	struct peer *p = peer_get(v, id);

	/* The positions from before a restart are kept: they reveal a disk that forgot something. */
	if (p->acked.boot != r->boot) {
		p->acked_before = p->acked;
		p->acked = (struct peer_acked){.boot = r->boot};
	}
	if (r->journal > p->acked.journal)
		p->acked = (struct peer_acked){r->boot, r->journal, v->config.project ? r->receipt : 0};
}

void peer_wrote(struct volume *v, server_id_t id, const struct msg_write_reply *r)
{
	peer_get(v, id)->heard = v->now;
	peer_acknowledged(v, id, r);
}

bool peer_overtaken(const struct peer *p, const struct msg_write_reply *r)
{
	return r->boot == p->acked.boot && r->journal < p->acked.journal;
}

static uint8_t *put_acked(uint8_t *out, server_id_t id, const struct peer_acked *a)
{
	if (!a->journal)
		return out;
	put_u32le(out, id);
	put_u64le(out + 4, a->boot);
	put_u64le(out + 12, a->receipt);
	put_u64le(out + 20, a->journal);
	return out + OP_SHOWN_BYTES;
}

uint8_t *peer_shown(const struct peer *p, uint8_t *out)
{
	return put_acked(put_acked(out, p->id, &p->acked_before), p->id, &p->acked);
}

bool peer_unwell(struct volume *v, server_id_t id)
{
	struct peer *p = peer_get(v, id);

	return p->down || (p->refused_at && v->now < p->refused_at + UNWELL_FOR);
}

bool peer_may_have_gone_back(struct volume *v, server_id_t id)
{
	const struct peer *p = peer_get(v, id);

	return p->unshown_since || v->now < p->doubted_until;
}

nsec_t peer_rtt(struct volume *v, server_id_t id)
{
	return v->ops->rtt ? v->ops->rtt(v->ctx, id) : 0;
}

uint64_t peer_sent(struct volume *v, server_id_t id)
{
	return v->ops->position ? v->ops->position(v->ctx, id) : 0;
}

bool peer_on_its_way(struct volume *v, server_id_t id, uint64_t ino, uint64_t end)
{
	return v->ops->on_its_way && v->ops->on_its_way(v->ctx, id, ino, end);
}

void peer_took(struct volume *v, server_id_t id, nsec_t sent_at)
{
	struct peer *p = peer_get(v, id);

	p->answered = v->now;
	if (sent_at)
		p->lag = MIN(MAX(v->now - sent_at, p->lag - p->lag / 8), LAG_MAX);
}

void peer_read_asked(struct volume *v, server_id_t id)
{
	struct peer *peer = peer_get(v, id);

	if (!peer->owes_read)
		peer->silent_since = v->now;
	peer->owes_read = true;
}

void peer_read_answered(struct volume *v, const struct rpc *rpc)
{
	struct peer *peer = peer_get(v, rpc->m.dst);
	nsec_t took = v->now - rpc->sent_at;

	peer->owes_read = false;
	peer->silent_since = v->now;
	if (rpc->sent_at == 0 || rpc->m.read.flags & READ_BACKGROUND) /* that may have waited in queues */
		return;
	peer->latency = peer->latency ? (7 * peer->latency + took) / 8 : took;
}

nsec_t peer_resend_after(struct volume *v, server_id_t id)
{
	return 2 * peer_rtt(v, id) + 200 * NSEC_MSEC + 2 * peer_get(v, id)->lag;
}

nsec_t peer_resend_max(struct volume *v, server_id_t id)
{
	return MAX(RESEND_MAX, peer_resend_after(v, id));
}

void peers_free(struct volume *v)
{
	struct peer *p, *next_peer;
	struct rpc *r, *next_rpc;

	HASH_ITER(hh, v->rpc.rpcs, r, next_rpc)
		rpc_cancel(r);
	HASH_ITER(hh, v->rpc.peers, p, next_peer) {
		timer_stop(v, &p->ask_timer);
		timer_stop(v, &p->compare_timer);
		HASH_DEL(v->rpc.peers, p);
		mem_free(p);
	}
}

/* --- requests --- */

/* Ids must differ from those of an earlier process, whose answers may still arrive. */
void rpc_init(struct volume *v)
{
	v->rpc.next_id = v->env->random(v->env) >> 1;
}

uint64_t rpc_new_id(struct volume *v)
{
	return ++v->rpc.next_id;
}

#define RPC_SPANS_MAX 6

/* The spans of a message. They come from the lists in msg.h, so that a new one cannot be forgotten. */
static unsigned rpc_spans(struct msg *m, struct span *out[RPC_SPANS_MAX])
{
	unsigned n = 0;

	switch (m->type) {
#define SPAN_u8(f, name)
#define SPAN_u16(f, name)
#define SPAN_u32(f, name)
#define SPAN_u64(f, name)
#define SPAN_ver(f, name)
#define SPAN_span(f, name) \
	CHECK(n < RPC_SPANS_MAX); \
	out[n++] = &(f)->name;
#define X(kind, name, ...) SPAN_##kind(f, name)
#define M(name, number, fields, ...) \
	case MSG_TYPE_##name: { \
		struct msg_##name *f UNUSED = &m->name; \
\
		fields(X) \
		break; \
	}
	MSG_LIST(M)
#undef M
#undef X
	case MSG_TYPE_MAX:
		break;
	}
	return n;
}

static void rpc_copy(struct rpc *rpc, const struct msg *m)
{
	struct span *span[RPC_SPANS_MAX];
	unsigned n;
	size_t total = 0;
	uint8_t *p;

	rpc->m = *m;
	n = rpc_spans(&rpc->m, span);
	for (unsigned i = 0; i < n; i++)
		total += span[i]->len;
	rpc->bytes = total ? mem_new(total) : NULL;
	p = rpc->bytes;
	for (unsigned i = 0; i < n; i++) {
		if (span[i]->len)
			memcpy(p, span[i]->p, span[i]->len);
		span[i]->p = p;
		p += span[i]->len;
	}
	if (rpc->m.payload.buf)
		iobuf_get(rpc->m.payload.buf);
}

/* How long the data in the answer may take on a slow link. */
static nsec_t answer_takes(const struct msg *m)
{
	bool data = m->type == MSG_TYPE_read && !(m->read.flags & READ_SUMS_ONLY);

	if (m->type == MSG_TYPE_copy) /* a repetition would send its pages again */
		return (nsec_t)(m->copy.sums.len / 8) * PAGE_BYTES * NSEC_SEC / ANSWER_RATE;
	return data ? m->read.len * NSEC_SEC / ANSWER_RATE : 0;
}

/* Nobody reports a disconnect if the server was never connected. The time counts across requests, since a read
 * is cancelled as soon as another replica has answered it. */
static void note_unconnected(struct volume *v, server_id_t id)
{
	struct peer *p = peer_get(v, id);

	if (!p->down_at)
		p->down_at = v->now + RESEND_MAX;
	p->down |= v->now >= p->down_at;
}

static void rpc_send(struct rpc *rpc)
{
	struct volume *v = rpc->v;
	int rc = v->env->send(v->env, &rpc->m);

	rpc->refused = rc < 0;
	if (rc == 0 && rpc->sent_at == 0)
		rpc->sent_at = v->now;
	if (rc == -ENOTCONN)
		note_unconnected(v, rpc->m.dst);
	if (rc == 0)
		rpc->end = peer_sent(v, rpc->m.dst);
	timer_set(v, &rpc->timer, v->now + rpc->wait + answer_takes(&rpc->m));
	rpc->wait = MIN(2 * rpc->wait, peer_resend_max(v, rpc->m.dst));
}

static void on_rpc_timer(struct volume *v, struct vol_timer *t)
{
	struct rpc *rpc = container_of(t, struct rpc, timer);

	if (peer_on_its_way(v, rpc->m.dst, msg_changed_file(&rpc->m), rpc->end))
		timer_set(v, t, v->now + rpc->wait);
	else
		rpc_send(rpc);
}

static struct rpc *rpc_new(struct volume *v, const struct msg *m,
                           bool (*done)(struct rpc *rpc, const struct msg *reply), void *ctx, unsigned tag)
{
	struct rpc *rpc = mem_new(sizeof(*rpc));

	rpc_copy(rpc, m);
	rpc->v = v;
	rpc->id = rpc->m.id = rpc_new_id(v);
	rpc->done = done;
	rpc->ctx = ctx;
	rpc->tag = tag;
	rpc->wait = peer_resend_after(v, m->dst);
	rpc->timer.fire = on_rpc_timer;
	HASH_ADD(hh, v->rpc.rpcs, id, sizeof(rpc->id), rpc);
	return rpc;
}

struct rpc *rpc_start(struct volume *v, const struct msg *m,
                      bool (*done)(struct rpc *rpc, const struct msg *reply), void *ctx, unsigned tag)
{
	struct rpc *rpc = rpc_new(v, m, done, ctx, tag);

	rpc_send(rpc);
	return rpc;
}

struct rpc *rpc_expect_leased(struct file *f, const struct msg *m,
                              bool (*done)(struct rpc *rpc, const struct msg *reply), void *ctx)
{
	struct rpc *rpc = rpc_new(f->v, m, done, ctx, 0);

	rpc->f = f;
	rpc->forwarded = true;
	return rpc;
}

#define ADDRESS(q) (full.q.file = f->ino, full.q.map = placement, full.q.epoch = f->lease.epoch)

struct rpc *rpc_start_leased(struct file *f, uint64_t placement, const struct msg *m,
                             bool (*done)(struct rpc *rpc, const struct msg *reply), void *ctx, unsigned tag)
{
	struct msg full = *m;
	struct rpc *rpc;

	switch ((int)m->type) {
	case MSG_TYPE_read:
		ADDRESS(read);
		full.read.block_shift = f->inode.catalog.block_shift;
		break;
	case MSG_TYPE_install:
		ADDRESS(install);
		full.install.block_shift = f->inode.catalog.block_shift;
		break;
	case MSG_TYPE_copy:
		ADDRESS(copy);
		full.copy.block_shift = f->inode.catalog.block_shift;
		break;
	case MSG_TYPE_list:
		ADDRESS(list);
		break;
	case MSG_TYPE_pins:
		ADDRESS(pins);
		break;
	case MSG_TYPE_seal:
		ADDRESS(seal);
		break;
	default:
		CHECK(m->type == MSG_TYPE_close);
		ADDRESS(close);
	}
	rpc = rpc_start(f->v, &full, done, ctx, tag);
	rpc->f = f;
	return rpc;
}

void rpc_cancel(struct rpc *rpc)
{
	if (!rpc)
		return;
	timer_stop(rpc->v, &rpc->timer);
	HASH_DEL(rpc->v->rpc.rpcs, rpc);
	iobuf_put(rpc->m.payload.buf);
	mem_free(rpc->bytes);
	mem_free(rpc);
}

nsec_t rpc_progress_until(struct rpc *const *rpc)
{
	nsec_t until = 0;

	for (unsigned i = 0; i < SLOTS; i++)
		if (rpc[i] && rpc[i]->progressed && !peer_get(rpc[i]->v, rpc[i]->m.dst)->down)
			until = MAX(until, rpc[i]->progressed + PROGRESS_HOLDS);
	return until;
}

/* What all replies to requests under a lease have. */
struct reply_head {
	bool fits; /* it is of the right type and about the right thing; otherwise the rest means nothing */
	unsigned status;
	uint64_t seal;
};

#define HEAD(request, r, same)                                                                                 \
	((struct reply_head){rpc->m.type == (request) && (r).file == rpc->f->ino && (same), (r).status,        \
	                     (r).seal})

static struct reply_head head_of(const struct rpc *rpc, const struct msg *m)
{
	const uint64_t epoch = rpc->f->lease.epoch;

	switch ((int)m->type) {
	case MSG_TYPE_read_reply:
		if (rpc->m.type == MSG_TYPE_copy)
			return HEAD(MSG_TYPE_copy, m->read_reply, m->read_reply.block == rpc->m.copy.block);
		return HEAD(MSG_TYPE_read, m->read_reply, m->read_reply.block == rpc->m.read.block);
	case MSG_TYPE_install_reply:
		return HEAD(MSG_TYPE_install, m->install_reply, true);
	case MSG_TYPE_list_reply:
		return HEAD(MSG_TYPE_list, m->list_reply, true);
	case MSG_TYPE_seal_reply:
		return HEAD(MSG_TYPE_seal, m->seal_reply, m->seal_reply.epoch == epoch);
	case MSG_TYPE_pins_reply:
		return HEAD(MSG_TYPE_pins, m->pins_reply, m->pins_reply.epoch == epoch);
	case MSG_TYPE_close_reply:
		return HEAD(MSG_TYPE_close, m->close_reply, m->close_reply.epoch == epoch);
	default:
		return (struct reply_head){0};
	}
}

/* Trap A4: a new disk, or a server that the file has left, has no seal, and obeys a holder that is fenced. So
 * the success of these requests counts only under a lease that is certain. */
static bool changes_replica(const struct rpc *rpc)
{
	return rpc->m.type == MSG_TYPE_seal || rpc->m.type == MSG_TYPE_install;
}

/* False: done() must not see the reply. *out says whether that is because of a seal. */
static bool reply_counts(const struct rpc *rpc, const struct msg *m, struct sealed *out)
{
	struct file *f = rpc->f;
	const struct reply_head head = head_of(rpc, m);

	if (!head.fits)
		return false;
	if (head.status == STATUS_STALE && f->lease.mode == LEASE_EXCLUSIVE) /* records may wait for it */
		file_report(f, OUTCOME_DELETED);
	if (head.seal <= f->lease.epoch)
		return head.status != STATUS_OK || !changes_replica(rpc) || !file_lease_in_doubt(f);
	peer_answered(f->v, m, head.status);
	if (m->type == MSG_TYPE_seal_reply)
		vol_log(f->v, "volume.seal",
		        "file=%" PRIu64 " epoch=%" PRIu64 " server=%u is sealed at %" PRIu64, f->ino,
		        f->lease.epoch, m->src, head.seal);
	*out = (struct sealed){f, head.seal};
	return false;
}

bool rpc_awaits(const struct volume *v, uint64_t id)
{
	const struct rpc *rpc;

	HASH_FIND(hh, v->rpc.rpcs, &id, sizeof(id), rpc);
	return rpc != NULL;
}

/* After a higher seal the rpc stays: the room that started it still points to it, and cancels it when the lease
 * ends. */
struct sealed rpc_recv(struct volume *v, const struct msg *m)
{
	struct sealed sealed = {0};
	struct rpc *rpc;
	uint64_t id = m->id;

	HASH_FIND(hh, v->rpc.rpcs, &id, sizeof(id), rpc);
	if (!rpc || rpc->m.dst != m->src)
		return sealed;
	peer_get(v, m->src)->down = false;
	if (m->type == MSG_TYPE_read_reply && m->read_reply.status == STATUS_PENDING) {
		rpc->progressed = rpc->sent_at = v->now; /* seeks must not make a silence seem usual (P6) */
		return sealed;
	}
	peer_took(v, m->src, rpc->sent_at);
	if ((rpc->f && !reply_counts(rpc, m, &sealed)) || !rpc->done(rpc, m)) {
		rpc->refused |= rpc->forwarded;
		rpc->sent_at = 0; /* the time of the next answer must not be measured from here */
		return sealed;    /* the timer sends the request again */
	}
	HASH_FIND(hh, v->rpc.rpcs, &id, sizeof(id), rpc); /* done() may have cancelled and freed it */
	rpc_cancel(rpc);
	return sealed;
}

void peer_connected(struct volume *v, server_id_t peer)
{
	struct peer *p = peer_get(v, peer);
	struct rpc *rpc, *next;

	p->reconnected = p->down;
	p->down = false;
	p->down_at = 0;
	p->connected = true;
	HASH_ITER(hh, v->rpc.rpcs, rpc, next)
		if (rpc->m.dst == peer && !rpc->forwarded && (rpc->refused || p->reconnected)) {
			rpc->wait = peer_resend_after(v, peer);
			rpc_send(rpc);
		}
}

void peer_disconnected(struct volume *v, server_id_t peer)
{
	struct peer *p = peer_get(v, peer);

	p->down = true;
	p->connected = false;
	p->disconnects++;
	space_peer_down(v, peer);
}
