/* Drills on the real cluster, in words. */
#pragma once

#include "cli/commands/commands.h"

#include <stdio.h>

void drill_write_report(FILE *f, const struct drill_report *report);
void drill_print_schedule(const char *before, const struct drill_schedule *schedule);
void drill_print_status(const struct cluster_status *status);
