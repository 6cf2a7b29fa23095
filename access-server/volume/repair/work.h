/* Calls among the files of repair/. */
#pragma once

#include "access-server/volume/state.h"

struct copy;

/* --- repair.c, repair_poll.c --- */
void repair_succeeded(struct file *f);   /* a copy succeeded, so there is hope */
void repair_note_lost(const struct copy *c); /* the pages that the copy has found nowhere, if any */
void repair_poll_soon(struct volume *v); /* another file can be repaired */
void repair_told_soon(struct volume *v); /* so can one in which a core server has reported a bad page */

/* --- setback.c --- */
void setback_repair(struct file *f, enum setback_cause cause, server_id_t server);
void setback_move(struct file *f, enum setback_cause cause, server_id_t server);
enum setback_cause setback_of_server(struct volume *v, server_id_t server); /* that takes no copies */

/* --- bad_pages.c --- */
void bad_pages_take(struct file *f); /* marks them as stale; needs the exclusive lease */
void bad_pages_forget(struct volume *v, uint64_t ino);
void bad_pages_give_up(struct volume *v, uint64_t ino); /* the file is no longer held for them */

/* --- pins.c, mend.c --- */
bool pins_busy(const struct file *f); /* a background lease is kept for that */
void pins_stop(struct file *f);
void mend_add(struct file *f, const struct bad_page *page); /* a retained one; needs the exclusive lease */
void mend_stop(struct file *f);

/* --- background.c --- */
/* Holds a file for background work. NULL: it is in use here, or too many are held. */
struct file *background_add(struct volume *v, struct background *t, uint64_t ino);
void background_drop_refused(struct background *t); /* drops files whose lease was refused */

/* --- move.c --- */
void follow_start(struct volume *v);
void move_stop(struct volume *v);
void move_poll(struct volume *v);  /* asks which files are to be moved, and begins */
void move_ended(struct volume *v); /* a file that was held to be moved was released */
/* Goes on with a wanted move of a file that is held and repaired as far as possible. False: no move is
 * wanted, or a replica is still out of sync. */
bool move_go(struct file *f);

/* --- move_plan.c --- */

/* Where the file lies after the move that is wanted. */
struct move_plan {
	const struct map *map;
	uint16_t site[SLOTS];
	unsigned k;   /* number of the replica that moves, unless the file is fitted */
	bool fitted;  /* to the shape of the map (SITE_FITTED) */
	bool shared;  /* the number of the replica on a new server differs from block to block */
};

/* False: the map is being fetched. plan.k = SITES_WANTED: such a move is not possible. */
bool move_plan(const struct file *f, struct move_plan *out);
bool move_fills(const struct file *f, const struct move_plan *p, const struct map_server *s); /* with blocks */
/* True if a replica that does not leave is out of sync, and has to be repaired first. */
bool move_others_lag(const struct file *f);
/* True if one is out of sync that the move can leave as it is. */
bool move_carries(const struct file *f, const struct move_plan *p);
/* Adds the marks of the replicas that stay to `out`, by the slots of the new layout. False: they leave too few
 * replicas there. */
MUST_CHECK bool move_carry_marks(const struct file *f, const struct move_plan *p, struct stale_map *out);
/* For a release, whose marks are all in the file's stale map. True if the block would lose a current replica,
 * and have no usual quorum of them by `stale`, the stale map of the new layout. */
bool move_weakens(const struct file *f, const struct move_plan *p, const struct stale_map *stale, uint64_t no);
/* True if it would do so unless the move's targets have the block. */
bool move_needs_block(const struct file *f, const struct move_plan *p, uint64_t no);

/* --- move_fill.c --- */
enum fill_state { FILL_RUNS, FILL_READY, FILL_FAILED };
/* continues; calls resync_schedule() when it has to be called again */
enum fill_state fill_run(struct file *f);
bool fill_ready(const struct file *f);
/* It has failed for lack of space, on a server that holds copies for a move by an older map. */
bool fill_needs_tidying(const struct file *f);
void fill_note_setback(struct file *f); /* if a target is being filled, or has to catch up */

void fill_pause(struct file *f); /* stops it; if it is ready, only its copies, and writes are still noted */
void fill_stop(struct file *f);
