/* The commands for snapshots and clones. They work on a FUSE mount of this machine with their caller's rights,
 * and need neither configuration nor keys. The snapshot NAME of DIR/FILE is DIR/.snapshots/NAME/FILE.
 *
 * What returns false has said why. What returns an int returns a negative errno or REFUSAL(), and
 * is silent. */
#pragma once

#include "cli/base/command.h"
#include "cli/host/system.h"
#include "cli/mount/calls.h"
#include "cli/mount/path.h"
#include "common/admin/schedule.h"
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "common/wire/listings/schedule_pages.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define SNAPSHOTS_DIR ".snapshots"
#define OPEN_FILE (O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC) /* root works in users' directories */
#define OPEN_DIR (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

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

enum ctl_exit place_run(struct ctl *c, const char *given,
                        enum ctl_exit (*run)(struct ctl *c, const struct place *p));
void place_close(struct place *p);
int place_snapshots(const struct place *p);              /* opens .snapshots */
int place_taken(const struct place *p, const char *name); /* opens .snapshots/NAME */
char *place_path(const struct place *p, const char *name, const char *file); /* mem_free() it */
void place_tidy(const struct place *p, const char *name); /* removes both if they are empty */
/* True, after saying so, if `rc` comes from a directory in which the caller may not write: the place's own,
 * .snapshots or, unless it is NULL, .snapshots/NAME. */
bool place_denies(const struct place *p, const char *name, int rc);
bool place_hides(const struct place *p, const char *file, uint64_t ino); /* a rollback has renamed it */
bool file_is_whole(const char *path); /* false: a rollback has given it that name */
/* True if a lookup would fence its writer or wait for its home. False also if the catalog cannot be asked. */
bool file_is_old(const char *path);
bool file_open(const char *path, int *fd, struct facts *out); /* a regular file on a mount, for reading */

MUST_CHECK int names_read(int dir, struct names *out);
void names_free(struct names *names);

bool taken_read(const struct place *p, const char *name, struct taken *out); /* taken_free() it in any case */
bool taken_find(const struct place *p, const char *name, struct taken *out); /* false also if it has no file */
enum ctl_exit taken_run(const struct ctl *c, const char *given, const char *name, /* as place_run() */
                        enum ctl_exit (*run)(const struct ctl *c, const struct place *p,
                                             const struct taken *t));
/* All that have a file, the oldest first. taken_free() each, and mem_free() the array. */
bool taken_all(const struct place *p, struct taken **out, unsigned *n);
void taken_free(struct taken *t);
json_t *taken_json(const struct place *p, const struct taken *t);

/* --- guests.c: a guest is a directory with a regular file, whose name does not begin with a dot --- */

/* The entries of `p` that may be guests. names_free() them in any case. */
bool guests_read(const struct place *p, struct names *out);
/* -ENOENT: it is gone, or no directory any more. place_close() it in any case. */
MUST_CHECK int guest_open(const struct place *p, const char *name, struct place *out);
bool guest_has_files(const struct place *guest); /* true also if it cannot be read */
#define NO_FILES "%s has no files; add --each if it has the directories of guests"

/* --- work_sys.c: many requests at a time, since each may take a round trip --- */

void work_on_each(unsigned n, void (*each)(void *ctx, unsigned i), void *ctx);

struct copying {
	const char *what;  /* for the progress on standard error */
	int from, to;
	const struct ranges *ranges;
	bool packed;       /* the data goes to `at`, range after range; else to its own offset, and holes too */
	uint64_t at;
	bool failed_write; /* the error is that of `to` */
};
MUST_CHECK int work_copy(struct copying *job);

/* Until work_is_over(), SIGINT and SIGTERM print this before they end the program. */
PRINTF(1, 2) void work_if_interrupted(const char *fmt, ...);
void work_is_over(void);

/* --- apart_sys.c --- */

struct apart {
	unsigned jobs, seconds;                  /* a job is killed after so long */
	json_t *(*run)(void *ctx, unsigned job); /* in a child process; returns an array or an object */
	void *ctx;
};
/* Runs several at a time. Returns an array of their results, with null for one that has died or was killed. */
json_t *apart_on_each(const struct apart *a);

/* --- create.c, delete.c --- */

bool snapshot_is_possible(const struct place *p); /* it has files, and the cluster has the level */
MUST_CHECK int snapshot_take(const struct place *p, const char *name); /* this one says why not */
bool snapshot_remove(const struct place *p, const struct taken *t);
/* For a schedule: deletes what no export holds. `deleted` gets its name if that was all. `orphans` may
 * be NULL. */
bool snapshot_expire(const struct place *p, const struct taken *t, json_t *deleted, json_t *orphans);

/* --- export.c --- */

/* For a caller that keeps the chain itself. No path is opened, and no base is noted. */
struct export_order {
	const char *what, *from, *to; /* for the progress, and for messages */
	const char *backing;          /* NULL: it is whole, and there is no old snapshot */
	int dir;                      /* gets the last part of `to` */
	int new_fd, old_fd;
	const struct facts *new, *old;
	uint64_t data_bytes; /* out */
};

bool export_write(struct export_order *order);

/* --- export_base.c --- */

/* What a schedule spares of a snapshot for one of its files. While a disk is there, it can be rolled back only
 * together with the others. An orphan is the last export of a file that is gone. */
enum export_hold { HOLD_NOTHING, HOLD_ITSELF, HOLD_ALL };

bool export_note_base(const char *path, const struct facts *snapshot); /* false: a schedule could delete it */
bool export_is_base(const struct place *p, const struct facts *snapshot); /* of its origin's last export */
enum export_hold export_hold(const struct place *p, const struct member *m);
void export_add_orphans(const struct place *p, const struct taken *t, json_t *orphans);
void export_print_orphans(const struct place *p, const json_t *orphans);

/* --- of schedules; schedule.h has the rest --- */

extern const struct command_option option_every, option_keep;
const char *schedule_check(const struct ctl *c); /* of these two */
enum ctl_exit schedule_turn_now(struct ctl *c, const struct place *p);
bool schedule_owns(const char *name);
json_t *schedules_json(const struct place *p);
