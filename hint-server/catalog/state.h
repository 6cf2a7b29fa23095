/* The catalog's state in memory, and the form of a handler. Not for other modules.
 *
 * Errors of the kv stick in catalog.rc, and reads then find nothing: handlers stay straight-line
 * code, and catalog_apply() fails as a whole. Handlers check first and change afterwards, so a
 * refused request changes nothing. */
#pragma once

#include "hint-server/catalog/operations.h"
#include "hint-server/catalog/projects.h"
#include "hint-server/catalog/records/records.h"

#define SWEEP_DEFAULT 1024
#define DIRENT_BYTES 22 /* in a listing: u64 ino, u64 next cookie, u32 type, u16 name length */

struct catalog {
	struct kv *kv;
	int rc;                /* first error of the kv since the batch began */
	bool batch;
	bool meta_dirty;
	struct meta meta;
	struct map *map;       /* version meta.map */
	struct map *old_map[3]; /* registry.c: versions looked at lately, decoded; NULL: none */
	unsigned used_old_map; /* the last one used: it is not replaced */
	struct {
		uint64_t by, to;        /* maps compared last (rebalance.c) */
		uint64_t left, differs; /* bit per site: a server has left it; its servers or shares differ */
		uint64_t renamed;       /* ... a server of it is on another machine */
		uint64_t has_sites;     /* that the file's project may use */
		project_t project;
		struct map_safety had, has;
	} compared;
	uint64_t index;        /* of the entry being applied */
	struct session_record session; /* of the op being applied */
	session_id_t *ending;  /* ended sessions with leases left to tidy, ascending */
	size_t endings;
	struct swept {
		session_id_t session; /* the one being tidied: */
		uint64_t ino;         /* done up to this */
	} swept;
	struct catalog_policy policy;
	uint32_t settings;     /* catalog_settings() */
	struct catalog_projects projects;
	struct catalog_restored restored;
	bool refilling;        /* files of new disks still have to be marked stale */
	bool accepts;          /* some file's loss was accepted; otherwise op_accept_loss.c need not look */
	struct given {         /* ids.c: ids not used yet, of all sessions, as in the records */
		session_id_t session;
		uint64_t first, end, map;
	} *given;
	size_t givens;
	bool given_known;
	const struct catalog_watch *watch;
	void *watch_ctx;
	uint64_t parent_read; /* the directory that prefetch.c read last */
	uint8_t *scratch;
	size_t scratch_bytes;
};

/* --- op_*.c: each answers with the status and fills *reply --- */

typedef enum status catalog_op(struct catalog *c, const struct msg *op,
                               struct catalog_reply *reply);

#define OP(name, ...) catalog_op name;
CATALOG_OPERATIONS(OP)
#undef OP

/* --- check_trash.c --- */

const char *trash_fault(struct catalog *c, uint64_t *ino); /* what is wrong, of that inode; NULL: nothing */

/* --- query.c --- */

uint32_t dirents_bytes(const struct msg_q_readdir *q); /* the most that its answer has */
