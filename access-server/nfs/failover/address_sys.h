/* An IPv4 address that this machine has for as long as the program renews it, and how others hear of it. All
 * addresses are as on the wire. */
#pragma once

#include "common/base/base.h"

/* For `seconds` from now, on the device that is in the same network; its index is returned. -ENODEV: none is.
 * -EPERM ... If the program dies the kernel takes the address away by itself. */
MUST_CHECK int address_renew(uint32_t ip, unsigned bits, unsigned seconds);
void address_remove(uint32_t ip, unsigned bits);
/* Machines of the network send what is for `ip` to the device from now on. */
void address_announce(uint32_t ip, int device);
/* A client whose connection went to the last holder of the address finds out now, and connects again. Otherwise
 * it would wait for an answer that nobody sends. */
void address_tickle(uint32_t ip, uint16_t port, uint32_t client, uint16_t client_port);
