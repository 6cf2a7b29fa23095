/* Projects as text. */
#pragma once

#include "cli/commands/commands.h"

void project_print(const json_t *project);
void project_print_list(const json_t *projects);
void project_print_status(const struct cluster_status *status); /* that of a member */
