/* Keeps a closed target of a move current while the file is written, where move_catch_up.c needs that. Copies
 * alone would never catch up with a guest that writes all over a large file.
 *
 * A record is passed on when it has settled, so no flush waits for the target. Whatever goes wrong only leaves
 * the block in `lacks`. So a closed target lacks no other blocks than those in `lacks`, those that have
 * records, and those in `passed`. */
#include "access-server/volume/repair/move_fill.h"

#define PASSED_BYTES_MAX (64u << 20) /* for all files */

struct passed {
	struct passed *prev, *next;
	struct fill *fill;
	struct target *target;
	struct rpc *rpc;
	uint64_t no, bytes;
	nsec_t began;
};

bool follows(const struct fill *fill, unsigned i)
{
	return fill->plan.shared && i < fill->at;
}

static void passed_end(struct passed *p, bool confirmed)
{
	struct volume *v = p->fill->f->v;

	if (!confirmed)
		target_lacks(p->target, p->no);
	rpc_cancel(p->rpc);
	DL_DELETE(p->fill->passed, p);
	v->repair.passed_bytes -= p->bytes;
	space_move_end(v, p->target->id, p->bytes);
	mem_free(p);
}

nsec_t follow_lag(const struct fill *fill)
{
	return fill->passed ? fill->f->v->now - fill->passed->began : 0;
}

void follow_cancel(struct fill *fill)
{
	while (fill->passed)
		passed_end(fill->passed, false);
}

static bool on_written(struct rpc *rpc, const struct msg *m)
{
	const struct msg_write_reply *r = &m->write_reply;
	struct passed *p = rpc->ctx;
	struct fill *fill = p->fill;
	struct file *f = fill->f;
	const bool confirmed = m->type == MSG_TYPE_write_reply && r->status == STATUS_OK &&
	                       version_cmp(r->durable, rpc->m.write.version) >= 0;

	if (m->type == MSG_TYPE_write_reply)
		space_given(f->v, m->src, r->space);
	if (confirmed) {
		peer_acknowledged(f->v, m->src, r);
		fill->catch_up.copied_at = f->v->now;
	}
	passed_end(p, confirmed);
	if (f->lease.phase == PHASE_SETTLE)
		file_wake(f);
	return true;
}

static bool pass_on(struct fill *fill, struct target *t, struct record *r)
{
	struct file *f = fill->f;

	if (!t->installed || stale_get(&t->lacks, r->b->no) || !move_needs_block(f, &fill->plan, r->b->no) ||
	    f->v->repair.passed_bytes >= PASSED_BYTES_MAX || space_move_check(f->v, t->id, r->charged) < 0 ||
	    !record_intact(r, r->off, r->off + r->len))
		return false;
	struct msg m = record_message(r, t->id);
	struct passed *p = mem_new(sizeof(*p));

	m.priority = PRIORITY_BEHIND; /* the same for all, so that they arrive in order */
	*p = (struct passed){
		.fill = fill, .target = t, .no = r->b->no, .bytes = r->charged, .began = f->v->now};
	p->rpc = rpc_start(f->v, &m, on_written, p, 0);
	DL_APPEND(fill->passed, p);
	f->v->repair.passed_bytes += p->bytes;
	space_move_begin(f->v, t->id, p->bytes);
	fill->catch_up.behind = t->id;
	return true;
}

void fill_note_settled(struct record *r)
{
	struct fill *fill = r->b->f->repair.fill;
	unsigned leaves;

	for (unsigned i = 0; fill && follows(fill, i); i++)
		if (fill_brings(fill, r->b->no, fill->target[i].id, &leaves) &&
		    !pass_on(fill, &fill->target[i], r))
			target_lacks(&fill->target[i], r->b->no);
}
