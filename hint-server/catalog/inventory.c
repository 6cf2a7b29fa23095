#include "hint-server/catalog/inventory.h"

#include "hint-server/catalog/leases/leases.h"
#include "hint-server/catalog/leases/locks.h"
#include "hint-server/catalog/records/db.h"

#include <sys/stat.h>

/* --- the walk --- */

/* Makes the entry the present one, and enters it if it is a directory. */
static enum tree_step visit(struct tree_walk *w, const struct entry *e, struct span name)
{
	struct tree_level *at = &w->level[w->depth - 1];
	const uint32_t len = at->path_len + 1 + name.len;

	at->cookie = e->cookie;
	if (len >= TREE_PATH_BYTES)
		return TREE_TOO_LONG;
	w->path[at->path_len] = '/';
	memcpy(w->path + at->path_len + 1, name.p, name.len);
	w->path[len] = '\0';
	if (e->type == S_IFDIR >> 12)
		w->level[w->depth++] = (struct tree_level){.dir = e->ino, .path_len = len};
	return e->type == S_IFREG >> 12 ? TREE_FILE : TREE_OTHER;
}

void tree_begin(struct catalog *c, struct tree_walk *w, uint64_t dir, const char *path, const uint64_t *cookie,
                unsigned n)
{
	const size_t len = strlen(path);

	CHECK(len < TREE_PATH_BYTES);
	memcpy(w->path, path, len + 1);
	w->level[0] = (struct tree_level){.dir = dir, .path_len = (uint32_t)len};
	w->depth = 1;
	for (unsigned k = 0; k < n && w->depth == k + 1; k++) {
		struct span name;
		struct entry e;

		w->level[k].cookie = cookie[k];
		if (k + 1 < n && entry_next(c, w->level[k].dir, cookie[k] - 1, &e, &name) &&
		    e.cookie == cookie[k])
			(void)visit(w, &e, name);
	}
}

enum tree_step tree_next(struct catalog *c, struct tree_walk *w, uint64_t *ino, const char **name)
{
	const struct tree_level *at = &w->level[w->depth - 1];
	struct span found;
	struct entry e;

	if (!entry_next(c, at->dir, at->cookie, &e, &found)) {
		w->depth--;
		return TREE_OTHER;
	}
	*ino = e.ino;
	*name = w->path + at->path_len + 1;
	return visit(w, &e, found);
}

bool catalog_nameless_next(struct catalog *c, uint64_t after, uint64_t *ino)
{
	bool found = false;
	uint64_t next;

	for (const char *index = "Iop"; *index; index++)
		if (db_next(c, *index, after, &next) && (!found || next < *ino)) {
			*ino = next;
			found = true;
		}
	return found;
}

/* --- one file --- */

struct own_snapshots {
	uint64_t ino[PINS_MAX];
	unsigned n;
};

static bool take_user(void *ctx, struct kv_span key, struct kv_span value)
{
	struct own_snapshots *own = ctx;

	if (key.len == 17 && value.len == 1 && *(const uint8_t *)value.p)
		own->ino[own->n++] = get_u64be((const uint8_t *)key.p + 9);
	return own->n < PINS_MAX;
}

/* As snapshots_count(), which would seek each clone of a template. */
static unsigned named_snapshots(struct catalog *c, uint64_t origin)
{
	const struct key first = key1('U', origin);
	struct own_snapshots own;
	unsigned named = 0;
	struct inode i;

	own.n = 0;
	db_walk(c, &first, first.len, take_user, &own);
	for (unsigned k = 0; k < own.n; k++)
		named += inode_load(c, own.ino[k], &i) && i.nlink > 0;
	return named;
}

bool catalog_history(struct catalog *c, uint64_t ino, struct catalog_history *out)
{
	struct inode i;
	struct base b;

	if (!inode_load(c, ino, &i))
		return false;
	*out = (struct catalog_history){.wrote_by = i.wrote_by, .kept = i.pinning & PIN_KEPT};
	if (i.sharing & SHARING_CLONE && base_load(c, &i, &b, NULL))
		out->origin = b.layer[0].origin;
	if (i.sharing & SHARING_STAMPED)
		out->snapshots = named_snapshots(c, ino);
	return true;
}

uint64_t catalog_snapshot_origin(struct catalog *c, uint64_t ino)
{
	struct inode i;
	struct base b;

	if (!inode_load(c, ino, &i) || !(i.sharing & SHARING_SNAPSHOT) || !base_load(c, &i, &b, NULL))
		return 0;
	return b.layer[0].origin;
}

bool catalog_left_locks(struct catalog *c, uint64_t ino, session_id_t ended)
{
	struct lock_table t;
	bool has;

	left_by_sessions(c, ino, &t);
	has = lock_table_has_session(&t, ended);
	lock_table_fini(&t);
	return has;
}
