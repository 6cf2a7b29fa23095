/* How much of the catalog is read in one turn of the loop. A turn ends with a tick. */
#pragma once

#include "hint-server/catalog/catalog.h"

struct hint;
struct request;
struct rlog_entry;

struct turns {
	nsec_t queries_took;        /* in this turn */
	uint64_t entry;             /* index of the log entry that is applied next, */
	struct catalog_ahead ahead; /* ... and how far its files are read */
};

/* query_run(), if this turn has time for it. */
void turn_query(struct hint *h, struct request *r);
/* False: `until` came before the entry's files were read, and it has to be applied in a later turn. */
bool turn_fits_entry(struct hint *h, const struct rlog_entry *e, uint64_t index, nsec_t until);
/* Returns when the next one is needed. */
nsec_t turn_ends(struct hint *h, nsec_t now);
