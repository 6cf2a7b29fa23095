/* Changed ranges: the pages that one epoch sees with a stamp above another. No data is read, and no page table
 * of a block whose version is too old to have such a stamp. */
#include "core-server/replica/internal.h"

#define RUNS_MAX 16384u  /* of a reply, and those of one more block */
#define BLOCKS_MAX 65536 /* that one request passes: some milliseconds, ... */
#define TABLES_MAX 4096u /* ... and so many of their page tables */
#define TABLE_PAGES 64u
#define BLOCKS_COLD 4096u /* instead of BLOCKS_MAX: 100 pages of a cold index */

struct candidate {
	uint64_t block;
	struct store_block b;
};

struct search {
	struct replica *r;
	const struct msg_changes *q;
	const struct file_state *f;
	struct msg_changes_reply *reply;
	nsec_t end;
	uint32_t pages;            /* of a block */
	struct candidate *found;   /* ascending */
	unsigned n, max, blocks, blocks_max;
	unsigned exception;        /* the next one to come */
	uint8_t *runs;
	uint32_t runs_n, runs_room;
	struct change_run run;     /* not among them yet */
};

/* --- which blocks --- */

/* False: the reply is full, and the next one begins with this block. */
static bool consider(struct search *s, uint64_t block, const struct store_block *b)
{
	if (s->n == s->max || s->blocks++ == s->blocks_max ||
	    (block > s->q->first && replica_is_past(s->r, s->end))) {
		s->reply->more = 1;
		s->reply->next = block;
		return false;
	}
	if (b->damaged || b->version.epoch > s->q->since || block_may_lag(s->f, block, b->version, s->q->at))
		s->found[s->n++] = (struct candidate){block, *b};
	return true;
}

/* Exceptions below `block` have no record. */
static bool pass_exceptions(struct search *s, uint64_t block)
{
	const struct store_file *rec = &s->f->rec;

	for (; s->exception < rec->exceptions && rec->exception[s->exception] <= block; s->exception++) {
		const uint64_t no = rec->exception[s->exception];

		if (no >= s->q->first && no < block && !consider(s, no, &(struct store_block){0}))
			return false;
	}
	return true;
}

static bool on_block(void *ctx, uint64_t block, const struct store_block *b)
{
	return pass_exceptions(ctx, block) && consider(ctx, block, b);
}

/* --- which pages --- */

static void end_run(struct search *s)
{
	if (s->run.pages == 0)
		return;
	if (s->runs_n == s->runs_room) {
		s->runs_room = s->runs_room ? 2 * s->runs_room : 64;
		s->runs = mem_resize(s->runs, s->runs_room, CHANGE_RUN_BYTES);
	}
	change_run_put(s->runs + (size_t)s->runs_n++ * CHANGE_RUN_BYTES, &s->run);
	s->run.pages = 0;
}

static void on_page(void *ctx, uint32_t page, uint64_t stamp, bool present)
{
	const uint8_t kind = stamp == STAMP_ABSENT ? CHANGE_NOT_KEPT : present ? CHANGE_DATA : CHANGE_HOLE;
	struct search *s = ctx;

	if (s->run.kind != kind || s->run.page + s->run.pages != page)
		end_run(s);
	if (s->run.pages == 0)
		s->run = (struct change_run){s->run.block, (uint16_t)page, 0, kind};
	s->run.pages++;
}

static void add_block(struct search *s, const struct candidate *c)
{
	const struct msg_changes *q = s->q;
	const uint32_t before = s->runs_n;

	s->run = (struct change_run){.block = c->block};
	if (block_may_lag(s->f, c->block, c->b.version, q->at) ||
	    !store_walk_changed(s->r->store, q->file, c->block, q->at, q->since, on_page, s)) {
		s->runs_n = before;
		s->run = (struct change_run){c->block, 0, (uint16_t)s->pages, CHANGE_UNKNOWN};
	}
	end_run(s);
}

static unsigned candidates_max(const struct msg_changes *q)
{
	return TABLES_MAX / DIV_UP((1u << q->block_shift) / PAGE_BYTES, TABLE_PAGES);
}

static enum status search(struct search *s)
{
	const struct msg_changes *q = s->q;
	const uint64_t last = MIN(q->last, BLOCK_LOG - 1);

	s->end = replica_walk_end(s->r);
	s->pages = (1u << q->block_shift) / PAGE_BYTES;
	s->max = candidates_max(q);
	s->blocks_max = store_is_cold(s->r->store) ? BLOCKS_COLD : BLOCKS_MAX;
	s->found = mem_new_array(s->max, sizeof(*s->found));
	store_walk_blocks(s->r->store, q->file, q->first, last, on_block, s);
	if (!s->reply->more)
		(void)pass_exceptions(s, last + 1);
	for (const struct candidate *c = s->found; c < s->found + s->n; c++) {
		if (c->b.shift && c->b.shift != q->block_shift)
			return STATUS_INVALID;
		if (s->runs_n >= MIN(q->max, RUNS_MAX) || (c > s->found && replica_is_past(s->r, s->end))) {
			s->reply->more = 1;
			s->reply->next = c->block;
			break;
		}
		add_block(s, c);
	}
	return store_failed(s->r->store) ? STATUS_DISK : STATUS_OK;
}

static bool check_changes(const struct msg_changes *q)
{
	return check_file(q->file) && check_block(0, q->block_shift) && q->first <= q->last &&
	       q->first < BLOCK_LOG && q->max > 0 && q->at != 0 && q->at != STAMP_ABSENT;
}

/* --- prefetching: first the block records, and then the page tables of those that are new enough --- */

void changed_pages_fetch_blocks(struct replica *r, const struct msg_changes *q, struct kv_fetch *f)
{
	if (!check_changes(q))
		return;
	store_fetch_file(r->store, f, q->file);
	store_fetch_walk(r->store, f, q->file, q->first, q->last, BLOCKS_COLD);
}

struct newer_blocks {
	uint64_t since;
	uint64_t *block;
	unsigned n, max, passed;
};

static bool note_newer(void *ctx, uint64_t block, const struct store_block *b)
{
	struct newer_blocks *newer = ctx;

	if (b->version.epoch > newer->since)
		newer->block[newer->n++] = block;
	return newer->n < newer->max && ++newer->passed < BLOCKS_COLD;
}

void changed_pages_fetch_tables(struct replica *r, const struct msg_changes *q, struct kv_fetch *f)
{
	struct newer_blocks newer = {.since = q->since, .max = candidates_max(q)};

	newer.block = mem_new_array(newer.max, sizeof(*newer.block));
	store_walk_blocks(r->store, q->file, q->first, MIN(q->last, BLOCK_LOG - 1), note_newer, &newer);
	for (unsigned i = 0; i < newer.n && !store_fetches_are_full(r->store, f->priority); i++)
		store_fetch_changed(r->store, f, q->file, newer.block[i], q->at, q->since);
	mem_free(newer.block);
}

void replica_changed_pages(struct replica *r, const struct msg *m)
{
	const struct msg_changes *q = &m->changes;
	struct msg out = {.type = MSG_TYPE_changes_reply};
	struct search s = {.r = r, .q = q, .reply = &out.changes_reply};
	struct file_state *f = NULL;
	enum status status = STATUS_INVALID;

	if (!replica_knows_stamps(r))
		return;
	if (check_changes(q))
		status = replica_admit(r, q->file, q->map, EPOCH_ANY, &f);
	if (status == STATUS_OK && !file_complete(r, f))
		status = STATUS_UNKNOWN;
	s.f = f;
	if (status == STATUS_OK)
		status = search(&s);
	if (status == STATUS_OK)
		s.reply->runs = (struct span){s.runs, s.runs_n * CHANGE_RUN_BYTES};
	else
		*s.reply = (struct msg_changes_reply){.status = (uint16_t)replica_refuse(r, status)};
	s.reply->file = q->file;
	replica_reply(r, origin_of(m), &out);
	mem_free(s.found);
	mem_free(s.runs);
	file_put_idle(r, NULL);
}
