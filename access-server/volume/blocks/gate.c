#include "access-server/volume/blocks/writer.h"

#define PASS_EVERY (8 * NSEC_MSEC)

#define ANY_GROUP UINT64_MAX
#define LOST_GROUPS_MAX 64 /* that a file remembers until it knows its own */

/* --- which group an inode is in --- */

bool group_known(const struct file *f)
{
	return f->blocks.log.era == f->v->blocks.gates.era;
}

static void doubt_all(struct volume *v)
{
	struct file *f;

	v->blocks.gates.era++;
	DL_FOREACH2(v->blocks.gates.holding, f, blocks.log.next)
		file_wake(f);
}

void groups_settings(struct volume *v, uint32_t settings)
{
	if (settings <= v->blocks.gates.settings)
		return;
	v->blocks.gates.settings = settings;
	doubt_all(v);
}

/* After a restore the number may be lower. */
void groups_new_session(struct volume *v)
{
	v->blocks.gates.settings = 0;
	doubt_all(v);
}

static bool applies(const struct log_gate *g, const struct file *f)
{
	if (g->f == f)
		return true;
	if (!group_known(f))
		return true;
	return f->blocks.log.group && (!g->known || g->group == f->blocks.log.group);
}

static void wake_behind(struct volume *v, const struct log_gate *g)
{
	struct file *f;

	DL_FOREACH2(v->blocks.gates.holding, f, blocks.log.next)
		if (applies(g, f))
			file_wake(f);
}

void group_told(struct file *f, uint32_t settings, uint64_t group, uint32_t lag_ms)
{
	struct file_gate *l = &f->blocks.log;
	const struct vol_gates *all = &f->v->blocks.gates;

	groups_settings(f->v, settings);
	if (l->own && !l->own->known) {
		wake_behind(f->v, l->own);
		l->own->known = true;
		l->own->group = group;
	}
	if (settings < all->settings)
		return;
	l->group = group;
	l->lag_ms = lag_ms;
	l->era = all->era;
	if (l->held)
		file_wake(f);
}

void group_as_of(struct file *f, const struct file *dir)
{
	if (dir && group_known(dir))
		group_told(f, f->v->blocks.gates.settings, dir->blocks.log.group, dir->blocks.log.lag_ms);
}

void group_forget(struct file *f)
{
	f->blocks.log.era = 0;
	f->blocks.log.doubts++;
}

/* --- what waits --- */

enum gate_state gate_state(const struct file *f, uint64_t ticket)
{
	enum gate_state state = GATE_OPEN;

	for (const struct log_gate *g = f->v->blocks.gates.all; g; g = g->next) {
		if (ticket < g->first || ticket > g->last || !applies(g, f))
			continue;
		if (!g->f && group_known(f))
			return GATE_DROPPED;
		state = g->f && state != GATE_DOUBTED ? GATE_SHUT : GATE_DOUBTED;
	}
	return state;
}

uint64_t gate_ticket(const struct file *f)
{
	const struct vol_gates *all = &f->v->blocks.gates;
	const uint64_t ticket = f->ledger.inherited ? TICKET_INHERITED : all->ticket;

	return f->blocks.log.held || (all->all && gate_state(f, ticket) != GATE_OPEN) ? ticket : 0;
}

bool gate_shut(const struct file *f)
{
	return gate_ticket(f) != 0;
}

const struct file *gate_keeper(const struct file *f)
{
	for (const struct log_gate *g = f->v->blocks.gates.all; g; g = g->next)
		if (g->f && g->f != f && applies(g, f))
			return g->f;
	return f->blocks.log.own ? f : NULL;
}

/* Records behind a gate that was dropped must not reach a replica by way of the log either. */
bool gate_of_another(const struct file *f)
{
	const struct file *keeper = gate_keeper(f);
	const struct record *oldest = f->blocks.log.held;

	return (keeper && keeper != f) || (oldest && gate_state(f, oldest->ticket) == GATE_DROPPED);
}

void gate_hold(struct record *r)
{
	struct file *f = r->b->f;

	if (!f->blocks.log.held)
		DL_APPEND2(f->v->blocks.gates.holding, f, blocks.log.prev, blocks.log.next);
	DL_APPEND2(f->blocks.log.held, r, hprev, hnext);
	r->held = true;
	if (!group_known(f))
		file_wake(f); /* its step asks */
}

void gate_leave(struct record *r)
{
	struct file *f = r->b->f;

	DL_DELETE2(f->blocks.log.held, r, hprev, hnext);
	if (!f->blocks.log.held)
		DL_DELETE2(f->v->blocks.gates.holding, f, blocks.log.prev, blocks.log.next);
	r->held = false;
	r->ticket = 0;
}

/* While the file commits, its records pass in batches, so that one sync on each replica serves many. The flush
 * of its next log record wakes it again. */
void gate_step(struct file *f)
{
	struct record *r;

	if (f->blocks.log.own && f->v->now < f->blocks.log.passed_at + PASS_EVERY)
		return;
	while ((r = f->blocks.log.held)) {
		const enum gate_state state = gate_state(f, r->ticket);
		struct block *b = r->b;

		if (state == GATE_DROPPED && f->lease.phase != PHASE_RECLAIM)
			file_report(f, OUTCOME_BEHIND_LOSS);
		if (state != GATE_OPEN)
			return;
		gate_leave(r);
		f->blocks.log.passed_at = f->v->now;
		r = f->blocks.log.held;
		if (!r || r->b != b || gate_state(f, r->ticket) != GATE_OPEN)
			block_send(b);
	}
}

/* --- the file's own log --- */

static void gate_new(struct file *f, uint64_t ticket, bool known)
{
	struct log_gate *g = mem_new(sizeof(*g));

	*g = (struct log_gate){
		.f = f, .group = f->blocks.log.group, .known = known, .first = ticket, .last = UINT64_MAX};
	DL_APPEND(f->v->blocks.gates.all, g);
	f->blocks.log.own = g;
}

void gate_inherit(struct file *f)
{
	gate_new(f, TICKET_INHERITED, false);
}

static void lost_group_add(struct file *f, uint64_t group, struct row_lost_group *row)
{
	struct lost_group *lost = mem_new(sizeof(*lost));

	*lost = (struct lost_group){.group = group, .row = row};
	LL_PREPEND(f->blocks.log.lost_groups, lost);
}

void gate_inherit_loss(struct file *f)
{
	lost_group_add(f, ANY_GROUP, NULL);
}

void gates_inherit(struct volume *v)
{
	const struct ledger_rows rows = ledger_inherited(v->config.ledger, ROW_LOST_GROUP);

	for (size_t i = 0; i < rows.n; i++) {
		struct row_lost_group *row = rows.row[i];
		struct file *f = file_get(v, row->ino);

		lost_group_add(f, row->group, row);
		file_wake(f);
	}
}

void gate_logged(struct record *log)
{
	struct file *f = log->b->f;

	log->ticket = ++f->v->blocks.gates.ticket;
	if (!f->blocks.log.own)
		gate_new(f, log->ticket, true);
}

static void gate_free(struct volume *v, struct log_gate *g)
{
	wake_behind(v, g);
	DL_DELETE(v->blocks.gates.all, g);
	mem_free(g);
}

void gate_open(struct file *f)
{
	if (f->blocks.log.own)
		gate_free(f->v, f->blocks.log.own);
	f->blocks.log.own = NULL;
}

void gate_flushed(const struct record *log)
{
	struct file *f = log->b->f;

	f->blocks.log.flushed = log->n;
	if (!log->next || !log->next->ticket) {
		gate_open(f);
	} else if (f->blocks.log.own) {
		f->blocks.log.own->first = log->next->ticket;
		wake_behind(f->v, f->blocks.log.own);
	}
}

static bool has_writer(const struct file *f)
{
	return handles_write(f) || f->ledger.entries;
}

static bool is_lost(const struct file_gate *l, uint64_t group)
{
	for (const struct lost_group *lost = l->lost_groups; lost; lost = lost->next)
		if (lost->group == group || lost->group == ANY_GROUP)
			return true;
	return false;
}

bool gate_loss_unnamed(const struct file *f)
{
	for (const struct lost_group *lost = f->blocks.log.lost_groups; lost; lost = lost->next)
		if (!lost->row)
			return true;
	return false;
}

void gate_forget_losses(struct file *f)
{
	struct lost_group *lost, *next;

	LL_FOREACH_SAFE(f->blocks.log.lost_groups, lost, next) {
		ledger_drop(f->v->config.ledger, lost->row);
		mem_free(lost);
	}
	f->blocks.log.lost_groups = NULL;
}

/* Many groups may drop records before a file knows its own. Beyond the limit only the one counts that it was
 * last known to be in, or else any. */
static void note_lost_group(struct file *f, uint64_t group)
{
	struct ledger *ledger = f->v->env->levels.cluster >= LEVEL_LOSS_ROWS ? f->v->config.ledger : NULL;
	const struct file_gate *l = &f->blocks.log;
	struct row_lost_group row = {f->ino, group};
	const struct lost_group *lost;
	unsigned n;

	LL_COUNT(l->lost_groups, lost, n);
	if (is_lost(l, group) || (n >= LOST_GROUPS_MAX && l->group && l->group != group))
		return;
	if (n >= LOST_GROUPS_MAX && !l->group)
		row.group = ANY_GROUP;
	lost_group_add(f, row.group,
	               ledger ? ledger_replace(ledger, NULL, ROW_LOST_GROUP, &row, sizeof(row)) : NULL);
}

/* Their guest does not know yet that it has lost commits, and could write what depends on them. */
static void warn_writers(const struct file *lost, uint64_t group)
{
	struct file *f;

	FILES_ACTIVE(lost->v, f)
		if (f != lost && has_writer(f) && (!group_known(f) || f->blocks.log.group == group)) {
			note_lost_group(f, group);
			file_keep_loss(f);
			file_wake(f);
		}
}

/* An exclusive lease has told the file's group, and no write comes before that. A file of another group is let
 * off as soon as that is known: below LEVEL_LOSS_ROWS a successor could not tell the groups apart. */
bool gate_fails_writers(struct file *f)
{
	struct file_gate *l = &f->blocks.log;
	const bool warned = l->lost_groups && has_writer(f);
	const bool fails = warned && l->group && is_lost(l, l->group);

	if (!l->lost_groups)
		return false;
	if (warned && (f->lease.mode != LEASE_EXCLUSIVE || f->lease.phase == PHASE_RECLAIM) &&
	    (fails || !group_known(f)))
		return false;
	gate_forget_losses(f);
	if (!fails)
		file_keep_loss(f);
	return fails;
}

void gate_drop(struct file *f)
{
	struct log_gate *g = f->blocks.log.own;

	/* Without its group nobody can tell which files depend on it. */
	if (!g || !g->known) {
		gate_open(f);
		return;
	}
	warn_writers(f, g->group);
	g->f = NULL;
	g->last = f->v->blocks.gates.ticket++;
	f->blocks.log.own = NULL;
	local_keep_loss(f->v);
	wake_behind(f->v, g);
}

void gate_records_dropped(struct file *f)
{
	const struct record *r = f->blocks.unflushed;

	while (r && !r->logged && r->b->no != BLOCK_LOG)
		r = r->unext;
	f->blocks.log.confirmed = 0;
	if (!r)
		return;
	f->blocks.log.dropped = f->blocks.unclean = true;
	gate_drop(f);
	file_report(f, OUTCOME_RELEASE);
}

void gate_confirm(struct file *f, uint64_t n)
{
	f->blocks.log.confirmed = n;
}

bool file_confirmed(const struct file *f, uint64_t n)
{
	return n <= f->blocks.log.confirmed || file_flushed(f, n);
}

/* --- the end --- */

static bool holds_back(const struct volume *v, const struct log_gate *g)
{
	const struct file *f;

	DL_FOREACH2(v->blocks.gates.holding, f, blocks.log.next)
		if (f->blocks.log.held->ticket <= g->last)
			return true;
	return g->first == TICKET_INHERITED && v->ledger.inherited_n > 0;
}

void gates_tidy(struct volume *v)
{
	struct log_gate *g, *next;

	DL_FOREACH_SAFE(v->blocks.gates.all, g, next)
		if (!g->f && !holds_back(v, g))
			gate_free(v, g);
}

void gates_fini(struct volume *v)
{
	while (v->blocks.gates.all)
		gate_free(v, v->blocks.gates.all);
}
