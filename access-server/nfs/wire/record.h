/* Records of RPC over TCP (RFC 5531, section 11) as they come in: fragments put together, bulk data received
 * where it stays. Pure: who reads from the stream hands over the bytes.
 *
 * A record owns its memory. So bytes are taken as they come, requests outlive the next read, and a connection
 * that waits needs no buffer. The data of a WRITE goes into a buffer of its own, page-aligned and of its size:
 * what the volume keeps is no larger than what was written. */
#pragma once

#include "access-server/nfs/wire/xdr.h"
#include "common/base/iobuf.h"

/* So many bytes are enough to find out where the bulk data begins: the longest header of a call, and its
 * first arguments. */
#define RECORD_LOOK_BYTES 1024

struct record {
	uint8_t *head;
	uint32_t head_bytes;
	uint32_t bulk_at;    /* how many bytes of the head come before the data */
	struct slice bulk;   /* has a reference */
};

/* Finds the bulk data of a message: *len bytes, *at bytes after the beginning. Gets no more than the first
 * RECORD_LOOK_BYTES of the message. False: it has none. */
typedef bool record_look(void *ctx, struct span start, uint32_t *at, uint32_t *len);

struct record_limits {
	uint32_t head_bytes, bulk_bytes; /* a longer record ends the stream */
};

struct record_rx {
	struct record_limits limits;
	record_look *look;
	void *ctx;

	uint8_t mark[4];
	unsigned mark_bytes;     /* how many bytes of the next fragment's header were read */
	uint32_t fragment_left;
	bool last;               /* ... and the last one of the record */
	bool looked;
	size_t cap;              /* memory for the head */
	struct record r;
	uint32_t bulk_bytes;     /* how much bulk data there will be; r.bulk.len bytes have arrived */
};

/* `look` may be NULL if no message has bulk data. */
void record_rx_init(struct record_rx *rx, struct record_limits limits, record_look *look, void *ctx);
void record_rx_fini(struct record_rx *rx);

/* Takes bytes until a record is complete. 1: it is in *out and belongs to the caller; 0: all bytes were
 * taken, more are needed; -ENOMEM: no memory for bulk data, call again later with the rest; ERR_CORRUPT: the
 * stream has to be closed. */
MUST_CHECK int record_take(struct record_rx *rx, struct span *bytes, struct record *out);
/* If much bulk data is to come, says where the next bytes can be read to directly. Call record_filled()
 * afterwards. Otherwise returns false and changes nothing. */
bool record_space(struct record_rx *rx, uint8_t **p, size_t *len);
void record_filled(struct record_rx *rx, size_t len);
bool record_begun(const struct record_rx *rx); /* the stream has ended in the middle of a record */

void record_free(struct record *r);
struct xdr_in record_in(const struct record *r); /* for decoding */
uint32_t record_bytes(const struct record *r);   /* how much memory it uses */
