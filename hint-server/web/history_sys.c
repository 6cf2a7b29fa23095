/* librrd is loaded only here, when a hint server serves HTTP: it brings a graphics stack with it, which other
 * servers should neither load nor have to install.
 *
 * The file keeps operations and their summed time, not latencies, so that the mean of a longer step is weighted
 * by operations.
 *
 * librrd works on a copy in memory. It maps its file, and a page fault that waits for a hung disk can hold a
 * lock of the address space which the event loop needs, too. */
#include "hint-server/web/history.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <math.h>
#include <pthread.h>
#include <rrd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/base/mem.h"

#define LIBRARY "librrd.so.8"
#define STEP 5 /* seconds */
#define SOURCES 8
#define COPY_BYTES_MAX (1 << 18)
#define PIECE_BYTES 4096

static const struct span_of_time {
	const char *name;
	unsigned step, rows;
} spans[] = {{"hour", STEP, 720}, {"day", 120, 720}, {"month", 3600, 744}};

struct history {
	struct board *board;
	char *path;
	pthread_t thread;
	pthread_mutex_t lock; /* of the next three */
	pthread_cond_t wake;
	bool stop;
	char *json[ARRAY_LEN(spans)];

	/* The thread's own. */
	__typeof__(rrd_create_r) *create;
	__typeof__(rrd_update_r) *update;
	__typeof__(rrd_fetch_r) *fetch;
	__typeof__(rrd_last_r) *last;
	__typeof__(rrd_get_error) *error;
	__typeof__(rrd_clear_error) *clear_error;
	int copy;             /* in memory */
	char copy_path[32];
	bool loaded;
	struct io_sums sum;
	unsigned samples;
	uint64_t seen;
	time_t written, shown[ARRAY_LEN(spans)];
	bool failing;
};

static void show(struct history *h, unsigned span, json_t *o)
{
	char *text = json_dumps(o, JSON_COMPACT | JSON_REAL_PRECISION(4));

	json_decref(o);
	pthread_mutex_lock(&h->lock);
	free(h->json[span]);
	h->json[span] = text;
	pthread_mutex_unlock(&h->lock);
}

static void fail(struct history *h, const char *sentence, const char *detail)
{
	if (!h->failing)
		log_warn("history.failed", "%s (%s)", sentence, detail);
	h->failing = true;
	for (unsigned i = 0; i < ARRAY_LEN(spans); i++) {
		show(h, i, json_pack("{ss}", "error", sentence));
		h->shown[i] = 0;
	}
}

static bool load_library(struct history *h)
{
	void *library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);

	if (library && (h->create = dlsym(library, "rrd_create_r")) &&
	    (h->update = dlsym(library, "rrd_update_r")) && (h->fetch = dlsym(library, "rrd_fetch_r")) &&
	    (h->last = dlsym(library, "rrd_last_r")) && (h->error = dlsym(library, "rrd_get_error")) &&
	    (h->clear_error = dlsym(library, "rrd_clear_error")))
		return true;
	fail(h, "No history is kept: install librrd8, and restart this hint server.", dlerror());
	return false;
}

static bool load_copy(struct history *h)
{
	const int fd = open(h->path, O_RDONLY | O_CLOEXEC);
	uint8_t *bytes = mem_new(COPY_BYTES_MAX);
	const ssize_t n = fd < 0 ? -1 : read(fd, bytes, COPY_BYTES_MAX);
	const bool copied = n > 0 && ftruncate(h->copy, n) == 0 && pwrite(h->copy, bytes, (size_t)n, 0) == n;

	if (fd >= 0)
		close(fd);
	mem_free(bytes);
	h->loaded = copied && (h->written = h->last(h->copy_path)) > 0;
	return h->loaded;
}

/* Writes only the pieces that differ. */
static bool save_copy(const struct history *h)
{
	const int fd = open(h->path, O_RDWR | O_CLOEXEC);
	uint8_t now[PIECE_BYTES], old[PIECE_BYTES];
	bool well = fd >= 0;
	ssize_t n;

	for (off_t at = 0; well && (n = pread(h->copy, now, sizeof(now), at)) > 0; at += n)
		if (pread(fd, old, (size_t)n, at) != n || memcmp(now, old, (size_t)n) != 0)
			well = pwrite(fd, now, (size_t)n, at) == n;
	if (fd >= 0)
		close(fd);
	return well;
}

/* A file that is missing or damaged is made anew. */
static bool open_file(struct history *h, time_t now)
{
	static const char *layout[] = {
		"DS:read_bytes:GAUGE:15:0:U", "DS:write_bytes:GAUGE:15:0:U",
		"DS:read_ops:GAUGE:15:0:U", "DS:read_ns:GAUGE:15:0:U",
		"DS:write_ops:GAUGE:15:0:U", "DS:write_ns:GAUGE:15:0:U",
		"DS:flush_ops:GAUGE:15:0:U", "DS:flush_ns:GAUGE:15:0:U",
		"RRA:AVERAGE:0.99:1:730", "RRA:AVERAGE:0.99:24:730", "RRA:AVERAGE:0.99:720:750",
	};

	if ((h->loaded && access(h->path, F_OK) == 0) || load_copy(h))
		return true;
	if (access(h->path, F_OK) == 0 && !h->failing)
		log_warn("history.damaged", "%s cannot be read, so the history begins anew (%s)", h->path,
		         *h->error() ? h->error() : "it is empty or unreadable");
	h->clear_error();
	return h->create(h->path, STEP, now - STEP, ARRAY_LEN(layout), layout) == 0 && load_copy(h);
}

static bool write_step(struct history *h, time_t now)
{
	const struct io_sums *s = &h->sum;
	const uint64_t values[SOURCES] = {s->bytes[IO_READ], s->bytes[IO_WRITE], s->ops[IO_READ],
	                                  s->ns[IO_READ],    s->ops[IO_WRITE],   s->ns[IO_WRITE],
	                                  s->ops[IO_FLUSH],  s->ns[IO_FLUSH]};
	char line[400];
	const char *lines[] = {line};
	int len = snprintf(line, sizeof(line), "%lld", (long long)now);

	for (unsigned i = 0; i < SOURCES; i++)
		len += snprintf(line + len, sizeof(line) - (size_t)len, h->samples ? ":%.2f" : ":U",
		                (double)values[i] / MAX(h->samples, 1u));
	h->written = now;
	return h->update(h->copy_path, NULL, 1, lines) == 0 && save_copy(h);
}

static json_t *real_or_null(double x)
{
	return isfinite(x) ? json_real(x) : json_null();
}

static json_t *row_json(time_t at, const rrd_value_t *v)
{
	return json_pack("[Iooooo]", (json_int_t)at, real_or_null(v[0]), real_or_null(v[1]),
	                 real_or_null(v[3] / v[2] / 1e9), real_or_null(v[5] / v[4] / 1e9),
	                 real_or_null(v[7] / v[6] / 1e9));
}

static bool show_span(struct history *h, unsigned i, time_t now)
{
	const time_t last = now - now % spans[i].step;
	time_t start = last - (time_t)spans[i].step * spans[i].rows, end = last - 1;
	unsigned long step = spans[i].step, sources;
	rrd_value_t *values;
	json_t *rows;
	char **names;

	if (h->shown[i] == last)
		return true;
	if (h->fetch(h->copy_path, "AVERAGE", &start, &end, &step, &sources, &names, &values) != 0)
		return false;
	rows = json_array();
	for (unsigned long n = 0; sources == SOURCES && start + (time_t)((n + 1) * step) <= MIN(end, last); n++)
		json_array_append_new(rows, row_json(start + (time_t)((n + 1) * step), values + n * sources));
	for (unsigned long n = 0; n < sources; n++)
		free(names[n]);
	free(names);
	free(values);
	show(h, i, json_pack("{sIso}", "step", (json_int_t)step, "rows", rows));
	h->shown[i] = last;
	return true;
}

/* Without a leader this server may see only a part of the cluster, so that time stays unknown. */
static void sample(struct history *h)
{
	struct posted *p = board_take(h->board);

	if (!p)
		return;
	if (p->number != h->seen && p->view->led) {
		io_sums_add(&h->sum, &p->view->rate);
		h->samples++;
	}
	h->seen = p->number;
	board_release(h->board, p);
}

static void keep_step(struct history *h, time_t now)
{
	bool well = open_file(h, now) && (now <= h->written || write_step(h, now));

	h->sum = (struct io_sums){0};
	h->samples = 0;
	for (unsigned i = 0; well && i < ARRAY_LEN(spans); i++)
		well = show_span(h, i, now);
	if (!well) {
		fail(h, "The history cannot be kept: check this hint server's disk, or delete its history.rrd.",
		     *h->error() ? h->error() : err_text(-errno));
		h->clear_error();
	} else if (h->written > now + 60) {
		fail(h,
		     "The history ends in the future: correct this hint server's clock, or delete its "
		     "history.rrd.",
		     h->path);
	} else {
		h->failing = false;
	}
}

/* False: the thread is to end. */
static bool sleep_a_second(struct history *h)
{
	struct timespec until;
	bool stop;

	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec++;
	pthread_mutex_lock(&h->lock);
	if (!h->stop)
		pthread_cond_timedwait(&h->wake, &h->lock, &until);
	stop = h->stop;
	pthread_mutex_unlock(&h->lock);
	return !stop;
}

static void *run(void *ctx)
{
	struct history *h = ctx;
	time_t kept = 0;

	if (!load_library(h))
		return NULL;
	do {
		const time_t now = time(NULL), step = now - now % STEP;

		sample(h);
		if (step != kept)
			keep_step(h, step);
		kept = step;
	} while (sleep_a_second(h));
	return NULL;
}

struct history *history_start(struct board *board, const char *directory)
{
	struct history *h = mem_new(sizeof(*h));
	pthread_condattr_t monotonic;

	h->board = board;
	h->path = mem_printf("%s/history.rrd", directory);
	h->copy = memfd_create("history", MFD_CLOEXEC);
	snprintf(h->copy_path, sizeof(h->copy_path), "/proc/self/fd/%d", h->copy);
	pthread_mutex_init(&h->lock, NULL);
	pthread_condattr_init(&monotonic);
	pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
	pthread_cond_init(&h->wake, &monotonic);
	CHECK(pthread_create(&h->thread, NULL, run, h) == 0);
	return h;
}

void history_stop(struct history *h)
{
	pthread_mutex_lock(&h->lock);
	h->stop = true;
	pthread_cond_signal(&h->wake);
	pthread_mutex_unlock(&h->lock);
	pthread_join(h->thread, NULL);
	for (unsigned i = 0; i < ARRAY_LEN(spans); i++)
		free(h->json[i]);
	close(h->copy);
	mem_free(h->path);
	mem_free(h);
}

char *history_json(struct history *h, const char *span)
{
	char *text = NULL;

	pthread_mutex_lock(&h->lock);
	for (unsigned i = 0; i < ARRAY_LEN(spans); i++)
		if (strcmp(span, spans[i].name) == 0)
			text = mem_printf("%s", h->json[i] ? h->json[i] : "{\"rows\":[]}");
	pthread_mutex_unlock(&h->lock);
	return text;
}
