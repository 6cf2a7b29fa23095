/* What holds for a file between two events, across the rooms. A breach is a bug, and stops the server. */
#include "access-server/volume/top.h"

#define CHECKED_MAX 64 /* files in one call; idle_files_tick() keeps turning the list */

static void check_without_exclusive(const struct file *f)
{
	CHECK(!f->blocks.records && !f->blocks.table && !f->blocks.evicted && !f->blocks.no_room);
	CHECK(!f->blocks.n && !f->blocks.gate);
	CHECK(!f->inode.size_dirty && !f->inode.times_dirty && !f->inode.times_set);
	CHECK(f->inode.trim_from == UINT64_MAX);
	CHECK(!f->recovery.partial && !f->recovery.log_waits);
	CHECK(f->local.phase == LOG_OFF && (!f->blocks.log.own || f->ledger.inherited));
	CHECK(!f->quorums.granted || f->lease.phase == PHASE_RECOVER);
	CHECK(!f->repair.run && !f->repair.fill);
	CHECK(!f->io.asks_n);
	CHECK(!f->lease.in_lru && !f->lease.unserved);
	CHECK(!f->lease.replay && (!f->ledger.entries || f->ledger.inherited));
}

static void check_records(const struct file *f)
{
	const struct file_blocks *b = &f->blocks;

	CHECK(!b->kept == !b->records);
	CHECK(!b->kept || b->kept->kprev->n <= b->n);
	CHECK(!b->unflushed || (b->kept && b->kept->n <= b->unflushed->n));
	CHECK(b->backlog.unsettled <= f->v->blocks.buffered);
	CHECK(b->hurried <= b->n && b->flush_asked <= b->n && b->gate <= b->n);
	CHECK(!b->records || f->lease.phase != PHASE_RELEASE);
}

/* Whatever could go on has gone on, or has a timer: no wake-up was lost. */
static void check_nothing_due(const struct file *f)
{
	const struct file_lease *l = &f->lease;
	struct vol_req *flush = f->io.flushing;

	CHECK(!f->engine.woken_prev && !f->engine.outcomes);
	CHECK(!f->blocks.gate || !file_flushed(f, f->blocks.gate));
	CHECK(!f->blocks.log.held || f->blocks.log.own ||
	      gate_state(f, f->blocks.log.held->ticket) != GATE_OPEN);
	CHECK(!flush || !file_flushed(f, rs(flush)->n) || f->names.in_doubt ||
	      !deleg_written_back(f->v, deleg_changes(f->v)));
	CHECK(l->phase != PHASE_IDLE || !l->recalled || l->timer.slot);
	CHECK(l->phase != PHASE_IDLE || l->mode != LEASE_NONE || !f->engine.waiting || l->timer.slot ||
	      f->ledger.inherited || l->announcing);
	CHECK(l->phase != PHASE_ASK || l->call);
	CHECK(l->phase != PHASE_RECOVER || f->recovery.run || !f->blocks.map);
	CHECK(l->phase != PHASE_DRAIN || l->timer.slot);
}

static void file_check(const struct file *f)
{
	CHECK(!f->engine.idle);
	CHECK(!f->recovery.run || f->lease.phase == PHASE_RECOVER);
	CHECK(f->lease.in_lru || !f->lease.releasing);
	if (f->lease.mode == LEASE_EXCLUSIVE)
		CHECK(f->lease.in_lru || f->lease.unserved);
	else
		check_without_exclusive(f);
	CHECK(!f->ledger.unapplied || f->ledger.inherited);
	CHECK(!f->v->config.ledger || f->ledger.row || f->lease.mode != LEASE_EXCLUSIVE);
	check_records(f);
	check_nothing_due(f);
}

void vol_check(const struct volume *v)
{
	const struct file *f = v->engine.active;

	CHECK(!v->stepping && !v->engine.woken);
	CHECK(v->lease.releasing <= v->lease.held);
	for (unsigned n = 0; f && n < CHECKED_MAX; n++, f = f->engine.active_next)
		file_check(f);
}
