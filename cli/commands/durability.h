/* What the commands about files share: their paths, and local durability in words. */
#pragma once

#include "cli/commands/commands.h"
#include "cli/rpc/call.h"
#include "common/admin/verbs/files.h"

/* --- file.c --- */
const char *file_path_argument(const char *given); /* its path in the datastore, in ctl_arena() */

/* --- durability_print.c; texts are in ctl_arena() --- */
const char *durability_setting(const struct group_setting *group, bool has_logs);
const char *durability_log_state(const struct logged_file *log);
/* For a log that waits, with their costs. */
const char *durability_choices(const struct group_setting *group, const struct logged_file *log);
void durability_print_group(const struct durability_group *group);
void durability_print_file(const struct file_group *group);
/* Nothing unless there is a group or a log. */
void durability_print_status(const struct cluster_status *status);

/* --- durability_show.c --- */
/* The group that has this path, and those below it; `given` NULL: all. False: the reason is printed. */
bool durability_groups(struct ctl *c, const char *given, struct durability_group_list *out);
struct durability_group *durability_find(const struct durability_group_list *groups, uint64_t ino);
