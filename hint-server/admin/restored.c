/* The order that ends the restore of a catalog (catalog/restore.h). */
#include "common/server/admin.h"
#include "hint-server/admin/private.h"

enum status hint_end_restore(struct hint *h)
{
	const struct msg op = {.type = MSG_TYPE_op_restored, .op_restored.slot = 0xffff};

	if (!h->leader->elected || !h->leader->ready)
		return STATUS_NOT_LEADER;
	if (!catalog_restored(h->catalog).open)
		return STATUS_EXISTS;
	order_propose(h, &op);
	return STATUS_OK;
}

bool restored_run(struct admin_call *call, const struct restored_request *in, struct restored_reply *out)
{
	struct hint *h = call->ctx;
	const struct catalog_restored r = catalog_restored(h->catalog);
	uint8_t *bytes = arena_alloc(call->arena, HINT_LIST_BYTES_MAX);
	struct hint_list hints;

	if (!h->leader->elected || !h->leader->ready)
		return reject_not_leader(call);
	if (!r.server)
		return admin_reject(call, STATUS_NOT_FOUND, "the catalog has never been restored");
	out->state = restored_describe(h, call->arena);
	out->timeline = r.timeline;
	out->index = r.index;
	catalog_hints(h->catalog, &hints);
	out->hints = (struct span){bytes, (uint32_t)hint_list_encode(&hints, bytes)};
	if (in->finish)
		FIELD_SET(out, changed, hint_end_restore(h) == STATUS_OK);
	return true;
}
