#include "common/server/dir_lock.h"

#include <errno.h>
#include <sys/file.h>
#include <unistd.h>

#define LOOK_EVERY_US 20000
#define LOOKS 100

int dir_lock_take(int fd, int how)
{
	for (unsigned i = 0; flock(fd, how | LOCK_NB) < 0; i++) {
		if (errno != EWOULDBLOCK || i == LOOKS)
			return -errno;
		usleep(LOOK_EVERY_US);
	}
	return 0;
}
