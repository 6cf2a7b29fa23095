/* Whether a file has lost too many replicas. The status and `distcloud file recover` judge alike. */
#pragma once

#include "hint-server/quorum/state.h"

struct new_disks {
	struct hint *h;
	uint64_t ino;
	const struct stale_map *stale;
};

/* True if too many of its replicas are on new disks, so that what is left may be incomplete. */
bool hint_file_lost(struct hint *h, const struct catalog_inode *i);

bool loss_is_blank(const void *ctx, server_id_t id); /* ctx: a struct new_disks */
unsigned loss_empty_replicas(struct hint *h, const struct catalog_inode *i,
                             const struct stale_map *stale); /* as bits */
/* The next run from *at on for which every replica in `whole` is stale: the others have the newest version. */
bool loss_next_older(const struct stale_map *stale, unsigned whole, uint64_t *at, struct stale_run *run);
/* True if the holder is away. Its session ends when somebody needs the file. */
bool loss_holder_gone(struct hint *h, const struct catalog_inode *i);
/* True if two replicas are needed to recover the file. If it was given back clean, one that is not stale is
 * enough to restore the others. */
bool loss_needs_two(struct hint *h, const struct catalog_inode *i, const struct stale_map *stale,
                    unsigned whole);
