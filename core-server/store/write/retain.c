/* Changes of retained pages. All is decided here, from the durable state, and the record states the outcome in
 * full: replay may run over a newer index, so it can decide nothing (trap S2).
 *
 * A retained page takes the place of the live page that it was, and the live page gets a new one. Its bytes are
 * logged again instead (relog.c) if they are still in the journal, which will be cut (trap S1), or if a small
 * write would otherwise scatter the live pages. */
#include "core-server/store/state.h"

#define RELOG_BYTES_MAX (4u << 20)
#define PRUNE_RUNS 512u  /* of one change, about */
#define PRUNE_TABLES 256u

/* A change that grows page by page. */
struct builder {
	struct change *c;
	size_t pages, max;
	bool to_read;              /* relog.c is to read the last run */
	bool apart;                /* the next page begins a run of its own */
};

/* Appends page i of the table, as it is there. */
static void add_page(struct builder *b, struct run run, const struct leaf *l, unsigned i)
{
	struct change *c = b->c;
	struct run *last = c->runs_n ? &c->runs[c->runs_n - 1] : NULL;

	if (last && !b->apart && last->kind == run.kind && last->keep == run.keep &&
	    last->first + last->pages == run.first &&
	    (run.kind != RUN_MOVED || last->loc + last->pages == run.loc))
		last->pages++;
	else
		last = NULL;
	if (b->pages == b->max) {
		b->max = b->max ? 4 * b->max : 1;
		c->runs = mem_resize(c->runs, b->max, sizeof(*c->runs));
		c->sums = mem_resize(c->sums, b->max, sizeof(*c->sums));
		c->stamps = mem_resize(c->stamps, b->max, sizeof(*c->stamps));
	}
	if (!last)
		c->runs[c->runs_n++] = run;
	if (run.kind != RUN_ZERO)
		c->sums[c->data_pages++] = l->sum[i];
	c->stamps[b->pages++] = c->op == STORE_PRUNE ? STAMP_ABSENT : leaf_stamp(l, i);
}

/* --- what a write or an install replaces --- */

bool retain_must_wait(const struct op *op)
{
	const struct op *e;

	if (!op->c.stamped || op->c.op == STORE_PRUNE)
		return false;
	DL_FOREACH2(op->blk->inflight, e, bnext) {
		const bool same_period = op->c.op == STORE_WRITE && e->c.op == STORE_WRITE &&
		                         e->c.stamped && e->c.version.epoch > op->req->keep;

		if (!same_period && e->c.op != STORE_PRUNE)
			return true;
	}
	return false;
}

/* A write that is not durable yet has replaced the page, and retained it. */
static bool replaced_already(const struct blk *b, uint32_t page)
{
	const struct op *e;

	DL_FOREACH2(b->inflight, e, bnext)
		for (unsigned i = 0; e->c.op == STORE_WRITE && i < e->c.runs_n; i++)
			if (page - e->c.runs[i].first < e->c.runs[i].pages)
				return true;
	return false;
}

static enum run_kind kind_of(const struct leaf *l, unsigned i)
{
	if (!l || !(l->present >> i & 1))
		return RUN_ZERO;
	if (leaf_memory(l, i))
		return RUN_JOURNAL;
	return l->loc[i] == LOC_LOST ? RUN_LOST : RUN_MOVED;
}

/* Returns how it is retained; RUN_ZERO also if it is not. `stamp` is that of the new page. */
static enum run_kind retain_page(struct op *op, struct builder *b, uint32_t page, uint64_t stamp, bool small)
{
	const struct leaf *l = index_leaf(op->store, op->blk, page / LEAF_PAGES, true);
	const unsigned i = page % LEAF_PAGES;
	const uint64_t keep = op->req->keep;
	const enum run_kind kind = kind_of(l, i);
	const bool to_read = small && kind == RUN_MOVED && relog_pays(l, i);

	if (leaf_stamp(l, i) >= keep || stamp <= keep || replaced_already(op->blk, page))
		return RUN_ZERO;
	b->apart = to_read != b->to_read;
	b->to_read = to_read;
	add_page(b, (struct run){(uint16_t)page, 1, kind, kind == RUN_MOVED ? l->loc[i] : 0, keep}, l, i);
	if (to_read)
		relog_want(op);
	return kind;
}

struct retain_need retain_decide(struct op *op)
{
	const struct change *c = &op->c;
	const uint64_t *stamp = c->stamps;
	struct builder b = {.c = &op->retain};
	struct retain_need need = {0};
	uint32_t relogged = 0;

	retain_fini(op);
	if (!c->stamped || !op->req->keep || op->blk->damaged)
		return need;
	op->retain = (struct change){
		.op = STORE_RETAIN, .file = c->file, .block = c->block, .shift = c->shift, .stamped = true};
	for (unsigned i = 0; i < c->runs_n; i++) {
		const struct run *r = &c->runs[i];
		const bool keeps_place = r->kind == RUN_JOURNAL && !op->large; /* so it has reserved none */

		for (uint32_t p = r->first; p < r->first + (uint32_t)r->pages; p++) {
			const enum run_kind kind =
				retain_page(op, &b, p, stamp ? *stamp++ : c->version.epoch, keeps_place);

			relogged += kind == RUN_JOURNAL;
			need.more += keeps_place && (kind == RUN_JOURNAL || kind == RUN_MOVED); /* trap S3 */
			need.traded += !keeps_place && kind == RUN_JOURNAL;
		}
	}
	need.checkpoint = (uint64_t)relogged * PAGE_BYTES > MIN(op->store->journal.bytes / 8, RELOG_BYTES_MAX);
	if (op->blk->damaged) /* one of its tables was, just now */
		retain_fini(op);
	else if (!need.checkpoint)
		relog_begin(op, relogged);
	return need;
}

void retain_fini(struct op *op)
{
	change_fini(&op->retain);
	op->retain = (struct change){0};
	relog_fini(op);
}

/* --- mending --- */

static void mend_page(struct op *op, struct builder *b, uint32_t page, const uint8_t *data, uint64_t sum)
{
	const uint64_t epoch = op->req->keep;
	const unsigned i = page % LEAF_PAGES;
	const struct leaf *l = index_leaf(op->store, op->blk, page / LEAF_PAGES, false);
	struct table_id id = {page / LEAF_PAGES, 0};
	struct retained room;

	for (;;) {
		if (l && l->present >> i & 1 && l->sum[i] == sum && leaf_stamp(l, i) < epoch) {
			op->src = mem_resize(op->src, b->pages + 1, sizeof(*op->src));
			op->src[b->pages] = data;
			add_page(b, (struct run){(uint16_t)page, 1, RUN_JOURNAL, 0, id.keep}, l, i);
		}
		id.keep = MAX(id.keep + 1, epoch);
		if (!retained_seek(op->store, op->blk, &id) || id.leaf != page / LEAF_PAGES)
			return;
		l = retained_get(op->store, op->blk, id, &room);
	}
}

/* From the pages as they were given to the tables that have them. */
int retain_shape_mend(struct op *op)
{
	const struct change given = op->c;
	const uint8_t **data = op->src;
	struct builder b = {.c = &op->c};
	unsigned k = 0;

	op->c.runs = NULL;
	op->c.sums = NULL;
	op->c.runs_n = op->c.data_pages = 0;
	op->src = NULL;
	for (unsigned i = 0; i < given.runs_n; i++)
		for (uint32_t n = 0; n < given.runs[i].pages; n++, k++)
			mend_page(op, &b, given.runs[i].first + n, data[k], given.sums[k]);
	mem_free(given.runs);
	mem_free(given.sums);
	mem_free(data);
	if (op->blk->damaged)
		return ERR_CORRUPT;
	if ((uint64_t)op->c.data_pages * PAGE_BYTES > op->store->journal.bytes / 4)
		return -EINVAL;
	return op->c.runs_n ? 0 : -ESTALE;
}

/* --- pruning --- */

void retain_shape_prune(struct op *op)
{
	struct builder b = {.c = &op->c};
	struct table_id id = {0};

	for (unsigned tables = 0; tables < PRUNE_TABLES && op->c.runs_n < PRUNE_RUNS; tables++, id.keep++) {
		uint64_t unseen = retained_unseen(op->store, op->blk, &id);

		if (!unseen)
			return;
		for (; unseen; unseen &= unseen - 1) {
			const unsigned page = id.leaf * LEAF_PAGES + (unsigned)__builtin_ctzll(unseen);

			add_page(&b, (struct run){(uint16_t)page, 1, RUN_ZERO, 0, id.keep}, NULL, 0);
		}
	}
}
