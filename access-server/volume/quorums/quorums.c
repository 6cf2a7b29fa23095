/* Notices that a flush or a write finds no quorum, and asks for one among the replicas that answer. */
#include "access-server/volume/state.h"

#define LOOK_EVERY (50 * NSEC_MSEC)
#define LOOK_AT_ONCE (NSEC_MSEC / 10)

static bool may_change(const struct file *f)
{
	return f->lease.mode == LEASE_EXCLUSIVE && !f->lease.unserved && f->blocks.map &&
	       f->lease.phase != PHASE_RECLAIM && f->lease.phase != PHASE_RELEASE;
}

static void look_in(struct file *f, nsec_t delay)
{
	timer_set_sooner(f->v, &f->quorums.timer, f->v->now + delay);
}

/* --- what is waited for --- */

struct awaited {
	const struct block *b;
	unsigned slots; /* that have done their part */
	uint64_t n;
	nsec_t since;
};

static unsigned slots_promised(struct file *f, const struct block *b, uint64_t bytes)
{
	unsigned slots = 0;

	for (unsigned i = 0; i < SLOTS && b->server[i]; i++)
		slots |= (unsigned)(peer_get(f->v, b->server[i])->granted >= bytes) << i;
	return slots & ~(unsigned)block_stale(f, b);
}

/* Hosts that take turns in writing a file may each hold its lease for less than QUORUMS_STALL. The questions
 * for space outlast the turns. */
static nsec_t unanswered_since(struct file *f, const struct block *b, unsigned promised)
{
	nsec_t since = 0;

	for (unsigned i = 0; i < SLOTS && b->server[i]; i++) {
		const struct peer *p = peer_get(f->v, b->server[i]);

		if (!((promised | block_stale(f, b)) >> i & 1))
			since = MAX(since, p->asking ? p->asking_since : f->v->now);
	}
	return since ? since : f->v->now;
}

static bool find_awaited(struct file *f, struct awaited *out)
{
	const struct record *r = f->blocks.unflushed;
	const struct vol_req *write = r ? NULL : space_waiter(f);
	const uint64_t bytes = file_block_bytes(f);
	uint64_t off;

	if (r)
		*out = (struct awaited){r->b, record_slots(r), r->n, f->v->now};
	if (!write)
		return r != NULL;
	off = write->flags & VOL_F_APPEND ? f->inode.current.size : write->off;
	for (uint64_t no = off / bytes; no * bytes < off + write->data.len; no++) {
		const struct block *b = block_find(f, no);
		const uint64_t cost = block_cost(0, (uint32_t)MIN(write->data.len, bytes));

		*out = (struct awaited){b, b ? slots_promised(f, b, cost) : 0, f->blocks.n + 1, 0};
		if (b && !slots_contain(out->slots, file_counted(f))) {
			out->since = unanswered_since(f, b, out->slots);
			return true;
		}
	}
	return false;
}

static unsigned slots_absent(struct file *f, const struct block *b)
{
	unsigned slots = 0;

	for (unsigned i = 0; i < SLOTS && b->server[i]; i++)
		slots |= (unsigned)quorums_absent(f->v, b->server[i]) << i;
	return slots;
}

static void go_on_with(struct file *f, const struct block *b, unsigned slots)
{
	if (!slots || slots_contain(slots, file_counted(f)))
		return;
	quorums_keep_all(f);
	if (slots_contain(slots, file_counted(f)))
		file_settle(f);
	else if (slots_contain(slots, f->blocks.usual))
		quorums_ask(f, quorums_with(f, 0), 0, NULL);
	else
		quorums_ask(f, quorums_with(f, slot_set(slots)), slots, b->server);
}

/* Servers that other files have waited for already are not waited for again. */
static void watch(struct file *f, const struct awaited *a)
{
	const unsigned in_sync = SLOTS_ALL & ~(unsigned)block_stale(f, a->b), absent = slots_absent(f, a->b);

	if (f->quorums.awaited != a->n) {
		f->quorums.awaited = a->n;
		f->quorums.awaited_since = a->since;
	}
	if (!slots_contain(in_sync, file_counted(f)))
		resync_schedule(f, 0);
	if (f->v->now >= f->quorums.awaited_since + QUORUMS_STALL)
		go_on_with(f, a->b, a->slots);
	else if (absent || !file_counted(f))
		go_on_with(f, a->b, in_sync & ~absent);
}

/* Blocks that the recovery had to leave out may only lack a quorum to be closed on. */
static void watch_partial(struct file *f)
{
	if (f->quorums.change != CHANGE_NONE || f->lease.phase != PHASE_IDLE || f->lease.recalled)
		return;
	if (file_counted(f) & ~f->recovery.closes)
		file_report(f, OUTCOME_RECOVER_AGAIN);
	else
		quorums_add_within(f, slot_sets_lacking(lag_synced(f), f->recovery.meets, file_counted(f)));
}

/* A file moves only after a whole recovery. For that it does without no server but drained ones. */
static bool has_to_leave_missing(const struct file *f)
{
	bool drained = false;

	for (unsigned k = 0; f->repair.to_move.wanted && f->v->rpc.newest && k < f->blocks.unsynced_n; k++) {
		if (!map_find_server(f->v->rpc.newest, f->blocks.unsynced[k]))
			drained = true;
		else if (peer_get(f->v, f->blocks.unsynced[k])->down)
			return false;
	}
	return drained;
}

static void on_look(struct volume *v UNUSED, struct vol_timer *t)
{
	struct file *f = container_of(t, struct file, quorums.timer);
	const bool partial = f->recovery.partial && (f->engine.waiting || has_to_leave_missing(f));
	struct awaited a;
	bool again;

	if (!may_change(f))
		return;
	again = find_awaited(f, &a);
	if (again)
		watch(f, &a);
	else
		f->quorums.awaited = 0;
	if (partial)
		watch_partial(f);
	/* A write that waits for space has to find its quorum still there when it is tried again. */
	if (space_waits(f) || quorums_narrow(f) || again || partial)
		look_in(f, LOOK_EVERY);
}

/* After a partial recovery, records can have no other quorum. They end under the old grant, and the next
 * recovery asks again. */
static void revoke_grants(struct file *f)
{
	if (!f->recovery.partial)
		f->quorums.granted = f->quorums.newest = 0;
	else if (f->lease.phase == PHASE_IDLE && !f->lease.recalled)
		file_report(f, OUTCOME_RECOVER_AGAIN);
}

void quorums_step(struct file *f)
{
	struct volume *v = f->v;

	if (!file_list_varies(f) || !may_change(f))
		return;
	if (f->quorums.granted && f->quorums.policy < session_policy(v->session))
		revoke_grants(f);
	if (f->quorums.timer.slot)
		return;
	if (f->blocks.unflushed || v->blocks.unpromised)
		look_in(f, v->quorums.absent_next && !f->quorums.granted ? LOOK_AT_ONCE : LOOK_EVERY);
	else if (f->quorums.list || f->recovery.partial)
		look_in(f, LOOK_EVERY);
}

void quorums_peer_changed(struct volume *v)
{
	struct file *f;

	DL_FOREACH2(v->lease.held_lru, f, lease.lru_next)
		if (slots_are_four(f->blocks.site) && may_change(f))
			look_in(f, LOOK_EVERY);
}

/* --- with the lease --- */

void quorums_file_init(struct file *f)
{
	f->quorums.timer.fire = on_look;
}

void quorums_from_catalog(struct file *f, slot_sets_t list)
{
	quorums_leave(f);
	f->quorums.list = list;
	f->quorums.retired = f->quorums.target = 0;
	f->quorums.granted &= list;
	if (f->v->rpc.newest && f->v->rpc.newest->four_copies)
		look_in(f, LOOK_AT_ONCE); /* servers may be away already */
}

void quorums_lease_ends(struct file *f)
{
	quorums_leave(f);
	timer_stop(f->v, &f->quorums.timer);
	f->quorums = (struct file_quorums){.timer.fire = on_look};
}
