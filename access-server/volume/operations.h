/* The operations of the volume, one row each: its name in logs, where it runs, and what it does. The volume and
 * its front ends go by the traits, and name an operation only where it differs from others with the same
 * ones. */
#pragma once

#include <stdbool.h>

enum vol_route {
	ROUTE_FILE,   /* waits for the file's step, and for the lease that it needs: a row in io/ops.c */
	ROUTE_NAMES,  /* a row in names/names.c */
	ROUTE_LOCKS,
	ROUTE_HANDLE, /* runs at once, whatever the lease does */
	ROUTE_SYNC,
};

enum vol_trait {
	TRAIT_READS_DATA = 1,    /* needs a shared lease, and follows earlier writebacks of mappings */
	TRAIT_CHANGES_DATA = 2,  /* of `ino`, from `off` on: needs the exclusive lease */
	TRAIT_CHANGES_ATTR = 4,  /* of `ino` */
	TRAIT_CHANGES_NAME = 8,  /* `name` in the directory `ino` */
	TRAIT_AFTER_WRITES = 16, /* follows earlier writebacks, although it reads no data */
	TRAIT_ONCE = 32,         /* it is not idempotent */
};

#define VOL_OPS(X) \
	X(LOOKUP, "lookup", ROUTE_NAMES, 0) \
	X(GETATTR, "getattr", ROUTE_FILE, 0) \
	X(SETATTR, "setattr", ROUTE_FILE, TRAIT_CHANGES_ATTR | TRAIT_ONCE) \
	X(READLINK, "readlink", ROUTE_NAMES, 0) \
	X(CREATE, "create", ROUTE_NAMES, TRAIT_CHANGES_NAME | TRAIT_ONCE) \
	X(LINK, "link", ROUTE_NAMES, TRAIT_CHANGES_NAME | TRAIT_ONCE) \
	X(UNLINK, "unlink", ROUTE_NAMES, TRAIT_CHANGES_NAME | TRAIT_ONCE) \
	X(RMDIR, "rmdir", ROUTE_NAMES, TRAIT_CHANGES_NAME | TRAIT_ONCE) \
	X(RENAME, "rename", ROUTE_NAMES, TRAIT_CHANGES_NAME | TRAIT_ONCE) \
	X(OPEN, "open", ROUTE_FILE, 0) \
	X(CLOSE, "release", ROUTE_HANDLE, TRAIT_AFTER_WRITES | TRAIT_ONCE) \
	X(READ, "read", ROUTE_FILE, TRAIT_READS_DATA) \
	X(WRITE, "write", ROUTE_FILE, TRAIT_CHANGES_DATA) \
	X(FSYNC, "fsync", ROUTE_FILE, TRAIT_AFTER_WRITES) \
	X(FLUSH, "close", ROUTE_HANDLE, TRAIT_AFTER_WRITES) \
	X(READDIR, "readdir", ROUTE_NAMES, 0) \
	X(STATFS, "statfs", ROUTE_NAMES, 0) \
	X(GETXATTR, "getxattr", ROUTE_NAMES, 0) \
	X(LISTXATTR, "listxattr", ROUTE_NAMES, 0) \
	X(SETXATTR, "setxattr", ROUTE_NAMES, TRAIT_CHANGES_ATTR) \
	X(REMOVEXATTR, "removexattr", ROUTE_NAMES, TRAIT_CHANGES_ATTR) \
	X(GETLK, "getlk", ROUTE_LOCKS, 0) \
	X(SETLK, "setlk", ROUTE_LOCKS, 0) \
	X(FALLOCATE, "fallocate", ROUTE_FILE, TRAIT_CHANGES_DATA) \
	X(SEEK, "seek", ROUTE_FILE, TRAIT_READS_DATA) \
	X(SNAPSHOT,    "snapshot",    ROUTE_NAMES,  TRAIT_CHANGES_NAME | TRAIT_ONCE) \
	X(ORIGIN,      "origin",      ROUTE_NAMES,  0) \
	X(CHANGES,     "changes",     ROUTE_FILE,   TRAIT_READS_DATA) \
	X(FENCE,       "fence",       ROUTE_NAMES,  0) \
	X(SCHEDULES, "schedules", ROUTE_NAMES, 0) \
	X(SYNC, "sync", ROUTE_SYNC, 0) \
	X(LAST_KNOWN, "last-known", ROUTE_NAMES, 0) \
	X(DISCARD, "discard", ROUTE_NAMES, 0)

enum vol_op {
#define X(op, name, route, traits) VOL_##op,
	VOL_OPS(X)
#undef X
};

const char *vol_op_name(enum vol_op op);
enum vol_route vol_op_route(enum vol_op op);
bool vol_op_has(enum vol_op op, unsigned traits); /* any of them */
