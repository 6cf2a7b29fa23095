/* Planted bugs of the rules on senders. The scenario p9-impostor must find each. */
#pragma once

#include "tests/planted/planted.h"

enum wire_bug {
	WIRE_BUGS = PLANTED_WIRE,
	WIRE_BUG_ANY_SOURCE, /* P9: any neighbour may name another server as the source */
	WIRE_BUG_ANY_KIND,   /* P9: any kind of server may send any message */
};
