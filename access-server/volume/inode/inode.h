/* Inode: the attributes of a file, and above all its size and times (trap A7).
 *
 * Size and times exist three times: as programs here see them, as a recovery would find them on the replicas,
 * and as the catalog has them. The holder of the exclusive lease changes the first. The attribute record takes
 * them to the replicas, and a report takes them to the catalog. */
#pragma once

#include "access-server/volume/engine/engine.h"

struct sizes {
	uint64_t size, atime, mtime, ctime;
};

struct times {
	int64_t mtime, ctime;
};

/* In file_inode.trim_n: the zeros of a truncate were dropped, so a recovery has to write them. */
#define TRIM_DROPPED UINT64_MAX

struct file_inode {
	/* Of a file held here. Under a shared lease: those that came with it. */
	struct sizes current;
	bool size_dirty, times_dirty; /* neither the last attribute record nor the catalog has them */
	bool times_set;               /* by utimensat(2) or the like, and not recorded yet */
	struct vol_timer timer;       /* for the next record or report */

	/* What a recovery would find now. */
	struct {
		uint64_t size;
		struct times times; /* these or later ones, */
		struct times next;  /* ... and these */
		uint64_t next_n;    /* ... once everything up to this is flushed; 0: they are not used */
		uint64_t firm_n;    /* the record that has the newest size, and times that were set */
		bool times_ahead;   /* the newest record has later times than the file has */
	} durable;

	/* What the catalog said last, if `known`. Its size and times are old while the file is held. */
	struct msg_r_inode catalog;
	bool known;
	struct version reported; /* the catalog's size and times are newer than records up to this one */
	bool reporting;          /* a report with the current ones is under way */
	bool n_reported;         /* a report may have named file_blocks.n, which has not grown since */

	uint64_t trim_from; /* pending truncate: the new end in bytes; UINT64_MAX: none */
	struct version trim_at;
	uint64_t trim_n;    /* it is done when everything up to this is flushed */
};

/* --- attrs.c --- */

/* The present attributes: those of the catalog, with size and times as they are here if the file is held. */
void file_fill_attr(struct file *f, struct msg_r_inode *out);
bool file_attr_cached(struct file *f); /* file_fill_attr() is right without asking anybody, ... */
bool file_attr_stays(struct file *f);  /* ... and the lease is not being given up: others may cache it */
/* How long the request's front end may cache them, from now; >= 0. */
nsec_t file_attr_valid(struct file *f, const struct vol_req *req);
void attr_dirty(struct file *f, bool size);
void attr_now(struct file *f, bool modified); /* sets mtime and ctime after a change of data */

/* --- attr_record.c: size and times on the replicas --- */

struct attr_record {
	uint64_t size, atime, mtime, ctime, trim_from;
	struct version trim_at;
};
#define ATTR_RECORD_BYTES 60
void attr_record_encode(const struct attr_record *a, uint8_t page[PAGE_BYTES]);
MUST_CHECK int attr_record_decode(const uint8_t *p, size_t len, struct attr_record *out);
/* False: not possible yet, for example because the version of its block is unknown. */
bool attr_write(struct file *f);
bool attr_write_ahead(struct file *f); /* the same if no program waits for it */
bool attr_safe(struct file *f);        /* size and times would not go back if this server died now */
void attr_times_recorded(struct file *f, struct times t, bool durable);
void attr_record_flushed(struct file *f, struct slice record); /* two sites have the record */

/* --- report.c: size and times in the catalog --- */

/* True if a report is enough for size and times, so that no attribute record is needed. */
bool report_suffices(const struct file *f);
void report_fill(const struct file *f, struct msg_op_release *m); /* what comes from the file */
