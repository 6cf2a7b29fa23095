/* Copying one block from one replica to another, for recovery and repair (traps A1, A5, B2). */
#pragma once

#include "access-server/volume/state.h"

enum copy_result {
	COPY_DONE,    /* the target has the version of the source, copy.at */
	COPY_AGAIN,   /* something changed meanwhile, or a server did not answer in time */
	COPY_AHEAD,   /* the target outranks the source, so it must not be repaired */
	COPY_BAD,     /* a page is bad at the source, and nobody else who was asked has it */
	COPY_DROPPED, /* no setback: it is cancelled, or the way that would have spared a link has failed */
};

enum page_state {
	PAGE_LEAVE,   /* the target has it already */
	PAGE_ZERO,
	PAGE_WANTED,  /* to be read from the source */
	PAGE_GOT,
	PAGE_SKIPPED, /* bad at the source, but the target has it */
	PAGE_BAD,     /* wanted, and bad at the source */
	PAGE_KEPT,    /* like PAGE_BAD, but the target keeps what it has */
};

enum { SOURCE, TARGET };

/* copy_ahead.c */
struct copy_ahead {
	uint64_t step;
	struct rpc *rpc;               /* the request for its checksums, */
	struct msg_read_reply *reply;  /* ... or else the answer */
};

struct copy {
	struct copy *prev, *next;      /* in a list of whoever started it */
	struct file *f;
	uint64_t no;
	unsigned from, to;             /* replica numbers */
	server_id_t server[SLOTS];
	server_id_t into;              /* the target, if it is not the present server of replica `to`; else 0 */
	uint64_t closed;               /* what `closed` becomes on the target; 0: the same as at the source */
	enum priority priority;
	bool whole;                    /* copies all pages, not only those with other checksums */
	uint8_t spare;                 /* bits: replicas that are asked for pages that are bad at the source */
	uint8_t passed_over;           /* bits: a recovery has dropped their versions, which may be newer */
	bool may_lose;                 /* a page that nobody has becomes an unreadable one of the target, if
	                                * all spares were asked and none has more than the source */
	bool completes_quorum;         /* ... even where the target can read its own, since a quorum needs it */
	uint8_t sources;               /* bits: replicas that may take the place of `from` to spare a link */
	void (*done)(struct copy *c, enum copy_result result); /* has to call copy_free() */
	void (*eased)(struct copy *c); /* optional: its charge has fallen, so another copy may begin */
	void *ctx;

	struct version at;             /* version of the source */
	struct version old;            /* version of the target */
	uint64_t at_closed, old_closed;
	uint8_t *present[2];           /* bits: which pages the source has, and the target */
	uint8_t *sums[2];
	uint64_t *stamps[2];               /* of each page, if the file is stamped */
	uint64_t step;                     /* the pin whose pages are being copied; 0: the live ones */
	uint64_t live;                     /* with it: the epoch of the source's version */
	uint64_t *live_stamps;             /* ... and the stamps of its pages */
	uint64_t same_until;               /* ... and the last epoch that sees the same; 0: all do */
	uint64_t replayed;                 /* the target has the history of the pins up to this epoch, */
	uint64_t missed;                   /* ... except from this one on, which the source lacks; or 0 */
	uint8_t spares;                    /* `spare`, for each step anew */
	uint32_t sent;                     /* pages of earlier steps */
	bool stepped;                      /* the target has taken one, which has changed its version */
	bool comparable;               /* the target could tell its checksums */
	bool forgot;                   /* the target has lost the block, and with it its version */
	uint8_t *page;                 /* enum page_state of each */
	uint32_t first, pages;         /* the range of pages to be read, */
	uint32_t wanted;               /* ... and how many of these are */
	uint16_t *slot;                /* where each is in `data`, in pages */
	struct iobuf *data;
	uint32_t page_at, page_end;    /* the range that is being read now */
	unsigned spare_now;
	uint8_t *fits;                 /* bits: pages of the spare replica that may help */
	bool unasked, newer;           /* a spare replica could not be asked; one has a newer version */
	bool bad;                      /* a page was found nowhere, */
	bool target_reads;             /* ... and the target may be able to read its own version of it */
	bool at_once;                  /* the source sends its pages together with the checksums */
	bool again;                    /* it did not, and has to: the block was written in between */
	uint32_t bytes;                /* how much memory it may need */
	uint32_t charge;               /* what it counts as: less, while it replays small steps */
	uint32_t counted;              /* of `bytes`, in the rate at which copies end */
	bool retains;                  /* the block's records are kept until the copy is done */
	struct rpc *rpc;
	bool spares_link;              /* for that it has another source than it was given, or a route */
	struct route *route;           /* not NULL: the source sends the pages to the target itself, */
	struct rpc *forwarded;         /* ... whose answer this waits for */
	struct copy_ahead ahead;
	nsec_t began;                  /* its present step, or when the source last told of progress */
	struct vol_timer timer;
};

/* True if another copy may begin: their number and size are limited for all files together, for background
 * work by the measured rate. Recovery does not ask. */
bool copy_has_place(const struct file *f, uint64_t no, enum priority priority);
/* How long the next background copy has to wait. Nobody waits for these: they serve moves, and files that are
 * not in use. Their rate is limited by the operator, and while the write buffer is half full there are no
 * more than `busy_copies` at once. */
nsec_t copy_pause(const struct volume *v, unsigned busy_copies);
void copy_pay(const struct copy *c); /* counts it against that rate */
void copy_start(struct copy *c); /* f, no, from, to, done, and others as needed, have to be set */
void copy_free(struct copy *c);
void copy_note_lost(const struct copy *c); /* calls unreadable_add() for pages that were found nowhere */
uint32_t block_len(const struct file *f, uint64_t no);
unsigned copy_source_flags(const struct file *f); /* of a read from the replica that has the winner */

/* --- between copy.c and copy_salvage.c --- */
void copy_end(struct copy *c, enum copy_result result);
bool copy_same_sum(const struct copy *c, uint32_t p);
struct msg copy_request(const struct copy *c, unsigned replica, unsigned flags, uint32_t first, uint32_t pages);
void copy_read(struct copy *c, unsigned replica, unsigned flags, uint32_t first, uint32_t pages,
               bool (*done)(struct rpc *rpc, const struct msg *m));
/* Checks an answer. False: the caller returns *finished at once, since the answer does not help or the copy
 * has ended. */
bool copy_take(struct rpc *rpc, const struct msg *m, bool *finished);
void copy_got_page(struct copy *c, uint32_t p, const uint8_t *data);
void copy_install(struct copy *c);  /* the last step: sends everything to the target */
/* Fills in an install for the pages in that state. copy_install_free() follows. */
void copy_install_fill(const struct copy *c, enum page_state sent, struct msg_install *m);
void copy_install_free(struct msg_install *m);
bool copy_on_installed(struct rpc *rpc, const struct msg *m);
void copy_read_pages(struct copy *c); /* the wanted ones, and then installs them */
void copy_read_source(struct copy *c); /* forgets what was read of it, and begins with its checksums */
void copy_source_sums(struct copy *c, const struct msg *m); /* goes on with these; the copy may end */
bool copy_on_source_sums(struct rpc *rpc, const struct msg *m);

/* --- copy_forward.c --- */

bool forward_choose(struct copy *c); /* may change the source. False: ask again soon */
bool forward_pages(struct copy *c);  /* false: they have to be read and installed */
bool forward_goes_on(const struct copy *c); /* false: a usual copy should take its place */
void forward_cancel(struct copy *c); /* that holds for this copy from now on; it does not end here */

/* --- copy_ahead.c --- */

void ahead_ask(struct copy *c, uint64_t step); /* 0: no step follows */
bool ahead_take(struct copy *c);               /* true: copy.step goes on with what was asked */
void ahead_drop(struct copy *c);

/* --- copy_history.c --- */

/* False: the reply has none. */
bool history_take_stamps(struct copy *c, unsigned which, const struct msg_read_reply *r);
bool history_may_differ(const struct copy *c);  /* some pin is newer than the target */
bool history_begins(struct copy *c);            /* true: a step comes before the source's live pages */
uint64_t history_step_after(const struct copy *c);    /* the present one; 0: the live pages */
void history_goes_on(struct copy *c, bool installed); /* the target has the state of the step */
bool history_page_is_live(const struct copy *c, uint32_t p); /* what is being copied is the live page, too */
void history_lacks(struct copy *c);             /* the source has not */
/* Fills in what a stamped file needs. The caller frees m->stamps. */
void history_install(const struct copy *c, struct msg_install *m);

void copy_bad_pages(struct copy *c); /* looks for them elsewhere, then calls copy_install() or copy_end() */
