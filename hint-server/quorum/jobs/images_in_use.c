/* Deleted disk images that stay open: a guest probably runs on each, and loses it when it stops. Programs'
 * temporary files are deleted and open as well, so an image is known by its locks, its stamps or its name. */
#include "common/base/mem.h"
#include "common/wire/external/qemu_locks.h"
#include "hint-server/quorum/state.h"

#include <sys/stat.h>

static bool has_ending(const char *name)
{
	static const char *const endings[] = {".raw", ".qcow2", ".img", ".vmdk"};
	const char *dot = strrchr(name, '.');

	for (unsigned k = 0; dot && k < ARRAY_LEN(endings); k++)
		if (strcmp(dot, endings[k]) == 0)
			return true;
	return false;
}

static bool has_qemu_locks(struct hint *h, uint64_t ino)
{
	struct catalog_lock lock[16];

	/* Neighbouring bytes of one owner become one lock. */
	for (unsigned k = catalog_locks(h->catalog, ino, lock, ARRAY_LEN(lock)); k-- > 0;)
		if (qemu_lock_byte(lock[k].start, lock[k].start) && qemu_lock_byte(lock[k].end, lock[k].end))
			return true;
	return false;
}

/* A snapshot stays an orphan also while a server is only silent (orphans.c), so its name proves nothing. */
static bool is_image(struct hint *h, const struct catalog_deleted *d)
{
	struct catalog_inode i;

	if (d->unwanted || !catalog_inode(h->catalog, d->ino, &i) || !S_ISREG(i.fields.mode))
		return false;
	return i.fields.sharing & SHARING_STAMPED ||
	       (has_ending(d->name) && !(i.fields.sharing & SHARING_SNAPSHOT)) || has_qemu_locks(h, d->ino);
}

static bool is_still_open(struct hint *h, const struct image_in_use *image)
{
	struct catalog_deleted d;

	return catalog_deleted(h->catalog, image->ino, &d) && !d.kept && d.since == image->since;
}

void images_found_open(struct hint *h, uint64_t ino)
{
	struct images_in_use *all = &h->leader->jobs.images;
	struct image_in_use *place = NULL;
	struct catalog_deleted d;

	if (!catalog_deleted(h->catalog, ino, &d) || d.kept || !is_image(h, &d))
		return;
	for (unsigned k = 0; k < all->n; k++) {
		if (all->at[k].ino == ino && all->at[k].since == d.since)
			return;
	}
	for (unsigned k = 0; k < all->n && !place; k++)
		place = is_still_open(h, &all->at[k]) ? NULL : &all->at[k];
	if (!place && all->n < IMAGES_IN_USE_MAX)
		place = &all->at[all->n++];
	if (place)
		*place = (struct image_in_use){ino, d.since, hint_now(h)};
}

bool images_in_use_long(struct hint *h, const struct image_in_use *image)
{
	return hint_now(h) - image->found_at >= IMAGE_WARNED_AFTER && is_still_open(h, image);
}
