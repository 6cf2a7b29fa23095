/* The guest at work under random faults, while its home is lost now and then, and an operator takes over. */
#include "access-server/volume/inspect_local.h"
#include "tests/sim/clients/images.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/operators/mover.h"
#include "tests/sim/operators/shapes.h"
#include "tests/sim/scenarios/local/story.h"

#define FAULTS_FOR (12 * NSEC_SEC)

/* These runs have few other faults, and lose the home mostly while it alone has commits. */
static bool is_aimed(const struct shape *s)
{
	return s->seed % 5 == 1 || s->seed % 5 == 3;
}

static unsigned draw(const struct story *s, unsigned below)
{
	return (unsigned)random_below(&s->c->w.stream[STREAM_OPERATOR], below);
}

static nsec_t in(const struct story *s, nsec_t most)
{
	return s->c->w.now + world_between(&s->c->w, STREAM_OPERATOR, 0, most);
}

static void boot(struct story *s)
{
	const unsigned site = 1 + draw(s, s->c->shape.small && draw(s, 8) ? 2 : s->c->shape.sites);

	if (!stage_access(s->c, site)->alive || site == s->home || vm_counts().boots > VM_BOOTS_MAX - 10 ||
	    !clients_have_room(s->c))
		return;
	vm_boot(site);
	s->called_at = s->c->w.now;
	s->patience = NSEC_SEC + draw(s, s->aimed ? 2000 : 6000) * NSEC_MSEC;
}

void story_watch_guest(struct story *s)
{
	if (vm_counts().calls != s->calls)
		s->called_at = s->c->w.now;
	s->calls = vm_counts().calls;
	if ((vm_state() == VM_DOWN && draw(s, 15) == 0) || s->c->w.now > s->called_at + s->patience ||
	    draw(s, 1500) == 0)
		boot(s);
}

static void cut_off(struct story *s, bool cut)
{
	world_trace(&s->c->w, "the home, site %u, is %s", s->home, cut ? "cut off" : "back");
	if (s->c->shape.small && s->home < 3 && s->c->shape.seed % 3 == 0)
		shapes_cut_link(s->c, 1, 2, cut);
	else
		simnet_cut_site(&s->c->net, (uint16_t)s->home, cut);
}

/* All of it dies, or its core servers only, which the access server may follow by a restart. */
static void kill_home(struct story *s)
{
	struct node *host = stage_access(s->c, s->home);
	const unsigned how = draw(s, 4);

	s->dies_at = NSEC_NEVER;
	for (struct node *n = s->c->node; n < s->c->node + s->c->nodes; n++)
		if (n->site == s->home && n->alive && (how > 1 || n->kind == SERVER_CORE))
			node_crash(n, true);
	if (how == 0 && host->alive && host->paused_until <= s->c->w.now && !host->helds)
		keeper_kill(host);
	if (draw(s, 2))
		cut_off(s, false);
}

static bool is_due(const struct story *s)
{
	uint64_t group;

	if (s->home || vm_state() != VM_RUNS)
		return false;
	if (s->aimed)
		return vol_behind(stage_access(s->c, vm_site())->volume, &group) > 0 && draw(s, 8) == 0;
	return s->c->w.now < s->called_at + 2 * STORY_TURN && draw(s, 100) == 0;
}

static void watch_home(struct story *s)
{
	const nsec_t now = s->c->w.now;

	if (is_due(s)) {
		s->home = vm_site();
		s->dies_at = draw(s, 4) ? in(s, draw(s, 2) ? 3 * STORY_TURN : 2 * s->lag) : NSEC_NEVER;
		s->back_at = in(s, 6 * NSEC_SEC) + NSEC_SEC;
		if (s->aimed)
			s->back_at = in(s, NSEC_SEC) + 3 * NSEC_SEC;
		if (draw(s, 4) || s->aimed)
			cut_off(s, true);
	}
	if (s->home && now >= s->dies_at)
		kill_home(s);
	if (s->home && now >= s->back_at) {
		cut_off(s, false);
		power(s->c, s->home, true);
		s->home = 0;
	}
}

static void operate(struct story *s)
{
	static const uint32_t hot[] = {0, 1, 2, 31, 33, 62};

	if (s->takes_over && draw(s, 20) == 0)
		(void)takeover_order(s->c, vm_group());
	if (draw(s, 80) == 0)
		(void)takeover_set(s->c, VM_PATH, draw(s, 8) ? s->lag : 0, s->takeover_s);
	if (s->c->shape.seed % 4 && draw(s, s->c->shape.seed % 4 == 1 ? 5 : 40) == 0)
		(void)vm_peek(1 + draw(s, s->c->shape.sites), draw(s, VM_FILES), hot[draw(s, ARRAY_LEN(hot))],
		              draw(s, 4));
}

void story_begin(struct story *s, struct cluster *c, bool aimed)
{
	*s = (struct story){.c = c, .aimed = aimed, .patience = 3 * NSEC_SEC};
	s->lag = draw(s, 2) ? NSEC_SEC : (1 + draw(s, 300)) * NSEC_MSEC;
	s->takeover_s = draw(s, 4) == 0;
	s->takes_over = draw(s, 5) > 0 || aimed;
}

void story_turn(struct story *s)
{
	story_watch_guest(s);
	watch_home(s);
	operate(s);
}

void shape_local_any(struct shape *s)
{
	s->sites = MIN(s->sites, 4u);
	s->hints = 3;
	s->clients = s->full_sites = 0;
	s->names = s->appends = s->locks = s->old_programs = s->added = false;
	s->restarts = s->seed % 3 == 1;
	s->lone_writers &= s->seed % 8 == 3;
	s->moves &= s->seed % 5 == 0;
	if (!is_aimed(s))
		return;
	s->lone_writers = false;
	s->session_timeout = 2 * s->shared_timeout;
	s->sites = 3;
}

void shape_local_rooms(struct shape *s)
{
	shape_local_any(s);
	s->small = true;
	s->go_on = s->seed % 5 > 0;
	s->sites = SMALL_SITES;
	s->cores_per_site = 2;
	s->cores[0] = 1 + s->seed % 2;
	s->cores[1] = 1 + (s->seed % 7 < 2);
	s->machines[0] = s->machines[1] = s->machines[2] = 2;
	s->moves = false;
}

/* No takeover may change a snapshot of the guest's files. */
static void start_images(struct cluster *c)
{
	images_of(c)->other = vm_ino;
	images_of(c)->others = VM_FILES;
	for (unsigned site = 1; site <= c->shape.sites; site++)
		clients_start(c, stage_access(c, site));
}

void scenario_local(struct cluster *c)
{
	const bool survives = !c->shape.small || shapes_survive_disk(&c->shape);
	struct story s = {.c = c};
	unsigned classes = faults_draw(c, survives ? FAULT_ALL : FAULT_ALL & ~FAULTS_OF_LIARS);
	static struct faults f; /* its events outlive a schedule that is stopped */

	classes &= draw(&s, 2) ? FAULT_ALL : faults_draw(c, FAULT_ALL);
	story_begin(&s, c, is_aimed(&c->shape));
	classes &= is_aimed(&c->shape) ? FAULT_PACKETS | FAULT_CUT | FAULT_WIPE | FAULT_ROT : FAULT_ALL;
	stage_start(c);
	home_install(c, s.lag, s.takeover_s);
	vm_work((4 + draw(&s, 30)) * NSEC_MSEC);
	s.called_at = c->w.now;
	if (c->shape.snapshots)
		start_images(c);
	faults_start(&f, c, classes);
	mover_start(c);
	for (const nsec_t until = c->w.now + FAULTS_FOR; c->w.now < until && !c->w.failed;
	     stage_wait(c, STORY_TURN))
		story_turn(&s);
	faults_heal(&f);
	home_end(c, classes & FAULTS_OF_LIARS);
}
