/* A model of the disks under a core server whose index does not fit in memory.
 *
 * usage: cold_disk STATE INDEX DATA MOUNT   shows the files as MOUNT/index and MOUNT/data, in the foreground
 *
 * A read takes a fixed time plus that of its bytes, on the channel that is free first. Writes take no time.
 * The model also takes the oldest pages of the index out of the page cache, so that only a budget stays. Unlike
 * a control group, that leaves the server's own memory alone. Unlike spinning_disk, it sees which thread reads.
 *
 * STATE is a file that holds a struct state. The benchmark maps it, sets the model and reads the counters. */
#define FUSE_USE_VERSION 312
#include <errno.h>
#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#include "common/base/base.h"

#define PAGE 4096
#define INDEX_PAGES_MAX (1u << 24)
#define CHANNELS_MAX 64
#define QUEUE_MAX 4096 /* more than the kernel has under way */
#define READ_BYTES_MAX (1 << 20)
#define EVICT_BATCH 64
#define FOREVER_S 1e6
#define FIRST_INODE 2

enum file { INDEX, DATA, FILES };

/* As `State` in cold_store.py. */
struct state {
	_Atomic int64_t read_us[FILES];
	_Atomic int64_t channels;     /* of the data's device */
	_Atomic int64_t index_apart;  /* the index has a device of its own, with CHANNELS_MAX */
	_Atomic int64_t budget_pages; /* 0: no limit */
	_Atomic int64_t drop;         /* asks to drop all of the index, and is cleared when that is done */
	_Atomic int64_t loop_thread;
	_Atomic int64_t reads_by_loop; /* of the index */
	_Atomic int64_t reads[FILES], bytes_read[FILES], bytes_written[FILES];
};

struct pending_read {
	fuse_req_t req;
	enum file file;
	off_t off;
	size_t len;
	int64_t due_us;
};

/* The session's thread fills the queue, and the device's thread answers in that order. */
struct device {
	struct pending_read queue[QUEUE_MAX];
	unsigned head, tail;
	int64_t free_at_us[CHANNELS_MAX];
	sem_t queued;
};

/* The pages of the index in the page cache. The session's thread adds them, and evict() removes them. */
static struct {
	uint32_t by_age[INDEX_PAGES_MAX];
	_Atomic unsigned oldest, newest;
	_Atomic bool has[INDEX_PAGES_MAX];
	sem_t over_budget;
} cache;

static struct state *state;
static struct device devices[FILES];
static struct fuse_session *session;
static int fds[FILES];

static void need(bool ok, const char *what)
{
	if (ok)
		return;
	fprintf(stderr, "cold_disk: cannot %s\n", what);
	exit(1);
}

static enum file file_of(fuse_ino_t ino)
{
	return ino == FIRST_INODE + INDEX ? INDEX : DATA;
}

static void cache_add(off_t off, size_t len)
{
	const uint64_t end = DIV_UP((uint64_t)off + len, PAGE);

	need(end <= INDEX_PAGES_MAX, "model so large an index");
	for (uint64_t page = (uint64_t)off / PAGE; page < end; page++)
		if (!atomic_exchange(&cache.has[page], true)) {
			cache.by_age[cache.newest % INDEX_PAGES_MAX] = (uint32_t)page;
			cache.newest++;
		}
	if (state->budget_pages && cache.newest - cache.oldest > state->budget_pages + EVICT_BATCH)
		sem_post(&cache.over_budget);
}

static off_t cache_take_oldest(void)
{
	const uint32_t page = cache.by_age[cache.oldest++ % INDEX_PAGES_MAX];

	cache.has[page] = false;
	return (off_t)page * PAGE;
}

static void *evict(void *arg UNUSED)
{
	for (;;) {
		struct timespec until;

		clock_gettime(CLOCK_REALTIME, &until);
		until.tv_nsec += 50000000;
		until.tv_sec += until.tv_nsec / 1000000000;
		until.tv_nsec %= 1000000000;
		sem_timedwait(&cache.over_budget, &until);
		if (state->drop) {
			while (cache.oldest != cache.newest)
				cache_take_oldest();
			fuse_lowlevel_notify_inval_inode(session, FIRST_INODE + INDEX, 0, 0);
			state->drop = 0;
		}
		while (state->budget_pages && cache.newest - cache.oldest > state->budget_pages)
			fuse_lowlevel_notify_inval_inode(session, FIRST_INODE + INDEX, cache_take_oldest(),
			                                 PAGE);
	}
	return NULL;
}

static void answer(const struct pending_read *r)
{
	static _Thread_local char bytes[READ_BYTES_MAX];
	const ssize_t n = pread(fds[r->file], bytes, MIN(r->len, sizeof(bytes)), r->off);

	if (n < 0)
		fuse_reply_err(r->req, errno);
	else
		fuse_reply_buf(r->req, bytes, (size_t)n);
}

static void *serve(void *device)
{
	struct device *d = device;

	prctl(PR_SET_TIMERSLACK, 1);
	for (;;) {
		const struct pending_read *r = &d->queue[d->head % QUEUE_MAX];

		if (sem_wait(&d->queued) != 0)
			continue;
		clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME,
		                &(struct timespec){r->due_us / 1000000, r->due_us % 1000000 * 1000}, NULL);
		answer(r);
		d->head++;
	}
	return NULL;
}

/* A disk that needs a millisecond for a read transfers 200 MB/s, and a faster one 2 GB/s. */
static void enqueue(struct pending_read r, int64_t read_us)
{
	const bool apart = r.file == INDEX && state->index_apart;
	const int64_t channels = apart ? CHANNELS_MAX : MIN(state->channels, CHANNELS_MAX);
	struct device *d = &devices[apart ? INDEX : DATA];
	int64_t *channel = d->free_at_us;
	struct timespec now;

	for (int64_t i = 1; i < channels; i++)
		if (d->free_at_us[i] < *channel)
			channel = &d->free_at_us[i];
	clock_gettime(CLOCK_MONOTONIC, &now);
	*channel = MAX(*channel, now.tv_sec * 1000000 + now.tv_nsec / 1000);
	*channel += read_us + (int64_t)r.len / (read_us < 1000 ? 2000 : 200);
	r.due_us = *channel;
	d->queue[d->tail++ % QUEUE_MAX] = r;
	sem_post(&d->queued);
}

static void on_read(fuse_req_t req, fuse_ino_t ino, size_t len, off_t off, struct fuse_file_info *fi UNUSED)
{
	const struct pending_read r = {.req = req, .file = file_of(ino), .off = off, .len = len};
	const int64_t read_us = state->read_us[r.file];

	state->reads[r.file]++;
	state->bytes_read[r.file] += (int64_t)len;
	if (r.file == INDEX) {
		state->reads_by_loop += fuse_req_ctx(req)->pid == state->loop_thread;
		cache_add(off, len);
	}
	if (read_us)
		enqueue(r, read_us);
	else
		answer(&r);
}

static void on_write(fuse_req_t req, fuse_ino_t ino, const char *bytes, size_t len, off_t off,
                     struct fuse_file_info *fi UNUSED)
{
	const enum file file = file_of(ino);
	const ssize_t n = pwrite(fds[file], bytes, len, off);

	if (n < 0) {
		fuse_reply_err(req, errno);
		return;
	}
	state->bytes_written[file] += n;
	if (file == INDEX)
		cache_add(off, (size_t)n);
	fuse_reply_write(req, (size_t)n);
}

static struct stat attributes(fuse_ino_t ino)
{
	struct stat st = {.st_mode = S_IFDIR | 0700};

	if (ino >= FIRST_INODE)
		need(fstat(fds[file_of(ino)], &st) == 0, "examine a file");
	st.st_ino = ino;
	return st;
}

static void on_lookup(fuse_req_t req, fuse_ino_t parent UNUSED, const char *name)
{
	const fuse_ino_t ino = FIRST_INODE + (strcmp(name, "index") == 0 ? INDEX : DATA);
	const struct fuse_entry_param entry = {
		.ino = ino, .attr = attributes(ino), .attr_timeout = FOREVER_S, .entry_timeout = FOREVER_S};

	fuse_reply_entry(req, &entry);
}

static void on_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi UNUSED)
{
	const struct stat st = attributes(ino);

	fuse_reply_attr(req, &st, FOREVER_S);
}

static void on_statfs(fuse_req_t req, fuse_ino_t ino)
{
	struct statvfs st;

	need(fstatvfs(fds[file_of(ino)], &st) == 0, "examine the file system");
	fuse_reply_statfs(req, &st);
}

static void on_open(fuse_req_t req, fuse_ino_t ino UNUSED, struct fuse_file_info *fi)
{
	fi->keep_cache = 1;
	fuse_reply_open(req, fi);
}

/* The file stays sparse, and no holes are made. */
static void on_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t off, off_t len,
                         struct fuse_file_info *fi UNUSED)
{
	const bool grows = mode == 0 && off + len > attributes(ino).st_size;

	fuse_reply_err(req, grows && ftruncate(fds[file_of(ino)], off + len) != 0 ? errno : 0);
}

static void on_init(void *arg UNUSED, struct fuse_conn_info *conn)
{
	conn->want &= ~(unsigned)(FUSE_CAP_AUTO_INVAL_DATA | FUSE_CAP_SPLICE_READ);
	conn->max_background = conn->congestion_threshold = QUEUE_MAX / 2;
}

int main(int argc, char **argv)
{
	static const struct fuse_lowlevel_ops ops = {.init = on_init,
	                                             .lookup = on_lookup,
	                                             .getattr = on_getattr,
	                                             .statfs = on_statfs,
	                                             .open = on_open,
	                                             .read = on_read,
	                                             .write = on_write,
	                                             .fallocate = on_fallocate};
	struct fuse_args args = FUSE_ARGS_INIT(1, argv);
	pthread_t thread;

	if (argc != 5) {
		fputs("usage: cold_disk STATE INDEX DATA MOUNT\n", stderr);
		return 2;
	}
	state = mmap(NULL, sizeof(*state), PROT_READ | PROT_WRITE, MAP_SHARED,
	             open(argv[1], O_RDWR | O_CLOEXEC), 0);
	fds[INDEX] = open(argv[2], O_RDWR | O_CLOEXEC);
	fds[DATA] = open(argv[3], O_RDWR | O_CLOEXEC);
	need(state != MAP_FAILED && fds[INDEX] >= 0 && fds[DATA] >= 0, "open the files");
	session = fuse_session_new(&args, &ops, sizeof(ops), NULL);
	need(session && fuse_session_mount(session, argv[4]) == 0, "mount");
	sem_init(&cache.over_budget, 0, 0);
	need(pthread_create(&thread, NULL, evict, NULL) == 0, "start a thread");
	for (unsigned i = 0; i < FILES; i++) {
		sem_init(&devices[i].queued, 0, 0);
		need(pthread_create(&thread, NULL, serve, &devices[i]) == 0, "start a thread");
	}
	return fuse_session_loop(session) != 0;
}
