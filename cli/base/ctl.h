/* What every part of `distcloud` knows: how to fail, one run of a command, and its memory. */
#pragma once

#include "cli/base/fail.h"
#include "common/admin/schema.h"
#include "common/config/config.h"

struct given_option {
	const char *name;  /* in full, without the hyphens */
	const char *value; /* NULL if it takes none */
};

struct ctl {
	/* From the command line: */
	const char *config_path;
	bool config_given; /* by the option */
	nsec_t timeout;    /* how long to look for a leader */
	bool json;
	char **arguments;             /* all of the command's; NULL behind the last */
	struct given_option *options; /* its own, for ctl_has() and ctl_value(); the last has no name */

	/* From ctl_with_cluster(); NULL if the command asks no server: */
	const struct config *config;
	struct ask *ask;
	struct ctl_keys *keys;
};

/* Memory for replies and results, on the main thread. It lasts until the program ends, or until the end of the
 * innermost block with CTL_ARENA_SCOPE. A loop that polls has that in its body, and must keep nothing of it. */
struct arena *ctl_arena(void);
#define CTL_ARENA_SCOPE \
	__attribute__((cleanup(ctl_arena_pop), unused)) struct arena *outer_arena = ctl_arena_push()
struct arena *ctl_arena_push(void); /* returns the outer one */
void ctl_arena_pop(struct arena **outer);
