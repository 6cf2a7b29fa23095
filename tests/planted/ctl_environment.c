/* distcloud_with_bugs plants the bug of ctl.h whose position, from 1, is in DISTCLOUD_CTL_BUG. */
#include "tests/planted/ctl.h"

#include <stdlib.h>

__attribute__((constructor)) static void plant_bug(void)
{
	const char *text = getenv("DISTCLOUD_CTL_BUG");
	const unsigned long position = text ? strtoul(text, NULL, 10) : 0;

	CHECK(position < CTL_BUGS_END - CTL_BUGS);
	if (position > 0)
		plant(CTL_BUGS + (unsigned)position);
}
