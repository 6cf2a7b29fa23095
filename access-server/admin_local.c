/* The files with local durability that are written here, for `distcloud durability show`:
 *
 *   "files"  [{"ino", "group", "path": "" if none is cached, "confirms": by its log, "behind_ms",
 *            "obstacle": what last kept a flush from the log; "": nothing}] */
#include "access-server/access.h"

#include "access-server/volume/inspect_local.h"
#include "access-server/volume/wait.h"

#define FILES_MAX 2048
#define PATHS_BYTES (256u << 10) /* of all paths in one answer */

struct listing {
	struct volume *v;
	project_t asker;
	json_t *files;
	size_t bytes;
};

static const char *obstacle_name(enum local_obstacle obstacle)
{
	switch (obstacle) {
	case LOCAL_NONE: break;
	case LOCAL_NO_REPLICA: return "no-replica";
	case LOCAL_NOT_NEEDED: return "not-needed";
	case LOCAL_HOME_STALE: return "home-stale";
	case LOCAL_NO_SPACE: return "no-space";
	case LOCAL_TOO_MANY: return "too-many";
	case LOCAL_GROWS: return "grows";
	case LOCAL_BULK: return "bulk";
	case LOCAL_OTHER_FILE: return "other-file";
	case LOCAL_SLOW_LINK: return "slow-link";
	}
	return "";
}

static void add_file(void *ctx, const struct vol_local_file *f)
{
	struct listing *l = ctx;
	char buffer[WAIT_PATH_BYTES];
	const char *path = "";
	json_t *o;

	if (!project_sees(l->asker, f->ino) || json_array_size(l->files) == FILES_MAX)
		return;
	if (l->bytes < PATHS_BYTES)
		path = vol_wait_path(l->v, &(struct vol_req){.ino = f->ino}, buffer);
	l->bytes += strlen(path);
	o = json_pack("{s:o, s:b}", "path", admin_path(path), "confirms", f->confirms);
	admin_put(o, "ino", f->ino);
	admin_put(o, "group", f->group);
	admin_put(o, "behind_ms", (uint64_t)DIV_UP(f->behind, NSEC_MSEC));
	admin_put_text(o, "obstacle", obstacle_name(f->obstacle));
	json_array_append_new(l->files, o);
}

json_t *access_run_local_files(void *ctx, const json_t *args, enum status *status UNUSED)
{
	struct access *a = ctx;
	struct listing l = {a->volume, admin_asker(args), json_array(), 0};

	vol_each_local(a->volume, add_file, &l);
	return json_pack("{s:o}", "files", l.files);
}
