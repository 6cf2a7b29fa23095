/* What a list of all files needs of the catalog. Getters only; each call reads a bounded number of records. */
#pragma once

#include "hint-server/catalog/catalog.h"

#define TREE_PATH_BYTES 4096
#define TREE_DEPTH_MAX (TREE_PATH_BYTES / 2)

/* A walk through a tree, depth first. Its cookies alone say where it is, so it can go on after the catalog has
 * changed. As with find(1), what is renamed meanwhile may be missed or met twice. */
struct tree_walk {
	unsigned depth; /* 0: it has ended */
	struct tree_level {
		uint64_t dir, cookie; /* of the entry that was met last */
		uint32_t path_len;    /* of the directory */
	} level[TREE_DEPTH_MAX];
	char path[TREE_PATH_BYTES]; /* of that entry */
};

enum tree_step { TREE_FILE, TREE_OTHER, TREE_TOO_LONG /* for a path: left out, with all below it */ };

/* `path` stands before all names, and is shorter than TREE_PATH_BYTES. The `n` cookies are those of the levels
 * of an earlier walk. They may be any numbers. */
void tree_begin(struct catalog *c, struct tree_walk *w, uint64_t dir, const char *path, const uint64_t *cookie,
                unsigned n);
/* With TREE_FILE, *ino is a regular file, and *name its name in w->path. */
enum tree_step tree_next(struct catalog *c, struct tree_walk *w, uint64_t *ino, const char **name);

/* The next inode that may be without a name: a deleted one, an orphan, or an origin of snapshots or clones. */
bool catalog_nameless_next(struct catalog *c, uint64_t after, uint64_t *ino);

struct catalog_history {
	server_id_t wrote_by; /* last; 0: none has */
	uint64_t origin;      /* of a clone; else 0 */
	unsigned snapshots;   /* that have a name */
	bool kept;            /* it stays only for its snapshots and clones */
};

bool catalog_history(struct catalog *c, uint64_t ino, struct catalog_history *out);
uint64_t catalog_snapshot_origin(struct catalog *c, uint64_t ino); /* 0: it is no snapshot */
bool catalog_left_locks(struct catalog *c, uint64_t ino, session_id_t ended); /* it had some when it ended */
