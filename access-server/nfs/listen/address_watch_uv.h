/* Tells when an address leaves this machine, as a service address does that moves to another access server. */
#pragma once

#include <uv.h>

#include "common/base/base.h"

struct addresses;

/* gone: ip as in struct nfs_client_addr. NULL: the kernel does not tell. */
struct addresses *addresses_watch(uv_loop_t *loop, void (*gone)(void *ctx, const uint8_t ip[16]), void *ctx);
void addresses_end(struct addresses *a, void (*done)(void *ctx));
