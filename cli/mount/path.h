/* Finds the mounts of datastores on this machine, and translates paths. No mount is asked. */
#pragma once

#include "cli/base/ctl.h"

/* Without ".", ".." and double slashes; NULL: there is no working directory. mem_free() it. */
char *ctl_absolute_path(const char *path);
/* The path in the datastore that the user means: one below a mount of a datastore on this machine
 * is taken from there (nothing is asked of the mount, it may hang); any other is one already.
 * mem_free() it. */
char *ctl_datastore_path(const char *path);
/* The reverse: where this machine has a path as status prints it, also without asking the mount. NULL: on no
 * mount, or it is a path on one already. mem_free() it. */
char *ctl_path_on_mount(const char *path);
char *ctl_mount_of(const char *path); /* that mount's place; NULL: there is none. mem_free() it */
bool ctl_is_on_mount(const char *real); /* of a datastore, by FUSE; the path is absolute, and without links */
struct text_list mounts_of_root(void); /* where root has mounted datastores for writing; in ctl_arena() */
