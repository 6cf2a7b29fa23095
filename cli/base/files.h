/* Writes files so that a crash leaves the old content or the new: the content goes to a temporary file, which
 * is synced and renamed, and then the directory is synced. */
#pragma once

#include "common/base/types.h"

#include <stdio.h>

/* These do all of that, through PATH.new. What returns false has said why. */
bool files_write(const char *path, const void *bytes, size_t len, unsigned mode); /* whole, and durably */
bool files_replace(const char *path, const char *text); /* durably; it keeps owner and mode, and stays a link */
bool files_rename(const char *from, const char *to); /* durably */

/* These are the steps, for a caller with its own temporary file. They return 0 or a negative errno. */
MUST_CHECK int write_all(int fd, const uint8_t *from, uint64_t len, uint64_t off);
/* Syncs `fd`, and renames it over `name`. The caller syncs the directory. */
MUST_CHECK int file_commit(int fd, int dir, const char *temporary, const char *name);
/* Renames a file that is synced, unless `name` exists, and syncs the directory. */
MUST_CHECK int file_publish(int dir, const char *temporary, const char *name);
MUST_CHECK int dir_sync(int dir); /* succeeds also where directories cannot be synced */

/* These are silent, and leave the cause in errno. */
int parent_open(const char *path);
bool parent_sync(const char *path);
bool stream_close_synced(FILE *f); /* false also if an earlier write has failed */

#define OPEN_FILE (O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC) /* root works in users' directories */
#define OPEN_DIR (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

/* These read, and follow no link in the last part of a name. They fail with a negative errno. */
MUST_CHECK int dir_open(int dir, const char *name);
MUST_CHECK int plain_open(int dir, const char *name); /* a regular file, for reading */
MUST_CHECK int plain_read(int dir, const char *name, uint32_t most, struct span *out); /* span_free() it */
MUST_CHECK int read_all(int fd, uint8_t *to, uint64_t len, uint64_t off);
void span_free(struct span *s);

void shut(int fd); /* closes it, unless it is negative */
