/* What `distcloud` may ask an access server. The verbs are declared in common/admin/verbs. */
#include "access-server/admin.h"
#include "access-server/machine_sys.h"

#include "access-server/volume/wait.h"
#include "common/admin/verbs/server_files.h"
#include "common/admin/verbs/stats.h"
#include "common/base/clock.h"

#define OPEN_FILES_NAMED 100
#define OPEN_PATHS_BYTES (16u << 10) /* of all paths in one answer */

static void count_volume(struct access *a, struct arena *arena, struct named_number_list *out)
{
	struct vol_stats v;

	vol_get_stats(a->volume, &v);
	STATS_ADD(arena, out, "files", v.files);
	STATS_ADD(arena, out, "buffered_bytes", v.buffered_bytes);
	STATS_ADD(arena, out, "stale_blocks", v.stale_blocks);
	STATS_ADD(arena, out, "repairs", v.repairs);
	STATS_ADD(arena, out, "recoveries", v.recoveries);
	STATS_ADD(arena, out, "hedged", v.hedged);
	STATS_ADD(arena, out, "lost_handles", v.lost_handles);
	STATS_ADD(arena, out, "lost_pages", v.lost_pages);
	STATS_ADD(arena, out, "writes", v.writes);
	STATS_ADD(arena, out, "reads", v.reads);
	STATS_ADD(arena, out, "read_ahead_bytes", v.read_ahead);
	STATS_ADD(arena, out, "read_ahead_unused_bytes", v.read_ahead_unused);
	STATS_ADD(arena, out, "version_lists", v.version_lists);
	STATS_ADD(arena, out, "flushes", v.flushes);
	STATS_ADD(arena, out, "logged", v.logged);
}

static struct stats_keeper count_keeper(const struct keeper_word *w)
{
	struct stats_keeper k = {.restarts = w->restarts, .crashes = w->crashes,
	                         .runs_previous = w->flags & KEEPER_REFUSED};

	if (w->crashed_at)
		FIELD_SET(&k, crashed_ms_ago, (uint64_t)((clock_boottime() - w->crashed_at) / NSEC_MSEC));
	if (!(w->flags & KEEPER_WATCHES))
		FIELD_SET(&k, is_old, true);
	return k;
}

void access_stats(struct server *s, struct arena *arena, struct server_stats *out)
{
	struct access *a = (struct access *)s;
	const struct map *map = vol_map(a->volume);

	count_volume(a, arena, &out->volume);
	FOR_EACH_FRONT(a, f, report)
		f->row->report(f->self, out);
	if (a->kept.socket >= 0)
		FIELD_SET(out, keeper, count_keeper(&a->kept.word));
	FIELD_SET(out, map, map ? map->version : 0);
}

static bool run_file(struct admin_call *call, const struct access_file_request *in, struct access_file *out)
{
	struct access *a = call->ctx;
	struct vol_file_stats f;
	struct vol_loss loss;
	char name[80];

	out->held = out->has.now = vol_get_file(a->volume, in->ino, &f);
	if (out->held)
		out->now = (struct holder_view){.epoch = f.epoch, .size = f.size, .mtime = f.mtime,
		                                .unflushed_bytes = f.unflushed_bytes};
	out->waiting_ms = (uint64_t)(vol_waiting(a->volume, in->ino) / NSEC_MSEC);
	out->has.lost = vol_get_loss(a->volume, in->ino, &loss);
	if (out->has.lost)
		out->lost = (struct lease_loss){.ms_ago = (uint64_t)((clock_boottime() - loss.at) / NSEC_MSEC),
		                                .epoch = loss.epoch, .by = loss.by, .why = loss.why,
		                                .handles = loss.handles};
	/* A member learns no names of another project's guests. */
	out->has.guests = in->has.pids && (!call->asker || call->asker == a->server.config.project);
	for (size_t i = 0; out->has.guests && i < in->pids.n; i++) {
		const bool is_guest = machine_guest_of(in->pids.at[i], name, sizeof(name));

		LIST_APPEND(call->arena, &out->guests, is_guest ? arena_text(call->arena, name) : "");
	}
	return true;
}

static bool run_held_sizes(struct admin_call *call, const struct held_sizes_request *in, struct held_sizes *out)
{
	struct access *a = call->ctx;
	struct vol_file_stats f;

	if (in->inos.n > HELD_SIZES_MAX)
		return admin_reject(call, STATUS_INVALID, "ask for at most %u files at once", HELD_SIZES_MAX);
	for (size_t i = 0; i < in->inos.n; i++)
		if (project_sees(call->asker, in->inos.at[i]) && vol_get_held(a->volume, in->inos.at[i], &f))
			LIST_NEW(call->arena, &out->files, .ino = in->inos.at[i], .size = f.size,
			         .own_bytes = f.pages * PAGE_BYTES, .snapshot_bytes = f.retained * PAGE_BYTES);
	return true;
}

/* 0 if that front end is not enabled. */
static uint64_t connections_of(const struct access *a, const char *front_end)
{
	FOR_EACH_FRONT(a, f, connections)
		if (strcmp(f->row->name, front_end) == 0)
			return f->row->connections(f->self);
	return 0;
}

static bool run_open_files(struct admin_call *call, const struct no_fields *in UNUSED, struct open_files *out)
{
	struct access *a = call->ctx;
	struct vol_open_file file[OPEN_FILES_NAMED];
	char buffer[WAIT_PATH_BYTES];
	size_t bytes = 0;

	out->open = vol_get_open_files(a->volume, file, OPEN_FILES_NAMED);
	for (unsigned i = 0; i < out->open && i < OPEN_FILES_NAMED && bytes < OPEN_PATHS_BYTES; i++) {
		const char *path = vol_wait_path(a->volume, &(struct vol_req){.ino = file[i].ino}, buffer);

		bytes += strlen(path);
		LIST_NEW(call->arena, &out->files, .ino = file[i].ino, .path = arena_text(call->arena, path),
		         .writing = file[i].writing);
	}
	out->nfs_connections = connections_of(a, "nfs");
	out->nbd_connections = connections_of(a, "nbd");
	return true;
}

static bool run_invalidate(struct admin_call *call, const struct inode_number *in, struct inode_number *out)
{
	struct access *a = call->ctx;
	bool caches = false;

	FOR_EACH_FRONT(a, f, invalidate)
		caches = true;
	if (!caches)
		return admin_reject(call, STATUS_INVALID, "this server has no mount");
	if (!in->ino)
		return admin_reject(call, STATUS_INVALID, "say which inode: {\"ino\": N}");
	FOR_EACH_FRONT(a, f, invalidate)
		f->row->invalidate(f->self, in->ino);
	out->ino = in->ino;
	return true;
}

const struct admin_handler access_verbs[ACCESS_VERBS] = {
	ADMIN_HANDLER(stats, server_run_stats),
	ADMIN_HANDLER(access_file, run_file),
	ADMIN_HANDLER(waits, access_run_waits),
	ADMIN_HANDLER(open_files, run_open_files),
	ADMIN_HANDLER(local_files, access_run_local_files),
	ADMIN_HANDLER(invalidate, run_invalidate),
	ADMIN_HANDLER(held_sizes, run_held_sizes),
};
