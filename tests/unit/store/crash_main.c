/* store_crash FIRST COUNT [BUG [full] [sync] [rot] [starve] [snapshots] [large] [two]]: runs seeds; prints
 * those that break a promise. BUG is a position in enum store_bug, from 1, for store_crash_with_bugs;
 * 0: none. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/trace.h"
#include "tests/planted/store.h"
#include "tests/unit/store/crash.h"

int main(int argc, char **argv)
{
	uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 0) : 1;
	uint64_t count = argc > 2 ? strtoull(argv[2], NULL, 0) : 1;
	unsigned bug = argc > 3 ? (unsigned)strtoul(argv[3], NULL, 0) : 0;
	struct crash_options o = {.bug = bug ? STORE_BUGS + bug : 0, .rounds = 4};
	unsigned bad = 0;

	for (int i = 4; i < argc; i++) {
		o.full_disk = o.full_disk || strcmp(argv[i], "full") == 0;
		o.sync_fails = o.sync_fails || strcmp(argv[i], "sync") == 0;
		o.starves = o.starves || strcmp(argv[i], "starve") == 0;
		o.large = o.large || strcmp(argv[i], "large") == 0;
		o.two_disks = o.two_disks || strcmp(argv[i], "two") == 0;
		o.rot = o.rot || strcmp(argv[i], "rot") == 0;
		o.snapshots = o.snapshots || strcmp(argv[i], "snapshots") == 0;
	}
	for (o.seed = first; o.seed < first + count; o.seed++) {
		const char *error = crash_run(&o);

		if (!error)
			continue;
		printf("%s\n", error);
		if (count == 1)
			trace_dump(stdout);
		bad++;
	}
	printf("%u of %" PRIu64 " seeds broke a promise\n", bad, count);
	return bad != 0;
}
