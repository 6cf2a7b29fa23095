/* P6 between those who want the same file, or who wait for somebody that is late: all get on. */
#include "tests/sim/scenarios/scenarios.h"

/* A copy of A's question for a shared lease is held up. B takes the file, the leader who knows that the
 * question was answered dies, and B. The late copy is a recovery to the new leader: A holds the file and
 * does not know. It gives it back when asked, or its session would have to end. */
void scenario_p6_unknown(struct cluster *c)
{
	struct stage_rule *late;
	struct node *leader = stage_start_led(c);
	struct client *a, *b, *d;

	a = stage_client(c, leader->site % 3 + 1);
	b = stage_client(c, a->n->site % 3 + 1);
	d = stage_client(c, leader->site);
	stage_expect(c, stage_open(a, 1) == 0 && stage_open(b, 1) == 0 && stage_open(d, 1) == 0, "open");
	stage_expect(c, stage_write(b, 1, 0, 1, true) == 0, "B writes");
	late = stage_delay(c, MSG_TYPE_op_lease, a->n->id, 0, 10 * NSEC_SEC);
	late->times = 1;
	stage_expect(c, stage_read(a, 1, 0, 1) == 0 && late->hits > 0, "A reads");
	stage_expect(c, stage_write(b, 1, 0, 1, true) == 0, "B writes again");
	stage_crash(c, leader->id, true);
	stage_wait(c, 5 * NSEC_SEC);
	stage_expect(c, stage_leader(c) != NULL, "another leader");
	stage_crash(c, b->n->id, true);
	stage_wait(c, 8 * NSEC_SEC);
	stage_begin_write(d, 1, 1, 1, true);
	stage_expect(c, stage_finish(d, NSEC_SEC) == 0, "P6: A gives back what it does not know");
	stage_end(c);
}

/* A leader with a single place, which who waits for another one's file takes: as if it had thousands, all
 * taken by such. With it the scenario above shows that A's question about what it holds is heard even so. */
void shape_one_place(struct shape *s)
{
	shape_three_sites(s);
	s->requests_max = 1;
}

/* A does not hear that it made a file, and holds it; B looks at it and waits for A. */
void scenario_p6_places(struct cluster *c)
{
	struct stage_rule *lost;
	struct client *a, *b;

	stage_begin(c, 2, &a, 3, &b);
	lost = stage_drop(c, MSG_TYPE_r_inode, 0, a->n->id);
	lost->times = 1;
	stage_begin_create(a, 0);
	stage_await_hit(c, lost, 400, 5 * NSEC_MSEC);
	stage_expect(c, lost->hits == 1, "the answer is lost");
	stage_begin_lookup(b, 0);
	stage_expect(c, stage_finish(a, 2 * NSEC_SEC) == 0, "P6: A hears of its file");
	/* It may have no name yet. */
	stage_expect(c, stage_finish(b, 2 * NSEC_SEC) != -ETIMEDOUT, "P6: B is answered");
	stage_end(c);
}

/* Site 3 missed a write of file 1, then site 1 dies: before the file can be written, site 2 has to copy. */
static void one_replica(struct cluster *c, struct client **a, struct client **b)
{
	stage_begin(c, 2, a, 3, b);
	stage_expect(c, stage_write(*a, 1, 0, 32, true) == 0, "first write");
	stage_wait(c, 300 * NSEC_MSEC);
	stage_pass_by(c, 2, 3);
	stage_drop(c, MSG_TYPE_install, 0, cluster_core_id(3, 0)); /* nor from others who repair it */
	stage_expect(c, stage_write(*a, 1, 0, 32, true) == 0, "second write");
	stage_wait(c, 3 * NSEC_SEC);
	stage_expect(c, stage_read(*b, 1, 0, 32) == 0, "C reads");
	stage_crash(c, cluster_core_id(1, 0), true);
	stage_wait(c, NSEC_SEC);
	stage_stop_if_failed(c);
}

/* Two want to write it: whoever has the lease keeps it for long enough to copy. */
void scenario_p6_repair(struct cluster *c)
{
	struct client *a, *b;

	one_replica(c, &a, &b);
	stage_lift(c);
	stage_delay(c, MSG_TYPE_install, 0, cluster_core_id(3, 0), 250 * NSEC_MSEC);
	for (unsigned i = 0; i < 2; i++) {
		stage_begin_write(a, 1, 16 * i, 16, true);
		stage_begin_write(b, 1, 16 * i, 16, true);
		stage_expect(c, stage_finish(a, 4 * NSEC_SEC) == 0 && stage_finish(b, 4 * NSEC_SEC) == 0,
		             "P6: one of them writes, and the other");
	}
	stage_end(c);
}

/* It cannot be copied now. Writes of other files do not wait for that. */
void scenario_p6_others(struct cluster *c)
{
	struct client *a, *b;

	one_replica(c, &a, &b);
	b = stage_client(c, 2);
	stage_lift(c);
	stage_drop(c, MSG_TYPE_install, 0, cluster_core_id(3, 0));
	stage_begin_write(a, 1, 0, 1, true);
	stage_wait(c, NSEC_SEC);
	stage_expect(c, stage_open(b, 2) == 0, "open another");
	stage_begin_write(b, 2, 0, 8, true);
	stage_expect(c, stage_finish(b, 2 * NSEC_SEC) == 0, "P6: a write waits for another file's replicas");
	stage_expect(c, stage_finish(a, 0) == -ETIMEDOUT, "the other waits");
	stage_end(c);
}

static void cut_site(struct cluster *c, unsigned site)
{
	for (unsigned i = 0; i < c->nodes; i++)
		for (unsigned k = 0; k < c->nodes; k++)
			if (c->node[i].site == site && c->node[k].site != site)
				stage_cut(c, c->node[i].id, c->node[k].id, true);
}

/* A's site is cut off. B writes in site 2 without a pause, C reads in site 3, for long: both get on, though
 * each needs what the other has just got, and the third replica comes to lag meanwhile. */
void scenario_p6_shared(struct cluster *c)
{
	nsec_t since_b, since_d, longest = 0, end;
	unsigned writes = 0, reads = 0;
	struct client *a, *b, *d;

	stage_begin(c, 1, &a, 2, &b);
	d = stage_client(c, 3);
	stage_expect(c, stage_open(d, 1) == 0 && stage_write(a, 1, 0, 16, true) == 0, "A writes");
	cut_site(c, 1);
	stage_expect(c, stage_write(b, 1, 0, 1, true) == 0 && stage_read(d, 1, 0, 1) == 0, "B takes over");
	since_b = since_d = c->w.now;
	for (end = c->w.now + 10 * NSEC_SEC; c->w.now < end && !c->w.failed; stage_wait(c, NSEC_MSEC / 10)) {
		if (!b->busy) {
			longest = MAX(longest, c->w.now - since_b);
			since_b = c->w.now;
			stage_begin_write(b, 1, writes++ % 16, 1, true);
		}
		if (!d->busy) {
			longest = MAX(longest, c->w.now - since_d);
			since_d = c->w.now;
			stage_begin_read(d, 1, reads++ % 16, 1);
		}
	}
	longest = MAX(longest, c->w.now - MIN(since_b, since_d));
	stage_expect(c, longest < 2 * NSEC_SEC, "P6: both get on");
	stage_finish(b, NSEC_SEC);
	stage_finish(d, NSEC_SEC);
	stage_end(c);
}

/* The replica in A's own site answers, but late each time. A writes without a pause, C reads what A wrote every
 * 30 ms, so the lease goes to and fro: A waits neither for that replica nor for ever. */
void scenario_p6_late_home(struct cluster *c)
{
	nsec_t since, longest = 0, end, next_read;
	struct client *a, *b;
	struct node *home;
	unsigned writes = 0, reads = 0;

	stage_begin(c, 1, &a, 3, &b);
	home = stage_core(c, 1, 0);
	stage_expect(c, stage_write(a, 1, 0, 16, true) == 0 && stage_read(b, 1, 0, 1) == 0, "first write");
	c->net.pair[a->n->index][home->index].slow = 400 * NSEC_MSEC;
	c->net.pair[home->index][a->n->index].slow = 400 * NSEC_MSEC;
	since = next_read = c->w.now;
	for (end = c->w.now + 10 * NSEC_SEC; c->w.now < end && !c->w.failed; stage_wait(c, NSEC_MSEC)) {
		if (!a->busy) {
			longest = MAX(longest, c->w.now - since);
			since = c->w.now;
			stage_begin_write(a, 1, writes++ % 16, 1, true);
		}
		if (!b->busy && c->w.now >= next_read) {
			next_read = c->w.now + 30 * NSEC_MSEC;
			stage_begin_read(b, 1, reads++ % 16, 1);
		}
	}
	longest = MAX(longest, c->w.now - since);
	stage_expect(c, longest < 3 * NSEC_SEC, "P6: A gets on");
	stage_finish(a, 5 * NSEC_SEC);
	stage_finish(b, 5 * NSEC_SEC);
	c->net.pair[a->n->index][home->index].slow = 0;
	c->net.pair[home->index][a->n->index].slow = 0;
	stage_end(c);
}

/* The site of the catalog's leader is cut off, with a reader in it. Who reads the file elsewhere, for the first
 * time, needs the next leader, and waits for nothing that the one before granted: reading changes nothing. */
void scenario_p6_new_leader(struct cluster *c)
{
	struct node *leader = stage_start_led(c);
	struct client *a, *b, *d;
	nsec_t led = 0, end;
	unsigned site;

	site = leader->site;
	a = stage_client(c, site);
	d = stage_client(c, site % 3 + 1);
	b = stage_client(c, (site + 1) % 3 + 1);
	stage_expect(c, stage_open(a, 1) == 0 && stage_open(b, 1) == 0 && stage_open(d, 1) == 0, "open");
	stage_expect(c, stage_write(b, 1, 0, 16, true) == 0 && stage_read(a, 1, 0, 1) == 0, "B writes, A "
											    "reads");
	stage_wait(c, 2 * NSEC_SEC);
	cut_site(c, site);
	stage_begin_read(d, 1, 3, 1);
	end = c->w.now + 4 * NSEC_SEC;
	for (; c->w.now < end && d->busy && !c->w.failed; stage_wait(c, NSEC_MSEC)) {
		leader = stage_leader(c);
		if (!led && leader && leader->site != site)
			led = c->w.now;
	}
	stage_expect(c, led && c->w.now - led < 500 * NSEC_MSEC, "P6: reading goes on with the next leader");
	stage_finish(d, NSEC_SEC);
	stage_end(c);
}

void shape_default_timers(struct shape *s)
{
	shape_three_sites(s);
	s->session_timeout = 5 * NSEC_SEC;
	s->shared_timeout = 800 * NSEC_MSEC;
	s->wan_ms_max = 30;
}

/* Reads without a pause for so long; the longest that one took or was away. */
static nsec_t read_on(struct cluster *c, struct client *r[2], nsec_t for_)
{
	nsec_t since[2] = {c->w.now, c->w.now}, longest = 0, end = c->w.now + for_;

	for (; c->w.now < end && !c->w.failed; stage_wait(c, NSEC_MSEC))
		for (unsigned i = 0; i < 2; i++) {
			longest = MAX(longest, c->w.now - since[i]);
			if (r[i]->busy)
				continue;
			since[i] = c->w.now;
			stage_begin_read(r[i], 1, (unsigned)(c->w.now / NSEC_MSEC % 16), 1);
		}
	return longest;
}

/* The site of the catalog's leader is cut off while two others read a file without a pause, as guests of one
 * image do: their leases outlast the election, or come back right behind it. */
void scenario_p6_read_on(struct cluster *c)
{
	struct node *leader = stage_start_led(c);
	struct client *r[2];
	nsec_t longest;
	unsigned site;

	site = leader->site;
	r[0] = stage_client(c, site % 3 + 1);
	r[1] = stage_client(c, (site + 1) % 3 + 1);
	stage_expect(c, stage_open(r[0], 1) == 0 && stage_open(r[1], 1) == 0, "open");
	stage_expect(c, stage_write(r[0], 1, 0, 16, true) == 0, "there is something to read");
	(void)read_on(c, r, NSEC_SEC + (nsec_t)(c->shape.seed * 37 % 200) * NSEC_MSEC);
	cut_site(c, site);
	longest = read_on(c, r, 5 * NSEC_SEC);
	stage_expect(c, longest < 900 * NSEC_MSEC, "P6: reading goes on");
	stage_finish(r[0], NSEC_SEC);
	stage_finish(r[1], NSEC_SEC);
	stage_end(c);
}

/* A page of A is locked by a read that no replica answers while B wants the file: A's kernel cannot drop it.
 * Then A's shared lease runs out, for it hears no hint server. Once it does again and replicas answer, A reads
 * on. */
void scenario_p6_locked(struct cluster *c)
{
	struct client *a, *b;

	stage_begin(c, 1, &a, 2, &b);
	stage_expect(c, stage_write(b, 1, 0, 32, true) == 0, "B writes");
	stage_expect(c, stage_read(a, 1, 0, 1) == 0, "A reads");
	stage_drop(c, MSG_TYPE_read_reply, 0, a->n->id);
	stage_begin_read(a, 1, 16, 1);
	stage_wait(c, 20 * NSEC_MSEC);
	stage_begin_write(b, 1, 0, 1, true);
	stage_wait(c, 60 * NSEC_MSEC);
	stage_cut_hints(c, a->n->id, true);
	stage_expect(c, stage_finish(b, 2 * NSEC_SEC) == 0, "B writes when A's lease has run out");
	stage_cut_hints(c, a->n->id, false);
	stage_lift(c);
	stage_expect(c, stage_finish(a, 3 * NSEC_SEC) == 0, "P6: A reads on");
	stage_end(c);
}

#define MANY 300 /* more than a session has slots */

void shape_slots(struct shape *s)
{
	shape_creates(s);
	s->requests_max = 0;
}

/* C dies, and had the directory for itself in which very many on A want to change something. They wait until
 * its session has ended. B, who wants a file that A holds, does not. */
void scenario_p6_slots(struct cluster *c)
{
	struct client *a, *b, *d, *many[MANY];

	stage_begin(c, 2, &a, 3, &b);
	d = stage_client(c, 1);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "A writes");
	stage_expect(c, stage_make(d) == 0, "C makes a file");
	stage_wait(c, NSEC_SEC);
	stage_crash(c, d->n->id, false);
	for (unsigned i = 0; i < MANY; i++) {
		many[i] = stage_client(c, 2);
		stage_begin_unlink_file(many[i], FILES_MAX + i % 150); /* no such names */
	}
	stage_begin_write(b, 1, 0, 1, true);
	stage_expect(c, stage_finish(b, NSEC_SEC) == 0, "P6: A gives the file back");
	stage_expect(c, many[0]->busy, "they wait");
	for (unsigned i = 0; i < MANY; i++)
		stage_expect(c, stage_finish(many[i], 10 * NSEC_SEC) == -ENOENT, "there is no such file");
	stage_restart(c, d->n->id);
	stage_end(c);
}

/* B3, the other way round: the holder can flush, but its link is slow and much is on its way. What it writes
 * comes later and later, as from a queue; for as long as some of it comes it keeps its session and its file. */
void scenario_b3_slow(struct cluster *c)
{
	struct client *a, *b;

	stage_begin(c, 1, &a, 2, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "first write");
	for (unsigned site = 2; site <= 3; site++)
		stage_slow(c, MSG_TYPE_write, a->n->id, cluster_core_id(site, 0), 400 * NSEC_MSEC);
	for (unsigned k = 0; k < 40; k++)
		stage_expect(c, stage_write(a, 1, k, 1, false) == 0, "write");
	stage_begin_read(b, 1, 0, 40);
	if (stage_finish(b, 30 * NSEC_SEC) != 0)
		world_fail(&c->w, "B3: a reader waits for ever for a holder whose link is slow");
	if (stage_sync(a, 1) != 0)
		world_fail(&c->w, "B3: a holder whose link is slow lost its file to a reader");
	stage_end(c);
}

/* Who only asks for its size waits no longer for a holder that cannot flush than who reads. */
void scenario_b3_stat(struct cluster *c)
{
	struct client *a, *b;

	stage_begin(c, 1, &a, 2, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "first write");
	for (unsigned site = 2; site <= 3; site++)
		stage_cut(c, a->n->id, cluster_core_id(site, 0), true);
	stage_expect(c, stage_write(a, 1, 1, 1, false) == 0, "second write");
	if (stage_stat(b, 1, false) != 0)
		world_fail(&c->w, "B3: stat waits for ever for a holder that cannot flush");
	stage_end(c);
}

/* The holder cannot flush, and the reader that it was recalled for dies. Its heartbeats are not answered any
 * more, and no request is left that would end its session. All its other files would wait with this one. */
void scenario_b3_unwanted(struct cluster *c)
{
	struct client *a, *b;

	stage_begin(c, 1, &a, 2, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "first write");
	for (unsigned site = 2; site <= 3; site++)
		stage_cut(c, a->n->id, cluster_core_id(site, 0), true);
	stage_expect(c, stage_write(a, 1, 1, 1, false) == 0, "second write");
	stage_begin_read(b, 1, 0, 1);
	stage_wait(c, 500 * NSEC_MSEC);
	stage_crash(c, cluster_access_id(2), false);
	c->shape.clients = c->shape.lists = 0; /* none come with the new process */
	stage_restart(c, cluster_access_id(2));
	stage_wait(c, 3 * c->shape.session_timeout);
	if (!session_valid(a->n->session))
		world_fail(&c->w, "B3: a holder stays fenced for a recall that nobody waits for");
	for (unsigned site = 2; site <= 3; site++)
		stage_cut(c, a->n->id, cluster_core_id(site, 0), false);
	stage_expect(c, stage_write(a, 1, 2, 1, true) == 0, "it has kept the file");
	stage_end(c);
}
