/* The files with local durability that are written here, for `distcloud durability show`. */
#include "access-server/admin.h"

#include "access-server/volume/inspect_local.h"
#include "access-server/volume/wait.h"

#define FILES_MAX 2048
#define PATHS_BYTES (256u << 10) /* of all paths in one answer */

struct listing {
	struct volume *v;
	const struct admin_call *call;
	struct local_file_list *files;
	size_t bytes;
};

static enum flush_obstacle shown_obstacle(enum local_obstacle obstacle)
{
	switch (obstacle) {
	case LOCAL_NONE: break;
	case LOCAL_NO_REPLICA: return OBSTACLE_NO_REPLICA;
	case LOCAL_NOT_NEEDED: return OBSTACLE_NOT_NEEDED;
	case LOCAL_HOME_STALE: return OBSTACLE_HOME_STALE;
	case LOCAL_NO_SPACE: return OBSTACLE_NO_SPACE;
	case LOCAL_TOO_MANY: return OBSTACLE_TOO_MANY;
	case LOCAL_GROWS: return OBSTACLE_GROWS;
	case LOCAL_BULK: return OBSTACLE_BULK;
	case LOCAL_OTHER_FILE: return OBSTACLE_OTHER_FILE;
	case LOCAL_SLOW_LINK: return OBSTACLE_SLOW_LINK;
	}
	return OBSTACLE_UNKNOWN;
}

static void add_file(void *ctx, const struct vol_local_file *f)
{
	struct listing *l = ctx;
	char buffer[WAIT_PATH_BYTES];
	const char *path = "";

	if (!project_sees(l->call->asker, f->ino) || l->files->n == FILES_MAX)
		return;
	if (l->bytes < PATHS_BYTES)
		path = vol_wait_path(l->v, &(struct vol_req){.ino = f->ino}, buffer);
	l->bytes += strlen(path);
	LIST_NEW(l->call->arena, l->files, .path = arena_text(l->call->arena, path), .confirms = f->confirms,
	         .ino = f->ino, .group = f->group, .behind_ms = (uint64_t)DIV_UP(f->behind, NSEC_MSEC),
	         .obstacle = shown_obstacle(f->obstacle));
}

bool access_run_local_files(struct admin_call *call, const struct no_fields *in UNUSED, struct local_files *out)
{
	struct access *a = call->ctx;

	vol_each_local(a->volume, add_file, &(struct listing){a->volume, call, &out->files, 0});
	return true;
}
