#include "access-server/nbd/peers.h"

#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/mem.h"

/* The start time, in ticks since the boot. The first thread can be a zombie while others run. */
static int started_at(uint64_t pid, uint64_t *started)
{
	char path[40], text[1024], state;
	const char *fields;
	unsigned threads;
	ssize_t len;
	int fd;

	snprintf(path, sizeof(path), "/proc/%" PRIu64 "/stat", pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return errno == ENOENT ? -ESRCH : -errno;
	len = read(fd, text, sizeof(text) - 1);
	close(fd);
	text[MAX(len, 0)] = '\0';
	fields = strrchr(text, ')');
	if (!fields || sscanf(fields, ") %c %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %u "
	                              "%*s %" SCNu64, &state, &threads, started) != 3)
		return -ESRCH;
	return (state == 'Z' || state == 'X') && threads <= 1 ? -ESRCH : 0;
}

/* In doubt it keeps its lock. */
bool peer_lives(struct nbd_process p)
{
	uint64_t started = 0;
	const int rc = started_at(p.pid, &started);

	return rc == 0 ? started == p.started : rc != -ESRCH;
}

static int take_groups(int fd, struct who *w)
{
	socklen_t bytes = 0;
	uint32_t *groups;

	if (getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, NULL, &bytes) == 0)
		return 0;
	if (errno != ERANGE)
		return -errno;
	w->groups = groups = mem_new(bytes);
	w->groups_n = bytes / sizeof(*groups);
	return getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, groups, &bytes) < 0 ? -errno : 0;
}

int peer_of_socket(int fd, struct nbd_peer *out)
{
	struct ucred cred;
	socklen_t bytes = sizeof(cred);
	int rc;

	*out = (struct nbd_peer){0};
	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &bytes) < 0)
		return -errno;
	out->process.pid = (uint64_t)cred.pid;
	out->who = (struct who){.uid = cred.uid, .gid = cred.gid};
	rc = started_at(out->process.pid, &out->process.started);
	return rc < 0 ? rc : take_groups(fd, &out->who);
}

bool peer_has_hung_up(int fd)
{
	struct pollfd p = {.fd = fd, .events = POLLRDHUP};

	return poll(&p, 1, 0) > 0;
}

bool peer_find_group(const char *name_or_number, uint32_t *gid)
{
	const struct group *group = getgrnam(name_or_number);
	char *end;
	const unsigned long long number = strtoull(name_or_number, &end, 10);

	*gid = group ? group->gr_gid : (uint32_t)number;
	return group || (!*end && number < UINT32_MAX);
}

bool peer_is_host_name(const char *name)
{
	char own[256] = "";
	size_t len;

	(void)gethostname(own, sizeof(own) - 1);
	len = strcspn(own, ".");
	if (strchr(own, '.') && strchr(name, '.'))
		return strcasecmp(own, name) == 0;
	return strcspn(name, ".") == len && strncasecmp(own, name, len) == 0;
}
