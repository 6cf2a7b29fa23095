/* The block store: versioned, checksummed, sparse blocks that survive a power cut at any
 * instruction.
 *
 * Pure apart from struct disk and struct kv, which come from the caller: the simulator runs this
 * code on disks that tear, lose and rot. One owner loop. Formats stand at the top of the .c files.
 *
 * - journal.c: records with checksums, group commit; a record says up to where the journal was
 *   durable when it was written, so that a torn tail and damage in the middle can be told apart;
 * - small writes live in the journal and in memory until a checkpoint redoes them in place; large
 *   ones go to newly allocated space at once and their record commits them;
 * - index.c, format.c: block records (places, page checksums, version, closed) and file records in
 *   the kv, moved there by checkpoint.c;
 * - space.c: allocator, grants, reserve;
 * - retain.c, retained.c: replaced pages that snapshots still see (docs/internals/snapshots.md).
 *
 * Writes of one block are applied in the order submitted; a write's done() is called when it and
 * everything submitted before it for that block and file is durable. Changes of different files overtake
 * one another (throttle.c). Reads see durable data only.
 * A failed sync or journal write is final: the store answers ERR -EIO from then on (P1, A13). A write or a
 * commit of the index that only lacks space waits for it: see store_starved(). */
#pragma once

#include "common/base/iobuf.h"
#include "common/base/types.h"
#include "common/disk/disk.h"
#include "common/kv/kv_fetch.h"
#include "common/wire/snapshot.h"
#include "common/wire/stale.h"

struct store;

/* Zeros mean defaults. */
struct store_config {
	uint64_t journal_bytes;     /* default 256 MiB */
	uint64_t data_bytes_max;    /* 0: what the file system gives */
	uint64_t cache_bytes;       /* pages waiting for a checkpoint; default 128 MiB */
	uint64_t index_bytes;       /* block records kept in memory; default 84 MiB */
	uint32_t large_bytes;       /* writes from this size on go to new space; default 64 KiB */
	uint32_t window_bytes;      /* of large reads on their way at once, and the measure for changes
	                               (throttle.c); default 8 MiB */
	uint32_t commit_tables;     /* page tables changed in one transaction of the index; default 512 */
	uint32_t remove_commits;    /* after so many for deleted files a checkpoint leaves the rest of them to
	                               the next one; default 128 */
	uint32_t file_pages;        /* of each data file, the same for all of a store's life; default and most:
	                               16 TiB, less three pages */
	bool has_data_directory;    /* the data files may be on another disk, which then has a generation */
	bool read_only;             /* for a rescue: see store_open() */
	nsec_t (*now)(void *ctx);
	void *ctx;
};

/* Formats an empty store. `cluster` is kept and compared at open. */
MUST_CHECK int store_format(struct disk *disk, struct kv *kv, uint64_t cluster, server_id_t server,
                            const struct store_config *config);
/* Opens, replays the journal and raises the start counter. Asynchronous: done(ctx, rc) once it
 * serves. ERR_VERSION, ERR_CORRUPT, -EEXIST (foreign cluster or server), -ESTALE (one of two disks is older
 * than the other), -EIO; `why` (static or in the store) says what and where.
 *
 * If the file system refuses its first writes, done() comes as soon as it can be read: see store_uncounted().
 *
 * With read_only the journal is replayed in memory, and nothing is ever written; only getters and store_read()
 * may be called. Such a store also opens if its journal cannot be replayed to the end: store_why() then says
 * so, and is empty otherwise. */
void store_open(struct store **out, struct disk *disk, struct kv *kv, uint64_t cluster,
                server_id_t server, const struct store_config *config,
                void (*done)(void *ctx, int rc), void *done_ctx);
/* Whose store that index is of. -ENOENT: there is none. ERR_VERSION, ERR_CORRUPT. */
MUST_CHECK int store_owner(struct kv *kv, uint64_t *cluster, server_id_t *server);
/* It rises while the store opens, as long as that advances. */
uint64_t store_open_progress(const struct store *s);
const char *store_why(const struct store *s); /* sentence for the last fatal error */
/* It has not opened, since its journal is missing, foreign, older than its index, or has lost records. */
bool store_journal_is_damaged(const struct store *s);
/* It has not opened, since a data file is short or missing, or the data disk is older than the index. */
bool store_data_is_at_fault(const struct store *s);
/* At once, without checkpoint: as a crash, but frees memory. No done() is called any more. Closes the
 * store's files; disk and kv stay the caller's. */
void store_close(struct store *s);
void store_checkpoint(struct store *s, void (*done)(void *ctx, int rc), void *ctx);
/* Does what is due (checkpoints, background work); returns when it wants to be called next. */
nsec_t store_tick(struct store *s, nsec_t now);

/* --- what the store knows of a file: one durable record per file --- */
struct store_file {
	uint64_t seal;      /* UINT64_MAX: unknown, lost to damage, until a FILE record replaces it */
	uint64_t closed;
	uint64_t map;       /* map version the file is placed by; 0: unknown yet */
	bool complete;      /* the holder said: everything of the file that belongs here is here */
	bool tidy;          /* ... and nothing else: no block but those that `map` places here. An INSTALL
	                       takes it back, a FILE record may say it again */
	bool damaged;       /* its record was lost to damage: `complete` is false and closed 0 until a FILE
	                       record with complete replaces it; its blocks are what they were */
	unsigned exceptions;       /* blocks for which `closed` does not count, ascending */
	uint64_t *exception;
};

struct store_block {
	struct version version;    /* of the durable state; VERSION_NONE if there is no record */
	uint64_t closed;           /* the block's own */
	bool exists;               /* a record is there */
	bool holes;                /* all of it is a hole */
	uint32_t pages;            /* that are no holes */
	uint8_t shift;             /* of the block's size; 0: it has never had a page */
	bool damaged;              /* lost here: VERSION_NONE, counts for nothing, reads ERR_CORRUPT,
	                              until an INSTALL of the whole block, a DROP or a DELETE */
	bool partial;              /* with `damaged`: steps of a copy have brought it to `version`, and it stays
	                              damaged until the last INSTALL, which need not be whole */
	bool stamped, clone;       /* a change has said so */
	uint32_t retained;         /* pages that are no holes and that only snapshots see */
};

#define STAMP_ABSENT UINT64_MAX

/* The snapshots of a file, as the holder of `epoch` knew them. */
struct store_pins {
	uint64_t epoch;            /* 0: nobody has told any */
	bool clone;
	struct span list;          /* as pins_valid() wants it */
};

/* Every replica of the file has all writes up to `version`, as the holder said of the placement `map`. What was
 * said before the last start has no valid map: the disk may have forgotten later writes, which the other
 * replicas were told that all have (trap A8). */
struct store_all {
	struct version version;    /* VERSION_NONE: nobody said so */
	uint64_t map;
};
struct store_all store_get_all(struct store *s, file_id_t file);

/* Record of no file: its `closed` is complete_from, durable in the journal like everything else. */
#define FILE_BOOK ((file_id_t)UINT64_MAX)

/* Durable state; false if there is no record. Exceptions point into the store, until its next call. */
bool store_get_file(struct store *s, file_id_t file, struct store_file *out);
bool store_get_block(struct store *s, file_id_t file, uint64_t block, struct store_block *out);
/* The `closed` that counts for a block: its file's also does, unless the block is an exception. */
uint64_t store_closed_of(const struct store_file *rec, uint64_t block, const struct store_block *b);
bool store_is_exception(const struct store_file *rec, uint64_t block);
uint8_t store_block_shift(struct store *s, file_id_t file, uint64_t block); /* 0: not known */
/* First block record of the file at or after `from` (ATTR comes last); false at the end. */
bool store_next_block(struct store *s, file_id_t file, uint64_t from, uint64_t *block,
                      struct store_block *out);
/* Calls each() for the block records of the file in [first, last], in order, until it returns false. each() may
 * not call the store. A walk over very many blocks is fast, and leaves the cache of the index alone. */
typedef bool store_each_block(void *ctx, uint64_t block, const struct store_block *b);
void store_walk_blocks(struct store *s, file_id_t file, uint64_t first, uint64_t last, store_each_block *each,
                       void *ctx);
/* True if a DELETE with STORE_DELETE_NOTED has removed the file at any time, or if that is not known. */
bool store_has_deleted(struct store *s, file_id_t file);
/* True if the file has no record, but is known to have had one. It reads no more than store_get_file(). */
bool store_had_file(struct store *s, file_id_t file);
/* First file with a record above `after`; 0 at the end. */
file_id_t store_next_file(struct store *s, file_id_t after);
/* The list points into the store, until its next call. */
struct store_pins store_get_pins(struct store *s, file_id_t file);
/* True if a STORE_PRUNE of the block would find something to remove. */
bool store_prunable(struct store *s, file_id_t file, uint64_t block);
/* Finds the next such block: 0; -EAGAIN: it has looked for long enough; -EINPROGRESS: it waits for the index,
 * ask again after the next event; -ENOENT: the end. */
struct store_prune_walk { /* all zero at first */
	bool begun;
	uint64_t *cached;
	size_t n;
	uint64_t next;
	struct kv_fetch fetch;
	unsigned fetched; /* blocks that it may look at before the next fetch */
};
void store_prune_walk_reset(struct store_prune_walk *walk); /* frees what it has */
MUST_CHECK int store_next_prunable(struct store *s, file_id_t file, struct store_prune_walk *walk,
                                   uint64_t *block);
/* Calls each() in order for the pages of the block that the epoch sees with a stamp above `since`, and with
 * since 0 for all that have data. STAMP_ABSENT: that page is not here. False: the block is damaged. */
typedef void store_each_page(void *ctx, uint32_t page, uint64_t stamp, bool present);
bool store_walk_changed(struct store *s, file_id_t file, uint64_t block, uint64_t epoch, uint64_t since,
                        store_each_page *each, void *ctx);
/* The lowest epoch above `after` up to which the block retains a page; 0: none. */
uint64_t store_next_keep(struct store *s, file_id_t file, uint64_t block, uint64_t after);
uint64_t store_retained_pages(const struct store *s); /* of all files */

/* --- changes: each is one atomic, durable journal transaction --- */
enum store_op {
	STORE_WRITE,   /* data or zeros into one block, new version; also raises the file's seal */
	STORE_INSTALL, /* as MSG_INSTALL: pages set, pages zeroed, version and closed replaced. With no
	                  page set or zeroed block_shift may be 0 (as it is, or not known yet): a
	                  record of version and closed alone, which a later write may add pages to */
	STORE_FILE,    /* replaces the file record */
	STORE_DELETE,  /* forgets the file and all its blocks */
	STORE_DROP,    /* forgets one block, with its version */
	STORE_PINS,    /* replaces the file's pins; also raises its seal */
	STORE_RETAIN,  /* no request: the part of a WRITE or INSTALL that retains what it replaces */
	STORE_MEND,    /* writes the pages in `set` anew where the epoch `keep` sees them with these sums;
	                  -ESTALE if it sees none so. Nothing else changes */
	STORE_PRUNE,   /* removes retained pages of a block that none of the file's pins sees and whose `keep`
	                  is below the pins' epoch; perhaps not all. It needs no space */
};

/* As the `block` of a DELETE: the store keeps one bit that says so. Only from LEVEL_DELETIONS on. */
#define STORE_DELETE_NOTED 1

struct store_req {
	enum store_op op;
	file_id_t file;
	uint64_t block;
	uint8_t block_shift;
	bool zero;              /* WRITE: zero the range, no data */
	bool background;        /* nobody waits for it: it takes what the other changes leave */
	bool promised;          /* WRITE: it counted on a grant that is gone, so it may use the reserve */
	uint32_t off, len;      /* WRITE */
	struct slice data;      /* WRITE, INSTALL: the store takes its own references */
	const uint8_t *sums;    /* WRITE: of pages wholly inside; INSTALL: of pages set. Copied. */
	struct span set, zeroed; /* INSTALL: page bits. Copied. */
	struct span lost;       /* INSTALL: of `set`, pages whose data is filler and whose sum alone is kept:
	                           reads of them give ERR_CORRUPT until they are replaced. Copied. */
	struct version version; /* WRITE, INSTALL: the block's new version */
	uint64_t closed;        /* INSTALL: the block's new closed */
	uint64_t seal;          /* WRITE, INSTALL: the file's seal becomes at least this */
	uint64_t map;           /* WRITE, INSTALL: recorded when the file is new here */
	uint64_t all;           /* WRITE, if not 0: all replicas have what is older, see store_all */
	const struct store_file *record; /* FILE. Copied. */
	const struct store_pins *pins;   /* PINS. Copied. */
	bool stamped;           /* WRITE, INSTALL: pages get stamps. A stamped block takes no others: -EINVAL */
	bool clone;             /* ... and a hole with stamp 0 can be zeroed. Other holes stay as they are */
	uint32_t inherited;     /* WRITE: no page with stamp 0 below this byte takes data in part: -EINVAL */
	bool step;              /* stamped INSTALL: not a copy's last; `closed` and the exception stay */
	uint64_t keep;          /* stamped: a page with a lower stamp is retained if the new one is higher */
	const uint64_t *stamps; /* stamped INSTALL: for each page of the block. Copied. A WRITE stamps its pages
	                           with the epoch of its version */
	uint64_t grant_bytes;   /* this much of what store_grant() gave is spent with this write, needed
	                           or not, successful or not */
	void (*done)(struct store_req *req); /* durable, or `result` says why not: -ENOSPC, -EIO, */
	int result;             /* ERR_CORRUPT (sum mismatch of given data, or a bad page beneath a
	                           partial write: the page's number is in bad_page; bad_given tells which) */
	                        /* -EAGAIN: too many requests in the store; -EINVAL: senseless */
	uint32_t bad_page;      /* -ECANCELED: an earlier write of the block, submitted but not answered
	                           when this one was submitted, failed, so the chain is broken here */
	bool bad_given;
	void *backend[8];
};
/* Requests in the store at once; their data is bounded by the iobuf budget. */
#define STORE_REQS_MAX (1u << 18)
/* done() is never called from inside store_submit(). The caller owns the req, which stays valid until then. */
void store_submit(struct store *s, struct store_req *req);
/* Somebody waits for all changes of the file that were submitted so far. */
void store_hurry(struct store *s, file_id_t file);

/* --- reads --- */
struct store_range { /* a page is retained for the epochs in (stamp, keep]; both 0: it is live */
	uint64_t stamp, keep;
};

struct store_read {
	file_id_t file;
	uint64_t block;
	uint8_t block_shift;
	uint32_t off, len;      /* multiples of PAGE_BYTES */
	bool sums_only;
	bool background;        /* nobody waits for it */
	bool unchecked;         /* the pages are not compared with their sums */
	uint64_t epoch;         /* not 0: the pages that a snapshot of that epoch sees; -ENODATA with bad_page
	                           if one of them is not here */
	uint64_t keep;          /* for the scrubber: only the pages that are retained up to this epoch */
	uint64_t *stamps;       /* not NULL: gets the stamp of each page asked for, holes included */
	uint8_t *wanted;        /* not NULL: a bit for each page; the others count as holes. Not with stamps */
	/* filled in: */
	uint64_t next;          /* with `epoch`: the last that surely sees the same pages; 0: all are live */
	struct store_range bad; /* with ERR_CORRUPT: of the bad page */
	struct store_block at;  /* the version these pages belong to: one atomic state */
	struct slice data;      /* present pages in order; the caller drops data.buf's reference */
	uint8_t present[BLOCK_PAGES_MAX / 8];
	uint64_t *sums;         /* of present pages, malloc'ed; the caller frees */
	uint32_t present_pages;
	void (*done)(struct store_read *r);
	int result;             /* 0; ERR_CORRUPT with bad_page: it cannot be read, or fails its checksum; */
	uint32_t bad_page;      /* -EAGAIN: no buffer for the data, try again; -EIO: the store failed */
	void *backend[9];
};
void store_read(struct store *s, struct store_read *r);
/* True if that read, which has not ended, takes turns with others, and the disk works through them. For a
 * program's read it has to be as fast as a healthy one that seeks. */
bool store_read_progresses(const struct store *s, const struct store_read *r);

/* --- space --- */
/* For good, whatever failed: nothing can be promised any more. */
bool store_failed(const struct store *s);
int store_error(const struct store *s); /* the negative errno by which it has failed, or 0 */
/* The file system refuses even overwrites. Reads go on, changes wait until there is room, and nothing is
 * promised. store_tick() tries again. */
bool store_starved(const struct store *s);
/* It has been starved since it was opened, and store_start_counter() is still that of the start before. */
bool store_uncounted(const struct store *s);
struct store_space {
	uint64_t total, free;   /* free: after the reserve and what is promised */
	uint64_t coming;        /* replaced, and free with the next checkpoints */
	uint64_t granted;       /* promised to peers, not used yet */
	uint64_t reserve;
	bool index_limits;      /* the index has a file system of its own, and `free` is less because of that */
};
void store_get_space(struct store *s, struct store_space *out);
/* The most bytes that the store's format allows, but for a few pages: 16 TiB, or 128 TiB once it is large. */
uint64_t store_capacity_limit(const struct store *s);
bool store_is_large(const struct store *s);
/* Raises the format in the background, until store_is_large(). There is no way back, and 0.4.0 then refuses the
 * store: only from LEVEL_LARGE_STORES on. */
void store_make_large(struct store *s);
uint64_t store_total_if_large(const struct store *s); /* what store_space.total is then */
/* Other files of the server take so much of data_bytes_max. What was promised stays so. */
void store_set_beside(struct store *s, uint64_t bytes);
/* Promises up to `want` bytes: returns what it gives, 0 when full. It blocks if the store's files have to grow
 * for that, and gives only what is there while they are growing. */
uint64_t store_grant(struct store *s, uint64_t want);
/* Makes the files grow in the background as far as such a promise needs. True: ask again when
 * store_growing() is false. */
bool store_grow_for(struct store *s, uint64_t want);
bool store_growing(const struct store *s);
/* After a refusal: may files that were deleted until then still free some space, so that asking again is
 * worth while? *patience is 0 at first, and remembers for how many checkpoints to wait. */
bool store_makes_room(const struct store *s, uint64_t *patience);
void store_grant_return(struct store *s, uint64_t bytes);
/* Bytes of the data file that count as used since this open, because the index lost which of them are free. */
uint64_t store_space_lost(const struct store *s);

/* From now on the index records the data disk's generation. Only from LEVEL_DATA_GENERATION on: a release that
 * keeps none must not run afterwards. */
void store_record_generations(struct store *s);
/* Gives the index sums that prove each of its answers, in the background. There is no way back, and 0.5.0 then
 * refuses the store: only from LEVEL_INDEX_SUMS on. */
void store_add_sums(struct store *s);
unsigned store_sums_percent(const struct store *s); /* an estimate, but 100 only at the end */
/* For a rescue. The first: its format has sums, but it is read without. The second: the index has all its sums,
 * and none of that file's block records is lost. */
bool store_lacks_sums(struct store *s);
bool store_proves_holes(struct store *s, file_id_t file);
uint64_t store_start_counter(const struct store *s);
/* A random number from when the disk was formatted, by which it is recognised. */
uint64_t store_disk_id(const struct store *s);
uint64_t store_journal_position(const struct store *s); /* durable position; never falls */
/* Blocks that replay found damaged (a bad record with valid ones behind it). They are listed with
 * VERSION_NONE, not complete, and the file's record loses `complete`. Count since open. */
uint64_t store_damaged(const struct store *s);

/* Scrub: verifies the next pages at or after the cursor in the background of reads; done(ctx, rc, file,
 * block, bad_page). rc 0: the cursor has passed that block, whose scattered pages are verified later;
 * ERR_CORRUPT: a bad page of any block; -EINPROGRESS: neither; -EAGAIN: no buffer, the next call reads the same
 * pages; -ENOENT: end reached, cursor wraps. */
void store_scrub_next(struct store *s, void (*done)(void *ctx, int rc, file_id_t file,
                      uint64_t block, uint32_t bad_page), void *ctx);
/* The same, beside the pass, for one page that is retained up to `keep`. If that is 0, it verifies all live
 * pages of the block. */
void store_scrub_again(struct store *s, file_id_t file, uint64_t block, uint32_t page, uint64_t keep,
                       void (*done)(void *ctx, int rc, file_id_t file, uint64_t block, uint32_t bad_page),
                       void *ctx);
/* All before this block is verified, scattered pages too. At the end of a pass only the counts are left. */
struct store_scrub_place {
	file_id_t file;
	uint64_t block;
	uint64_t blocks, pages; /* before it */
};
struct store_scrub_place store_scrub_place(const struct store *s);
/* Drops the present pass; the next step begins there. All zero: at the start. Not during a step. */
void store_scrub_seek(struct store *s, struct store_scrub_place place);
/* The scattered pages that wait are read next, however few they are, so that the place advances. */
void store_scrub_catch_up(struct store *s);
struct store_range store_scrub_bad(const struct store *s); /* of that page */
/* From done() on: a next call before this time would take too much of the disk from others. */
nsec_t store_scrub_due(const struct store *s);
