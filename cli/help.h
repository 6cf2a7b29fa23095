/* --help. The shell's completion (distcloud.bash) reads the commands and options from it. */
#pragma once

#include "cli/base/command.h"

void help_print(const struct command *command); /* NULL: the list of commands */
