/* A drill has no login on the machines of its targets, so it asks their servers to wake
 * distcloud-fault.service. The datagram says nothing: that service asks the leader what is to be done. */
#include "common/server/server_uv.h"

#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define FAULT_SOCKET "/run/distcloud-fault.socket"

json_t *server_run_drill_wake(void *ctx UNUSED, const json_t *args UNUSED, enum status *status)
{
	const struct sockaddr_un to = {.sun_family = AF_UNIX, .sun_path = FAULT_SOCKET};
	const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	const int rc =
		fd < 0 || sendto(fd, "\n", 1, 0, (const struct sockaddr *)&to, sizeof(to)) < 0 ? -errno : 0;
	char why[256];

	if (fd >= 0)
		close(fd);
	if (rc == 0 || rc == -EAGAIN) /* it has been woken often enough */
		return json_object();
	snprintf(why, sizeof(why), FAULT_SOCKET ": %s", err_text(rc));
	return admin_refuse(status, STATUS_NOT_FOUND, why);
}
