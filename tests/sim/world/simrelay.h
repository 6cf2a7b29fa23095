/* What common/net and the core server's program do for requests that are forwarded
 * (common/wire/fields/msg_relay.h).
 *
 * Nothing is encrypted here. A voucher is the number of the connection between source and target, and a
 * checksum of the data. Unlike a real one it may be used twice, which is harder on the protocol. */
#pragma once

#include "tests/sim/world/node.h"

#define SIMRELAY_VOUCHER_BYTES 16

/* *m has a msg_forward_target(). Its voucher then points to `voucher`. False: the target is not connected. */
MUST_CHECK bool simrelay_vouch(const struct node *from, struct msg *m, uint8_t voucher[SIMRELAY_VOUCHER_BYTES]);
bool simrelay_accepts(const struct node *at, struct msg *m); /* for msg_is_forwarded() */
bool simrelay_dial(void *node, server_id_t core);            /* as replica_config.dial */
