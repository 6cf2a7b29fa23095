/* distcloud-access: its command line. */
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>

#include "access-server/access.h"
#include "access-server/fuse/invalidate/notifier_sys.h"
#include "common/base/log.h"
#include "common/server/platform_sys.h"

static const char usage[] =
	"usage: distcloud-access [--config FILE] [--name NAME]\n"
	"       distcloud-access --reload PID\n"
	"\n"
	"Mounts the datastore on this machine.\n"
	"\n"
	"  -c, --config FILE  configuration: of this server, or of the machine\n"
	"  -n, --name NAME    which server of the machine, such as access;\n"
	"                     of /etc/distcloud/distcloud.conf unless --config says another file\n"
	"      --reload PID   replaces the server of that process by the installed program,\n"
	"                     as SIGHUP does, and waits until that serves\n"
	"  -h, --help         this text\n"
	"  -V, --version      version of the program\n"
	"\n"
	"It runs in the foreground and logs to standard error. SIGTERM or SIGINT ends it:\n"
	"unwritten data is written, leases are given back, the mount goes; a second one does\n"
	"not wait for unwritten data. After SIGHUP or a crash the mount goes on with a new\n"
	"server process. SIGUSR1 writes its trace to standard error. Exit status: 0 stopped\n"
	"as asked, 1 failed or gave up unwritten data, 2 wrong usage or configuration.\n";

static const struct server_ops ops = {
	.program = "distcloud-access",
	.usage = usage,
	.kind = SERVER_ACCESS,
	.verbs = access_verbs,
	.n_verbs = ACCESS_VERBS,
	.stats = access_stats,
	.report = access_report,
	.report_host = access_report_host,
	.configured = access_configured,
	.start = access_start,
	.tick = access_tick,
	.stop = access_stop,
	.stop_now = access_stop_now,
	.keys_change = access_keep_keys,
	.recv = access_recv,
	.peer_up = access_peer_up,
	.peer_down = access_peer_down,
};

int main(int argc, char **argv)
{
	static struct access access;
	const char *socket = getenv(KEEPER_SOCKET); /* "none" is for debuggers */
	char why[256];

	/* Dirty pages of others are written through this process, so it must never wait for them when it
	 * needs memory. Threads inherit this. Without CAP_SYS_RESOURCE it is refused, and the server runs all
	 * the same. */
	(void)prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0);
	if (argc == 1 && strcmp(argv[0], NOTIFIER_NAME) == 0)
		notifier_main();
	if (argc == 3 && strcmp(argv[1], "--reload") == 0)
		return keeper_reload(argv[2]);
	if (platform_check_pages(why, sizeof(why)) < 0) { /* the keeper needs a heap, too */
		log_plain(LOG_ERROR, "%s: %s", ops.program, why);
		return EXIT_FAILED;
	}
	if (!socket)
		return keeper_main(argv);
	(void)prctl(PR_SET_NAME, ops.program); /* it was started by its descriptor */
	access_meet_keeper(&access, strcmp(socket, "none") == 0 ? -1 : (int)strtol(socket, NULL, 10));
	return server_main(&access.server, &ops, argc, argv);
}
