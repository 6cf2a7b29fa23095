/* What only the files of this folder share. The conventions of snapshots.h hold here too. */
#pragma once

#include "cli/snapshots/results.h"
#include "cli/snapshots/snapshots.h"
#include "common/wire/listings/schedule_pages.h"

/* --- place.c --- */

enum ctl_exit place_run(struct ctl *c, const char *given,
                        enum ctl_exit (*run)(struct ctl *c, const struct place *p));
void place_tidy(const struct place *p, const char *name); /* removes both if they are empty */
/* True, after saying so, if `rc` comes from a directory in which the caller may not write: the place's own,
 * .snapshots or, unless it is NULL, .snapshots/NAME. */
bool place_denies(const struct place *p, const char *name, int rc);
bool place_hides(const struct place *p, const char *file, uint64_t ino); /* a rollback has renamed it */
bool file_is_whole(const char *path); /* false: a rollback has given it that name */
/* True if a lookup would fence its writer or wait for its home. False also if the catalog cannot be asked. */
bool file_is_old(const char *path);
bool file_open(const char *path, int *fd, struct facts *out); /* a regular file on a mount, for reading */

enum ctl_exit taken_run(const struct ctl *c, const char *given, const char *name, /* as place_run() */
                        enum ctl_exit (*run)(const struct ctl *c, const struct place *p,
                                             const struct taken *t));
/* All that have a file, the oldest first. taken_free() each, and mem_free() the array. */
bool taken_all(const struct place *p, struct taken **out, unsigned *n);
struct snapshot_info *taken_info(const struct place *p, const struct taken *t);

/* --- work_sys.c --- */

struct copying {
	const char *what;  /* for the progress on standard error */
	int from, to;
	const struct ranges *ranges;
	bool packed;       /* the data goes to `at`, range after range; else to its own offset, and holes too */
	uint64_t at;
	bool failed_write; /* the error is that of `to` */
};
MUST_CHECK int work_copy(struct copying *job);

/* --- delete.c --- */

/* For a schedule: deletes what no export holds. `deleted` gets its name if that was all. `orphans` may
 * be NULL. */
bool snapshot_expire(const struct place *p, const struct taken *t, struct text_list *deleted,
                     struct export_orphan_list *orphans);

/* --- export_base.c --- */

/* What a schedule spares of a snapshot for one of its files. While a disk is there, it can be rolled back only
 * together with the others. An orphan is the last export of a file that is gone. */
enum export_hold { HOLD_NOTHING, HOLD_ITSELF, HOLD_ALL };

bool export_note_base(const char *path, const struct facts *snapshot); /* false: a schedule could delete it */
bool export_is_base(const struct place *p, const struct facts *snapshot); /* of its origin's last export */
enum export_hold export_hold(const struct place *p, const struct member *m);
void export_add_orphans(const struct place *p, const struct taken *t, struct export_orphan_list *orphans);
void export_print_orphans(const struct place *p, const struct export_orphan_list *orphans);

/* --- of schedules; schedule.h has the rest --- */

extern const struct command_option option_every, option_keep;
const char *schedule_check(const struct ctl *c); /* of these two */
enum ctl_exit schedule_turn_now(struct ctl *c, const struct place *p);
bool schedule_owns(const char *name);
struct schedule_info_list schedules_covering(const struct place *p);
