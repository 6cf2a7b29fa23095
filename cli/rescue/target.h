/* The directory that a rescue fills. Whatever the disks say, nothing is created outside it: a name is always
 * one component, no symbolic link is ever followed, and nothing that exists is replaced.
 *
 * Everything but a folder is made under one temporary name, and then put in its place. */
#pragma once

#include <stdio.h>

#include "common/base/types.h"

struct folder {
	struct folder *parent; /* NULL: it lies in the target itself */
	char *name;
};

struct target {
	char *temporary;       /* its path */
	int top;
	const struct folder *open; /* the folder used last, */
	int open_fd;               /* ... and its descriptor */
	uint64_t unset;        /* owners and extended attributes that could not be set */
};

struct wanted_name {
	struct span name;      /* may be any bytes */
	file_id_t ino;         /* tells it apart, if the name is taken or impossible */
	const char *suffix;    /* may be NULL */
};

struct ownership {
	uint32_t mode, uid, gid;
	uint64_t atime, mtime;
	bool owned, timed;     /* false: unknown */
};

#define TARGET_NAME_BYTES (NAME_BYTES_MAX + 1)

/* Makes it, or takes an empty one, for its owner alone. -ENOTEMPTY ... */
MUST_CHECK int target_open(struct target *t, const char *path);
bool target_would_be_in(const char *path, const char *dir);
MUST_CHECK int target_sync(struct target *t);
void target_close(struct target *t);
FILE *target_report(struct target *t); /* NULL: see errno */

/* Sets out->parent and out->name, which is to be freed. */
MUST_CHECK int target_folder(struct target *t, struct folder *parent, struct wanted_name w, struct folder *out);
MUST_CHECK int target_lost_and_found(struct target *t, struct folder *out); /* it may be there already */
/* A descriptor that stays the target's, until the next call with a folder; or an error. */
int target_enter(struct target *t, const struct folder *f);
char *target_path(const struct folder *f, const char *name); /* for people: escaped; to be freed */

/* These make the temporary one. */
int target_file(struct target *t); /* a descriptor, or an error */
MUST_CHECK int target_symlink(struct target *t, struct span text);
MUST_CHECK int target_node(struct target *t, uint32_t mode, uint64_t rdev);
MUST_CHECK int target_link(struct target *t, const struct folder *f, const char *name);
MUST_CHECK int target_place(struct target *t, const struct folder *f, struct wanted_name w,
                            char name[TARGET_NAME_BYTES]);
/* For a file that is not made. If another one has its name: true, and the name that it would have got. */
bool target_name_is_taken(struct target *t, const struct folder *f, struct wanted_name w,
                          char name[TARGET_NAME_BYTES]);
void target_discard(struct target *t);

/* Of a folder's descriptor, or with -1 of the temporary one. First the owner, as that drops capabilities. */
void target_set_owner(struct target *t, int fd, const struct ownership *o);
void target_set_xattr(struct target *t, int fd, const char *name, struct span value);
