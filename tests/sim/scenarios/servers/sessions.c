/* Links that flap end one session after the other before their server has reclaimed anything. */
#include "hint-server/catalog/catalog.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/operators/fence_agent.h"
#include "tests/sim/scenarios/scenarios.h"

static session_id_t session_of(struct cluster *c, server_id_t server)
{
	struct node *leader = stage_leader(c);

	return leader ? catalog_session_of(hint_catalog(leader->hint), server) : 0;
}

/* Cut off, the server loses its session as soon as anybody needs it ended: here, to delete a file. */
static void lose_session(struct cluster *c, server_id_t access, struct client *other)
{
	stage_cut_hints(c, access, true);
	stage_wait(c, 6 * NSEC_SEC);
	stage_expect(c, stage_create(other, 0) == 0 && stage_unlink(other, 0) == 0, "C deletes a file");
	stage_wait(c, 5 * NSEC_SEC);
	stage_expect(c, session_of(c, access) == 0, "A's session has ended");
}

/* An entry of the catalog's log takes almost as long as from one heartbeat to the next; sessions are short. */
void shape_far_log(struct shape *s)
{
	shape_three_sites(s);
	s->cores_per_site = 2;
	s->session_timeout = 2 * NSEC_SEC;
	s->requests_max = 0;
	s->follow = 0;
}

static nsec_t session_left(struct node *n)
{
	return session_valid_until(n->session) - n->env.now(&n->env);
}

/* Core servers are written to all the time, so that each of their heartbeats shows more than the one before,
 * which the log must have before it is answered. At worst that takes two rounds, 200 ms and an entry, and the
 * way through another hint server: with the 200 ms to the next heartbeat, 960 ms of the 1.8 s for which a
 * session is valid. A heartbeat that waits for its successors is answered only after a second, when the leader
 * gives up on the log, and leaves under 500 ms. */
void scenario_p5_far_log(struct cluster *c)
{
	struct client *a;

	stage_start(c);
	stage_distances(c, 56 * NSEC_MSEC);
	a = stage_client(c, 1);
	stage_expect(c, stage_open(a, 1) == 0, "open");
	for (unsigned i = 0; i < 1000 && !c->w.failed; i++) {
		stage_expect(c, stage_write(a, 1, i % 48, 1, false) == 0, "write");
		stage_wait(c, 5 * NSEC_MSEC);
		for (unsigned n = 0; n < c->nodes; n++)
			if (c->node[n].kind == SERVER_CORE && session_left(&c->node[n]) < 700 * NSEC_MSEC)
				world_fail(&c->w, "P5: core server %u is answered late though nothing fails",
				           c->node[n].id);
	}
	stage_end(c);
}

/* A has buffered writes in a file that nobody else uses. Its link comes back for a moment, in which it gets a
 * new session, and no more; then for good. Its program has only waited. */
void scenario_absent_twice(struct cluster *c)
{
	server_id_t access = cluster_access_id(1);
	struct client *a, *b;

	stage_begin(c, 1, &a, 3, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0 && stage_write(a, 1, 1, 1, false) == 0, "A writes");
	lose_session(c, access, b);
	for (unsigned flap = 0; flap < 3; flap++) {
		stage_cut_hints(c, access, false);
		for (unsigned i = 0; i < 20000 && session_of(c, access) == 0; i++)
			stage_wait(c, NSEC_MSEC / 10);
		stage_expect(c, session_of(c, access) != 0, "A has another");
		lose_session(c, access, b);
	}
	stage_cut_hints(c, access, false);
	stage_wait(c, 2 * NSEC_SEC);
	stage_expect(c, stage_sync(a, 1) == 0, "A has only waited");
	stage_end(c);
}

/* A process with the configuration of `real` and a directory of its own asks for a session, for as long. */
static void copy_asks(struct cluster *c, const struct node *real, uint64_t identity, nsec_t time)
{
	struct msg m = {.type = MSG_TYPE_op_session, .src = real->id, .via = real->id, .dst = SERVER_LEADER};

	m.op_session = (struct msg_op_session){
		.slot = 0xffff, .server = real->id, .kind = (uint8_t)real->kind, .boot = identity + 1,
		.disk = identity, .opened = 1, .start = real->kind == SERVER_CORE ? 1 : 1000,
		.total = (uint64_t)1 << 30, .addr = {(const uint8_t *)real->addr, (uint32_t)strlen(real->addr)},
	};
	for (nsec_t end = c->w.now + time; c->w.now < end && !c->w.failed; stage_wait(c, 300 * NSEC_MSEC)) {
		struct node *leader = stage_leader(c);

		m.id++;
		if (!leader)
			continue;
		m.level = leader->env.levels.cluster;
		hint_recv(leader->hint, &m);
		node_after(leader);
	}
}

/* A copied configuration: the server that runs goes on, and has its id also after it was away. */
void scenario_a8_copy(struct cluster *c)
{
	struct node *access = stage_access(c, 1);
	struct node *core = stage_core(c, 2, 0);
	session_id_t before[2];
	struct client *a = stage_start_written(c, 1);

	before[0] = session_of(c, access->id);
	before[1] = session_of(c, core->id);
	copy_asks(c, access, 0xc0b1, 4 * NSEC_SEC);
	copy_asks(c, core, 0xc0b2, 4 * NSEC_SEC);
	stage_expect(c, session_of(c, access->id) == before[0] && session_of(c, core->id) == before[1],
	             "A8: a copied configuration takes the place of a server that runs");
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "A goes on writing");
	stage_crash(c, access->id, true);
	stage_crash(c, core->id, true);
	stage_wait(c, 12 * NSEC_SEC);
	copy_asks(c, access, 0xc0b1, NSEC_SEC);
	copy_asks(c, core, 0xc0b2, NSEC_SEC);
	stage_restart(c, access->id);
	stage_restart(c, core->id);
	stage_wait(c, NSEC_SEC);
	stage_expect(c, session_valid(access->session) && session_valid(core->session),
	             "A8: ... or of one that was away");
	stage_end(c);
}

/* A reader is granted a lease, is cut off for a moment, and hears of the grant only after its leases have run
 * out and somebody else has written. The replica next to it has missed that. */
void scenario_a10_late_grant(struct cluster *c)
{
	struct stage_rule *late, *again;
	struct client *a, *b;

	stage_begin(c, 1, &a, 3, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "first write");
	late = stage_delay(c, MSG_TYPE_r_lease, 0, cluster_access_id(3), 2 * NSEC_SEC);
	stage_begin_read(b, 1, 0, 1);
	while (!late->hits && !c->w.failed)
		stage_wait(c, NSEC_MSEC);
	late->times = 0;
	again = stage_drop(c, MSG_TYPE_r_lease, 0, cluster_access_id(3));
	stage_cut_hints(c, cluster_access_id(3), true);
	stage_pass_by(c, 1, 3);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "second write");
	stage_cut_hints(c, cluster_access_id(3), false);
	stage_finish(b, 2 * NSEC_SEC);
	again->times = 0;
	stage_finish(b, 8 * NSEC_SEC);
	stage_end(c);
}

/* A session lapses, and the leader is paused and cut off. Its successor revives the session. Then the old
 * leader wakes up, and finds the questions of a fence agent. */
void scenario_h1(struct cluster *c)
{
	struct node *old = stage_start_led(c);
	struct node *access = stage_access(c, old->site % 3 + 1);

	fence_agent_start(c, &(struct run_options){.seed = c->shape.seed, .fenced = true});
	stage_cut_hints(c, access->id, true);
	stage_wait(c, c->shape.session_timeout + NSEC_SEC);
	stage_expect(c, check_fence_over(c, access), "the session has lapsed");
	old = stage_need_leader(c);
	stage_cut_hints(c, access->id, false);
	stage_cut(c, access->id, old->id, true);
	stage_cut_hints(c, old->id, true);
	node_pause(old, c->w.now + 10 * NSEC_SEC);
	stage_wait(c, 8 * NSEC_SEC);
	stage_expect(c, !check_fence_over(c, access), "the new leader has revived it");
	stage_wait(c, 4 * NSEC_SEC);
	stage_end(c);
}
