/* The part of msg.h by which core servers fetch images of the catalog from a hint server, which is never
 * relayed, and by which a restore ends. */
#pragma once

#define MSG_BACKUPS(M) \
	M(backup, 35, MSG_BACKUP, 26) \
	M(backup_reply, 36, MSG_BACKUP_REPLY, 26) /* [payload]: the bytes from `off` on */

#define MSG_RESTORE_CHANGES(L) L(op_restored, 149, MSG_OP, 26) /* the administrator ends a restore */

/* An image is known by its time and its log index. time_ms 0 asks which is the newest, and gets no bytes. */
#define MSG_BACKUP(X) X(u64, time_ms) X(u64, index) X(u64, off)
/* NOT_FOUND: there is no such image. every_ms: the time between two images; 0: none are written. */
#define MSG_BACKUP_REPLY(X) \
	X(u16, status) X(u64, time_ms) X(u64, index) X(u64, bytes) X(u64, off) X(u64, every_ms)
