/* A process that writes the server's invalidations to the kernel.
 *
 * An invalidation waits for pages that a request keeps locked, and no signal ends that. A thread of the server
 * that waited so would keep the server from ending: after abort() nobody would even be told that it has failed,
 * and the request would wait for ever. So each invalidating thread has a line to a thread of this process, and
 * waits only for that line. The process ends with the server, as soon as the kernel lets it. */
#pragma once

#include <sys/types.h>
#include <sys/uio.h>

#include "common/base/base.h"

#define NOTIFIER_NAME "distcloud-inval" /* the program runs notifier_main() if it is called so */

struct notifier {
	pid_t pid; /* 0: there is none */
	int control;
};

/* `device` is the FUSE connection. Fills in `lines` descriptors, which are the caller's. */
MUST_CHECK int notifier_start(struct notifier *n, int device, int *line, unsigned lines);
/* To be called after the connection has ended. */
void notifier_stop(struct notifier *n);
/* As writev(2) to the connection. One thread at a time may use a line. */
ssize_t notifier_write(int line, struct iovec *iov, int n);
NORETURN void notifier_main(void);
