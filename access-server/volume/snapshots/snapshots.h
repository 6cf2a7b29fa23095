/* Snapshots: what a snapshot or clone reads from its origins (docs/internals/snapshots.md).
 *
 * All of it happens under a lease on the reading file, and under none on the origins' data. It ends with that
 * lease. Results come through a function or a wake-up, never from within the call that asks. */
#pragma once

#include "access-server/volume/engine/engine.h"
#include "common/wire/snapshot.h"

struct file_snapshots {
	struct view *view; /* NULL: its base was not needed under this lease */
};

struct vol_snapshots {
	struct view *views;
};

/* --- view.c: the layers, and where they lie --- */

/* How far the base shows through. False: that is being asked for, and the file is woken afterwards. */
bool view_limit(struct file *f, uint64_t *out);
bool view_base(struct file *f, struct base *out); /* the same for all layers, as the catalog has them */
int view_error(const struct file *f); /* why the base cannot be read at present; 0: no reason is known */
bool view_busy(const struct file *f); /* the catalog or a core server is being asked */
bool view_names(const struct file *f, uint64_t origin); /* as a layer */
void view_end(struct file *f);        /* all its reads have ended */
void views_recalled(struct volume *v, uint64_t origin); /* its place may change */

/* --- base_read.c --- */

struct base_read;

/* Reads the whole pages [from, to) of a block. done() is called once, unless the read is freed before.
 * ahead: nobody waits for it yet, so it has the lowest priority, and is not hedged. */
struct base_read *base_read_start(struct file *f, uint64_t no, uint32_t from, uint32_t to, bool ahead,
                                  void (*done)(void *ctx), void *ctx);
/* After that, with the limits that the file has now. Copies [off, off + len) of the block, within one page.
 * Returns 0 or a negative errno. */
int base_read_copy(const struct base_read *r, uint32_t off, uint32_t len, uint8_t *out);
struct slice base_read_whole(const struct base_read *r); /* all its pages if one reply has them; or no buffer */
void base_read_free(struct base_read *r);                /* may be NULL */

/* --- survey.c: which pages have data, or have changed --- */

struct extent {
	uint64_t off, end;
	bool hole;
};

/* All that lies in [from, to), ascending and disjoint, in whole pages. It may reach beyond the limit. */
struct extents {
	uint64_t since, from, to;
	struct extent *all;
	size_t n;
};

/* The extents around `pos`, which is below the limit. since 0: where the base has data. Otherwise what the
 * first layer has changed after that epoch. NULL: they are being asked for, and the file is woken afterwards;
 * or see view_error(). The result is valid until the next event. */
const struct extents *survey_at(struct file *f, uint64_t since, uint64_t pos);
/* The first that ends above `pos`, or NULL. */
const struct extent *extent_from(const struct extents *e, uint64_t pos);
