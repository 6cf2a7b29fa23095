#include "cli/base/command.h"

const struct command_option option_yes = {.name = "yes"};
const struct command_option option_accept_loss = {.name = "accept-loss"};
const struct command_option option_less_safety = {.name = "accept-less-safety"};

unsigned ctl_values(const struct ctl *c, const struct command_option *option, const char **out, unsigned max)
{
	unsigned n = 0;

	for (const struct given_option *given = c->options; given && given->name; given++)
		if (strcmp(given->name, option->name) == 0 && n++ < max)
			out[n - 1] = given->value;
	return n;
}

bool ctl_has(const struct ctl *c, const struct command_option *option)
{
	return ctl_values(c, option, NULL, 0) > 0;
}

const char *ctl_value(const struct ctl *c, const struct command_option *option)
{
	const char *value = NULL;

	for (const struct given_option *given = c->options; given && given->name; given++)
		if (strcmp(given->name, option->name) == 0)
			value = given->value;
	return value;
}
