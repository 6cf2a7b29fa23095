/* A drill has no login on the machines of its targets, so it asks their servers to wake
 * distcloud-fault.service. The datagram says nothing: that service asks the leader what is to be done. */
#include "common/server/server_uv.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define FAULT_SOCKET "/run/distcloud-fault.socket"

bool server_run_drill_wake(struct admin_call *call, const struct no_fields *in UNUSED,
                           struct no_fields *out UNUSED)
{
	const struct sockaddr_un to = {.sun_family = AF_UNIX, .sun_path = FAULT_SOCKET};
	const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	const int rc =
		fd < 0 || sendto(fd, "\n", 1, 0, (const struct sockaddr *)&to, sizeof(to)) < 0 ? -errno : 0;

	if (fd >= 0)
		close(fd);
	if (rc == 0 || rc == -EAGAIN) /* it has been woken often enough */
		return true;
	return admin_reject(call, STATUS_NOT_FOUND, FAULT_SOCKET ": %s", err_text(rc));
}
