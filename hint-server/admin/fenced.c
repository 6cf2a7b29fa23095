/* The verb "fenced", on which a cluster manager restarts a machine's guests elsewhere.
 *
 * A leader that was replaced hears no heartbeats, and takes live sessions for lapsed. So the answer is found
 * when the question arrives, and sent only after a majority has confirmed the term since. A new leader gives
 * each session its whole time anew, in sessions_load() (trap H1). */
#include "hint-server/admin/private.h"

static enum fence_state state_of(struct hint *h, const struct catalog_server *server)
{
	const struct sess *s = sess_find(h, server->session);
	uint64_t ino;

	if (!server->session)
		return FENCE_ENDED;
	if (s && sess_lapsed(h, s))
		return FENCE_LAPSED;
	/* QEMU locks its images, so a server without locks has no guest (trap H2). */
	return catalog_locked_next(h->catalog, server->session, 0, &ino) ? FENCE_HOLDS_LOCKS : FENCE_NO_LOCKS;
}

bool fenced_run(struct admin_call *call, const struct fenced_request *in, struct fenced_reply *out)
{
	struct hint *h = call->ctx;

	if (!admin_leads(call))
		return false;
	if (in->servers.n > FENCED_SERVERS_MAX)
		return admin_reject(call, STATUS_RANGE, "ask about %u servers at most", FENCED_SERVERS_MAX);
	out->fenced = true;
	for (size_t i = 0; i < in->servers.n; i++) {
		const uint64_t id = in->servers.at[i];
		struct catalog_server server;
		enum fence_state state;

		if (id > UINT32_MAX || !catalog_server(h->catalog, (server_id_t)id, &server) ||
		    server.kind != SERVER_ACCESS)
			return admin_reject(call, STATUS_NOT_FOUND, "no access server %" PRIu64 " is known",
			                    id);
		state = state_of(h, &server);
		LIST_NEW(call->arena, &out->servers, .id = server.id, .state = state);
		out->fenced &= state != FENCE_HOLDS_LOCKS;
	}
	order_await_round(h);
	return true;
}
