/* Calls among the files of io/. */
#pragma once

#include "access-server/volume/state.h"

/* As op_try(), for one operation each. */
bool getattr_try(struct file *f, struct vol_req *req);
bool setattr_try(struct file *f, struct vol_req *req);
bool open_try(struct file *f, struct vol_req *req);
bool write_try(struct file *f, struct vol_req *req);
bool fsync_try(struct file *f, struct vol_req *req);
bool read_try(struct file *f, struct vol_req *req);
bool truncate_try(struct file *f, struct vol_req *req); /* SETATTR of the size, or OPEN with VOL_F_TRUNC */
bool fallocate_try(struct file *f, struct vol_req *req);
bool changes_try(struct file *f, struct vol_req *req);
bool seek_try(struct file *f, struct vol_req *req);
void seek_hole_under(struct file *f, struct vol_req *write); /* sets REQ_OVERWRITES or REQ_GROWS */

void setattr_after_truncate(struct file *f, struct vol_req *req, int rc);
void setattr_goes_on(struct vol_req *req, bool only_cut); /* behind what a predecessor has done of it */
void file_complete_attr(struct file *f, struct vol_req *req, int rc); /* completes it with attributes */
void flush_wait(struct file *f, struct vol_req *req, uint64_t n);
bool flush_takes_times(const struct file *f); /* with local durability, not the times of a write */
void mapped_written(struct file *f);
void holder_file_free(struct file *f);
void leaseless_file_free(struct file *f);

/* lift.c. True if [off, end) of a clone may be written or punched now. Otherwise *taken is as op_try() says. */
bool lift_edges(struct file *f, struct vol_req *req, uint64_t off, uint64_t end, bool *taken);
/* read.c reads that page of a clone, unless that is under way, and calls lift_read(). */
void read_to_lift(struct file *f, struct block *b, uint32_t page);
/* data: of an inherited page; without a buffer, the clone has the page itself, or rc says why it failed. */
void lift_read(struct file *f, uint64_t no, uint32_t page, struct slice data, int rc);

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
	unsigned at, tried, reads;
	uint64_t pos;
	struct extents base; /* where a clone's base has data, from the start up to base.to */
	struct rpc *rpc;
	struct vol_timer timer;
};
void scan_op_start(struct file *f, struct vol_req *req, uint64_t first, uint64_t last,
		   void (*run)(struct scan_op *op));
/* The same in two steps: this one scans nothing yet. */
struct scan_op *scan_op_new(struct file *f, struct vol_req *req, void (*run)(struct scan_op *op));
/* Scans these blocks and calls run() again. */
void scan_op_more(struct scan_op *op, uint64_t first, uint64_t last);
void scan_op_end(struct scan_op *op);
/* False: its lease is gone, and the file may have left its servers. It ends, and its request waits again. */
bool scan_op_goes_on(struct scan_op *op);
