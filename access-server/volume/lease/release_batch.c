/* Gives back leases that nobody asked for, many in one message (op_releases). A log entry for each would cost
 * more than creating a small file. In the same way the catalog learns size and times of files that were closed
 * a while ago and are still held, which saves an attribute record on three replicas for each.
 *
 * A message takes releases for a few milliseconds (GATHER). If the leader asks for one of the files, because
 * somebody looks at it, the message is sent at once. A file that leaves PHASE_RELEASE before the answer takes
 * no part any more. If the answer is lost, op_reclaim tells what became of the release, as with op_release. */
#include "access-server/volume/lease/machine.h"

#include "common/wire/release.h"

#define GATHER (4 * NSEC_MSEC)
#define FILES_MAX 128
/* By then the catalog was told size and times; otherwise a record is written. */
#define TOLD_WITHIN (4 * NSEC_SEC)

struct releases {
	struct releases *prev, *next;
	bool sent;
	bool shows; /* it is sent without files, too */
	nsec_t sent_at;
	struct session_call call;
	struct volume *v;
	ticket_t ticket;
	unsigned n;
	struct file *file[FILES_MAX]; /* NULL: the file does not take part any more */
	uint8_t bytes[FILES_MAX][RELEASE_BYTES];
};

void releases_leave(struct file *f)
{
	if (f->lease.batch)
		f->lease.batch->file[f->lease.batch_at] = NULL;
	f->lease.batch = NULL;
	report_over(f);
}

static void accepted(struct file *f, const uint8_t bytes[RELEASE_BYTES])
{
	struct cursor c = {bytes, RELEASE_BYTES, false};
	struct msg m;

	CHECK(release_take(&c, 0, &m));
	report_accepted(f, &m.op_release);
}

enum status releases_status(const struct msg *m, uint64_t ino)
{
	struct cursor c = {m->r_hold.refused.p, m->r_hold.refused.len, false};

	if (m->type != MSG_TYPE_r_hold || m->r_hold.status != STATUS_OK)
		return (enum status)m->r_status.status;
	while (c.left >= REFUSED_FILE_BYTES) {
		uint64_t refused = cursor_u64(&c);
		enum status status = (enum status)cursor_u16(&c);

		if (refused == ino)
			return status;
	}
	return STATUS_OK;
}

/* True if the file is not held any more, whatever this server does. */
static bool is_final(enum status status)
{
	return status != STATUS_OK && status != STATUS_BUSY && status != STATUS_NOT_LEADER;
}

static void note_shown(const struct releases *r)
{
	struct volume *v = r->v;
	const nsec_t session_left = MAX(session_valid_until(v->session) - v->now, 0);

	for (struct peer *p = v->rpc.peers; p; p = p->hh.next) {
		if (!p->unshown_since || p->unshown_since > r->sent_at)
			continue;
		p->unshown_since = 0;
		if (p->connected)
			p->doubted_until = v->now + 2 * session_left;
	}
}

static void on_answer(struct session_call *c, const struct msg *m)
{
	struct releases *r = container_of(c, struct releases, call);
	enum status status;

	DL_DELETE(r->v->lease.sent, r);
	if (r->shows)
		note_shown(r);
	for (unsigned i = 0; i < r->n; i++) {
		struct file *f = r->file[i];

		if (!f)
			continue;
		status = m ? releases_status(m, f->ino) : STATUS_NO_SESSION;
		if (f->lease.phase == PHASE_IDLE && status == STATUS_OK)
			accepted(f, r->bytes[i]);
		releases_leave(f);
		if (m &&
		    (f->lease.phase == PHASE_RELEASE || (f->lease.phase == PHASE_IDLE && is_final(status))))
			lease_released(f, status, r->ticket); /* without an answer see op_reclaim */
	}
	mem_free(r);
}

/* How far all servers acknowledged writes to this server: see servers_shown(). */
static struct span shown(struct volume *v)
{
	uint8_t *bytes = mem_new_array(HASH_COUNT(v->rpc.peers) + 1, PEER_SHOWN_MAX), *p = bytes;
	const struct peer *peer;

	for (peer = v->rpc.peers; peer; peer = peer->hh.next)
		p = peer_shown(peer, p);
	return (struct span){bytes, (uint32_t)(p - bytes)};
}

static void send(struct releases *r)
{
	struct msg m = {.type = MSG_TYPE_op_releases};
	unsigned n = 0;

	for (unsigned i = 0; i < r->n; i++) {
		if (!r->file[i])
			continue;
		r->file[n] = r->file[i];
		r->file[n]->lease.batch_at = n;
		memmove(r->bytes[n++], r->bytes[i], RELEASE_BYTES);
	}
	r->n = n;
	if (n == 0 && !r->shows) {
		mem_free(r);
		return;
	}
	r->sent = true;
	r->sent_at = r->v->now;
	DL_APPEND(r->v->lease.sent, r);
	m.op_releases.files = (struct span){r->bytes[0], n * RELEASE_BYTES};
	m.op_releases.shown = shown(r->v);
	r->ticket = ticket_take(r->v);
	r->call.done = on_answer;
	session_call(r->v->session, &r->call, &m);
	mem_free((void *)(uintptr_t)m.op_releases.shown.p);
}

/* Only within a valid session: in a later one these leases may belong to others. */
static void push(struct volume *v, struct vol_timer *t)
{
	struct releases *r;

	if (!vol_session_valid(v)) {
		timer_set(v, t, v->now + 10 * GATHER);
		return;
	}
	timer_stop(v, t);
	while ((r = v->lease.unsent)) {
		DL_DELETE(v->lease.unsent, r);
		send(r);
	}
}

void releases_hurry(struct file *f)
{
	if (f->lease.batch && !f->lease.batch->sent)
		push(f->v, &f->v->lease.push);
}

/* The message that is being filled. It leaves after `wait` at the latest. */
static struct releases *next_message(struct volume *v, nsec_t wait)
{
	struct releases *r = v->lease.unsent ? v->lease.unsent->prev : NULL;

	if (!r || r->n == FILES_MAX) {
		r = mem_new(sizeof(*r));
		r->v = v;
		DL_APPEND(v->lease.unsent, r);
		v->lease.push.fire = push;
	}
	timer_set_sooner(v, &v->lease.push, v->now + wait);
	return r;
}

void releases_peer_down(struct volume *v, server_id_t peer)
{
	struct peer *p = peer_get(v, peer);

	if (!p->connected || !p->acked.journal)
		return;
	p->unshown_since = v->now;
	next_message(v, GATHER)->shows = true;
}

static void add(struct file *f, const struct msg_op_release *m, nsec_t wait)
{
	struct volume *v = f->v;
	struct releases *r;

	releases_leave(f); /* an older message about it does not count any more */
	r = next_message(v, wait);
	release_put(m, r->bytes[r->n]);
	f->lease.batch = r;
	f->lease.batch_at = r->n;
	r->file[r->n++] = f;
	if (r->n == FILES_MAX)
		push(v, &v->lease.push);
}

void releases_add(struct file *f, const struct msg_op_release *m)
{
	add(f, m, f->lease.releasing || f->lease.gone ? GATHER : 0);
}

bool releases_tell(struct file *f)
{
	struct msg_op_release m = {.to = LEASE_EXCLUSIVE};

	if (f->inode.reporting || f->engine.handles || f->lease.recalled || f->lease.call ||
	    !file_quiescent(f) || !report_suffices(f) || !stale_empty(&f->blocks.stale) ||
	    f->lease.stale_reported || f->blocks.unsynced_n || deleg_find_new(f->v, f->ino) ||
	    f->blocks.pinned || !vol_session_valid(f->v))
		return false;
	report_fill(f, REPORT_CURRENT, &m);
	add(f, &m, GATHER);
	report_sent(f);
	return true;
}

void releases_on_attr_timer(struct volume *v, struct vol_timer *t)
{
	struct file *f = container_of(t, struct file, inode.timer);

	if (f->lease.mode != LEASE_EXCLUSIVE ||
	    !(f->inode.size_dirty || f->inode.times_dirty || f->inode.durable.times_ahead))
		return;
	if (f->lease.phase != PHASE_IDLE || releases_tell(f) || !attr_write_ahead(f))
		timer_set(v, t, v->now + TOLD_WITHIN);
}

void releases_fini(struct volume *v)
{
	struct releases *r, *next;

	timer_stop(v, &v->lease.push);
	DL_FOREACH_SAFE(v->lease.unsent, r, next)
		mem_free(r);
	DL_FOREACH_SAFE(v->lease.sent, r, next) {
		session_cancel(v->session, &r->call);
		mem_free(r);
	}
}
