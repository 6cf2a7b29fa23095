/* Local durability in words, for its own commands and for others. A group and a log are as the leader tells
 * them (hint-server/admin/durability_show.c). */
#pragma once

#include "cli/commands/commands.h"

/* --- durability_print.c; a char * is for mem_free() --- */
char *durability_setting(const json_t *group);
char *durability_log_state(const json_t *log);
char *durability_choices(const json_t *group, const json_t *log); /* for a log that waits, with their costs */
char *durability_last_takeover(const json_t *group);              /* NULL: there was none */
void durability_print_group(const json_t *group);
void durability_print_file(const json_t *group);    /* the "group" of one file; NULL: it is in none */
/* Nothing unless there is a group or a log. */
void durability_print_status(const struct cluster_status *status);

/* --- durability_show.c --- */
/* The group that has this path, and those below it; `given` NULL: all. NULL: the reason is printed. */
json_t *durability_groups(struct ctl *c, const char *given);
/* Asks the leader about a path of the command line, which it adds to `args`. NULL: the reason is printed. */
json_t *durability_ask(struct ctl *c, const char *verb, const char *given, json_t *args);
