/* Locks: what this server holds (locks_held.c), asks for (locks.c) and grants by itself (turn.c). */
#pragma once

#include "access-server/volume/state.h"

#define HANDLE_UNCLAIMED UINT64_MAX /* in held_lock.handle: see locks_inherit.c */

struct held_lock {
	struct held_lock *prev, *next;
	uint64_t owner, start, end; /* inclusive */
	uint64_t handle;            /* through which it was taken */
	uint32_t pid;
	uint8_t type, flavour;
	struct row_lock *row;
};

/* Of a file: in file_locks.held. */
struct held_locks {
	struct file *f;
	struct held_lock *list;
	uint8_t *encoded;
};

/* Of a test that has met a lock. Times are 0 until they have come. */
struct patience {
	nsec_t first_met, last_met, free_since;
	nsec_t until;  /* then the lock is reported, */
	uint64_t term; /* ... if this leader still leads */
};

struct lock_op {
	struct lock_op *prev, *next;
	struct session_call call;
	struct volume *v;
	struct vol_req *req;      /* NULL: nobody waits */
	struct msg_op_lock lock;
	struct vol_timer timer;
	bool query, in_call, interrupted;
	bool queued;              /* waits for another request of the same owner */
	bool refused;             /* it has met another owner's lock, and asks until that is gone */
	bool ready;               /* lock_ready came before the refusal */
	bool overtaken;           /* a test: locks were reclaimed while it was under way */
	struct patience patience;
	struct row_lock_change *row;
	bool unclaimed;           /* a predecessor's, for a front end whose requests have ended with that */
	unsigned inherited; /* until locks_resume(): its session_inherited_call() + 2, or 1 if it has none */
};

struct lock_table {
	struct lock_op *ops;
	struct turn *turns;
	struct vol_timer unclaimed;
	struct heir *heirs;
};

static inline struct lock_table *table_of(struct volume *v)
{
	return v->locks.table;
}

/* The lock was granted, and replaces what the same owner held in that range (fcntl(2)). */
void held_set(struct file *f, const struct msg_op_lock *l, uint64_t handle);
void held_clear(struct file *f, const struct msg_op_lock *l);
/* True if the owner has a lock of that kind in [start, end]. */
bool held_overlaps(const struct file *f, const struct msg_op_lock *l);
/* Removes one lock of the handle from the list. False: there are no more. */
bool held_take(struct file *f, uint64_t handle, struct msg_op_lock *out);
/* Removes the owner's other locks too, and widens `l` over them, unless one belongs to another handle. */
void held_take_rest(struct file *f, uint64_t handle, struct msg_op_lock *l);
bool held_take_any(struct file *f, struct msg_op_lock *out);
/* The byte-range locks in [first, last], cut to that, as locks_encode() gives them. */
struct span held_encode_within(struct file *f, uint64_t first, uint64_t last);

/* locks.c */
void unlock_claimable(struct volume *v, const struct msg_op_lock *lock); /* in the background */
void send_queued(struct volume *v, uint64_t ino);
bool handle_is_lost(struct volume *v, const struct vol_req *req);

/* patience.c. `found`: the type of lock in the catalog's answer. True: the test is made again. */
bool test_goes_on(struct lock_op *op, uint8_t found);

/* turn.c. Each operation goes through the first three, in this order, before it is sent. */
bool turn_answers(struct lock_op *op);          /* true: it is done, with success */
bool turn_holds_back(const struct lock_op *op); /* true: it waits for send_queued() */
void turn_ask(const struct lock_op *op);
void turn_step(struct volume *v, uint64_t ino); /* an operation on the file was answered */
void turns_session_ended(struct volume *v);
void turn_inherit(struct volume *v, const struct row_lock *row);
void turns_resume(struct volume *v);
void turns_free(struct volume *v);

/* locks_inherit.c */
struct msg_op_lock lock_of_row(const struct row_lock *r);
void lock_op_inherit(struct volume *v, struct row_lock_change *row);
void held_unclaimed(struct file *f, const struct msg_op_lock *l);
uint64_t heir_owner(const struct volume *v, uint64_t ino, uint64_t owner); /* as the catalog knows it */
void heir_translate(struct file *f, struct msg_op_lock *l);
void heirs_free(struct volume *v);
