/* Old pages that a change logs again, so that they are retained in a new place.
 *
 * Those that are only in the journal have to be (trap S1). Those that a small write replaces are read from the
 * data file for it: the live page then keeps its place, and an image stays in one piece under any number of
 * snapshots. retain.c has decided to retain them where they are, which needs as much space, and that stands
 * if they cannot be read or are rotten. So this never fails a write, and logs no page that a replay would take
 * for damage. */
#include "core-server/store/state.h"

#include "common/wire/msg.h"

/* A page that lies beside neither of its neighbours takes a disk request of its own in any place. */
bool relog_pays(const struct leaf *l, unsigned i)
{
	const uint64_t loc = l->loc[i];
	const uint64_t before = i > 0 ? l->loc[i - 1] : LOC_NONE;
	const uint64_t behind = i < LEAF_PAGES - 1 ? l->loc[i + 1] : LOC_NONE;

	return (loc_real(before) && before + 1 == loc) || behind == loc + 1;
}

void relog_want(struct op *op)
{
	struct relog *g = &op->relog;
	const unsigned run = op->retain.runs_n - 1;

	if (g->n > 0 && g->runs[g->n - 1].run == run)
		return;
	g->runs = mem_resize(g->runs, g->n + 1, sizeof(*g->runs));
	g->runs[g->n++] = (struct old_run){.run = run, .sum = op->retain.data_pages - 1};
}

void relog_begin(struct op *op, uint32_t pages)
{
	struct relog *g = &op->relog;
	unsigned next = 0;

	for (unsigned i = 0; i < g->n; i++)
		pages += op->retain.runs[g->runs[i].run].pages;
	if (!pages)
		return;
	g->pages = iobuf_new_reserve(pages * PAGE_BYTES);
	g->end = g->pages->data;
	for (unsigned i = 0; i < op->retain.runs_n; i++) {
		const struct run *r = &op->retain.runs[i];

		if (next < g->n && g->runs[next].run == i) {
			g->runs[next++].mem = g->end;
			g->end += (size_t)r->pages * PAGE_BYTES;
		}
		for (uint32_t p = r->first; r->kind == RUN_JOURNAL && p < r->first + (uint32_t)r->pages; p++) {
			const struct leaf *l = op->blk->leaves[p / LEAF_PAGES];

			memcpy(g->end, leaf_memory(l, p % LEAF_PAGES), PAGE_BYTES);
			g->end += PAGE_BYTES;
		}
	}
}

static bool sums_match(const struct change *c, const struct old_run *o)
{
	const struct run *r = &c->runs[o->run];

	for (uint32_t i = 0; i < r->pages; i++)
		if (page_sum(c->file, c->block, r->first + i, o->mem + (size_t)i * PAGE_BYTES) !=
		    c->sums[o->sum + i])
			return false;
	return true;
}

static void read_next(struct op *op);

static void on_read(struct disk_req *io)
{
	struct op *op = container_of(io, struct op, relog.io);
	struct relog *g = &op->relog;
	const struct old_run *o = &g->runs[--g->n];
	struct run *r = &op->retain.runs[o->run];

	if (io->result >= 0 && sums_match(&op->retain, o)) {
		r->kind = RUN_JOURNAL;
		r->loc = 0;
	} else {
		g->end -= (size_t)r->pages * PAGE_BYTES;
		memmove(o->mem, o->mem + (size_t)r->pages * PAGE_BYTES, (size_t)(g->end - o->mem));
	}
	if (g->n > 0 && !op->store->failed) {
		read_next(op);
		return;
	}
	op->file->relogging -= g->counts;
	guard_end(op->store, &g->guard);
	prepare_read_ended(op);
}

/* One at a time, which leaves the disk to others, and from the last, so that leaving one out moves only those
 * that were read. */
static void read_next(struct op *op)
{
	struct relog *g = &op->relog;
	const struct old_run *o = &g->runs[g->n - 1];
	const struct run *r = &op->retain.runs[o->run];

	data_io(op->store, &g->io, DISK_READ, r->loc, o->mem, (size_t)r->pages * PAGE_BYTES, on_read);
}

void relog_read(struct op *op)
{
	if (!op->relog.n)
		return;
	op->reads_left++;
	/* A guest's writes must not wait for copies, which may read for seconds. Their sender limits them. */
	op->relog.counts = op->c.op != STORE_INSTALL;
	op->file->relogging += op->relog.counts;
	guard_begin(op->store, &op->relog.guard);
	read_next(op);
}

void relog_fini(struct op *op)
{
	iobuf_put(op->relog.pages);
	mem_free(op->relog.runs);
	op->relog = (struct relog){0};
}
