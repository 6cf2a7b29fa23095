/* Which addresses notifications accept. The command and the leader both check them. */
#pragma once

#include <stdbool.h>

/* "root" or "name@domain". It is nothing that sendmail takes for an option, a file, a program or a list. */
bool notify_is_address(const char *text);
