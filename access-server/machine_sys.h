/* The machine of the access server as a hypervisor: its name, load and memory, and the names of its guests.
 *
 * A thread of its own looks for guests, since reading another process's command line can block: that process
 * may be waiting for this very server. */
#pragma once

#include "common/stats/report.h"

void machine_report(struct host_report *r); /* the first call starts the thread */
/* Why protected guests may not fail over, if distcloud-pacemaker.service has found that here. Otherwise "". */
void machine_guest_risk(char out[REPORT_WHY_BYTES]);
bool machine_guest_of(uint64_t pid, char *name, size_t size); /* as the thread saw it, up to 10 s ago */
/* The guest's name in a QEMU command line, whose words each end with a zero. False: it has none. */
bool machine_guest_name(const char *words, size_t len, char *name, size_t size);
