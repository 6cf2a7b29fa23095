/* The scrubber: reads one block after the other, in the background: its live pages, then one table of retained
 * pages after the other.
 *
 * What the disk has been given cannot be overtaken. So while others use it, the scrubber takes short steps,
 * and rests after each for a multiple of the time that it took. That time includes the wait behind all other
 * work, of other programs too: the slower or busier the disk, the longer the rest. The rest has a bound, so a
 * pass ends. */
#include "core-server/store/state.h"

#define USED_LATELY (10 * NSEC_SEC) /* longer than the five seconds between a quiet guest's commits */
#define REST_TIMES 9
#define REST_MAX (250 * NSEC_MSEC)

struct step_size {
	uint32_t pages;
	uint32_t runs;             /* of adjacent pages: each is a request, and a seek */
};

static const struct step_size step_shared = {.pages = 128, .runs = 4};
static const struct step_size step_alone = {.pages = 256, .runs = 256};

struct scrub {
	struct store *store;
	file_id_t file;            /* cursor: the last block looked at */
	uint64_t block;
	bool started;              /* `block` is valid */
	bool busy;
	bool unfinished;           /* `block` goes on at `page` */
	uint32_t page, pages;      /* ... and has so many */
	struct table_id table;     /* behind those: the next retained one */
	bool verified;             /* none of these is missing */
	nsec_t began, due;         /* of the last step, and of the next */
	struct store_read read;
	void (*done)(void *ctx, int rc, file_id_t file, uint64_t block, uint32_t bad_page);
	void *ctx;
	struct later later;
};

static bool disk_is_shared(const struct store *s, nsec_t now)
{
	return s->writes.ops_n || now - s->journal.written < USED_LATELY ||
	       (s->reads.waited_at && now - s->reads.waited_at < USED_LATELY);
}

static nsec_t rest_after(const struct scrub *sc, nsec_t now)
{
	if (!disk_is_shared(sc->store, now) || PLANTED(STORE_BUG_SCRUB_RESTLESS))
		return 0;
	if (PLANTED(STORE_BUG_SCRUB_STARVES))
		return USED_LATELY;
	return MIN(REST_TIMES * (now - sc->began), REST_MAX);
}

/* The page at which a step from `first` ends. Holes cost nothing. */
static uint32_t step_end(struct store *s, struct blk *b, uint32_t first, struct step_size left)
{
	const uint32_t end = b->shift ? blk_pages(b) : 0;
	uint64_t adjacent = UINT64_MAX;

	for (uint32_t p = first; p < end; p++) {
		const struct leaf *l = index_leaf(s, b, p / LEAF_PAGES, false);
		const unsigned i = p % LEAF_PAGES;

		if (!l)
			p |= LEAF_PAGES - 1;
		if (!l || !(l->present >> i & 1))
			continue;
		if (left.pages-- == 0 || (l->loc[i] != adjacent && left.runs-- == 0))
			return p;
		adjacent = (uint64_t)l->loc[i] + 1;
	}
	return end;
}

static void on_scrub_end(struct later *l)
{
	struct scrub *sc = container_of(l, struct scrub, later);

	sc->busy = false;
	sc->file = 0;
	sc->started = false;
	sc->done(sc->ctx, -ENOENT, 0, 0, 0);
}

/* True: the block has more. A repair compares all live pages, so one that is bad ends their turn. */
static bool step_done(struct scrub *sc, int rc)
{
	const struct store_read *r = &sc->read;

	if (r->keep)
		sc->table.keep++;
	else
		sc->page = rc == 0 ? (r->off + r->len) / PAGE_BYTES : sc->pages;
	return sc->page < sc->pages ||
	       (r->at.retained && !r->at.damaged &&
	        retained_seek(sc->store, index_blk(sc->store, sc->file, sc->block), &sc->table));
}

static void on_scrub_read(struct store_read *r)
{
	struct scrub *sc = container_of(r, struct scrub, read);
	const nsec_t now = sc->store->config.now(sc->store->config.ctx);
	int rc = r->result;

	iobuf_put(r->data.buf);
	mem_free(r->sums);
	r->data = (struct slice){0};
	r->sums = NULL;
	sc->busy = false;
	sc->due = now + rest_after(sc, now);
	sc->unfinished = rc == -EAGAIN;
	if (rc == 0 || rc == ERR_CORRUPT)
		sc->unfinished = step_done(sc, rc);
	if (rc == 0 && sc->unfinished)
		rc = -EINPROGRESS;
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
			sc->page = 0;
			sc->table = (struct table_id){0};
			sc->verified = false;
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
	uint32_t end;

	if (!sc) {
		sc = s->reads.scrub = mem_new(sizeof(*sc));
		sc->store = s;
	}
	CHECK(!sc->busy);
	sc->busy = true;
	sc->done = done;
	sc->ctx = ctx;
	sc->began = s->config.now(s->config.ctx);
	if (!sc->unfinished && !scrub_advance(sc)) {
		sc->later.fn = on_scrub_end;
		store_later(s, &sc->later);
		return;
	}
	b = index_blk(s, sc->file, sc->block);
	if (!sc->verified && b->retained)
		retained_verify(s, b);
	sc->verified = true;
	sc->pages = b->shift ? blk_pages(b) : 0;
	sc->page = MIN(sc->page, sc->pages); /* the block may have gone since the last step */
	end = step_end(s, b, sc->page, disk_is_shared(s, sc->began) ? step_shared : step_alone);
	sc->read.file = sc->file;
	sc->read.block = sc->block;
	sc->read.block_shift = b->shift ? b->shift : BLOCK_SHIFT_DEFAULT;
	sc->read.off = sc->page * PAGE_BYTES;
	sc->read.len = (end - sc->page) * PAGE_BYTES;
	sc->read.keep = 0;
	if (sc->page == sc->pages && retained_seek(s, b, &sc->table)) {
		sc->read.keep = sc->table.keep;
		sc->read.off = sc->table.leaf * LEAF_PAGES * PAGE_BYTES;
		sc->read.len = MIN(sc->pages, LEAF_PAGES) * PAGE_BYTES;
	}
	sc->read.sums_only = false;
	sc->read.background = true;
	sc->read.done = on_scrub_read;
	store_read(s, &sc->read);
}

struct store_range store_scrub_bad(const struct store *s)
{
	return s->reads.scrub->read.bad;
}

nsec_t store_scrub_due(const struct store *s)
{
	return s->reads.scrub ? s->reads.scrub->due : 0;
}
