/* Between why.c and why_waits.c. */
#pragma once

#include "cli/commands/durability.h"
#include "common/admin/verbs/why.h"

#define ASKED_SERVER_FIELDS(X) X(ID, id) X(TEXT, site) X(TEXT, addr) X(FLAG, session)
SCHEMA(asked_server, ASKED_SERVER_FIELDS);

#define PATH_WAITS_FIELDS(X) \
	X(PATH, path) X(LIST(wait_entry), waits) \
	X(LIST(wait_entry), other_waits, OPTIONAL, DOC("without a leader")) \
	X(LIST(asked_server), asked, OPTIONAL, DOC("without a leader"))
SCHEMA(path_waits, PATH_WAITS_FIELDS);

/* Sets the site and the host of a server, if the status has them. */
void why_locate(struct server_location *where, server_id_t id, const struct cluster_status *status);
const char *why_where(const struct server_location *where); /* as ctl_server_place() */
/* The requests that wait for the path, or for the inode of `why`, on all access servers of the status. */
struct wait_entry_list why_ask_all(struct ctl *c, const struct cluster_status *status, const char *path,
                                   const struct why_reply *why);
void why_ask_here(struct ctl *c, struct path_waits *out); /* without a leader: those of this machine */
void why_print_waits(const struct path_waits *all);
