#include "common/server/platform_sys.h"

#include <errno.h>
#include <fcntl.h>
#include <liburing.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/err.h"
#include "common/server/heap_sys.h"

/* The memory that an access server shares with its keeper is laid out in multiples of this. */
#define PAGE_KIB_MAX 64

int platform_check_pages(char *why, size_t why_size)
{
	const long kib = sysconf(_SC_PAGESIZE) >> 10;

	if (kib > PAGE_KIB_MAX)
		snprintf(why, why_size, "this kernel has memory pages of %ld KiB, and the server handles "
		         "%d KiB at most: boot a kernel with pages of 4 or 16 KiB", kib, PAGE_KIB_MAX);
	else if (!heap_works())
		snprintf(why, why_size, "jemalloc does not start with this kernel's memory pages of %ld KiB: "
		         "install a libjemalloc2 that was built for them, as Debian's is, or boot a kernel "
		         "with pages of 4 KiB", kib);
	else
		return 0;
	return -ENOTSUP;
}

/* A filter may allow the ring, and refuse its use. */
static int try_io_uring(void)
{
	struct io_uring ring;
	int rc = io_uring_queue_init(1, &ring, 0);

	if (rc < 0)
		return rc;
	io_uring_prep_nop(io_uring_get_sqe(&ring));
	rc = io_uring_submit(&ring);
	io_uring_queue_exit(&ring);
	return MIN(rc, 0);
}

static bool disabled_by_sysctl(void)
{
	const int fd = open("/proc/sys/kernel/io_uring_disabled", O_RDONLY | O_CLOEXEC);
	char value = '0';

	if (fd < 0)
		return false;
	if (read(fd, &value, 1) != 1)
		value = '0';
	close(fd);
	return value != '0';
}

static const char *io_uring_remedy(int rc)
{
	if (rc == -EPERM && disabled_by_sysctl())
		return "set kernel.io_uring_disabled = 0 with sysctl, and in /etc/sysctl.d";
	if (rc == -EACCES)
		return "allow io_uring in this program's AppArmor or SELinux policy";
	if (rc == -ENOMEM)
		return "free some memory, or raise the limit on locked memory (ulimit -l, LimitMEMLOCK)";
	if (rc != -EPERM && rc != -ENOSYS)
		return "run the server on Linux 6.1 or later, with io_uring allowed";
	return "allow io_uring_setup, io_uring_enter and io_uring_register in the seccomp filter of its "
	       "container or service, and use a kernel with CONFIG_IO_URING";
}

int platform_check_io_uring(char *why, size_t why_size)
{
	const int rc = try_io_uring();

	if (rc < 0)
		snprintf(why, why_size, "cannot use io_uring, which core and hint servers need: %s; %s",
		         err_text(rc), io_uring_remedy(rc));
	return rc;
}
