/* Opens a store: checks that its files belong together, and redoes the journal. */
#pragma once

#include "common/disk/disk.h"

struct store;

void replay_start(struct store *s, void (*done)(void *ctx, int rc), void *ctx);
void replay_free(struct store *s);

/* Opening on a file system that refuses writes. */
struct early {
	struct disk_req sync;
	bool begun;
	bool told;                 /* the owner has heard that the store is open */
};

void open_early(struct store *s); /* a write of the opening waits for room */
