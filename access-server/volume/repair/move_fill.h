/* What move_fill.c, move_catch_up.c and move_follow.c share. */
#pragma once

#include "access-server/volume/recovery/copy.h"
#include "access-server/volume/repair/server_resync.h"
#include "access-server/volume/repair/work.h"

#define COPIES_FILE 4
#define PASSES_MAX 8
#define LITTLE 16      /* if no more blocks than that differ, they are left to the repair after the move */
#define FAILURES_MAX 16
#define LACKS_MAX 65536

struct target {
	server_id_t id;
	uint16_t site;
	bool listed;              /* from now on its missing blocks are noted in `lacks` */
	bool installed; /* it has got a copy, so it looks for blocks that belong elsewhere after this epoch */
	struct stale_map lacks;   /* only bit 0 is used */
};

/* The rounds of move_catch_up.c. */
struct catch_up {
	unsigned target; /* where the round has got to: that target, */
	uint64_t next;   /* ... from this block on */
	unsigned copies; /* that this round has begun */
	unsigned rounds;
	nsec_t round_began;
	server_id_t behind; /* the target that was last found to lack something */
	bool is_near; /* the rest is copied while the file's requests wait */
	nsec_t held_at,
		copied_at; /* when they began to wait for that, and when a target last confirmed something */
};

struct fill {
	struct file *f;
	struct move_plan plan;
	struct target *target;
	unsigned targets, at;     /* `at` is the one that is being filled */
	unsigned pass, failures;
	bool missed;              /* the latest pass of copies has left out a block */
	enum setback_cause cause; /* of the latest failure that has a known one */
	bool strays;              /* the target has blocks that belong there neither now nor after the move */
	nsec_t progress_at;       /* when a target began, or a copy last succeeded */
	struct server_resync resync; /* of the target */
	unsigned next;            /* among the blocks that differ there */
	struct copy *copies;
	unsigned running;
	struct catch_up catch_up;
	struct passed *passed; /* records that are on their way to closed targets, oldest first */
	struct stale_map carried; /* for the release: the marks of the replicas that stay */
};

/* Begins to copy a block to a target. False: it does not belong there, or has no source. */
bool fill_copy(struct fill *fill, server_id_t to, uint64_t no, enum priority priority,
               void (*done)(struct copy *c, enum copy_result result));
void fill_end_copy(struct fill *fill, struct copy *c, enum copy_result result); /* `done` has to call it */
void fill_drop_copies(struct fill *fill);
/* True if the block may be copied there now. If the target has no space the move fails. */
bool fill_has_space(struct fill *fill, server_id_t to, uint64_t no);
/* True if the block is missing on server `to` and belongs there after the move. Sets *leaves to the replica
 * that `to` takes over, or to an empty slot. */
bool fill_brings(const struct fill *fill, uint64_t no, server_id_t to, unsigned *leaves);
void target_lacks(struct target *t, uint64_t no);

/* --- move_catch_up.c --- */

bool catch_up_run(struct fill *fill); /* once all targets are closed. True: the handover may begin */

/* --- move_follow.c --- */

/* True if target i learns of a write only when its record has settled. */
bool follows(const struct fill *fill, unsigned i);
nsec_t follow_lag(const struct fill *fill); /* the age of the oldest record that is on its way; 0: none is */
void follow_cancel(struct fill *fill); /* the targets then lack what they have not confirmed */
