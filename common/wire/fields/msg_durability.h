/* The part of msg.h that is about local durability (docs/internals/local-durability.md). */
#pragma once

#define MSG_DURABILITY_QUERIES(M) M(q_durability, 161, MSG_Q_DURABILITY, 27) /* -> r_durability */

#define MSG_DURABILITY_CHANGES(M, L) \
	M(op_log, 162, MSG_OP_LOG, 27) /* -> r_durability: the holder lists its intent log, or removes it */ \
	L(op_durability, 163, MSG_OP_DURABILITY, 27) /* the setting of a file or directory */ \
	L(op_takeover, 164, MSG_OP_TAKEOVER, 27)     /* recoveries may do without the home of these logs */

#define MSG_DURABILITY_REPLIES(M) M(r_durability, 165, MSG_R_DURABILITY, 27)

/* group: the file or directory whose setting holds for this inode; 0: none. lag_ms 0: the setting is being
 * taken back. Both are true until the catalog's number of `settings` rises, or the file gets another name. log:
 * it has an intent log. home: the slots that confirm by it; 0 after a takeover. */
#define DURABILITY_FIELDS(X) \
	X(u32, settings, 27) X(u64, group, 27) X(u32, lag_ms, 27) X(u8, log, 27) X(u8, home, 27)

/* Why a recovery could not decide the log. UNREADABLE: it has met a bad page, although it needed no home. */
enum log_wait { LOG_WAITS_NOT, LOG_WAITS_SILENT, LOG_WAITS_BLANK, LOG_WAITS_BAD_PAGE, LOG_WAITS_UNREADABLE };

/* waits: enum log_wait. writer: ... while a program has the file open for writing. */
#define MSG_Q_DURABILITY(X) OP_FIELDS(X) X(u64, ino) X(u8, waits) X(u8, writer)
#define MSG_R_DURABILITY(X) REPLY_FIELDS(X) DURABILITY_FIELDS(X)
/* home 0: the log is empty, and goes. NOT_FOUND: the file is in no group. NO_SPACE: that has too many logs. */
#define MSG_OP_LOG(X) OP_FIELDS(X) X(u64, ino) X(u64, epoch) X(u8, home)
/* lag_ms 0: the default again. takeover_s 0: only by the operator. */
#define MSG_OP_DURABILITY(X) OP_FIELDS(X) X(u64, ino) X(u32, lag_ms) X(u32, takeover_s)
/* files: TAKEOVER_FILE_BYTES each. timed: by the group's setting, not by the operator. */
#define MSG_OP_TAKEOVER(X) OP_FIELDS(X) X(u64, group) X(span, files) X(u64, wall) X(u8, timed)
#define TAKEOVER_FILE_BYTES 16 /* u64 ino, u64 the epoch in which its log was listed */
