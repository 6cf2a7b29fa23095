/* Ending, in this order: the front ends' dirty data, the volume's, the leases, the front ends, the connections.
 * Normally nothing is lost. If the cluster does not answer, the server gives up after STOP_WITHIN; the log
 * then names the files that lose data and how much, and the exit status says so too. */
#include "access-server/access.h"

#include <stdio.h>

#include "common/base/clock.h"
#include "common/base/log.h"

#define STOP_WITHIN (20 * NSEC_SEC) /* since the cluster last answered */
#define STOP_LATEST (55 * NSEC_SEC) /* in all; a little less than core and hint servers wait for this one */
#define FENCED_STOP_WITHIN (3 * NSEC_SEC) /* when no data waits to be written */
#define RELEASE_WITHIN (3 * NSEC_SEC)
#define GIVE_BACK_EVERY (100 * NSEC_MSEC)

static void end_if_done(struct access *a);
static void close_fronts(struct access *a);

static void on_stopped(void *ctx)
{
	struct access *a = ctx;

	a->stopping--;
	end_if_done(a);
}

static void on_flushed(void *ctx)
{
	struct access *a = ctx;

	if (--a->flushing > 0)
		return;
	a->phase = STOP_SYNC;
	vol_end_changes(a->volume);
}

/* False: no front end has a cache to flush. */
static bool flush_fronts(struct access *a)
{
	bool any = false;

	a->flushing = 1; /* for this loop, as one may be done at once */
	FOR_EACH_FRONT(a, f, flush) {
		a->flushing++;
		if (f->row->flush(f->self, on_flushed, a))
			any = true;
		else
			a->flushing--;
	}
	if (!any)
		return false;
	a->phase = STOP_FLUSH;
	on_flushed(a);
	return true;
}

static uint64_t dirty_in_fronts(const struct access *a)
{
	uint64_t bytes = 0;

	FOR_EACH_FRONT(a, f, dirty_bytes)
		bytes += f->row->dirty_bytes(f->self);
	return bytes;
}

static bool nothing_to_save(const struct access *a)
{
	struct vol_stats stats;

	if (!a->volume)
		return true;
	vol_get_stats(a->volume, &stats);
	return !stats.buffered_bytes && !session_valid(a->server.session);
}

void access_stop(struct server *s)
{
	struct access *a = (struct access *)s;

	a->stop_by = clock_boottime() + STOP_WITHIN;
	a->stop_latest = clock_boottime() + STOP_LATEST;
	FOR_EACH_FRONT(a, f, stop) {
		a->stopping++;
		f->row->stop(f->self, on_stopped, a);
	}
	if (flush_fronts(a))
		return;
	if (nothing_to_save(a))
		close_fronts(a);
	else
		a->phase = STOP_SYNC;
}

void access_stop_now(struct server *s)
{
	log_warn("stop.now", "second signal: not waiting for unwritten data");
	((struct access *)s)->stop_by = ((struct access *)s)->stop_latest = 0;
}

static void on_synced(struct vol_req *req)
{
	struct access *a = container_of(req, struct access, sync);

	a->syncing = false;
	if (req->rc < 0) {
		log_error("stop.sync", "not everything could be written: %s", err_text(req->rc));
		a->server.status = EXIT_FAILED;
	}
	if (a->phase == STOP_SYNC) {
		a->phase = STOP_RELEASE;
		a->stop_by = clock_boottime() + RELEASE_WITHIN;
		vol_give_back(a->volume);
	}
}

static void start_sync(struct access *a)
{
	a->syncing = true;
	a->sync = (struct vol_req){.op = VOL_SYNC, .done = on_synced};
	vol_submit(a->volume, &a->sync);
}

/* For the record of incidents. A run that no hint server has seen must not hide a crash before it. Below that
 * level the next program may be one that leaves the note in place. */
static void note_stop(const struct access *a)
{
	const struct server *s = &a->server;
	const bool seen = s->session_was_valid || s->fencings > 0;

	if (a->volume && s->status == 0 && vol_losses(a->volume) == 0 &&
	    (seen ? s->env.levels.cluster >= LEVEL_STOPS : a->stopped_well))
		state_dir_note_stop(&s->dir);
}

static void end_if_done(struct access *a)
{
	struct server *s = &a->server;

	if (!a->net_gone || a->stopping > 0)
		return;
	a->phase = STOP_DONE;
	access_leave_keeper(a); /* the rest may wait for the disk, and is no hang */
	note_stop(a);
	if (a->volume)
		vol_free(a->volume);
	while (a->fronts > 0) {
		const struct started_front *f = &a->front[--a->fronts];

		f->row->free(f->self);
	}
	if (s->session)
		session_free(s->session);
	if (s->ledger)
		ledger_close(s->ledger);
	server_end(s);
}

static void on_net_gone(struct server *s)
{
	struct access *a = (struct access *)s;

	a->net_gone = true;
	end_if_done(a);
}

static void on_closed(void *ctx)
{
	struct access *a = ctx;

	if (--a->closing > 0)
		return;
	a->phase = STOP_NET;
	server_stop_net(&a->server, on_net_gone);
}

/* --- what is given up --- */

#define NAMED_BYTES 700 /* how much of a log line the names may fill */

struct lost {
	char names[NAMED_BYTES];
	size_t len;
	unsigned files, unnamed;
};

/* `what` follows the name. */
static void add_name(struct lost *l, uint64_t ino, const char *path, const char *what)
{
	size_t left = sizeof(l->names) - l->len;
	const char *and = l->files++ ? ", " : "";
	char name[32];
	int n;

	snprintf(name, sizeof(name), "inode %" PRIu64, ino);
	n = snprintf(l->names + l->len, left, "%s%s%s", and, *path ? path : name, what);
	if (n > 0 && (size_t)n < left) {
		l->len += (size_t)n;
		return;
	}
	l->names[l->len] = '\0';
	l->unnamed++;
}

static void add_lost(void *ctx, uint64_t ino, const char *path, uint64_t bytes)
{
	char what[40] = " (times)";

	if (bytes > 0)
		snprintf(what, sizeof(what), " (%" PRIu64 " bytes)", bytes);
	add_name(ctx, ino, path, what);
}

static bool add_held(void *ctx, uint64_t ino, const char *path)
{
	struct lost *l = ctx;

	add_name(l, ino, path, "");
	return !l->unnamed;
}

/* Whatever made the server end, the volume's unwritten data is lost with it. */
static void tell_lost(struct access *a)
{
	struct lost l = {.len = 0};
	uint64_t bytes, dirty;

	if (!a->volume || a->told_lost)
		return;
	a->told_lost = true;
	bytes = vol_each_unwritten(a->volume, add_lost, &l);
	dirty = dirty_in_fronts(a);
	if (l.files == 0 && dirty == 0)
		return;
	a->server.status = EXIT_FAILED;
	log_error("stop.lost", "giving up %" PRIu64 " bytes of %u files, which are not in two sites yet: %s%s",
	          bytes + dirty, l.files, l.names, l.unnamed ? " and others" : "");
}

static void close_fronts(struct access *a)
{
	tell_lost(a);
	a->phase = STOP_CLOSE;
	a->closing = 1; /* for this loop */
	FOR_EACH_FRONT(a, f, close) {
		a->closing++;
		f->row->close(f->self, on_closed, a);
	}
	on_closed(a);
}

/* --- step by step --- */

/* Waits longer as long as the cluster acknowledges data. */
static void see_progress(struct access *a, nsec_t now)
{
	struct vol_stats stats;

	if (!a->volume || !a->stop_by)
		return;
	vol_note_paths(a->volume);
	vol_get_stats(a->volume, &stats);
	if (stats.acknowledged != a->acknowledged)
		a->stop_by = MIN(now + STOP_WITHIN, a->stop_latest);
	a->acknowledged = stats.acknowledged;
}

static void sync_step(struct access *a, nsec_t now)
{
	see_progress(a, now);
	if (now >= a->stop_by || nothing_to_save(a))
		close_fronts(a);
	else if (!a->syncing && dirty_in_fronts(a) == 0)
		start_sync(a);
}

static void flush_step(struct access *a, nsec_t now)
{
	see_progress(a, now);
	/* A cache waits for the volume, and the volume for the cluster. */
	if (now < a->stop_by && !(nothing_to_save(a) && now >= a->stop_by - STOP_WITHIN + FENCED_STOP_WITHIN))
		return;
	FOR_EACH_FRONT(a, f, abort_flush)
		f->row->abort_flush(f->self);
}

/* If a file is still held when the session ends, the next user of it starts its recovery. */
static void release_step(struct access *a, nsec_t now)
{
	struct lost l = {.len = 0};
	struct vol_stats stats;

	if (vol_gave_back(a->volume) && dirty_in_fronts(a) == 0) {
		close_fronts(a);
		return;
	}
	if (now >= a->give_back_at) { /* pages of a mapping may have brought a file here again */
		vol_give_back(a->volume);
		a->give_back_at = now + GIVE_BACK_EVERY;
	}
	vol_get_stats(a->volume, &stats);
	if ((stats.held < a->held || stats.acknowledged != a->acknowledged) && a->stop_by)
		a->stop_by = MIN(now + RELEASE_WITHIN, a->stop_latest);
	a->held = stats.held;
	a->acknowledged = stats.acknowledged;
	if (now < a->stop_by)
		return;
	vol_each_held(a->volume, add_held, &l);
	log_error("stop.held",
	          "%" PRIu64 " files could not be given back: %s%s; others wait until this session has ended",
	          stats.held, l.names, l.unnamed ? " and others" : "");
	a->server.status = EXIT_FAILED;
	close_fronts(a);
}

void access_stop_step(struct access *a, nsec_t now)
{
	switch (a->phase) {
	case STOP_NOT:
	case STOP_CLOSE:
	case STOP_NET:
	case STOP_DONE:
		return;
	case STOP_FLUSH:
		flush_step(a, now);
		return;
	case STOP_SYNC:
		sync_step(a, now);
		return;
	case STOP_RELEASE:
		release_step(a, now);
		return;
	}
}
