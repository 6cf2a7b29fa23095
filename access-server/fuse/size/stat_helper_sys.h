/* Processes that make the kernel ask for the size of a file, and see which size it has then.
 *
 * They wait for the mount, that is, for this server and for pages that others are reading. A thread of the
 * server must not do that: it could not be killed while it waits, and would keep the connection open that it
 * waits for. So these are separate processes, without the connection and the server's other descriptors. They
 * end with the server.
 *
 * This needs root, because a file is opened by its number (open_by_handle_at(2)) and not by its name. */
#pragma once

#include <sys/types.h>

#include "common/base/base.h"

#define ASKERS 4 /* the first one only answers ASK_LOOK, so it never waits */

enum ask {
	ASK_SIZE, /* makes the kernel ask the server for the size */
	ASK_LAST, /* the same, after waiting for all changes of the file that are under way */
	ASK_LOCK, /* only waits for these changes */
	ASK_LOOK, /* only reads the size that the kernel has */
	ASK_NAME, /* makes the kernel look up the inode's name again, and drop it if it is gone */
	ASK_FORGET, /* makes it forget all inodes that nobody uses; ino is 0, size the mount's device */
};

struct asked {
	uint64_t ino;
	uint64_t size; /* in the answer: the size that the kernel has */
	int32_t rc;    /* in the answer: 0 or a negative errno */
	uint32_t what; /* enum ask */
	uint32_t callers; /* passed back unchanged */
	uint32_t by;   /* answer: which asker */
	uint64_t generation; /* that the kernel was told; 0 for all but restored directories */
};

struct askers {
	pid_t pid[ASKERS];
	int ask, look; /* sockets for struct asked; all answers come from `ask` */
};

/* `path` is the mount point. */
MUST_CHECK int askers_start(struct askers *a, const char *path);
/* To be called after the mount has ended: before that, askers may still wait for it. */
void askers_stop(struct askers *a);
