/* Jobs in processes of their own, so that one which hangs or dies stops no other. */
#pragma once

#include "common/admin/schema.h"

#include <sys/types.h>

struct apart {
	unsigned jobs, seconds; /* a job is killed after so long */
	void (*run)(void *ctx, unsigned job, void *result); /* in a child process; the result begins zeroed */
	void *ctx;
	const struct schema *result;
	bool while_stalled; /* the seconds count only while a job waits for a datastore without any progress */
};

extern const char apart_killed[];

/* Runs several at a time. Returns an array in ctl_arena() with the result of each. That is `invalid` if the
 * job has died, and then the text is apart_killed itself if its time was over. */
void *apart_on_each(const struct apart *a);

/* --- stall_sys.c --- */

/* True if the process has not run since *used_ns was set by the last call, and waits for a datastore. A wait
 * for another file system is no stall, since the sync of a large file can take any time. */
bool process_is_stalled(pid_t pid, uint64_t *used_ns);
