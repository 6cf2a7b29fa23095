/* How a command describes itself. Its row in cli/table.c names this description, from which the parser, the
 * messages about wrong usage, --help and the shell's completion follow. */
#pragma once

#include "cli/base/ctl.h"
#include "cli/base/times.h"

#include <limits.h>

/* A long option. It may stand before the command, so a name takes a value in all commands or in none. */
struct command_option {
	const char *name; /* without the hyphens */
	bool has_value;
	bool required;
};

#define OPTIONS(...) ((const struct command_option *const[]){__VA_ARGS__, NULL})
#define ARGUMENTS_ANY UINT_MAX

/* Without flags, a command finds the configuration loaded, and can ask servers. */
enum command_flag {
	COMMAND_LOCAL = 1 << 0, /* it finds its configuration itself, or needs none */
	/* Servers refuse what a project's member may not see, and it would draw wrong conclusions from that. */
	COMMAND_WHOLE_CLUSTER = 1 << 1,
	COMMAND_NO_HINTS = 1 << 2, /* it asks no hint server, so no disk is read to find more of them */
	/* It has to be the first word, and parses the rest itself, unless that is another command's second
	 * word. c->arguments begins with its own word. */
	COMMAND_UNPARSED = 1 << 3,
};

/* Whether the audit log has a command. A test refuses a description that does not say (trap U7). */
enum command_effect {
	COMMAND_READS = 1,
	COMMAND_CHANGES, /* the cluster or this machine; or it copies data out */
	COMMAND_ROUTINE, /* a timer runs it all day, for a setting that was logged when it was made (trap U5) */
};

/* What a command prints with --json. distcloud-json(7) is made from these. */
struct command_result {
	const struct schema *(*schema)(void);
	const char *when; /* such as "With --network", if there are several */
};

#define RESULTS(...) ((const struct command_result[]){__VA_ARGS__, {0}})
#define RESULT(name) RESULTS({schema_##name, NULL})

struct command {
	const char *words;    /* one or two: "server drain" */
	const char *operands; /* for the list of commands: "ID"; NULL: none */
	const char *summary;  /* its line in that list; NULL: it is another name for a command, and has none */
	const char *help;     /* for COMMAND --help; begins with "usage: distcloud WORDS" */

	enum command_effect effect;
	const struct command_option *changes_with; /* without this option it only reads; may be left out */
	bool secret_arguments;                     /* the audit log leaves them out */

	unsigned arguments_min, arguments_max;
	bool takes_list; /* commas separate its arguments too */
	const struct command_option *const *options; /* OPTIONS(&one, &another); NULL: none */
	unsigned flags;
	const struct command_result *results;

	/* What is wrong with the options' values, or NULL. Runs before anything is read. May be left out. */
	const char *(*check)(const struct ctl *c);
	enum ctl_exit (*run)(struct ctl *c, const char *argument); /* the first; NULL: there is none */
};

/* The command's second word, if it has two and `word` is the first; else NULL. */
const char *command_word_after(const struct command *command, const char *word);

/* Consent, which is asked for in the same words by all commands. */
extern const struct command_option option_yes, option_accept_loss, option_less_safety;
extern const struct command_option option_class, option_cross_classes;
#define CROSS_CLASSES_HELP "If data would move to disks of another class, the command needs --cross-classes.\n"
bool ctl_confirm(const struct ctl *c); /* asks at the terminal, unless --yes is given; says why not */

bool ctl_has(const struct ctl *c, const struct command_option *option);
const char *ctl_value(const struct ctl *c, const struct command_option *option); /* the last; NULL: none */
/* Stores the first `max` values of an option that may be repeated. Returns how often it is given. */
unsigned ctl_values(const struct ctl *c, const struct command_option *option, const char **out, unsigned max);
