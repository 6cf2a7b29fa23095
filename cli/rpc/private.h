/* The calls of call.h as JSON. An answer is a new reference, or NULL if there is none. */
#pragma once

#include "cli/rpc/call.h"

MUST_CHECK int ctl_ask_leader(struct ctl *c, const char *verb, json_t *args, json_t **reply);
json_t *ctl_ask_monitor(struct ctl *c, const char *verb, json_t *args);
json_t *ctl_ask_server(struct ctl *c, const struct status_server *server, const char *verb, json_t *args);
json_t *ctl_ask_relayed(struct ctl *c, server_id_t id, const char *verb, json_t *args);
void ctl_ask_all(struct ctl *c, const struct server_list *servers, enum server_kind kind, const char *verb,
                 json_t *args,
                 void (*each)(struct ctl *c, const struct status_server *server, json_t *answer, void *ctx),
                 void *ctx);
