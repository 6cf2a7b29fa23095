/* What a command knows better than the leader: the machine that it runs on is alive, and has its addresses. */
#pragma once

#include "cli/rpc/rpc.h"

/* False only for a numeric address, without a port, that this machine certainly lacks. */
bool own_machine_has_address(const char *address);
/* Corrects the remedies for this machine's servers that are down. */
void own_machine_explain(struct ctl *c, struct cluster_status *status);
/* True, with a message, if one of its servers is to listen on an address that it lacks. */
bool own_machine_say_lost_address(const struct ctl *c);
