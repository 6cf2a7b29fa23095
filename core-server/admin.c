/* What `distcloud` may ask a core server. The verbs are declared in common/admin/verbs. */
#include "core-server/core.h"

#include "common/admin/verbs/drills.h"
#include "common/admin/verbs/server_files.h"
#include "common/admin/verbs/stats.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/disk/disk_uring.h"

#define BAD_SHOWN_MAX 64
#define FILE_COUNT_MAX 4096 /* takes some milliseconds, in which nothing else is served */

static struct core_space space_of(struct core *c)
{
	struct store_space s;

	store_get_space(c->store, &s);
	return (struct core_space){.total = s.total, .free = s.free + s.coming, .granted = s.granted,
	                           .reserve = s.reserve};
}

static void describe_scrub(struct core *c, struct arena *a, struct scrub_reply *out)
{
	struct replica_bad bad[BAD_SHOWN_MAX];
	struct replica_stats stats;
	struct report_scrub scrub;
	unsigned n = replica_get_bad(c->replica, bad, BAD_SHOWN_MAX);

	replica_get_stats(c->replica, &stats);
	replica_scrub_report(c->replica, &scrub);
	*out = (struct scrub_reply){
		.running = replica_scrubbing(c->replica), .overdue = scrub.overdue, .stalled = scrub.stalled,
		.completed_ms = scrub.completed_ms,
		.bytes_scrubbed = scrub.bytes, .blocks_scrubbed = stats.scrubbed,
		.bad_pages_found = stats.bad_pages, .repaired = stats.repaired,
		.bad_pages_now = replica_unrepaired(c->replica),
	};
	if (scrub.scheduled)
		FIELD_SET(out, next_in_s, DIV_UP((uint64_t)scrub.next_ms, 1000));
	for (unsigned i = 0; i < MIN(n, (unsigned)BAD_SHOWN_MAX); i++)
		LIST_NEW(a, &out->bad, .ino = bad[i].file, .block = bad[i].block, .page = bad[i].page);
}

static void count_replica(struct core *c, struct arena *a, struct named_number_list *out)
{
	struct replica_stats s;

	replica_get_stats(c->replica, &s);
	STATS_ADD(a, out, "writes", s.writes);
	STATS_ADD(a, out, "reads", s.reads);
	STATS_ADD(a, out, "installs", s.installs);
	STATS_ADD(a, out, "seals", s.seals);
	STATS_ADD(a, out, "refused", s.refused);
	STATS_ADD(a, out, "malformed", s.malformed);
	STATS_ADD(a, out, "files_deleted", s.files_deleted);
	STATS_ADD(a, out, "blocks_dropped", s.blocks_dropped);
}

void core_stats(struct server *s, struct arena *arena, struct server_stats *out)
{
	struct core *c = (struct core *)s;

	count_replica(c, arena, &out->replica);
	describe_scrub(c, arena, &out->scrub);
	out->has.scrub = true;
	FIELD_SET(out, space, space_of(c));
	FIELD_SET(out, capacity_limit, store_capacity_limit(c->store));
	FIELD_SET(out, start, store_start_counter(c->store));
	FIELD_SET(out, journal, store_journal_position(c->store));
	FIELD_SET(out, damaged_blocks, store_damaged(c->store));
	if (s->env.levels.cluster >= LEVEL_INDEX_SUMS)
		FIELD_SET(out, checksummed_percent, store_sums_percent(c->store));
	out->data_directory = s->config.data_directory;
}

static void report_bad_pages(struct core *c, struct server_report *r)
{
	struct replica_bad bad[REPORT_BAD_PAGES_MAX];
	struct report_details *d = &r->details;
	const unsigned listed = replica_get_bad(c->replica, bad, REPORT_BAD_PAGES_MAX);

	r->figures.bad_pages = replica_unrepaired(c->replica);
	d->bad_pages = MIN(listed, REPORT_BAD_PAGES_MAX);
	for (unsigned i = 0; i < d->bad_pages; i++)
		d->bad_page[i] = (struct report_page){bad[i].file, bad[i].block, bad[i].page};
}

void core_report(struct server *s, struct server_report *r)
{
	struct core *c = (struct core *)s;
	struct figures *f = &r->figures;
	struct replica_stats stats;
	struct store_space space;

	if (c->damage_mark[0])
		return;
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
	replica_compare_report(c->replica, &r->details.comparisons);
	core_backups_report(&c->backups, f);
	f->backup_failed |= c->notes.failed;
	f->backup_full |= c->notes.full;
	f->replica_reads = stats.reads;
	f->replica_writes = stats.writes;
	f->forwarded_bytes = stats.forwarded_bytes;
	r->details.blocked_core = c->dials.blocked;
}

static bool run_file(struct admin_call *call, const struct core_file_request *in, struct core_file *out)
{
	struct core *c = call->ctx;
	struct stored_file *f = &out->stored;
	uint64_t from = in->from, block = 0;
	struct store_file rec;
	struct store_block b;

	out->known = out->has.stored = in->ino != 0 && store_get_file(c->store, in->ino, &rec);
	if (!out->known)
		return true;
	*f = (struct stored_file){.seal = rec.seal, .closed = rec.closed, .map = rec.map,
	                          .complete = rec.complete, .exceptions = rec.exceptions};
	for (; store_next_block(c->store, in->ino, from, &block, &b) && block < BLOCK_LOG; from = block + 1) {
		if (f->blocks == FILE_COUNT_MAX) {
			f->next = block;
			break;
		}
		f->blocks++;
		f->holes += b.holes;
		f->bytes += (uint64_t)b.pages * PAGE_BYTES;
	}
	return true;
}

static bool run_space(struct admin_call *call, const struct no_fields *in UNUSED, struct core_space *out)
{
	*out = space_of(call->ctx);
	return true;
}

static bool run_grow(struct admin_call *call, const struct grow_request *in, struct grow_reply *out)
{
	struct core *c = call->ctx;

	out->space = space_of(c);
	if (in->start)
		store_make_large(c->store);
	out->total_grown = store_total_if_large(c->store);
	out->capacity = c->server.config.capacity;
	out->large = c->large;
	out->done = c->large && !session_registers_again(c->server.session);
	return true;
}

/* For `distcloud disk list`. */
static bool run_place(struct admin_call *call, const struct no_fields *in UNUSED, struct place_reply *out)
{
	const struct config *config = &((struct core *)call->ctx)->server.config;

	for (unsigned i = 0; i < config->servers; i++)
		if (config->here[i].id == config->id)
			out->name = config->here[i].name;
	out->directory = config->directory;
	out->data_directory = config->data_directory;
	return true;
}

static bool run_scrub(struct admin_call *call, const struct no_fields *in UNUSED, struct scrub_reply *out)
{
	replica_scrub(((struct core *)call->ctx)->replica);
	describe_scrub(call->ctx, call->arena, out);
	return true;
}

static bool run_scrub_stop(struct admin_call *call, const struct no_fields *in UNUSED,
                           struct scrub_stop_reply *out)
{
	struct core *c = call->ctx;

	out->stopped = replica_scrubbing(c->replica);
	replica_scrub_stop(c->replica);
	return true;
}

static bool run_scrub_report(struct admin_call *call, const struct no_fields *in UNUSED,
                             struct scrub_reply *out)
{
	describe_scrub(call->ctx, call->arena, out);
	return true;
}

static bool run_inventory(struct admin_call *call, const struct inventory_request *in,
                          struct inventory_reply *out)
{
	struct core *c = call->ctx;
	const uint64_t before = session_seen(c->server.session).timeline;
	const bool fits = in->bytes.len <= 1 + 16 * INVENTORY_LOOKS_MAX;
	struct inventory_bytes answer = {0};
	const int rc = inventory_answer(&c->inventory, fits ? in->bytes : (struct span){0},
	                                c->seen.failed ? 0 : c->seen.written.timeline, &answer);

	if (session_seen(c->server.session).timeline != before)
		log_warn("core.restore", "the catalog is being restored: no other one is served from now on");
	*out = (struct inventory_reply){.has.bytes = rc == 0, .again = rc == -EAGAIN, .busy = rc == -EBUSY};
	if (rc == 0 && answer.len > 0)
		out->bytes = (struct span){arena_dup(call->arena, answer.p, answer.len), (uint32_t)answer.len};
	mem_free(answer.p);
	server_wake(&c->server);
	if (rc == -EEXIST)
		return admin_reject(call, STATUS_EXISTS, "it has taken part in a later restore");
	return rc >= 0 || out->again || out->busy || admin_reject(call, STATUS_INVALID, "%s", err_text(rc));
}

const struct admin_handler core_verbs[CORE_VERBS] = {
	ADMIN_HANDLER(stats, server_run_stats),
	ADMIN_HANDLER(space, run_space),
	ADMIN_HANDLER(place, run_place),
	ADMIN_HANDLER(scrub, run_scrub),
	ADMIN_HANDLER(scrub_report, run_scrub_report),
	ADMIN_HANDLER(core_file, run_file),
	ADMIN_HANDLER(inventory, run_inventory),
	ADMIN_HANDLER(scrub_stop, run_scrub_stop),
	ADMIN_HANDLER(drill_wake, server_run_drill_wake),
	ADMIN_HANDLER(grow, run_grow),
};
