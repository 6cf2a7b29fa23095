#include "cli/base/fail.h"

#include "common/base/text.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

static char failure[4 * PATH_MAX];

/* One call prints the whole line, so that the lines of several processes do not mix. */
PRINTF(2, 0) static void print(bool is_failure, const char *fmt, va_list args)
{
	char *text;
	const int len = vasprintf(&text, fmt, args);

	CHECK(len >= 0);
	if (is_failure)
		snprintf(failure, sizeof(failure), "%s", text);
	fflush(stdout);
	fprintf(stderr, "distcloud: %s\n", text);
	free(text);
}

void vfail(const char *fmt, va_list args)
{
	print(true, fmt, args);
}

bool fail(const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	vfail(fmt, args);
	va_end(args);
	return false;
}

enum ctl_exit fail_with(enum ctl_exit code, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	vfail(fmt, args);
	va_end(args);
	return code;
}

const char *last_failure(void)
{
	return failure;
}

bool fail_into(char why[FAIL_WHY_BYTES], const char *fmt, ...)
{
	char text[2 * FAIL_WHY_BYTES];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	text_escape(why, FAIL_WHY_BYTES, text);
	return false;
}

void ctl_warn(const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	print(false, fmt, args);
	va_end(args);
}
