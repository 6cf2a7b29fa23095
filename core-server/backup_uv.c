/* The server asks the hint server of its session for the newest image, and fetches it a part at a time.
 *
 * The hint server could not put it here: it may run on another machine, and its unit may write only its own
 * directory. Nothing is fetched without a valid session, so images of a catalog that was formatted anew or put
 * back never displace those that a restore needs. */
#include "core-server/backup_uv.h"

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/server/server_uv.h"

#define ASK_EVERY_MIN (100 * NSEC_MSEC)
#define ASK_EVERY_MAX (5 * NSEC_SEC)
#define PART_WITHIN (60 * NSEC_SEC) /* it gives way to all other traffic */
#define EVERY_MS_MAX ((uint64_t)1 << 40)

void core_backups_start(struct core_backups *b, struct server *s)
{
	*b = (struct core_backups){.server = s, .every = config_defaults.backup_every, .id = s->boot};
	b->writer.dir = s->dir.path;
	backup_abort(&b->writer);
	b->stock = backups_stock(s->dir.path);
}

static nsec_t ask_every(const struct core_backups *b)
{
	return MAX(MIN(b->every / 4, ASK_EVERY_MAX), ASK_EVERY_MIN);
}

/* A question that is lost times out. */
static void ask(struct core_backups *b, server_id_t hint, nsec_t now)
{
	struct server *s = b->server;
	struct msg m = {.type = MSG_TYPE_backup, .src = s->config.id, .dst = hint, .id = ++b->id};

	m.backup = (struct msg_backup){b->image.time_ms, b->image.index, b->off};
	b->hint = hint;
	b->due = now + (b->image.time_ms ? PART_WITHIN : ASK_EVERY_MAX);
	if (s->env.send(&s->env, &m) != 0)
		b->due = now + ask_every(b);
}

static bool is_last_part(const struct core_backups *b)
{
	return b->off + b->part.len == b->image.bytes;
}

static void write_in_thread(uv_work_t *work)
{
	struct core_backups *b = container_of(work, struct core_backups, work);
	int rc = !b->part.len ? -ECANCELED : b->off ? 0 : backup_begin(&b->writer);

	if (rc == 0)
		rc = backup_append(&b->writer, slice_data(b->part), b->part.len);
	if (rc == 0 && is_last_part(b))
		rc = backup_finish(&b->writer, &b->image, 0);
	if (rc < 0)
		backup_abort(&b->writer);
	if (!b->writer.open)
		b->written = backups_stock(b->writer.dir);
	b->written_rc = rc;
}

static void note_outcome(struct core_backups *b, int rc)
{
	if (rc < 0 && rc != b->rc)
		log_warn("backup.failed", "cannot write an image of the catalog in %s/backups: %s; this server "
		         "works on, but its backups grow old", b->writer.dir, err_text(rc));
	else if (rc == 0 && b->rc < 0)
		log_info("backup.works", "images of the catalog are written again");
	b->rc = rc;
}

static void end_image(struct core_backups *b, int rc, nsec_t now)
{
	b->stock = b->written;
	if (rc == 0)
		b->stock.newest = b->image;
	b->due = now + ask_every(b);
	if (rc != -ECANCELED) { /* otherwise most of the time was spent waiting */
		note_outcome(b, rc);
		b->pause = backup_pause(b->off, now - b->began);
		b->due += b->pause;
	}
	b->image = (struct backup){0};
	b->off = 0;
	b->hint = 0;
}

static void on_written(uv_work_t *work, int status UNUSED)
{
	struct core_backups *b = container_of(work, struct core_backups, work);

	b->busy = false;
	b->off += b->part.len;
	iobuf_put(b->part.buf);
	b->part = (struct slice){0};
	if (b->server->stopping)
		return;
	if (b->writer.open)
		ask(b, b->hint, clock_boottime());
	else
		end_image(b, b->written_rc, clock_boottime());
	server_wake(b->server);
}

static void write_part(struct core_backups *b, struct slice part)
{
	b->part = part;
	if (part.buf)
		iobuf_get(part.buf);
	b->busy = true;
	CHECK(uv_queue_work(&b->server->loop, &b->work, write_in_thread, on_written) == 0);
}

static void give_up(struct core_backups *b)
{
	write_part(b, (struct slice){0});
}

/* Either is enough, so that neither a wrong clock nor a restored catalog stops the backups. */
static bool is_news(const struct core_backups *b, const struct msg_backup_reply *r)
{
	return r->time_ms > b->stock.newest.time_ms || r->index > b->stock.newest.index;
}

/* A session outlasts its catalog for a while. So an image from an earlier entry than the newest here is taken
 * only once the session has been renewed after such an offer. */
static bool is_of_session(struct core_backups *b, const struct msg_backup_reply *r)
{
	const nsec_t valid_until = session_valid_until(b->server->session);

	if (r->index >= b->stock.newest.index || (b->went_back && valid_until > b->went_back)) {
		b->went_back = 0;
		return true;
	}
	if (!b->went_back)
		b->went_back = valid_until;
	return false;
}

void core_backups_recv(struct core_backups *b, const struct msg *m)
{
	const struct msg_backup_reply *r = &m->backup_reply;
	const nsec_t now = clock_boottime();

	if (b->busy || b->server->stopping || m->src != b->hint || m->id != b->id)
		return;
	b->id++;
	b->every = r->every_ms && r->every_ms < EVERY_MS_MAX ? (nsec_t)r->every_ms * NSEC_MSEC : NSEC_NEVER;
	if (b->image.time_ms) {
		if (r->status == STATUS_OK && r->off == b->off && m->payload.len <= b->image.bytes - b->off)
			write_part(b, m->payload);
		else
			give_up(b);
	} else if (r->status == STATUS_OK && r->time_ms && is_news(b, r) && is_of_session(b, r)) {
		b->image = (struct backup){r->time_ms, r->index, r->bytes};
		b->began = now;
		ask(b, b->hint, now);
	} else {
		b->hint = 0;
		b->due = now + ask_every(b);
	}
}

nsec_t core_backups_tick(struct core_backups *b, nsec_t now)
{
	const struct session *session = b->server->session;
	const bool valid = session_valid_until(session) > now;

	if (b->busy || b->server->env.levels.cluster < LEVEL_BACKUPS)
		return NSEC_NEVER;
	if (b->image.time_ms && (now >= b->due || !valid || session_via(session) != b->hint)) {
		give_up(b);
		return NSEC_NEVER;
	}
	if (valid && now >= b->due)
		ask(b, session_via(session), now);
	return valid ? b->due : NSEC_NEVER;
}

void core_backups_report(const struct core_backups *b, struct figures *f)
{
	const nsec_t period = b->every == NSEC_NEVER ? NSEC_NEVER : b->every + b->pause;

	backups_report(&b->stock, b->rc, period, clock_boottime() - b->server->started, f);
}

void core_backups_close(struct core_backups *b)
{
	if (b->writer.open)
		backup_abort(&b->writer);
}
