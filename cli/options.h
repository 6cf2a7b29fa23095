/* The options on the command line. They may stand anywhere and be abbreviated, so those of all commands are
 * read first, and then compared with those of the command that was found. */
#pragma once

#include "cli/base/command.h"

enum options_result {
	OPTIONS_READ,
	OPTIONS_HELP,    /* they are read, and --help is among them */
	OPTIONS_VERSION, /* those behind --version are not read */
	OPTIONS_WRONG,   /* that has been said */
};

/* Sets the common options in *c, and c->options to the others. The remaining words begin at argv[optind]. */
enum options_result options_read(int argc, char **argv, struct ctl *c);
/* Where the words begin if only --config, --json and --timeout precede them; 0: other options do. */
int options_skip_common(int argc, char **argv);
/* Whether a word that begins with a hyphen is an option whose value is the next word. *name: its full name,
 * or NULL. */
bool options_with_value(const char *word, const char **name);
/* NULL, or a sentence on an option that is for another command, or is missing. mem_free() it. */
char *options_mistake(const struct ctl *c, const struct command *command);
