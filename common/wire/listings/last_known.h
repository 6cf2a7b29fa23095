/* What the catalog last knew of files, for listings: the records of q_last_known and of IOCTL_LAST_KNOWN.
 *
 * Asking takes no lease, ends no session and recovers nothing, so it fences no writer and waits for no home
 * (trap A9). The price is that P3 does not hold. Nothing that changes or copies a file may rely on them. */
#pragma once

#include "common/base/bytes.h"
#include "common/wire/level.h"

#define KNOWN_DEPTH_MAX 4
#define KNOWN_CURSOR_BYTES (8 * KNOWN_DEPTH_MAX) /* for each level, the cookie of the entry that came last */
#define KNOWN_PATH_BYTES 1024
#define KNOWN_VALUE_BYTES_MAX 1024
#define KNOWN_RECORDS_BYTES 15048 /* in one answer: an ioctl's argument is below 16 KiB */

enum known_flag {
	KNOWN_HELD = 1,    /* `server` has the exclusive lease, and may have closed the file since */
	KNOWN_OPEN = 2,    /* that server says so, or somebody has a lock. Other readers are not known */
	KNOWN_OLD = 4, /* its writer does not answer or is gone: size and times may be any since it began */
	KNOWN_UNCLEAN = 8, /* the next open or read recovers it */
	KNOWN_WAITS = 16, /* ... after its home has come back, or after a takeover */
	KNOWN_SNAPSHOT = 32,
	KNOWN_CLONE = 64,
	KNOWN_DAMAGED = 128,
};

/* Encoded in this order and little-endian, each span behind its length as u16. */
struct last_known {
	uint64_t ino, size, used, mtime, ctime; /* in bytes, and in ns since 1970 */
	uint32_t mode, uid, gid, flags;
	uint32_t server; /* the access server that holds it, held it when it failed, or has a lock; or 0 */
	struct span name; /* the path below the one that was asked for; empty for that one itself */
	struct span host; /* the machine of `server` */
	struct span value; /* of the extended attribute that was asked for; empty if absent or too long */
};

uint32_t last_known_bytes(const struct last_known *k);
void last_known_put(uint8_t *p, const struct last_known *k); /* also over the record that it was taken from */
bool last_known_take(struct cursor *c, struct last_known *out);

#define KNOWN_FILES_MAX (KNOWN_RECORDS_BYTES / 64) /* in one answer: no record is shorter */

/* In writer_answer: u64 ino, size, used, mtime, ctime; u8 open. */
#define WRITER_FILE_BYTES 41
