/* The steps that wait, and the faults that destroy nothing. */
#include "tests/sim/dense/private.h"

#include "tests/sim/faults/faults.h"
#include "tests/sim/operators/shapes.h"
#include "tests/sim/world/sim_disk.h"

static enum simnet_verdict on_message(void *ctx, struct node *from, struct node *to, const struct msg *m,
                                      nsec_t *delay)
{
	struct dense *d = ctx;

	if ((m->type == MSG_TYPE_seal || m->type == MSG_TYPE_write) && from->kind == SERVER_ACCESS)
		d->writer = from;
	if (d->awaited[m->type] && !d->moment.type && (!d->awaited_from || d->awaited_from == from))
		d->moment = (struct moment){(uint8_t)m->type, from, to};
	for (const struct rule *r = d->rule; r < d->rule + RULES_MAX && r->n; r++) {
		if (r->type != m->type || (r->n != from && r->n != to))
			continue;
		if (!r->delay)
			return SIMNET_DROP;
		*delay += r->delay;
	}
	return SIMNET_PASS;
}

void faults_watch(struct dense *d)
{
	simnet_add_hook(&d->c->net, &(struct simnet_hook){on_message, d});
}

/* --- waits --- */

void faults_await(struct dense *d, nsec_t limit)
{
	struct world *w = &d->c->w;
	const nsec_t until = w->now + limit;

	d->moment = (struct moment){0};
	while (!d->moment.type && !w->failed && w->now < until)
		world_run(w, MIN(world_next(w), until));
	memset(d->awaited, 0, sizeof(d->awaited));
	d->awaited_from = NULL;
}

static void await_programs(struct dense *d, nsec_t limit)
{
	struct world *w = &d->c->w;
	const nsec_t until = w->now + limit;

	while (!programs_are_idle(d) && !w->failed && w->now < until)
		world_run(w, MIN(world_next(w), until));
}

static bool play_wait(struct dense *d, const struct step *s)
{
	if (s->kind == STEP_WAIT) {
		stage_wait(d->c, s->arg[0] * NSEC_MSEC);
	} else if (s->kind == STEP_AWAIT_PROGRAMS) {
		await_programs(d, s->arg[0] * NSEC_MSEC);
	} else if (s->kind == STEP_AWAIT_MESSAGE) {
		d->awaited_from = cluster_find(d->c, s->arg[0]);
		d->awaited[s->arg[1]] = d->awaited_from != NULL;
		faults_await(d, s->arg[2] * NSEC_MSEC);
	}
	return s->kind >= STEP_WAIT && s->kind <= STEP_AWAIT_MESSAGE;
}

/* --- the network --- */

static bool is_concerned(const struct step *s, const struct node *other)
{
	if (s->kind == STEP_CUT_VOTERS || s->kind == STEP_CUT_DATA)
		return (other->kind == SERVER_HINT) == (s->kind == STEP_CUT_VOTERS);
	return s->kind == STEP_ISOLATE || s->kind == STEP_MEND || other->id == s->arg[1];
}

static void set_links(struct cluster *c, const struct node *n, const struct step *s)
{
	const bool cut = s->kind != STEP_MEND && s->kind != STEP_MEND_PAIR;

	for (const struct node *other = c->node; other < c->node + c->nodes; other++)
		if (other != n && is_concerned(s, other))
			c->net.pair[n->index][other->index].cut = c->net.pair[other->index][n->index].cut = cut;
	simnet_update(&c->net);
}

static void add_rule(struct dense *d, struct rule rule)
{
	struct rule *r = d->rule;

	while (r < d->rule + RULES_MAX && r->n)
		r++;
	if (r < d->rule + RULES_MAX)
		*r = rule;
}

static void remove_rules(struct dense *d, const struct node *n)
{
	struct rule *kept = d->rule;

	for (const struct rule *r = d->rule; r < d->rule + RULES_MAX; r++)
		if (r->n != n)
			*kept++ = *r;
	while (kept < d->rule + RULES_MAX)
		*kept++ = (struct rule){0};
}

static void play_network(struct dense *d, const struct node *n, const struct step *s)
{
	if (s->kind == STEP_DROP || s->kind == STEP_DELAY)
		add_rule(d, (struct rule){n, (uint8_t)s->arg[1], s->arg[2] * NSEC_MSEC});
	else if (s->kind == STEP_PASS)
		remove_rules(d, n);
	else
		set_links(d->c, n, s);
}

/* --- processes and disks --- */

static void play_process(struct node *n, const struct step *s)
{
	if (s->kind == STEP_KILL || s->kind == STEP_POWER_CUT) {
		node_crash(n, s->kind == STEP_POWER_CUT);
	} else if (s->kind == STEP_START && !n->alive) {
		node_start(n);
	} else if (s->kind == STEP_PAUSE && n->alive) {
		node_pause(n, n->c->w.now + s->arg[1] * NSEC_MSEC);
	} else if (s->kind == STEP_RESTART && n->kind == SERVER_ACCESS && n->c->shape.restarts &&
	           dense_is_awake(n) && n->volume) {
		n->keeper.gap = s->arg[1] * NSEC_MSEC;
		keeper_kill(n);
	}
}

bool faults_play(struct dense *d, const struct step *s)
{
	struct node *n = cluster_find(d->c, s->arg[0]);

	if (play_wait(d, s))
		return true;
	if (s->kind > STEP_UNFILL)
		return false;
	if (s->kind == STEP_CUT_SITES || s->kind == STEP_MEND_SITES) {
		if (s->arg[0] != s->arg[1])
			shapes_cut_link(d->c, s->arg[0], s->arg[1], s->kind == STEP_CUT_SITES);
	} else if (!n || n->later) {
		return true;
	} else if (s->kind <= STEP_PAUSE) {
		play_process(n, s);
	} else if (s->kind <= STEP_PASS) {
		play_network(d, n, s);
	} else if (n->kind == SERVER_CORE && s->kind == STEP_SLOW_DISK) {
		sim_disk_set_faults(n->disk, &(struct sim_disk_faults){.sync_ns = s->arg[1] * NSEC_MSEC});
	} else if (n->kind == SERVER_CORE && s->kind == STEP_UNFILL) {
		core_unfill(n);
	} else if (n->kind == SERVER_CORE && !n->blank) {
		core_fill(n, (uint64_t)s->arg[1] << 10);
	}
	return true;
}

void faults_end_all(struct dense *d)
{
	memset(d->rule, 0, sizeof(d->rule));
	faults_heal(&(struct faults){.c = d->c});
}
