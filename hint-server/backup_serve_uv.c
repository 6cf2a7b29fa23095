/* Gives parts of images to core servers (MSG_BACKUP) and to `distcloud catalog save`, one at a time. The verb
 * "backup-read" is answered here, since it has to wait for the disk. */
#include "hint-server/hint_server.h"

#include <stdlib.h>
#include <utlist.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/topology/map.h"

#define VERB verb_backup_read.name
#define ADMIN_PART_BYTES (256u << 10)
#define REQUESTS_MAX (2 * SERVERS_MAX)
#define BUDGET_SHARE 4 /* of the bulk buffers, for parts on their way */
#define READ_LATELY (10 * NSEC_SEC)

struct backup_request {
	struct backup_request *prev, *next;
	struct backup image;
	uint64_t off;
	bool admin;
	struct iobuf *part; /* NULL: there is no memory for it */
	char *json;
	struct msg reply;
	server_id_t from, via;
	uint64_t id;
};

/* Its entry in the map, if it takes turns with the others of its site. All get an image that is small, or that
 * may be the only one. */
static const struct map_server *takes_turns(const struct hint_server *h, server_id_t core)
{
	const struct hint_backups *b = &h->backups;
	const struct catalog *c = h->hint ? hint_catalog(h->hint) : NULL;

	if (!c || b->period == NSEC_NEVER || b->stock.newest.bytes <= BACKUP_PART_BYTES)
		return NULL;
	return map_find_server(catalog_map(c), core);
}

/* How often that server gets an image. It reports when one is long overdue. */
static uint64_t every_ms(const struct hint_server *h, server_id_t core)
{
	const struct map_server *s = takes_turns(h, core);
	const unsigned sharing = s ? map_site_servers(catalog_map(hint_catalog(h->hint)), s->site) : 1;

	return h->backups.period == NSEC_NEVER ? 0 : (uint64_t)(h->backups.period / NSEC_MSEC) * sharing;
}

static bool is_offered(struct hint_server *h, server_id_t core)
{
	struct hint_backups *b = &h->backups;
	const struct map_server *s = takes_turns(h, core);

	return !s || backup_turns_offer(&b->turns, core, s->site, b->stock.newest.time_ms, clock_boottime());
}

static void send_reply(struct hint_server *h, struct backup_request *r)
{
	r->reply.src = h->server.config.id;
	r->reply.dst = r->from;
	r->reply.via = r->via;
	r->reply.id = r->id;
	if (!r->admin) {
		r->reply.type = MSG_TYPE_backup_reply;
		r->reply.priority = PRIORITY_BACKGROUND;
		r->reply.backup_reply.time_ms = r->image.time_ms;
		r->reply.backup_reply.index = r->image.index;
		r->reply.backup_reply.bytes = r->image.bytes;
		r->reply.backup_reply.off = r->off;
		r->reply.backup_reply.every_ms = every_ms(h, r->from);
	}
	if (!h->server.stopping && h->server.env.send(&h->server.env, &r->reply) != 0)
		log_debug("backup.lost", "the answer to %" PRIu32 " could not be sent", r->from);
}

static void read_in_thread(uv_work_t *work)
{
	struct hint_server *h = container_of(work, struct hint_server, backups.work);
	struct backup_request *r = work->data;
	const size_t len = r->admin ? ADMIN_PART_BYTES : BACKUP_PART_BYTES;
	const int64_t n =
		r->part ? backup_read(h->server.dir.path, &r->image, r->off, r->part->data, len) : -ENOBUFS;
	enum status status = n >= 0 ? STATUS_OK : n == -ENOENT ? STATUS_NOT_FOUND : STATUS_BUSY;
	LOCAL_ARENA(arena);
	struct admin_call call = {.arena = &arena};

	if (!r->admin) {
		r->reply.backup_reply.status = (uint16_t)status;
		if (n > 0)
			r->reply.payload = (struct slice){r->part, 0, (uint32_t)n};
	} else if (n < 0) {
		admin_reject(&call, status, "%s", err_text((int)n));
		r->json = admin_answer_with(TO_JSON(admin_refusal, &call.refusal), status, &r->reply);
	} else {
		const struct backup_read_reply part = {.bytes = {r->part->data, (uint32_t)n}};

		r->json = admin_answer_with(TO_JSON(backup_read_reply, &part), status, &r->reply);
	}
}

static void read_next(struct hint_server *h);

static void on_read(uv_work_t *work, int status UNUSED)
{
	struct hint_server *h = container_of(work, struct hint_server, backups.work);
	struct backup_request *r = work->data;

	send_reply(h, r);
	DL_DELETE(h->backups.requests, r);
	h->backups.n_requests--;
	iobuf_put(r->part);
	free(r->json);
	mem_free(r);
	read_next(h);
}

static void read_next(struct hint_server *h)
{
	struct hint_backups *b = &h->backups;
	struct backup_request *r = b->requests;
	const nsec_t now = clock_boottime();

	if (!r)
		return;
	if (r->image.time_ms <= b->read_ms || now >= b->read_at + READ_LATELY) {
		b->read_ms = r->image.time_ms;
		b->read_at = now;
	}
	if (!h->server.stopping && (r->admin || iobuf_used() < iobuf_budget() / BUDGET_SHARE))
		r->part = iobuf_new_reserve(BACKUP_PART_BYTES);
	b->work.data = r;
	CHECK(uv_queue_work(&h->server.loop, &b->work, read_in_thread, on_read) == 0);
}

static void take_args(struct backup_request *r, struct span text)
{
	LOCAL_ARENA(arena);
	struct backup_read_request in;

	(void)FROM_JSON_TEXT(backup_read_request, &arena, text.p, text.len, &in); /* zeros name no backup */
	r->image = (struct backup){in.time_ms, in.index, 0};
	r->off = in.off;
}

/* A member of a project gets the answer for an unknown verb. */
static bool asks_for_part(const struct msg *m)
{
	return m->type == MSG_TYPE_admin && !m->admin.project && m->admin.verb.len == strlen(VERB) &&
	       memcmp(m->admin.verb.p, VERB, strlen(VERB)) == 0;
}

bool backup_recv(struct hint_server *h, const struct msg *m)
{
	struct hint_backups *b = &h->backups;
	struct backup_request r = {.admin = asks_for_part(m), .from = m->src, .via = m->via, .id = m->id};
	struct backup_request *queued;

	if (!r.admin && m->type != MSG_TYPE_backup)
		return m->type == MSG_TYPE_backup_reply;
	if (m->dst != h->server.config.id || b->n_requests >= REQUESTS_MAX)
		return true;
	if (!r.admin && h->server.env.levels.cluster < LEVEL_BACKUPS)
		return true; /* its directory is new, and it may not send the answer yet */
	if (r.admin) {
		take_args(&r, m->admin.json);
	} else if (m->backup.time_ms) {
		r.image = (struct backup){m->backup.time_ms, m->backup.index, 0};
		r.off = m->backup.off;
		backup_turns_part(&b->turns, m->src, r.image.time_ms,
		                  r.off + BACKUP_PART_BYTES >= b->stock.newest.bytes, clock_boottime());
	} else {
		if (is_offered(h, m->src))
			r.image = b->stock.newest;
		r.reply.backup_reply.status = r.image.time_ms ? STATUS_OK : STATUS_NOT_FOUND;
		send_reply(h, &r);
		return true;
	}
	queued = mem_dup(&r, sizeof(r));
	DL_APPEND(b->requests, queued);
	if (b->n_requests++ == 0)
		read_next(h);
	return true;
}
