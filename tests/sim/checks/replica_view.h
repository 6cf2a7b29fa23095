/* What the disks and the catalog have of some files, read from their stores. A server that is down keeps the
 * last state that it showed. The view only follows; check_committed.h judges it. */
#pragma once

#include "common/topology/quorums.h"
#include "tests/sim/world/cluster.h"

#define VIEW_FILES 32u
#define VIEW_DATA_BLOCKS 16u /* later blocks are not followed */
#define VIEW_ATTR VIEW_DATA_BLOCKS
#define VIEW_BLOCKS (VIEW_DATA_BLOCKS + 1)

struct stored_block {
	struct rank rank; /* a version's epoch counts as its `closed` */
	bool damaged;
};

struct stored_file {
	bool known; /* the rest was read from the present disk */
	bool exists, complete;
	bool doubted; /* the disk went back, and the record does not say so yet */
	uint64_t placement;
	struct stored_block block[VIEW_BLOCKS];
};

struct view_file {
	uint64_t ino;    /* 0: the entry is free */
	unsigned blocks; /* so many data blocks are followed */
	bool placed;     /* the catalog has the file, and the following is what it says */
	bool held, unclean;
	bool consent; /* a loss was accepted, and no release has ended that */
	bool moving;  /* there is a newer map */
	uint64_t epoch, map;
	uint16_t site[SLOTS];
	uint32_t moved[SLOTS];
	slot_sets_t listed, usual;
	struct view_place {
		struct node *at[SLOTS];
		unsigned stale; /* slots with a stale bit, a named server, or a flag in the inode */
	} place[VIEW_BLOCKS];
	struct stored_file *on[NODES_MAX];
};

struct view_disk {
	bool lost; /* it was wiped or rolled back, and its server has had no session since */
	uint32_t life;
	uint64_t complete_from;
};

struct replica_view {
	uint64_t applied; /* of the catalog that was read last */
	bool refilling;   /* ... it has not yet marked all files for a new disk */
	struct view_disk disk[NODES_MAX];
	struct view_file file[VIEW_FILES];
};

/* The replicas of one block. */
struct view_replicas {
	unsigned complete; /* the slots that would count in a recovery */
	struct rank rank[SLOTS];
};

#define FOR_EACH_VIEW_BLOCK(b, f) \
	for (unsigned b = 0; b < VIEW_BLOCKS; b = b + 1 == (f)->blocks ? VIEW_ATTR : b + 1)

static inline uint64_t view_block_number(unsigned b)
{
	return b == VIEW_ATTR ? BLOCK_ATTR : b;
}

struct view_file *view_find(struct replica_view *v, uint64_t ino); /* NULL: it is not followed */
/* Follows at least so many blocks of the file from now on. NULL: too many files are followed. */
struct view_file *view_follow(struct replica_view *v, uint64_t ino, unsigned blocks);
void view_forget(struct view_file *f);

void view_read_disk(struct replica_view *v, struct view_file *f, struct node *n);
void view_lose_disk(struct replica_view *v, const struct node *n);
void view_read_inode(struct view_file *f, struct cluster *c, struct catalog *catalog);

bool view_is_complete(const struct replica_view *v, const struct view_file *f, const struct node *n);
struct view_replicas view_replicas(const struct replica_view *v, const struct view_file *f, unsigned b);
