/* The part of msg.h that is about snapshots and clones (docs/internals/snapshots.md). snapshot.h has what lies
 * in their spans. */
#pragma once

#define MSG_SNAPSHOTS(M) \
	M(pins, 26, MSG_PINS, 27) M(pins_reply, 27, MSG_PINS_REPLY, 27) \
	M(changes, 28, MSG_CHANGES_GET, 27) M(changes_reply, 29, MSG_CHANGES_REPLY, 27) \
	M(open_check, 73, MSG_OPEN_CHECK, 27)  /* leader to access server: is the file open there? */ \
	M(open_answer, 74, MSG_OPEN_CHECK, 27)
#define MSG_SNAPSHOT_QUERIES(M) M(q_base, 166, MSG_Q_BASE, 27) /* -> r_base */
#define MSG_SNAPSHOT_CHANGES(M) \
	M(op_snapshot, 167, MSG_OP_SNAPSHOT, 27) /* -> r_snapshot: snapshots or clones, at one instant */ \
	M(op_pinned, 168, MSG_OP_PINNED, 27)     /* -> r_status: the holder tells what is retained */ \
	M(op_fence, 169, MSG_OP_FENCE, 27)       /* -> r_snapshot: nobody else has the file open */
#define MSG_SNAPSHOT_REPLIES(M) M(r_base, 170, MSG_R_BASE, 27) M(r_snapshot, 171, MSG_R_SNAPSHOT, 27)

/* --- access server to core server --- */

/* The holder's list of pinned epochs, PIN_BYTES each and ascending. The server stores it unless it has one of a
 * later epoch, and prunes the retained pages that no listed epoch sees and whose `keep` is below `epoch`. OK:
 * both are durable. PENDING: ask again. stamped: enum stamping. */
#define MSG_PINS(X) X(u64, file) X(u64, map) X(u64, epoch) X(u8, stamped) X(span, pins)
#define MSG_PINS_REPLY(X) X(u16, status) X(u64, file) X(u64, epoch) X(u64, seal)

/* The pages of the blocks in [first, last] that the epoch `at` sees with a stamp above `since`; with since 0
 * also those with data and stamp 0. It needs no lease, and is admitted like a read with `at`. The reply covers
 * whole blocks, and ends once it has `max` runs or has taken long enough. runs: CHANGE_RUN_BYTES each,
 * ascending. next: the first block that is not covered, if there are `more`. */
#define MSG_CHANGES_GET(X) \
	X(u64, file) X(u64, map) X(u64, at) X(u64, since) X(u8, block_shift) X(u64, first) X(u64, last) \
	X(u32, max)
#define MSG_CHANGES_REPLY(X) X(u16, status) X(u64, file) X(u64, next) X(u8, more) X(span, runs)

/* --- catalog --- */

/* In a grant, with an exclusive lease on a stamped file. pins: as in MSG_PINS. base: of a clone, LAYER_BYTES
 * each. retained: pages that only snapshots and clones see. due: bits of enum pins_due. */
#define PINNING_FIELDS(X) X(span, pins, 27) X(span, base, 27) X(u64, retained, 27) X(u8, due, 27)

/* placed: the asker wants to read the base, and needs `places`. */
#define MSG_Q_BASE(X) OP_FIELDS(X) X(u64, ino) X(u8, placed)
/* base: LAYER_BYTES each. taken: when, in ns since 1970. snapshots, retained: of the file, or of the origin of
 * a snapshot. places: one for each layer, under a shared lease on it (RECALL_PLACE). BUSY: ask again. */
#define MSG_R_BASE(X) \
	REPLY_FIELDS(X) X(u8, sharing) X(u8, damaged) X(u64, taken) X(u32, snapshots) X(u64, retained) \
	X(span, base) X(span, places)

/* files: for each u64 source, u8 length, its new name in `dir`. flags: enum snapshot_flag. uid: of the caller.
 * gid, mode, umask, home: of clones, as in op_create. The leader sets `refusal` and `which` if it gives up. */
#define MSG_OP_SNAPSHOT(X) \
	OP_FIELDS(X) X(u64, dir) X(span, files) X(u8, flags) X(u32, uid) X(u32, gid) X(u32, mode) \
	X(u16, umask) X(u16, home) X(u64, now) X(u8, refusal) X(u8, which)
/* refusal: enum snapshot_refusal; the status is OK then too. which: the index of the file that caused it.
 * server: that holds it or has it open, or 0. ino: the first new file. */
#define MSG_R_SNAPSHOT(X) REPLY_FIELDS(X) X(u8, refusal) X(u8, which) X(u32, server) X(u64, ino)

/* done: bits of enum pins_due that the grant had, and that were carried out. */
#define MSG_OP_PINNED(X) OP_FIELDS(X) X(u64, ino) X(u64, epoch) X(u64, retained) X(u8, done)

/* Raises the file's generation. The leader sets `open_at` if another access server has it open. */
#define MSG_OP_FENCE(X) OP_FIELDS(X) X(u64, ino) X(u8, flags) X(u32, uid) X(u32, open_at)
#define MSG_OPEN_CHECK(X) X(u64, session) X(u64, ino) X(u64, id) X(u8, open)
