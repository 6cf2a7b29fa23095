/* The part of msg.h that is about deleted files and the trash (docs/internals/trash.md). */
#pragma once

#define MSG_TRASH_CHANGES(M, L) \
	M(op_discard, 190, MSG_OP_DISCARD, 28)         /* -> r_status: it is not to be kept when deleted */ \
	L(op_trash_purge, 191, MSG_OP_TRASH_PURGE, 28) /* kept files go for good */ \
	L(op_trash_restore, 192, MSG_OP_TRASH_RESTORE, 28) /* -> r_inode: a deleted file gets its name back */

/* seen: the leader had applied the log up to this entry when it asked. An answer repeats it, and says nothing
 * about later deletions of the same inodes. */
#define MSG_ORPHANS(X) OP_FIELDS(X) X(span, inos) X(u64, seen, 28)
/* clock: the trash's, in ms. It never goes back. */
#define MSG_OP_ORPHAN_GONE(X) MSG_ORPHANS(X) X(u64, clock, 28)
/* cause: enum trash_cause. Without inodes it only advances the clock. now: the wall time, only to be shown. */
#define MSG_OP_TRASH_PURGE(X) OP_FIELDS(X) X(span, inos) X(u64, seen) X(u64, clock) X(u8, cause) X(u64, now, 29)
/* dir, name: as catalog_restore_plan() has found them. */
#define MSG_OP_TRASH_RESTORE(X) OP_FIELDS(X) X(u64, ino) X(u64, dir) X(span, name) X(u64, now)
/* uid: of the caller, who has to be the owner or root. undo: it is to be kept after all. */
#define MSG_OP_DISCARD(X) OP_FIELDS(X) X(u64, ino) X(u32, uid) X(u8, undo)
