/* distcloud project, as main.c sees it. */
#pragma once

#include "cli/commands/commands.h"

/* Rows for getopt_long(). */
enum { OPTION_QUOTA = 512, OPTION_FILES, OPTION_IOPS, OPTION_RATE, OPTION_SITES, OPTION_NFS, OPTION_DELETE };
#define PROJECT_OPTIONS \
	{"quota", 1, NULL, OPTION_QUOTA}, {"files", 1, NULL, OPTION_FILES}, {"iops", 1, NULL, OPTION_IOPS}, \
	{"rate", 1, NULL, OPTION_RATE}, {"sites", 1, NULL, OPTION_SITES}, {"nfs", 1, NULL, OPTION_NFS}, \
	{"delete-files", 0, NULL, OPTION_DELETE}

struct project_options {
	const char *setting[OPTION_DELETE - OPTION_QUOTA]; /* NULL: it is not given */
	bool settings, delete_files;
};

bool project_take_option(struct project_options *o, int option, const char *value); /* false: none of these */
const char *project_give_up_nfs(struct project_options *o); /* --nfs, for another command; NULL: not given */

enum ctl_exit ctl_project_create(struct ctl *c, const char *name);
enum ctl_exit ctl_project_set(struct ctl *c, const char *name);
enum ctl_exit ctl_project_remove(struct ctl *c, const char *name);
enum ctl_exit ctl_project_list(struct ctl *c, const char *unused);
enum ctl_exit ctl_project_show(struct ctl *c, const char *name);

/* --- project_print.c --- */
void project_print(const json_t *project);
void project_print_list(const json_t *projects);
void project_print_status(const json_t *status); /* that of a member */
