#include "tests/sim/operators/fence_agent.h"

#include "common/admin/verbs/fenced.h"
#include "common/base/mem.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/mixed/mixed.h"
#include "tests/sim/scenarios/stage.h"

/* Questions cause messages, so they begin above the kept seeds. */
#define FIRST_SEED 800000000
#define FIRST_MIXED_SEED 1000500000
#define QUESTIONS_MAX 1024 /* older ones are not judged */
#define PAUSE_MAX (400 * NSEC_MSEC)

/* What is true of an access server at one instant. */
struct truth {
	bool has_session;
	bool locks_known, has_locks;
};

static struct fence_agent {
	struct cluster *c;
	struct random random;
	uint64_t last_id;
	struct question {
		uint64_t id;
		const struct node *access;
		struct truth then;
	} questions[QUESTIONS_MAX];
} agent;

static struct truth truth_of(struct cluster *c, const struct node *access)
{
	const struct node *leader = stage_leader(c);
	struct truth t = {.has_session = access->alive && !check_fence_over(c, access)};
	uint64_t ino;

	if (leader && stage_hint_status(leader).ready) {
		struct catalog *catalog = hint_catalog(leader->hint);

		t.locks_known = true;
		t.has_locks = catalog_locked_next(catalog, catalog_session_of(catalog, access->id), 0, &ino);
	}
	return t;
}

static bool contradicts(struct truth t, enum fence_state state)
{
	if (state == FENCE_LAPSED)
		return t.has_session;
	return t.locks_known && t.has_locks != (state == FENCE_HOLDS_LOCKS);
}

void fence_agent_recv(const struct node *from, const struct msg *m)
{
	const struct question *q = &agent.questions[m->id % QUESTIONS_MAX];
	const struct span json = m->admin_reply.json;
	struct cluster *c = from->c;
	struct fenced_reply reply;
	enum fence_state state;
	LOCAL_ARENA(arena);

	if (m->type != MSG_TYPE_admin_reply || m->admin_reply.status != STATUS_OK || !q->id || q->id != m->id)
		return;
	CHECK(FROM_JSON_TEXT(fenced_reply, &arena, json.p, json.len, &reply) && reply.servers.n == 1);
	state = reply.servers.at[0]->state;
	CHECK(reply.fenced == (state != FENCE_HOLDS_LOCKS));
	world_trace(&c->w, "%u answers the fence agent: %u %s", from->id, q->access->id,
	            fence_state_name(state));
	if (contradicts(q->then, state) && contradicts(truth_of(c, q->access), state))
		world_fail(&c->w, "H1: hint server %u wrongly answers \"%s\" about access server %u", from->id,
		           fence_state_name(state), q->access->id);
}

static void ask_about(struct node *hint, const struct node *access)
{
	struct msg m = {.type = MSG_TYPE_admin, .dst = hint->id, .id = ++agent.last_id};
	struct fenced_request request = {0};
	const char *json;
	LOCAL_ARENA(arena);

	numbers_append(&arena, &request.servers, access->id);
	json = TO_JSON_TEXT(fenced_request, &arena, &request, JSON_COMPACT);
	m.src = m.via = FENCE_AGENT_ID;
	m.admin.verb = (struct span){(const uint8_t *)verb_fenced.name, (uint32_t)strlen(verb_fenced.name)};
	m.admin.json = (struct span){(const uint8_t *)json, (uint32_t)strlen(json)};
	agent.questions[m.id % QUESTIONS_MAX] = (struct question){m.id, access, truth_of(hint->c, access)};
	node_recv(hint, &m);
}

static void questions_arrive(struct node *hint, struct node_event *ev UNUSED)
{
	const struct cluster *c = hint->c;

	for (const struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->kind == SERVER_ACCESS && !n->later)
			ask_about(hint, n);
}

/* It ends with the faults, since its questions could hide a missing timer of the leader. */
static void ask_leaders(struct event *e)
{
	struct cluster *c = agent.c;

	for (struct node *n = c->node; n < c->node + c->nodes && !c->quiet; n++) {
		struct node_event *ev;

		if (n->kind != SERVER_HINT || !n->alive || !stage_leads(n))
			continue;
		ev = mem_new(sizeof(*ev));
		ev->run = questions_arrive;
		node_event_at(n, c->w.now, ev);
	}
	world_at(&c->w, c->w.now + 1 + (nsec_t)random_below(&agent.random, PAUSE_MAX), e);
}

static void drop(struct event *e)
{
	mem_free(e);
}

void fence_agent_start(struct cluster *c, const struct run_options *o)
{
	const bool drawn = o->seed >= (o->seed < MIXED_FIRST_SEED ? FIRST_SEED : FIRST_MIXED_SEED);
	struct event *e;

	agent = (struct fence_agent){.c = c};
	if (o->hostile || !(o->fenced || (drawn && !o->scenario)))
		return;
	random_seed(&agent.random, o->seed ^ 0xfe9ced);
	e = mem_new(sizeof(*e));
	*e = (struct event){.fire = ask_leaders, .drop = drop};
	world_at(&c->w, c->w.now, e);
}
