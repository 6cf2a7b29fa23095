#include "tests/sim/checks/check_deleted.h"

#include <stdio.h>

#include "core-server/store/store.h"
#include "hint-server/catalog/catalog.h"
#include "hint-server/catalog/trash.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/clients/client.h"

#define OWN_RECORD UINT64_MAX /* the server keeps one under the last of all ids */

/* An NFS server keeps a file open for five minutes after a client has opened or written it, also if the
 * client was cut off before the answer, or its claim was refused. */
static bool nfs_may_keep(const struct client *cl, unsigned file)
{
	const bool unanswered = cl->dead && cl->req.op == VOL_OPEN && cl->file == file;

	return cl->nfs && (cl->opened[file] || cl->claimed[file] || unanswered) &&
	       cl->mount == (cl->n->index << 16 | cl->n->life);
}

/* Files without a name that somebody has open: they stay. */
static unsigned open_orphans(const struct cluster *c)
{
	unsigned n = 0;

	for (unsigned f = 0; f < c->hist.files; f++) {
		bool open = false;

		for (unsigned i = 0; i < c->clients; i++)
			open |= (!c->client[i]->dead && c->client[i]->handle[f]) ||
			        nfs_may_keep(c->client[i], f);
		n += open && c->hist.file[f].gone;
	}
	return n;
}

static struct catalog *any_catalog(struct cluster *c)
{
	for (unsigned i = 0; i < c->nodes; i++) {
		if (c->node[i].kind == SERVER_HINT && c->node[i].alive)
			return hint_catalog(c->node[i].hint);
	}
	return NULL;
}

/* First block on the server that does not belong there by that map; false: none. */
static bool stray_block(const struct node *n, const struct map *m, const struct msg_r_inode *i, uint64_t *block)
{
	const uint16_t *site = INODE_SLOTS(m, i);
	struct store_block at;

	for (*block = 0; store_next_block(n->store, i->ino, *block, block, &at); ++*block) {
		server_id_t id[SLOTS];

		if (map_place(m, site, i->ino, *block, id) < 0 || slot_of_server(id, n->id) == SLOTS)
			return true;
		if (*block == BLOCK_ATTR)
			break;
	}
	return false;
}

enum stray { STRAY_NOT, STRAY_FILE, STRAY_BLOCK };

#define MAPS_MAX 16

/* Maps of one look at everything: there are few, and many files. */
static struct {
	struct map *map[MAPS_MAX];
	unsigned n;
} known;

static const struct map *map_of(struct catalog *catalog, uint64_t version)
{
	struct map *m;

	for (unsigned i = 0; i < known.n; i++)
		if (known.map[i]->version == version)
			return known.map[i];
	if (catalog_map_get(catalog, version, &m) < 0)
		return NULL;
	if (known.n == MAPS_MAX)
		map_free(known.map[--known.n]);
	known.map[known.n++] = m;
	return m;
}

static void maps_forget(void)
{
	while (known.n)
		map_free(known.map[--known.n]);
}

static enum stray by_map(struct catalog *catalog, uint64_t version, const struct msg_r_inode *i,
                         const struct node *n, uint64_t *block)
{
	const struct map *m = map_of(catalog, version);
	const struct map_server *at;
	enum stray stray = STRAY_NOT;

	if (!m)
		return STRAY_NOT;
	at = map_find_server(m, n->id);
	if (!at || (i->site0 != at->site && i->site1 != at->site && i->site2 != at->site))
		stray = STRAY_FILE;
	else if (stray_block(n, m, i, block))
		stray = STRAY_BLOCK;
	return stray;
}

/* What belongs there by the newest map only stays, too: the file is about to move there, or would if what it
 * has in other sites had anywhere to go. */
static enum stray is_stray(struct catalog *catalog, const struct msg_r_inode *i, const struct node *n,
                           uint64_t *block)
{
	enum stray stray = by_map(catalog, i->map, i, n, block);

	if (stray == STRAY_NOT || by_map(catalog, catalog_map(catalog)->version, i, n, block) == STRAY_NOT)
		return STRAY_NOT;
	return stray;
}

/* First file on the server that the catalog does not know, or has elsewhere, some of it perhaps; 0: none. */
static file_id_t left_over(const struct node *n, struct catalog *catalog, enum stray *stray, uint64_t *block)
{
	struct catalog_inode inode;
	file_id_t file = 0;

	while ((file = store_next_file(n->store, file)) != 0 && file != OWN_RECORD) {
		*stray = STRAY_FILE;
		if (!catalog_inode(catalog, file, &inode))
			return file;
		*stray = is_stray(catalog, &inode.fields, n, block);
		if (*stray != STRAY_NOT)
			return file;
	}
	return 0;
}

/* Text only where there is something left. */
static bool look(struct cluster *c, char *out, size_t size)
{
	struct catalog *catalog = any_catalog(c);
	struct catalog_stats stats;

	if (!catalog) {
		snprintf(out, size, "no voter is up");
		return false;
	}
	catalog_get_stats(catalog, &stats);
	if (stats.orphans > open_orphans(c)) {
		snprintf(out, size, "%" PRIu64 " files without a name in the catalog", stats.orphans);
		return false;
	}
	if (catalog_trash_sum(catalog, 0).entries > 0) {
		snprintf(out, size, "%" PRIu64 " entries in the trash", catalog_trash_sum(catalog, 0).entries);
		return false;
	}
	/* Where something was left the last time it most likely still is. */
	for (unsigned i = 0, last = c->left_over; i < c->nodes; i++) {
		const struct node *n = &c->node[(last + i) % c->nodes];
		enum stray stray = STRAY_NOT;
		uint64_t block = 0;
		file_id_t file =
			n->kind == SERVER_CORE && n->serving ? left_over(n, catalog, &stray, &block) : 0;

		if (file && stray == STRAY_BLOCK)
			snprintf(out, size, "block %" PRIu64 " of file %" PRIu64 " on core server %u, which"
			         " it left", block, file, n->id);
		else if (file)
			snprintf(out, size, "file %" PRIu64 " on core server %u", file, n->id);
		c->left_over = n->index;
		if (file)
			return false;
	}
	return true;
}

static bool gone(struct cluster *c, char *out, size_t size)
{
	bool all = look(c, out, size);

	maps_forget();
	return all;
}

bool deleted_gone(struct cluster *c)
{
	char text[100];

	return gone(c, text, sizeof(text));
}

void deleted_tell(struct cluster *c, char *out, size_t size)
{
	out[0] = 0;
	(void)gone(c, out, size);
}
