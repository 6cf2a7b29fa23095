#include "access-server/fuse/guard_sys.h"

#include <errno.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* System calls only, because this is a forked copy of a process with threads. */
static void NORETURN watch(int abort_file, pid_t server)
{
	sigset_t all, end;
	int signum;

	/* A signal to the whole service is meant for the server, which still has to unmount. */
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, NULL);
	sigemptyset(&end);
	sigaddset(&end, SIGUSR1);
	prctl(PR_SET_PDEATHSIG, SIGUSR1);
	prctl(PR_SET_NAME, "distcloud-guard");
	dup2(abort_file, 0);
	close_range(1, ~0u, 0); /* above all the FUSE connection */
	while (getppid() == server)
		sigwait(&end, &signum);
	_exit(write(0, "1", 1) == 1 ? 0 : 1);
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
