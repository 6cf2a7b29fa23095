/* What the parts of the volume share: its state, and the state of a file. access-server/README.md says which
 * file does what.
 *
 * Rules for all of them: nothing calls vol_req.done directly, but vol_complete(), which delivers from the
 * next vol_tick(); whatever is true only under a lease is checked where it is used. */
#pragma once

#include <uthash.h>
#include <utlist.h>

#include "access-server/volume/bugs.h"
#include "access-server/volume/engine/timer.h"
#include "access-server/volume/volume.h"
#include "common/base/bytes.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/schedule/backlog.h"
#include "common/wire/stale.h"

#define ATTR_VALID_MAX (500 * NSEC_MSEC)
#define REFUSED_MAX 4096 /* unreadable blocks per file; with more of them none of the file is served */
#define LAPSES_MAX 4 /* after so many lapses (file.lapses) an exclusive lease is asked for, even to read */
#define LOST_MAX 1024 /* remembered per file */
#define ERRORS_MAX 1024 /* files that are kept only to report an error */
#define HELD_MAX 20000       /* exclusive leases that are kept while nobody uses the files */
#define TURN_BLOCKS 4096
#define TURN_ITEMS 4096
#define EXCEPTIONS_MAX 65536 /* what a core server accepts in one CLOSE */
#define MOVERS_MAX 16   /* files whose replicas are moved at the same time, without being in use */
#define REPAIRS_MAX 32  /* the same for files that are repaired */
#define COOKIE_NAMES ((uint64_t)1 << 63) /* set in the cookies of invalidations that names/ asked for */
#define COOKIE_FRONTS ((uint64_t)1 << 62) /* ... and front.c */

struct file;
struct item;
struct block;
struct record;
struct peer;
struct scan;
struct scan_op;
struct learn;
struct rpc;
struct recovery;
struct repair;

/* --- a request inside the volume: lives in vol_req.backend --- */
struct req_state {
	struct vol_req *prev, *next; /* in the list that the request is in */
	struct vol_req **list;       /* that list, or NULL */
	struct file *f;
	uint64_t n;                  /* flush: everything up to this record of the file */
	uint32_t step;               /* for operations of several steps */
	uint32_t flags;              /* enum req_flag */
	uint32_t grant;              /* READ, WRITE: file.grant when done */
	void *op;                    /* belongs to whatever runs the request: a read, a scan, a call */
	void *names[4];              /* for names/ and locks.c while they have the request */
	struct req_state *older, *newer; /* in volume.timed, if `older` is set (evidence.c) */
	nsec_t since;
};
enum req_flag {
	REQ_INTERRUPTED = 1, /* the caller got a signal: ends where that is possible */
	REQ_TOLD = 2,        /* the other front ends have dropped what it changed */
};
static_assert(sizeof(struct req_state) <= sizeof(((struct vol_req *)0)->backend), "fits");
static inline struct req_state *rs(struct vol_req *req)
{
	return (struct req_state *)(void *)req->backend;
}
/* FIFO lists of requests; a request is in at most one. */
void req_push(struct vol_req **list, struct vol_req *req);
void req_push_front(struct vol_req **list, struct vol_req *req);
void req_remove(struct vol_req *req); /* from the list that it is in */
struct vol_req *req_pop(struct vol_req **list);

/* Ends a request. Its answer is delivered by the next vol_tick(), or when there is a valid session if it
 * needs one. The caller fills in the attributes. */
void vol_complete(struct volume *v, struct vol_req *req, int rc);
int vol_status_errno(unsigned status); /* enum status as 0 or a negative errno */

/* --- open files --- */
struct handle {
	UT_hash_handle hh;
	struct handle *prev, *next; /* in file.handles */
	uint64_t id;
	struct file *f;
	bool lost; /* every call through it gives -EIO */
	bool read_only;
	bool sync_fails; /* it only reads, and goes on; but data was dropped while it was open */
};
void handle_open(struct volume *v, struct file *f, struct vol_req *req); /* sets req->out_handle */
bool handles_write(const struct file *f); /* true if one of them allows writing and is not lost */
struct handle *handle_find(struct volume *v, uint64_t id); /* NULL: no such handle */
void handle_close(struct volume *v, struct handle *h);

/* --- an inode known here --- */
enum file_phase {
	PHASE_IDLE,    /* the lease is not changing; file.lease says what may be done */
	PHASE_ASK,     /* op_lease is under way; file.lease still says what may be done */
	PHASE_RECOVER, /* the lease came with the order to recover: nothing is served before that is done */
	PHASE_INVAL,   /* recalled: the kernel drops its pages, reads and writes go on */
	PHASE_DRAIN,   /* recalled: running requests end, new ones wait */
	PHASE_SETTLE,  /* recalled: waits until all replicas have everything, or are marked as stale */
	PHASE_RELEASE, /* op_release is under way */
	PHASE_RECLAIM, /* the session has ended; op_reclaim is under way */
};

struct lease_call {
	struct session_call call;
	struct volume *v;
	struct file *f; /* NULL if the file does not wait for it any more */
	uint64_t seq;
};

/* Whether the catalog has taken the release that was under way when the session ended. */
enum given { GIVEN_NOT, GIVEN_PERHAPS, GIVEN_BACK };

struct file {
	UT_hash_handle hh;
	UT_hash_handle hh_inval;  /* by inval_cookie, while an invalidation is under way */
	struct volume *v;
	uint64_t ino;

	/* For names/. `attr` is what the catalog said last, valid if have_attr. Its size and times are old
	 * if the file is held here: file_fill_attr() has the right ones. `meta`: the metadata lease is
	 * held. */
	struct msg_r_inode attr;
	bool have_attr;
	bool meta;
	server_id_t holder;     /* with `meta`: the access server that knows size and times; 0: unknown */
	bool written_afar;      /* a program there has it open for writing */
	uint64_t looked;        /* bytes asked of the holder since `looked_since` */
	nsec_t looked_since;
	struct leaseless *leaseless; /* NULL: it was never read without a lease */
	uint32_t declined;      /* `grant` + 1 when the holder last said that readers need a lease */
	nsec_t written_at;      /* the last time by a program here */
	nsec_t sought_at;       /* when another site last asked for its size or data */
	bool attr_old;          /* others may have changed mode, owner or ACLs since */
	bool acl_told;          /* a front end may have cached an ACL, or that there is none */
	unsigned unentered;     /* changes of its names that the catalog does not know yet, */
	uint64_t unentered_last; /* ... and the number of the last one (deleg.c) */
	bool in_doubt;          /* created in a session that ended, perhaps not in the catalog (deleg.c) */
	nsec_t unlinked_at;     /* when its last name was removed by this server; else 0 */
	session_id_t orphan_of; /* the session in which the leader asked, and it was in use; 0: not asked */
	bool gone;              /* deleted, and this server has said that it does not use it, */
	uint64_t gone_seq;      /* ... last when volume.recall_seq was this */
	unsigned known;         /* to these front ends, by front.bit */
	unsigned ahead;         /* parts of a listing that want it kept (statahead.c) */
	bool suid, caps; /* may have setuid, setgid or capabilities, which a write removes (killpriv.c) */
	struct item *names;     /* names of it that the kernel was told (name_cache.h) */
	struct held_dir *alone_in; /* nobody else knows it before that is given back (deleg_private.c) */
	struct file *alone_prev, *alone_next;
	void *locks;            /* belongs to locks.c */

	/* The lease on the data. */
	enum file_phase phase;
	enum lease_mode lease;
	enum lease_mode asked;
	uint64_t epoch;
	uint64_t above;         /* the highest seal seen on a core server; 0: none above `epoch` */
	uint64_t n;             /* how many records were numbered in this epoch */
	uint64_t flush_asked;   /* the last record for which a flush was asked; 0: none */
	uint64_t hurried;       /* the last record that anybody has waited for */
	uint64_t recall_seq;    /* vol_recall_seq() of the last recall, or change by this server */
	uint64_t others_seq;    /* the same of the last recall only */
	uint64_t recalled_id;   /* the highest number of a recall of its data: older leases are void */
	nsec_t recalled_at;
	bool recalled;          /* a recall waits, or is under way */
	bool recall_held;       /* the recall means the exclusive lease, not a shared one */
	uint32_t acked, acked_told; /* acknowledgements of replicas so far, and when the leader was last told */
	enum lease_mode recall_to, release_to;
	uint64_t recall_id;
	bool read_awaited;      /* a lease was taken for a read that has not arrived yet */
	bool served;            /* an operation has ended since the lease was granted */
	unsigned lapses;        /* how many shared leases in a row had expired on arrival */
	bool unclean;           /* the next holder has to recover the file */
	bool again;             /* this server will recover it once more, and keeps the lease */
	bool unserved;          /* its recovery failed, so the lease can only be given back */
	bool repair_only;       /* held for background repair, and given back at once if anybody wants it */
	struct taken *taken;    /* volume.repairs or volume.moving, or NULL */
	bool give_back;         /* to be released without a recall */
	uint32_t grant;         /* counts the leases granted */
	uint32_t mapped_grant;  /* `grant` when a program last stored to a mapping (mmap_conflict.c) */
	nsec_t attr_until;      /* no attributes that front ends were told are valid any more */
	bool front_caches;  /* a front end got data or attributes since the last invalidation */
	nsec_t granted_at;
	nsec_t follow_after;    /* move.c: its home is not moved here before */
	nsec_t asked_at;        /* when op_lease was sent */
	nsec_t synced_at;       /* when a flush last ended */
	nsec_t turn_ended;      /* when it last had to be given back */
	nsec_t turn_until;      /* a writer that syncs keeps the lease until then (recall.c) */
	nsec_t reads_until;     /* until then it is read under shared leases, because others want it */
	uint64_t reclaim_session; /* in PHASE_RECLAIM: the session that ended */
	enum given given;         /* in PHASE_RECLAIM: whether the lease had been given back */
	enum reclaim_role role;   /* in PHASE_RECLAIM: what was asked */
	enum file_use asked_use;  /* in op_lease */
	enum file_use announced;  /* a stronger use needs an op_use first (uses.c), */
	bool announcing;          /* ... which is under way */
	uint32_t announced_era;   /* grows whenever earlier announcements cease to count */
	bool unowed;              /* records that are added now are not record.owed */
	struct lease_call *lease_call;
	struct releases *releases;  /* the message that has its release, and the place there */
	unsigned releases_at;
	struct vol_timer lease_timer;
	unsigned inval_rounds;
	bool inval_dirty;       /* requests were served during the invalidation */
	uint64_t inval_cookie;
	unsigned inval_waiting; /* answers still to come */

	/* Requests that wait for a lease, a version or a trim, and those that run. */
	struct vol_req *waiting;
	struct vol_req *flushing;   /* in the order of req_state.n */
	struct vol_req *no_room;    /* writes that wait for room in the buffer (buffer.c) */
	struct file *crowded_prev, *crowded_next; /* in volume.crowded, if `crowded_prev` is set */
	unsigned active;            /* how many operations run under the lease */
	struct read_op *reads;
	struct scan *scans;
	struct scan_op *scan_ops;
	bool in_run;                /* file_run() is running */
	bool run_again;

	/* Size and times of a file held here. Under a shared lease: those that came with it. */
	uint64_t size, atime, mtime, ctime;
	uint64_t safe_size;         /* the size that a recovery would find now (unwritten.c) */
	char *path;                 /* found by vol_note_paths(), or NULL */
	uint64_t pages;             /* how many pages are stored, without holes (usage.c) */
	bool size_dirty, times_dirty; /* neither the last attribute record nor the catalog has them */
	bool telling;               /* a message that tells the catalog the present ones is under way */
	bool said;                  /* the catalog may have been told something since `n` last grew */
	bool times_set;             /* set by utimensat(2) or the like, and not recorded yet */
	struct times { int64_t mtime, ctime; } times_safe; /* a recovery finds these times or later ones, */
	struct times times_next;    /* ... and these */
	uint64_t times_n;           /* ... once everything up to this is flushed; 0: they are not used */
	uint64_t firm_n;            /* the record that has the newest size, and times that were set */
	bool times_ahead;           /* the newest record has later times than the file has */
	struct version told;        /* the catalog's size and times are newer than records up to this one */
	uint64_t trim_from;         /* pending trim: the new end in bytes; UINT64_MAX: none */
	struct version trim_at;
	uint64_t trim_n;            /* it is done when everything up to this is flushed */
	struct vol_timer attr_timer;
	bool attr_asked;            /* the record is written once the version of its block is known */

	/* Blocks and their records. */
	uint16_t site[REPLICAS];
	uint32_t moved[REPLICAS];   /* number of the move that brought the replica to its site; 0: none */
	struct map *map;            /* belongs to maps.c; NULL: not fetched yet */
	struct block *blocks;       /* hash table by number */
	bool all_known;             /* blocks that are not in the table were never written */
	struct record *unflushed;   /* records not yet on two replicas that count together, by number */
	struct record *kept;        /* records not yet on all replicas that are not stale, by number */
	unsigned records;
	struct backlog backlog;     /* what they are charged */
	uint64_t gate;              /* records wait until all up to this are flushed (truncate.c), or 0 */
	nsec_t settle_since;
	struct stale_map stale;
	nsec_t repaired_at;         /* under this lease, to the end; 0: nothing was */
	bool stale_told;            /* the catalog has a stale map of the file that is not empty */
	server_id_t *behind;        /* servers whose blocks do not count: blank, or not sealed */
	unsigned behinds;
	bool wants_repair;          /* somebody who reads the file noticed that it needs repair */
	struct learn *learns;
	struct recovery *recovery;
	bool recovery_waits;        /* some blocks wait for servers that were missing */
	uint64_t *refused;          /* blocks whose newest version is on one server only, and unreadable */
	unsigned refuseds;
	struct lost_page {
		uint64_t no;
		uint32_t page;
	} *lost;                    /* unreadable.c */
	unsigned losts;
	bool attr_wait_all;         /* the next recovery waits for all who may have an attribute record */
	bool accept;                /* recovery may take what is left: the operator accepts the loss */
	bool recover_whole;         /* too many blocks would wait: recovery needs all servers */
	struct repair *repair;
	struct {
		bool wanted;
		uint16_t from, to;  /* sites, as in op_move */
		uint64_t map;
	} to_move;                  /* a move that begins when nothing lags (move.c) */
	struct fill *fill;          /* move_fill.c */
	struct vol_timer repair_timer;
	int error;                  /* kept for the next fsync: data was lost while nobody had the file open */
	uint64_t losses;            /* how often acknowledged data may have been lost */

	struct handle *handles;
	unsigned ended;             /* volume.sessions_ended when this file was last handled for it */
	struct file *lru_prev, *lru_next; /* in volume.held_lru: exclusive leases, least recently used first */
	bool in_lru;
	bool releasing;                   /* on its way back because there are too many (lease_bound()) */
	struct file *astir_prev, *astir_next; /* in volume.astir, unless it is */
	bool dormant;                     /* ... dormant (idle_files.c), */
	uint64_t dormant_seq;             /* since volume.recall_seq was this */
	bool reap;                        /* in volume.reap */
	struct file *reap_next;
	bool cache_suspect;               /* front ends were told to drop pages and have not answered */
	struct holder_ask *asks;          /* requests for size and times, answered when these are durable */
	unsigned asks_n, asks_room;
};

struct file *file_find(struct volume *v, uint64_t ino);
struct file *file_get(struct volume *v, uint64_t ino); /* creates it if it is unknown */
void file_put_if_unused(struct file *f); /* frees it at the end of the entry point if nothing needs it */
/* Takes over attributes from an answer of the catalog, and the leases that it grants (meta, or lease =
 * SHARED). `seq` is vol_recall_seq() when the question was sent: if the inode was recalled since, the leases
 * do not count, because recalls can overtake answers. Returns the file. */
struct file *file_take_inode(struct volume *v, const struct msg_r_inode *r, uint64_t seq);
/* The same for the answer to a change by this server. Answers to older questions are ignored from then on. */
struct file *file_take_change(struct volume *v, const struct msg_r_inode *r, uint64_t seq);
/* The same for the answer to a CREATE that asked for an exclusive lease. The file has no blocks yet. */
struct file *file_created_with_lease(struct volume *v, const struct msg_r_inode *r, uint64_t seq);
/* The present attributes: those of the catalog, with size and times as they are here if the file is held. */
void file_fill_attr(struct file *f, struct msg_r_inode *out);
/* How long whoever asked may believe them, from now; >= 0. */
nsec_t file_attr_valid(struct file *f, const struct vol_req *req);
bool file_attr_cached(struct file *f);  /* file_fill_attr() is right without asking anybody, ... */
bool file_attr_stays(struct file *f);   /* ... and the lease is not being given up: others may have it */
uint64_t vol_recall_seq(struct volume *v);
bool vol_recalled_since(struct volume *v, uint64_t ino, uint64_t seq);
/* The `seq` to use for leases in the answer `m`, which a replaced leader may have sent. */
uint64_t vol_answer_seq(const struct volume *v, const struct msg *m, uint64_t seq);

/* --- front.c --- */
bool front_remembers(const struct vol_req *req); /* who asked keeps what it is told */
void front_knows(struct file *f, const struct vol_req *req); /* the inode, until vol_forget() */
struct file *fronts_find(struct volume *v, uint64_t ino); /* as file_find(), but also if it rests (evict.c) */
bool fronts_use_inode(const struct file *f);    /* one that knows it uses inodes without handles */
bool fronts_forget_unused(const struct file *f); /* one that knows it can be asked to forget it, as by: */
int fronts_ask_unused(const struct file *f);    /* all are; as front_ops.forget_unused */
/* All drop it; returns how many answers with that cookie will come. */
unsigned fronts_invalidate(struct volume *v, uint64_t ino, uint64_t off, uint64_t cookie);
unsigned fronts_drop_entry(struct volume *v, uint64_t dir, struct span name, bool expire, uint64_t cookie);
/* A request that is done: true if others have to drop something first. Then it comes to v->done again. */
bool fronts_must_hear(struct volume *v, struct vol_req *req);
void fronts_answered(struct volume *v, uint64_t cookie); /* cookie has COOKIE_FRONTS */
void fronts_fini(struct volume *v);

/* --- names/: LOOKUP READLINK CREATE LINK UNLINK RMDIR RENAME READDIR STATFS *XATTR.
 * names_submit() is called when the session is valid, with rs(req)->f unset. --- */
void names_init(struct volume *v);
void names_fini(struct volume *v);
void names_submit(struct volume *v, struct vol_req *req);
/* True for an unknown inode that may be one this server is creating: its number is in an answer under way. */
bool names_may_be_ours(struct volume *v, uint64_t ino);
bool names_interrupt(struct volume *v, struct vol_req *req); /* true if the request was here: it has ended */
/* A recall of the metadata lease: drop attributes (file.meta) and entries, have the front ends
 * drop them (front.c), then send recall_ack (vol_send_recall_ack). */
void names_recall_meta(struct volume *v, uint64_t ino, uint64_t id);
void names_shared_void(struct volume *v); /* all metadata leases have expired: drops everything cached */
void names_invalidated(struct volume *v, uint64_t cookie); /* for cookies with COOKIE_NAMES */
void names_file_free(struct file *f);     /* the file is about to be freed */
/* The catalog lacks a change of the inode or, if it is a directory, of names in it (deleg_writeback.c). */
bool file_unentered(const struct file *f);
void file_not_alone(struct file *f);      /* others may know it (deleg_private.c) */
void vol_send_recall_ack(struct volume *v, uint64_t ino, unsigned what, unsigned to, uint64_t id);

/* --- locks.c: GETLK SETLK, and what closing drops --- */
void locks_init(struct volume *v);
void locks_fini(struct volume *v);
void locks_submit(struct volume *v, struct vol_req *req);
bool locks_interrupt(struct volume *v, struct vol_req *req);
/* For close(2), which drops the POSIX locks of req->lock.owner. True: there are some, and the request will be
 * completed. False: nothing was done. */
bool locks_flush(struct volume *v, struct vol_req *req, struct file *f);
/* Drops all locks that were taken through the handle, in the background. */
void locks_release(struct volume *v, struct file *f, uint64_t handle);
void locks_ready(struct volume *v, const struct msg_lock_ready *m);
bool locks_held(const struct file *f);
/* The locks held on the file, encoded for op_reclaim. Valid until the next call. */
struct span locks_encode(struct file *f);
/* Another took the file after the session had ended: all locks are gone. */
void locks_lost(struct file *f);
void locks_of_writers_lost(struct file *f); /* only those of handles that are lost */
bool locks_held_through(const struct file *f, uint64_t handle);
void locks_reclaimed(struct file *f);  /* op_reclaim was answered: sends the requests that waited for it */
void locks_file_free(struct file *f);

#define LOSSES_MAX 64 /* how many losses are remembered */
#define BAD_TOLD_MAX 64 /* the core servers report the others again later */

/* --- the volume --- */
struct volume {
	struct env *env;
	struct session *session;
	struct volume_config config;
	const struct volume_ops *ops;
	void *ctx;
	struct front *fronts;
	struct telling *tellings;   /* front.c, */
	struct vol_req *telling;    /* and their requests */
	nsec_t now;                 /* when the running entry point was called */
	struct timer_heap timers;
	struct vol_stats stats;
	uint64_t stale_blocks;      /* the number in heartbeats, and until when it is not counted again */
	nsec_t stale_counted_until;
	struct req_state *timed;   /* requests of programs that are not answered yet, oldest first */
	void *names, *locks;        /* belong to names/ and locks.c */
	struct creates *creates;    /* deleg.c */

	struct file *files;
	struct file *astir;         /* those that may be in use (idle_files.c), */
	uint64_t astir_looks;       /* and how many of them are to be looked at */
	struct file *invals;
	unsigned sessions_ended;
	bool fence_told;            /* the kernel was told to drop all pages: the session may end */
	struct handle *handles;
	uint64_t next_handle;
	struct file *held_lru;
	unsigned held, releasing;   /* exclusive leases, and how many of them are on their way back */
	/* release_batch.c: messages not sent yet, and messages under way */
	struct releases *releases, *released;
	struct vol_timer releases_push;
	uint64_t next_cookie;
	uint64_t newest_ino;        /* the highest number of an inode that the catalog has told of */
	uint64_t recall_seq, recall_unknown;
	struct spares *spares;    /* trim_shared.c; NULL: none were given up yet */
	uint64_t shared_void_seq; /* recall_seq when shared leases last expired */
	uint64_t unknown_id;      /* like file.recalled_id, for all files that are not in memory */
	uint64_t taken_seq;       /* vol_recall_seq() when take_unknown() last asked for a lease */
	nsec_t shared_until;        /* shared leases expire then, unless heartbeats put it off */

	struct vol_req *done;       /* completed, their answers are not delivered yet */
	session_id_t valid_session; /* the last session in which a heartbeat was answered */
	struct vol_req *fenced;     /* requests and answers that wait for a valid session */
	struct vol_req *syncing;    /* SYNC requests */
	struct vol_req *too_late;   /* requests that came after vol_end_changes() */
	bool ending, giving_back;   /* since vol_end_changes(), and vol_give_back() */
	struct req_call *calls;
	struct afar_ask *afar;
	uint64_t looked;            /* bytes asked of holders since ... */
	nsec_t looked_since;
	uint64_t stamps;            /* the last vol_req.stamp */
	struct leaseless_piece *to_compare; /* leaseless_read.c: pieces that wait for their turn, */
	unsigned comparing;         /* ... and how many have it */
	struct lent_read *lent;     /* remote_serve.c: reads for other access servers */
	bool sync_check;
	struct file *reap;
	unsigned errors;            /* files with an error that was not reported yet */
	struct file *crowded;       /* files whose writes may wait for room in the buffer (buffer.c) */
	struct vol_req *given_room; /* the write whose turn it is */
	struct vol_timer room_timer;
	struct vol_req *unpromised; /* writes that wait until two replicas of each block have promised space */
	bool in_room;
	struct vol_timer pressure;  /* looks for lagging replicas while the buffer is half full */
	unsigned pressure_left;     /* blocks that it has still to look at in this round */
	uint64_t buffered;
	struct block *gathering;    /* blocks whose small records wait a little, to be sent together */
	uint64_t gathered;          /* the bytes in these records */
	struct vol_timer push;      /* sends them at the latest */
	struct block *dirty;        /* blocks with records */
	unsigned dirty_blocks;
	struct block *clean_lru;    /* blocks without records, least recently used first */
	unsigned clean_blocks;

	struct peer *peers;
	struct rpc *rpcs;
	uint64_t next_id;
	struct vol_map_entry *maps;
	unsigned maps_taken;
	struct map *newest;
	uint64_t newest_wanted;
	struct vol_timer repair_poll;
	struct session_call repair_call;
	bool repair_asking;
	uint64_t repair_cursor;
	struct bad_told {           /* bad pages that core servers reported */
		uint64_t ino, block;
		server_id_t server;
		uint32_t page;
	} bad_told[BAD_TOLD_MAX];
	unsigned bad_tolds;
	struct vol_loss loss[LOSSES_MAX]; /* loss.c */
	unsigned next_loss;
	uint64_t losses;            /* of all files: file.losses */
	struct session_call move_call;
	bool move_asking;
	uint64_t move_ino;          /* the file in the op_move that is under way */
	struct taken {              /* background.c: files held only for background work */
		struct file *file[REPAIRS_MAX];
		unsigned n;
	} repairs, moving;
	nsec_t copies_paid;         /* until then background copies have used up their rate */
	struct vol_timer follow;
	unsigned copies;            /* block copies under way */
	uint64_t copy_bytes;        /* ... and the memory that they may need */
	struct meter copied;
	struct repair *repair_queue; /* files that wait until they may copy, or have a server proven */
};

/* Reads the clock. True if the session is valid now. */
bool vol_session_valid(struct volume *v);
void vol_log(struct volume *v, const char *key, const char *fmt, ...) PRINTF(3, 4);
