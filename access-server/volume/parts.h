/* Calls between the parts of the data path. state.h has the state they share. */
#pragma once

#include "access-server/volume/rpc/rpc.h"
#include "access-server/volume/state.h"

/* --- volume.c --- */
/* To be called first by every entry point: reads the clock, drops expired shared leases. */
void vol_enter(struct volume *v);
void vol_dispatch(struct volume *v, struct vol_req *req); /* also without a valid session */
bool vol_send(struct volume *v, struct msg *m);
void vol_sync_check(struct volume *v);

/* --- files.c: admission --- */
enum need { NEED_NOTHING, NEED_SHARED, NEED_EXCLUSIVE };
bool file_lease_good(struct file *f, enum lease_mode mode); /* it is held and has not expired */
bool file_takes_over(const struct file *f); /* a read takes the lease for the writes that will follow */
bool file_admits(struct file *f, const struct vol_req *req, enum need need);
bool cut_in_inval(const struct file *f, const struct vol_req *req);
void file_run(struct file *f);               /* to be called after any change that waiting requests may need */
void file_progress(struct file *f);          /* records were flushed or settled, or an operation ended */
void file_active(struct file *f, int change);
void file_set_placement(struct file *f);     /* takes map and sites from `attr` */
void file_touch(struct file *f);             /* its exclusive lease was used */
void file_lru_remove(struct file *f);
void file_not_releasing(struct file *f);   /* the lease stays here after all */
void file_requeue(struct file *f, struct vol_req *req); /* the request starts again under the next lease */
bool file_idle(const struct file *f);
bool file_unused(const struct file *f); /* nothing but what front ends know keeps it */

/* --- idle_files.c --- */
#define FILES_ASTIR(v, f) DL_FOREACH2((v)->astir, f, astir_next) /* all but those that nothing uses */
bool file_quiet(const struct file *f); /* unused, and nothing is under way or due for it */
void file_expire(struct file *f);      /* its shared leases, on data and metadata, are over */
void file_stir(struct file *f);        /* it is new, or was dormant */
void dormant_tick(struct volume *v);

/* --- evict.c, trim_shared.c --- */
bool file_believed(const struct file *f); /* a front end may still believe its attributes, or a name of it */
void spare_check_arrived(struct volume *v, const struct msg *m);
bool spared_since(const struct volume *v, uint64_t ino, uint64_t seq); /* seq: a vol_recall_seq() */
void spares_free(struct volume *v);

/* --- ops: each tries at once; false: it cannot yet, keep it waiting (something will call
 * file_run()); true: it is taken over or completed. */
enum need op_need(const struct file *f, const struct vol_req *req);
bool op_try(struct file *f, struct vol_req *req);
bool getattr_try(struct file *f, struct vol_req *req);
bool setattr_try(struct file *f, struct vol_req *req);
void link_attr(struct file *f, struct vol_req *req); /* completes a LINK that was made, with attributes */
bool open_try(struct file *f, struct vol_req *req);
bool write_try(struct file *f, struct vol_req *req);
bool fsync_try(struct file *f, struct vol_req *req);
bool read_try(struct file *f, struct vol_req *req);
/* killpriv.c: setuid, setgid and capabilities */
void privs_known(struct file *f);   /* file.attr came with a lease or a change by this server, and is right */
void privs_heard(struct file *f);   /* file.attr may be older than that */
void privs_unknown(struct file *f);
void privs_killed(struct file *f);  /* a change by this server may have removed security.capability */
/* True if `req` has to wait until setuid or the like was removed. Needs the exclusive lease. */
bool privs_strip(struct file *f, struct vol_req *req);

bool truncate_try(struct file *f, struct vol_req *req); /* SETATTR of the size, or OPEN with VOL_F_TRUNC */
bool fallocate_try(struct file *f, struct vol_req *req);
bool seek_try(struct file *f, struct vol_req *req);
void setattr_after_truncate(struct file *f, struct vol_req *req, int rc);
void inode_ask(struct file *f, struct vol_req *req, void (*then)(struct file *f, struct vol_req *req));

/* --- lease.c --- */
void lease_ask(struct file *f, enum lease_mode mode);
void lease_again(struct file *f);            /* asks for the next epoch, to recover the file once more */
void lease_granted(struct file *f, enum lease_mode mode, bool fresh);
void lease_drop_shared(struct file *f);      /* it has expired: drops what depends on it, also in the kernel */
/* Another server took the file (`by`; 0: unknown). Unwritten data is gone and open handles fail. */
void lease_lost(struct file *f, const char *why, server_id_t by);
void lease_sealed(struct file *f, uint64_t seal); /* a core server has a seal above our epoch */
void lease_inval_fronts(struct file *f);
bool lease_keeps_pages(const struct file *f, uint32_t grant); /* pages read under that lease are still valid */
void lease_inval_forget(struct file *f);
void lease_fencing(struct volume *v);        /* the session may end soon */
void lease_none(struct file *f);             /* drops everything that depended on the lease */
void lease_drop(struct file *f);             /* the same, but a reclaim goes on */
void lease_call_cancel(struct file *f);
void lease_call_abandon(struct file *f);
void lease_log_loss(struct file *f, const char *why, server_id_t by);
void lease_bound(struct volume *v);          /* gives some back if there are too many */
void file_fail(struct file *f);              /* drops unwritten data; open handles fail from now on */

/* --- reclaim.c --- */
void lease_session_ended(struct volume *v, session_id_t old);
/* A core server has a higher seal. False: the end of a session does not explain that. */
bool reclaim_sealed(struct file *f);

/* --- uses.c --- */
bool uses_known(const struct volume *v); /* the cluster's level has them */
enum file_use uses_waiting(struct file *f); /* the strongest that a waiting request needs */
void uses_granted(struct file *f, enum lease_mode mode, bool watched);
void uses_forget(struct file *f); /* a client was away, or is from now on: the next use is announced again */
/* False: the request has to wait. With *taken it is requeued later. */
bool uses_admit(struct file *f, struct vol_req *req, bool *taken);

/* --- recall.c --- */
void recall_arrived(struct volume *v, uint64_t ino, unsigned what, unsigned to, uint64_t id);
/* Begins to give the lease back, if a recall waits and its time has come. */
void recall_start(struct file *f);
void recall_step(struct file *f);
/* How far they acknowledged writes to this server; to be freed by the caller. */
struct span servers_shown(struct file *f);
void give_back(struct file *f, enum lease_mode to);
void recover_again(struct file *f);
void recall_invalidated(struct volume *v, uint64_t cookie);

/* The release was answered. `seq` is vol_recall_seq() when it was sent. */
void lease_released(struct file *f, enum status status, uint64_t seq);
/* Size and times go with the release, so no attribute record is needed. */
bool release_tells(const struct file *f);
void release_of(const struct file *f, struct msg_op_release *m); /* fills in what comes from the file */

/* --- release_batch.c: PHASE_RELEASE for files that nobody waits for --- */
void releases_add(struct file *f, const struct msg_op_release *m);
/* Tells the catalog size and times without a release; false: a record is needed. */
bool releases_tell(struct file *f);
void releases_hurry(struct file *f);         /* sends the message at once, because somebody waits */
void releases_leave(struct file *f);         /* the file leaves PHASE_RELEASE */
void releases_fini(struct volume *v);

/* --- block.c --- */
struct block {
	UT_hash_handle hh;
	struct file *f;
	uint64_t no;
	struct block *prev, *next;      /* in volume.dirty or volume.clean_lru */
	server_id_t server[REPLICAS];
	bool known;                     /* `version` is known */
	struct version version;         /* the newest one that was written or found */
	uint32_t pages;                 /* stored at `version`; only an upper bound if */
	struct version pages_at;        /* ... this is older: the version for which a replica told the number */
	struct version freed;           /* the newest version that all replicas have, except stale ones */
	struct version durable[REPLICAS]; /* what each replica acknowledged */
	struct record *records;         /* those that are not settled, oldest first */
	uint64_t sent[REPLICAS];        /* number of the newest record sent to each replica */
	nsec_t sent_at[REPLICAS];
	uint64_t end[REPLICAS];         /* peer_sent() after that */
	uint32_t paid[REPLICAS];        /* space used for the record that is about to be added */
	nsec_t wait[REPLICAS];          /* how long until unacknowledged records are sent again */
	uint8_t probing;                /* bits: only the oldest record was sent again; others follow */
	uint8_t want_stale;             /* bits: cannot catch up (missing records, or its disk) */
	uint8_t ahead;                  /* bits: has something newer than this server knows of */
	uint8_t no_space;
	bool stuck;                     /* no replica can ever take one of its records */
	uint8_t bad;                    /* bits: has a bad page, so the whole block has to be copied */
	uint8_t only_bad;               /* bits: stale because of a bad page only; the others can be read */
	nsec_t gap_at[REPLICAS];
	unsigned retain;                /* copies under way: until they are done records are kept */
	nsec_t copy_after;              /* after a failed copy: other blocks come first until then */
	bool gathering;                 /* in volume.gathering, with records that are not sent yet */
	struct block *gprev, *gnext;
	struct vol_timer timer;
};
#define BLOCKS_CLEAN_MAX 262144
struct block *block_find(struct file *f, uint64_t no);
struct block *block_get(struct file *f, uint64_t no); /* creates it if needed; requires f->map */
/* NULL: its version is being asked for, file_run() is called afterwards. */
struct block *block_known(struct file *f, uint64_t no);
uint8_t block_stale(struct file *f, const struct block *b);
uint8_t stale_mask(struct file *f, uint64_t no, const server_id_t server[REPLICAS]);
void file_set_map(struct file *f, struct map *map); /* a map of the version in `attr`; NULL: not fetched yet */
bool file_place(struct file *f, uint64_t no, server_id_t out[REPLICAS]);
/* placement_id() of the file's replica on that server. */
uint64_t file_placement(const struct file *f, server_id_t s);
/* The replicas of a block that are not stale, nearest first. Returns how many. */
unsigned replicas_by_nearness(struct file *f, uint64_t no, unsigned order[REPLICAS],
                              server_id_t server[REPLICAS]);
/* Sets the version, unless it is known already. */
void block_learnt(struct block *b, struct version version, uint32_t pages);
void block_clean(struct block *b);       /* it has no records any more: moves it to clean_lru */
void block_drop(struct block *b);
void blocks_drop(struct file *f);
void blocks_evict(struct volume *v);
void learns_cancel(struct file *f);
static inline uint64_t file_block_bytes(const struct file *f)
{
	return (uint64_t)1 << f->attr.block_shift;
}
bool file_behind(const struct file *f, server_id_t s);
void file_behind_add(struct file *f, server_id_t s);
void file_behind_remove(struct file *f, server_id_t s);

/* --- writer.c --- */
struct record {
	struct record *prev, *next;     /* in block.records */
	struct record *uprev, *unext;   /* in file.unflushed */
	struct record *kprev, *knext;   /* in file.kept */
	struct block *b;
	uint64_t n;
	uint64_t gate;                  /* not to be sent before everything up to this is flushed */
	struct version before, version;
	uint8_t op;
	uint32_t off, len;
	struct slice data;
	uint64_t *sums;
	unsigned sums_n;
	uint64_t charged;               /* how much it takes of the write buffer */
	uint32_t paid[REPLICAS];        /* how much it takes of the space that each replica promised */
	bool flushed;
	bool owed;                      /* it has data or a size that a program was told is written */
	uint8_t sent;                   /* bits: replicas it was sent to; then it does not change any more */
	struct version floor[REPLICAS]; /* the version that each replica had when it was first sent */
	nsec_t flushed_at;
};
/* Adds a record; takes ownership of the reference in `data`. The version of the block must be known. Small
 * records are sent within 4 ms, or by the next file_hurry(). */
void writer_add(struct file *f, struct block *b, enum write_op op, uint32_t off, uint32_t len,
                struct slice data, uint64_t gate);
void writer_recv(struct volume *v, const struct msg *m);
void writer_peer_up(struct volume *v, server_id_t peer);
void writer_drop(struct file *f);        /* drops all records, sent or not */
void block_send(struct block *b);
void block_send_to(struct block *b, unsigned i); /* what replica i was not sent yet */
void block_resend(struct block *b, unsigned i);  /* everything that it did not acknowledge */
void block_settle(struct block *b);
void file_settle(struct file *f);        /* all blocks with records */
void writer_ungate(struct file *f);      /* a flush has ended: sends records that waited for it */
void writer_pressure(struct volume *v);
void write_ahead(struct file *f);            /* asks for space while the lease is being asked for */
uint64_t block_cost(uint32_t off, uint32_t len);
bool space_waits(const struct file *f); /* one of its writes waits for space */
void space_retry(struct volume *v);     /* those try again; only for room_retry() */
void space_leave(struct file *f);

/* --- buffer.c --- */
bool room_has(struct file *f, const struct vol_req *write);
void room_wait(struct file *f, struct vol_req *write);
void room_retry(struct volume *v);      /* room or space may have come free */
void room_leave(struct file *f);
bool room_waits(const struct file *f);  /* one of its writes waits for buffer or space */

/* --- coalesce.c --- */
#define GATHER_RECORD (64u << 10)        /* records of this size are sent at once */
/* `len` bytes were added to record r. */
void block_gather(struct block *b, const struct record *r, uint32_t len);
void block_gathered(struct block *b);    /* none of its records waits any more */
void writer_push(struct volume *v);      /* sends all records that are being gathered */
void file_hurry(struct file *f);         /* somebody waits for all records that the file has now */
enum priority record_priority(const struct record *r);

/* --- usage.c: how much of the file is stored --- */
void pages_written(struct block *b, enum write_op op, uint32_t off, uint32_t len);
/* A replica has told the number of pages. */
void pages_told(struct block *b, struct version at, uint32_t pages);

/* --- unreadable.c: pages that no replica can read --- */
void lost_add(struct file *f, uint64_t no, uint32_t page);
bool lost_has(const struct file *f, uint64_t no, uint32_t page);
/* Part of an unreadable page would be written. */
bool lost_in_part(const struct file *f, uint64_t off, uint64_t end);
void lost_written(struct file *f, uint64_t no, uint32_t off, uint32_t len);
void lost_forget(struct file *f);

/* --- flush.c --- */
/* Everything up to n is on two replicas that count together. */
bool file_flushed(const struct file *f, uint64_t n);
void flush_wait(struct file *f, struct vol_req *req, uint64_t n);
void flush_check(struct file *f);
void sync_submit(struct volume *v, struct vol_req *req);
/* deleg.c: files created after the first `entered` ones are lost. */
void sync_failed(struct volume *v, uint64_t entered);

/* --- attr_record.c --- */
struct attr_record {
	uint64_t size, atime, mtime, ctime, trim_from;
	struct version trim_at;
};
#define ATTR_RECORD_BYTES 60
void attr_record_encode(const struct attr_record *a, uint8_t page[PAGE_BYTES]);
MUST_CHECK int attr_record_decode(const uint8_t *p, size_t len, struct attr_record *out);
/* False: not possible yet, for example because the version of its block is unknown. */
bool attr_write(struct file *f);
bool attr_write_ahead(struct file *f);   /* the same if no program waits for it */
void attr_dirty(struct file *f, bool size);
bool attr_safe(struct file *f);          /* size and times would not go back if this server died now */
void attr_times_recorded(struct file *f, struct times t, bool durable);
void attr_now(struct file *f, bool modified); /* sets mtime and ctime after a change of data */

/* --- read.c --- */
void reads_abort(struct file *f);        /* the requests wait again */
bool reads_since(const struct file *f, nsec_t since); /* a read has been under way since then */
bool reader_interrupt(struct file *f, struct vol_req *req);
/* Checks a read reply against the page sums. */
bool read_reply_good(struct file *f, const struct msg_read_reply *r, struct slice payload);
unsigned bits_count(struct span bits, unsigned n);
static inline bool bit_get(struct span bits, unsigned i)
{
	return i / 8 < bits.len && (bits.p[i / 8] >> i % 8 & 1);
}
static inline void bit_set(uint8_t *bits, unsigned i)
{
	bits[i / 8] |= (uint8_t)(1u << i % 8);
}

/* --- scan.c: which blocks in [first, last] exist --- */
struct scan_entry {
	uint64_t no;
	bool holes;
	uint32_t pages;
	struct version version;
};
struct scan {
	struct scan *prev, *next;
	struct file *f;
	uint64_t first, last;
	struct scan_entry *entry;  /* in ascending order when the scan has finished */
	unsigned n, capacity;
	unsigned servers;
	struct scan_server *server;
	struct vol_timer timer;
	bool finished;
	void (*done)(struct scan *s);
	void *ctx;
};
struct scan *scan_start(struct file *f, uint64_t first, uint64_t last, void (*done)(struct scan *s), void *ctx);
void scan_free(struct scan *s);
unsigned file_servers(struct file *f, server_id_t *out, unsigned max, int site_index);

/* An operation that begins with a scan. run() is called with the result, if the lease is still the same. It
 * ends the operation with scan_op_end(). */
struct scan_op {
	struct scan_op *prev, *next;
	struct file *f;
	struct vol_req *req;
	uint64_t epoch;
	struct scan *scan;
	void (*run)(struct scan_op *op);
	/* seek.c: */
	unsigned at, tried;
	uint64_t pos;
	struct rpc *rpc;
	struct vol_timer timer;
};
void scan_op_start(struct file *f, struct vol_req *req, uint64_t first, uint64_t last,
		   void (*run)(struct scan_op *op));
/* Scans these blocks and calls run() again. */
void scan_op_more(struct scan_op *op, uint64_t first, uint64_t last);
void scan_op_end(struct scan_op *op);
void scans_abort(struct file *f);
bool scan_op_interrupt(struct file *f, struct vol_req *req);
/* Its version is the one that was found. */
struct block *scan_block(struct file *f, const struct scan_entry *e);

/* --- truncate.c --- */
/* In file.trim_n: the zeros of a trim were dropped, so a recovery has to write them. */
#define TRIM_DROPPED UINT64_MAX
void truncate_progress(struct file *f);

#define PAGE_UNKNOWN UINT32_MAX
/* --- recovery.c, repair.c, copy.c --- */
void recovery_start(struct file *f);
void recovery_abort(struct file *f);
void recovery_failed(struct file *f);        /* gives the lease back, and the next holder recovers */
bool recovery_block_waits(struct file *f, uint64_t no);
/* True if a block in [off, end) cannot be read at present: its newest version is on one server only, with a
 * bad page, and the servers that could tell whether this version counts are missing. Reads give -EIO until
 * they are back. */
bool recovery_refuses(const struct file *f, uint64_t off, uint64_t end);
void recovery_refuse(struct file *f, uint64_t no);
void recovery_write(struct file *f); /* writes the zeros that recovery left to do */
void repair_kick(struct file *f, nsec_t after);
void repair_soon(struct file *f); /* the lease was just granted */
/* Until when repair goes on in spite of a recall; 0: it stops. */
nsec_t repair_turn(const struct file *f);
void repair_stop(struct file *f);
void repair_place_free(struct volume *v); /* a copy or a proof has ended, so another file may begin */
void repair_poll_start(struct volume *v);
void repair_note_blank(struct file *f, server_id_t server);
/* `page` may be PAGE_UNKNOWN. */
void repair_note_bad(struct file *f, uint64_t no, server_id_t server, uint32_t page);
/* A core server reported a bad page that is not repaired yet. */
void repair_told(struct volume *v, const struct msg *m);
bool repair_was_told(const struct file *f);
void repair_take_told(struct file *f);  /* marks them as stale; needs the exclusive lease */
void repair_forget_told(struct volume *v, uint64_t ino);
void repair_peer_up(struct volume *v, server_id_t peer);

/* --- more of files.c, handle.c, catalog_call.c --- */
void file_destroy(struct file *f);       /* frees it with everything it has; no request may wait for it */
void reap(struct volume *v);
bool file_give_up_orphan(struct file *f); /* false: it is in use here */
/* The catalog said for certain that it was deleted; may free lease and blocks. */
void file_deleted(struct file *f);
void file_waiting_fail(struct file *f);   /* requests that wait on lost handles get -EIO */
void close_submit(struct file *f, struct vol_req *req);
void flush_submit(struct file *f, struct vol_req *req);
/* Completes the request with attributes. */
void file_complete_attr(struct file *f, struct vol_req *req, int rc);
static inline bool file_regular(const struct file *f)
{
	return (f->attr.mode & 0170000) == 0100000;
}
/* True if the catalog last said that another session holds the file. Then only the holder knows size and
 * times. */
static inline bool file_held_afar(const struct file *f)
{
	return file_regular(f) && f->lease == LEASE_NONE && f->attr.state & INODE_HELD;
}

/* A call to the catalog for a request. then() gets the answer, or NULL if the session has ended, and the
 * request, or NULL if it was interrupted. */
struct req_call {
	struct session_call call;
	struct req_call *prev, *next;
	struct volume *v;
	struct file *f;
	struct vol_req *req;
	uint64_t seq;
	void (*then)(struct file *f, struct vol_req *req, const struct msg *m, uint64_t seq);
};
void req_call(struct file *f, struct vol_req *req, const struct msg *m,
              void (*then)(struct file *f, struct vol_req *req, const struct msg *m, uint64_t seq));
bool req_call_interrupt(struct volume *v, struct vol_req *req);
void req_calls_free(struct volume *v);

void lease_init(struct file *f);
void lease_fini(struct file *f);
void repair_init(struct file *f);
void block_timer(struct block *b);

/* --- more of lease.c and recall.c --- */
void lease_call(struct file *f, const struct msg *m, void (*done)(struct session_call *c, const struct msg *m));
struct file *lease_call_end(struct session_call *c, uint64_t *seq);
void lease_reclaim(struct file *f);
void stale_tell_clean(struct file *f); /* stale_report.c: tells the catalog that nothing is stale any more */
void recall_timer(struct file *f);
void recall_ask_timer(struct file *f); /* the same while a lease is being asked for */
void loss_note(struct file *f, const char *why, server_id_t by); /* loss.c */

/* mmap_conflict.c: programs that share memory through a file */
void mapped_written(struct file *f);
void mapped_elsewhere(struct volume *v, const struct msg_mapped_elsewhere *m);

/* remote_serve.c: what others ask about files held here */
void holder_attr_arrived(struct volume *v, const struct msg *m);
void holder_attr_refuse(struct file *f); /* the lease is gone: other access servers that asked are told so */
void holder_attr_progress(struct file *f);
void holder_file_free(struct file *f);
void holder_free(struct volume *v);

/* remote_read.c: a look at a file that another access server holds */
#define LOOK_MAX (256u << 10) /* bytes in one answer */
/* The holder is known, and so are all attributes that the catalog keeps. */
bool afar_known(const struct file *f);
bool afar_may_look(const struct file *f);    /* the next read need not take the lease */
bool afar_lends(const struct file *f, const struct vol_req *read); /* this one need not */
bool afar_came_along(struct file *f, struct vol_req *read); /* answers it with what a GETATTR brought */
void afar_ask(struct file *f, struct vol_req *req); /* ends it, or has it start again */
void afar_recv(struct volume *v, const struct msg *m);
bool afar_interrupt(struct volume *v, struct vol_req *req);
void afar_free(struct volume *v);

/* --- unwritten.c --- */
void unwritten_attr_safe(struct file *f, struct slice record); /* two sites have the record */
/* For a request that came after vol_end_changes(). */
bool unwritten_too_late(const struct volume *v, const struct vol_req *req);
void repair_poll_soon(struct volume *v); /* another file can be repaired */
void move_ended(struct volume *v); /* a file that was held to be moved was given back */

/* --- background.c --- */
/* Holds a file for background work. NULL: it is in use here, or too many are held. */
struct file *taken_add(struct volume *v, struct taken *t, uint64_t ino);
void taken_drop_refused(struct taken *t); /* drops files whose lease was refused */
void taken_ended(struct file *f);         /* its lease was given back */
void taken_used(struct file *f);          /* a program here uses the file: its lease becomes an ordinary one */

void follow_start(struct volume *v); /* move.c */
void move_poll(struct volume *v); /* asks which files are to be moved, and begins */
void move_stop(struct volume *v);
/* Goes on with a wanted move of a file that is held and repaired as far as possible. False: no move is
 * wanted, or something still lags. */
bool move_go(struct file *f);
/* move_fill.c: fills the new place of a replica that is to move. */
enum fill_state { FILL_RUNS, FILL_READY, FILL_FAILED };
enum fill_state fill_run(struct file *f); /* continues; calls repair_kick() when it has to be called again */
bool fill_ready(const struct file *f);
/* True if something lags that does not leave with the replica. That is repaired first. */
bool fill_others_lag(const struct file *f);
void fill_pause(struct file *f);          /* stops it; if it is ready, writes are still noted */
void fill_stop(struct file *f);
void fill_note_write(struct file *f, uint64_t no);
/* Makes the release carry out the move. `stale` is a copy of f->stale, and becomes what is stale after the
 * move. False: there is nothing to move. */
bool fill_release(const struct file *f, struct msg_op_release *m, struct stale_map *stale);
/* Sets *id to the placement_id() of the replica that will be on `s`. False: none will be. */
bool fill_placement(const struct file *f, server_id_t s, uint64_t *id);
void repair_succeeded(struct file *f); /* a copy succeeded, so there is hope */
