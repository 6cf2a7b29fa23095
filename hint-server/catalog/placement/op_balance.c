/* Whether files may be moved only to spread them over all core servers of the newest map: some time after
 * that map was made, which the leader judges (quorum/jobs/moves.c), or when the operator orders it. With every
 * new map the waiting begins again. */
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/records/db.h"

enum catalog_balance catalog_balance(const struct catalog *c)
{
	if (c->meta.balance_off)
		return CATALOG_BALANCE_OFF;
	return c->meta.balance == c->meta.map ? CATALOG_BALANCE_ON : CATALOG_BALANCE_WAITS;
}

void balance_at_once(struct catalog *c, uint64_t map)
{
	c->meta.balance = map;
}

enum status op_balance(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct msg_op_balance *op = &m->op_balance;
	const enum catalog_balance now = catalog_balance(c);

	(void)reply;
	if (op->what > BALANCE_DUE)
		return STATUS_INVALID;
	if (now == (op->what == BALANCE_STOP ? CATALOG_BALANCE_OFF : CATALOG_BALANCE_ON) ||
	    (now == CATALOG_BALANCE_OFF && op->what == BALANCE_DUE))
		return STATUS_EXISTS;
	if (op->what != BALANCE_STOP && op->map != c->meta.map)
		return STATUS_MOVED;
	c->meta.balance_off = op->what == BALANCE_STOP;
	c->meta.balance = op->what == BALANCE_STOP ? 0 : op->map;
	meta_changed(c);
	return STATUS_OK;
}
