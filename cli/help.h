/* --help. */
#pragma once

#include "cli/base/command.h"

/* The command's help. Without a command, or with one of one word: the commands that begin with `first`, or
 * else all of them. Both may be NULL. */
void help_print(const struct command *command, const char *first);
