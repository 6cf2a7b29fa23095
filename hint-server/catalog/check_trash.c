/* The part of check.c for the records of deleted inodes. */
#include "hint-server/catalog/records/gates.h"
#include "hint-server/catalog/records/omissions.h"

#include <sys/stat.h>

static uint64_t count(struct catalog *c, char letter)
{
	struct key k = {.bytes = {(uint8_t)letter}, .len = 1};
	struct kv_span v;
	uint64_t n = 0;

	for (; db_seek(c, &k, 1, &v); k.bytes[k.len++] = 0)
		n++;
	return n;
}

static bool has(struct catalog *c, struct key k)
{
	struct kv_span v;

	return db_get(c, &k, &v);
}

/* Nothing of a project that is being removed can be restored, so its directories need not stay. */
static bool has_directory(struct catalog *c, const struct catalog_deleted *d)
{
	struct inode dir;

	return !catalog_project_lives(c, file_project(d->ino)) ||
	       (inode_load(c, d->dir, &dir) && inode_is(&dir, S_IFDIR) &&
	        (dir.nlink > 0 || inode_deleted(c, &dir)));
}

static const char *fault_of(struct catalog *c, const struct inode *i, const struct catalog_deleted *d)
{
	const struct trash_place place = {file_project(d->ino), d->queue, d->kept_at, d->ino};
	const enum trash_queue queue = d->kept ? trash_queue_for(c, i) : TRASH_QUEUE_NONE;

	if (i->nlink > 0 || i->pinning & PIN_KEPT)
		return "it has a name, or its pages are freed";
	if (name_check(deleted_name(d)) != STATUS_OK || !gates_noted(c, d))
		return "its name";
	if (!has_directory(c, d) || file_project(d->dir) != file_project(d->ino))
		return "its directory";
	if (d->queue != queue || (queue != TRASH_QUEUE_NONE && !has(c, trash_queue_key(&place))))
		return "its queue";
	if (d->pages != (d->kept ? i->pages + i->retained : 0))
		return "its pages";
	if (d->index > d->since || d->since > c->meta.applied || d->kept_at > catalog_trash_clock(c))
		return "its times";
	return NULL;
}

static bool sum_is(struct catalog *c, const struct catalog_trash *sum)
{
	const struct catalog_trash stored = trash_load(c, sum->project);

	return stored.entries == sum->entries && stored.pages == sum->pages;
}

const char *trash_fault(struct catalog *c, uint64_t *ino)
{
	uint64_t deleted = 0, queued = 0, kept = 0;
	struct catalog_trash sum = {0};
	struct catalog_deleted d;
	const char *fault;
	struct inode i;

	for (*ino = 0; db_next(c, 'I', *ino, ino);) {
		if (!inode_load(c, *ino, &i))
			return "it is gone";
		if (!catalog_deleted(c, *ino, &d) && i.nlink == 0)
			return "it has no name, and a mark";
		if (!catalog_deleted(c, *ino, &d))
			continue;
		if ((fault = fault_of(c, &i, &d)))
			return fault;
		if (file_project(*ino) != sum.project && !sum_is(c, &sum))
			return "the sum of the project before";
		if (file_project(*ino) != sum.project)
			sum = (struct catalog_trash){.project = file_project(*ino)};
		sum.entries += d.kept;
		sum.pages += d.pages;
		deleted++;
		kept += d.kept;
		queued += d.queue != TRASH_QUEUE_NONE;
	}
	if (!sum_is(c, &sum) || catalog_trash_sum(c, 0).entries != kept)
		return "the sums";
	return count(c, 'O') == deleted && count(c, '1') == queued ? omissions_fault(c, ino) : "the indexes";
}
