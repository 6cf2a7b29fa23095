/* The cluster's level (common/wire/level.h). It is stored as the catalog's format version, so a program that
 * does not know the level refuses the directory. */
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/records/omissions.h"
#include "hint-server/catalog/servers/servers.h"

bool catalog_is_unused(const struct catalog *c)
{
	return c->meta.incarnation == 1 && c->meta.next_session == 1;
}

/* The entry has the form of the level that it asks for: a voter that does not know that level cannot read
 * it, and stops. */
enum status op_level(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const unsigned before = catalog_level(c);

	(void)reply;
	if (m->op_level.level != m->level)
		return STATUS_INVALID;
	if (m->op_level.level <= before)
		return STATUS_EXISTS;
	meta_set_level(c, m->op_level.level);
	meta_changed(c);
	(void)timeline_begin(c, m->op_level.timeline);
	if (before < LEVEL_QUORUMS && catalog_is_unused(c))
		policy_begin(c);
	if (before < LEVEL_OMISSIONS && catalog_level(c) >= LEVEL_OMISSIONS)
		omissions_begin(c);
	return STATUS_OK;
}
