/* Gathers the reports of all servers (common/stats/report.h), and notices incidents. Pure. One owner loop.
 *
 * Every hint server has a monitor of its own beside its quorum. The monitor only reads from that, and nothing
 * waits for it. Its memory depends on the number of servers and hypervisors, never on that of files. */
#pragma once

#include "common/stats/reporter.h"
#include "hint-server/monitor/view.h"
#include "hint-server/quorum/hint.h"

struct monitor;

/* `reporter` is the server's own: it names the hint servers, and sends to them. `journal` is the caller's. */
struct monitor *monitor_new(struct env *env, struct hint *h, const struct hint_config *c,
                            const struct reporter *reporter, struct journal *journal);
void monitor_free(struct monitor *m);

void monitor_recv(struct monitor *m, const struct msg *report); /* any bytes; drops what is malformed */
nsec_t monitor_tick(struct monitor *m, nsec_t now);
void monitor_report(const struct monitor *m, struct server_report *r); /* adds the figures of a hint server */

struct view *monitor_view(const struct monitor *m); /* view_free() it */
/* Lists `max` at most. `project` is that of the asker; 0: it sees all. */
struct incidents_reply monitor_incidents(const struct monitor *m, const struct incidents_request *in,
                                         unsigned max, project_t project, struct arena *a);
