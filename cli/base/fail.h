/* How a command fails and warns. A message is a line on standard error that begins with the program's name.
 * It says what has failed, where, and what to do. The caller escapes what it quotes. */
#pragma once

#include "common/base/base.h"

#include <stdarg.h>

/* Exit codes of the program, for scripts. */
enum ctl_exit {
	CTL_OK = 0,
	CTL_DEGRADED = 1, /* status: the cluster works, but something wants attention */
	CTL_FAILED = 2,   /* no answer, or the answer was an error */
	CTL_USAGE = 64,
};

/* These print the message, and keep it for last_failure(). */
PRINTF(1, 2) bool fail(const char *fmt, ...); /* returns false */
PRINTF(2, 3) enum ctl_exit fail_with(enum ctl_exit code, const char *fmt, ...); /* returns `code` */
PRINTF(1, 0) void vfail(const char *fmt, va_list args);
const char *last_failure(void); /* for a job that stores the cause; lives until the next failure */

#define FAIL_WHY_BYTES 480
/* Prints nothing, since the caller decides who learns the cause. `why` gets it escaped. Returns false. */
PRINTF(2, 3) bool fail_into(char why[FAIL_WHY_BYTES], const char *fmt, ...);

/* Prints a warning or a notice. The command goes on, and last_failure() stays as it is. */
PRINTF(1, 2) void ctl_warn(const char *fmt, ...);
