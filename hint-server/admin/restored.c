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

json_t *restored_run(void *ctx, const json_t *args, enum status *status)
{
	struct hint *h = ctx;
	const struct catalog_restored r = catalog_restored(h->catalog);
	uint8_t bytes[HINT_LIST_BYTES_MAX];
	struct hint_list hints;
	json_t *o;

	if (!h->leader->elected || !h->leader->ready)
		return admin_refuse(status, STATUS_NOT_LEADER, "this hint server does not lead");
	if (!r.server)
		return admin_refuse(status, STATUS_NOT_FOUND, "the catalog has never been restored");
	o = restored_json(h);
	admin_put(o, "timeline", r.timeline);
	admin_put(o, "index", r.index);
	catalog_hints(h->catalog, &hints);
	admin_put_hex(o, "hints", bytes, hint_list_encode(&hints, bytes));
	if (json_is_true(json_object_get(args, "finish")))
		admin_put_bool(o, "changed", hint_end_restore(h) == STATUS_OK);
	return o;
}
