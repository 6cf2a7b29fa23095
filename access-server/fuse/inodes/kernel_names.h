/* What this kernel does when it is told that a name has changed. */
#pragma once

#include "common/base/base.h"

struct kernel_names {
	/* It can be told to look a name up again. Older kernels (before Linux 6.2) forget the name at once,
	 * whatever they are told, and with it working directories and mounts below. */
	bool expires;
	/* If it remembers that a name does not exist, it answers that it does not know the name, and goes on
	 * believing that (Linux 6.19 and 7.0). */
	bool keeps_absent;
};

/* `minor` is the version of its FUSE protocol, `release` the one from uname(2). */
struct kernel_names kernel_names(unsigned minor, const char *release);
