/* Between why.c and why_waits.c. */
#pragma once

#include "cli/commands/commands.h"

#define WAIT_TOLD_MS 3000 /* a shorter wait is no problem yet */

/* Gives an object with the "id" of a server that server's "site" and "host", if the status has them. */
void why_add_place(json_t *server, const struct cluster_status *status);
/* Adds "waits": the requests that wait for the path in `args`, or for the inode in `why`, on all access servers
 * of the status. Each entry has the "id" and the place of its server. */
void why_ask_all(struct ctl *c, const struct cluster_status *status, json_t *args, json_t *why);
/* Without a leader: asks the access servers of this machine. Adds "waits", "other_waits" and "asked". */
void why_ask_here(struct ctl *c, json_t *args, json_t *why);
void why_print_waits(const json_t *why);
unsigned why_wrong_waits(const json_t *why); /* how many of "waits" are problems */
