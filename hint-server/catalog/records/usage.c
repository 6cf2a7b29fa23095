/* What a project uses, and how many files it may still make. op_usage.c has the records and the rules. */
#include "hint-server/catalog/records/db.h"

#include <sys/stat.h>

#define IDS_OF_ROOM 64
#define IDS_LEAST 8

void catalog_usage(struct catalog *c, project_t number, struct project_usage *out)
{
	const struct key k = key1('X', number);
	struct kv_span v;

	*out = (struct project_usage){0};
	if (!db_get(c, &k, &v))
		return;
	struct cursor cur = {v.p, v.len, false};

	out->pages = cursor_u64(&cur);
	out->files = cursor_u64(&cur);
	for (unsigned i = 0; i < SITES_MAX && cur.left > 0; i++)
		out->in_site[i] = cursor_u64(&cur);
	if (!cursor_done(&cur))
		db_corrupt(c);
}

static void usage_store(struct catalog *c, project_t number, const struct project_usage *u)
{
	const struct key k = key1('X', number);
	uint8_t bytes[sizeof(*u)];
	size_t len = 16;

	put_u64le(bytes, u->pages);
	put_u64le(bytes + 8, u->files);
	for (size_t i = 0; i < SITES_MAX; i++) {
		put_u64le(bytes + 16 + 8 * i, u->in_site[i]);
		len = u->in_site[i] ? 24 + 8 * i : len;
	}
	if (u->files > 0)
		db_put(c, &k, bytes, len);
	else
		db_del(c, &k);
}

void usage_add(struct project_usage *u, const struct inode *i, int sign)
{
	const uint64_t one = (uint64_t)(int64_t)sign;

	if (file_is_project(i->ino))
		return;
	u->files += one;
	u->pages += one * (i->pages + i->retained);
	for (unsigned k = 0; k < SLOTS && inode_is(i, S_IFREG); k++)
		if (slots_first_in_site(INODE_SITES(i), k) && INODE_SITES(i)[k] - 1u < SITES_MAX)
			u->in_site[INODE_SITES(i)[k] - 1] += one;
}

void usage_set_uncounted(struct catalog *c, uint64_t ino, bool uncounted)
{
	const struct key k = key2('Y', 0, ino);

	if (uncounted)
		db_mark(c, &k);
	else
		db_del(c, &k);
}

void usage_follow(struct catalog *c, uint64_t ino, const struct inode *next)
{
	struct project_usage u;
	struct inode before;
	const bool existed = inode_load(c, ino, &before);
	const unsigned was = existed ? before.flags & (INO_UNCLEAN | INO_RECOVER) : 0;
	const unsigned is = next ? next->flags & (INO_UNCLEAN | INO_RECOVER) : 0;
	const bool held = next && next->holder;

	/* `before` may show the end of a session that is not stored yet. A holder that reclaims the file may
	 * have used its old loan, too. */
	if (is & INO_UNCLEAN || is != was || (existed && before.holder && !held))
		usage_set_uncounted(c, ino, is || (was & INO_UNCLEAN && held));
	if (existed && next && before.pages + before.retained == next->pages + next->retained &&
	    before.site0 == next->site0 && before.site1 == next->site1 && before.site2 == next->site2)
		return;
	catalog_usage(c, file_project(ino), &u);
	if (existed)
		usage_add(&u, &before, -1);
	if (next)
		usage_add(&u, next, 1);
	usage_store(c, file_project(ino), &u);
}

uint64_t catalog_outside(struct catalog *c, project_t number)
{
	const uint64_t allowed = map_project_sites(c->map, number);
	struct project_usage u;
	uint64_t n = 0;

	catalog_usage(c, number, &u);
	for (unsigned i = 0; i < SITES_MAX; i++)
		n += allowed >> i & 1 ? 0 : u.in_site[i];
	return n;
}

/* How many more inodes the project may get; UINT64_MAX: any number. */
static uint64_t files_room(struct catalog *c, project_t number, unsigned beyond)
{
	struct catalog_project p;
	struct project_usage u;
	uint64_t taken;

	if (!number)
		return UINT64_MAX;
	if (!catalog_project(c, number, &p) || p.removing)
		return 0;
	if (!p.files_max)
		return UINT64_MAX;
	catalog_usage(c, number, &u);
	taken = u.files + ids_of_project(c, number);
	return p.files_max - MIN(p.files_max, taken - MIN(taken, (uint64_t)beyond));
}

bool quota_takes_files(struct catalog *c, project_t number, unsigned n, unsigned beyond)
{
	return files_room(c, number, beyond) >= n && (!number || project_takes(meta_last_file(&c->meta) + n));
}

bool quota_takes_file(struct catalog *c, project_t number)
{
	return quota_takes_files(c, number, 1, 0);
}

uint64_t quota_ids(struct catalog *c, project_t number, uint64_t want)
{
	const uint64_t n = MIN(want, files_room(c, number, 0) / IDS_OF_ROOM);

	return n < IDS_LEAST || (number && !project_takes(meta_last_file(&c->meta) + n + 1)) ? 0 : n;
}
