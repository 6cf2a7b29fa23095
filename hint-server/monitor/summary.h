/* What only the leader knows of the cluster. It sends this to the other hint servers every second, as
 * REPORT_CLUSTER. Pure. */
#pragma once

#include <jansson.h>

#include "common/stats/report.h"

#define SUMMARY_PROBLEMS_MAX 6
#define SUMMARY_WARNINGS_MAX 3

#define SUMMARY_NUMBERS(X) \
	X(leader) X(term) X(margin) X(problems) \
	X(files) X(files_stale) X(files_unclean) X(files_lost) X(files_to_move) \
	X(files_alone) X(files_growing) X(copies) X(verdict) /* 1: one is in force */ \
	X(partial) /* 1: files that were not looked at may have further problems */ \
	X(catalog_used) X(catalog_bytes)

struct summary {
#define X(name) uint64_t name;
	SUMMARY_NUMBERS(X)
#undef X
	char safety[400]; /* what the next failure would cost */
	unsigned listed, warnings;
	struct {
		char text[256], remedy[160];
	} problem[SUMMARY_PROBLEMS_MAX]; /* the first `listed` of all problems */
	char warning[SUMMARY_WARNINGS_MAX][320];
};

/* The summary is followed by one of these for each server that the catalog knows. */
struct roster_entry {
	server_id_t id;
	unsigned kind;
	char site[REPORT_SITE_BYTES];
	bool up, drained;
	bool lags;                       /* a voter that is heard, but whose vote does not count */
};

/* `status` is that of hint_brief_json(). */
void summary_write(struct coder *c, const json_t *status);
/* Returns the roster, which the caller has to mem_free(); NULL: the bytes are malformed. */
struct roster_entry *summary_read(struct span bytes, struct summary *out, unsigned *entries);
