/* `distcloud`: the administrator's command. */
#include "cli/arguments.h"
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
	const struct command *command = arguments_parse(argc, argv, &c, &code);

	if (command && command->flags & COMMAND_LOCAL)
		code = command->run(&c, c.arguments[0]);
	else if (command)
		code = ctl_with_cluster(&c, command->flags, command->run);
	mem_free(c.options);
	return (int)code;
}
