/* The catalog's leader goes where the work is, and nobody waits for what the last one granted. */
#include "tests/sim/scenarios/scenarios.h"

#define WORKS_FOR (9 * NSEC_SEC)
#define RESTS_FOR (2 * NSEC_SEC) /* no other hand-over follows at once */

void shape_hand_over(struct shape *s)
{
	shape_default_timers(s);
	s->wan_ms_max = 5;
	s->follow = 2 * NSEC_SEC;
}

void shape_hand_over_cut(struct shape *s)
{
	shape_hand_over(s);
	s->session_timeout = 6 * NSEC_SEC;
	s->shared_timeout = 2 * NSEC_SEC; /* an election takes less */
}

/* Somebody far from the leader renames something, while A, beside it, reads. */
struct story {
	struct cluster *c;
	struct node *old;
	struct client *works, *a, *b; /* B is where the work is */
	bool renamed;
	nsec_t longest, since;        /* A's reads */
};

static void begin(struct story *s, struct cluster *c)
{
	unsigned site;

	*s = (struct story){.c = c, .old = stage_start_led(c)};
	site = s->old->site % 3 + 1;
	s->works = stage_client(c, site);
	s->a = stage_client(c, s->old->site);
	s->b = stage_client(c, site);
	stage_expect(c, stage_open(s->a, 1) == 0 && stage_open(s->b, 1) == 0, "open");
	stage_expect(c, stage_write(s->b, 1, 0, 1, true) == 0, "B writes");
	stage_expect(c, stage_read(s->a, 1, 0, 1) == 0 && stage_create(s->works, 1) == 0, "A reads, create");
	s->since = c->w.now;
}

static void read_on(struct story *s)
{
	s->longest = MAX(s->longest, s->c->w.now - s->since);
	if (s->a->busy)
		return;
	s->since = s->c->w.now;
	stage_begin_read(s->a, 1, 0, 1);
}

static void work_on(struct story *s)
{
	if (s->works->busy)
		return;
	stage_begin_rename(s->works, 1 + s->renamed, 2 - s->renamed);
	s->renamed = !s->renamed;
}

/* Until another server leads, or the time is over. */
static bool until_it_moves(struct story *s)
{
	nsec_t end = s->c->w.now + WORKS_FOR;
	struct node *leader = s->old;

	while (s->c->w.now < end && !s->c->w.failed && (!leader || leader == s->old)) {
		read_on(s);
		work_on(s);
		stage_wait(s->c, NSEC_MSEC);
		leader = stage_leader(s->c);
	}
	return leader && leader != s->old;
}

/* B changes what A reads, as soon as there is a new leader: it waits for no lease. A read on all the time. */
void scenario_hand_over(struct cluster *c)
{
	struct story s;
	nsec_t led;

	begin(&s, c);
	stage_expect(c, until_it_moves(&s), "the leader is where the work is");
	led = c->w.now;
	stage_begin_write(s.b, 1, 0, 1, true);
	for (; s.b->busy && !c->w.failed; stage_wait(c, NSEC_MSEC))
		read_on(&s);
	stage_expect(c, c->w.now - led < 150 * NSEC_MSEC, "P6: B waits for no lease of the last leader");
	for (led = c->w.now; c->w.now < led + NSEC_SEC && !c->w.failed; stage_wait(c, NSEC_MSEC))
		read_on(&s);
	stage_expect(c, s.longest < 200 * NSEC_MSEC, "P6: A reads on");
	stage_end(c);
}

/* The reader's site is cut off, so that it hears of no new leader, and B writes. */
static void cut_off(struct story *s, unsigned site)
{
	nsec_t end = s->c->w.now + 6 * NSEC_SEC;

	simnet_cut_site(&s->c->net, (uint16_t)site, true);
	stage_begin_write(s->b, 1, 0, 1, true);
	for (; s->c->w.now < end && s->b->busy && !s->c->w.failed; stage_wait(s->c, NSEC_MSEC))
		read_on(s);
	end = s->c->w.now + 2 * NSEC_SEC;
	for (; s->c->w.now < end && !s->c->w.failed; stage_wait(s->c, NSEC_MSEC))
		read_on(s);
}

void scenario_hand_over_cut(struct cluster *c)
{
	struct story s;

	begin(&s, c);
	stage_expect(c, until_it_moves(&s), "the leader is where the work is");
	cut_off(&s, s.old->site);
	stage_end(c);
}

/* The old leader does not hear that the next one has all entries, so it says that leases are over, and nobody
 * takes over. If it leads on all the same, its site is cut off, with a reader in it. */
void scenario_hand_over_lost(struct cluster *c)
{
	struct node *leader;
	struct story s;
	nsec_t end;

	begin(&s, c);
	stage_drop(c, MSG_TYPE_raft, cluster_hint_id(s.old->site % 3 + 1), s.old->id);
	end = c->w.now + WORKS_FOR;
	for (; c->w.now < end && !c->w.failed; stage_wait(c, NSEC_MSEC)) {
		read_on(&s);
		if (c->w.now < end - RESTS_FOR)
			work_on(&s);
	}
	leader = stage_leader(c);
	stage_lift(c);
	if (leader == s.old)
		cut_off(&s, s.old->site);
	stage_end(c);
}

/* A leader that was told to stop finds its disk full, and so tries to hand over at every turn. The others are
 * slow to take over. */
void scenario_hand_over_full(struct cluster *c)
{
	const struct stage_rule *checks;
	struct story s;

	begin(&s, c);
	stage_wait(c, NSEC_SEC);
	stage_expect(c, !hint_retire(s.old->hint), "it leads on for now");
	stage_wait(c, c->shape.shared_timeout - 300 * NSEC_MSEC);
	hint_fill(s.old, 0);
	work_on(&s);
	stage_wait(c, 250 * NSEC_MSEC);
	stage_delay(c, MSG_TYPE_raft, s.old->id, 0, 400 * NSEC_MSEC);
	checks = stage_delay(c, MSG_TYPE_term_check, s.old->id, 0, 0);
	for (unsigned ms = 0; ms < 2000 && checks->hits < 200; ms++)
		stage_wait(c, NSEC_MSEC);
	stage_expect(c, checks->hits < 200, "P8: it says once that its leases are over");
	stage_stop_if_failed(c);
	stage_expect(c, stage_need_leader(c) != s.old, "P6: another leads");
	stage_lift(c);
	hint_fill(s.old, UINT64_MAX);
	stage_crash(c, s.old->id, false);
	stage_expect(c, stage_finish(s.works, STAGE_OP_MAX) == 0, "the rename ends");
	stage_end(c);
}

void shape_detour(struct shape *s)
{
	shape_hand_over(s);
	s->follow = 0;
}

/* Answers reach the reader by a detour through its hint server, while two other sites take turns with
 * writing. */
void scenario_detour(struct cluster *c)
{
	struct node *leader = stage_start_led(c);
	struct client *reader, *writer[2];
	nsec_t end, since, longest = 0;
	unsigned site;

	site = leader->site % 3 + 1;
	reader = stage_client(c, site);
	writer[0] = stage_client(c, leader->site);
	writer[1] = stage_client(c, site % 3 + 1);
	stage_expect(c,
	             stage_open(reader, 1) == 0 && stage_open(writer[0], 1) == 0 &&
	                     stage_open(writer[1], 1) == 0,
	             "open");
	stage_delay(c, 0, cluster_hint_id(site), cluster_access_id(site), 30 * NSEC_MSEC);
	since = c->w.now;
	for (end = since + 6 * NSEC_SEC; c->w.now < end && !c->w.failed; stage_wait(c, NSEC_MSEC)) {
		for (unsigned i = 0; i < 2; i++)
			if (!writer[i]->busy)
				stage_begin_write(writer[i], 1, 0, 1, false);
		longest = MAX(longest, c->w.now - since);
		if (reader->busy)
			continue;
		since = c->w.now;
		stage_begin_read(reader, 1, 0, 1);
	}
	stage_expect(c, longest < 2 * NSEC_SEC, "P6: the reader gets its turns");
	stage_end(c);
}
