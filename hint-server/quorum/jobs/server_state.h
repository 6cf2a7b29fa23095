/* The state of a server, by the catalog, its session and the progress of moves. */
#pragma once

#include "common/admin/status/status.h"
#include "hint-server/quorum/state.h"

static inline enum server_state hint_server_state(const struct hint *h, const struct catalog_server *s)
{
	const struct sess *sess = sessions_of_server(h, s->id);
	bool up = sess && !sess_lapsed(h, sess);

	if (s->flags & CATALOG_SERVER_REBUILT || (s->flags & CATALOG_SERVER_DRAINED && moves_done(h)))
		return SERVER_DRAINED;
	if (s->flags & CATALOG_SERVER_DRAINED && up)
		return SERVER_DRAINING;
	if (s->flags & CATALOG_SERVER_REFUSED)
		return SERVER_BLANK;
	if (!s->session || (h->leader->elected && !sess))
		return SERVER_ENDED;
	return up ? SERVER_UP : SERVER_LAPSED;
}
