/* Ends the connection with the kernel when the keeper has been killed, or a server that has none.
 *
 * The notifier waits in the kernel for pages that a request keeps locked, and no signal ends that. If the
 * server is killed at that moment, the notifier stays, and with it the connection, which the request waits
 * for. Neither the notifier nor anybody who uses the mount would ever end. So another
 * process, which has nothing of the server open, waits for the server's end and tells the kernel to give
 * the connection up. */
#pragma once

#include <sys/types.h>

#include "common/base/base.h"

/* To be called by the thread that lives as long as that process. Returns the process id, a negative errno, or 0
 * without an `abort_file` (mount.h), which takes root. */
pid_t guard_start(int abort_file);
void guard_stop(pid_t guard);
