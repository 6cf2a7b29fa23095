/* What `distcloud` may ask an access server, by a verb, answered as JSON:
 *
 *   stats       counters: what every server has, and those of the volume and the front ends
 *   file        {"ino": N}: the file as its holder has it now
 *   waits       {"path", "ino": N or 0}: the requests that wait (admin_waits.c)
 *   open-files  the files that programs and clients have open
 *   local-files those that are written with local durability (admin_local.c)
 *   invalidate  {"ino": N}: the kernel drops what it caches of the inode */
#include "access-server/access.h"
#include "access-server/machine_sys.h"

#include <stdio.h>

#include "access-server/volume/wait.h"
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

/* "lost": {"ms_ago", "epoch", "by": server id or 0, "why", "handles": not closed yet}; absent without a
 * recent loss */
static void add_loss(struct access *a, uint64_t ino, json_t *o)
{
	struct vol_loss loss;
	json_t *lost;

	if (!vol_get_loss(a->volume, ino, &loss))
		return;
	lost = json_object();
	admin_put(lost, "ms_ago", (uint64_t)((clock_boottime() - loss.at) / NSEC_MSEC));
	admin_put(lost, "epoch", loss.epoch);
	admin_put(lost, "by", loss.by);
	admin_put_text(lost, "why", loss.why);
	admin_put(lost, "handles", loss.handles);
	json_object_set_new(o, "lost", lost);
}

/* "guests": for each of the "pids", the name of its guest or "". A member learns none of other projects. */
static void add_guests(const struct access *a, const json_t *args, json_t *o)
{
	json_t *guests, *pid;
	char name[80];
	size_t i;

	if (!json_object_get(args, "pids") ||
	    (admin_asker(args) && admin_asker(args) != a->server.config.project))
		return;
	json_object_set_new(o, "guests", guests = json_array());
	json_array_foreach(json_object_get(args, "pids"), i, pid) {
		const bool is_guest = machine_guest_of((uint64_t)json_integer_value(pid), name, sizeof(name));

		json_array_append_new(guests, admin_text(is_guest ? name : ""));
	}
}

static json_t *run_file(void *ctx, const json_t *args, enum status *status)
{
	struct access *a = ctx;
	uint64_t ino = (uint64_t)json_integer_value(json_object_get(args, "ino"));
	struct vol_file_stats f;
	bool held = vol_get_file(a->volume, ino, &f);
	json_t *o = json_object();

	(void)status;
	json_object_set_new(o, "held", json_boolean(held));
	admin_put(o, "waiting_ms", (uint64_t)(vol_waiting(a->volume, ino) / NSEC_MSEC));
	add_loss(a, ino, o);
	add_guests(a, args, o);
	if (!held)
		return o;
	admin_put(o, "epoch", f.epoch);
	admin_put(o, "size", f.size);
	admin_put(o, "mtime", f.mtime);
	admin_put(o, "unflushed_bytes", f.unflushed_bytes);
	return o;
}

/* Such as "nfs_connections", which is 0 if that front end is not enabled. */
static void add_connections(const struct access *a, const struct front_end *row, json_t *o)
{
	uint64_t n = 0;
	char key[64];

	FOR_EACH_FRONT(a, f, connections)
		n += f->row == row ? row->connections(f->self) : 0;
	snprintf(key, sizeof(key), "%s_connections", row->name);
	admin_put(o, key, n);
}

/* -> {"open": how many, "files": [{"ino", "path": "" if none is cached, "writing"}], "nfs_connections"} */
static json_t *run_open_files(void *ctx, const json_t *args UNUSED, enum status *status UNUSED)
{
	struct access *a = ctx;
	struct vol_open_file file[OPEN_FILES_NAMED];
	const unsigned open = vol_get_open_files(a->volume, file, OPEN_FILES_NAMED);
	json_t *o = json_object(), *files = json_array();
	char buffer[WAIT_PATH_BYTES];
	size_t bytes = 0;

	for (unsigned i = 0; i < MIN(open, (unsigned)OPEN_FILES_NAMED) && bytes < OPEN_PATHS_BYTES; i++) {
		const char *path = vol_wait_path(a->volume, &(struct vol_req){.ino = file[i].ino}, buffer);

		bytes += strlen(path);
		json_array_append_new(files, json_pack("{s:I, s:o, s:b}", "ino", (json_int_t)file[i].ino,
		                                       "path", admin_path(path), "writing", file[i].writing));
	}
	admin_put(o, "open", open);
	json_object_set_new(o, "files", files);
	for (const struct front_end *const *row = front_ends; *row; row++)
		if ((*row)->connections)
			add_connections(a, *row, o);
	return o;
}

static json_t *run_invalidate(void *ctx, const json_t *args, enum status *status)
{
	struct access *a = ctx;
	uint64_t ino = (uint64_t)json_integer_value(json_object_get(args, "ino"));
	bool caches = false;
	json_t *o;

	FOR_EACH_FRONT(a, f, invalidate)
		caches = true;
	if (!caches)
		return admin_refuse(status, STATUS_INVALID, "this server has no mount");
	if (!ino)
		return admin_refuse(status, STATUS_INVALID, "say which inode: {\"ino\": N}");
	FOR_EACH_FRONT(a, f, invalidate)
		f->row->invalidate(f->self, ino);
	o = json_object();
	admin_put(o, "ino", ino);
	return o;
}

const struct admin_handler access_verbs[ACCESS_VERBS] = {
	ADMIN_HANDLER(stats, server_run_stats),
	UNTYPED_HANDLER("file", run_file, 0),
	UNTYPED_HANDLER("waits", access_run_waits, 0),
	UNTYPED_HANDLER("open-files", run_open_files, 0),
	UNTYPED_HANDLER("local-files", access_run_local_files, 0),
	UNTYPED_HANDLER("invalidate", run_invalidate, 0),
};
