/* The commands for protected guests work on the XML of libvirt and Pacemaker. distcloud-ha does that in Python,
 * which Pacemaker needs anyway. */
#pragma once

#include "cli/commands/commands.h"

/* Runs distcloud-ha with a verb and up to two more words, of which NULL ends the list. *json gets its standard
 * output, also after a failure, or else "". False: it has said why. */
bool ha_run_helper(const struct ctl *c, const char *verb, const char *first, const char *second,
                   const char **json);
