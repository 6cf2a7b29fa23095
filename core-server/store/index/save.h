/* What a checkpoint writes into the kv (index/save.c). */
#pragma once

#include "core-server/store/state.h"

struct moved {
	struct blk *blk;           /* next to write */
	struct file *file;
	nsec_t began;              /* of the transaction */
	unsigned removing;         /* transactions that were full of records of deleted files */
	bool left;                 /* some of it is for the next checkpoint */
};

/* Within a transaction. *done: this was the rest. */
MUST_CHECK int moved_put_some(struct store *s, struct moved *m, bool *done);
/* With the last one: replay begins at the cut. */
MUST_CHECK int moved_put_start(struct store *s);
