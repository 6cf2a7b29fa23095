/* The servers allocate with jemalloc. glibc's malloc gives free memory back only by malloc_trim(), which
 * locks the heap and walks over all of it, for 60 ms in a large one. jemalloc does it while others allocate.
 *
 * The sanitizers bring an allocator of their own, and nothing is given back there. */
#include "common/server/heap_sys.h"

#ifdef DC_JEMALLOC
#include <fcntl.h>
#include <jemalloc/jemalloc.h>
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

#include "common/base/clock.h"

#define WATCH_EVERY (50 * NSEC_MSEC)
#define KEPT_FOR (60 * NSEC_SEC)

/* One arena, since one thread frees what another one allocated. It keeps all free memory until watch() says
 * otherwise: buffers of a block come and go with every message, and the kernel has to zero each new page. No
 * huge pages: the kernel would fill their holes again, beyond the limit and unknown to the allocator. */
const char *malloc_conf = "narenas:1,dirty_decay_ms:-1,oversize_threshold:0,thp:never";

static uint64_t keep_bytes, grown_bytes;

/* 0: not known. */
static uint64_t resident(int statm)
{
	char text[128], *end;
	ssize_t n = statm < 0 ? -1 : pread(statm, text, sizeof(text) - 1, 0);

	if (n <= 0)
		return 0;
	text[n] = '\0';
	(void)strtoull(text, &end, 10); /* of the address space */
	return strtoull(end, NULL, 10) * (uint64_t)sysconf(_SC_PAGESIZE);
}

static void NORETURN *watch(void *arg UNUSED)
{
	const int statm = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
	nsec_t due = clock_boottime() + KEPT_FOR;
	uint64_t kept = 0;

	for (;;) {
		const uint64_t bytes = resident(statm);

		kept = MIN(kept, bytes);
		if (clock_boottime() >= due || bytes > MAX(keep_bytes, kept + grown_bytes)) {
			(void)mallctl("arena.0.purge", NULL, NULL, NULL, 0);
			kept = resident(statm);
			due = clock_boottime() + KEPT_FOR;
		}
		nanosleep(&(struct timespec){.tv_nsec = WATCH_EVERY}, NULL);
	}
}

void heap_watch(uint64_t keep, uint64_t grown)
{
	sigset_t all, before;
	pthread_t thread;

	keep_bytes = keep;
	grown_bytes = grown;
	sigfillset(&all); /* signals are for the others */
	pthread_sigmask(SIG_BLOCK, &all, &before);
	CHECK(pthread_create(&thread, NULL, watch, NULL) == 0);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	(void)pthread_setname_np(thread, "heap");
	pthread_detach(thread);
}

uint64_t heap_used(void)
{
	uint64_t epoch = 1;
	size_t bytes = 0, size = sizeof(bytes);

	(void)mallctl("epoch", NULL, NULL, &epoch, sizeof(epoch)); /* the statistics are as of the last epoch */
	(void)mallctl("stats.allocated", &bytes, &size, NULL, 0);
	return bytes;
}

bool heap_works(void)
{
	size_t page = 0, size = sizeof(page);

	return mallctl("arenas.page", &page, &size, NULL, 0) == 0 && page >= (size_t)sysconf(_SC_PAGESIZE);
}
#else
bool heap_works(void)
{
	return true;
}

uint64_t heap_used(void)
{
	return 0;
}

void heap_watch(uint64_t keep UNUSED, uint64_t grown UNUSED)
{
}
#endif
