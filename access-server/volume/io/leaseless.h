/* What leaseless.c and leaseless_read.c share. */
#pragma once

#include "access-server/volume/io/remote.h"

/* One answer to PEER_VERSIONS: the file at one moment. */
struct versions {
	struct asked_at at; /* seq 0: there is none */
	uint64_t epoch;
	uint64_t size, pages, mtime, ctime;
	uint64_t cut;       /* where a pending truncate ends the file; UINT64_MAX: there is none */
	uint64_t first;
	unsigned blocks;
	struct block_version {
		bool named;
		uint8_t stale;
		struct version version;
	} block[VERSIONS_BLOCKS];
};

struct leaseless {
	struct versions newest;
	uint32_t grant;     /* file_lease.grant then */
	uint64_t off, end;  /* of the last read, */
	uint32_t read_grant;
	nsec_t until;       /* ... and until when more are expected */
	unsigned chases;    /* reads in a row that went from the end of the file to its new end */
	uint32_t catches_up; /* the file_lease.grant of the lease that is to end that; 0: none */
	struct leaseless_op *ops;
};

/* A READ or SEEK. Counts in file_engine.ops. */
struct leaseless_op {
	struct leaseless_op *prev, *next;
	struct file *f;
	struct vol_req *req;
	struct remote_ask *ask;   /* for versions, or for data or a hole */
	struct asked_at at;     /* of the versions that it goes by */
	uint32_t grant;
	uint64_t epoch;
	uint64_t start, end;    /* of the first page; of the last byte */
	struct slice out;       /* whole pages from `start` on */
	struct leaseless_piece *piece;
	unsigned pieces, left;
};

/* leaseless.c. Both free the operation. */
void leaseless_read_done(struct leaseless_op *op);
void leaseless_again(struct leaseless_op *op);

/* leaseless_read.c: fills op->out, and then calls one of the two, perhaps at once. */
void pieces_start(struct leaseless_op *op, const struct versions *versions);
void pieces_free(struct leaseless_op *op);
