/* Which disks are mounted on this machine, and which should be. */
#pragma once

#include "common/base/base.h"

#include <sys/types.h>

/* False, with a sentence, if /etc/fstab has a disk for a server's directory, or for its data_directory, that is
 * not mounted. `data` may be "". */
bool mounts_allow_format(const char *dir, const char *data, char *why, size_t why_size);
/* What to change in /etc/fstab so that the machine boots without the disk of `path`; NULL: nothing. mem_free()
 * it. Following links may hang on a dead disk. */
char *mounts_boot_advice(const char *path, bool follow_links);
/* The place in /etc/fstab, at or above `path`, on which nothing is mounted; NULL: none. mem_free() it. */
char *mounts_missing(const char *path);
bool mounts_is_mount_point(const char *dir);
/* The block device that is mounted where `path` lies, for file systems such as btrfs whose files do not tell
 * it. Without one it returns `otherwise`. */
dev_t mounts_source(const char *path, dev_t otherwise);
