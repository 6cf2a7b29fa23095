/* `systemctl restart` ends the keeper too. All that it keeps then waits in systemd's store of descriptors: as
 * one message in a socket, so that it is there as a whole or not at all.
 *
 * The unit has systemd send SIGINT for a restart and SIGTERM for a stop. A server of a release without keepers
 * stops in order on either. If the installed program does not start, the running one is stored as well, and the
 * unit's ExecStart prefers that. */
#include "access-server/keeper/private.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/server/service_sys.h"

#define FIRST_PASSED 3 /* sd_listen_fds(3) */

bool systemd_restarts_with_sigint(void)
{
	const char *signal_name = getenv("DISTCLOUD_RESTART_SIGNAL");

	return getenv("NOTIFY_SOCKET") && signal_name && strcmp(signal_name, "SIGINT") == 0;
}

void systemd_hand_over(struct keeper *k)
{
	struct keeper_word word = k->word;
	int pair[2], fd[KEPT_KINDS], rc;

	memcpy(fd, k->kept, sizeof(fd));
	fd[KEPT_CONFIG] = k->good.config;
	fd[KEPT_PROGRAM] = k->good.program;
	word.says = KEEPER_HANDS_OVER;
	CHECK(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) == 0);
	rc = keeper_say(pair[0], word, fd);
	CHECK(rc == 0 && send(pair[0], k->path, strlen(k->path) + 1, MSG_NOSIGNAL) > 0);
	close(pair[0]);
	service_store("FDSTORE=1\nFDPOLL=0\nFDNAME=kept", pair[1]);
	if (k->next_broken)
		service_store("FDSTORE=1\nFDPOLL=0\nFDNAME=program", k->good.program);
	close(pair[1]);
	log_info("keeper.restart", "the mount waits for the next keeper");
}

static bool take(struct keeper *k, int socket)
{
	char path[PATH_MAX] = "";
	struct stat st;

	if (fstat(socket, &st) < 0 || !S_ISSOCK(st.st_mode) || fcntl(socket, F_SETFL, O_NONBLOCK) < 0 ||
	    !keeper_hear(socket, &k->word, k->kept))
		return false;
	/* This process may run the stored program, whose name is of no use. */
	if (recv(socket, path, sizeof(path) - 1, 0) > 0 && strncmp(k->path, "/proc/", 6) == 0)
		memcpy(k->path, path, sizeof(path));
	build_close(&k->good);
	k->good = (struct build){k->kept[KEPT_PROGRAM], k->kept[KEPT_CONFIG], k->word.level_known};
	k->kept[KEPT_PROGRAM] = k->kept[KEPT_CONFIG] = -1;
	return true;
}

bool systemd_take_over(struct keeper *k)
{
	const char *pid = getenv("LISTEN_PID"), *count = getenv("LISTEN_FDS");
	const long n = pid && count && strtol(pid, NULL, 10) == getpid() ? strtol(count, NULL, 10) : 0;
	bool taken = false;

	for (int fd = FIRST_PASSED; fd < FIRST_PASSED + n; fd++) {
		taken = taken || take(k, fd);
		close(fd);
	}
	if (n > 0) {
		service_tell("FDSTOREREMOVE=1\nFDNAME=kept");
		service_tell("FDSTOREREMOVE=1\nFDNAME=program");
	}
	return taken;
}
