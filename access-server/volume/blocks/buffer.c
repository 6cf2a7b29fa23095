/* Room in the write buffer (P8). A write waits while its file has as much unsettled as it may
 * (common/schedule/backlog.h), or while the buffer is full. The writes of one file get room in the order of
 * their arrival; among files, the one that has least in the buffer goes first. The last eighth of the buffer is
 * only for files that have little in it.
 *
 * A mount lets no write begin during a flush, but other clients go on. While such a client flushes often, its
 * large writes are kept to two round trips of unflushed data, and its small ones may pass them (trap N2).
 *
 * A recall waits for the kernel, and the kernel for its writebacks. So these are not bound by their file's
 * backlog, and may exceed the buffer by a quarter. */
#include "access-server/volume/blocks/writer.h"

#define LITTLE_SHARE 256 /* of the buffer */
#define SOUGHT_FOR (2 * NSEC_SEC)
#define COMMITS_WITHIN (250 * NSEC_MSEC)
#define SMALL_WRITE (32u << 10)
#define PASSED_MAX (512u << 10)
/* How long servers may take to promise space, before a stale replica is repaired for it. */
#define PROMISES_TAKE (100 * NSEC_MSEC)

/* --- space on the replicas --- */

/* The write waits until two replicas promise space. Perhaps one has to be repaired first. Writes to other
 * files need not wait for that. */
bool space_wait(struct file *f, struct vol_req *req)
{
	req_push(&f->v->blocks.unpromised, req);
	if (!f->v->blocks.retrying && !stale_empty(&f->blocks.stale))
		resync_schedule(f, PROMISES_TAKE);
	return true;
}

static void space_retry(struct volume *v, void (*step)(struct volume *v))
{
	unsigned n = 0;

	if (!v->blocks.unpromised)
		return;
	for (struct vol_req *req = v->blocks.unpromised; req; req = rs(req)->next)
		n++;
	while (n-- > 0 && v->blocks.unpromised) {
		struct vol_req *req = req_pop(&v->blocks.unpromised);

		file_requeue(rs(req)->f, req);
		step(v);
	}
	if (!v->blocks.unpromised)
		space_none_waits(v);
}

static void space_leave(struct file *f)
{
	struct vol_req *req, *next;

	for (req = f->v->blocks.unpromised; req; req = next) {
		next = rs(req)->next;
		if (rs(req)->f != f)
			continue;
		req_remove(req);
		file_enqueue(f, req);
	}
}

const struct vol_req *space_waiter(const struct file *f)
{
	struct vol_req *req = f->v->blocks.unpromised;

	while (req && rs(req)->f != f)
		req = rs(req)->next;
	return req;
}

bool space_waits(const struct file *f)
{
	return space_waiter(f) != NULL;
}

/* --- space in the buffer --- */

static bool buffer_takes(const struct file *f, const struct vol_req *req)
{
	const struct volume *v = f->v;
	/* Entries share their data with records, but may stay longer. A replay has its entry already. */
	const uint64_t used = MAX(v->blocks.buffered, req->flags & VOL_F_REPLAY ? 0 : v->ledger.bytes);
	uint64_t limit = v->config.buffer_bytes;

	if (req->flags & VOL_F_WRITEBACK)
		limit += limit / 4;
	else if (MAX(f->blocks.backlog.unsettled, f->ledger.bytes) + req->data.len > limit / LITTLE_SHARE)
		limit -= limit / 8;
	return used == 0 || used + req->data.len <= limit;
}

static bool beside_commits(const struct file *f, const struct vol_req *req)
{
	return req->beside_flushes &&
	       (f->io.flushing || (f->io.synced_at && f->v->now < f->io.synced_at + COMMITS_WITHIN));
}

static bool may_pass(const struct file *f, const struct vol_req *req)
{
	return beside_commits(f, req) && req->data.len <= SMALL_WRITE &&
	       f->blocks.no_room->data.len > SMALL_WRITE && f->blocks.passed < PASSED_MAX;
}

static bool backlog_takes(struct file *f, const struct vol_req *req)
{
	struct volume *v = f->v;
	struct backlog_ask ask = {.bytes = req->data.len, .least = v->config.backlog_bytes,
	                          .sought = f->io.sought_at && v->now < f->io.sought_at + SOUGHT_FOR,
	                          .commits = req->data.len > SMALL_WRITE && beside_commits(f, req),
	                          .relayed = f->blocks.relayed > 0};
	nsec_t again;

	if ((f->blocks.backlog.unsettled + ask.bytes <= ask.least / 2 && !ask.commits) || !f->blocks.kept ||
	    req->flags & VOL_F_WRITEBACK)
		return true;
	for (unsigned i = 0; i < SLOTS && f->blocks.site[i]; i++) {
		const server_id_t server = f->blocks.kept->b->server[i];

		ask.rtt = MAX(ask.rtt, peer_rtt(v, server));
		ask.replica_down |= peer_unwell(v, server) || v->now < peer_get(v, server)->bulk.lags_until;
	}
	again = backlog_wait(&f->blocks.backlog, &ask, v->now);
	if (again != 0 && again != NSEC_NEVER)
		timer_set_sooner(v, &v->blocks.room_timer, again);
	return again == 0;
}

bool buffer_has_room(struct file *f, const struct vol_req *req)
{
	if (!f->blocks.no_room || req == f->v->blocks.given_room)
		f->blocks.passed = 0;
	else if (may_pass(f, req))
		f->blocks.passed += req->data.len;
	else if (!(req->flags & VOL_F_WRITEBACK))
		return false;
	return backlog_takes(f, req) && buffer_takes(f, req);
}

void buffer_wait(struct file *f, struct vol_req *req)
{
	struct volume *v = f->v;

	if (req == v->blocks.given_room) {
		req_push_front(&f->blocks.no_room, req);
		v->blocks.given_room = NULL;
	} else {
		req_push(&f->blocks.no_room, req);
	}
	if (!f->blocks.crowded_prev)
		DL_APPEND2(v->blocks.crowded, f, blocks.crowded_prev, blocks.crowded_next);
}

static void uncrowd(struct file *f)
{
	if (!f->blocks.crowded_prev)
		return;
	DL_DELETE2(f->v->blocks.crowded, f, blocks.crowded_prev, blocks.crowded_next);
	f->blocks.crowded_prev = NULL;
}

static struct file *next_file(struct volume *v)
{
	struct file *f, *next, *best = NULL;

	DL_FOREACH_SAFE2(v->blocks.crowded, f, next, blocks.crowded_next) {
		if (!f->blocks.no_room)
			uncrowd(f);
		else if ((!best || f->blocks.backlog.unsettled < best->blocks.backlog.unsettled) &&
		         backlog_takes(f, f->blocks.no_room))
			best = f;
	}
	return best && buffer_takes(best, best->blocks.no_room) ? best : NULL;
}

void buffer_retry(struct volume *v, void (*step)(struct volume *v))
{
	struct file *f;

	v->blocks.retrying = true;
	space_retry(v, step);
	while ((f = next_file(v))) {
		v->blocks.given_room = req_pop(&f->blocks.no_room);
		file_requeue(f, v->blocks.given_room);
		step(v);
		if (!v->blocks.given_room)
			break; /* it waits again: there is no memory for its copy */
	}
	v->blocks.given_room = NULL;
	v->blocks.retrying = false;
}

/* The lease is ending. Requests that wait for room or space now wait for the next lease. */
void buffer_leave(struct file *f)
{
	struct vol_req *req;

	while ((req = req_pop(&f->blocks.no_room)))
		file_enqueue(f, req);
	uncrowd(f);
	space_leave(f);
}

bool buffer_waits(const struct file *f)
{
	return f->blocks.no_room || space_waits(f);
}

bool vol_waits_for_buffer(const struct vol_req *req)
{
	const struct req_state *s = (const struct req_state *)(const void *)req->backend;

	if (!s->f) /* what has no file yet waits for a limit, or for the session */
		return s->list && file_project(req->ino) && !(s->flags & REQ_CHARGED);
	return s->list == &s->f->blocks.no_room;
}
