/* distcloud rescue: copies files out of the directories of stopped core servers. */
#pragma once

#include "cli/commands/commands.h"

/* Rows for getopt_long(). */
enum { RESCUE_TO = 400, RESCUE_IMAGE };
#define RESCUE_OPTIONS {"to", 1, NULL, RESCUE_TO}, {"image", 1, NULL, RESCUE_IMAGE}

bool rescue_take_option(struct ctl *c, int option, const char *value); /* false: none of these */
/* The directories are c->arguments. It needs no configuration, and asks no server. */
enum ctl_exit ctl_rescue(struct ctl *c, const char *first);
