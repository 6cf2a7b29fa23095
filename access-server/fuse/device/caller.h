/* The program that waits for an answer of the filesystem: whether it has been killed, and what it may do. */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

#include "common/base/base.h"

/* True if a pending signal will end the thread's process: it is not blocked, ignored or caught, and not
 * harmless by default. False for a thread that cannot be seen from here (in another pid namespace, or gone).
 * Reads /proc, which takes some 20 us. */
bool caller_dying(pid_t thread);
/* True if the thread has CAP_SYS_ADMIN. False for one that cannot be seen from here. */
bool caller_admin(pid_t thread);
bool caller_runnable(pid_t thread);   /* it runs, or waits for a processor */
nsec_t caller_cpu_time(pid_t thread); /* so far; 0: unknown */
