/* The last snapshot of a disk that is gone. Nobody may have noticed its loss yet, so no schedule of the cluster
 * deletes it. */
#include "cli/snapshots/schedule.h"

/* By the directory alone, since stat() would ask the file's writer. A small file that was replaced under its
 * name is a configuration that was edited. */
static bool is_lost(const struct names *names, const struct member *m)
{
	for (unsigned i = 0; i < names->n; i++)
		if (names->entry[i]->d_ino == m->facts.point.origin ||
		    (m->facts.size < DISK_BYTES_MIN && strcmp(names->entry[i]->d_name, m->name) == 0))
			return false;
	return true;
}

/* In doubt it has none. Two machines never delete both of two, since only the later one counts. */
static bool has_later(const struct place *p, const struct member *of)
{
	struct place whole = *p;
	struct taken *all;
	bool has = false;
	unsigned n;

	whole.file = NULL;
	(void)taken_all(&whole, &all, &n);
	for (struct taken *t = all; t < all + n; t++) {
		for (const struct member *m = t->file; m < t->file + t->n; m++)
			has |= m->facts.point.origin == of->facts.point.origin &&
			       m->facts.point.epoch > of->facts.point.epoch && !m->facts.damaged;
		taken_free(t);
	}
	mem_free(all);
	return has;
}

bool spare_last_snapshots(const struct place *p, struct taken *t)
{
	const unsigned before = t->n;
	struct names names;

	if (names_read(p->fd, &names) < 0)
		names.n = 0; /* then all seem lost */
	t->n = 0;
	for (const struct member *m = t->file; m < t->file + before; m++) {
		if (!is_lost(&names, m) || has_later(p, m)) {
			t->file[t->n++] = *m;
			continue;
		}
		fail("%s is the last snapshot of %s", t->name, shown(p->dir, m->name));
		mem_free(m->name);
		t->more = true;
	}
	names_free(&names);
	return t->n < before;
}
