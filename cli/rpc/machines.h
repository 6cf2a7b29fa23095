/* Which servers are one machine. The cluster knows only servers, so this follows from their names, ids and
 * addresses. Machines from one image share a host name, and a reinstalled one has its predecessor's address.
 *
 * A machine is {"name": "" if unknown, "host_name": in certificates, "site", "servers": [of the status]}. */
#pragma once

#include "cli/rpc/rpc.h"

/* Once a machine's ten ids are used, it gets the same again, raised by multiples of this. */
#define MACHINE_IDS_AGAIN 10000

/* The leader's answer to "certs"; an empty object if its level has none. NULL, with a message: no leader. */
json_t *ctl_get_certs(struct ctl *c);

/* These return new arrays. `certs`: the list in the answer above, or NULL. */
json_t *machines_of(const json_t *status, const json_t *certs);
json_t *machines_called(const json_t *machines, const char *name); /* or with that address */

/* The machine of a server, also of one of which only a certificate is left. NULL: none. */
json_t *machine_with(const json_t *machines, const json_t *certs, server_id_t id);
const char *machine_label(const json_t *machine); /* its name, or else its address; until the next call */
/* "core server 11, core server 12 and hint server 18"; mem_free() it. */
char *machine_list_servers(const json_t *servers);
server_id_t machine_parse_id(const char *text); /* 0: it is no server's number */
