#include "access-server/fuse/mount/guard_sys.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* System calls only, because this is a forked copy of a process with threads. */
static void NORETURN watch(int abort_file, pid_t server)
{
	static const char why[] = "distcloud-guard: the server's main process has died: its mount ends\n";
	sigset_t all, end;
	bool ended;
	int signum;

	/* A signal to the whole service is meant for the server, which still has to unmount. */
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, NULL);
	sigemptyset(&end);
	sigaddset(&end, SIGUSR1);
	prctl(PR_SET_PDEATHSIG, SIGUSR1);
	prctl(PR_SET_NAME, "distcloud-guard");
	dup2(abort_file, 0);
	close(1);
	close_range(3, ~0u, 0); /* above all the FUSE connection */
	while (getppid() == server)
		sigwait(&end, &signum);
	ended = write(0, "1", 1) == 1;
	if (poll(&(struct pollfd){.fd = 2, .events = POLLOUT}, 1, 0) > 0)
		(void)!write(2, why, sizeof(why) - 1);
	_exit(!ended);
}

pid_t guard_start(int abort_file)
{
	pid_t server = getpid(), guard;

	if (abort_file < 0)
		return 0;
	guard = fork();
	if (guard == 0)
		watch(abort_file, server);
	return guard < 0 ? -errno : guard;
}

void guard_stop(pid_t guard)
{
	if (guard <= 0)
		return;
	kill(guard, SIGKILL);
	while (waitpid(guard, NULL, 0) < 0 && errno == EINTR)
		;
}
