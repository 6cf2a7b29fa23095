/* drill: this process becomes the program of the disaster drills. */
#include "cli/commands/commands.h"
#include "cli/host/system.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Whether env(1) would find it. */
static bool has_program(const char *name)
{
	const char *at = getenv("PATH");
	char path[PATH_MAX];

	for (at = at ? at : "/bin:/usr/bin";; at++) {
		int len = (int)strcspn(at, ":");

		snprintf(path, sizeof(path), "%.*s%s%s", len, at, len ? "/" : "", name);
		if (access(path, X_OK) == 0)
			return true;
		at += len;
		if (!*at)
			return false;
	}
}

static enum ctl_exit ctl_drill(struct ctl *c, const char *first UNUSED)
{
	char program[PATH_MAX];

	if (ctl_program_path(program, sizeof(program), "drill") < 0)
		return CTL_FAILED;
	if (!has_program("python3"))
		return fail_with(CTL_FAILED, "the drills need the package python3: apt install python3");
	execv(program, c->arguments);
	return fail_with(CTL_FAILED, "cannot run %s: %s; it is installed beside distcloud", program,
	                 err_text(-errno));
}

const struct command command_drill = {
	.words = "drill",
	.effect = COMMAND_CHANGES,
	.operands = "...",
	.summary = "rehearse disasters with real servers in networks of their own",
	.arguments_max = ARGUMENTS_ANY,
	.flags = COMMAND_LOCAL | COMMAND_UNPARSED,
	.run = ctl_drill,
};
