/* A program that makes drawn metadata calls below one directory, one after the other, and compares every
 * answer with the model of check_tree.h. Its random numbers are its own. */
#pragma once

#include "tests/sim/history/check_tree.h"
#include "tests/sim/clients/client.h"

#define TREE_KINDS_MAX 16
#define TREE_STEPS_MAX 4 /* calls that one tree_user_call() makes */

struct tree_user {
	struct cluster *c;
	struct client *cl;       /* makes the next call */
	struct random random;
	struct tree tree;
	uint64_t ino[TREE_INODES];
	uint8_t told[TREE_INODES]; /* the sites whose kernel knows it, a bit each */
	unsigned last;           /* the inode that the last call was about */
	unsigned faithful;       /* chance of 1000 that the next one is, too */
	unsigned weight[TREE_KINDS_MAX];
};

/* Makes the top directory. Freed with mem_free(). */
struct tree_user *tree_user_new(struct client *cl, uint64_t seed);
void tree_user_call(struct tree_user *u);
/* An fsync of the inode, which counts if it succeeds. */
int tree_user_sync(struct tree_user *u, unsigned inode);

enum tree_loss {
	TREE_LOST_NOTHING,
	TREE_LOST_UNSYNCED,
	TREE_LOST_DATA, /* ... and sizes and times of files that nobody had open, whatever a later fsync says */
};

/* Walks the whole tree through u->cl. */
void tree_user_compare(struct tree_user *u, enum tree_loss loss);
