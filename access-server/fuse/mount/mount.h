/* What the filesystem needs to know of the mount table. */
#pragma once

#include "common/config/mount_type.h"

/* Writes the absolute path of a mount point, as the kernel names it. The directory itself is not touched,
 * because a stale mount answers every call with ENOTCONN. -ENAMETOOLONG; -ENOENT: its parent does not
 * exist. */
MUST_CHECK int mount_path(const char *dir, char *out, size_t size);
struct mount_id {
	unsigned major, minor; /* the device number; the minor one is the connection's name in /sys/fs/fuse */
};
/* The distcloud mount at `path`; -ENOENT if there is none, or something else lies over it. */
MUST_CHECK int mount_find(const char *path, struct mount_id *out);
/* True if a server answers behind the distcloud mount at `path`. Takes a second at most. */
bool mount_lives(const char *path);
/* Detaches the mounts that a killed process left at `path`. Returns how many, or a negative errno. */
MUST_CHECK int mount_clean(const char *path);
/* By fusermount3(1). libfuse does that only for a mount that this very process has made. */
void mount_detach_as_user(char *path);
/* Returns how many files are in the directory, and the name of one: a mount would hide them. */
unsigned mount_would_hide(const char *path, char *one, size_t size);
/* Sets how much the kernel reads ahead. FUSE itself allows no more than 128 KiB. */
void mount_set_readahead(const struct mount_id *id, unsigned kib);
/* Opens one of the kernel's files about the connection for writing. They are in /sys/fs/fuse/connections,
 * which need not be mounted anywhere. Returns a negative errno on failure, for example if this process is not
 * root. Only while the mount is certain to be there: its number goes to the next FUSE mount of the machine the
 * moment it ends. An open file stays with its own connection. */
MUST_CHECK int mount_control(const struct mount_id *id, const char *name);
/* Ends the connection, even if it is not mounted any more. Its users get ENOTCONN. Takes the control file
 * "abort"; a negative number does nothing. */
void mount_abort(int abort_file);
