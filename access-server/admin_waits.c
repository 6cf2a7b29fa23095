/* The requests that wait here, for `distcloud why`. Requests with the same file, operation and reason form one
 * entry, which describes the oldest of them:
 *
 *   "waits"        those that concern the path: [{"op", "ino", "path", "reason", "text", "remedy", "fault",
 *                  "ms", "requests", "servers": [{"id", "kind", "state"}]}]
 *   "other_waits"  the same for other files. Without the catalog, an inode's path may be unknown
 *   "session"      whether this server has a valid one */
#include "access-server/access.h"

#include "access-server/volume/wait.h"
#include "common/config/config.h"

#define SHOWN_AFTER NSEC_SEC
#define GROUPS_MAX 16

struct groups {
	unsigned n;
	struct group {
		const struct vol_req *oldest;
		enum wait_reason reason;
		unsigned requests;
	} group[GROUPS_MAX];
};

static void add_to(struct groups *all, const struct vol_req *req, enum wait_reason reason)
{
	for (unsigned i = 0; i < all->n; i++) {
		struct group *g = &all->group[i];

		if (g->oldest->ino == req->ino && g->oldest->op == req->op && g->reason == reason) {
			g->requests++;
			return;
		}
	}
	if (all->n < GROUPS_MAX)
		all->group[all->n++] = (struct group){req, reason, 1};
}

/* A program that opens /a/b first has the kernel look up /a, and check the permissions of / and /a. */
static bool is_on_the_way(const struct vol_req *req, const char *own, const char *path)
{
	const size_t len = strcmp(own, "/") == 0 ? 0 : strlen(own);

	return (req->op == VOL_LOOKUP || req->op == VOL_GETATTR || req->op == VOL_GETXATTR) &&
	       strncmp(own, path, len) == 0 && path[len] == '/';
}

static bool concerns(struct volume *v, const struct vol_req *req, uint64_t ino, const char *path)
{
	char buffer[WAIT_PATH_BYTES];
	const char *own;

	if (req->op == VOL_SYNC || (ino && (req->ino == ino || req->new_ino == ino)))
		return true;
	own = vol_wait_path(v, req, buffer);
	return *own && (strcmp(own, path) == 0 || is_on_the_way(req, own, path));
}

static json_t *culprits_json(const struct wait_culprits *culprits, enum server_kind kind)
{
	json_t *list = json_array();

	for (unsigned i = 0; i < culprits->n; i++) {
		json_t *o = json_object();

		admin_put(o, "id", culprits->server[i].id);
		admin_put_text(o, "kind", config_kind_name(kind));
		admin_put_text(o, "state", culprits->server[i].state);
		json_array_append_new(list, o);
	}
	return list;
}

static json_t *group_json(struct volume *v, const struct group *g)
{
	struct wait_culprits culprits;
	const enum wait_reason reason = vol_wait_reason(v, g->oldest, &culprits);
	const struct wait_name *name = vol_wait_name(reason);
	char buffer[WAIT_PATH_BYTES];
	json_t *o = json_object();

	admin_put_text(o, "op", vol_op_name(g->oldest->op));
	admin_put(o, "ino", g->oldest->ino);
	json_object_set_new(o, "path", admin_path(vol_wait_path(v, g->oldest, buffer)));
	admin_put_text(o, "reason", name->key);
	admin_put_text(o, "text", name->text);
	admin_put_text(o, "remedy", name->remedy);
	admin_put_bool(o, "fault", wait_is_fault(reason));
	admin_put(o, "ms", (uint64_t)(vol_wait_time(v, g->oldest) / NSEC_MSEC));
	admin_put(o, "requests", g->requests);
	json_object_set_new(o, "servers", culprits_json(&culprits, name->kind));
	return o;
}

static json_t *groups_json(struct volume *v, const struct groups *all)
{
	json_t *list = json_array();

	for (unsigned i = 0; i < all->n; i++)
		json_array_append_new(list, group_json(v, &all->group[i]));
	return list;
}

json_t *access_run_waits(void *ctx, const json_t *args, enum status *status)
{
	struct access *a = ctx;
	const uint64_t ino = (uint64_t)json_integer_value(json_object_get(args, "ino"));
	char bytes[WAIT_PATH_BYTES];
	const char *path = admin_get_path(args, bytes, sizeof(bytes));
	struct volume *v = a->volume;
	struct groups own = {0}, others = {0};
	const struct vol_req *req = NULL;
	json_t *o;

	if (!path)
		return admin_refuse(status, STATUS_INVALID, "no path given");
	while ((req = vol_wait_next(v, req)) && vol_wait_time(v, req) >= SHOWN_AFTER)
		if (project_sees(admin_asker(args), req->ino))
			add_to(concerns(v, req, ino, path) ? &own : &others, req,
			       vol_wait_reason(v, req, NULL));
	o = json_object();
	json_object_set_new(o, "waits", groups_json(v, &own));
	json_object_set_new(o, "other_waits", groups_json(v, &others));
	admin_put_bool(o, "session", session_valid(a->server.session));
	return o;
}
