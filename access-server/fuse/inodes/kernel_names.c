#include "access-server/fuse/inodes/kernel_names.h"

#include <stdio.h>

#define MINOR_EXPIRES 38
#define VERSION(major, minor) ((major) * 1000 + (minor))

struct kernel_names kernel_names(unsigned minor, const char *release)
{
	unsigned a = 0, b = 0, version;

	(void)!sscanf(release, "%u.%u", &a, &b);
	version = VERSION(a, b);
	return (struct kernel_names){
		.expires = minor >= MINOR_EXPIRES,
		.keeps_absent = version >= VERSION(6, 19) && version <= VERSION(7, 0),
	};
}
