/* The cluster's CA, on every hint server: it passes the catalog's trust on, and signs what the catalog records.
 *
 * The CA's key is a file of each voter, and never in the catalog, which is copied to all hint servers. A voter
 * that lacks it gets it from another hint server, over TLS. One that has lost its vote deletes it once the
 * leader has it. So the key follows the votes, and nobody has to hand it over. */
#pragma once

#include "common/admin/verbs/certs.h"
#include "common/server/admin.h"

struct hint_server;
struct server;

struct authority {
	uint64_t applied; /* the catalog's index when its trust was last looked at */
	uint64_t sent;    /* the version of the trust that all neighbours were sent */
	nsec_t tidy_at;
	struct arena answer; /* has the last one to a stranger */
};

void authority_enrol(struct hint_server *h, const struct msg *m);
/* Answers as hint_join(). A machine that is let in also gets its certificates. */
void authority_join(struct server *s, const char *addr, struct span asks, struct msg_join_reply *reply);
void authority_peer_up(struct hint_server *h, server_id_t peer);
void authority_tick(struct hint_server *h, nsec_t now); /* needs no timer: the loop is never idle for long */

ca_new_handler authority_run_new;
ca_sign_handler authority_run_sign;
