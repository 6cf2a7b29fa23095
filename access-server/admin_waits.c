/* The requests that wait here, for `distcloud why`. */
#include "access-server/admin.h"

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

static void describe(struct arena *a, struct volume *v, const struct groups *all, struct wait_entry_list *out)
{
	for (const struct group *g = all->group; g < all->group + all->n; g++) {
		struct wait_culprits culprits;
		const enum wait_reason reason = vol_wait_reason(v, g->oldest, &culprits);
		const struct wait_name *name = vol_wait_name(reason);
		char buffer[WAIT_PATH_BYTES];
		struct wait_entry *entry =
			LIST_NEW(a, out, .op = vol_op_name(g->oldest->op), .ino = g->oldest->ino,
			         .path = arena_text(a, vol_wait_path(v, g->oldest, buffer)),
			         .reason = name->key, .text = name->text, .remedy = name->remedy,
			         .fault = wait_is_fault(reason), .requests = g->requests,
			         .ms = (uint64_t)(vol_wait_time(v, g->oldest) / NSEC_MSEC));

		for (unsigned i = 0; i < culprits.n; i++)
			LIST_NEW(a, &entry->servers, .id = culprits.server[i].id,
			         .kind = config_kind_name(name->kind), .state = culprits.server[i].state);
	}
}

bool access_run_waits(struct admin_call *call, const struct file_request *in, struct waits_reply *out)
{
	struct access *a = call->ctx;
	struct volume *v = a->volume;
	struct groups own = {0}, others = {0};
	const struct vol_req *req = NULL;

	if (!in->has.path)
		return admin_reject(call, STATUS_INVALID, "no path given");
	while ((req = vol_wait_next(v, req)) && vol_wait_time(v, req) >= SHOWN_AFTER)
		if (project_sees(call->asker, req->ino))
			add_to(concerns(v, req, in->ino, in->path) ? &own : &others, req,
			       vol_wait_reason(v, req, NULL));
	describe(call->arena, v, &own, &out->waits);
	describe(call->arena, v, &others, &out->other_waits);
	out->session = session_valid(a->server.session);
	return true;
}
