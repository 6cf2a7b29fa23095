#include "hint-server/raft/transfer_send.h"

#include "common/base/mem.h"
#include "common/base/trace.h"

#define CHUNK (256u << 10)
#define WINDOW_MIN (4 * CHUNK)
/* Unless the connection paces the chunks, the window follows the link: heartbeats wait behind all of it. */
#define TAKES_MORE (50 * NSEC_MSEC)
#define TAKES_LESS (100 * NSEC_MSEC)
#define RESEND (500 * NSEC_MSEC)
#define RESEND_MAX (15 * NSEC_SEC)
#define IDLE_MAX (30 * NSEC_SEC)  /* a silent receiver has all of it, or starts again */
/* An image that nobody reads is dropped after this time. A voter that has all of it may take long to install
 * it on a slow disk, and needs the log from there on. */
#define KEPT_FOR (600 * NSEC_SEC)
#define INSTALLED_WITHIN (5 * NSEC_SEC) /* who asks for it again after that has lost it */
#define AGAIN (10 * NSEC_MSEC)    /* if the thread for copies was busy */
#define EXPORT_FAILED (5 * NSEC_SEC)

struct transfer {
	server_id_t peer;      /* 0: unused */
	uint64_t term;
	uint64_t oldest;       /* an image below this index is of no use */
	uint64_t index;        /* of the image being sent; 0: waits for one */
	uint64_t acked, sent;
	uint64_t window;
	uint64_t timed;        /* when this offset is acknowledged, the time since timed_at counts; 0: none */
	nsec_t timed_at;
	bool unread;           /* the next part has to come from the disk */
	bool asked_again;      /* though everything was acknowledged */
	nsec_t resend_at;
	nsec_t patience;       /* how long a window took lately; do not send it again sooner */
	nsec_t heard;
};

struct snapshots {
	struct env *env;
	const struct snapshots_ops *ops;
	void *ctx;
	struct image out;      /* one image for all voters that lag */
	nsec_t out_used;
	bool exporting;        /* being made: must not be read or dropped */
	bool unwanted;         /* ... and to be dropped when it is complete */
	bool loading;
	nsec_t export_at;      /* no new attempt before this */
	struct transfer transfer[VOTER_PEERS_MAX];
};

struct snapshots *snapshots_new(struct env *env, const struct snapshots_ops *ops, void *ctx)
{
	struct snapshots *s = mem_new(sizeof(*s));

	s->env = env;
	s->ops = ops;
	s->ctx = ctx;
	s->out.fd = -1;
	return s;
}

void snapshots_free(struct snapshots *s)
{
	if (!s)
		return;
	image_drop(&s->out);
	mem_free(s);
}

void snapshots_stop(struct snapshots *s)
{
	memset(s->transfer, 0, sizeof(s->transfer));
	s->unwanted = s->exporting;
	if (!s->exporting)
		image_drop(&s->out);
}

uint64_t snapshots_need(const struct snapshots *s)
{
	return !s->exporting && s->out.total ? s->out.index : UINT64_MAX;
}

/* It has acknowledged everything. Raft answers itself, once it is installed. */
static bool delivered(const struct snapshots *s, const struct transfer *t)
{
	return t->peer && t->index && t->acked == s->out.total;
}

/* --- sending --- */

static void load(struct snapshots *s, struct transfer *t, size_t len)
{
	t->unread = true;
	if (s->loading)
		return;
	s->loading = true;
	if (s->ops->load(s->ctx, &s->out, t->sent, len))
		s->loading = false;
}

static bool paced(const struct snapshots *s)
{
	return s->env->levels.cluster >= LEVEL_PARTS;
}

/* As a payload the chunk waits for its turn on the connection, like the data of a repair. By its id the
 * connection drops a repetition while the first still waits. The window bounds the memory. */
static int send_chunk(struct snapshots *s, const struct transfer *t, uint32_t len)
{
	struct iobuf *buf = iobuf_new_reserve(len);
	struct msg m = {.type = MSG_TYPE_snapshot_chunk, .dst = t->peer};
	int rc = image_read(&s->out, t->sent, buf->data, len);

	m.snapshot_chunk = (struct msg_snapshot_chunk){
		.term = t->term, .index = s->out.index, .snapshot_term = s->out.term,
		.total = s->out.total, .off = t->sent,
	};
	if (paced(s)) {
		m.payload = (struct slice){buf, 0, len};
		m.priority = PRIORITY_BACKGROUND;
		m.id = (s->out.index << 40) + t->sent + 1;
	} else {
		m.snapshot_chunk.bytes = (struct span){buf->data, len};
	}
	if (rc == 0)
		s->ops->send(s->ctx, &m);
	iobuf_put(buf);
	return rc;
}

static void send_window(struct snapshots *s, struct transfer *t)
{
	nsec_t now = s->env->now(s->env);

	t->unread = false;
	while (t->sent < s->out.total && t->sent < t->acked + t->window) {
		uint32_t len = (uint32_t)MIN(CHUNK, s->out.total - t->sent);
		int rc = send_chunk(s, t, len);

		if (rc == -EAGAIN) {
			load(s, t, (size_t)MIN(t->window, s->out.total - t->sent));
			break;
		}
		if (rc) {
			t->peer = 0;
			return;
		}
		t->sent += len;
		if (!t->timed) {
			t->timed = t->sent;
			t->timed_at = now;
		}
	}
	t->resend_at = now + t->patience;
}

static void send_again(struct snapshots *s, struct transfer *t)
{
	t->sent = t->acked;
	t->timed = 0;
	t->window = paced(s) ? SNAPSHOT_WINDOW_MAX : WINDOW_MIN;
	send_window(s, t);
}

static struct transfer *transfer_of(struct snapshots *s, server_id_t peer)
{
	struct transfer *unused = NULL;

	for (unsigned i = 0; i < VOTER_PEERS_MAX; i++) {
		if (s->transfer[i].peer == peer)
			return &s->transfer[i];
		if (!s->transfer[i].peer && !unused)
			unused = &s->transfer[i];
	}
	return unused;
}

static bool serves(const struct snapshots *s, const struct transfer *t)
{
	return !s->exporting && s->out.total && s->out.index >= t->oldest;
}

static void begin_sending(struct snapshots *s, struct transfer *t)
{
	t->index = s->out.index;
	t->acked = 0;
	t->asked_again = false;
	t->patience = RESEND;
	t->heard = s->out_used = s->env->now(s->env);
	send_again(s, t);
}

/* Voters that receive the present image start again with the new one. */
static void begin_export(struct snapshots *s)
{
	for (unsigned i = 0; i < VOTER_PEERS_MAX; i++) {
		if (delivered(s, &s->transfer[i]))
			s->transfer[i].peer = 0;
		s->transfer[i].index = 0;
	}
	image_drop(&s->out);
	s->export_at = s->env->now(s->env) + AGAIN;
	s->exporting = true;
	if (s->ops->export(s->ctx, &s->out))
		s->exporting = false;
}

void snapshots_exported(struct snapshots *s, int rc, uint64_t index, uint64_t term)
{
	bool drop = rc || s->unwanted;

	s->exporting = s->unwanted = false;
	if (drop) {
		s->export_at = s->env->now(s->env) + (rc ? EXPORT_FAILED : 0);
		image_drop(&s->out);
		return;
	}
	s->out.index = index;
	s->out.term = term;
	TRACE("snapshot.export index term total", s->out.index, s->out.term, s->out.total, 0);
	for (unsigned i = 0; i < VOTER_PEERS_MAX; i++)
		if (s->transfer[i].peer && serves(s, &s->transfer[i]))
			begin_sending(s, &s->transfer[i]);
}

void snapshots_loaded(struct snapshots *s)
{
	s->loading = false;
}

void snapshots_start(struct snapshots *s, server_id_t peer, uint64_t term, uint64_t oldest)
{
	struct transfer *t = transfer_of(s, peer);

	if (!t)
		return;
	if (t->peer && t->term == term && MAX(t->oldest, t->index) >= oldest) {
		t->oldest = MAX(t->oldest, oldest);
		t->asked_again = delivered(s, t);
		return;
	}
	*t = (struct transfer){.peer = peer, .term = term, .oldest = oldest};
	if (serves(s, t))
		begin_sending(s, t);
	else if (!s->exporting)
		begin_export(s);
}

void snapshots_again(struct snapshots *s, server_id_t peer)
{
	struct transfer *t = transfer_of(s, peer);

	if (t && t->peer == peer && t->index) {
		t->patience = RESEND;
		t->resend_at = 0;
	}
}

static void fit_window(struct transfer *t, nsec_t now)
{
	if (!t->timed || t->acked < t->timed)
		return;
	if (now - t->timed_at < TAKES_MORE)
		t->window = MIN(t->window + CHUNK, SNAPSHOT_WINDOW_MAX);
	else if (now - t->timed_at > TAKES_LESS)
		t->window = MAX(t->window - CHUNK, WINDOW_MIN);
	t->timed = 0;
}

void snapshots_ack(struct snapshots *s, const struct msg *m)
{
	const struct msg_snapshot_ack *a = &m->snapshot_ack;
	struct transfer *t = transfer_of(s, m->src);
	nsec_t now = s->env->now(s->env);

	if (!t || t->peer != m->src || !t->index || a->index != t->index || a->term != t->term ||
	    a->off > s->out.total || delivered(s, t))
		return;
	if (a->off > t->acked)
		t->patience = MIN(MAX(RESEND, 2 * (now - t->heard) * (nsec_t)(t->window / CHUNK)), RESEND_MAX);
	t->heard = s->out_used = now;
	if (a->off < t->acked) { /* it crashed, and starts again */
		t->sent = a->off;
		t->timed = 0;
	}
	t->acked = a->off;
	t->sent = MAX(t->sent, a->off);
	if (!paced(s))
		fit_window(t, now);
	if (!delivered(s, t))
		send_window(s, t);
}

/* --- the end --- */

bool snapshots_progress(const struct snapshots *s, server_id_t peer, uint64_t *done, uint64_t *total)
{
	for (unsigned i = 0; i < VOTER_PEERS_MAX; i++) {
		const struct transfer *t = &s->transfer[i];

		if (t->peer != peer)
			continue;
		*done = t->index ? t->acked : 0;
		*total = t->index ? s->out.total : 0;
		return true;
	}
	return false;
}

void snapshots_over(struct snapshots *s, server_id_t peer)
{
	struct transfer *t = transfer_of(s, peer);
	bool needed = s->exporting;

	if (!t || t->peer != peer)
		return;
	t->peer = 0;
	for (unsigned i = 0; i < VOTER_PEERS_MAX; i++)
		needed |= s->transfer[i].peer != 0;
	if (!needed)
		image_drop(&s->out);
}

nsec_t snapshots_tick(struct snapshots *s, nsec_t now)
{
	nsec_t next = NSEC_NEVER;
	bool used = false, waiting = false;

	for (unsigned i = 0; i < VOTER_PEERS_MAX; i++) {
		struct transfer *t = &s->transfer[i];

		if (!t->peer)
			continue;
		if (delivered(s, t)) {
			if (t->asked_again && now - t->heard >= INSTALLED_WITHIN)
				begin_sending(s, t);
			next = t->asked_again ? MIN(next, t->heard + INSTALLED_WITHIN) : next;
			continue;
		}
		if (!t->index) {
			used = waiting = true;
			continue;
		}
		if (now - t->heard > IDLE_MAX) {
			t->peer = 0;
			continue;
		}
		used = true;
		if (t->unread && !s->loading)
			send_window(s, t);
		else if (now >= t->resend_at) {
			t->patience = MIN(2 * t->patience, RESEND_MAX);
			send_again(s, t);
		}
		next = MIN(next, t->unread ? now + AGAIN : t->resend_at);
	}
	if (waiting && !s->exporting && now >= s->export_at)
		begin_export(s);
	if (waiting && !s->exporting)
		next = MIN(next, MAX(s->export_at, now));
	if (!used && !s->exporting && s->out.total && now - s->out_used > KEPT_FOR)
		snapshots_stop(s);
	return next;
}
