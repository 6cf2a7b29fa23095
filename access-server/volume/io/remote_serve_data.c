/* What the holder of a file tells a server that reads it from a replica, without a lease (leaseless.c).
 *
 * Invariant (P4): a version is named only if it is the newest of its block, and flushed. Nobody waits for
 * that here. A block that is being written, or whose version is not known yet, is left unnamed, and the reader
 * has its pages compared instead. */
#include "access-server/volume/io/remote.h"

/* An answer takes the way of heartbeats, and the link of the writer's flushes: 10 ms at 100 Mbit/s. */
#define DIFFERING_MAX (128u << 10)

static bool newest_flushed(struct file *f, uint64_t no, struct version *out)
{
	const struct block *b = block_find(f, no);
	const struct record *last = b && b->records ? b->records->prev : NULL;

	*out = VERSION_NONE;
	if (!b && f->blocks.all_known)
		return true;
	if (!block_known(f, no))
		return false;
	*out = block_find(f, no)->version;
	return !last || last->flushed;
}

void holder_versions(struct file *f, struct holder_ask *a)
{
	const uint64_t first = a->off / file_block_bytes(f),
	               end = DIV_UP(f->inode.current.size, file_block_bytes(f));
	const uint32_t n = (uint32_t)MIN(end - MIN(first, end), (uint64_t)VERSIONS_BLOCKS);

	a->pos = f->inode.trim_from;
	if (n == 0)
		return;
	a->data = (struct slice){iobuf_new_reserve(n * PEER_VERSION_BYTES), 0, n * PEER_VERSION_BYTES};
	for (uint32_t i = 0; i < n; i++) {
		uint8_t *e = a->data.buf->data + i * PEER_VERSION_BYTES;
		server_id_t server[SLOTS];
		struct version version;

		e[0] = newest_flushed(f, first + i, &version);
		e[1] = file_place(f, first + i, server) ? stale_mask(f, first + i, server) : 0;
		e[1] &= (uint8_t)(SLOTS_STORED | file_slots(f)); /* earlier levels know no fourth slot */
		put_u64le(e + 2, version.epoch);
		put_u64le(e + 10, version.n);
	}
}

void holder_compare(const struct file *f, struct holder_ask *a, const uint8_t *sums)
{
	const uint64_t block_bytes = file_block_bytes(f);
	struct iobuf *out = iobuf_new_reserve(COMPARE_BITS_BYTES + DIFFERING_MAX);
	uint32_t used = COMPARE_BITS_BYTES, at;
	uint8_t last[PAGE_BYTES] = {0};

	memset(out->data, 0, COMPARE_BITS_BYTES);
	for (at = 0; at < a->bytes && used < COMPARE_BITS_BYTES + DIFFERING_MAX; at += PAGE_BYTES) {
		const uint8_t *page = slice_data(a->data) + at;
		const uint64_t off = a->off + at;

		if (a->bytes - at < PAGE_BYTES)
			page = memcpy(last, page, a->bytes - at);
		if (page_sum(f->ino, off / block_bytes, (uint32_t)(off % block_bytes / PAGE_BYTES), page) ==
		    get_u64le(sums + at / PAGE_BYTES * 8))
			continue;
		bit_set(out->data, at / PAGE_BYTES);
		memcpy(out->data + used, page, PAGE_BYTES);
		used += PAGE_BYTES;
	}
	iobuf_put(a->data.buf);
	a->data = (struct slice){out, 0, used};
	a->pos = a->off + at;
}
