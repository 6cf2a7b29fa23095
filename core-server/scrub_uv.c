#include "core-server/scrub_uv.h"

#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/server/server_uv.h"
#include "core-server/replica/replica.h"

#define SCRUB_FILE "scrub"

/* Returns its length, or a negative errno. */
static int read_file(const char *dir, uv_buf_t into)
{
	char *path = mem_printf("%s/" SCRUB_FILE, dir);
	uv_fs_t req;
	const int fd = uv_fs_open(NULL, &req, path, UV_FS_O_RDONLY | UV_FS_O_NONBLOCK, 0, NULL);
	int len;

	uv_fs_req_cleanup(&req);
	mem_free(path);
	if (fd < 0)
		return fd;
	len = uv_fs_read(NULL, &req, fd, &into, 1, 0, NULL);
	uv_fs_req_cleanup(&req);
	(void)uv_fs_close(NULL, &req, fd, NULL);
	uv_fs_req_cleanup(&req);
	return len;
}

void scrub_file_open(struct scrub_file *f, struct server *s, struct replica *r)
{
	uint8_t *bytes = mem_new(REPLICA_SCRUB_RECORD_MAX);
	int rc = read_file(s->dir.path, uv_buf_init((char *)bytes, REPLICA_SCRUB_RECORD_MAX));

	f->server = s;
	f->replica = r;
	if (rc >= 0)
		rc = replica_scrub_resume(r, bytes, (size_t)rc);
	mem_free(bytes);
	if (rc < 0 && rc != -ENOENT)
		log_warn("core.scrub", "cannot read %s/" SCRUB_FILE ": %s; the disk counts as never scrubbed",
		         s->dir.path, err_text(rc));
}

static void write_in_thread(uv_work_t *work)
{
	struct scrub_file *f = container_of(work, struct scrub_file, work);

	f->rc = state_dir_write(f->server->dir.path, SCRUB_FILE, f->bytes, f->len);
}

static void on_written(uv_work_t *work, int status UNUSED)
{
	struct scrub_file *f = container_of(work, struct scrub_file, work);

	if (f->rc < 0 && !f->failed)
		log_warn("core.scrub",
		         "cannot write %s/" SCRUB_FILE
		         ": %s; a restart would forget how far the scrub is: free "
		         "space there, or check the disk",
		         f->server->dir.path, err_text(f->rc));
	f->failed = f->rc < 0;
	mem_free(f->bytes);
	f->bytes = NULL;
	if (f->server->stopping)
		return;
	replica_scrub_recorded(f->replica, !f->failed);
	server_wake(f->server);
}

void scrub_file_tick(struct scrub_file *f)
{
	if (f->bytes)
		return;
	f->bytes = replica_scrub_record(f->replica, &f->len);
	if (f->bytes)
		CHECK(uv_queue_work(&f->server->loop, &f->work, write_in_thread, on_written) == 0);
}
