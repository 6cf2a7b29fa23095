/* Paths of files whose access server has no name cached, from this server's copy of the catalog. The search is
 * bounded in length and frequency, and its result is remembered, also if it found nothing. */
#include "hint-server/monitor/state.h"

#include <sys/stat.h>

#include "hint-server/catalog/path.h"

#define SEARCH_EVERY_MS 200
#define SEARCHES_AT_ONCE 4
#define ENTRIES_LOOKED_AT 1000u
#define KNOWN_MS 60000

static void search(struct monitor *m, struct known_path *k, uint64_t ino)
{
	const int64_t turn = MAX(m->paths.searched, m->now - SEARCHES_AT_ONCE * SEARCH_EVERY_MS);
	unsigned entries = ENTRIES_LOOKED_AT;
	struct hint_status status;
	char path[4096];

	hint_get_status(m->hint, &status);
	if (turn + SEARCH_EVERY_MS > m->now || status.failed || status.applied == 0)
		return;
	m->paths.searched = turn + SEARCH_EVERY_MS;
	*k = (struct known_path){.ino = ino, .at = m->now};
	if (catalog_path_of(hint_catalog(m->hint), ino, path, sizeof(path), &entries) == 0)
		report_path(k->path, path, ino);
}

bool paths_is_directory(const struct monitor *m, uint64_t ino)
{
	struct catalog_inode inode;
	struct hint_status status;

	hint_get_status(m->hint, &status);
	if (ino == FILE_ROOT)
		return true;
	return !status.failed && status.applied > 0 && catalog_inode(hint_catalog(m->hint), ino, &inode) &&
	       S_ISDIR(inode.fields.mode);
}

void paths_complete(struct monitor *m, uint64_t ino, char path[REPORT_PATH_BYTES])
{
	struct known_path *k = &m->paths.known[ino % PATHS_KNOWN];

	if (strncmp(path, "inode ", 6) != 0)
		return;
	if (k->ino != ino || m->now - k->at > KNOWN_MS)
		search(m, k, ino);
	if (k->ino == ino && k->path[0])
		memcpy(path, k->path, sizeof(k->path));
}
