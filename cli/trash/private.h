/* The inside of trash/. */
#pragma once

#include "cli/base/command.h"
#include "cli/output/output.h"
#include "cli/rpc/call.h"
#include "cli/trash/trash.h"
#include "common/admin/verbs/trash.h"
#include "common/base/mem.h"

#include <stdio.h>

/* --- fetch.c --- */
extern const struct command_option option_trash_id;
const char *trash_check_id(const struct ctl *c);
uint64_t trash_id(const struct ctl *c); /* 0: none is given */
/* Checks that root calls, and gives run() the path from the datastore's root; "/" if none is given. */
enum ctl_exit trash_run(struct ctl *c, const char *given,
                        enum ctl_exit (*run)(struct ctl *c, const char *given, const char *path));
/* All pages of the list as one, for a path from the datastore's root. */
bool trash_fetch(struct ctl *c, const char *path, struct trash_page *out);
/* After trash_fetch(), so that what is purged meanwhile is in one of the two lists. Empty below its level. */
bool trash_fetch_omissions(struct ctl *c, const char *path, const struct trash_page *list,
                           struct trash_omission_list *out);

/* --- omissions.c --- */
bool omission_was_given_up(const struct trash_omission *o); /* before its time, and without an order */
const char *omission_text(const struct ctl *c, const struct trash_omission *o);
/* Sorts them, and gives a line for each of the first, and one for the rest. */
struct text_list omission_lines(const struct ctl *c, struct trash_omission_list *all);

/* --- choose.c --- */

struct trash_node {
	struct trash_entry *entry;
	struct trash_node *directory; /* NULL: the list does not have it */
	bool chosen;
	/* Its path leads to another guest now: to a directory that was made again, and has a file with the name
	 * of one of its own. */
	bool reused;
	bool stays; /* in the trash, although it was chosen */
};
DEFINE_LIST(trash_nodes, struct trash_node);

/* What a restore brings back, in that order: directories from the top down, snapshots, other files. */
struct trash_nodes choose_to_restore(const struct trash_page *list, uint64_t id);
/* The omissions that the restore of `chosen` would have brought back, had they been in the trash. */
struct trash_omission_list choose_missing(const struct trash_page *list, const struct trash_nodes *chosen,
                                          const struct trash_omission_list *omissions, uint64_t id);
/* All at and below the path, or the one with that id and what was in it; directories after their entries. */
struct trash_nodes choose_to_purge(const struct trash_page *list, uint64_t id);
bool same_step(const struct trash_entry *a, const struct trash_entry *b); /* one order may restore both */
