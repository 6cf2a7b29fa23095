/* The operator's pause of automatic rebuilds (quorum/jobs/auto_rebuild.c). */
#include "common/server/admin.h"
#include "hint-server/admin/private.h"
#include "hint-server/catalog/rebuild.h"

enum status hint_pause_rebuilds(struct hint *h, uint32_t seconds)
{
	struct msg op;

	if (!h->leader->elected || !h->leader->ready)
		return STATUS_NOT_LEADER;
	if (!seconds && !catalog_rebuild_pause_ms(h->catalog))
		return STATUS_EXISTS;
	op = auto_rebuild_prepare_pause(h, seconds);
	order_propose(h, &op);
	return STATUS_OK;
}

json_t *auto_rebuild_run_pause(void *ctx, const json_t *args, enum status *status)
{
	const json_t *given = json_object_get(args, "seconds");
	const uint64_t seconds = (uint64_t)json_integer_value(given);
	enum status s;

	if (!json_is_integer(given) || seconds > REBUILD_PAUSE_MAX_S)
		return admin_refuse(status, STATUS_INVALID, "a pause lasts whole seconds, and 30 days at most");
	s = hint_pause_rebuilds(ctx, (uint32_t)seconds);
	if (s == STATUS_NOT_LEADER)
		return admin_refuse(status, s, "this hint server does not lead");
	return json_pack("{s:b, s:I}", "changed", s == STATUS_OK, "paused_s", (json_int_t)seconds);
}
