/* Order and admission of changes.
 *
 *   writes.queue all requests, in order within each file, until there is room (throttle.c, P8)
 *   file.waiting a file's requests, in order, until nothing before them must come first: a write waits
 *                while an earlier one of its block still merges old pages; FILE, DELETE and PINS wait
 *                until everything before them is in the journal's queue; what follows a DELETE
 *                waits until that is done, as it may not merge with pages from before
 *
 * A request that fails takes with it every later one of its block that was submitted before the
 * caller learned of it: they are links of a chain that is broken. */
#include "core-server/store/state.h"

#define RELOGGING_MAX 16u /* for each file: the commits of all others wait behind these reads */

static uint64_t op_cost(const struct op *op)
{
	switch (op->req->op) {
	case STORE_WRITE:
		return op->req->zero ? 2 * PAGE_BYTES : ALIGN_UP(op->req->len, PAGE_BYTES) + PAGE_BYTES;
	case STORE_INSTALL:
	case STORE_MEND:
		return op->req->data.len + PAGE_BYTES;
	case STORE_FILE:
		return op->req->record->exceptions * 8ull + PAGE_BYTES;
	case STORE_DELETE:
	case STORE_DROP:
	case STORE_PINS:
	case STORE_RETAIN:
	case STORE_PRUNE:
		break;
	}
	return PAGE_BYTES;
}

static unsigned bits_in(struct span s)
{
	unsigned n = 0;

	for (uint32_t i = 0; i < s.len; i++)
		n += (unsigned)__builtin_popcount(s.p[i]);
	return n;
}

static bool valid_stamps(const struct store_req *r)
{
	if (is_of_history(r->op))
		return r->block < BLOCK_LOG && !r->zeroed.len && !r->lost.len;
	if (!r->stamped)
		return !r->clone && !r->step && !r->keep;
	if (r->block >= BLOCK_LOG || r->keep == UINT64_MAX || r->version.epoch == STAMP_ABSENT)
		return false;
	return r->op == STORE_WRITE ? !r->step && r->keep < r->version.epoch : r->stamps != NULL;
}

static bool valid_shape(const struct store *s, const struct store_req *r, uint64_t cost)
{
	uint32_t bytes;

	if (!r->file || cost > s->journal.bytes / 4)
		return false;
	if (r->op == STORE_FILE || r->op == STORE_DELETE || r->op == STORE_DROP)
		return true;
	if (r->op == STORE_PINS)
		return pins_valid(r->pins->list);
	if (r->op == STORE_RETAIN || !valid_stamps(r))
		return false;
	if (r->op == STORE_INSTALL && r->block_shift == 0) /* version and closed alone */
		return !r->stamped && !r->data.len && !bits_in(r->set) && !bits_in(r->zeroed);
	if (r->block_shift < BLOCK_SHIFT_MIN || r->block_shift > BLOCK_SHIFT_MAX)
		return false;
	bytes = r->block == BLOCK_ATTR ? PAGE_BYTES : 1u << r->block_shift;
	if (r->op == STORE_PRUNE)
		return true;
	if (r->op != STORE_WRITE)
		return r->set.len <= DIV_UP(bytes / PAGE_BYTES, 8) &&
		       r->zeroed.len <= DIV_UP(bytes / PAGE_BYTES, 8) &&
		       r->lost.len <= r->set.len && r->data.len == bits_in(r->set) * PAGE_BYTES;
	return r->len && r->off < bytes && r->len <= bytes - r->off &&
	       (r->zero || r->data.len == r->len);
}

static void copy_request(struct op *op)
{
	const struct store_req *r = op->req;
	struct change *c = &op->c;

	*c = (struct change){
		.op = r->op,
		.file = r->file,
		.block = r->block,
		.shift = r->block_shift,
		.version = r->version,
		.closed = r->closed,
		.seal = r->seal,
		.map = r->map,
		.all = r->op == STORE_WRITE ? r->all : 0,
		.stamped = r->op <= STORE_INSTALL ? r->stamped : is_of_history(r->op),
		.clone = r->clone,
		.step = r->step,
	};
	if (r->op == STORE_PINS)
		c->pins = pins_copy(r->pins);
	if (r->op == STORE_FILE) {
		c->record = *r->record;
		c->record.exception =
			mem_dup(r->record->exception, (size_t)r->record->exceptions * 8);
		c->seal = r->record->seal;
	}
	if ((r->op == STORE_WRITE && !r->zero) || r->op == STORE_INSTALL || r->op == STORE_MEND)
		op->data = r->data.buf ? iobuf_get(r->data.buf) : NULL;
}

void store_submit(struct store *s, struct store_req *req)
{
	struct op *op = mem_new(sizeof(*op));

	op->store = s;
	op->req = req;
	op->grant = req->grant_bytes;
	op->seq = ++s->writes.submit_seq;
	req->result = 0;
	op->cost = op_cost(op);
	op->large = req->op == STORE_INSTALL || (req->op == STORE_WRITE && !req->zero)
	                    ? req->data.len >= s->config.large_bytes
	                    : false;
	s->writes.ops_n++;
	op->file = index_file(s, req->file);
	if (req->op != STORE_FILE && req->op != STORE_DELETE && req->op != STORE_PINS)
		op->blk = index_blk(s, req->file, req->block);
	index_hold(op->file, op->blk);
	if (s->writes.ops_n > STORE_REQS_MAX ||
	    (!s->failed && !valid_shape(s, req, op->large ? 0 : op->cost))) {
		op_fail(op, s->writes.ops_n > STORE_REQS_MAX ? -EAGAIN : -EINVAL);
		return;
	}
	copy_request(op);
	prepare_copy(op);
	room_judge(op);
	fair_add(&s->writes.queue, &op->turn, req->file, room_priority(op), op->cost);
	submit_pump(s);
}

/* If the one whose turn it is has to wait, those that somebody waits for may still have room. */
static struct op *admit_next(struct store *s)
{
	struct op *op = op_of(fair_next(&s->writes.queue));

	s->writes.room.memory_full = false;
	if (!op || s->failed || room_admit(op))
		return op;
	op = op_of(fair_next_of(&s->writes.queue, PRIORITY_WAITED));
	return op && room_admit(op) ? op : NULL;
}

void submit_pump(struct store *s)
{
	struct op *op;

	if (s->writes.pumping || (!s->serving && !s->failed))
		return; /* requests that come while the store opens wait */
	s->writes.pumping = true;
	while ((op = admit_next(s)) != NULL) {
		fair_served(&s->writes.queue, &op->turn, op->cost);
		if (!s->failed && op->req->op == STORE_WRITE && space_index_full(s))
			op->result = -ENOSPC;
		op->admitted = true;
		s->writes.admitted_bytes += op->cost;
		DL_APPEND(op->file->waiting, op);
		submit_pump_file(s, op->file);
	}
	s->writes.pumping = false;
	index_trim(s);
}

/* No record that 0.2.0 would misread is written before it refuses the store (trap L11). */
static bool waits_for_format(struct op *op)
{
	const bool stamps = op->c.stamped || op->c.op == STORE_PINS;

	if (!stamps && !(op->blk && op->c.block == BLOCK_LOG))
		return false;
	if (checkpoint_raise_format(op->store))
		return false;
	op->store->writes.unraised = true;
	return true;
}

void submit_pump_file(struct store *s, struct file *f)
{
	struct op *op;

	while ((op = f->waiting) != NULL) {
		if (s->failed) {
			DL_DELETE(f->waiting, op);
			op_fail(op, s->failed);
			continue;
		}
		if (f->deleting || f->waits_growth || (op->blk ? op->blk->preparing : f->preparing != 0) ||
		    f->relogging >= RELOGGING_MAX || waits_for_format(op))
			break;
		DL_DELETE(f->waiting, op);
		f->preparing++;
		op->preparing = true;
		if (op->blk) {
			op->blk->preparing = true;
			if (op->c.op == STORE_DROP)
				prepare_drop(op);
			else
				prepare_start(op);
		} else {
			f->deleting = op->c.op == STORE_DELETE;
			batch_add(op);
		}
	}
}

static void retry(struct store *s, struct op **waiting, bool for_space)
{
	struct op *op, *list = *waiting;

	*waiting = NULL;
	while ((op = list) != NULL) {
		struct file *f = op->file;

		DL_DELETE(list, op);
		if (for_space)
			f->waits_growth = false;
		prepare_start(op);
		submit_pump_file(s, f);
	}
}

void submit_retry_behind(struct store *s)
{
	retry(s, &s->writes.behind, false);
}

void submit_retry_space(struct store *s)
{
	struct file *f, *t;

	retry(s, &s->writes.no_space, true);
	if (!s->writes.unraised)
		return;
	s->writes.unraised = false;
	HASH_ITER(hh, s->index.files, f, t)
		submit_pump_file(s, f);
}

/* --- when the store fails or is closed --- */

/* Takes any request out. NULL: there is none. */
static struct op *take_op(struct fair_queue *q)
{
	struct op *op = op_of(fair_next(q));

	if (op)
		fair_remove(q, &op->turn);
	return op;
}

static void fail_ready(struct store *s)
{
	struct op *op;

	while ((op = take_op(&s->writes.ready)) != NULL) {
		if (op->writes_left) { /* the disk still uses its memory */
			DL_APPEND(op->file->writing, op);
			continue;
		}
		op_landed(op);
		op_fail(op, s->failed);
	}
}

void submit_fail_all(struct store *s)
{
	struct file *f, *t;
	struct op *op;

	fail_ready(s);
	submit_retry_space(s);
	submit_retry_behind(s);
	while ((op = take_op(&s->writes.queue)) != NULL)
		op_fail(op, s->failed);
	DL_FOREACH_SAFE(s->index.file_lru, f, t)
		submit_pump_file(s, f);
}

static void free_ops(struct op **list)
{
	struct op *op;

	while ((op = *list) != NULL) {
		DL_DELETE(*list, op);
		op_free(op);
	}
}

static void free_queue(struct fair_queue *q)
{
	struct op *op;

	while ((op = take_op(q)) != NULL)
		op_free(op);
}

void submit_fini(struct store *s)
{
	struct file *f;

	free_ops(&s->writes.failing);
	free_queue(&s->writes.queue);
	free_ops(&s->writes.no_space);
	free_ops(&s->writes.behind);
	free_queue(&s->writes.ready);
	free_ops(&s->writes.batch.ops);
	free_ops(&s->writes.merging);
	DL_FOREACH(s->index.file_lru, f)
	{
		free_ops(&f->waiting);
		free_ops(&f->writing);
	}
	if (s->writes.batch.buf)
		jbuf_put(s->writes.batch.buf);
}
