/* State of one recovery: recovery.c gathers and closes, recovery_list.c asks which blocks there are,
 * recovery_decide.c decides and copies. */
#pragma once

#include "access-server/volume/recovery/copy.h"
#include "common/wire/intent_log.h"

enum rec_state {
	REC_SEALING,
	REC_LISTING,
	REC_READY,   /* sealed, complete and listed: it counts */
	REC_BLANK,   /* sealed, but it does not have all of the file, or is left out: it does not count */
	REC_EMPTY,   /* the same, but it counts, because loss was accepted */
	REC_CLOSED,  /* `closed` = this epoch is durable there */
};

struct rec_entry {
	uint64_t no;
	struct rank rank;
	bool holes;
	uint32_t pages;
};

struct rec_server {
	struct recovery *r;
	server_id_t id;
	unsigned sites;         /* bits: replicas that are in its site */
	enum rec_state state;
	bool complete;          /* from the answer to the seal */
	uint64_t boot;          /* likewise; it stands for the disk */
	uint32_t disconnects;   /* peer.disconnects at that time */
	uint64_t closed;        /* of the whole file there, also for blocks that are absent */
	struct rec_entry *entry; /* in ascending order */
	unsigned n, capacity;
	unsigned listed;        /* entries of earlier lists; those behind them are to be merged */
	bool newer;             /* asked to leave out what all replicas have, */
	bool told;              /* ... which it knows */
	bool more;              /* asked for some of that since */
	uint64_t left;          /* one past the last block that it left out; 0: none */
	uint64_t left_pages;    /* how many these blocks have, */
	bool uncounted;         /* ... but that is not known */
	uint8_t *these;         /* blocks that it left out and another server did not, 8 bytes each */
	unsigned these_n, these_max, these_told;
	unsigned excepts;       /* how many blocks differ from the winner there */
	bool only_source;       /* it is full, and too many do: it gets no copy, and is not closed */
	struct rpc *rpc;
};

struct rec_block {
	UT_hash_handle hh;
	uint64_t no;
	server_id_t server[SLOTS];
	struct rank winner;
	uint32_t pages;         /* how many pages the winner has */
	unsigned source;        /* a replica that has the winner */
	unsigned known;         /* bits: replicas whose server counted when the block was decided */
	unsigned good;          /* bits: replicas that have the winner */
	unsigned left;          /* bits: those in `known` that had the block, or all of the file */
	unsigned unreadable;    /* bits: the newest version there has a bad page, and does not count */
	unsigned last_copy;     /* bits: those of them that can read a page which the winner has lost */
	unsigned must;          /* bits: replicas that must get the winner: their CLOSE is full */
	bool judged;
	bool waits;             /* too few replicas are known to decide */
	bool holes;
};

enum rec_phase { REC_GATHER, REC_COPY, REC_ATTR, REC_CLOSE };

struct recovery {
	struct file *f;
	enum rec_phase phase;
	unsigned servers;
	struct rec_server *server;
	struct rec_block *blocks;
	struct vol_timer turn;      /* continues to decide, which is done in parts: */
	unsigned gathered, gathered_entry; /* up to here the lists were taken over, */
	bool judging;               /* then the blocks are decided, up to: */
	struct rec_block *judge_next;
	struct rec_block *copy_next;
	struct copy *copies;
	unsigned copying;
	struct vol_timer retry;     /* no copy begins until then, since a full server has refused one */
	bool copy_failed;           /* since the last progress */
	bool met_full;              /* a server has refused a copy for lack of space */
	bool only_usual;            /* it tries to close on the usual quorums, though more may be listed */
	struct vol_timer patience;  /* ends the waiting for servers that may still answer */
	struct vol_timer widen;     /* looks again whether the servers that are here need another quorum, */
	nsec_t widen_at;            /* ... which is asked for from then on */
	struct vol_timer deadline;  /* without progress until then another epoch has to begin */
	struct attr_record attr;
	struct rpc *attr_rpc;
	bool attr_known;            /* `attr` is the record to go on with, */
	bool attr_search;           /* ... but blocks may tell of a larger size than this one, */
	struct version attr_at;     /* ... which has this version */
	unsigned attr_tried;
	bool attr_doubt;            /* a newer one was passed over, which may have been flushed */
	bool attr_lost;             /* the newest one cannot be read: `attr` is older, or the catalog's */
	struct rec_log {
		struct rpc *rpc;
		unsigned slot, tried; /* the replica that is being read; bits: those that have a bad page */
		uint32_t at;          /* how far that has come, */
		struct span pages;    /* ... and what it has brought */
		bool read, bad;
		struct intents intents;
	} log;
};

/* Sealed and listed, but not closed yet. */
static inline bool rec_open(const struct rec_server *s)
{
	return s->state == REC_READY || s->state == REC_EMPTY;
}

static inline bool rec_counts(const struct rec_server *s)
{
	return rec_open(s) || s->state == REC_CLOSED;
}

/* --- recovery_quorums.c --- */

bool rec_holds(const struct file *f, unsigned slots);   /* a block may be closed on these */
bool rec_decides(const struct file *f, unsigned slots); /* ... and they also have all that was flushed */
/* True if some blocks might not be decided by the servers that count, or by those that are closed. */
bool rec_some_wait(struct recovery *r, bool closed);
/* Before the decision. True while it has to wait for another quorum; rec_consider() is called again. */
bool rec_widens(struct recovery *r);
/* True if the others that count can decide and close every block. Before the decision, and after it. */
bool rec_can_do_without(struct recovery *r, struct rec_server *s);
/* A block cannot be copied to that server. If a move would help, the `slots` that have it become a quorum. */
void rec_list_winners(struct recovery *r, unsigned slots, server_id_t full);
/* The same if it lacks more blocks than a close can name: the others become quorums. It is only a source. */
void rec_list_others(struct recovery *r, struct rec_server *full);
void rec_leave_sources(struct recovery *r); /* every block is decided and copied: they count no more */
void rec_copy_failed(struct recovery *r); /* fewer replicas may be enough afterwards */

/* --- recovery_log.c --- */

bool rec_log_decides(struct recovery *r, unsigned slots); /* these have all that the log has confirmed */
bool rec_log_confirmed(const struct recovery *r, unsigned slots); /* what only they have may be among that */
bool rec_log_expects_home(struct recovery *r); /* before the decision: it has not answered, but still may */
/* After the copies. True: the log is being read, and rec_copied() is called again. */
bool rec_log_reads(struct recovery *r);
void rec_log_timed_out(struct recovery *r); /* if it was being read, the next recovery asks for smaller parts */
enum log_wait rec_log_waits(struct recovery *r);
void rec_log_replay(struct recovery *r); /* the versions of the blocks are known, and nothing else is written */
void rec_log_free(struct recovery *r);

/* --- recovery_list.c --- */
void rec_list(struct rec_server *s);   /* calls rec_consider() when the server has told its blocks */
const struct rec_entry *rec_find(const struct rec_server *s, uint64_t no);
/* Before the decision. True if the lists do not do for it: whole ones are asked for, and rec_consider() is
 * called again. */
bool rec_lists_lack(struct recovery *r);
bool rec_left(const struct recovery *r, uint64_t from); /* blocks from this one on were left out */
uint64_t rec_left_pages(const struct recovery *r); /* of blocks that nobody listed */
/* Notes the block if servers left it out, which have to be asked for their version of it. */
bool rec_note_left_out(struct recovery *r, const struct rec_block *rb);
/* After the decision has begun: asks for blocks that were left out, those noted or all from this one on. False:
 * there are none. Calls rec_decide_more(). */
bool rec_list_left_out(struct recovery *r);
bool rec_list_rest(struct recovery *r, uint64_t from);

void rec_consider(struct recovery *r); /* decides, if enough servers have told their blocks */
bool rec_partial(struct recovery *r);  /* some blocks would have to wait for missing servers */
struct rec_server *rec_server(struct recovery *r, server_id_t id);
struct rec_block *block_of(struct recovery *r, uint64_t no); /* makes it, if no list had it */
bool rec_copies_travel(struct recovery *r); /* pages are on their way, and no copy is in trouble */
void rec_decide(struct recovery *r);   /* takes over the lists, decides the blocks, and starts copying */
void rec_decide_more(struct recovery *r); /* the same for blocks that were listed since */
void rec_copy_some(struct recovery *r);
/* Every block is on a quorum: begins the next phase. */
void rec_copied(struct recovery *r);
void rec_progress(struct recovery *r); /* puts off the deadline */
/* Ends this recovery; the next one waits for all servers that may have the record. */
void rec_attr_wait(struct recovery *r);

void recovery_fail(struct file *f); /* ends the recovery; the lease is released, and the next holder recovers */
void recovery_free(struct recovery *r);
