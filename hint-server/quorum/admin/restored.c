/* A catalog that was restored (catalog/restore.h): what is left to do, and the order that ends the restore. */
#include "common/server/admin.h"
#include "hint-server/quorum/admin/health.h"
#include "hint-server/quorum/admin/private.h"

static bool is_awaited(const struct catalog_server *s)
{
	return s->flags & CATALOG_SERVER_ABSENT;
}

static bool is_missed(const struct hint *h, const struct catalog_server *s)
{
	return is_awaited(s) && hint_server_state(h, s) != SERVER_DRAINED;
}

/* A file with three sites is recovered, and moves, only with two of them. */
bool restored_needs(struct hint *h, server_id_t id)
{
	struct catalog_server own, s = {0};
	uint64_t sites = 0;
	bool second = false;

	if (!catalog_server(h->catalog, id, &own) || !is_missed(h, &own))
		return false;
	while (catalog_server_next(h->catalog, s.id, &s)) {
		if (s.kind != SERVER_CORE || !s.site)
			continue;
		sites |= (uint64_t)1 << (s.site - 1);
		second |= s.site != own.site && is_missed(h, &s);
	}
	return second && __builtin_popcountll(sites) >= REPLICAS;
}

static json_t *restored_json(struct hint *h)
{
	const struct catalog_restored r = catalog_restored(h->catalog);
	json_t *o = json_object(), *absent = json_array();
	struct catalog_server s = {0};
	struct catalog_stats stats;

	catalog_get_stats(h->catalog, &stats);
	while (catalog_server_next(h->catalog, s.id, &s))
		if (is_awaited(&s))
			(void)json_array_append_new(absent, json_integer(s.id));
	admin_put_bool(o, "open", r.open);
	admin_put(o, "incarnation", stats.incarnation);
	admin_put(o, "server", r.server);
	admin_put(o, "at_ms", r.wall / NSEC_MSEC);
	admin_put(o, "source_ms", r.source_wall / NSEC_MSEC);
	admin_put(o, "reported", r.reported);
	(void)json_object_set_new(o, "absent", absent);
	return o;
}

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

static void judge_damaged(struct hint *h, struct cluster_status *status, unsigned files_max)
{
	struct problem p = {.code = PROBLEM_FILES_DAMAGED};

	for (uint64_t ino = 0; p.n < files_max && catalog_damaged_next(h->catalog, ino, &ino); p.n++)
		p.ino = p.ino ? p.ino : ino;
	p.more = p.n == files_max;
	if (p.n > 0)
		problem_add(status, &p);
}

void restored_judge(struct hint *h, struct cluster_status *status, unsigned files_max)
{
	const struct catalog_restored r = catalog_restored(h->catalog);
	struct catalog_server s = {0};

	if (!r.server)
		return;
	(void)json_object_set_new(status->other, "restore", restored_json(h));
	if (r.open)
		PROBLEM_ADD(status, RESTORE_OPEN, .n = r.server);
	while (catalog_server_next(h->catalog, s.id, &s))
		if (restored_needs(h, s.id))
			PROBLEM_ADD(status, RESTORE_NEEDS_DISK, .server = s.id);
		else if (is_awaited(&s) && !(s.flags & CATALOG_SERVER_DRAINED))
			PROBLEM_ADD(status, RESTORE_ABSENT, .server = s.id);
	judge_damaged(h, status, files_max);
}
