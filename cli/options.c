#include "cli/options.h"

#include "cli/table.h"
#include "common/base/mem.h"

#include <getopt.h>
#include <stdio.h>

#define KNOWN_MAX 256
#define VALUE_FIRST 256 /* of getopt_long() for the commands' options: above all letters */

static const struct option common[] = {
	{"config", required_argument, NULL, 'c'},  {"json", no_argument, NULL, 'j'},
	{"timeout", required_argument, NULL, 't'}, {"help", no_argument, NULL, 'h'},
	{"version", no_argument, NULL, 'V'},
};

/* The commands' options in 0.3.0. Scripts may abbreviate them as far as they could there, whatever options
 * have come since. */
static const char *const released[] = {
	"accept-less-safety", "accept-loss", "address", "advertise", "alone", "at", "backing", "compression",
	"confirm", "data", "delete-files", "every", "fault", "files", "finish", "format", "image", "iops",
	"keep", "lag", "length", "mount", "name", "network", "nfs", "no-data", "no-mount", "no-vote", "page",
	"prefer", "project", "quota", "rate", "read-only", "scheduled", "server", "since", "site", "sites",
	"snapshots", "stall", "takeover", "target", "to", "valid", "witness", "yes",
	"config", "json", "timeout", "help", "version",
};

/* These two lists only keep the wording of messages. A new option needs an entry in neither. */

/* The order of the candidates for an ambiguous abbreviation. Others follow. */
static const char *const listed_first[] = {
	"site",    "address",     "name",      "data",    "mount", "no-data",      "no-mount",
	"witness", "valid",       "advertise", "project", "page",  "yes",          "quota",
	"files",   "iops",        "rate",      "sites",   "nfs",   "delete-files", "to",
	"image",   "config",      "json",      "timeout", "help",  "network",      "confirm",
	"version", "accept-loss", "finish",    "since",   "alone", "prefer",       "accept-less-safety",
	"no-vote",
};

/* Options for which the message says where they belong. Of several, the first here is named. */
static const struct {
	const char *name[6];
	const char *text; /* NULL: it lists the commands that have the option */
} explained[] = {
	{{"network"}, NULL},
	{{"accept-loss"}, NULL},
	{{"confirm"}, NULL},
	{{"accept-less-safety"},
         "--accept-less-safety is for server drain, site remove, leave, machine remove, disk replace "
         "and disk remove, and with an SSD for disk add, disk move-index, bootstrap and join"},
	{{"alone", "prefer"}, "--alone and --prefer are for policy set"},
	{{"finish"}, NULL},
	{{"no-vote"}, NULL},
	{{"since"}, NULL},
	{{"quota", "files", "iops", "rate", "sites", "nfs"},
         "one of the options is for project create and project set"},
	{{"delete-files"}, NULL},
	{{"to"}, NULL},
	{{"image"}, NULL},
};

#define FOR_EACH_OPTION(command, o)                                                                            \
	for (const struct command_option *const *o = (command)->options; o && *o; o++)

/* --- reading --- */

/* `known` ends with zeros. */
static void add_once(struct option known[KNOWN_MAX], struct option option)
{
	int i = 0;

	while (known[i].name && strcmp(known[i].name, option.name) != 0)
		i++;
	CHECK(i < KNOWN_MAX - 1);
	CHECK(!known[i].name || known[i].has_arg == option.has_arg);
	known[i] = option;
	known[i].val = option.val ? option.val : VALUE_FIRST + i;
}

/* name NULL: all. */
static void add_known(struct option known[KNOWN_MAX], const char *name)
{
	FOR_EACH_ROW(row)
		FOR_EACH_OPTION(row->command, o)
			if (!name || strcmp((*o)->name, name) == 0)
				add_once(known, (struct option){(*o)->name, (*o)->has_value, NULL, 0});
	for (unsigned i = 0; i < ARRAY_LEN(common); i++)
		if (!name || strcmp(common[i].name, name) == 0)
			add_once(known, common[i]);
}

static void add_all(struct option known[KNOWN_MAX])
{
	for (unsigned i = 0; i < ARRAY_LEN(listed_first); i++)
		add_known(known, listed_first[i]);
	add_known(known, NULL);
}

/* The option that `len` bytes name or abbreviate; NULL: none, or several. */
static const struct option *meant(const struct option *known, const char *text, size_t len)
{
	const struct option *any = NULL, *old = NULL;
	unsigned all = 0, olds = 0;

	for (const struct option *o = known; o->name; o++) {
		if (strncmp(o->name, text, len) != 0)
			continue;
		if (!o->name[len])
			return o;
		any = o;
		all++;
		for (unsigned i = 0; i < ARRAY_LEN(released); i++)
			if (strcmp(o->name, released[i]) == 0) {
				old = o;
				olds++;
			}
	}
	return all == 1 ? any : olds == 1 ? old : NULL;
}

/* getopt_long() would call those abbreviations ambiguous that only `released` decides. So the ones on this
 * command line become names of their own, behind all others; mem_free() them. Returns the first. */
static struct option *add_abbreviations(struct option known[KNOWN_MAX], char **argv)
{
	struct option *first = known, *next;

	while (first->name)
		first++;
	for (next = first; *argv && next < known + KNOWN_MAX - 1; argv++) {
		const size_t len = strncmp(*argv, "--", 2) == 0 ? strcspn(*argv + 2, "=") : 0;
		const struct option *o = len ? meant(known, *argv + 2, len) : NULL;

		if (o && o->name[len]) {
			*next = *o;
			next++->name = mem_printf("%.*s", (int)len, *argv + 2);
		}
	}
	return first;
}

bool options_with_value(const char *word, const char **name)
{
	struct option known[KNOWN_MAX] = {0};
	const struct option *found = NULL;

	add_all(known);
	if (word[1] == '-' && !strchr(word, '='))
		found = meant(known, word + 2, strlen(word + 2));
	for (unsigned i = 0; i < ARRAY_LEN(common) && word[1] && !word[2]; i++)
		if (common[i].val == word[1])
			found = &common[i];
	*name = found && found->has_arg ? found->name : NULL;
	return *name != NULL;
}

static bool take_timeout(struct ctl *c, const char *text)
{
	if (time_parse(text, &c->timeout) && c->timeout > 0)
		return true;
	return fail("--timeout %s: use a duration such as 500ms or 5s", text);
}

int options_skip_common(int argc, char **argv)
{
	struct option known[ARRAY_LEN(common) + 1] = {0};
	int option, first;

	memcpy(known, common, sizeof(common));
	do
		option = getopt_long(argc, argv, "+:c:jt:", known, NULL);
	while (option == 'c' || option == 'j' || option == 't');
	first = option < 0 ? optind : 0;
	optind = 0; /* the next call begins anew */
	return first;
}

static enum options_result read_known(int argc, char **argv, struct ctl *c, const struct option *known)
{
	struct given_option *given = mem_new(((size_t)argc + 1) * sizeof(*given));
	enum options_result result = OPTIONS_READ;
	int option;

	c->options = given;
	while ((option = getopt_long(argc, argv, "c:jt:hV", known, NULL)) >= 0) {
		switch (option) {
		case 'c':
			c->config_path = optarg;
			c->config_given = true;
			break;
		case 'j':
			c->json = true;
			break;
		case 't':
			if (!take_timeout(c, optarg))
				return OPTIONS_WRONG;
			break;
		case 'h':
			result = OPTIONS_HELP;
			break;
		case 'V':
			return OPTIONS_VERSION;
		case '?':
			fail("see distcloud --help");
			return OPTIONS_WRONG;
		default:
			*given++ = (struct given_option){known[option - VALUE_FIRST].name, optarg};
		}
	}
	return result;
}

enum options_result options_read(int argc, char **argv, struct ctl *c)
{
	struct option known[KNOWN_MAX] = {0}, *abbreviation;
	enum options_result result;

	add_all(known);
	abbreviation = add_abbreviations(known, argv);
	result = read_known(argc, argv, c, known);
	for (; abbreviation->name; abbreviation++)
		mem_free((char *)abbreviation->name);
	return result;
}

/* --- comparing --- */

/* A script need not know which commands ask. */
static bool takes(const struct command *command, const char *name)
{
	if (strcmp(name, option_yes.name) == 0)
		return true;
	FOR_EACH_OPTION(command, o)
		if (strcmp((*o)->name, name) == 0)
			return true;
	return false;
}

static bool is_misplaced(const struct ctl *c, const struct command *command, const char *name)
{
	return ctl_has(c, &(struct command_option){.name = name}) && !takes(command, name);
}

/* "--to is for rescue, snapshot export and nbd migrate" */
static char *where_it_belongs(const char *name)
{
	char *text = mem_printf("--%s is for ", name);
	unsigned left = 0;

	FOR_EACH_ROW(row)
		left += takes(row->command, name);
	FOR_EACH_ROW(row) {
		char *before = text;

		if (!takes(row->command, name))
			continue;
		left--;
		text = mem_printf("%s%s%s", before, row->command->words, left > 1 ? ", " : left ? " and " : "");
		mem_free(before);
	}
	return text;
}

char *options_mistake(const struct ctl *c, const struct command *command)
{
	for (unsigned i = 0; i < ARRAY_LEN(explained); i++)
		for (unsigned k = 0; k < ARRAY_LEN(explained[i].name) && explained[i].name[k]; k++)
			if (is_misplaced(c, command, explained[i].name[k]))
				return explained[i].text ? mem_printf("%s", explained[i].text)
				                         : where_it_belongs(explained[i].name[k]);
	FOR_EACH_OPTION(command, o)
		if ((*o)->required && !ctl_has(c, *o))
			return mem_printf("--%s is missing", (*o)->name);
	for (const struct given_option *given = c->options; given->name; given++)
		if (!takes(command, given->name))
			return mem_printf("one of the options is for another command");
	return NULL;
}
