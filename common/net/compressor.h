/* Compression of file data between sites, by zstd. Pure: the owner brings the time, and a stopwatch.
 *
 * A piece is compressed by itself, without a dictionary, so its size says nothing about any other piece.
 * One compressor serves all connections of a loop. It runs on that loop, and declines when it would be in the
 * way: if the links are about as fast as it is, or if it has had half of the loop's time. */
#pragma once

#include "common/schedule/meter.h"

#define PIECE_BYTES_MAX (64u << 10) /* part of the protocol: a receiver refuses more */

struct compressor_stats { /* of file data for other sites, while compression is on */
	uint64_t before, after;
	uint64_t declined; /* of `before`: not tried, because the compressor is too slow */
};

struct compressor { /* the owner sets the first three, and zeroes the rest */
	const bool *on;  /* the cluster's policy; NULL: off */
	uint16_t site;   /* its own; 0: unknown */
	nsec_t (*stopwatch)(const struct compressor *z); /* only differences count */

	struct compressor_stats stats;
	uint64_t tried;      /* bytes so far */
	nsec_t mib_takes;    /* smoothed; 0: not measured yet */
	nsec_t spent;        /* beyond its share of the time ... */
	nsec_t spent_at;     /* ... until then */
	nsec_t tried_at;
	struct meter sent;
	struct ZSTD_CCtx_s *context;
	uint8_t *out;
};

void compressor_fini(struct compressor *z);

/* True if file data for a peer in that site is to be compressed. `z` may be NULL, and `site` 0 for unknown. */
bool compressor_covers(const struct compressor *z, uint16_t site);
/* True if a piece is worth its time now, for a connection that carries `rate` bytes a second. */
bool compressor_ready(struct compressor *z, uint64_t rate, nsec_t now);
/* The compressed piece, until the next call. Empty if that would save too little. */
struct span compressor_run(struct compressor *z, struct span piece, nsec_t now);
/* File data has left for a site that is covered, compressed or not. */
void compressor_sent(struct compressor *z, const struct compressor_stats *bytes, nsec_t now);

/* Fills exactly `bytes` at `to`, and writes nowhere else. Allocates nothing that depends on the input.
 * ERR_CORRUPT. */
MUST_CHECK int piece_expand(struct span compressed, uint8_t *to, uint32_t bytes);
