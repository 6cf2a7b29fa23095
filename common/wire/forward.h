/* Requests that a core server forwards for an access server (msg_relay.h). Pure. */
#pragma once

#include "common/wire/msg.h"

/* The server to which the receiver of *m is to forward it; 0: none. */
server_id_t msg_forward_target(const struct msg *m);
/* The request as its target gets it, with the same source, level and voucher. It shares the spans and the
 * payload of *m. That of a copy is an install, whose payload the relay has to add. */
struct msg msg_forwarded(const struct msg *m);
struct msg_copy msg_copy_of(const struct msg_install *install); /* without a target yet */
/* NULL if messages of that type are never forwarded. */
struct span *msg_voucher(struct msg *m);
/* True if a core server has passed on another server's request, which needs a voucher. */
bool msg_is_forwarded(const struct msg *m, server_id_t neighbour, enum server_kind kind);
