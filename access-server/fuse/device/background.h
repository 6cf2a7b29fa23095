/* How many asynchronous requests the kernel may have out. */
#pragma once

#include "common/base/types.h"

struct fs;

#define BACKGROUND_LEAST 128u
#define BACKGROUND_LOOKS 3 /* one every 100 ms: a request that is there at all of them waits for long */

struct background {
	int max, threshold;  /* the kernel's files max_background and congestion_threshold, or -1 */
	unsigned told;       /* the limit that the kernel was given last */
	uint64_t came[BACKGROUND_LOOKS]; /* number of calls at each of the last looks, newest first */
	nsec_t look_at;
};

void background_init(struct background *b);
void background_open(struct fs *fs);    /* To be called once it is mounted. */
void background_forget(struct background *b); /* The kernel's limit is not known any more. */
void background_close(struct background *b);
nsec_t background_watch(struct fs *fs, nsec_t now); /* Returns when to call it again. */
