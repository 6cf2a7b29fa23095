/* The figures of all projects. The leader sends them to the hint servers every second, as REPORT_PROJECTS, if
 * there are any. Pure. */
#pragma once

#include "common/base/project.h"
#include "common/stats/coder.h"

struct hint;

/* Limits are 0 if there is none. The rest is as in struct project_activity. */
#define PROJECT_FIGURES(X) \
	X(number) X(used_bytes) X(quota_bytes) X(files) X(files_max) X(iops) X(rate) X(outside) \
	X(ops) X(bytes) X(throttled_permille) X(ops_total) X(bytes_total) X(throttled_ms)

struct project_row {
	char name[PROJECT_NAME_BYTES];
#define X(name) uint64_t name;
	PROJECT_FIGURES(X)
#undef X
};

struct project_rows {
	unsigned n;
	struct project_row *row; /* mem_free() it */
};

bool project_rows_write(struct coder *c, struct hint *h); /* false: it has written nothing */
void project_rows_read(struct span bytes, struct project_rows *out); /* malformed bytes change nothing */
