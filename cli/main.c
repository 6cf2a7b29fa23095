/* `distcloud`: the administrator's command. */
#include "cli/arguments.h"
#include "cli/audit.h"
#include "cli/rpc/rpc.h"
#include "common/base/mem.h"

#include <stdlib.h>

#define TIMEOUT_DEFAULT (10 * NSEC_SEC)

int main(int argc, char **argv)
{
	const char *from_environment = getenv("DISTCLOUD_CONFIG");
	struct ctl c = {
		.config_path = from_environment ? from_environment : "/etc/distcloud/distcloud.conf",
		.timeout = TIMEOUT_DEFAULT,
	};
	enum ctl_exit code;
	char **typed = arena_dup(ctl_arena(), argv, ((size_t)argc + 1) * sizeof(*argv)); /* getopt reorders */
	const struct command *command = arguments_parse(argc, argv, &c, &code);
	const bool audited = command && audit_start(&c, command, typed + 1);

	if (command && command->flags & COMMAND_LOCAL)
		code = command->run(&c, c.arguments[0]);
	else if (command)
		code = ctl_with_cluster(&c, command->flags, command->run);
	if (audited)
		audit_finish(command, code);
	mem_free(c.options);
	return (int)code;
}
