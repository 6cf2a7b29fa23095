/* The inside of trash/. A row is an entry of the verb "trash-list". */
#pragma once

#include "cli/base/command.h"
#include "cli/output/output.h"
#include "cli/rpc/rpc.h"
#include "cli/trash/trash.h"
#include "common/base/mem.h"

#include <stdio.h>

#define TRASH_IDS_MAX 256 /* in one order */

/* --- fetch.c --- */
extern const struct command_option option_trash_id;
const char *trash_check_id(const struct ctl *c);
uint64_t trash_id(const struct ctl *c); /* 0: none is given */
/* Checks that root calls, and gives run() the path from the datastore's root; "/" if none is given. */
enum ctl_exit trash_run(struct ctl *c, const char *given,
                        enum ctl_exit (*run)(struct ctl *c, const char *given, const char *path));
/* Asks the leader. Takes over `args`. NULL, with a message: there is no answer, or a refusal. */
json_t *trash_ask(struct ctl *c, const char *verb, json_t *args);
json_t *trash_public_row(const json_t *row); /* a new one with the documented keys */

static inline int row_depth(const json_t *row) /* levels below the path that was asked for */
{
	return (int)json_integer_value(json_object_get(row, "depth"));
}

static inline bool row_has(const json_t *row, const char *flag)
{
	return json_is_true(json_object_get(row, flag));
}

/* --- choose.c, which is pure. The results are new arrays of the list's rows. --- */

/* What a restore brings back, in that order: directories from the top down, snapshots, other files. */
json_t *choose_to_restore(const json_t *list, uint64_t id);
/* The ids, as keys, of the chosen directories whose path leads to another guest now: to a directory that was
 * made again, and has a file with the name of one of theirs. */
json_t *choose_reused(const json_t *chosen);
/* All at and below the path, or the one with that id and what was in it; directories after their entries. */
json_t *choose_to_purge(const json_t *list, uint64_t id);
bool same_step(const json_t *a, const json_t *b); /* one order may restore both */
