/* An image is a header, chunks of records in the order of their keys, and an empty chunk at the end.
 *
 *   header   0 "dccatimg"   8 u32 format   12 u32 level   16 u64 cluster   24 u64 incarnation
 *            32 u64 timeline   40 u64 index   48 u64 time   56 u64 inodes   64 u64 files
 *            72 u32 server   76 u32 zero   80 u64 XXH3 of all this
 *   chunk    u32 length, records, u64 XXH3 of both, seeded with the checksum before it
 *   record   u16 length of the key, u32 length of the value, key, value (internal.h)
 *
 * The checksums form a chain, so chunks that are missing, swapped or of another image show. */
#include "hint-server/catalog/catalog_image.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/base/bytes.h"
#include "common/base/hash.h"
#include "common/base/mem.h"
#include "hint-server/catalog/catalog.h"

#define MAGIC "dccatimg"
#define MAGIC_BYTES 8
#define FORMAT 1
#define SUMMED_BYTES (CATALOG_IMAGE_HEADER_BYTES - 8)
#define RECORD_HEAD_BYTES 6
#define CHUNK_BYTES ((size_t)256 << 10) /* a chunk ends with the record that reaches this */
#define CHUNK_BYTES_MAX ((size_t)64 << 20)
#define COMMIT_BYTES ((size_t)32 << 20)
#define RECEIPT_KEYS 'K' /* secret, so they are left out; a core server tells its key with each session */

bool catalog_image_newer(const struct catalog_image *a, const struct catalog_image *b)
{
	if (a->incarnation != b->incarnation)
		return a->incarnation > b->incarnation;
	return a->index != b->index ? a->index > b->index : a->wall > b->wall;
}

/* Fills in what the catalog says of itself. */
static int describe(struct kv *kv, struct catalog_image *im)
{
	struct catalog_stats stats;
	struct catalog *c;
	int rc = catalog_open(&c, kv);

	if (rc < 0)
		return rc;
	catalog_get_stats(c, &stats);
	im->cluster = stats.cluster;
	im->incarnation = stats.incarnation;
	im->timeline = catalog_timeline(c).id;
	im->index = catalog_applied(c);
	im->level = catalog_level(c);
	im->inodes = stats.inodes;
	im->files = stats.files;
	catalog_close(c);
	return 0;
}

/* Returns the checksum. */
static uint64_t encode_header(const struct catalog_image *im, uint8_t b[CATALOG_IMAGE_HEADER_BYTES])
{
	memcpy(b, MAGIC, MAGIC_BYTES);
	put_u32le(b + 8, FORMAT);
	put_u32le(b + 12, im->level);
	put_u64le(b + 16, im->cluster);
	put_u64le(b + 24, im->incarnation);
	put_u64le(b + 32, im->timeline);
	put_u64le(b + 40, im->index);
	put_u64le(b + 48, im->wall);
	put_u64le(b + 56, im->inodes);
	put_u64le(b + 64, im->files);
	put_u32le(b + 72, im->server);
	put_u32le(b + 76, 0);
	put_u64le(b + SUMMED_BYTES, hash64(b, SUMMED_BYTES));
	return get_u64le(b + SUMMED_BYTES);
}

/* --- writing --- */

struct writer {
	catalog_image_sink *sink;
	void *ctx;
	uint8_t *chunk;
	size_t len, room; /* of its records */
	uint64_t sum, bytes;
	int rc;
};

static void end_chunk(struct writer *w)
{
	put_u32le(w->chunk, (uint32_t)w->len);
	w->sum = hash64_seeded(w->chunk, 4 + w->len, w->sum);
	put_u64le(w->chunk + 4 + w->len, w->sum);
	if (w->rc == 0)
		w->rc = w->sink(w->ctx, w->chunk, 4 + w->len + 8);
	w->bytes += 4 + w->len + 8;
	w->len = 0;
}

static bool put_record(void *ctx, struct kv_span key, struct kv_span value)
{
	struct writer *w = ctx;
	const size_t len = w->len + RECORD_HEAD_BYTES + key.len + value.len;
	uint8_t *p;

	if (key.len > 0 && *(const uint8_t *)key.p == RECEIPT_KEYS)
		return true;
	if (len > CHUNK_BYTES_MAX) {
		w->rc = -EFBIG;
		return false;
	}
	if (len > w->room) {
		w->room = len;
		w->chunk = mem_resize(w->chunk, 4 + w->room + 8, 1);
	}
	p = w->chunk + 4 + w->len;
	put_u16le(p, (uint16_t)key.len);
	put_u32le(p + 2, (uint32_t)value.len);
	memcpy(p + RECORD_HEAD_BYTES, key.p, key.len);
	if (value.len)
		memcpy(p + RECORD_HEAD_BYTES + key.len, value.p, value.len);
	w->len = len;
	if (w->len >= CHUNK_BYTES)
		end_chunk(w);
	return w->rc == 0;
}

int catalog_image_write(struct kv *kv, struct catalog_image *im, catalog_image_sink *sink, void *ctx)
{
	struct writer w = {.sink = sink, .ctx = ctx, .room = CHUNK_BYTES, .bytes = CATALOG_IMAGE_HEADER_BYTES};
	uint8_t header[CATALOG_IMAGE_HEADER_BYTES];
	int rc = describe(kv, im);

	if (rc < 0)
		return rc;
	w.sum = encode_header(im, header);
	rc = sink(ctx, header, sizeof(header));
	if (rc < 0)
		return rc;
	w.chunk = mem_new(4 + w.room + 8);
	rc = kv_walk(kv, (struct kv_span){"", 0}, 0, put_record, &w);
	if (rc < 0)
		w.rc = rc;
	if (w.len)
		end_chunk(&w);
	end_chunk(&w);
	mem_free(w.chunk);
	im->bytes = w.bytes;
	return w.rc;
}

/* --- reading --- */

struct reader {
	struct catalog_image_reading *r;
	catalog_image_source *source;
	void *ctx;
	uint64_t sum;
	uint8_t *chunk;
	size_t room, uncommitted;
	uint8_t last[KV_KEY_BYTES_MAX];
	size_t last_len;
};

PRINTF(3, 4) static int refuse(struct catalog_image_reading *r, int rc, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	vsnprintf(r->why, sizeof(r->why), fmt, args);
	va_end(args);
	return rc;
}

static int truncated(struct catalog_image_reading *r)
{
	return refuse(r, ERR_CORRUPT, "is truncated: it ends after %" PRIu64 " bytes", r->image.bytes);
}

static int damaged(struct catalog_image_reading *r, uint64_t at)
{
	return refuse(r, ERR_CORRUPT, "is damaged between bytes %" PRIu64 " and %" PRIu64, at, r->image.bytes);
}

static int unreadable(struct catalog_image_reading *r, int64_t rc)
{
	return refuse(r, (int)rc, "cannot be read: %s", err_text((int)rc));
}

static int unloadable(struct catalog_image_reading *r, int rc)
{
	return refuse(r, rc, "cannot be unpacked: %s", err_text(rc));
}

static int take(struct reader *rd, void *p, size_t len)
{
	const int64_t n = rd->source(rd->ctx, p, len);

	if (n < 0)
		return unreadable(rd->r, n);
	rd->r->image.bytes += (uint64_t)n;
	return (size_t)n < len ? truncated(rd->r) : 0;
}

static int take_header(struct reader *rd)
{
	struct catalog_image_reading *r = rd->r;
	uint8_t b[CATALOG_IMAGE_HEADER_BYTES];
	const int64_t n = rd->source(rd->ctx, b, sizeof(b));

	r->image = (struct catalog_image){.bytes = n < 0 ? 0 : (uint64_t)n};
	r->why[0] = '\0';
	if (n < 0)
		return unreadable(r, n);
	if (n == 0)
		return refuse(r, ERR_CORRUPT, "is empty");
	if (memcmp(b, MAGIC, MIN((size_t)n, (size_t)MAGIC_BYTES)) != 0)
		return refuse(r, ERR_CORRUPT, "is not an image of a distcloud catalog");
	if ((size_t)n < sizeof(b))
		return truncated(r);
	rd->sum = get_u64le(b + SUMMED_BYTES);
	if (rd->sum != hash64(b, SUMMED_BYTES))
		return damaged(r, 0);
	if (get_u32le(b + 8) != FORMAT || get_u32le(b + 12) > WIRE_LEVEL)
		return refuse(r, ERR_VERSION, "was written by a later release: use that release's programs");
	r->image = (struct catalog_image){
		.level = get_u32le(b + 12),
		.cluster = get_u64le(b + 16),
		.incarnation = get_u64le(b + 24),
		.timeline = get_u64le(b + 32),
		.index = get_u64le(b + 40),
		.wall = get_u64le(b + 48),
		.inodes = get_u64le(b + 56),
		.files = get_u64le(b + 64),
		.server = get_u32le(b + 72),
		.bytes = sizeof(b),
	};
	if (r->cluster && r->image.cluster != r->cluster)
		return refuse(r, -EEXIST, "is of cluster %" PRIu64 ", not of cluster %" PRIu64,
		              r->image.cluster, r->cluster);
	return 0;
}

static bool ascends(struct reader *rd, struct kv_span key)
{
	const int order = memcmp(key.p, rd->last, MIN(key.len, rd->last_len));
	const bool later = order > 0 || (order == 0 && key.len > rd->last_len);

	memcpy(rd->last, key.p, key.len);
	rd->last_len = key.len;
	return later;
}

static int take_records(struct reader *rd, size_t len, uint64_t at)
{
	struct cursor c = {rd->chunk + 4, len, false};
	struct kv *into = rd->r->into;
	int rc = 0;

	while (c.left && rc == 0) {
		struct kv_span key, value;

		key.len = cursor_u16(&c);
		value.len = cursor_u32(&c);
		key.p = cursor_take(&c, key.len);
		value.p = cursor_take(&c, value.len);
		if (c.bad || key.len > KV_KEY_BYTES_MAX || !ascends(rd, key))
			return damaged(rd->r, at);
		rc = into ? kv_put(into, key, value) : 0;
	}
	rd->uncommitted += len;
	if (rc == 0 && into && rd->uncommitted >= COMMIT_BYTES) {
		rd->uncommitted = 0;
		rc = kv_commit(into);
		if (rc == 0)
			rc = kv_begin(into);
	}
	return rc < 0 ? unloadable(rd->r, rc) : 0;
}

/* 1: more follow; 0: that was the last one. */
static int take_chunk(struct reader *rd)
{
	const uint64_t at = rd->r->image.bytes;
	int rc = take(rd, rd->chunk, 4);
	size_t len;

	if (rc < 0)
		return rc;
	len = get_u32le(rd->chunk);
	if (len > CHUNK_BYTES_MAX)
		return damaged(rd->r, at);
	if (len > rd->room) {
		rd->room = len;
		rd->chunk = mem_resize(rd->chunk, 4 + len + 8, 1);
	}
	rc = take(rd, rd->chunk + 4, len + 8);
	if (rc < 0)
		return rc;
	rd->sum = hash64_seeded(rd->chunk, 4 + len, rd->sum);
	if (rd->sum != get_u64le(rd->chunk + 4 + len))
		return damaged(rd->r, at);
	rc = take_records(rd, len, at);
	return rc < 0 ? rc : len > 0;
}

static int take_chunks(struct reader *rd)
{
	uint8_t beyond;
	int64_t n;
	int rc;

	rd->chunk = mem_new(4 + 8);
	do
		rc = take_chunk(rd);
	while (rc > 0);
	mem_free(rd->chunk);
	if (rc < 0)
		return rc;
	n = rd->source(rd->ctx, &beyond, 1);
	if (n > 0)
		return refuse(rd->r, ERR_CORRUPT, "is damaged: it goes on after its end at byte %" PRIu64,
		              rd->r->image.bytes);
	return n < 0 ? unreadable(rd->r, n) : 0;
}

static int finish_loading(struct catalog_image_reading *r)
{
	uint8_t said[CATALOG_IMAGE_HEADER_BYTES], found[CATALOG_IMAGE_HEADER_BYTES];
	struct catalog_image inside = r->image;
	int rc = kv_commit(r->into);

	if (rc < 0)
		return unloadable(r, rc);
	if (describe(r->into, &inside) < 0 || encode_header(&inside, found) != encode_header(&r->image, said))
		return refuse(r, ERR_CORRUPT, "is damaged: it does not hold the catalog that its header names");
	return 0;
}

int catalog_image_read_header(struct catalog_image_reading *r, catalog_image_source *source, void *ctx)
{
	struct reader rd = {.r = r, .source = source, .ctx = ctx};

	return take_header(&rd);
}

int catalog_image_read(struct catalog_image_reading *r, catalog_image_source *source, void *ctx)
{
	struct reader rd = {.r = r, .source = source, .ctx = ctx};
	int rc = take_header(&rd);

	if (rc < 0)
		return rc;
	if (!r->into)
		return take_chunks(&rd);
	rc = kv_begin(r->into);
	if (rc < 0)
		return unloadable(r, rc);
	rc = take_chunks(&rd);
	if (rc < 0) {
		kv_abort(r->into);
		return rc;
	}
	return finish_loading(r);
}
