/* access_with_bugs plants the bugs of fuse.h whose bits are set in DISTCLOUD_FS_BUGS. */
#include <stdlib.h>

#include "tests/planted/fuse.h"
#include "tests/planted/volume.h"

__attribute__((constructor)) static void plant_bugs(void)
{
	const char *text = getenv("DISTCLOUD_FS_BUGS");
	unsigned long bits = text ? strtoul(text, NULL, 0) : 0;

	for (unsigned bug = FS_BUGS + 1; bits; bug++, bits >>= 1) {
		if (bits & 1)
			plant(bug);
	}
	if (PLANTED(FS_POISON))
		plant(VOLUME_POISON);
}
