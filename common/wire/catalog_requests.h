/* The kinds of requests to the catalog, as msg.h lists them.
 *
 * The enum has the numbers of enum msg_type. A switch over it without a default names every request, or does
 * not compile (-Wswitch-enum): no new request is forgotten there. */
#pragma once

#include "common/wire/msg.h"

#define NONE(name, number, fields, ...)

/* What a server may send to the catalog's leader. */
enum server_request {
#define M(name, number, fields, ...) REQUEST_##name = (number),
	MSG_QUERIES(M)
	MSG_CHANGES(M, NONE)
#undef M
};

#undef NONE

bool msg_is_query(unsigned type);
bool msg_is_change(unsigned type);
bool msg_from_server(unsigned type); /* a query, or a change that servers request */
