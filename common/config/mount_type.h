/* How the mount table shows a datastore. To recognise one, compare type and source together. */
#pragma once

#include "common/base/base.h"

#define MOUNT_TYPE "fuse.distcloud"
/* For mount_type = fuse.glusterfs, which libvirt before 11 treats as shared. The mark at the beginning of the
 * source tells a datastore from GlusterFS's own mounts, whose sources are HOST:VOLUME or an absolute path. */
#define MOUNT_TYPE_GLUSTERFS "fuse.glusterfs"
#define MOUNT_SOURCE_MARK "distcloud@"
#define MOUNT_PROJECT_MARK ":/" /* the source of a project's mount ends with this and the project's name */

static inline bool mount_is_ours(const char *type, const char *source)
{
	if (strcmp(type, MOUNT_TYPE_GLUSTERFS) == 0)
		return strncmp(source, MOUNT_SOURCE_MARK, sizeof(MOUNT_SOURCE_MARK) - 1) == 0;
	return strcmp(type, MOUNT_TYPE) == 0;
}
