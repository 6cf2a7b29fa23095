/* Shared by the files of the replica protocol only.
 *
 * Words: a change is *accepted* when it was handed to the store, *durable* when the store said so.
 * What peers are told are durable facts; what later requests are judged by is the accepted state. */
#pragma once

#include "common/topology/map.h"
#include <uthash.h>
#include <utlist.h>

#include "common/base/bytes.h"
#include "common/base/mem.h"
#include "common/base/trace.h"
#include "common/session/session.h"
#include "core-server/replica/replica.h"
#include "core-server/store/store_fetch.h"

#define FILES_CACHED_MAX 4096     /* idle file states kept; more only while busy */
#define CHANGES_MAX 65536         /* accepted, not durable */
#define READS_MAX 4096            /* in the store or waiting for a version */
#define READ_WAIT (50 * NSEC_MSEC) /* for an accepted version to become durable */
#define SEAL_WAITS_MAX 64         /* per file */
#define EXCEPTIONS_MAX 65536      /* per file */
#define LIST_ENTRIES_MAX 16384
#define LIST_FEW 256
/* A seal counts blocks up to this only: nobody needs more, and when a holder dies all its files are sealed at
 * once. */
#define SEAL_COUNT_MAX 64
#define PEERS_MAX 4096
#define GRANT_RETURN_AFTER (5 * NSEC_SEC) /* T: a peer gone for so long has lost its session */
#define BAD_MAX REPLICA_BAD_MAX
#define FORGETS_MAX 1024
#define COLLECT_BATCH 1000
#define COLLECT_EVERY NSEC_SEC
#define COLLECT_PAUSE (10 * NSEC_SEC) /* between two walks over all files */
#define TIDY_MAPS 4
#define TIDY_BLOCKS 1024 /* looked at in one tick */
#define TIDY_REPAIRS 16
#define SCRUB_SHORT NSEC_SEC          /* after a read found no buffer: requests go first */
#define DOUBT_BATCH 256
#define TELL_EVERY (10 * NSEC_SEC)    /* about pages that stay bad */
#define TELL_AT_ONCE_MAX 32           /* whose repair is awaited */
#define TOLD_IN_VAIN 4                /* after so many reports a page gives way to others */
#define TOLD_MAX 6                    /* then every 2^6 - 1 rounds */
#define COMPARING_MAX Q_HOLDERS_MAX   /* files whose comparison is awaited */
#define ASKERS_MAX 8                  /* peers remembered, to report bad pages to */

/* A change that the store refuses leaves what is accepted ahead of the disk, so there is room for all: up to
 * CHANGES_MAX, the exceptions of the last close behind them, and a record of each file sealed or deleted. */
static_assert(CHANGES_MAX + EXCEPTIONS_MAX + FILES_CACHED_MAX + CHANGES_MAX < STORE_REQS_MAX, "room for all");

/* Where a reply goes. */
struct origin {
	server_id_t peer, via;
	uint64_t id;
};

enum accepted_kind {
	CHANGE_WRITE,    /* MSG_WRITE; answered */
	CHANGE_INSTALL,  /* MSG_INSTALL; answered */
	CHANGE_KEEP,     /* keeps a block's `closed` from falling with a new file record */
	CHANGE_RECORD,   /* the file record; `close` says whether a MSG_CLOSE waits for it */
	CHANGE_DELETE,
	CHANGE_DROP,     /* of a block that lies elsewhere: of no epoch, every seal waits for it */
	/* These change no version and no record, so no seal waits for them: */
	CHANGE_MEND,     /* MSG_INSTALL with `mend`; answered */
	CHANGE_PINS,
	CHANGE_PRUNE,
};

/* An accepted change. In a list of its file or block. */
struct change {
	struct store_req req;
	struct replica *r;
	struct file_state *file;
	struct block_state *block; /* NULL: of the file */
	enum accepted_kind kind;
	uint64_t epoch;            /* of the request */
	uint64_t number;           /* in the order accepted, over all files */
	struct origin from;
	bool close;
	struct change *prev, *next;
};

struct block_state {              /* of a block with accepted changes */
	uint64_t block;
	struct change *changes;   /* in the order accepted; never empty */
	unsigned closes;          /* changes among them that set the block's `closed` */
	bool broken;              /* one failed: the others will, and the chain ends before it */
	UT_hash_handle hh;
};

struct seal_wait {
	struct origin from;
	uint64_t epoch;
	struct seal_wait *prev, *next;
};

struct file_state {
	file_id_t file;
	struct store_file rec;    /* accepted; rec.seal may be ahead of what is on its way to disk */
	bool exists;              /* a record is durable or accepted */
	bool gone;                /* the catalog said so: nothing is accepted any more */
	bool leaving;             /* being deleted, since its replica is in another site now */
	bool moved_here;          /* by the request its replica moved here: nothing is known of it */
	bool asked_since_seal;    /* the collector has asked the catalog, and no seal has come since */
	bool only_written;        /* nobody asked for a seal in the epoch of the seal: so nobody counts on
	                             more than what belongs here. False if that is not known */
	server_id_t writer;       /* who changed a block last; 0: not known */
	bool copied_behind;       /* the last copy that asked for checksums here was one of the background */
	unsigned installs;        /* accepted since the state was loaded */
	uint64_t seal_durable;
	unsigned busy;            /* changes and seal waits: never evicted while > 0 */
	unsigned changing;        /* changes of blocks, ... */
	unsigned older;           /* ... those in epochs below the seal */
	struct block_state *blocks;
	struct change *changes;   /* RECORD and DELETE */
	struct change *asides;    /* MEND, PINS and PRUNE */
	struct pruning *pruning;  /* pins.c; it keeps the file busy */
	uint64_t pruned;          /* the epoch of the list for which that has ended */
	struct seal_wait *seal_waits;
	unsigned n_seal_waits;
	UT_hash_handle hh;
};

struct read_state {
	struct store_read rd;
	struct replica *r;
	struct origin from;
	uint64_t epoch;
	struct version min;
	bool repair, rank;
	struct forward_copy *copy; /* not NULL: the pages go to another core server */
	enum priority priority;
	nsec_t due;               /* parked: it is given up; reading: its sender is told of progress */
	struct read_state *prev, *next;
};

struct peer {
	server_id_t id;
	uint64_t granted;         /* promised and not used yet */
	uint64_t old;             /* unused, and the peer does not count on it: taken back at return_at */
	uint64_t late;            /* the same, but later than `old`: has to wait after it */
	uint64_t last_id;         /* of its last space request, to answer a repeat alike */
	uint64_t last_grant;
	struct origin from;       /* of that request, */
	uint64_t want;            /* ... and the bytes it asked for */
	bool undecided;           /* nothing to grant now, but there may be soon */
	bool growing;             /* ... since the store's files grow */
	nsec_t decide_at;
	uint64_t patience;        /* see store_makes_room() */
	nsec_t return_at;         /* when `old` is taken back; NSEC_NEVER: there is none */
	nsec_t told;              /* when it last reported what it counts on */
	UT_hash_handle hh;
};

/* The fetch with which a step of background work begins. */
struct prefetch {
	struct kv_fetch fetch;
	bool begun;
};

struct replica {
	struct env *env;
	struct store *store;
	struct session *catalog;  /* NULL: nothing is ever collected */
	struct replica_config config;
	struct replica_stats stats;
	bool disk_failed;
	bool closing;
	nsec_t valid_until;
	uint64_t complete_from;
	bool complete_from_known;
	bool joined;                /* ... and it was on the disk when this process started */

	struct file_state *files; /* least recently used first */
	unsigned n_files, n_changes;
	uint64_t accepted;        /* number of the last change */

	struct {                  /* defer.c */
		struct deferred_queue *queues;
		struct deferred *unordered;
		unsigned n;
		size_t bytes;
	} deferred;

	unsigned n_reads;
	struct read_state *reading, *parked;
	nsec_t progress_due;

	struct peer *peers;
	struct pruning *prunings;

	struct {                  /* disk_rollback.c */
		bool on;
		file_id_t after;
		struct prefetch prefetch;
		bool book_due;      /* the walk has ended, */
		uint64_t last;      /* ... and this was the last change then */
		unsigned in_flight; /* changes up to it that are not durable */
	} doubt;
	struct {                  /* collect.c */
		struct session_call call;
		bool asking;
		bool noted; /* the store is to remember what the last answer deletes */
		unsigned n_forgets, n_asked;
		file_id_t forgets[FORGETS_MAX];
		struct collect_asked {
			file_id_t file;
			uint64_t map, seal; /* of the file's record at that time */
		} asked[COLLECT_BATCH];
		file_id_t after;
		struct prefetch prefetch;
		nsec_t due;
	} collect;
	struct {                  /* collect_moved.c */
		struct session_call call;
		bool asking;
		struct map *map[TIDY_MAPS];
		unsigned used;
		struct tidy *list;
		unsigned n, at;
		struct file_state *file; /* the file of list[at], if its turn has begun; kept busy */
		unsigned installs;       /* of the file then */
		struct prefetch records, tables; /* of its next blocks, and of those among them that go */
		unsigned fetched;        /* blocks that may be looked at before the next prefetch */
		struct tidy_repair {
			file_id_t file;
			nsec_t since, last;
		} repair[TIDY_REPAIRS];  /* files that got installs lately */
	} tidy;
	struct pass {             /* scrub_pass.c; times are of env->now(), and may lie before its zero */
		bool on, again, reading;
		bool seek;                /* the store has yet to be told of `place` */
		struct store_scrub_place place;
		nsec_t due;               /* of the next step */
		nsec_t every;             /* 0: never, or unknown */
		bool kept;                /* there is a record, or is to be one */
		bool ended;               /* any pass has, complete or not */
		uint64_t completed_ms;    /* since 1970 */
		nsec_t ended_at, completed_at, advanced_at;
		nsec_t began;             /* this process, or the pass if that is later */
		nsec_t catch_up_at, catch_up_after;
		nsec_t record_at;         /* when the last one was made */
		unsigned record_bad;      /* ... with so many bad pages */
		bool record_due, unsaved;
		bool lost_at_start;       /* the replay has met damage, and no pass has begun for that */
		bool overflowed;          /* a bad page was not listed, and no pass has made up for that */
		bool may_extend;          /* the record may have that flag, and the entries of comparisons */
		unsigned n_doubted;       /* pages that were bad before a restart or a change: read again */
		struct replica_bad doubted[BAD_MAX];
	} pass;
	struct {                  /* scrub_compare.c */
		struct comparing {
			file_id_t file;
			server_id_t asked;
			unsigned tries;
			nsec_t due;
		} pending[COMPARING_MAX];
		unsigned n_pending;
		struct session_call call;
		uint8_t located[8 * COMPARING_MAX]; /* the files whose holders it asks for */
		unsigned n_located;
		uint64_t uncompared;      /* files, since the last pass began */
		struct report_diverged diverged[REPORT_DIVERGED_MAX];
		unsigned n_diverged;
	} compare;
	struct {                  /* scrub.c */
		unsigned n_bad;
		struct replica_bad bad[BAD_MAX];
		unsigned next_bad;            /* the next one to report */
		server_id_t asker[ASKERS_MAX];
		unsigned n_askers;
		unsigned awaited;             /* pages that were reported in this round, and are still bad */
		nsec_t round_at, tell_at;     /* the next round; the next look for pages to report */
	} scrub;
};

static inline struct origin origin_of(const struct msg *m)
{
	return (struct origin){m->src, m->via, m->id};
}

/* --- replica.c --- */
void replica_change_done(struct change *c, bool of_block); /* it has left the lists of its file */
void replica_dispatch(struct replica *r, const struct msg *m); /* serves a request now */

/* --- defer.c --- */
bool defer_request(struct replica *r, const struct msg *m); /* true: replica_dispatch() follows later */
void deferred_free_all(struct replica *r);

/* --- admit.c --- */
bool replica_fenced(const struct replica *r);
bool replica_is_restored(const struct replica *r, file_id_t file); /* it is older than the last restore */
bool replica_seal_was_deleted(const struct replica *r, const struct file_state *f);
/* Fills in addresses and sends. A reply that cannot be sent is dropped: the request will be repeated. */
void replica_reply(struct replica *r, struct origin to, struct msg *m);
/* Checks common to all requests for a file. OK, with *out set; otherwise *out may be NULL. */
enum status replica_admit(struct replica *r, file_id_t file, uint64_t map, uint64_t epoch,
                          struct file_state **out);
#define EPOCH_ANY UINT64_MAX /* for that: the reader of a snapshot has no lease */
/* Trap S23: a reply at an older level would leave out the stamps. */
bool replica_knows_stamps(const struct replica *r);
/* True once for each step, if the index is cold: the caller then adds its jobs to p->fetch. */
bool prefetch_begins(struct replica *r, struct prefetch *p);
bool prefetch_ends(struct prefetch *p); /* false: the step waits, and is tried again at the next tick */
/* A page of the index that is not in memory, and was not prefetched, makes the loop wait for the disk. So a
 * walk pauses at the time that replica_walk_end() gave at its start. */
nsec_t replica_walk_end(const struct replica *r);
bool replica_is_past(const struct replica *r, nsec_t end);
/* Counts a refusal; returns the status. */
enum status replica_refuse(struct replica *r, enum status s);
void replica_count_malformed(struct replica *r);
void replica_fail_disk(struct replica *r); /* nothing is accepted any more */
/* A result of the store as a verdict. */
enum status replica_disk_status(struct replica *r, int result);
enum status replica_read_status(struct replica *r, int result);

/* --- file_state.c --- */
struct file_state *file_cached(const struct replica *r, file_id_t file); /* NULL: it is not in memory */
struct file_state *file_get(struct replica *r, file_id_t file); /* NULL: limit reached */
void file_put_idle(struct replica *r, struct file_state *f); /* evicts past the limit */
void file_free(struct replica *r, struct file_state *f);
void files_free(struct replica *r);    /* all, with their changes */
void file_hold(struct file_state *f);  /* it stays in memory until file_release() */
void file_release(struct file_state *f);
bool file_complete(const struct replica *r, const struct file_state *f);
bool file_placement_is_old(const struct file_state *f, uint64_t map); /* the record has a later one */
/* Accepts a request by the placement it names (`map`, a placement_id()), or refuses it: WRONG_MAP, BUSY. If
 * the replica has moved here since the placement known so far, the file counts as incomplete until a holder
 * has made it whole. */
enum status file_take_placement(struct replica *r, struct file_state *f, uint64_t map);
bool file_doubted(const struct replica *r, file_id_t file);
void file_check(const struct file_state *f); /* invariants */
/* Makes the accepted record durable: from now on it exists. */
struct change *file_submit_record(struct replica *r, struct file_state *f);
/* A seal was asked for. It is raised in memory, where it counts at once. */
void file_seal(const struct replica *r, struct file_state *f, uint64_t map, uint64_t epoch);
void file_seal_stored(struct file_state *f, uint64_t epoch); /* a change of that epoch is durable */
void file_close(struct file_state *f, const struct msg_close *q, unsigned n); /* with its n exceptions */
void file_meet_install(struct file_state *f); /* it may have blocks now that lie elsewhere */
void file_note_asked(struct file_state *f);   /* the collector asks the catalog about it */
void file_set_tidy(struct file_state *f);     /* it has none of those */
void file_deleted(struct file_state *f, bool may_return); /* durably; one that may return starts afresh */
/* A write or an install arrived in that epoch. */
void file_meet_epoch(struct file_state *f, uint64_t epoch);
/* Creates the file record, if there is none: it must exist before blocks do. */
void file_ensure_record(struct replica *r, struct file_state *f, uint64_t map, uint64_t epoch);

/* An install became durable: the file record's `closed` counts for the block again. */
void file_end_exception(struct file_state *f, uint64_t block);
/* True while changes of the block are failing: no later one may be accepted. */
bool block_broken(const struct file_state *f, uint64_t block);

/* Trap S9: the block may never have been copied here, so it cannot tell what that epoch sees. */
bool block_may_lag(const struct file_state *f, uint64_t block, struct version version, uint64_t epoch);

struct block_state *block_find(const struct file_state *f, uint64_t block);
/* Version and own `closed` of a block after all accepted changes. */
struct store_block block_tip(const struct replica *r, const struct file_state *f, uint64_t block);
/* Durable version, closed and seal of a block, as replies report them. */
struct durable {
	struct store_block block;
	uint64_t closed;
	uint64_t seal;
};
/* The durable file record; the exceptions point into the store. A record lost to damage shows as
 * one that knows nothing. */
bool file_durable(const struct replica *r, file_id_t file, struct store_file *out);
struct durable block_durable(const struct replica *r, file_id_t file, uint64_t block);

/* --- change.c --- */
struct change *change_new(struct replica *r, struct file_state *f, enum accepted_kind kind);
void change_submit(struct change *c, uint64_t block); /* block ignored for file changes */

/* --- fetch.c --- */
/* Adds to `f` what the request looks up. It is called again, with the next round, until it adds nothing. */
void request_fetch(struct replica *r, const struct msg *m, unsigned round, struct kv_fetch *f);
enum priority request_priority(const struct msg *m);

/* --- forward.c --- */
bool forward_send(struct replica *r, const struct msg *m); /* false: it is dropped, and its source is told */
void forward_write(struct replica *r, const struct msg *m);
void replica_route(struct replica *r, const struct msg *m);
struct msg_read forward_copy_read(const struct msg_copy *c); /* what it needs of this replica; not validated */
struct forward_copy *forward_copy_new(const struct msg *copy); /* for mem_free() */
enum status forward_copy_send(struct replica *r, struct forward_copy *c, const struct store_read *rd);

/* --- one file per request --- */
void replica_write(struct replica *r, const struct msg *m);
void replica_write_done(struct change *c); /* WRITE and INSTALL */
void replica_answer_write(struct replica *r, struct origin to, enum msg_type type, enum status s,
                          file_id_t file, uint64_t block, struct version asked);
void replica_read(struct replica *r, const struct msg *m);
void replica_copy(struct replica *r, const struct msg *m);
void replica_reads_retry(struct replica *r, file_id_t file, uint64_t block);
nsec_t replica_reads_tick(struct replica *r, nsec_t now);
void replica_reads_free(struct replica *r);
void replica_seal(struct replica *r, const struct msg *m);
void replica_seal_progress(struct replica *r, struct file_state *f, int result);
void replica_list(struct replica *r, const struct msg *m);
void list_fetch(struct replica *r, const struct msg_list *q, struct kv_fetch *f);
void replica_install(struct replica *r, const struct msg *m);
void replica_close(struct replica *r, const struct msg *m);
void replica_close_done(struct change *c);
void replica_mend_done(struct change *c);
void replica_changed_pages(struct replica *r, const struct msg *m);
void changed_pages_fetch_blocks(struct replica *r, const struct msg_changes *q, struct kv_fetch *f);
void changed_pages_fetch_tables(struct replica *r, const struct msg_changes *q, struct kv_fetch *f);
void replica_pins(struct replica *r, const struct msg *m);
void pins_change_done(struct change *c); /* PINS and PRUNE */
nsec_t pins_tick(struct replica *r, nsec_t now);
void pins_stop(struct replica *r);
void replica_space(struct replica *r, const struct msg *m);
uint64_t space_use(struct replica *r, server_id_t peer, uint64_t bytes);
nsec_t space_tick(struct replica *r, nsec_t now);
void space_free(struct replica *r);
void replica_forget(struct replica *r, const struct msg *m);
void collect_deleted(struct change *c);
nsec_t collect_tick(struct replica *r, nsec_t now);
void collect_stop(struct replica *r);
/* Takes one answer of the catalog (Q_FILES_ANSWER_BYTES), for a question with this map and seal. */
void tidy_add(struct replica *r, const uint8_t *answer, uint64_t map, uint64_t seal);
void tidy_note_install(struct replica *r, file_id_t file);
nsec_t tidy_tick(struct replica *r, nsec_t now);
void tidy_stop(struct replica *r);
void pass_init(struct replica *r);
nsec_t pass_tick(struct replica *r, nsec_t now);
bool compare_is_possible(const struct replica *r); /* as far as is known */
void compare_add(struct replica *r, file_id_t file);
void compare_note_diverged(struct replica *r, file_id_t file, server_id_t server);
void compare_forget_diverged(struct replica *r, file_id_t file);
void replica_compared(struct replica *r, const struct msg *m);
nsec_t compare_tick(struct replica *r, nsec_t now);
void compare_cancel_call(struct replica *r);
nsec_t scrub_tick(struct replica *r, nsec_t now);
void scrub_note_bad(struct replica *r, file_id_t file, uint64_t block, uint32_t page, struct store_range range);
void scrub_note_pruned(struct replica *r, file_id_t file);
bool scrub_has_room(const struct replica *r); /* for what the pass may find next */
/* The message, whose change is submitted next, replaces pages of the block. */
void scrub_note_fixed(struct replica *r, struct file_state *f, const struct msg *m);
/* A peer asked for data: it may be the next one to hear of bad pages. */
void scrub_note_asker(struct replica *r, server_id_t peer);
void scrub_drop_asker(struct replica *r, server_id_t peer);
void scrub_note_deleted(struct replica *r, file_id_t file);
void scrub_note_dropped(struct replica *r, file_id_t file, uint64_t block);
nsec_t doubt_tick(struct replica *r, nsec_t now);
bool file_is_older(const struct replica *r, file_id_t file); /* than this disk */
void doubt_start(struct replica *r, uint64_t complete_from);
void doubt_change_done(const struct change *c);
void doubt_load(struct replica *r);

/* --- validate.c: requests come from untrusted bytes --- */
bool check_file(file_id_t file);
bool check_block(uint64_t block, uint8_t shift);
uint32_t block_bytes(uint64_t block, uint8_t shift);
bool check_write(const struct msg *m);
bool check_read(const struct msg *m);
bool check_install(const struct msg *m);
bool install_is_whole(const struct msg_install *i); /* it sets or zeroes every page of its block */
bool check_exceptions(struct span s);
bool has_stamps(uint64_t block, uint8_t stamped); /* only blocks of data do */
