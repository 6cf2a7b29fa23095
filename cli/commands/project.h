/* Projects as text. */
#pragma once

#include "cli/commands/commands.h"
#include "common/admin/verbs/projects.h"

void project_print(const struct project_details *project);
void project_print_list(const struct project_summary_list *projects);
void project_print_status(const struct cluster_status *status); /* that of a member */
