/* Makes the kernel forget deleted inodes that nobody uses, so that their space can be freed.
 *
 * The kernel keeps an inode as long as it has memory, even if nobody uses it. And an inode may be in use
 * without a handle: as a shell's directory, by a bind mount, or by a descriptor made with O_PATH. So neither
 * tells whether a deleted inode is in use. But if all its names are dropped from the kernel's cache, the
 * kernel forgets it unless something uses it.
 *
 * For a directory that would be harmful: there may be a new one of the same name by now, and a shell in it
 * would lose its way. So an asker looks the name up again, and the kernel drops it if it leads elsewhere. */
#include "access-server/fuse/fs_internal.h"

#include <sys/socket.h>

static int forget_directory(struct fs *fs, const struct known *k)
{
	const struct asked a = {.ino = k->ino, .generation = k->generation, .what = ASK_NAME};
	const struct known *above = k->name ? known_find(fs, k->dir) : NULL;

	if (above && above->deleted)
		forget_then(fs, k->dir, k->name, NULL);
	else if (fs->sizes.askers.ask < 0 || fs->sizes.forbidden)
		return -ENOTSUP;
	else
		(void)!send(fs->sizes.askers.ask, &a, sizeof(a), MSG_DONTWAIT | MSG_NOSIGNAL);
	return 1;
}

int unused_forget(void *ctx, uint64_t ino)
{
	struct fs *fs = ctx;
	struct known *k = known_find(fs, ino);

	if (!k || !fs->mounted)
		return 0;
	if (k->adopted && !S_ISDIR(k->mode)) /* its names are not known */
		forget_by_remount(fs);
	known_set_deleted(k);
	if (S_ISDIR(k->mode))
		return forget_directory(fs, k);
	for (const struct told_name *t = k->names; t; t = t->next)
		forget_then(fs, t->dir, t->name, NULL);
	names_free(k); /* other inodes may get these names next */
	return 1;
}
