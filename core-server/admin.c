/* What `distcloud` may ask a core server, by a verb, answered as JSON:
 *
 *   stats         counters: what every server has, what this one did, its space and scrub
 *   space         bytes: total, free, granted, reserve
 *   grow          {"start": true} makes the store large -> its size now and then, and whether that is "done"
 *   scrub         starts a full pass over the checksums
 *   scrub-stop    ends the present one
 *   scrub-report  how far it is, and the pages that wait for repair
 *   file          {"ino": N, "from": BLOCK}: what this server holds of the file. Where that is many blocks it
 *                 counts some, and "next" is the one to go on from
 *   drill-wake    starts this machine's part of a drill
 *   inventory     {"bytes": a question of common/wire/inventory.h} -> {"bytes"}, {"again"} or {"busy"} */
#include "core-server/core.h"

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/disk/disk_uring.h"

#define BAD_SHOWN_MAX 64
#define FILE_COUNT_MAX 4096 /* takes some milliseconds, in which nothing else is served */

static json_t *space_json(struct core *c)
{
	struct store_space s;
	json_t *o = json_object();

	store_get_space(c->store, &s);
	admin_put(o, "total", s.total);
	admin_put(o, "free", s.free + s.coming);
	admin_put(o, "granted", s.granted);
	admin_put(o, "reserve", s.reserve);
	return o;
}

static json_t *scrub_json(struct core *c)
{
	struct replica_bad bad[BAD_SHOWN_MAX];
	struct replica_stats stats;
	struct report_scrub scrub;
	unsigned n = replica_get_bad(c->replica, bad, BAD_SHOWN_MAX);
	json_t *o = json_object(), *list = json_array();

	replica_get_stats(c->replica, &stats);
	for (unsigned i = 0; i < MIN(n, (unsigned)BAD_SHOWN_MAX); i++) {
		json_t *b = json_object();

		admin_put(b, "ino", bad[i].file);
		admin_put(b, "block", bad[i].block);
		admin_put(b, "page", bad[i].page);
		json_array_append_new(list, b);
	}
	admin_put_bool(o, "running", replica_scrubbing(c->replica));
	replica_scrub_report(c->replica, &scrub);
	admin_put(o, "completed_ms", scrub.completed_ms);
	if (scrub.scheduled)
		admin_put(o, "next_in_s", DIV_UP((uint64_t)scrub.next_ms, 1000));
	admin_put_bool(o, "overdue", scrub.overdue);
	admin_put_bool(o, "stalled", scrub.stalled);
	admin_put(o, "bytes_scrubbed", scrub.bytes);
	admin_put(o, "blocks_scrubbed", stats.scrubbed);
	admin_put(o, "bad_pages_found", stats.bad_pages);
	admin_put(o, "repaired", stats.repaired);
	admin_put(o, "bad_pages_now", n);
	json_object_set_new(o, "bad", list);
	return o;
}

static json_t *replica_json(struct core *c)
{
	struct replica_stats s;
	json_t *o = json_object();

	replica_get_stats(c->replica, &s);
	admin_put(o, "writes", s.writes);
	admin_put(o, "reads", s.reads);
	admin_put(o, "installs", s.installs);
	admin_put(o, "seals", s.seals);
	admin_put(o, "refused", s.refused);
	admin_put(o, "malformed", s.malformed);
	admin_put(o, "files_deleted", s.files_deleted);
	admin_put(o, "blocks_dropped", s.blocks_dropped);
	return o;
}

void core_stats(struct server *s, json_t *o)
{
	struct core *c = (struct core *)s;

	json_object_set_new(o, "replica", replica_json(c));
	json_object_set_new(o, "space", space_json(c));
	json_object_set_new(o, "scrub", scrub_json(c));
	admin_put(o, "capacity_limit", store_capacity_limit(c->store));
	admin_put(o, "start", store_start_counter(c->store));
	admin_put(o, "journal", store_journal_position(c->store));
	admin_put(o, "damaged_blocks", store_damaged(c->store));
	if (s->config.data_directory[0])
		json_object_set_new(o, "data_directory", admin_path(s->config.data_directory));
}

static void report_bad_pages(struct core *c, struct server_report *r)
{
	struct replica_bad bad[REPORT_BAD_PAGES_MAX];
	struct report_details *d = &r->details;

	r->figures.bad_pages = replica_get_bad(c->replica, bad, REPORT_BAD_PAGES_MAX);
	d->bad_pages = (unsigned)MIN(r->figures.bad_pages, (uint64_t)REPORT_BAD_PAGES_MAX);
	for (unsigned i = 0; i < d->bad_pages; i++)
		d->bad_page[i] = (struct report_page){bad[i].file, bad[i].block, bad[i].page};
}

void core_report(struct server *s, struct server_report *r)
{
	struct core *c = (struct core *)s;
	struct figures *f = &r->figures;
	struct replica_stats stats;
	struct store_space space;

	replica_get_stats(c->replica, &stats);
	store_get_space(c->store, &space);
	f->io = *disk_uring_meter(c->disk);
	f->disk_oldest_ms = (uint64_t)(disk_oldest(c->disk, clock_boottime()) / NSEC_MSEC);
	f->space_bytes = space.total;
	f->free_bytes = space.free + space.coming;
	f->retained_bytes = store_retained_pages(c->store) * PAGE_BYTES;
	report_bad_pages(c, r);
	f->disk = s->env.levels.cluster >= LEVEL_SCRUBS ? store_disk_id(c->store) : 0;
	replica_scrub_report(c->replica, &f->scrub);
	core_backups_report(&c->backups, f);
	f->backup_failed |= c->notes.failed;
	f->backup_full |= c->notes.full;
	f->replica_reads = stats.reads;
	f->replica_writes = stats.writes;
}

static json_t *file_json(struct core *c, const json_t *args)
{
	file_id_t file = (file_id_t)json_integer_value(json_object_get(args, "ino"));
	uint64_t from = (uint64_t)json_integer_value(json_object_get(args, "from"));
	struct store_file rec;
	struct store_block b;
	uint64_t blocks = 0, holes = 0, pages = 0, block = 0;
	json_t *o = json_object();
	bool known = file != 0 && store_get_file(c->store, file, &rec);

	admin_put_bool(o, "known", known);
	if (!known)
		return o;
	admin_put(o, "seal", rec.seal);
	admin_put(o, "closed", rec.closed);
	admin_put(o, "map", rec.map);
	admin_put_bool(o, "complete", rec.complete);
	admin_put(o, "exceptions", rec.exceptions);
	for (; store_next_block(c->store, file, from, &block, &b) && block < BLOCK_LOG; from = block + 1) {
		if (blocks == FILE_COUNT_MAX) {
			admin_put(o, "next", block);
			break;
		}
		blocks++;
		holes += b.holes;
		pages += b.pages;
	}
	admin_put(o, "blocks", blocks);
	admin_put(o, "holes", holes);
	admin_put(o, "bytes", pages * PAGE_BYTES);
	return o;
}

static json_t *run_space(void *ctx, const json_t *args, enum status *status)
{
	(void)args, (void)status;
	return space_json(ctx);
}

static json_t *run_grow(void *ctx, const json_t *args, enum status *status)
{
	struct core *c = ctx;
	json_t *o = space_json(c);

	(void)status;
	if (json_is_true(json_object_get(args, "start")))
		store_make_large(c->store);
	admin_put(o, "total_grown", store_total_if_large(c->store));
	admin_put(o, "capacity", c->server.config.capacity);
	admin_put_bool(o, "large", c->large);
	admin_put_bool(o, "done", c->large && !session_registers_again(c->server.session));
	return o;
}

/* For `distcloud disk list`. A server that has a file of its own may have no name. */
static json_t *run_place(void *ctx, const json_t *args, enum status *status)
{
	const struct config *config = &((struct core *)ctx)->server.config;
	const char *name = "";
	json_t *o;

	(void)args, (void)status;
	for (unsigned i = 0; i < config->servers; i++)
		name = config->here[i].id == config->id ? config->here[i].name : name;
	o = json_pack("{s:s, s:o}", "name", name, "directory", admin_path(config->directory));
	if (config->data_directory[0])
		json_object_set_new(o, "data_directory", admin_path(config->data_directory));
	return o;
}

static json_t *run_scrub(void *ctx, const json_t *args, enum status *status)
{
	(void)args, (void)status;
	replica_scrub(((struct core *)ctx)->replica);
	return scrub_json(ctx);
}

static json_t *run_scrub_stop(void *ctx, const json_t *args, enum status *status)
{
	struct core *c = ctx;
	const bool running = replica_scrubbing(c->replica);

	(void)args, (void)status;
	replica_scrub_stop(c->replica);
	return json_pack("{s:b}", "stopped", running);
}

static json_t *run_scrub_report(void *ctx, const json_t *args, enum status *status)
{
	(void)args, (void)status;
	return scrub_json(ctx);
}

static json_t *run_file(void *ctx, const json_t *args, enum status *status)
{
	(void)status;
	return file_json(ctx, args);
}

static json_t *run_inventory(void *ctx, const json_t *args, enum status *status)
{
	struct core *c = ctx;
	const uint64_t before = session_seen(c->server.session).timeline;
	uint8_t question[1 + 16 * INVENTORY_LOOKS_MAX];
	struct inventory_bytes answer = {0};
	const int rc = inventory_answer(&c->inventory, admin_get_hex(args, "bytes", question, sizeof(question)),
	                                c->seen.failed ? 0 : c->seen.written.timeline, &answer);
	json_t *o;

	if (session_seen(c->server.session).timeline != before)
		log_warn("core.restore", "the catalog is being restored: no other one is served from now on");
	if (rc == -EEXIST)
		o = admin_refuse(status, STATUS_EXISTS, "it has taken part in a later restore");
	else if (rc < 0 && rc != -EAGAIN && rc != -EBUSY)
		o = admin_refuse(status, STATUS_INVALID, err_text(rc));
	else
		o = rc < 0 ? json_pack("{s:b}", rc == -EBUSY ? "busy" : "again", true) : json_object();
	if (rc == 0)
		admin_put_hex(o, "bytes", answer.p, answer.len);
	mem_free(answer.p);
	server_wake(&c->server);
	return o;
}

const struct admin_handler core_verbs[CORE_VERBS] = {
	UNTYPED_HANDLER("stats", server_run_stats, 0),
	UNTYPED_HANDLER("space", run_space, 0),
	UNTYPED_HANDLER("place", run_place, 0),
	UNTYPED_HANDLER("scrub", run_scrub, 0),
	UNTYPED_HANDLER("scrub-report", run_scrub_report, 0),
	UNTYPED_HANDLER("file", run_file, 0),
	UNTYPED_HANDLER("inventory", run_inventory, 0),
	UNTYPED_HANDLER("scrub-stop", run_scrub_stop, 0),
	UNTYPED_HANDLER("drill-wake", server_run_drill_wake, LEVEL_DRILLS),
	UNTYPED_HANDLER("grow", run_grow, LEVEL_LARGE_STORES),
};
