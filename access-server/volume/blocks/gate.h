/* The gate of local durability (trap L1): a record that is made after a log record goes to no replica before
 * that log record is flushed. So no site has a write without those that were confirmed before it.
 *
 * A file has a gate while it has log records that are not flushed. The gate holds back all files of its group
 * on this server, and those whose group is not known for certain. *Tickets* order log records and other records
 * across files. If log records are dropped, their gate stays shut for what was made behind it, and all
 * handles fail that the group has open for writing here (trap L6). */
#pragma once

#include "access-server/volume/engine/engine.h"

#define TICKET_INHERITED 1 /* of all that a predecessor has left */

struct record;

struct log_gate {
	struct log_gate *prev, *next;
	struct file *f;       /* NULL: its log records were dropped */
	uint64_t group;
	bool known;           /* false: it is inherited, and the catalog has not told its group yet */
	uint64_t first, last; /* the tickets that it holds back */
};

/* Log records of this group were dropped while a file that may belong to it was open for writing. */
struct lost_group {
	struct lost_group *next;
	uint64_t group;
	struct row_lost_group *row; /* NULL: the ledger only has ROW_BEHIND_LOSS */
};

struct file_gate {
	uint64_t group;       /* as in DURABILITY_FIELDS, */
	uint32_t lag_ms;
	uint32_t era;         /* ... if this is vol_gates.era */
	uint32_t doubts;      /* counts group_forget(): an answer from before it may be wrong */
	struct log_gate *own; /* NULL: all its log records are flushed */
	uint64_t flushed;     /* the newest log record that is */
	uint64_t confirmed;   /* a recovery with the home finds all data up to this record */
	bool dropped;         /* records were dropped that the log has: only a recovery may free it */
	struct lost_group *lost_groups;
	nsec_t passed_at;     /* when a record last left a gate */
	struct record *held;  /* at a gate, oldest first; then the file is in vol_gates.holding */
	struct file *prev, *next;
};

struct vol_gates {
	struct log_gate *all;
	struct file *holding;
	uint64_t ticket;      /* of the newest log record */
	uint32_t settings;    /* the highest number that the catalog has told in this session */
	uint32_t era;         /* rises with that, and with each session */
};

/* --- which group an inode is in --- */

bool group_known(const struct file *f);
void group_told(struct file *f, uint32_t settings, uint64_t group, uint32_t lag_ms);
void group_as_of(struct file *f, const struct file *dir); /* it was just made there; `dir` may be NULL */
void group_forget(struct file *f);
void groups_settings(struct volume *v, uint32_t settings); /* the catalog has that number */
void groups_new_session(struct volume *v);

/* --- gates --- */

/* GATE_DOUBTED: shut, and dropped if the file turns out to be of the gate's group. */
enum gate_state { GATE_OPEN, GATE_SHUT, GATE_DOUBTED, GATE_DROPPED };
enum gate_state gate_state(const struct file *f, uint64_t ticket); /* for something of `f` with that ticket */
bool gate_shut(const struct file *f);         /* a new record of it would wait */
bool gate_of_another(const struct file *f);   /* ... for the log of another file */
const struct file *gate_keeper(const struct file *f); /* whose log a new record would wait for; may be NULL */
void gate_step(struct file *f);               /* sends the records that may pass */
void gate_confirm(struct file *f, uint64_t n);
bool file_confirmed(const struct file *f, uint64_t n); /* all up to n is flushed, or in the home's log */
void gate_inherit(struct file *f); /* the predecessor had log records that were not flushed */
void gate_inherit_loss(struct file *f); /* ... or had dropped some, perhaps of this file's group */
void gate_open(struct file *f);    /* its log is flushed, or nobody needs it */
void gate_drop(struct file *f);    /* ... or may never be */
bool gate_fails_writers(struct file *f); /* true once after that, for the other files of its group */
bool gate_loss_unnamed(const struct file *f); /* one of its lost groups has no row in the ledger */
void gate_forget_losses(struct file *f);
void gates_inherit(struct volume *v); /* the lost groups that have rows */
void gates_tidy(struct volume *v); /* no request waits at one: frees the dropped ones that hold nothing back */
void gates_fini(struct volume *v);
