#include "tests/lab/kernel_io/handle.h"

#include <fcntl.h>
#include <liburing.h>
#include <linux/aio_abi.h>
#include <setjmp.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "common/base/mem.h"

const struct way ways[] = {
    [WAY_CACHED] = {"cached", O_RDWR, ENGINE_CALLS},
    [WAY_DIRECT] = {"direct", O_RDWR | O_DIRECT, ENGINE_CALLS},
    [WAY_MAPPED] = {"mapped", O_RDWR, ENGINE_MAPPING},
    [WAY_OTHERS] = {"aio-direct", O_RDWR | O_DIRECT, ENGINE_AIO},
    {"uring", O_RDWR, ENGINE_URING},
    {"uring-direct", O_RDWR | O_DIRECT, ENGINE_URING},
    {"append", O_RDWR | O_APPEND, ENGINE_CALLS},
    {"aio-append-direct", O_RDWR | O_APPEND | O_DIRECT, ENGINE_AIO},
    {"aio-direct-reader", O_RDONLY | O_DIRECT, ENGINE_AIO},
    {"direct-synced", O_RDWR | O_DIRECT | O_DSYNC, ENGINE_CALLS},
    {"append-synced", O_RDWR | O_APPEND | O_SYNC, ENGINE_CALLS},
    {"aio-append", O_RDWR | O_APPEND, ENGINE_AIO},
};
const unsigned ways_count = ARRAY_LEN(ways);

bool way_reads_only(const struct way *way)
{
	return (way->flags & O_ACCMODE) == O_RDONLY;
}

bool way_ends_early(const struct way *way)
{
	return !way_reads_only(way) && way->flags & (O_DIRECT | O_APPEND) &&
	       way->engine != ENGINE_CALLS;
}

bool way_appends(const struct way *way)
{
	return way->flags & O_APPEND;
}

bool way_is_paged(const struct way *way)
{
	return !(way->flags & (O_DIRECT | O_APPEND));
}

struct handle {
	int fd;
	const struct way *way;
	aio_context_t aio;
	struct io_uring ring;
	uint8_t *map;
	size_t map_bytes;
	bool looks;
};

static sigjmp_buf on_bus;

uint64_t monotonic_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * NSEC_SEC + (uint64_t)t.tv_nsec;
}

int handle_fd(const struct handle *h)
{
	return h->fd;
}

static void bus(int signum)
{
	(void)signum;
	siglongjmp(on_bus, 1);
}

static int prepare(struct handle *h)
{
	struct sigaction sa = {.sa_handler = bus};

	switch (h->way->engine) {
	case ENGINE_CALLS:
		return 0;
	case ENGINE_AIO:
		return syscall(SYS_io_setup, HANDLE_DEPTH_MAX, &h->aio) < 0 ? -errno : 0;
	case ENGINE_URING:
		return io_uring_queue_init(HANDLE_DEPTH_MAX, &h->ring, 0);
	case ENGINE_MAPPING:
		sigaction(SIGBUS, &sa, NULL);
		h->map = mmap(NULL, h->map_bytes, h->looks ? PROT_READ : PROT_READ | PROT_WRITE, MAP_SHARED,
			      h->fd, 0);
		return h->map == MAP_FAILED ? -errno : 0;
	}
	return -EINVAL;
}

struct handle *handle_open(const char *path, const struct way *way, size_t map_bytes, bool looks)
{
	struct handle *h = mem_new(sizeof(*h));
	int rc;

	h->way = way;
	h->map_bytes = map_bytes;
	h->looks = looks;
	h->fd = open(path, O_CLOEXEC | (looks ? (way->flags & ~O_ACCMODE) | O_RDONLY : way->flags));
	rc = h->fd < 0 ? -errno : prepare(h);
	if (rc == 0)
		return h;
	if (h->fd >= 0)
		close(h->fd);
	mem_free(h);
	errno = -rc;
	return NULL;
}

void handle_close(struct handle *h)
{
	if (h->way->engine == ENGINE_AIO)
		syscall(SYS_io_destroy, h->aio);
	if (h->way->engine == ENGINE_URING)
		io_uring_queue_exit(&h->ring);
	if (h->way->engine == ENGINE_MAPPING)
		munmap(h->map, h->map_bytes);
	close(h->fd);
	mem_free(h);
}

static void run_calls(struct handle *h, struct handle_request *r)
{
	ssize_t n;

	r->begun = monotonic_ns();
	n = r->write ? pwrite(h->fd, r->data, r->len, (off_t)r->off)
		     : pread(h->fd, r->data, r->len, (off_t)r->off);
	r->result = n < 0 ? -errno : n;
	r->ended = monotonic_ns();
}

static void run_aio(struct handle *h, struct handle_request *r, unsigned n)
{
	struct iocb cb[HANDLE_DEPTH_MAX] = {{0}}, *list[HANDLE_DEPTH_MAX];
	struct io_event event;
	long sent;

	for (unsigned i = 0; i < n; i++) {
		cb[i].aio_data = i;
		cb[i].aio_lio_opcode = r[i].write ? IOCB_CMD_PWRITE : IOCB_CMD_PREAD;
		cb[i].aio_fildes = (uint32_t)h->fd;
		cb[i].aio_buf = (uintptr_t)r[i].data;
		cb[i].aio_nbytes = r[i].len;
		cb[i].aio_offset = (int64_t)r[i].off;
		list[i] = &cb[i];
		r[i].begun = monotonic_ns();
	}
	sent = syscall(SYS_io_submit, h->aio, (long)n, list);
	CHECK(sent == (long)n);
	for (unsigned i = 0; i < n; i++) {
		CHECK(syscall(SYS_io_getevents, h->aio, 1L, 1L, &event, NULL) == 1);
		r[event.data].result = event.res;
		r[event.data].ended = monotonic_ns();
	}
}

static void run_uring(struct handle *h, struct handle_request *r, unsigned n)
{
	struct io_uring_cqe *cqe;

	for (unsigned i = 0; i < n; i++) {
		struct io_uring_sqe *sqe = io_uring_get_sqe(&h->ring);

		if (r[i].write)
			io_uring_prep_write(sqe, h->fd, r[i].data, (unsigned)r[i].len, r[i].off);
		else
			io_uring_prep_read(sqe, h->fd, r[i].data, (unsigned)r[i].len, r[i].off);
		io_uring_sqe_set_data(sqe, &r[i]);
		r[i].begun = monotonic_ns();
	}
	CHECK(io_uring_submit(&h->ring) == (int)n);
	for (unsigned i = 0; i < n; i++) {
		struct handle_request *done;

		CHECK(io_uring_wait_cqe(&h->ring, &cqe) == 0);
		done = io_uring_cqe_get_data(cqe);
		done->result = cqe->res;
		done->ended = monotonic_ns();
		io_uring_cqe_seen(&h->ring, cqe);
	}
}

void handle_run(struct handle *h, struct handle_request *r, unsigned n)
{
	CHECK(n <= HANDLE_DEPTH_MAX);
	if (h->way->engine == ENGINE_AIO) {
		run_aio(h, r, n);
	} else if (h->way->engine == ENGINE_URING) {
		run_uring(h, r, n);
	} else {
		for (unsigned i = 0; i < n; i++)
			run_calls(h, &r[i]);
	}
}

/* Whole words at once, as a program's own variables in a mapping are used. */
static int copy(volatile uint64_t *to, const volatile uint64_t *from, size_t len)
{
	if (sigsetjmp(on_bus, 1))
		return -EFAULT;
	for (size_t i = 0; i < len / sizeof(*to); i++)
		to[i] = from[i];
	return 0;
}

int handle_load(struct handle *h, uint64_t off, void *data, size_t len)
{
	return copy(data, (const void *)(h->map + off), len);
}

int handle_store(struct handle *h, uint64_t off, const void *data, size_t len)
{
	return copy((void *)(h->map + off), data, len);
}

int handle_msync(struct handle *h, uint64_t off, size_t len)
{
	uint64_t page = ALIGN_DOWN(off, (uint64_t)getpagesize());

	return msync(h->map + page, off + len - page, MS_SYNC) < 0 ? -errno : 0;
}
