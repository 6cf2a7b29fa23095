/* The state of notifications is replaced as a whole, and only by whoever has seen the last one.
 *
 *   9 0       u64 version, the state */
#include "hint-server/catalog/notify.h"

#include "hint-server/catalog/records/db.h"

#define HEAD_BYTES 8

struct catalog_notify catalog_notify(struct catalog *c)
{
	const struct key k = key1('9', 0);
	const uint8_t *p;
	struct kv_span v;

	if (!db_get(c, &k, &v))
		return (struct catalog_notify){0};
	if (v.len < HEAD_BYTES) {
		db_corrupt(c);
		return (struct catalog_notify){0};
	}
	p = v.p;
	return (struct catalog_notify){get_u64le(p), {p + HEAD_BYTES, (uint32_t)(v.len - HEAD_BYTES)}};
}

enum status op_notify(struct catalog *c, const struct msg *m, struct catalog_reply *reply UNUSED)
{
	const struct msg_op_notify *op = &m->op_notify;
	const struct key k = key1('9', 0);
	uint8_t *bytes;

	if (op->state.len == 0 || op->state.len > NOTIFY_STATE_BYTES_MAX)
		return STATUS_INVALID;
	if (op->version != catalog_notify(c).version)
		return STATUS_MOVED;
	bytes = catalog_scratch(c, HEAD_BYTES + op->state.len);
	put_u64le(bytes, op->version + 1);
	memcpy(bytes + HEAD_BYTES, op->state.p, op->state.len);
	db_put(c, &k, bytes, HEAD_BYTES + op->state.len);
	return STATUS_OK;
}
