/* Names whose changes were answered here, and then lost with the session. A change of such a name that was
 * waiting by then builds on the lost one: after `mv a backup`, `mv new a` would replace the only copy. So it
 * fails. Later ones see the names as they are. */
#include "access-server/volume/names/deleg.h"
#include "common/base/hash.h"

static uint64_t key_of(uint64_t dir, struct span name)
{
	return hash64_seeded(name.p, name.len, dir);
}

static void add(struct undone *u, uint64_t dir, struct span name)
{
	if (name.len == 0)
		return;
	if (u->n == u->room) {
		u->room = MAX(2 * u->room, (size_t)1);
		u->key = mem_resize(u->key, u->room, sizeof(*u->key));
	}
	u->key[u->n++] = key_of(dir, name);
}

void undone_note(struct volume *v, const struct new_file *change)
{
	struct undone *u = &deleg_of(v)->undone;

	if (!new_file_made(change) && (change->what == FILE_SET || change->what == FILE_HOMED))
		return;
	if (u->at != v->now)
		u->n = 0;
	u->at = v->now;
	add(u, change->dir, change->name);
	add(u, change->to_dir, change->to_name);
}

static bool has(const struct undone *u, uint64_t dir, struct span name)
{
	const uint64_t key = key_of(dir, name);

	for (size_t i = 0; name.len > 0 && i < u->n; i++)
		if (u->key[i] == key)
			return true;
	return false;
}

bool deleg_builds_on_lost(struct volume *v, struct vol_req *req)
{
	const struct undone *u = &deleg_of(v)->undone;
	const struct req_state *s = rs(req);

	if (!vol_op_has(req->op, TRAIT_CHANGES_NAME) || !s->older || s->since >= u->at || s->step)
		return false;
	return has(u, req->ino, req->name) || (req->op == VOL_RENAME && has(u, req->new_ino, req->new_name));
}
