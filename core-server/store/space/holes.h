/* Pages of the data file whose blocks the file system has back (holes.c). */
#pragma once

#include "common/disk/disk.h"
#include "core-server/store/format/grains.h"

struct store;

/* Their pages are `used`, so that nobody writes there. */
struct holes {
	struct grains given;       /* without blocks of the file system, or about to lose them */
	struct grains going;       /* chosen; in one of these steps: */
	size_t saving;             /* being written to the index by the running checkpoint */
	bool saved;                /* saved in the index: they may be discarded */
	size_t discarded;
	bool changed;              /* the index has an older list */
	bool unable;               /* the file system does not support it */
	bool busy;
	struct disk_req io;
};

/* Chooses free pages to give back, if the index would run out of space before the data file does. */
void holes_choose(struct store *s);
bool holes_step(struct store *s);        /* called from the loop. True: it needs a checkpoint */
void holes_saved(struct store *s);       /* the checkpoint that saved them has ended */
MUST_CHECK int holes_save(struct store *s);
MUST_CHECK int holes_load(struct store *s);
void holes_rebuild(struct store *s);     /* when `used` has all pages that are in use */
/* Up to so many of the given pages, of which there must be some, as `n` ranges of one file. The caller frees
 * them, after holes_filled() if they have blocks again. */
struct disk_range *holes_last(const struct store *s, uint64_t pages, struct disk_file **file, unsigned *n);
void holes_filled(struct store *s, const struct disk_range *v, unsigned n);
void holes_fini(struct store *s);
