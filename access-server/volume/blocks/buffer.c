/* Room in the write buffer (P8). A write waits while its file has as much unsettled as it may
 * (common/schedule/backlog.h), or while the buffer is full. The writes of one file get room in the order of
 * their arrival; among files, the one that has least in the buffer goes first. The last eighth of the buffer is
 * only for files that have little in it.
 *
 * A recall waits for the kernel, and the kernel for its writebacks. So these are not bound by their file's
 * backlog, and may exceed the buffer by a quarter. */
#include "access-server/volume/parts.h"

#define LITTLE_SHARE 256 /* of the buffer */
#define SOUGHT_FOR (2 * NSEC_SEC)

static bool buffer_takes(const struct file *f, const struct vol_req *req)
{
	const struct volume *v = f->v;
	uint64_t limit = PLANTED(VOLUME_BUG_UNBOUNDED) ? UINT64_MAX / 2 : v->config.buffer_bytes;

	if (req->flags & VOL_F_WRITEBACK)
		limit += limit / 4;
	else if (f->backlog.unsettled + req->data.len > limit / LITTLE_SHARE)
		limit -= limit / 8;
	return v->buffered == 0 || v->buffered + req->data.len <= limit;
}

static bool backlog_takes(struct file *f, const struct vol_req *req)
{
	struct volume *v = f->v;
	struct backlog_ask ask = {.bytes = req->data.len, .least = v->config.backlog_bytes,
	                          .sought = f->sought_at && v->now < f->sought_at + SOUGHT_FOR};
	nsec_t again;

	if (f->backlog.unsettled + ask.bytes <= ask.least / 2 || !f->kept || req->flags & VOL_F_WRITEBACK ||
	    PLANTED(VOLUME_BUG_UNBOUNDED))
		return true;
	for (unsigned i = 0; i < REPLICAS; i++) {
		ask.rtt = MAX(ask.rtt, peer_rtt(v, f->kept->b->server[i]));
		ask.replica_down |= peer_unwell(v, f->kept->b->server[i]);
	}
	again = backlog_wait(&f->backlog, &ask, v->now);
	if (again != 0 && again != NSEC_NEVER)
		timer_set_sooner(v, &v->room_timer, again);
	return again == 0;
}

bool room_has(struct file *f, const struct vol_req *req)
{
	if (PLANTED(VOLUME_BUG_ALL_WAIT) && f->v->unpromised)
		return false;
	if (f->no_room && req != f->v->given_room && !(req->flags & VOL_F_WRITEBACK))
		return false;
	return backlog_takes(f, req) && buffer_takes(f, req);
}

void room_wait(struct file *f, struct vol_req *req)
{
	struct volume *v = f->v;

	if (req == v->given_room) {
		req_push_front(&f->no_room, req);
		v->given_room = NULL;
	} else {
		req_push(&f->no_room, req);
	}
	if (!f->crowded_prev)
		DL_APPEND2(v->crowded, f, crowded_prev, crowded_next);
}

static void uncrowd(struct file *f)
{
	if (!f->crowded_prev)
		return;
	DL_DELETE2(f->v->crowded, f, crowded_prev, crowded_next);
	f->crowded_prev = NULL;
}

/* A file whose requests are running is left to the next tick. */
static struct file *next_file(struct volume *v)
{
	struct file *f, *next, *best = NULL;

	DL_FOREACH_SAFE2(v->crowded, f, next, crowded_next) {
		if (!f->no_room)
			uncrowd(f);
		else if (!f->in_run && (!best || f->backlog.unsettled < best->backlog.unsettled) &&
		         backlog_takes(f, f->no_room))
			best = f;
	}
	return best && buffer_takes(best, best->no_room) ? best : NULL;
}

void room_retry(struct volume *v)
{
	struct file *f;

	if (v->in_room)
		return;
	v->in_room = true;
	space_retry(v);
	while ((f = next_file(v))) {
		v->given_room = req_pop(&f->no_room);
		req_push_front(&f->waiting, v->given_room);
		file_run(f);
		if (!v->given_room)
			break; /* it waits again: there is no memory for its copy */
	}
	v->given_room = NULL;
	v->in_room = false;
}

/* The lease is ending. Requests that wait for room or space now wait for the next lease. */
void room_leave(struct file *f)
{
	struct vol_req *req;

	while ((req = req_pop(&f->no_room)))
		req_push(&f->waiting, req);
	uncrowd(f);
	space_leave(f);
}

bool room_waits(const struct file *f)
{
	return f->no_room || space_waits(f);
}

bool vol_waits_for_room(const struct vol_req *req)
{
	const struct req_state *s = (const struct req_state *)(const void *)req->backend;

	return s->f && s->list == &s->f->no_room;
}
