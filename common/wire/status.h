/* What answers say: the verdicts of the protocols. */
#pragma once

/* The numbers are fixed: they are sent and stored. */
#define STATUS_LIST(X) \
	X(OK, 0, "ok") \
	X(FENCED, 1, "server has no session") \
	X(SEALED, 2, "a higher epoch sealed the file") \
	X(GAP, 3, "replica is behind the named predecessor") \
	X(AHEAD, 4, "replica is ahead of what was sent") \
	X(WRONG_MAP, 5, "file is placed by another map version") \
	X(UNKNOWN, 6, "server was not told it holds this file completely") \
	X(NO_SPACE, 7, "no space") \
	X(BAD_PAGE, 8, "stored page fails its checksum") \
	X(DISK, 9, "disk out of service") \
	X(BUSY, 10, "limit reached, try again") \
	X(NOT_LEADER, 11, "no leader known") \
	X(NO_SESSION, 12, "session unknown or ended") \
	X(INVALID, 13, "malformed or senseless request") \
	X(MOVED, 14, "target's version moved; start again") \
	X(LOST, 15, "taken by another since") \
	X(NOT_FOUND, 16, "no such entry") \
	X(EXISTS, 17, "entry exists") \
	X(NOT_DIR, 18, "not a directory") \
	X(IS_DIR, 19, "is a directory") \
	X(NOT_EMPTY, 20, "directory not empty") \
	X(NAME_TOO_LONG, 21, "name too long") \
	X(TOO_MANY_LINKS, 22, "too many links") \
	X(NO_ATTR, 23, "no such extended attribute") \
	X(AGAIN, 24, "lock is held, would block") \
	X(DEADLOCK, 25, "lock would deadlock") \
	X(STALE, 26, "file is gone") \
	X(LOOP, 27, "would put a directory under itself") \
	X(FILE_TOO_BIG, 28, "file too big") \
	X(RANGE, 29, "buffer too small") \
	X(NOT_PERMITTED, 30, "operation not permitted") \
	X(PENDING, 31, "accepted, not durable yet") \
	X(OTHER_CATALOG, 32, "the hint servers have another catalog than before") \
	X(OLDER_CATALOG, 33, "the hint servers have an older copy of the catalog")

enum status {
#define X(name, code, text) STATUS_##name = (code),
	STATUS_LIST(X)
#undef X
};

const char *status_text(enum status s);
