/* The operator's orders that make files move: drains and rebalancing. jobs/moves.c carries them out. */
#include "hint-server/admin/private.h"

static void propose(struct hint *h, server_id_t server, enum drain_word word)
{
	struct msg op = {.type = MSG_TYPE_op_drain};

	op.op_drain.slot = 0xffff;
	op.op_drain.server = server;
	op.op_drain.drain = word != DRAIN_UNDO;
	op.op_drain.confirmed = word == DRAIN_CONFIRMED;
	order_propose(h, &op);
}

enum status hint_drain(struct hint *h, server_id_t server, enum drain_word word)
{
	enum status s;

	if (!h->leader->elected || !h->leader->ready)
		return STATUS_NOT_LEADER;
	s = catalog_can_drain(h->catalog, server, word);
	if (s == STATUS_OK)
		propose(h, server, word);
	return s;
}

enum status hint_drain_site(struct hint *h, uint16_t site, enum drain_word word)
{
	struct catalog_server server = {0};
	enum status s;

	if (!h->leader->elected || !h->leader->ready)
		return STATUS_NOT_LEADER;
	s = catalog_can_drain_site(h->catalog, site, word);
	while (s == STATUS_OK && catalog_server_next(h->catalog, server.id, &server))
		if (server.kind == SERVER_CORE && server.site == site &&
		    catalog_drain_changes(server.flags, word))
			propose(h, server.id, word);
	return s;
}

enum status hint_rebalance(struct hint *h, bool start)
{
	struct msg op = {.type = MSG_TYPE_op_balance};
	enum catalog_balance now;

	if (!h->leader->elected || !h->leader->ready)
		return STATUS_NOT_LEADER;
	now = catalog_balance(h->catalog);
	if (now == (start ? CATALOG_BALANCE_ON : CATALOG_BALANCE_OFF))
		return STATUS_EXISTS;
	op.op_balance.slot = 0xffff;
	op.op_balance.map = catalog_map(h->catalog)->version;
	op.op_balance.what = start ? BALANCE_START : BALANCE_STOP;
	order_propose(h, &op);
	return STATUS_OK;
}
