/* The life of an intent log under one lease, and the questions to the catalog about it.
 *
 *   OFF --second flush--> ASKED --> ON --> DRAINING --> FREED --> OFF
 *
 * It ends when the setting does, when the home cannot confirm any more (trap L12), when nobody writes the file,
 * and before a release. A recovery leaves it DRAINING, or KEPT while some of the file waits. */
#include "access-server/volume/state.h"

#define ASK_AGAIN (100 * NSEC_MSEC)
#define REFUSED_FOR (10 * NSEC_SEC)
#define LOOK_EVERY (250 * NSEC_MSEC)
#define UNUSED_AFTER (60 * NSEC_SEC) /* without a flush, if nobody has the file open for writing */

struct local_call {
	struct session_call call;
	struct file *f;
	enum msg_type type;
	uint32_t doubts;
};

static void on_timer(struct volume *v UNUSED, struct vol_timer *t)
{
	file_wake(container_of(t, struct file, local.timer));
}

void local_file_init(struct file *f)
{
	f->local.timer.fire = on_timer;
}

/* --- the catalog --- */

static void call_end(struct file *f)
{
	mem_free(f->local.call);
	f->local.call = NULL;
	file_op_ends(f);
}

static void listing_answered(struct file *f, const struct msg_r_durability *r)
{
	struct file_local *l = &f->local;
	const bool ok = r && r->status == STATUS_OK;

	if (l->phase == LOG_FREED && ok && !r->log) { /* a release may have overtaken the listing */
		l->phase = LOG_OFF;
	} else if (l->phase == LOG_ASKED && ok) {
		l->phase = LOG_ON;
		l->group = r->group;
	} else if (l->phase == LOG_ASKED && r && r->status == STATUS_NO_SPACE) {
		l->phase = LOG_OFF;
		l->obstacle = LOCAL_TOO_MANY;
		l->not_before = f->v->now + REFUSED_FOR;
	} else if (l->phase == LOG_ASKED) {
		l->phase = r && r->status == STATUS_NOT_FOUND ? LOG_OFF : LOG_FREED; /* it may be listed */
	}
}

static bool tells_group(const struct msg_r_durability *r)
{
	return r->status == STATUS_OK || r->status == STATUS_STALE || r->status == STATUS_NOT_FOUND;
}

static void on_answer(struct session_call *call, const struct msg *m)
{
	const struct local_call c = *container_of(call, struct local_call, call);
	const struct msg_r_durability *r = m && m->type == MSG_TYPE_r_durability ? &m->r_durability : NULL;
	struct file *f = c.f;

	call_end(f);
	if (r && tells_group(r) && c.doubts == f->blocks.log.doubts)
		group_told(f, r->settings, r->group, r->lag_ms);
	if (!r || r->status != STATUS_OK || !group_known(f) || f->recovery.log_waits)
		f->local.not_before = f->v->now + (f->recovery.log_waits ? LOOK_EVERY : ASK_AGAIN);
	if (c.type == MSG_TYPE_op_log)
		listing_answered(f, r);
	else if (f->recovery.log_waits && r && r->status == STATUS_OK && r->home != f->recovery.log_home)
		file_report(f, OUTCOME_RECOVER_AGAIN);
	file_wake(f);
}

static bool may_ask(const struct file *f)
{
	return !f->local.call && f->v->now >= f->local.not_before && f->v->env->levels.cluster >= LEVEL_LOCAL &&
	       f->lease.phase != PHASE_RECLAIM && f->lease.phase != PHASE_RELEASE;
}

static void ask(struct file *f, const struct msg *m)
{
	struct local_call *c = mem_new(sizeof(*c));

	*c = (struct local_call){.call.done = on_answer, .f = f, .type = m->type,
	                         .doubts = f->blocks.log.doubts};
	f->local.call = c;
	file_op_begins(f);
	session_call(f->v->session, &c->call, m);
}

static void ask_log(struct file *f, uint8_t home)
{
	ask(f, &(struct msg){.type = MSG_TYPE_op_log,
	                     .op_log = {.ino = f->ino, .epoch = f->lease.epoch, .home = home}});
}

void local_ask_group(struct file *f)
{
	if (!group_known(f) && may_ask(f))
		ask(f, &(struct msg){.type = MSG_TYPE_q_durability, .q_durability.ino = f->ino});
}

/* --- a recovery that waits for the home --- */

static bool writer_waits(const struct file *f)
{
	for (struct vol_req *req = f->engine.waiting; req; req = rs(req)->next)
		if (req->flags & VOL_F_BY_WRITER || (req->op == VOL_OPEN && !(req->flags & VOL_F_READ_ONLY)))
			return true;
	return handles_write(f);
}

static void ask_for_takeover(struct file *f)
{
	struct msg m = {.type = MSG_TYPE_q_durability};

	m.q_durability.ino = f->ino;
	m.q_durability.waits = (uint8_t)f->recovery.log_waits;
	m.q_durability.writer = writer_waits(f);
	if (may_ask(f))
		ask(f, &m);
}

void local_recovered(struct file *f)
{
	if (!f->recovery.log_waits)
		gate_open(f); /* the log is closed on a quorum */
	if (!f->recovery.log)
		return;
	f->local.phase = f->recovery.partial ? LOG_KEPT : LOG_DRAINING;
	f->local.newest = f->blocks.n;
}

/* --- the phases --- */

enum local_obstacle home_obstacle(struct file *f, unsigned home)
{
	server_id_t server[SLOTS];

	if (!home || !file_place(f, BLOCK_LOG, server))
		return LOCAL_NO_REPLICA;
	if (slots_contain(home, file_counted(f)))
		return LOCAL_NOT_NEEDED;
	if (f->blocks.unclean || stale_mask(f, BLOCK_LOG, server) & home)
		return LOCAL_HOME_STALE;
	for (unsigned i = 0; i < SLOTS; i++)
		if (home >> i & 1 && peer_get(f->v, server[i])->down)
			return LOCAL_HOME_STALE;
	return LOCAL_NONE;
}

bool local_confirms(const struct file *f)
{
	const struct file_gate *g = &f->blocks.log;

	return f->local.phase == LOG_ON && group_known(f) && g->lag_ms && g->group == f->local.group;
}

void local_flush_waits(struct file *f)
{
	if (f->local.flushes < 2)
		f->local.flushes++;
	f->local.flush_at = f->v->now;
}

/* A file that is flushed only once would gain nothing from the two entries in the catalog. */
static void begin(struct file *f)
{
	const uint16_t site = f->v->config.site;
	const uint8_t home = site ? (uint8_t)slots_in_site(f->blocks.site, site) : 0;
	struct file_local *l = &f->local;

	if (!f->io.flushing || l->flushes < 2 || !f->v->blocks.gates.settings)
		return;
	local_ask_group(f);
	if (!group_known(f) || !f->blocks.log.lag_ms || f->lease.phase != PHASE_IDLE || f->lease.recalled ||
	    !may_ask(f))
		return;
	l->obstacle = (uint8_t)home_obstacle(f, home);
	if (l->obstacle != LOCAL_NONE)
		return;
	l->phase = LOG_ASKED;
	l->group = f->blocks.log.group;
	l->home = home;
	(void)block_known(f, BLOCK_LOG);
	ask_log(f, home);
}

static bool is_over(struct file *f)
{
	const enum local_obstacle home = home_obstacle(f, f->local.home);

	if (home != LOCAL_NONE)
		f->local.obstacle = (uint8_t)home;
	return home != LOCAL_NONE || (group_known(f) && !local_confirms(f)) ||
	       (f->v->now > f->local.flush_at + UNUSED_AFTER && !handles_write(f));
}

static void serve(struct file *f)
{
	struct vol_req *last = f->io.flushing ? rs(f->io.flushing)->prev : NULL;

	local_ask_group(f);
	if (is_over(f))
		f->local.phase = LOG_DRAINING;
	else if (last && rs(last)->n > f->local.newest && !(last->flags & VOL_F_NOT_LOCAL) && local_confirms(f))
		f->local.obstacle = (uint8_t)ring_append(f);
}

static void drain(struct file *f)
{
	const struct new_record zeros = {
		.op = WRITE_ZERO, .len = (uint32_t)file_block_bytes(f), .unowed = true};
	const bool drained = file_flushed(f, f->local.newest);
	struct block *b = drained ? block_known(f, BLOCK_LOG) : NULL;

	if (!b || f->lease.phase == PHASE_RECLAIM)
		return;
	if (b->pages > 0)
		writer_add(b, &zeros);
	ring_clear(f);
	f->local.newest = b->records ? b->records->prev->n : 0;
	f->local.phase = LOG_FREED;
}

static void unlist(struct file *f)
{
	if (f->local.phase == LOG_FREED && file_flushed(f, f->local.newest) && may_ask(f))
		ask_log(f, 0);
}

static void advance(struct file *f)
{
	struct file_local *l = &f->local;

	if (f->blocks.log.dropped)
		l->phase = LOG_KEPT;
	if (l->phase == LOG_OFF)
		begin(f);
	if (l->phase == LOG_ON)
		serve(f);
	if (l->phase == LOG_DRAINING)
		drain(f);
}

void local_step(struct file *f)
{
	struct file_local *l = &f->local;

	if (f->blocks.log.lost_groups && !group_known(f)) {
		local_ask_group(f);
		timer_set_sooner(f->v, &l->timer, f->v->now + LOOK_EVERY);
	}
	if (f->lease.mode != LEASE_EXCLUSIVE || f->lease.unserved || f->lease.phase == PHASE_RELEASE)
		return;
	if (f->blocks.log.held)
		local_ask_group(f);
	advance(f);
	if (f->lease.phase != PHASE_SETTLE)
		unlist(f);
	if (f->recovery.log_waits)
		ask_for_takeover(f);
	if (l->phase != LOG_OFF || (f->blocks.log.held && !group_known(f)))
		timer_set_sooner(f->v, &l->timer, f->v->now + LOOK_EVERY);
}

/* A clean release removes the listing. After another the next recovery would need the home for nothing. */
bool local_release_waits(struct file *f)
{
	struct file_local *l = &f->local;

	if (l->phase == LOG_ON || l->phase == LOG_ASKED)
		l->phase = l->phase == LOG_ON ? LOG_DRAINING : LOG_FREED;
	if (l->phase != LOG_OFF)
		advance(f);
	if (l->phase != LOG_FREED || lag_release_is_clean(f))
		return l->phase == LOG_DRAINING;
	unlist(f);
	return true;
}

void local_lease_ends(struct file *f)
{
	if (f->local.call) {
		session_cancel(f->v->session, &f->local.call->call);
		call_end(f);
	}
	timer_stop(f->v, &f->local.timer);
	ring_clear(f);
	f->local = (struct file_local){.timer.fire = on_timer};
}
