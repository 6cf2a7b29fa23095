/* Checker of P14: what a guest finds at its start is what a power cut of its last host could have left.
 *
 * The guest's state is a row of cells: pieces of data, sizes and names. It changes no cell twice at a time.
 * Without a takeover no confirmed change may be missing. After one there has to be a moment, the cut, such that
 * all that was confirmed before it is there, and nothing that began after it. */
#pragma once

#include "common/base/base.h"

#define CUT_CELLS 512
#define CUT_CHANGES_MAX (1u << 16)
#define CUT_NEVER UINT32_MAX
#define CUT_WHY_BYTES 200

struct cut_change {
	uint64_t value;
	uint32_t cell;
	uint32_t before;                     /* the cell's previous change, or CUT_NEVER */
	uint32_t begun, returned, confirmed; /* stamps */
	nsec_t begun_at, confirmed_at;
	bool seen;                           /* by another site */
};

struct cut_cell {
	uint64_t base; /* what the guest found at its start */
	uint32_t last; /* its newest change, or CUT_NEVER */
	bool strict;   /* it is in no group, so no takeover excuses a loss */
	bool unknown;  /* a call of an earlier guest may still change it */
};

struct cut_history {
	struct cut_cell cell[CUT_CELLS];
	uint32_t stamp, changes;
	char old_read[CUT_WHY_BYTES]; /* another site has read less than was confirmed; "": none has */
	struct cut_change change[CUT_CHANGES_MAX];
};

void cut_start(struct cut_history *h, const uint64_t base[CUT_CELLS]);
uint64_t cut_newest(const struct cut_history *h, uint32_t cell);

/* A call takes a stamp, and then makes its changes. They follow each other in `change`. */
uint32_t cut_stamp(struct cut_history *h);
void cut_change(struct cut_history *h, uint32_t cell, uint64_t value, nsec_t now);
void cut_return(struct cut_history *h, uint32_t first, uint32_t n, bool confirms, nsec_t now);
/* An fsync of these cells returns, which had that stamp. */
void cut_flush(struct cut_history *h, uint32_t cell, uint32_t cells, uint32_t begun, nsec_t now);
/* Another site's read returns, which had that stamp. No value but 0 is written twice to a cell that is read. */
void cut_read(struct cut_history *h, uint32_t cell, uint64_t value, uint32_t begun);

/* Returns in how many cells a takeover has dropped confirmed changes, or -1 and a sentence. */
int cut_check(const struct cut_history *h, const uint64_t found[CUT_CELLS], bool taken_over, nsec_t lag,
              char why[CUT_WHY_BYTES]);
