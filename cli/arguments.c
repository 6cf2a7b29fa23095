#include "cli/arguments.h"

#include "cli/base/values.h"
#include "cli/complete.h"
#include "cli/help.h"
#include "cli/options.h"
#include "cli/table.h"
#include "common/base/mem.h"
#include "common/base/program.h"

#include <getopt.h>
#include <stdio.h>

static void say_wrong_usage(const char *what, const struct command *of)
{
	fail("%s; see distcloud%s%s --help", what, of ? " " : "", of ? of->words : "");
}

/* How many of the words are the command's; 0: they do not begin with it. */
static unsigned words_matched(const struct command *command, char **words)
{
	const char *second = words[0] ? command_word_after(command, words[0]) : NULL;

	if (second)
		return words[1] && strcmp(words[1], second) == 0 ? 2 : 0;
	return words[0] && !strchr(command->words, ' ') && strcmp(words[0], command->words) == 0;
}

/* The command that these words begin with. If there are two, the longer one. */
static const struct command *find_command(char **words, bool unparsed)
{
	const struct command *found = NULL;
	unsigned most = 0;

	FOR_EACH_ROW(row) {
		const unsigned n = words_matched(row->command, words);

		if (n > most && !!(row->command->flags & COMMAND_UNPARSED) == unparsed) {
			found = row->command;
			most = n;
		}
	}
	return found;
}

const struct command *arguments_command(char **words)
{
	return find_command(words, false);
}

/* If the first word begins a command, says what can follow it. */
static void say_no_command(char **words)
{
	char known[512] = "";

	FOR_EACH_ROW(row) {
		const char *second = command_word_after(row->command, words[0]);
		const size_t len = strlen(known);

		if (second)
			snprintf(known + len, sizeof(known) - len, "%s%s", len ? ", " : "", second);
	}
	if (!known[0])
		say_wrong_usage("there is no such command", NULL);
	else if (words[1])
		fail("%s has no subcommand \"%s\"; it has %s; see distcloud %s --help", words[0], words[1],
		     known, words[0]);
	else
		fail("%s needs a subcommand: %s; see distcloud %s --help", words[0], known, words[0]);
}

/* False, with a message, unless the command takes these arguments and options. */
static bool fits(const struct ctl *c, const struct command *command)
{
	char *mistake = options_mistake(c, command);
	const char *wrong = mistake;
	unsigned n = 0;

	while (c->arguments[n])
		n++;
	if (n < command->arguments_min)
		wrong = "an argument is missing";
	else if (n > command->arguments_max)
		wrong = "an argument too many";
	else if (!wrong && command->check)
		wrong = command->check(c);
	if (wrong)
		say_wrong_usage(wrong, command);
	mem_free(mistake);
	return !wrong;
}

static char **split_at_commas(char **words)
{
	struct text_list items = {0};
	char **split;

	for (; *words; words++)
		if (strchr(*words, ','))
			list_split(*words, &items);
		else
			LIST_APPEND(ctl_arena(), &items, *words);
	split = arena_alloc(ctl_arena(), (items.n + 1) * sizeof(*split));
	for (size_t i = 0; i < items.n; i++)
		split[i] = arena_text(ctl_arena(), items.at[i]);
	split[items.n] = NULL;
	return split;
}

static const struct command *choose(char **words, struct ctl *c)
{
	const struct command *command = find_command(words, false);

	if (!words[0])
		say_wrong_usage("a command is missing", NULL);
	else if (!command)
		say_no_command(words);
	if (!command)
		return NULL;
	c->arguments = words + words_matched(command, words);
	if (command->takes_list)
		c->arguments = split_at_commas(c->arguments);
	return fits(c, command) ? command : NULL;
}

/* True, with a message, if options stand before words that are for another program. */
static bool has_options_before_unparsed(int argc, char **argv)
{
	char **words = argv + options_skip_common(argc, argv);

	if (words <= argv + 1 || !find_command(words, true) || find_command(words, false) || !words[1] ||
	    words[1][0] == '-')
		return false;
	fail("--config, --json and --timeout are not for \"%s %s\": leave them out; see "
	     "distcloud %s --help", words[0], words[1], words[0]);
	return true;
}

const struct command *arguments_parse(int argc, char **argv, struct ctl *c, enum ctl_exit *code)
{
	const struct command *unparsed = argc > 1 ? find_command(argv + 1, true) : NULL;

	if (argc > 1 && strcmp(argv[1], "--complete") == 0) {
		complete_print(argv + 2);
		*code = CTL_OK;
		return NULL;
	}
	*code = CTL_USAGE;
	if (unparsed && !find_command(argv + 1, false)) {
		c->arguments = argv + 1;
		return unparsed;
	}
	if (has_options_before_unparsed(argc, argv))
		return NULL;
	switch (options_read(argc, argv, c)) {
	case OPTIONS_READ:
		if (!argv[optind] || strcmp(argv[optind], "help") != 0)
			return choose(argv + optind, c);
		optind++;
		__attribute__((fallthrough));
	case OPTIONS_HELP:
		help_print(find_command(argv + optind, false), argv[optind]);
		*code = CTL_OK;
		break;
	case OPTIONS_VERSION:
		printf("distcloud %s (%s)\n", this_release.version, this_release.commit);
		*code = CTL_OK;
		break;
	case OPTIONS_WRONG:
		break;
	}
	return NULL;
}
