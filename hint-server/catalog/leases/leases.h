/* Exclusive leases and locks, also those of ended sessions: what the rest of the catalog needs of them. */
#pragma once

#include "hint-server/catalog/state.h"

/* --- uses.c: what others did with a file while a client was away --- */

bool uses_known(const struct catalog *c); /* the level has them */
/* The session's server gets a lease or a lock, or announces a use. The caller stores the inode. */
void uses_note(struct catalog *c, struct inode *i, enum file_use use);
void uses_watch(struct catalog *c, uint64_t ino); /* a client that is away has left locks */
/* True if a server but `mine` has had a lease or lock after that entry; if it has used the file in a way that
 * takes it from a writer, or from a reader. */
bool uses_taken(const struct inode *i, server_id_t mine, uint64_t index);
bool uses_fence(const struct inode *i, server_id_t mine, uint64_t index, bool writer);
/* True if another server has written the file, or read it through a handle open for writing, since the
 * session's server last wrote it. Ask before uses_note(). */
bool uses_other_writer(const struct catalog *c, const struct inode *i);

/* --- op_lock.c: the locks of an inode --- */

/* Sets all locks of op_reclaim or none. AGAIN: another session's lock is in the way; INVALID, NO_SPACE. */
enum status locks_restore(struct catalog *c, const struct msg_op_reclaim *op);
/* True if another client holds any lock on the file; if one may have had a lock that conflicts with these. */
bool locks_of_others(struct catalog *c, const struct msg_op_reclaim *op);
bool locks_passed_on(struct catalog *c, const struct msg_op_reclaim *op);
void locks_drop_session(struct catalog *c, uint64_t ino, session_id_t s);
void locks_drop_all(struct catalog *c, uint64_t ino);

/* --- reclaimable_locks.c: locks whose owners may claim them after the session has ended --- */

struct lock_table;
/* Of those held, the session's that may be claimed; pid != 0: only what `of` unlocks. */
void left_add(struct catalog *c, uint64_t ino, const struct lock_table *held, const struct catalog_lock *of);
/* Somebody else had it since, or has used the file: it cannot be claimed. */
bool left_passed_on(struct catalog *c, const struct inode *i, const struct catalog_lock *claimed, bool writer);
bool left_has(struct catalog *c, uint64_t ino, const struct catalog_lock *claimed); /* a record of it */
/* `before`: the session that had this very lock, if it is reclaimed; else 0. */
void left_granted(struct catalog *c, uint64_t ino, const struct catalog_lock *l, session_id_t before);
void left_used(struct catalog *c, uint64_t ino, enum file_use use);
/* The locks that ended sessions left, and that nobody has had since. The caller frees the table. */
void left_by_sessions(struct catalog *c, uint64_t ino, struct lock_table *t);
void left_drop(struct catalog *c, uint64_t ino);
void locks_load(struct catalog *c, char letter, uint64_t ino, struct lock_table *t); /* op_lock.c */

/* For op_turn.c. `had`: the session had locks before; `less`: waiters may get theirs now. */
void locks_keep(struct catalog *c, uint64_t ino, const struct lock_table *t, session_id_t s, bool had,
                bool less);
struct catalog_lock lock_take(struct cursor *cur, session_id_t s); /* one of op_reclaim.locks */

/* --- markers.c: locks that stand for opens --- */

/* Gives it its range. False: it is not valid. */
bool marker_prepare(const struct catalog *c, struct catalog_lock *l);
/* The same client's newest marker under another session or owner; NULL: none. */
const struct catalog_lock *marker_elsewhere(const struct lock_table *held, const struct catalog_lock *m);
/* Another server was the last to write the file, and began after the marker was set. */
bool marker_overwritten(struct catalog *c, uint64_t ino, const struct catalog_lock *m);
/* The same of a marker that is claimed while the client's former server still has it. */
bool marker_lost_elsewhere(struct catalog *c, uint64_t ino, const struct catalog_lock *claimed);
/* For q_getlk: the asker's own marker, if another server has written the file since it was set; else NULL. */
const struct catalog_lock *marker_test(struct catalog *c, uint64_t ino, const struct lock_table *held,
                                       const struct catalog_lock *want);
