/* The scrubber: reads one block after the other, in the background. */
#include "core-server/store/state.h"

struct scrub {
	struct store *store;
	file_id_t file;            /* cursor: the last block looked at */
	uint64_t block;
	bool started;              /* `block` is valid */
	bool busy;
	bool again;                /* `block` was not read for want of a buffer */
	struct store_read read;
	void (*done)(void *ctx, int rc, file_id_t file, uint64_t block, uint32_t bad_page);
	void *ctx;
	struct later later;
};

static void on_scrub_end(struct later *l)
{
	struct scrub *sc = container_of(l, struct scrub, later);

	sc->busy = false;
	sc->file = 0;
	sc->started = false;
	sc->done(sc->ctx, -ENOENT, 0, 0, 0);
}

static void on_scrub_read(struct store_read *r)
{
	struct scrub *sc = container_of(r, struct scrub, read);
	int rc = r->result;

	iobuf_put(r->data.buf);
	mem_free(r->sums);
	r->data = (struct slice){0};
	r->sums = NULL;
	sc->busy = false;
	sc->again = rc == -EAGAIN;
	sc->done(sc->ctx, rc, r->file, r->block, r->bad_page);
}

static bool scrub_advance(struct scrub *sc)
{
	struct store *s = sc->store;
	struct store_block at;
	uint64_t from = sc->started ? sc->block + 1 : 0;

	if (!sc->file || (sc->started && sc->block == BLOCK_ATTR)) {
		sc->file = store_next_file(s, sc->file);
		from = 0;
	}
	while (sc->file) {
		if (store_next_block(s, sc->file, from, &sc->block, &at)) {
			sc->started = true;
			return true;
		}
		sc->file = store_next_file(s, sc->file);
		from = 0;
	}
	return false;
}

void store_scrub_next(struct store *s,
                      void (*done)(void *ctx, int rc, file_id_t file, uint64_t block, uint32_t bad_page),
                      void *ctx)
{
	struct scrub *sc = s->reads.scrub;
	struct blk *b;

	if (!sc) {
		sc = s->reads.scrub = mem_new(sizeof(*sc));
		sc->store = s;
	}
	CHECK(!sc->busy);
	sc->busy = true;
	sc->done = done;
	sc->ctx = ctx;
	if (!sc->again && !scrub_advance(sc)) {
		sc->later.fn = on_scrub_end;
		store_later(s, &sc->later);
		return;
	}
	b = index_blk(s, sc->file, sc->block);
	sc->read.file = sc->file;
	sc->read.block = sc->block;
	sc->read.block_shift = b->shift ? b->shift : BLOCK_SHIFT_DEFAULT;
	sc->read.off = 0;
	sc->read.len = b->shift ? blk_pages(b) * PAGE_BYTES : 0;
	sc->read.sums_only = false;
	sc->read.background = true;
	sc->read.done = on_scrub_read;
	store_read(s, &sc->read);
}
