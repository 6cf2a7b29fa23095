/* File systems that write each change to new blocks. There, space that a file has allocated is no promise. */
#pragma once

#include "common/base/base.h"

enum file_system {
	FILE_SYSTEM_IN_PLACE, /* ext4, XFS, and whatever is not known */
	FILE_SYSTEM_BTRFS,    /* in place only for files that are marked so, and not after a snapshot */
	FILE_SYSTEM_ZFS,      /* never in place, and fallocate reserves nothing */
};

enum file_system file_system_of(int fd);
/* What a server leaves unused of a file system of that size, so that overwrites and deletes can go on. */
uint64_t file_system_margin(enum file_system fs, uint64_t total);
/* On btrfs, files that are made in `dir` from now on are overwritten in place. Elsewhere it does nothing. */
MUST_CHECK int file_system_write_in_place(const char *dir);
/* What to set for a core or hint server in `dir`, which need not exist yet. NULL: nothing. mem_free() it. */
char *file_system_advice(const char *dir);
