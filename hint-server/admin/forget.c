/* distcloud server forget: removes a server from the catalog, and pardons processes refused under its id. */
#include "hint-server/admin/private.h"

static bool refuses_some(struct hint *h, server_id_t server)
{
	struct catalog_refused r = {0};

	while (catalog_refused_next(h->catalog, &r))
		if (r.server == server)
			return true;
	return false;
}

/* Processes that were refused, since they came with the id of a live server, may try again. */
static void pardon(struct hint *h, server_id_t server)
{
	struct msg op = {.type = MSG_TYPE_op_identity};

	duplicates_forget(h, server);
	op.op_identity.slot = 0xffff;
	op.op_identity.server = server;
	op.op_identity.what = IDENTITY_PARDON;
	order_propose(h, &op);
}

/* If the session has lapsed it is ended first: that entry comes before this one. */
enum status hint_forget(struct hint *h, server_id_t server, bool *pardoned)
{
	struct msg op = {.type = MSG_TYPE_op_forget};
	struct catalog_server known;
	const struct sess *s;
	enum status status;

	if (!h->leader->elected || !h->leader->ready)
		return STATUS_NOT_LEADER;
	*pardoned = refuses_some(h, server);
	if (*pardoned)
		pardon(h, server);
	status = catalog_can_forget(h->catalog, server);
	if (status != STATUS_OK && status != STATUS_BUSY)
		return status;
	if (catalog_server(h->catalog, server, &known) && known.kind == SERVER_CORE &&
	    hint_server_state(h, &known) != SERVER_DRAINED)
		return STATUS_NOT_EMPTY;
	s = sessions_of_server(h, server);
	if (s && !sess_lapsed(h, s))
		return STATUS_BUSY;
	if (s)
		sess_end(h, sess_find(h, s->id));
	if (!*pardoned)
		pardon(h, server);
	op.op_forget.slot = 0xffff;
	op.op_forget.server = server;
	order_propose(h, &op);
	return STATUS_OK;
}
