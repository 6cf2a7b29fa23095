/* The table of commands, the parser that follows it, and the printer of tables. No command is run. */
#include <criterion/criterion.h>
#include <criterion/redirect.h>
#include <getopt.h>
#include <stdio.h>

#include "cli/arguments.h"
#include "cli/options.h"
#include "cli/output/table.h"
#include "cli/table.h"
#include "common/admin/status/status.h"
#include "common/base/mem.h"

static struct ctl c;

/* The words of the command that the line asks for, or "" if it is refused. */
static const char *parsed(const char *line)
{
	static char text[256], *argv[32];
	const struct command *command;
	enum ctl_exit code;
	char *rest = text;
	int argc = 0;

	snprintf(text, sizeof(text), "distcloud %s", line);
	while ((argv[argc] = strtok_r(rest, " ", &rest)))
		argc++;
	mem_free(c.options);
	c = (struct ctl){0};
	optind = 0;
	command = arguments_parse(argc, argv, &c, &code);
	cr_assert(command || code == CTL_USAGE, "%s", line);
	return command ? command->words : "";
}

Test(commands, each_is_found_by_its_words_and_has_its_own_help)
{
	FOR_EACH_ROW(row) {
		const struct command *command = row->command;
		char line[256];
		int len = snprintf(line, sizeof(line), "%s", command->words);

		for (unsigned i = 0; i < command->arguments_min; i++)
			len += snprintf(line + len, sizeof(line) - (size_t)len, " x");
		for (const struct command_option *const *o = command->options; o && *o; o++)
			if ((*o)->required)
				len += snprintf(line + len, sizeof(line) - (size_t)len, " --%s=x", (*o)->name);
		if (command->check) /* it wants values that make sense, but has been found by then */
			cr_assert(*parsed(line) || c.arguments, "%s", line);
		else
			cr_assert_str_eq(parsed(line), command->words);
		if (command->flags & COMMAND_UNPARSED)
			continue;
		snprintf(line, sizeof(line), "usage: distcloud %s", command->words);
		cr_assert(command->help && strstr(command->help, line) == command->help, "%s", line);
	}
}

/* Traps U7 and U2. */
Test(commands, each_says_what_the_audit_log_gets)
{
	FOR_EACH_ROW(row) {
		const struct command *command = row->command;

		cr_expect(command->effect, "%s: set .effect", command->words);
		if (command->operands && strstr(command->operands, "TOKEN"))
			cr_expect(command->secret_arguments && !command->takes_list, "%s", command->words);
	}
}

/* The shell's completion finds the values of options there. */
Test(commands, help_names_every_option)
{
	FOR_EACH_ROW(row)
		for (const struct command_option *const *o = row->command->options; o && *o; o++) {
			char name[64];

			snprintf(name, sizeof(name), "--%s", (*o)->name);
			cr_assert(strstr(row->command->help, name), "%s %s", row->command->words, name);
		}
}

Test(commands, options_stand_anywhere_and_may_be_abbreviated)
{
	const struct command_option data = {.name = "data"};
	const char *value[2];

	cr_assert_str_eq(parsed("--y disk -j replace a --accept-lo b"), "disk replace");
	cr_assert(c.json && ctl_has(&c, &option_yes) && ctl_has(&c, &option_accept_loss));
	cr_assert_not(ctl_has(&c, &option_less_safety));
	cr_assert_str_eq(c.arguments[1], "b");
	cr_assert_str_eq(parsed("--data /a bootstrap --dat=/b --data /c"), "bootstrap");
	cr_assert_eq(ctl_values(&c, &data, value, 2), 3);
	cr_assert_str_eq(value[1], "/b");
	cr_assert_str_eq(ctl_value(&c, &data), "/c");
}

Test(commands, an_abbreviation_of_a_release_keeps_its_meaning)
{
	const struct command_option scheduled = {.name = "scheduled"}, every = {.name = "every"};
	const char *name;

	cr_assert_str_eq(parsed("drill now --sc"), "drill now"); /* not --scrub-every */
	cr_assert(ctl_has(&c, &scheduled));
	cr_assert_str_eq(parsed("snapshot schedule --e=day --k 7 x"), "snapshot schedule");
	cr_assert_str_eq(ctl_value(&c, &every), "day");
	cr_assert_str_eq(parsed("nbd uri --re x"), "nbd uri"); /* not --rebuild-after */
	cr_assert_str_eq(parsed("policy set --scr 1d"), "policy set");
	cr_assert(options_with_value("--m", &name) && strcmp(name, "mount") == 0);
	cr_assert(options_with_value("--file", &name) && strcmp(name, "files") == 0);
}

Test(commands, all_accept_yes)
{
	cr_assert_str_eq(parsed("leave --yes"), "leave");
	cr_assert_str_eq(parsed("project remove --delete-files --yes team"), "project remove");
	cr_assert_str_eq(parsed("--yes cert withdraw"), "cert withdraw");
}

Test(commands, a_mistake_is_named, .init = cr_redirect_stderr)
{
	static const char *const lines[] = {
		"why", "why a b --yes", "top --finish", "top --site a", "rescue a", "invite --valid x",
		"-j drill",
	};

	for (unsigned i = 0; i < ARRAY_LEN(lines); i++)
		cr_assert_str_eq(parsed(lines[i]), "");
	fflush(stderr);
	cr_assert_stderr_eq_str(
		"distcloud: an argument is missing; see distcloud why --help\n"
		"distcloud: an argument too many; see distcloud why --help\n"
		"distcloud: --finish is for upgrade; see distcloud top --help\n"
		"distcloud: one of the options is for another command; see distcloud top --help\n"
		"distcloud: --to is missing; see distcloud rescue --help\n"
		"distcloud: --valid takes a duration such as 90s, 30min, 12h or 2d; see distcloud invite "
		"--help\n"
		"distcloud: drill needs a subcommand: now, schedule, unschedule, reports, stop, hold, target, "
		"revive; see distcloud drill --help\n");
}

static const struct table_column columns[] = {
	{"ID", 3, 2, CELL(status_server, id)},
	{"SITE", -6, 1, CELL(status_server, site)},
	{"FREE", 8, 2, CELL_SIZE(status_server, free)},
	{"HOST", 0, 0, CELL(status_server, host)},
	{0},
};

Test(table, counts_characters_and_cuts_no_cell, .init = cr_redirect_stdout)
{
	struct status_server_list rows = {0};

	LIST_NEW(ctl_arena(), &rows, .id = 7, .site = "köln", .free = 1536, .host = "a");
	LIST_NEW(ctl_arena(), &rows, .id = 1234, .site = "kanazawa");
	table_print_list(columns, &rows);
	fflush(stdout);
	cr_assert_stdout_eq_str(" ID  SITE       FREE  HOST\n"
	                        "  7  köln    1.5 KiB  a\n"
	                        "1234  kanazawa      0 B  \n");
}
