#include "common/net/compressor.h"

#include "common/base/bytes.h"
#include "common/base/mem.h"

#include <zstd.h>

#define ZSTD_LEVEL 1
#define SAVES_SHARE 16 /* one in so many bytes, at least, ... */
#define SAVES_BYTES 64 /* ... and the head of a part */
#define MIB (1u << 20)
#define MIB_TAKES_FIRST (5 * NSEC_MSEC)
#define SMOOTHING 16
#define BURST (8 * NSEC_MSEC) /* enough to fill the windows of slow links after a pause */
#define RATE_PERIOD (250 * NSEC_MSEC)
#define MEASURE_EVERY (100 * NSEC_MSEC)

void compressor_fini(struct compressor *z)
{
	ZSTD_freeCCtx(z->context);
	mem_free(z->out);
	z->context = NULL;
	z->out = NULL;
}

bool compressor_covers(const struct compressor *z, uint16_t site)
{
	return z && z->on && *z->on && z->site && site && site != z->site;
}

static nsec_t mib_takes(const struct compressor *z)
{
	return z->mib_takes ? z->mib_takes : MIB_TAKES_FIRST;
}

/* What it can compress in half of the time is the limit, for this connection and for all together. Beyond it
 * the processor is likely to be the bottleneck. A piece now and then shows whether that is still so.
 * All together count by their plain bytes, or compressing would itself keep a fast link below the limit. */
bool compressor_ready(struct compressor *z, uint64_t rate, nsec_t now)
{
	const uint64_t limit = (uint64_t)MIB * NSEC_SEC / (uint64_t)mib_takes(z) / 2;
	const uint64_t all = meter_read(z->sent, RATE_PERIOD, now) * (NSEC_SEC / RATE_PERIOD);

	z->spent = MAX(z->spent - MAX(now - z->spent_at, 0) / 2, 0);
	z->spent_at = now;
	return z->spent < BURST && (MAX(rate, all) <= limit || now - z->tried_at >= MEASURE_EVERY);
}

/* One piece counts as twice the usual at most: caches may have been cold. */
static void measure(struct compressor *z, uint32_t bytes, nsec_t took)
{
	const nsec_t usual = mib_takes(z), seen = MIN(MIN(took, NSEC_SEC) * MIB / bytes, 2 * usual);

	z->mib_takes = MAX(usual + (seen - usual) / SMOOTHING, SMOOTHING);
}

struct span compressor_run(struct compressor *z, struct span piece, nsec_t now)
{
	const uint32_t saves = piece.len / SAVES_SHARE + SAVES_BYTES;
	nsec_t began, took;
	size_t len;

	CHECK(piece.len <= PIECE_BYTES_MAX);
	if (piece.len <= saves)
		return (struct span){0};
	if (!z->context) {
		z->context = ZSTD_createCCtx();
		CHECK(z->context);
		z->out = mem_new(PIECE_BYTES_MAX);
	}
	began = z->stopwatch(z);
	len = ZSTD_compressCCtx(z->context, z->out, piece.len - saves, piece.p, piece.len, ZSTD_LEVEL);
	z->tried += piece.len;
	z->tried_at = now;
	took = z->stopwatch(z) - began;
	z->spent = MIN(z->spent + took, 2 * BURST);
	if (ZSTD_isError(len)) /* which zstd finds out quickly, so its time says nothing */
		return (struct span){0};
	measure(z, piece.len, took);
	return (struct span){z->out, (uint32_t)len};
}

void compressor_sent(struct compressor *z, const struct compressor_stats *bytes, nsec_t now)
{
	z->stats.before += bytes->before;
	z->stats.after += bytes->after;
	z->stats.declined += bytes->declined;
	meter_add(&z->sent, bytes->before, RATE_PERIOD, now);
}

/* Exactly one frame of today's format: the library's decoders for older ones allocate what a frame asks for. */
int piece_expand(struct span compressed, uint8_t *to, uint32_t bytes)
{
	static _Thread_local ZSTD_DCtx *context;

	if (compressed.len < 4 || get_u32le(compressed.p) != ZSTD_MAGICNUMBER ||
	    ZSTD_getFrameContentSize(compressed.p, compressed.len) != bytes ||
	    ZSTD_findFrameCompressedSize(compressed.p, compressed.len) != compressed.len)
		return ERR_CORRUPT;
	if (!context)
		context = ZSTD_createDCtx();
	CHECK(context);
	return ZSTD_decompressDCtx(context, to, bytes, compressed.p, compressed.len) == bytes ? 0 : ERR_CORRUPT;
}
