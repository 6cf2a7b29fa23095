/* The command line, by the table of commands. Nothing here reads a file or asks a server. */
#pragma once

#include "cli/base/command.h"

/* Returns the command to run, with the command line in *c; mem_free() c->options afterwards. NULL: help, the
 * version or a mistake has been printed, and *code is the exit code. It reorders argv, as getopt(3) does. */
const struct command *arguments_parse(int argc, char **argv, struct ctl *c, enum ctl_exit *code);
/* The command that these words begin with; NULL: none. They end with NULL, and have no options. */
const struct command *arguments_command(char **words);
