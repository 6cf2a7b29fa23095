#include "common/server/service_sys.h"

#include <limits.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/descriptors.h"
#include "common/base/log.h"

void service_store(const char *state, int stored)
{
	const char *path = getenv("NOTIFY_SOCKET");
	struct sockaddr_un to = {.sun_family = AF_UNIX};
	size_t len = path ? strlen(path) : 0;
	int fd, rc;

	if (len == 0)
		return;
	if ((path[0] != '/' && path[0] != '@') || len >= sizeof(to.sun_path)) {
		log_warn("service.tell", "NOTIFY_SOCKET is \"%.100s\", which is no local socket", path);
		return;
	}
	memcpy(to.sun_path, path, len);
	if (path[0] == '@')
		to.sun_path[0] = '\0'; /* abstract namespace: the name has exactly this length */
	fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0 ||
	    connect(fd, (struct sockaddr *)&to, (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len)) < 0)
		rc = -errno;
	else
		rc = descriptors_send(fd, state, strlen(state), &stored, stored >= 0);
	if (rc < 0)
		log_warn("service.tell", "cannot tell %s to %s: %s", state, path, err_text(rc));
	if (fd >= 0)
		close(fd);
}

void service_tell(const char *state)
{
	service_store(state, -1);
}

bool service_is_old(void)
{
	static const char mark[] = " (deleted)"; /* proc(5) */
	char path[PATH_MAX];
	ssize_t n = readlink("/proc/self/exe", path, sizeof(path));

	return n >= (ssize_t)sizeof(mark) && memcmp(path + n - (sizeof(mark) - 1), mark, sizeof(mark) - 1) == 0;
}
