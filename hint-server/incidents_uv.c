#include "hint-server/incidents_uv.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/base/mem.h"

#define TOUCH_EVERY (5 * NSEC_SEC)

static void write_next(struct incidents_file *f);

static int touch(const struct incidents_file *f)
{
	const int fd = open(f->path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	const int rc = fd < 0 || futimens(fd, NULL) < 0 ? -errno : 0;

	if (fd >= 0)
		close(fd);
	return rc;
}

static void touch_work(uv_work_t *work)
{
	struct incidents_file *f = work->data;

	f->rc = touch(f);
}

static void write_slot(uv_work_t *work)
{
	struct incidents_file *f = work->data;
	const int fd = open(f->path, O_WRONLY | O_CREAT | O_DSYNC | O_CLOEXEC, 0600);
	const off_t at = (off_t)f->slot * JOURNAL_SLOT_BYTES;
	const ssize_t n = fd < 0 ? -1 : pwrite(fd, f->writing, JOURNAL_SLOT_BYTES, at);

	f->rc = n == JOURNAL_SLOT_BYTES ? 0 : n < 0 ? -errno : -ENOSPC;
	if (fd >= 0)
		close(fd);
}

static void on_written(uv_work_t *work, int status UNUSED)
{
	struct incidents_file *f = work->data;

	if (f->rc && !f->failing)
		log_warn("incidents.write",
		         "cannot write %s: %s; the other hint servers keep the incidents, too", f->path,
		         err_text(f->rc));
	f->failing = f->rc != 0 || (!f->writing && f->slot_failed);
	if (f->writing)
		f->slot_failed = f->rc != 0;
	f->working = false;
	if (f->writing && f->rc && !f->changed[f->slot])
		f->changed[f->slot] = f->writing; /* tried again after the next touch */
	else
		mem_free(f->writing);
	f->writing = NULL;
	if (!f->rc)
		write_next(f);
}

static void start(struct incidents_file *f, uv_work_cb job)
{
	f->working = true;
	f->work.data = f;
	CHECK(uv_queue_work(f->loop, &f->work, job, on_written) == 0);
}

void incidents_touch(struct incidents_file *f, nsec_t now)
{
	if (now < f->touch_at || f->working)
		return;
	f->touch_at = now + TOUCH_EVERY;
	start(f, touch_work);
}

/* Slots take turns, so that one which cannot be written holds up no other. */
static void write_next(struct incidents_file *f)
{
	for (unsigned i = 1; i <= JOURNAL_SLOTS && !f->working; i++) {
		const unsigned slot = (f->slot + i) % JOURNAL_SLOTS;

		if (!f->changed[slot])
			continue;
		f->slot = slot;
		f->writing = f->changed[slot];
		f->changed[slot] = NULL;
		start(f, write_slot);
	}
}

static void store(void *ctx, unsigned slot, const uint8_t *bytes)
{
	struct incidents_file *f = ctx;

	mem_free(f->changed[slot]);
	f->changed[slot] = mem_dup(bytes, JOURNAL_SLOT_BYTES);
	write_next(f);
}

void incidents_open(struct incidents_file *f, uv_loop_t *loop, const char *directory)
{
	uint8_t bytes[JOURNAL_SLOT_BYTES];
	struct stat st;
	int fd;

	f->loop = loop;
	f->path = mem_printf("%s/incidents", directory);
	f->journal.store = store;
	f->journal.ctx = f;
	fd = open(f->path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return;
	if (fstat(fd, &st) == 0 && st.st_mtim.tv_sec > 0)
		f->ran_until_ms = (uint64_t)(st.st_mtim.tv_sec * 1000 + st.st_mtim.tv_nsec / NSEC_MSEC);
	for (unsigned slot = 0; slot < JOURNAL_SLOTS && read(fd, bytes, sizeof(bytes)) == sizeof(bytes); slot++)
		journal_load(&f->journal, slot, bytes);
	close(fd);
}

void incidents_close(struct incidents_file *f)
{
	if (f->touch_at)
		(void)touch(f);
	for (unsigned slot = 0; slot < JOURNAL_SLOTS; slot++)
		mem_free(f->changed[slot]);
	journal_free(&f->journal);
	mem_free(f->path);
}
