/* The commands for snapshots and clones. They work on a FUSE mount of this machine with their caller's rights,
 * and need neither configuration nor keys. The snapshot NAME of DIR/FILE is DIR/.snapshots/NAME/FILE.
 *
 * What returns false has said why. What returns an int returns a negative errno or REFUSAL(), and
 * is silent. */
#pragma once

#include "cli/base/command.h"
#include "cli/host/system.h"
#include "cli/mount/calls.h"
#include "cli/mount/guest_disks.h"
#include "cli/mount/path.h"
#include "common/base/mem.h"
#include "common/server/admin.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define SNAPSHOTS_DIR ".snapshots"
#define DISK_BYTES_MIN (1u << 20) /* a smaller file is taken for a note or a configuration */

/* --- place.c --- */

/* What PATH means: a directory's files, or one of them, which need not exist. */
struct place {
	const char *given;
	char *dir;  /* absolute, and without links */
	char *file; /* NULL: all */
	bool is_missing; /* that file */
	int fd;     /* of `dir` */
	struct stat st;
};

/* A file of a snapshot. */
struct member {
	char *name;
	struct facts facts;
};

/* A directory below .snapshots, as far as the place is concerned. */
struct taken {
	char *name;
	struct member *file;
	unsigned n;
	bool more;        /* it has other entries as well */
	uint64_t time_ms; /* of its oldest file */
	int rc;           /* of reading it */
};

struct names {
	struct dirent **entry; /* sorted, without "." and ".." */
	unsigned n;
};

/* For a path that is not there, or with rc 0 on no mount. It may be one as status prints it. */
bool fail_path(const char *given, int rc);
const char *shown(const char *dir, const char *name); /* both as one path; lives until the fourth call after */
/* A copy in ctl_arena(), as JSON has a path: escaped, unless it is UTF-8. NULL stays NULL. */
const char *path_as_utf8(const char *path);
void paths_append(struct text_list *list, const char *path); /* appends such a copy */
const char *cell_file_name(const void *member); /* for CELL_BY(): a text, escaped */

void place_close(struct place *p);
int place_snapshots(const struct place *p); /* opens .snapshots */
int place_taken(const struct place *p, const char *name); /* opens .snapshots/NAME */
char *place_path(const struct place *p, const char *name, const char *file); /* mem_free() it */

MUST_CHECK int names_read(int dir, struct names *out);
void names_free(struct names *names);

bool taken_read(const struct place *p, const char *name, struct taken *out); /* taken_free() it in any case */
bool taken_find(const struct place *p, const char *name, struct taken *out); /* false also if it has no file */
void taken_free(struct taken *t);

/* --- guests.c: a guest is a directory with a regular file, whose name does not begin with a dot --- */

/* The entries of `p` that may be guests. names_free() them in any case. */
bool guests_read(const struct place *p, struct names *out);
/* -ENOENT: it is gone, or no directory any more. place_close() it in any case. */
MUST_CHECK int guest_open(const struct place *p, const char *name, struct place *out);
bool guest_has_files(const struct place *guest); /* true also if it cannot be read */
#define NO_FILES "%s has no files; add --each if it has the directories of guests"

/* --- work_sys.c: many requests at a time, since each may take a round trip --- */

void work_on_each(unsigned n, void (*each)(void *ctx, unsigned i), void *ctx);

/* Until work_is_over(), SIGINT and SIGTERM print this before they end the program. */
PRINTF(1, 2) void work_if_interrupted(const char *fmt, ...);
void work_is_over(void);

/* --- create.c, delete.c --- */

bool snapshot_is_possible(const struct place *p); /* it has files, and the cluster has the level */
MUST_CHECK int snapshot_take(const struct place *p, const char *name); /* this one says why not */
bool snapshot_remove(const struct place *p, const struct taken *t);

/* --- export.c --- */

/* For a caller that keeps the chain itself. No path is opened, and no base is noted. */
struct export_order {
	const char *what, *from, *to; /* for the progress, and for messages */
	const char *backing; /* NULL: it is whole, and there is no old snapshot */
	int dir; /* gets the last part of `to` */
	int new_fd, old_fd;
	const struct facts *new, *old;
	uint64_t data_bytes; /* out */
	int write_error; /* out: 0, or the negative errno by which `dir` has refused the export */
};

bool export_write(struct export_order *order);
