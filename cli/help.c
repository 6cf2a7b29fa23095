#include "cli/help.h"

#include "cli/table.h"

#include <stdio.h>

#define SYNOPSIS_WIDTH 28

static const char options_text[] =
	"options:\n"
	"  -c, --config FILE  the cluster's configuration; default $DISTCLOUD_CONFIG, then\n"
	"                     /etc/distcloud/distcloud.conf\n"
	"  -j, --json         print JSON; the exit code is the same\n"
	"  -t, --timeout TIME how long to look for a leader or a server, as 500ms or 30s; default 10s\n"
	"      --yes          answer a command's question; those that ask none take it too\n"
	"  -h, --help         print this\n"
	"  -V, --version      print the version\n"
	"\n"
	"exit codes: 0 all is well, 1 it works but needs attention (status, scrub, why, file recover, check)\n"
	"or is not safe now (ok-to-stop, upgrade) or not finished (vote) or not confirmed (a question),\n"
	"2 failed, 64 wrong usage\n";

static void print_summary(const struct command *c)
{
	char synopsis[128];

	snprintf(synopsis, sizeof(synopsis), "%s %s", c->words, c->operands ? c->operands : "");
	printf("  %-*s %s\n", SYNOPSIS_WIDTH, synopsis, c->summary);
}

static void print_commands(void)
{
	puts("usage: distcloud [--config FILE] [--json] [--timeout TIME] COMMAND\n"
	     "       distcloud COMMAND --help");
	for (enum task task = 0; task < TASKS; task++) {
		printf("\n%s:\n", task_title[task]);
		FOR_EACH_ROW(row)
			if (row->task == task && row->command->summary)
				print_summary(row->command);
	}
}

/* False: no command has a second word behind that one. */
static bool print_group(const char *first, bool behind_help)
{
	unsigned n = 0;

	FOR_EACH_ROW(row) {
		if (!command_word_after(row->command, first) || !row->command->summary)
			continue;
		if (n++ == 0)
			printf("%s distcloud %s COMMAND\n       distcloud %s COMMAND --help\n\n",
			       behind_help ? "\nalso: " : "usage:", first, first);
		print_summary(row->command);
	}
	return n > 0;
}

void help_print(const struct command *command, const char *first)
{
	const bool is_group = first && (!command || !strchr(command->words, ' '));

	if (command)
		fputs(command->help, stdout);
	if (!(is_group && print_group(first, command != NULL)) && !command)
		print_commands();
	printf("\n%s", options_text);
}
