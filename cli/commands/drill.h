/* Drills on the real cluster, in words. hint-server/quorum/jobs/drill_state.h describes the objects. */
#pragma once

#include "cli/commands/commands.h"

#include <stdio.h>

void drill_write_report(FILE *f, const json_t *report);
void drill_print_report(const json_t *report);
void drill_print_schedule(const char *before, const json_t *schedule);
void drill_print_status(const struct cluster_status *status);
