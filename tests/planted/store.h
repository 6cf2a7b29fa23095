/* Planted bugs of the block store. Each breaks one rule of trap A13, P7 or P13, and a test must find it. */
#pragma once

#include "tests/planted/planted.h"

enum store_bug {
	STORE_BUGS = PLANTED_STORE,
	STORE_BUG_SYNC_RETRIED,    /* a failed sync is tried again, and success then counts */
	STORE_BUG_IN_PLACE,        /* large writes overwrite committed pages in place */
	STORE_BUG_NO_DATA_SYNC,    /* a commit does not wait for its large writes to be synced */
	STORE_BUG_EARLY_CUT,       /* the journal is cut before the index is durable */
	STORE_BUG_SUMS_UNCHECKED,  /* P7: data that does not fit the sums it came with is taken */
	STORE_BUG_MERGE_BLIND,     /* P7: a part of a page is written into whatever the disk gives */
	STORE_BUG_RECORD_UNSYNCED, /* P1: a record counts as durable when it is written */
	STORE_BUG_SECTOR_FINAL,    /* P7: a sector that cannot be read stops the server */
	STORE_BUG_READ_BLIND,      /* P7: what the disk gives is sent with the sum it should have */
	STORE_BUG_SCRUB_RESTLESS,  /* a scrub does not rest while others use the disk */
	STORE_BUG_SCRUB_PLACE_AHEAD, /* its place passes scattered pages that it has not read */
	STORE_BUG_SCRUB_STARVES,   /* a scrub rests until the disk could be idle */
	STORE_BUG_PLACE_SHARED,    /* S1: a small write keeps the place of the page that it retains */
	STORE_BUG_NOT_RELOGGED,    /* S1: a page that is only in the journal is retained by its place */
	STORE_BUG_FREES_RETAINED,  /* S2: every place that leaves a page table is freed */
	STORE_BUG_REPLAY_DECIDES,  /* S2: replay retains what the index has, whatever the record says */
	STORE_BUG_RETAINS_FREELY,  /* S3: an overwrite that retains a page reserves none */
	STORE_BUG_PRUNE_RESERVES,  /* S3: pruning needs space */
	STORE_BUG_NO_HORIZON,      /* S4: a late list of pins prunes the pages of newer snapshots */
	STORE_BUG_STEP_MENDS,      /* S6: the first step of a copy ends a block's damage */
	STORE_BUG_CLONE_UNMARKED,  /* S15, S18: nothing but its attribute record says that a file is a clone */
	STORE_BUG_LIVE_INSTEAD,    /* S16: an epoch whose page is not retained gets the live one */
	STORE_BUG_BASE_IS_HOLE,    /* S18: a rescue takes a block of a base that no store has for a hole */
	STORE_BUG_CLONE_FILLS,     /* S20: the rest of an inherited page is filled with zeros */
	STORE_BUG_UNSTAMPED_TAKEN, /* S23: a stamped block takes a change without stamps */
	STORE_BUG_FORMAT_STAYS,    /* stamped records are written into a store that 0.2.0 would open */
	STORE_BUG_ONE_FILE_SYNCED, /* P1: a sync leaves out the further data files */
	STORE_BUG_ZEROS_WAIT,      /* B7: zeros in a part of a page wait until a full disk has space */
	STORE_BUG_ACCEPTED_WAITS,  /* B7: a write whose grant is gone waits until a full disk has space */
	STORE_BUG_START_UNSYNCED,  /* P1: a start counts large data as durable because it can be read */
	STORE_BUG_GENERATION_UNSAVED, /* P1: the index does not record the data disk's generation */
	STORE_BUG_OLD_INDEX_OPENS, /* P1: a start does not compare the index with what the data disk knows */
	STORE_BUG_DAMAGE_UNMARKED,    /* a bad superblock does not mark the index */
	STORE_BUG_BLOCKS_UNSUMMED,    /* the range sums leave the block records out */
	STORE_BUG_TABLES_UNCHECKED,   /* a page table is not compared with its block's record */
	STORE_BUG_SETTLED_OUTLIVES,   /* A8: what all replicas were said to have still counts after a restart */
};
