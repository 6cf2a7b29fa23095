/* The programs that are installed beside this one. */
#include "cli/host/system.h"

#include <limits.h>
#include <stdio.h>
#include <stdio_ext.h>
#include <sys/wait.h>
#include <unistd.h>

int ctl_beside_program(char *out, size_t size, const char *name)
{
	char self[PATH_MAX];
	ssize_t n = readlink("/proc/self/exe", self, sizeof(self) - 1);
	char *slash;

	if (n < 0)
		return -errno;
	self[n] = '\0';
	slash = strrchr(self, '/');
	*slash = '\0';
	return snprintf(out, size, "%s/%s", self, name) < (int)size ? 0 : -ENAMETOOLONG;
}

int ctl_program_path(char *out, size_t size, const char *kind)
{
	char name[32];

	snprintf(name, sizeof(name), "distcloud-%s", kind);
	return ctl_beside_program(out, size, name);
}

/* `name` NULL: `file` is the server's own. It runs as the owner of `owned`, unless that is NULL. */
static enum ctl_exit run_program(const char *file, const char *name, enum server_kind kind, const char *option,
                                 const char *owned)
{
	char program[PATH_MAX];
	int state;
	pid_t pid;

	if (ctl_program_path(program, sizeof(program), config_kind_name(kind)) < 0)
		return CTL_FAILED;
	pid = fork();
	if (pid == 0) {
		if (!owned || user_become_owner(owned))
			execl(program, program, option, "--config", file, name ? "--name" : NULL, name,
			      (char *)NULL);
		__fpurge(stdout); /* The parent prints what is buffered. */
		fail("cannot run %s: %s; it is installed beside distcloud", program, err_text(-errno));
		_exit(127);
	}
	if (pid < 0 || waitpid(pid, &state, 0) < 0 || !WIFEXITED(state) || WEXITSTATUS(state) != 0)
		return CTL_FAILED;
	return CTL_OK;
}

enum ctl_exit ctl_format_server(const char *file, const char *name, bool new_machine)
{
	static struct config c;
	char why[512];

	if (config_load_server(&c, file, name, 0, why, sizeof(why)) < 0)
		return fail_with(CTL_FAILED, "%s", why);
	if (!files_are_mounted(c.directory, c.data_directory))
		return CTL_FAILED;
	if (c.kind != SERVER_ACCESS)
		return run_program(file, name, c.kind, "--format",
		                   user_confine(file, name, &c, new_machine) ? c.directory : NULL);
	return fail_with(CTL_FAILED, "%s: an access server stores nothing and needs no format; start "
	                 "distcloud-access", file);
}

bool ctl_move_index(const char *file, const char *name, const struct config *server)
{
	return run_program(file, name, SERVER_CORE, "--move-index", server->data_directory) == CTL_OK;
}
