/* Who may send which message. The first receiver checks it against the sender's certificate, so a hint server
 * relays only what has passed. */
#pragma once

#include "common/wire/msg.h"

/* Commands draw their ids, and those of their certificates, from here on. No server has such an id. */
#define ADMIN_ID_FIRST 0x80000000u

/* NULL if the neighbour with that id, kind and project may send *m; otherwise why not. Kind 0: it has no
 * certificate. */
const char *msg_forbidden(const struct msg *m, server_id_t neighbour, enum server_kind kind, project_t project);
