#include "cli/complete.h"

#include "cli/arguments.h"
#include "cli/options.h"
#include "cli/table.h"
#include "common/base/mem.h"

#include <ctype.h>
#include <stdio.h>

#define WORDS_MAX 64
#define SEPARATORS " \n[]"

struct offer {
	const char *kind;
	char *words;
};

static void offer_word(struct offer *o, const char *prefix, const char *word, size_t len)
{
	char *longer = mem_printf("%s%s%.*s\n", o->words, prefix, (int)len, word);

	mem_free(o->words);
	o->words = longer;
}

static bool is_among(const char *word, size_t len, const char *const *list)
{
	for (; *list; list++)
		if (strlen(*list) == len && memcmp(*list, word, len) == 0)
			return true;
	return false;
}

/* `value` is as in a usage line: "PATH...", "FILE.qcow2", "TIME|never". */
static void offer_value(struct offer *o, const char *value)
{
	static const char *const files[] = {"PATH", "FILE", "SOURCE", "TARGET", "OLD", "NEW", "CONFIG", NULL};
	static const char *const directories[] = {"DIR", "DIRECTORY", "DISK", NULL};

	for (const char *at = value;; at++) {
		const size_t len = strcspn(at, "|." SEPARATORS);

		if (islower((unsigned char)*at))
			offer_word(o, "", at, len);
		else if (is_among(at, len, files))
			o->kind = "files";
		else if (is_among(at, len, directories))
			o->kind = "directories";
		at += len;
		if (*at != '|')
			return;
	}
}

static void offer_option_value(struct offer *o, const struct command *command, const char *name)
{
	char *option = mem_printf("--%s ", name);
	const char *at = command && command->help ? strstr(command->help, option) : NULL;

	if (at)
		offer_value(o, at + strlen(option));
	else if (strcmp(name, "config") == 0)
		o->kind = "files";
	mem_free(option);
}

static void offer_options(struct offer *o, const struct command *command)
{
	static const char common[] = "--config\n--json\n--timeout\n--help";

	offer_word(o, "", common, strlen(common));
	if (!command)
		offer_word(o, "--", "version", strlen("version"));
	for (const struct command_option *const *option = command ? command->options : NULL; option && *option;
	     option++)
		offer_word(o, "--", (*option)->name, strlen((*option)->name));
}

/* first NULL: the first words of all commands. Otherwise the second words of those that begin with it. */
static void offer_commands(struct offer *o, const char *first)
{
	FOR_EACH_ROW(row) {
		const char *words = row->command->words;
		const char *next = first ? command_word_after(row->command, first) : words;

		if (next && row->command->summary)
			offer_word(o, "", next, strcspn(next, " "));
	}
}

/* Of one usage line, which `line` continues behind the command's words, and which is changed. */
static void offer_operand_of(struct offer *o, char *line, unsigned wanted)
{
	unsigned n = 0;

	for (const char *word, *name; (word = strtok_r(line, SEPARATORS, &line));) {
		if (word[0] == '-') {
			if (options_with_value(word, &name))
				(void)strtok_r(line, SEPARATORS, &line);
		} else if (word[0] == '|') {
			n -= n > 0 && line[0] != '-';
		} else if (n++ == wanted || (n <= wanted && strstr(word, "..."))) {
			offer_value(o, word);
		}
	}
}

static void offer_operand(struct offer *o, const struct command *command, unsigned wanted)
{
	char *begins = mem_printf("distcloud %s", command->words);
	const char *end = command->help ? strstr(command->help, "\n\n") : NULL;

	for (const char *at = end ? strstr(command->help, begins) : NULL, *next; at && at < end; at = next) {
		char *line;

		at += strlen(begins);
		next = strstr(at, begins);
		line = mem_printf("%.*s", (int)((next && next < end ? next : end) - at), at);
		offer_operand_of(o, line, wanted);
		mem_free(line);
	}
	mem_free(begins);
}

void complete_print(char *const *words)
{
	struct offer o = {"words", mem_printf("%s", "")};
	char *plain[WORDS_MAX + 1] = {0};
	const struct command *command;
	const char *valued = NULL; /* the option whose value comes next */
	unsigned n = 0;

	for (; words[0] && words[1]; words++) {
		if (valued)
			valued = strcmp(*words, "=") == 0 ? valued : NULL; /* bash splits --option=value */
		else if (**words == '-')
			(void)options_with_value(*words, &valued);
		else if (n < WORDS_MAX)
			plain[n++] = *words;
	}
	command = arguments_command(plain);
	if (valued) {
		offer_option_value(&o, command, valued);
	} else if (words[0] && **words == '-') {
		offer_options(&o, command);
	} else {
		if (n <= 1)
			offer_commands(&o, plain[0]);
		if (command)
			offer_operand(&o, command, n - (strchr(command->words, ' ') ? 2 : 1));
	}
	printf("%s\n%s", o.kind, o.words);
	mem_free(o.words);
}
