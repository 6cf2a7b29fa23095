/* The audit log of commands: a line in the system's log before a command that changes something, and one after
 * it. docs/how-to/audit-log.md has their form. No failure of the log stops a command. */
#pragma once

#include "cli/base/command.h"

/* `words`: the command line as it was typed, without the program. True if audit_finish() has to follow. */
bool audit_start(const struct ctl *c, const struct command *command, char *const *words);
void audit_finish(const struct command *command, enum ctl_exit code);
