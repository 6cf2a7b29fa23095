#include "cli/pacemaker/helper.h"

#include "cli/host/system.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define NOT_FOUND 127 /* the exit code of env(1) */

/* As in system(3), Ctrl-C is left to the child, which has a migration to cancel. -1: it has no exit code. */
static int run_into(int out, const char *const argv[])
{
	const sighandler_t before = signal(SIGINT, SIG_IGN);
	const pid_t pid = fork();
	int state, code;

	if (pid == 0) {
		signal(SIGINT, before);
		dup2(out, STDOUT_FILENO);
		execv(argv[0], (char *const *)argv);
		_exit(NOT_FOUND);
	}
	code = pid > 0 && waitpid(pid, &state, 0) == pid && WIFEXITED(state) ? WEXITSTATUS(state) : -1;
	signal(SIGINT, before);
	return code;
}

static const char *read_output(int fd)
{
	const size_t len = (size_t)MAX(lseek(fd, 0, SEEK_END), 0);
	char *text = arena_alloc(ctl_arena(), len + 1);

	text[len] = '\0';
	return read_all(fd, (uint8_t *)text, len, 0) == 0 ? text : "";
}

bool ha_run_helper(const struct ctl *c, const char *verb, const char *first, const char *second,
                   const char **json)
{
	char program[PATH_MAX];
	const char *const argv[] = {program, verb, first, second, NULL};
	int out, code;

	*json = "";
	if (geteuid() != 0)
		return fail("this command of distcloud ha needs root");
	if (ctl_program_path(program, sizeof(program), "ha") < 0 ||
	    setenv("DISTCLOUD_CONFIG", c->config_path, 1))
		return fail("cannot run distcloud-ha; it is installed beside distcloud");
	out = memfd_create("distcloud-ha", MFD_CLOEXEC);
	if (out < 0)
		return fail("cannot run distcloud-ha: %s", err_text(-errno));
	code = run_into(out, argv);
	*json = read_output(out);
	close(out);
	if (code == NOT_FOUND)
		return fail("this needs Pacemaker and Python: see how-to/high-availability.md");
	if (code < 0)
		return fail("distcloud-ha was killed, or cannot start: see distcloud ha status, and try again");
	return code == 0;
}
