/* A host as people write it: a name or an IP address, without a port. */
#pragma once

#include "common/topology/map.h"

/* The spelling by which hosts are compared: an IPv6 address in its shortest form, without brackets. Other
 * text is copied. */
void config_plain_host(const char *text, char out[ADDR_TEXT_MAX]);
/* Whether it is an IPv6 address that means something only together with an interface. */
bool config_is_link_local(const char *host);
