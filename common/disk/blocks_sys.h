/* Takes blocks of the file system for a file, and syncs it. That waits for all that is being written to the
 * file, so it can be done on a thread. Errors as for resize() in disk.h. */
#pragma once

#include <pthread.h>

#include "common/disk/disk.h"

MUST_CHECK int blocks_take(int fd, uint64_t from, uint64_t bytes); /* from that size to this; no sync */
MUST_CHECK int blocks_resize(int fd, uint64_t from, uint64_t bytes);
MUST_CHECK int blocks_allocate(int fd, const struct disk_range *v, unsigned n);

struct blocks_job {
	const struct disk_req *req; /* RESIZE or ALLOCATE */
	int fd;
	uint64_t bytes;             /* of the file before */
	int done;                   /* an eventfd, readable when it has run; -1: it ran without a thread */
	uint64_t event;             /* for reading it */
	pthread_t thread;
	int rc;
};

/* The first three fields are the caller's. */
void blocks_job_start(struct blocks_job *j);
/* Waits for it; its result. */
MUST_CHECK int blocks_job_end(struct blocks_job *j);
