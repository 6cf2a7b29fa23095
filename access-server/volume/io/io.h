/* I/O: the operations on a file. GETATTR SETATTR OPEN CLOSE READ WRITE FSYNC FLUSH FALLOCATE SEEK CHANGES and
 * SYNC; and reads of a file that another access server holds, on both sides.
 *
 * This room asks for no lease. op_need() says which one a request needs, and op_try() is called once it is
 * there. When the lease ends, running operations are aborted and start again under the next one. */
#pragma once

#include "access-server/volume/engine/engine.h"

struct file_io {
	struct vol_req *flushing; /* in the order of req_state.n */
	struct read_op *reads;
	struct read_ahead *ahead; /* NULL: it was not read lately */
	struct scan_op *scan_ops;
	struct passive_stat *passive_stats;
	nsec_t written_at;     /* the last time by a program here */
	nsec_t synced_at;      /* when a flush last ended */
	nsec_t loss_told_at;   /* when an fsync last reported a loss; those under way by then do so too */
	uint32_t mapped_grant; /* file_lease.grant when a program last stored to a mapping */
	bool read_awaited;     /* a lease was taken for a read that has not arrived yet */

	/* While another access server holds the file. */
	bool holder_writes;          /* a program there has it open for writing */
	uint64_t remote_bytes;       /* asked of the holder since */
	nsec_t remote_since;
	struct leaseless *leaseless; /* NULL: it was never read without a lease */
	uint32_t declined; /* file_lease.grant + 1 when the holder last said that readers need a lease */

	/* While this one does. */
	struct holder_ask *asks; /* questions of others, answered when the answer is durable */
	unsigned asks_n, asks_room;
	nsec_t sought_at;        /* when another site last asked for its size or data */
};

struct vol_io {
	struct vol_req *syncing; /* SYNC requests */
	struct loss_report *loss_reports; /* by directory, oldest first */
	uint64_t ahead_bytes;    /* of all that is read ahead */
	struct stream *grown;    /* those whose window of read-ahead has grown */
	struct remote_ask *remote;
	uint64_t remote_bytes; /* asked of all holders since */
	nsec_t remote_since;
	struct leaseless_piece *to_compare; /* leaseless_read.c: pieces that wait for their turn, */
	unsigned comparing;                 /* ... and how many have it */
	struct lent_read *lent;             /* remote_serve.c: reads for other access servers */
};

/* --- loss_reports.c --- */

void loss_report_add(struct volume *v, uint64_t dir); /* an fsync reports a lost change of it now */
bool loss_reported_since(struct volume *v, uint64_t dir, nsec_t opened_at);
void loss_reports_inherit(struct volume *v);
void loss_reports_free(struct volume *v);

/* --- ops.c, close.c --- */

enum need { NEED_NOTHING, NEED_SHARED, NEED_EXCLUSIVE };
enum need op_need(const struct file *f, const struct vol_req *req);
/* True: the request is taken over or completed. False: it has to wait; until something wakes the file. */
bool op_try(struct file *f, struct vol_req *req);
bool truncate_in_inval(const struct file *f, const struct vol_req *req);
/* Asks the catalog for the inode, and calls then() if it is there. */
void inode_prefetch(struct file *f); /* for requests that are about to come */
void inode_ask(struct file *f, struct vol_req *req, void (*then)(struct file *f, struct vol_req *req));
/* A lease has failed or ended. Passive stats that wait for one ask the leader again, since the next lease could
 * fence a later writer (trap A9). */
void passive_stats_ask_again(struct file *f);
void close_submit(struct file *f, struct vol_req *req);
void flush_submit(struct file *f, struct vol_req *req);
void io_file_free(struct file *f);

/* --- again.c: requests with a result_before() --- */

void again_submit(struct volume *v, struct vol_req *req);
bool again_takes(const struct vol_req *req); /* again_try() is its op_try(), and it needs no lease */
bool again_try(struct file *f, struct vol_req *req);

/* --- read.c, scan_op.c, write.c --- */

void reads_abort(struct file *f);                     /* the requests wait again */
bool reads_since(const struct file *f, nsec_t since); /* a read has been under way since then */
bool read_waits_for_base(const struct vol_req *req); /* it is running, and waits for nothing else */
bool read_interrupt(struct file *f, struct vol_req *req);
void scans_abort(struct file *f);
bool scan_op_interrupt(struct file *f, struct vol_req *req);
void write_ahead(struct file *f); /* asks for space while the lease is being asked for */

/* --- read_ahead.c: both drop what is read ahead, also if it is still on its way --- */

void read_ahead_outdated(struct file *f, uint64_t off, uint64_t end); /* these bytes change */
void read_ahead_end(struct file *f);                                  /* any may */

/* --- flush.c --- */

void flush_check(struct file *f); /* completes the flushes that are durable now */
uint64_t sync_waits_for(const struct vol_req *req); /* the inode that holds up a SYNC; 0: none */
void flush_fail(struct file *f);  /* all that wait get -EIO */
/* Durable writes and syncs that were not answered begin again, before all that came later. */
void flush_repeat(struct file *f);
/* A change of the file or directory may be lost. The fsyncs that wait report that, or else the next one, and
 * so does each handle that is open. */
void flush_change_lost(struct file *f);
void sync_submit(struct volume *v, struct vol_req *req);
void vol_sync_check(struct volume *v);
/* Changes of names after the first `entered` ones are lost. */
void sync_failed(struct volume *v, uint64_t entered);

/* --- remote_read.c, leaseless.c: another access server holds the file --- */

bool remote_takes(const struct file *f, const struct vol_req *read); /* this read goes through the holder */
bool remote_came_along(struct file *f, struct vol_req *read); /* answers it with what a GETATTR brought */
void remote_ask(struct file *f, struct vol_req *req);         /* ends it, or has it start again */
void remote_recv(struct volume *v, const struct msg *m);
server_id_t remote_asked_of(const struct volume *v, const struct vol_req *req); /* the holder; 0: nobody */
bool remote_interrupt(struct volume *v, struct vol_req *req);
void remote_free(struct volume *v);
/* READ and SEEK on the nearest replica. True: the request is taken over. */
bool leaseless_try(struct file *f, struct vol_req *req);
nsec_t leaseless_keeps(const struct file *f); /* until then a recall waits */
bool leaseless_interrupt(struct file *f, struct vol_req *req);

/* --- remote_serve.c: what others ask about files held here --- */

void holder_attr_arrived(struct volume *v, const struct msg *m);
void holder_attr_refuse(struct file *f); /* the lease is gone: other access servers that asked are told so */
void holder_attr_progress(struct file *f);
void holder_free(struct volume *v);

/* --- mmap_conflict.c: programs that share memory through a file --- */

void mapped_elsewhere(struct volume *v, const struct msg_mapped_elsewhere *m);
