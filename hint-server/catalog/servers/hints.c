/* The hint servers, as of the last change of members that was applied. So a snapshot carries them.
 *
 *   V 0        the list (common/topology/hint_list.h)
 *   V server   no value: it was removed. Its id is never given again, since its directory may still exist */
#include "common/topology/hint_list.h"
#include "hint-server/catalog/records/db.h"
#include "hint-server/catalog/servers/servers.h"

void catalog_hints(struct catalog *c, struct hint_list *out)
{
	const struct key k = key1('V', 0);
	struct kv_span v;

	*out = (struct hint_list){0};
	if (!db_get(c, &k, &v) || hint_list_decode((struct span){v.p, (uint32_t)v.len}, out) == 0)
		return;
	*out = (struct hint_list){0};
	db_corrupt(c);
}

bool catalog_hint_removed(struct catalog *c, server_id_t server)
{
	const struct key k = key1('V', server);
	struct kv_span v;

	return server && db_get(c, &k, &v);
}

void hints_store(struct catalog *c, const struct hint_list *list)
{
	const struct key k = key1('V', 0);
	uint8_t bytes[HINT_LIST_BYTES_MAX];
	struct hint_list before;

	CHECK(c->batch && list->version > c->meta.applied);
	catalog_hints(c, &before);
	FOR_EACH_HINT(&before, e) {
		const struct key removed = key1('V', e->id);
		const struct msg revoke = {
			.type = MSG_TYPE_op_cert,
			.op_cert = {.server = e->id, .what = CERT_REVOKE, .kind = SERVER_HINT},
		};

		if (hint_list_find(list, e->id))
			continue;
		db_mark(c, &removed);
		(void)op_cert(c, &revoke, NULL); /* does nothing without a CA */
	}
	db_put(c, &k, bytes, hint_list_encode(list, bytes));
}

bool hints_sound(struct catalog *c)
{
	struct hint_list list;

	catalog_hints(c, &list);
	FOR_EACH_HINT(&list, e)
		if (catalog_hint_removed(c, e->id))
			return false;
	return list.version <= c->meta.applied && c->rc == 0;
}
