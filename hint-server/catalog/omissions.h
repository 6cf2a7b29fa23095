/* Omissions: the names that a directory has lost, and that a restore from the trash cannot bring back
 * (docs/internals/trash.md). They are recorded from LEVEL_OMISSIONS on.
 *
 * A directory has at most one omission for each name, that of the latest deletion. Those for which the list has
 * no room are counted in one omission without a name. A deleted directory keeps all of them, and becomes one
 * omission of its parent when it is purged. Any other forgets each a while after its time in the trash would
 * have ended. */
#pragma once

#include "hint-server/catalog/trash.h"

/* Small entries (enum trash_queue) get only a quarter of each limit, so that disks still find room. */
#define OMISSIONS_OF_DIRECTORY_MAX 64u
#define OMISSIONS_MAX 40000u
/* Entries of one deletion expire one by one, so the first is remembered for that much longer, or for the
 * trash's time if that is shorter. */
#define OMISSION_GRACE_MS (3600u * 1000)

/* The numbers are stored, and continue those of enum trash_cause. */
enum omission_cause {
	OMISSION_TRASH_OFF = TRASH_CATALOG + 1,
	OMISSION_LINKED, /* the file had another name */
};

/* index, deleted: the log entry and the wall time of the deletion. purged: a wall time; 0: unknown.
 * since: when its time began, on the trash's clock. entries: of a directory, the omissions that it had.
 * In the omission without a name, `entries` is the count and `deleted` is the earliest of them. */
#define OMISSION_RECORD(X) \
	X(u64, ino) \
	X(u64, index) \
	X(u64, deleted) X(u64, purged) X(u64, since) X(u64, entries) X(u32, mode) X(u8, sharing) X(u8, cause)

struct catalog_omission {
	uint64_t dir;
#define X(kind, name) FIELD_##kind(name)
	OMISSION_RECORD(X)
#undef X
	char name[NAME_BYTES_MAX + 1];
};

/* The first directory after that one which has any. Begin with 0. */
bool catalog_omissions_next_dir(struct catalog *c, uint64_t after, uint64_t *dir);
/* Those of one directory, in the order of their names. */
bool catalog_omission_first(struct catalog *c, uint64_t dir, struct catalog_omission *out);
bool catalog_omission_next(struct catalog *c, struct catalog_omission *at);
/* What was deleted before this entry of the log may lack more than its omissions say. */
uint64_t catalog_omissions_from(struct catalog *c);
