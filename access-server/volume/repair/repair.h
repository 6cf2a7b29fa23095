/* Repair: resyncs replicas that are out of sync, and moves replicas to other servers (traps A4, A5, A8).
 *
 * Only the holder of the exclusive lease does either. Files that nobody uses are held for background work, and
 * released as soon as anybody wants them. */
#pragma once

#include "access-server/volume/engine/engine.h"
#include "common/wire/setback.h"
#include "common/wire/stale.h"

#define MOVERS_MAX 16    /* files whose replicas are moved at the same time, without being in use */
#define REPAIRS_MAX 32   /* the same for files that are repaired */
#define BAD_PAGES_MAX 64 /* the core servers report the others again later */
#define COMPARE_REQUESTS_MAX 64

struct file_repair {
	struct repair *run;
	bool found_lagging;            /* by the recovery with which this lease began */
	nsec_t repaired_at;            /* under this lease, to the end, or a move stopped; 0: neither */
	bool wanted;                   /* a reader has noticed that the file needs repair */
	bool only;                     /* the file is held for background work and nothing else */
	struct background *background; /* vol_repair.repairs or .moving, or NULL */
	struct {
		bool wanted;
		bool follows;      /* its writer: nobody has ordered it */
		uint16_t from, to; /* sites, as in op_move */
		uint64_t map;
	} to_move;           /* a move that begins when all replicas are in sync (move.c) */
	struct pins_work *pins;        /* pins.c; NULL: the file is not stamped, or not held */
	struct mend *mend;             /* mend.c; NULL: no retained page is known to be bad */
	struct fill *fill;   /* move_fill.c */
	nsec_t follow_after; /* its home is not moved here before */
};

struct vol_repair {
	struct background { /* files held only for background work */
		struct file *file[REPAIRS_MAX];
		unsigned n;
	} repairs, moving;
	struct repair *queue; /* files that wait until they may copy, or resync a server */
	uint64_t copies_ended; /* vol_recovery.copies_ended at the last tick */
	uint64_t passed_bytes; /* kept by records on their way to the targets of moves (move_follow.c) */
	struct vol_timer poll;
	struct session_call call;
	bool asking;
	uint64_t cursor;
	struct bad_page { /* as core servers reported them */
		uint64_t ino, block;
		server_id_t server;
		uint32_t page;
		uint64_t stamp, keep; /* keep 0: it is a live page */
		bool missed;          /* a lease has ended without taking it */
	} bad_page[BAD_PAGES_MAX];
	unsigned bad_pages;
	struct vol_timer told; /* takes their files */
	struct compare_request { /* of a core server's scrub */
		uint64_t ino;
		server_id_t server;
		nsec_t until;
	} compare[COMPARE_REQUESTS_MAX];
	struct session_call move_call;
	bool move_asking;
	uint64_t move_ino; /* the file in the op_move that is under way */
	struct vol_timer follow;
	struct setback setback; /* the latest, which heartbeats tell until */
	nsec_t setback_until;
};

/* --- repair.c --- */

void repair_on_timer(struct volume *v, struct vol_timer *t); /* of resync_schedule() */
void repair_note_recovered(struct file *f);
void repair_note_blank(struct file *f);                      /* after OUTCOME_BLANK */
void repair_soon(struct file *f); /* the lease was just granted */
/* Until when repair goes on in spite of a recall; 0: it stops. */
nsec_t repair_turn(const struct file *f);
void repair_stop(struct file *f);
void repair_lease_ends(struct file *f); /* also ends a move */
void repair_tick(struct volume *v); /* a waiting file begins for each copy that has ended */
void repair_peer_up(struct volume *v, server_id_t peer);

/* --- repair_poll.c, bad_pages.c, background.c: files that nobody uses --- */

void repair_init(struct volume *v);
void repair_fini(struct volume *v);
void bad_page_reported(struct volume *v, const struct msg *m); /* by a core server */
bool bad_pages_pending(const struct file *f);
void background_goes_on(struct file *f, bool goes_on); /* under the next lease, or not: it was refused */
void background_ended(struct file *f); /* its lease was released */
void background_used(struct file *f);  /* a program here uses the file: its lease becomes an ordinary one */

/* --- compare.c --- */

void compare_requested(struct volume *v, const struct msg *m);

/* --- pins.c --- */

void pins_step(struct file *f); /* of a stamped file */

/* --- proof.c --- */

void proofs_peer_down(struct volume *v, server_id_t peer);

/* --- setback.c --- */

void setback_report(const struct volume *v, struct msg_heartbeat *hb);

/* --- move.c, move_fill.c --- */

bool move_begin(struct volume *v, uint64_t ino, uint16_t from, uint16_t to, uint64_t map); /* vol_move() */
void move_refused(struct file *f); /* by the catalog: the next release moves nothing */
void fill_note_write(struct file *f, uint64_t no);
void fill_note_settled(struct record *r); /* it is about to be freed */
void fill_peer_down(struct volume *v, server_id_t peer);
/* In PHASE_SETTLE, without records. True: the release waits for the last copies of a move, and is woken. */
bool fill_holds_release(struct file *f);
void fill_confirm(struct file *f); /* before a release: ends the move if a replica that stays lags */
/* Makes the release carry out the move. `stale` is a copy of the stale map, and becomes what is stale after
 * the move. False: there is nothing to move. */
bool fill_release(const struct file *f, struct msg_op_release *m, struct stale_map *stale);
/* Sets *id to the placement_id() of the replica that will be on `s`. False: none will be. */
bool fill_placement(const struct file *f, server_id_t s, uint64_t *id);
