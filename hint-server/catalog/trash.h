/* What the catalog knows of deleted inodes (docs/internals/trash.md).
 *
 *   named --loses its last name--> open --op_orphan_gone--> kept --op_trash_purge--> removed, or PIN_KEPT
 *     ^                             | ^------a writer returns--' |
 *     '------op_trash_restore-------+----------------------------'
 *
 * With the trash off, op_orphan_gone removes them at once. Times are ms on the trash's clock, a counter that
 * the leader advances by its monotonic time. */
#pragma once

#include "common/wire/msg.h"
#include "common/wire/snapshot.h"

#define TRASH_SMALL_BYTES (64u << 10)
#define TRASH_CAUSE_SHOWN_MS (3600u * 1000)

struct catalog;

/* Why kept files are purged. The numbers are stored. From TRASH_CROWDED on they go before their time. */
enum trash_cause { TRASH_ORDERED, TRASH_EXPIRED, TRASH_CROWDED, TRASH_SPACE, TRASH_QUOTA, TRASH_CATALOG };

/* Each project has a queue for each size, by age. A directory is in none while a deleted inode names it. */
enum trash_queue { TRASH_QUEUE_NONE, TRASH_QUEUE_SMALL, TRASH_QUEUE_LARGE };

/* since: the log entry from which on answers count that nobody has it open. pages: as counted in its sum. */
#define DELETED_RECORD(X) \
	X(u64, dir) \
	X(u64, index) \
	X(u64, since) X(u64, wall) X(u64, kept_at) X(u64, pages) X(u8, kept) X(u8, queue) X(u8, unwanted)

/* cause, gave_way_at: of the last purge before its time, until TRASH_CAUSE_SHOWN_MS have passed; else 0. */
#define TRASH_RECORD(X) X(u64, entries) X(u64, pages) X(u64, gave_way_at) X(u8, cause)

#define X(kind, name) FIELD_##kind(name)
struct catalog_deleted {
	uint64_t ino;
	DELETED_RECORD(X)
	char name[NAME_BYTES_MAX + 1];
};
struct catalog_trash { /* the kept inodes of one project */
	project_t project;
	TRASH_RECORD(X)
};
#undef X

bool catalog_deleted(struct catalog *c, uint64_t ino, struct catalog_deleted *out); /* open or kept */
/* In the order of (dir, ino), and so project by project. Begin with zeros. */
bool catalog_deleted_next(struct catalog *c, struct catalog_deleted *at);
bool catalog_deleted_in(struct catalog *c, uint64_t dir); /* any had its last name there */
/* Its former path, as catalog_path_of() gives one. Also takes an inode that has a name. */
MUST_CHECK int catalog_deleted_path(struct catalog *c, uint64_t ino, char *out, size_t size, unsigned *entries);
/* The `index` of the deletion that was undone, if that is how the inode got its name; else 0. */
uint64_t catalog_undeleted(struct catalog *c, uint64_t ino);

uint64_t catalog_trash_clock(struct catalog *c);
bool catalog_trash_from(struct catalog *c, unsigned project, struct catalog_trash *out); /* or the next one */
/* Of all that the project's members see; so with 0 of all projects. */
struct catalog_trash catalog_trash_sum(struct catalog *c, project_t project);

struct trash_place { /* begin with kept_at and ino 0 */
	project_t project;
	enum trash_queue queue;
	uint64_t kept_at, ino;
};
bool catalog_trash_queued_next(struct catalog *c, struct trash_place *at);

/* Where the inode would get its name: in its directory or, if that is deleted, in one that has taken its path
 * and gives the same rights. The status is that of op_trash_restore:
 *   STALE       it is not deleted, or gone for good
 *   NOT_FOUND   its directory is deleted, and has to be restored first
 *   NOT_PERMITTED  something else has the path of its directory, or of a directory its own
 *   EXISTS      the name is taken
 *   PENDING     a directory whose path an equal one has taken: its entries can be restored there
 *   MOVED       a directory that would change its group of local durability, or nest one
 *   SEALED      users might reach it there who could not when it was deleted
 *   RANGE       a snapshot of a file that has SNAPSHOTS_MAX */
enum status catalog_restore_plan(struct catalog *c, const struct catalog_deleted *d, uint64_t *dir);
