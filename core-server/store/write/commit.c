/* Group commit. One record is on its way at a time; whatever becomes ready meanwhile goes together into the
 * next one, the files taking turns. A commit is: write the record, and wait for the large data of its
 * changes; then sync journal and, if it has large data, data file, in parallel; then all of it is durable.
 * Bulk is ready only when its data is written, so that no record waits for that. */
#include "core-server/store/state.h"

#define BATCH_BYTES_MAX (2u << 20) /* of gathered requests; a single one may be larger */

static uint64_t journal_data_pages(const struct change *c)
{
	uint64_t n = 0;

	for (unsigned i = 0; i < c->runs_n; i++)
		n += c->runs[i].kind == RUN_JOURNAL ? c->runs[i].pages : 0;
	return n;
}

/* The three count what the request retains, too. */
static unsigned op_changes(const struct op *op)
{
	return op->retain.runs_n ? 2 : 1;
}

static uint64_t op_body_bytes(const struct op *op)
{
	return record_change_bytes(&op->c) + (op->retain.runs_n ? record_change_bytes(&op->retain) : 0);
}

static uint64_t op_journal_pages(const struct op *op)
{
	return journal_data_pages(&op->c) + journal_data_pages(&op->retain);
}

static void make_ready(struct store *s, struct file *f)
{
	struct op *op;

	while ((op = f->writing) != NULL && (!op->writes_left || (op->room.little && !s->failed))) {
		DL_DELETE(f->writing, op);
		fair_add(&s->writes.ready, &op->turn, f->id, room_priority(op),
		         op_body_bytes(op) + op_journal_pages(op) * PAGE_BYTES);
		store_kick(s);
	}
}

void batch_add(struct op *op)
{
	op_in_flight(op);
	DL_APPEND(op->file->writing, op);
	make_ready(op->store, op->file);
}

/* Takes what fits into one record from the queue. */
static void gather(struct store *s, struct record *r)
{
	struct batch *b = &s->writes.batch;
	struct op *op;
	uint64_t data = 0;
	enum priority lowest = PRIORITY_BACKGROUND;

	journal_set_full(s, false);
	r->last_n = s->journal.last_n;
	r->body_bytes = record_footprint_bytes(r->last_n);
	while ((op = op_of(fair_next_of(&s->writes.ready, lowest))) != NULL &&
	       b->ops_n + op_changes(op) <= BATCH_OPS_MAX) {
		uint64_t body = r->body_bytes + op_body_bytes(op);
		uint64_t pages = data + op_journal_pages(op), off;
		uint64_t bytes = ALIGN_UP(body + RECORD_HEAD_BYTES, PAGE_BYTES) + pages * PAGE_BYTES;

		if (b->ops_n && bytes > MIN((uint64_t)BATCH_BYTES_MAX, s->journal.bytes / 8))
			break;
		if (!journal_place(s, bytes, 2 * PAGE_BYTES + room_journal_kept(op), &off)) {
			journal_set_full(s, true);
			checkpoint_want(s);
			if (lowest == PRIORITY_WAITED)
				break;
			lowest = PRIORITY_WAITED;
			continue;
		}
		fair_served(&s->writes.ready, &op->turn, op->turn.left);
		DL_APPEND(b->ops, op);
		b->ops_n += op_changes(op);
		r->body_bytes = body;
		data = pages;
	}
	r->ops_n = b->ops_n;
	r->data_pages = data;
	r->head_bytes = ALIGN_UP(r->body_bytes + RECORD_HEAD_BYTES, PAGE_BYTES);
}

/* Copies the pages of RUN_JOURNAL runs. From now on they are the overlay. */
static uint8_t *put_pages(uint8_t *to, const struct op *op)
{
	const size_t relogged = journal_data_pages(&op->retain) * PAGE_BYTES;
	unsigned k = 0;

	if (relogged)
		memcpy(to, op->relog.pages->data, relogged);
	to += relogged;
	for (unsigned i = 0; i < op->c.runs_n; i++) {
		const struct run *r = &op->c.runs[i];

		for (unsigned p = 0; r->kind != RUN_ZERO && p < r->pages; p++, k++) {
			if (r->kind != RUN_JOURNAL)
				continue;
			memcpy(to, op->src[k], PAGE_BYTES);
			to += PAGE_BYTES;
		}
	}
	return to;
}

static void encode(struct store *s, struct record *r)
{
	struct batch *b = &s->writes.batch;
	uint8_t *p, *pages;
	struct op *op;

	b->buf = jbuf_new(s, b->bytes);
	p = b->buf->mem + RECORD_HEAD_BYTES;
	pages = b->buf->mem + r->head_bytes;
	for (unsigned i = 0; i < s->journal.last_n; i++)
		p = record_put_footprint(p, &s->journal.last[i]);
	DL_FOREACH(b->ops, op)
	{
		if (op->retain.runs_n)
			p = record_put_change(p, &op->retain);
		p = record_put_change(p, &op->c);
		pages = put_pages(pages, op);
		CHECK(op->admitted && s->writes.admitted_bytes >= op->cost);
		s->writes.admitted_bytes -= op->cost;
		op->admitted = false;
	}
	CHECK(p == b->buf->mem + RECORD_HEAD_BYTES + r->body_bytes);
	CHECK(pages == b->buf->mem + b->bytes);
	memset(p, 0, (size_t)(b->buf->mem + r->head_bytes - p));
	record_seal(b->buf->mem, r);
}

static void on_record_written(struct disk_req *io);
static void on_synced(struct disk_req *io);

static void write_batch(struct store *s, struct record *r)
{
	struct batch *b = &s->writes.batch;
	struct op *op;

	b->busy = true;
	b->began = s->config.now(s->config.ctx);
	b->head_bytes = r->head_bytes;
	b->data = false;
	b->bytes = r->head_bytes + r->data_pages * PAGE_BYTES;
	CHECK(journal_place(s, b->bytes, 0, &b->off));
	r->off = b->off;
	r->salt = s->journal.salt;
	r->seq = s->journal.seq + 1;
	encode(s, r);
	b->left = 1;
	DL_FOREACH(b->ops, op)
	{
		b->left += op->writes_left > 0;
		b->data = b->data || op->writes;
		op->in_batch = true;
	}
	/* Otherwise there is nothing else to wait for. */
	if (b->data)
		store_io(s, &b->write, DISK_WRITE, s->journal.file, b->off, b->buf->mem, b->bytes,
		         on_record_written);
	else
		store_io_durable(s, &b->write, s->journal.file, b->off, b->buf->mem, b->bytes,
		                 on_synced);
}

void batch_start(struct store *s)
{
	struct record r = {0};

	if (s->writes.batch.busy || fair_empty(&s->writes.ready) || s->failed || !s->serving)
		return;
	gather(s, &r);
	if (s->writes.batch.ops_n)
		write_batch(s, &r);
}

/* An empty record vouches for the one before it: from then on rot in that one is damage, not a torn
 * tail. Written when the journal has been quiet for a moment. */
void batch_seal(struct store *s)
{
	struct journal *j = &s->journal;
	struct record r = {.last_n = j->last_n, .body_bytes = record_footprint_bytes(j->last_n)};
	uint64_t off;

	if (s->writes.batch.busy || !fair_empty(&s->writes.ready) || j->sealed || s->failed)
		return;
	r.head_bytes = ALIGN_UP(r.body_bytes + RECORD_HEAD_BYTES, PAGE_BYTES);
	if (journal_place(s, r.head_bytes, PAGE_BYTES, &off))
		write_batch(s, &r);
}

static void remember(struct store *s)
{
	struct op *op;

	journal_forget_last(s, s->writes.batch.ops_n);
	DL_FOREACH(s->writes.batch.ops, op) {
		if (op->retain.runs_n)
			journal_remember(s, &op->retain);
		journal_remember(s, &op->c);
	}
}

static void finish_op(struct store *s, struct op *op)
{
	struct store_req *req = op->req;
	struct file *f = op->file;

	op_spend_grant(op);
	req->result = s->failed;
	op_free(op);
	if (req->op == STORE_DELETE) {
		f->deleting = false;
		submit_pump_file(s, f);
	}
	req->done(req);
}

static void apply_batch(struct store *s)
{
	struct batch *b = &s->writes.batch;
	uint8_t *pages = b->buf->mem + b->head_bytes;
	struct op *op;

	DL_FOREACH(b->ops, op)
	{
		op_unreserve(op);
		if (op->retain.runs_n)
			apply_change(s, &op->retain, b->buf, pages);
		pages += journal_data_pages(&op->retain) * PAGE_BYTES;
		apply_change(s, &op->c, b->buf, pages);
		pages += journal_data_pages(&op->c) * PAGE_BYTES;
	}
	CHECK(pages == b->buf->mem + b->bytes);
}

/* The batch is durable, or the store has failed: answers all of it, in order. */
static void end_batch(struct store *s)
{
	struct batch *b = &s->writes.batch;
	const struct journal *j = &s->journal;
	struct op *op;

	if (!s->failed) {
		journal_advance(s, b->off, b->bytes, b->ops_n == 0);
		room_time_commit(s, j->written - b->began);
		remember(s);
		apply_batch(s);
	}
	jbuf_put(b->buf);
	b->buf = NULL;
	while ((op = b->ops) != NULL) {
		DL_DELETE(b->ops, op);
		op_landed(op);
		finish_op(s, op);
	}
	b->ops_n = 0;
	b->busy = false;
	if (!s->checkpoints.running && checkpoint_due(s, j->written))
		checkpoint_want(s);
	submit_retry_behind(s);
	submit_pump(s);
	store_kick(s);
}

static void on_synced(struct disk_req *io)
{
	struct store *s = io->owner;
	struct batch *b = &s->writes.batch;

	if (io->result < 0)
		store_fail(s, io->result, "%s the %s file failed: %s; what it covered may be "
		           "lost, so this disk is out of service: replace it and format anew",
		           io->op == DISK_SYNC ? "a sync of" : "a durable write to",
		           io->file == s->journal.file ? "journal" : "data", err_text(io->result));
	CHECK(b->busy && b->left > 0);
	if (--b->left == 0)
		end_batch(s);
}

static void part_written(struct store *s)
{
	struct batch *b = &s->writes.batch;

	CHECK(b->busy && b->left > 0);
	if (--b->left)
		return;
	if (s->failed) {
		end_batch(s);
		return;
	}
	b->left = 1 + b->data;
	if (b->data)
		data_sync(s, &b->data_sync, on_synced);
	store_io(s, &b->sync, DISK_SYNC, s->journal.file, 0, NULL, 0, on_synced);
}

static void on_record_written(struct disk_req *io)
{
	struct store *s = io->owner;

	if (io->result < 0)
		store_fail(s, io->result, "writing %" PRIu64 " bytes at %" PRIu64
		           " of the journal failed: %s; replace the disk", io->len, io->off,
		           err_text(io->result));
	part_written(s);
}

void batch_data_written(struct op *op)
{
	if (op->in_batch)
		part_written(op->store);
	else
		make_ready(op->store, op->file);
}
