/* Which servers are one machine. The catalog records the name of each server's machine. Ids and addresses tell
 * namesakes apart: machines from one image share a name, and a reinstalled one has its predecessor's address.
 * A server without a record is matched by its ids, its address and its certificate. */
#pragma once

#include "cli/rpc/call.h"
#include "common/admin/verbs/certs.h"

/* Once a machine's ten ids are used, it gets the same again, raised by multiples of this. */
#define MACHINE_IDS_AGAIN 10000

/* The leader's answer to "certs"; an empty one if its level has none. NULL, with a message: no leader. */
const struct certs_reply *ctl_get_certs(struct ctl *c);

struct machine {
	const char *name;      /* "" if it is unknown */
	const char *host_name; /* in certificates */
	const char *site;
	bool of_member;        /* it has only recorded members of projects, whose words count last */
	struct server_list servers; /* never empty */
};

DEFINE_LIST(machine_list, struct machine);

/* `certs`: the answer above, or NULL. The machines point into it, and into the status. */
struct machine_list machines_of(const struct cluster_status *status, const struct certs_reply *certs);
/* Some of them, also those with that address. */
struct machine_list machines_called(const struct machine_list *machines, const char *name);
/* The access servers of these machines, and those that may run there under another name: one that has not
 * restarted since a rename, or that of a reinstallation with the same host name and address (trap H3). */
struct server_list machines_to_fence(const struct cluster_status *status, const struct machine_list *machines);

/* The machine of a server, also of one of which only a certificate is left. NULL: none. */
const struct machine *machine_with(const struct machine_list *machines, const struct certs_reply *certs,
                                   server_id_t id);
const char *machine_address(const struct machine *m); /* without a port; until the next call */
const char *machine_label(const struct machine *m); /* its name, or else its address; until the next call */
/* "core server 11, core server 12 and hint server 18"; mem_free() it. */
char *machine_list_servers(const struct server_list *servers);
server_id_t machine_parse_id(const char *text); /* 0: it is no server's number */
