/* Reads of durable state.
 *
 * A read takes the block's page table as it is now: version, sums, places. Pages in the overlay are
 * copied at once; the others are read from the data file, whose pages do not change while the read
 * guard is held. Every page is verified, unless the reader does that itself. */
#include "core-server/store/state.h"

#include "common/base/trace.h"
#include "common/wire/msg.h"

#define CACHE_LINE_BYTES 64

struct piece {
	struct reading *reading;
	struct disk_req io;
	uint64_t loc;              /* of its first page */
	bool queued;               /* it counts in the window of read_queue.c, */
	nsec_t submitted;          /* ... since then */
};

struct reading {
	struct store *store;
	struct store_read *r;
	struct read_guard guard;
	unsigned left;
	unsigned pieces_n, pieces_submitted;
	struct piece *pieces;
	struct later later;
	bool guarded;
	bool failed;               /* one of the pieces could not be read */
	bool singly;               /* ... and is read again, page by page */
	struct spot *spots;        /* of the present pages */
	struct reading *prev, *next;
};

/* What a disk has read is in no cache of the processor, whose own prefetching stops at the end of a page. */
static void prefetch_page(const uint8_t *p)
{
	for (unsigned at = 0; at < PAGE_BYTES; at += CACHE_LINE_BYTES)
		__builtin_prefetch(p + at);
}

static void note_bad(struct reading *rd, size_t k)
{
	rd->r->bad_page = rd->spots[k].page;
	rd->r->bad = rd->spots[k].range;
}

static void verify(struct reading *rd)
{
	struct store_read *r = rd->r;

	if (r->unchecked)
		return;
	for (uint32_t k = 0; k < r->present_pages && !r->sums_only; k++) {
		const uint8_t *p = slice_data(r->data) + (size_t)k * PAGE_BYTES;

		if (k + 1 < r->present_pages)
			prefetch_page(p + PAGE_BYTES);
		if (page_sum(r->file, r->block, rd->spots[k].page, p) == r->sums[k])
			continue;
		r->result = ERR_CORRUPT;
		note_bad(rd, k);
		return;
	}
}

static void end_read(struct reading *rd)
{
	struct store *s = rd->store;
	struct store_read *r = rd->r;

	if (rd->guarded)
		guard_end(s, &rd->guard);
	if (!r->result)
		verify(rd);
	if (r->result) {
		iobuf_put(r->data.buf);
		r->data = (struct slice){0};
		mem_free(r->sums);
		r->sums = NULL;
		r->present_pages = 0;
	}
	DL_DELETE(s->reads.readings, rd);
	mem_free(rd->spots);
	mem_free(rd->pieces);
	mem_free(rd);
	read_queue_done(s, r);
	r->done(r);
}

static void on_read_later(struct later *l)
{
	end_read(container_of(l, struct reading, later));
}

static void on_piece(struct disk_req *io);

static void add_piece(struct reading *rd, uint64_t loc, uint8_t *to)
{
	struct piece *p = &rd->pieces[rd->pieces_n++];

	*p = (struct piece){
		.reading = rd,
		.io = {.op = DISK_READ, .len = PAGE_BYTES, .iov = {{to, PAGE_BYTES}}, .iovs = 1,
		       .done = on_piece},
		.loc = loc,
	};
	data_locate(rd->store, &p->io, loc);
}

static void submit_pieces(struct reading *rd)
{
	rd->left = rd->pieces_n;
	for (unsigned i = 0, n = rd->pieces_n; i < n; i++)
		disk_submit(rd->store->disk, &rd->pieces[i].io);
}

/* One bad sector makes the whole piece fail. */
static void read_singly(struct reading *rd)
{
	struct piece *all = rd->pieces;
	unsigned n = rd->pieces_n;

	rd->singly = true;
	rd->failed = false;
	rd->pieces = mem_new_array(rd->r->present_pages, sizeof(*rd->pieces));
	rd->pieces_n = 0;
	for (unsigned i = 0; i < n; i++)
		for (uint64_t at = 0; all[i].io.result < 0 && at < all[i].io.len; at += PAGE_BYTES)
			add_piece(rd, all[i].loc + at / PAGE_BYTES, (uint8_t *)all[i].io.iov[0].p + at);
	mem_free(all);
	submit_pieces(rd);
}

/* A page that cannot be read is treated as a rotten one: there are other replicas, and writing it anew
 * repairs the disk (P7). Whether the whole disk is dead shows when it is written to. */
static void note_unreadable(struct reading *rd)
{
	struct store_read *r = rd->r;

	for (unsigned i = 0; i < rd->pieces_n && !r->result; i++) {
		const struct disk_req *io = &rd->pieces[i].io;

		if (io->result >= 0)
			continue;
		r->result = io->result == -ENOMEM ? -EAGAIN : ERR_CORRUPT;
		note_bad(rd, (size_t)((uint8_t *)io->iov[0].p - r->data.buf->data) / PAGE_BYTES);
		TRACE("store.unreadable file block page rc", r->file, r->block, r->bad_page, -io->result);
	}
}

static void on_piece(struct disk_req *io)
{
	const struct piece *p = container_of(io, struct piece, io);
	struct reading *rd = p->reading;
	struct store *s = rd->store;

	if (p->queued)
		read_queue_piece_done(s, rd->r, io->len, s->config.now(s->config.ctx) - p->submitted);
	rd->failed = rd->failed || io->result < 0;
	if (--rd->left)
		return;
	if (rd->failed && !rd->singly) {
		read_singly(rd);
		return;
	}
	if (rd->failed)
		note_unreadable(rd);
	end_read(rd);
}

/* One present page: from memory, or appended to a piece to read. */
static void add_page(struct reading *rd, uint32_t k)
{
	struct store_read *r = rd->r;
	uint8_t *to = r->data.buf->data + (size_t)k * PAGE_BYTES;
	const uint64_t loc = rd->spots[k].loc;
	struct piece *last = rd->pieces_n ? &rd->pieces[rd->pieces_n - 1] : NULL;

	if (rd->spots[k].mem) {
		memcpy(to, rd->spots[k].mem, PAGE_BYTES);
		return;
	}
	if (last && last->loc + last->io.len / PAGE_BYTES == loc &&
	    (uint8_t *)last->io.iov[0].p + last->io.len == to) {
		last->io.len += PAGE_BYTES;
		last->io.iov[0].len += PAGE_BYTES;
		return;
	}
	add_piece(rd, loc, to);
}

static int begin_read(struct reading *rd)
{
	struct store *s = rd->store;
	struct store_read *r = rd->r;
	struct blk *b;
	uint32_t bytes;
	int rc;

	if (s->failed)
		return s->failed;
	if (!s->serving && !store_uncounted(s))
		return -EAGAIN;
	if (r->block_shift < BLOCK_SHIFT_MIN || r->block_shift > BLOCK_SHIFT_MAX)
		return -EINVAL;
	bytes = r->block == BLOCK_ATTR ? PAGE_BYTES : 1u << r->block_shift;
	if (r->off % PAGE_BYTES || r->len % PAGE_BYTES || r->off > bytes || r->len > bytes - r->off)
		return -EINVAL;
	(void)store_get_block(s, r->file, r->block, &r->at);
	b = index_blk(s, r->file, r->block);
	if (b->shift && b->shift != r->block_shift)
		return -EINVAL;
	rd->spots = mem_new_array(r->len / PAGE_BYTES + 1, sizeof(*rd->spots));
	r->sums = mem_new_array(r->len / PAGE_BYTES + 1, sizeof(*r->sums));
	r->bad_page = r->off / PAGE_BYTES;
	rc = find_pages(s, b, r, rd->spots);
	if (rc < 0 || r->sums_only || !r->present_pages)
		return rc;
	for (uint32_t k = 0; k < r->present_pages; k++)
		if (rd->spots[k].loc == LOC_LOST) {
			note_bad(rd, k);
			return ERR_CORRUPT;
		}
	r->data.buf = iobuf_new(r->present_pages * PAGE_BYTES);
	if (!r->data.buf)
		return -EAGAIN;
	r->data.len = r->present_pages * PAGE_BYTES;
	rd->pieces = mem_new_array(r->present_pages, sizeof(*rd->pieces));
	for (uint32_t k = 0; k < r->present_pages; k++)
		add_page(rd, k);
	return 0;
}

struct reading *read_begin(struct store *s, struct store_read *r)
{
	struct reading *rd = mem_new(sizeof(*rd));

	rd->store = s;
	rd->r = r;
	r->data = (struct slice){0};
	r->sums = NULL;
	r->present_pages = 0;
	r->bad_page = 0;
	r->bad = (struct store_range){0};
	r->next = 0;
	r->at = (struct store_block){0};
	memset(r->present, 0, sizeof(r->present));
	DL_APPEND(s->reads.readings, rd);
	r->result = begin_read(rd);
	if (r->result || !rd->pieces_n) {
		rd->later.fn = on_read_later;
		store_later(s, &rd->later);
		return NULL;
	}
	rd->guarded = true;
	rd->left = rd->pieces_n;
	guard_begin(s, &rd->guard);
	return rd;
}

void read_start(struct store *s, struct store_read *r)
{
	struct reading *rd = read_begin(s, r);

	if (rd)
		submit_pieces(rd);
}

bool read_is_awaited(const struct reading *rd)
{
	return guard_awaited(rd->store, &rd->guard);
}

uint64_t read_submit_next(struct reading *rd, bool *last)
{
	struct piece *p = &rd->pieces[rd->pieces_submitted++];
	struct store *s = rd->store;

	p->queued = true;
	p->submitted = s->config.now(s->config.ctx);
	*last = rd->pieces_submitted == rd->pieces_n;
	disk_submit(s->disk, &p->io);
	return p->io.len;
}

/* At close: nobody is called any more. */
void read_free(struct store *s)
{
	struct reading *rd;

	while ((rd = s->reads.readings) != NULL) {
		DL_DELETE(s->reads.readings, rd);
		/* Whoever owns the request frees what is in it, too. */
		iobuf_put(rd->r->data.buf);
		rd->r->data = (struct slice){0};
		mem_free(rd->r->sums);
		rd->r->sums = NULL;
		mem_free(rd->spots);
		mem_free(rd->pieces);
		mem_free(rd);
	}
	scrub_free(s);
}
