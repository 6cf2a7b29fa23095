/* Files that programs in several sites store into through mappings, in turns: they lose each other's
 * changes (access-server/volume/io/mmap_conflict.c). A virtual machine that moves or a database that fails over
 * goes from one site to the other and stays there. So only a site that comes back within a minute counts as
 * taking turns. */
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "hint-server/catalog/path.h"
#include "common/admin/status/problems.h"
#include "hint-server/quorum/leases/private.h"

#define TURN (60 * NSEC_SEC)
#define SAID_FOR (600 * NSEC_SEC) /* shown in status; servers hear of it every minute */
#define PATH_BYTES 4096
#define ENTRIES_LOOKED_AT 20000u

static struct mapped *find(struct hint *h, uint64_t ino)
{
	struct mapped *oldest = &h->leases.mapped[0];

	for (unsigned i = 0; i < MAPPED_MAX; i++) {
		struct mapped *e = &h->leases.mapped[i];

		if (e->ino == ino)
			return e;
		if (e->at < oldest->at)
			oldest = e;
	}
	*oldest = (struct mapped){.ino = ino};
	return oldest;
}

/* Keeps the end of a long path. */
static void note_path(struct hint *h, struct mapped *e)
{
	char path[PATH_BYTES];
	unsigned entries = ENTRIES_LOOKED_AT;
	size_t len, skip;

	if (catalog_path_of(h->catalog, e->ino, path, sizeof(path), &entries))
		snprintf(path, sizeof(path), "inode %" PRIu64, e->ino);
	len = strlen(path);
	skip = len - MIN(len, sizeof(e->path) - 1);
	memcpy(e->path, path + skip, len - skip + 1);
}

static void tell(struct hint *h, struct mapped *e)
{
	note_path(h, e);
	for (unsigned i = 0; i < 2; i++) {
		struct msg m = {.type = MSG_TYPE_mapped_elsewhere, .dst = e->by[i]};

		m.mapped_elsewhere.ino = e->ino;
		m.mapped_elsewhere.other = e->by[1 - i];
		m.mapped_elsewhere.path = (struct span){(const uint8_t *)e->path, (uint32_t)strlen(e->path)};
		relay_send(h, &m);
	}
}

void mmap_conflict_arrived(struct hint *h, const struct msg *m)
{
	struct mapped *e = find(h, m->mapped.ino);
	nsec_t now = hint_now(h);
	bool back = e->by[1] == m->src && now < e->before + TURN;

	if (e->by[0] != m->src) {
		e->by[1] = e->by[0];
		e->by[0] = m->src;
		e->before = e->at;
	}
	e->at = now;
	if (!back || (e->said && now < e->said + TURN))
		return;
	e->said = now;
	tell(h, e);
}

static const char *site_of(struct hint *h, server_id_t server)
{
	struct catalog_server s;

	return catalog_server(h->catalog, server, &s) ? hint_site_name(h, s.site) : "?";
}

void mmap_conflict_warn(struct hint *h, struct cluster_status *status)
{
	for (unsigned i = 0; i < MAPPED_MAX; i++) {
		const struct mapped *e = &h->leases.mapped[i];

		if (e->said && hint_now(h) < e->said + SAID_FOR)
			PROBLEM_ADD(status, MAPPINGS_CONFLICT, .site = site_of(h, e->by[0]),
			            .other = site_of(h, e->by[1]), .name = e->path);
	}
}
