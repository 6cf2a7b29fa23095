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

bool auto_rebuild_run_pause(struct admin_call *call, const struct pause_request *in, struct pause_reply *out)
{
	enum status s;

	if (!in->has.seconds || in->seconds > REBUILD_PAUSE_MAX_S)
		return admin_reject(call, STATUS_INVALID, "a pause lasts whole seconds, and 30 days at most");
	s = hint_pause_rebuilds(call->ctx, (uint32_t)in->seconds);
	*out = (struct pause_reply){.changed = s == STATUS_OK, .paused_s = in->seconds};
	return s != STATUS_NOT_LEADER || reject_not_leader(call);
}
