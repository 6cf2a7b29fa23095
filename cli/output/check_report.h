/* The output of check: lines as they come, or one JSON object at the end. Findings go to standard error in both
 * cases. */
#pragma once

#include "cli/output/output.h"

enum report_level { REPORT_NOTICE, REPORT_WARNING, REPORT_ERROR };

struct report {
	const char *path;
	bool json;
	json_t *root;
	enum report_level worst;
};

void report_begin(struct report *r, const char *path, bool json);
/* Returns the exit code for the worst finding. */
enum ctl_exit report_end(struct report *r);

PRINTF(2, 3) void report_line(const struct report *r, const char *fmt, ...); /* unless it is JSON */
/* A finding is said once, even if it holds for several servers of a machine. */
PRINTF(3, 4) void report_say(struct report *r, enum report_level level, const char *fmt, ...);
void report_cluster(struct report *r, const struct config *c); /* with its sites and hint servers */
void report_server(struct report *r, const struct config *c);  /* of a [server] section */
/* A server of [machine], as read from `file`. */
void report_server_here(struct report *r, const struct config *c, const char *name, const char *file);
