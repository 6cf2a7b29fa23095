/* What the program tells systemd, or whoever else started it as a service (sd_notify(3) has the protocol). */
#pragma once

#include "common/base/base.h"

/* "READY=1": services that come after this one may start. "STOPPING=1". "EXTEND_TIMEOUT_USEC=n": the start
 * may take so much longer. Does nothing without NOTIFY_SOCKET. */
void service_tell(const char *state);
void service_store(const char *state, int fd); /* the same, with a descriptor */
/* The program's file was replaced since it started: a restart would run another version. */
bool service_is_old(void);
