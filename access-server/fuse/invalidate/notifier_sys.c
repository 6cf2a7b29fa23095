#include "access-server/fuse/invalidate/notifier_sys.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdint.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/descriptors.h"

#define MESSAGE_BYTES (8u << 10) /* a name takes far less */

/* --- in the process --- */

static int connection;

static void *serve(void *arg)
{
	const int line = (int)(intptr_t)arg;
	uint8_t message[MESSAGE_BYTES];
	ssize_t n;

	while ((n = read(line, message, sizeof(message))) > 0) {
		const int result = write(connection, message, (size_t)n) < 0 ? -errno : (int)n;

		if (write(line, &result, sizeof(result)) < 0)
			break;
	}
	return NULL;
}

void notifier_main(void)
{
	int fd[DESCRIPTORS_MAX];
	pthread_t thread;
	unsigned n;
	char byte;

	prctl(PR_SET_NAME, NOTIFIER_NAME);
	close_range(1, ~0u, 0);
	if (descriptors_receive(0, &byte, 1, fd, &n) <= 0 || n == 0)
		_exit(1);
	connection = fd[0];
	for (unsigned i = 1; i < n; i++)
		if (pthread_create(&thread, NULL, serve, (void *)(intptr_t)fd[i]) != 0)
			_exit(1);
	_exit(read(0, &byte, 1) < 0); /* the server's end closes it */
}

/* --- in the server --- */

/* All signals stay blocked: one to the whole service is meant for the server, which still needs the process. */
static int spawn(pid_t *pid, int control)
{
	char *argv[] = {NOTIFIER_NAME, NULL};
	posix_spawn_file_actions_t actions;
	posix_spawnattr_t attr;
	sigset_t all;
	int rc;

	sigfillset(&all);
	posix_spawnattr_init(&attr);
	posix_spawnattr_setsigmask(&attr, &all);
	posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSIGMASK);
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, control, 0);
	rc = posix_spawn(pid, "/proc/self/exe", &actions, &attr, argv, environ);
	posix_spawn_file_actions_destroy(&actions);
	posix_spawnattr_destroy(&attr);
	return -rc;
}

static int open_pair(int *mine, int *theirs)
{
	int pair[2];

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0)
		return -errno;
	*mine = pair[0];
	*theirs = pair[1];
	return 0;
}

int notifier_start(struct notifier *n, int device, int *line, unsigned lines)
{
	int theirs[DESCRIPTORS_MAX] = {device}, control = -1, rc = open_pair(&n->control, &control);
	unsigned made = 0;

	CHECK(lines < DESCRIPTORS_MAX);
	while (rc == 0 && made < lines && (rc = open_pair(&line[made], &theirs[made + 1])) == 0)
		made++;
	if (rc == 0)
		rc = descriptors_send(n->control, "", 1, theirs, lines + 1);
	if (rc == 0)
		rc = spawn(&n->pid, control);
	while (made > 0)
		close(theirs[made--]);
	if (control >= 0)
		close(control);
	return rc;
}

void notifier_stop(struct notifier *n)
{
	if (n->pid <= 0)
		return;
	close(n->control);
	kill(n->pid, SIGKILL);
	while (waitpid(n->pid, NULL, 0) < 0 && errno == EINTR)
		;
	n->pid = 0;
}

ssize_t notifier_write(int line, struct iovec *iov, int n)
{
	const struct msghdr m = {.msg_iov = iov, .msg_iovlen = (size_t)n};
	int result = 0;
	ssize_t got;

	while ((got = sendmsg(line, &m, MSG_NOSIGNAL)) < 0 && errno == EINTR)
		;
	if (got < 0 && errno == EMSGSIZE)
		return -1;
	while (got > 0 && (got = read(line, &result, sizeof(result))) < 0 && errno == EINTR)
		got = 1;
	/* Without invalidations programs would read old data. */
	if (got != sizeof(result))
		check_failed(__FILE__, __LINE__, "the process " NOTIFIER_NAME " is running");
	errno = result < 0 ? -result : 0;
	return result < 0 ? -1 : result;
}
