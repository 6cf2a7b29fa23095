/* Tells from /proc whether a child process is stuck in a request to a datastore. */
#include "cli/base/files.h"
#include "cli/mount/apart.h"
#include "cli/mount/path.h"

#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* Of all its threads. */
static uint64_t processor_ns(pid_t pid)
{
	struct timespec used = {0};
	clockid_t clock;

	if (clock_getcpuclockid(pid, &clock) == 0)
		(void)clock_gettime(clock, &used);
	return (uint64_t)used.tv_sec * NSEC_SEC + (uint64_t)used.tv_nsec;
}

/* The file has the number of the thread's system call, and then its arguments. A call whose first argument is
 * no descriptor, or a file that cannot be read, counts as a wait for the datastore. */
static bool thread_waits_for_datastore(pid_t pid, const char *syscall_file)
{
	const int fd = open(syscall_file, O_RDONLY | O_CLOEXEC);
	char text[256] = "", link[64], path[PATH_MAX] = "", *arguments;
	const bool is_known = fd >= 0 && read(fd, text, sizeof(text) - 1) > 0;
	const long call = strtol(text, &arguments, 10);

	shut(fd);
	if (is_known && (arguments == text || call == SYS_futex))
		return false; /* it runs, or waits for another thread */
	snprintf(link, sizeof(link), "/proc/%d/fd/%llu", (int)pid, strtoull(arguments, NULL, 16));
	return !is_known || readlink(link, path, sizeof(path) - 1) < 0 || ctl_is_on_mount(path);
}

bool process_is_stalled(pid_t pid, uint64_t *used_ns)
{
	const uint64_t before = *used_ns;
	char pattern[64];
	glob_t threads;
	bool waits = false;

	*used_ns = processor_ns(pid);
	if (*used_ns != before)
		return false;
	snprintf(pattern, sizeof(pattern), "/proc/%d/task/*/syscall", (int)pid);
	if (glob(pattern, 0, NULL, &threads) != 0)
		return true;
	for (size_t i = 0; !waits && i < threads.gl_pathc; i++)
		waits = thread_waits_for_datastore(pid, threads.gl_pathv[i]);
	globfree(&threads);
	return waits;
}
