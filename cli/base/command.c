#include "cli/base/command.h"

#include <stdio.h>
#include <strings.h>
#include <unistd.h>

const struct command_option option_yes = {.name = "yes"};
const struct command_option option_accept_loss = {.name = "accept-loss"};
const struct command_option option_class = {.name = "class", .has_value = true};
const struct command_option option_cross_classes = {.name = "cross-classes"};
const struct command_option option_less_safety = {.name = "accept-less-safety"};

/* A script's standard input may be the script itself, so only a terminal is read. */
bool ctl_confirm(const struct ctl *c)
{
	char line[64] = "";

	fflush(stdout);
	if (ctl_has(c, &option_yes))
		return true;
	if (!isatty(STDIN_FILENO))
		return fail("nothing is changed: there is no terminal to ask at, so add --yes");
	fputs("Go on? [y/N] ", stderr);
	if (!fgets(line, sizeof(line), stdin))
		fputc('\n', stderr);
	line[strcspn(line, " \r\n")] = '\0';
	if (strcasecmp(line, "y") == 0 || strcasecmp(line, "yes") == 0)
		return true;
	return fail("nothing is changed");
}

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

const char *command_word_after(const struct command *command, const char *word)
{
	const char *space = strchr(command->words, ' ');
	const size_t len = strlen(word);

	return space == command->words + len && strncmp(command->words, word, len) == 0 ? space + 1 : NULL;
}
