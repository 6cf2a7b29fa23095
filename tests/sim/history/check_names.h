/* Checker of P3 for names: the history of one directory's entries is linearizable.
 *
 * State: which inode each of a few names stands for. Just-in-time linearization as in
 * check_register.h; changes do not commute, so their orders are searched when one returns. An op
 * whose outcome nobody learned (crash, session lost) may happen until its mount is known to have a
 * new session, or never.
 *
 * P1 and P4: what a mount was told of a name that it made, removed or changed need not be in the catalog yet.
 * Until it is synced, or anybody else saw the directory, it may be taken back when the mount dies or loses its
 * session: it and what was changed after it, never anything before.
 *
 * A LIST is one listing, from its beginning to its end. In some order of all changes each name that it showed
 * was there at some time meanwhile, with that inode; each that it did not show was absent at some time; and so
 * was each that it showed twice. So what was there all the time comes exactly once, and what was not there at
 * any time never. */
#pragma once

#include "common/base/base.h"

#define NAMES_MAX 8

/* SYNC: of the directory, or of the file `ino`. */
enum name_op_type { NAME_CREATE, NAME_UNLINK, NAME_RENAME, NAME_LOOKUP, NAME_SYNC, NAME_LIST };

/* Outcomes as the client saw them. */
enum name_outcome { NAME_OK, NAME_ABSENT, NAME_EXISTS };

struct name_op {
	enum name_op_type type;
	enum name_outcome outcome;
	uint32_t mount;
	uint32_t life;       /* of the mount: a process that started anew is another */
	uint8_t name, to;    /* indices of names; `to`: RENAME */
	uint64_t ino;        /* CREATE, RENAME, SYNC: of the file; LOOKUP: what was found. 0: absent */
	uint32_t tag;
	uint64_t listed[NAMES_MAX]; /* LIST: the inode of each name; 0: it was not shown */
	uint8_t again;       /* LIST: names that were shown more than once, a bit each */
};

enum name_event_type {
	NAME_INVOKE,
	NAME_RETURN,   /* with the op's outcome */
	NAME_UNKNOWN,  /* nobody will learn the outcome */
	NAME_RETIRE,   /* ops of this mount (event.op) with unknown outcome happen no more */
	NAME_LOOSE,    /* the mount (event.op) has no session: it may have ended at any time from now on */
	NAME_FIRM,     /* it has one again, perhaps another */
};

struct name_event {
	enum name_event_type type;
	uint32_t op;
};

enum name_verdict { NAMES_OK, NAMES_VIOLATION, NAMES_GAVE_UP };

struct name_report {
	uint32_t event;
	unsigned states_max;
};

/* `ino` of a CREATE with unknown outcome is 0: whatever was created. */
enum name_verdict names_check(const struct name_op *ops, unsigned n_ops,
                              const struct name_event *events, unsigned n_events,
                              struct name_report *report);
