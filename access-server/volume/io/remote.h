/* Between the holder of a file and access servers that read it without a lease: remote_read.c and leaseless.c
 * ask, remote_serve.c and remote_serve_data.c answer. */
#pragma once

#include "access-server/volume/io/ops.h"

#define LOOK_MAX (256u << 10)       /* bytes in one answer */
#define VERSIONS_BLOCKS 64          /* in one answer to PEER_VERSIONS */
#define COMPARE_BYTES (1u << 20)    /* in one PEER_COMPARE */
#define COMPARE_BITS_BYTES (COMPARE_BYTES / PAGE_BYTES / 8)

/* --- remote_read.c --- */

/* When a question was sent. */
struct asked_at {
	uint64_t seq; /* requests up to this vol_req.seq had begun */
	ticket_t ticket;
};
/* Gets the holder's answer, or NULL if the holder is not known any more. */
typedef void remote_then(void *ctx, const struct msg *answer, struct asked_at at);
/* Requires holder_known(). Never calls then() itself. */
struct remote_ask *remote_question(struct file *f, const struct msg_peer_attr *q, remote_then *then, void *ctx);
bool remote_may_read(const struct file *f); /* the next read need not take the lease */
void remote_cancel(struct remote_ask *a); /* may be NULL */

/* --- leaseless.c --- */

bool leaseless_may(const struct file *f);  /* the holder is to be asked before a lease is taken to read */
bool leaseless_runs(const struct file *f); /* the file was read this way a moment ago */
void leaseless_ask_ahead(const struct file *f, struct msg_peer_attr *q); /* for what will be read next */
void leaseless_heard(struct file *f, const struct msg *answer, struct asked_at at);
void leaseless_declined(struct file *f); /* by the holder: the next read takes a lease */

/* --- remote_serve.c --- */

/* A question that is answered when all that the answer tells is durable. */
struct holder_ask {
	uint64_t id, n, size, atime, mtime, ctime;
	server_id_t from, via; /* who asks; from 0: the leader */
	enum peer_what what;
	uint64_t off;
	struct slice data;     /* the payload */
	uint32_t bytes;        /* that were read, from `off` on */
	uint64_t pos;          /* as in the answer, */
	bool more, lends;      /* ... and so are these */
	bool taken, along;     /* along: the bytes are not needed */
};

/* --- remote_serve_data.c --- */

/* Fills in the answer to PEER_VERSIONS. */
void holder_versions(struct file *f, struct holder_ask *a);
/* Replaces the bytes that were read by the answer to PEER_COMPARE. */
void holder_compare(const struct file *f, struct holder_ask *a, const uint8_t *sums);
