/* Planted bugs of the block store. Each breaks one rule of trap A13, or P7, and a test must find it. */
#pragma once

#include "common/base/planted.h"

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
	STORE_BUG_SCRUB_STARVES,   /* a scrub rests until the disk could be idle */
};
