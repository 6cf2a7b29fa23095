#include "core-server/notes_uv.h"

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/server/server_uv.h"

#define RETRY (10 * NSEC_SEC)

static void warn(const struct notes_file *f, const char *what, int rc)
{
	log_warn("core.notes", "cannot %s %s/" NOTES_FILE ": %s; it is needed only if the catalog is lost, and "
	         "will be written again", what, f->server->dir.path, err_text(rc));
}

void notes_file_open(struct notes_file *f, struct server *s)
{
	const int rc = notes_load(&f->notes, s->identity, s->dir.path);

	f->server = s;
	if (rc < 0 && rc != -ENOENT)
		warn(f, "read", rc);
}

static void write_in_thread(uv_work_t *work)
{
	struct notes_file *f = container_of(work, struct notes_file, work);

	f->rc = state_dir_write(f->server->dir.path, NOTES_FILE, f->bytes, f->len);
}

static void on_written(uv_work_t *work, int status UNUSED)
{
	struct notes_file *f = container_of(work, struct notes_file, work);

	if (f->rc < 0 && !f->failed)
		warn(f, "write", f->rc);
	f->failed = f->rc < 0;
	f->full = f->rc == -ENOSPC || f->rc == -EDQUOT;
	f->notes.changed |= f->failed;
	f->retry_at = f->failed ? clock_boottime() + RETRY : 0;
	mem_free(f->bytes);
	f->bytes = NULL;
	if (!f->server->stopping)
		server_wake(f->server);
}

nsec_t notes_file_tick(struct notes_file *f, uint64_t newest_map, nsec_t now)
{
	const nsec_t due = notes_tick(&f->notes, &f->server->env, f->server->session, newest_map);

	if (!f->notes.changed || f->bytes)
		return due;
	if (now < f->retry_at)
		return MIN(due, f->retry_at);
	f->notes.changed = false;
	f->bytes = notes_encode(&f->notes, &f->len);
	CHECK(uv_queue_work(&f->server->loop, &f->work, write_in_thread, on_written) == 0);
	return due;
}
