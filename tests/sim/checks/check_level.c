#include "tests/sim/checks/check_level.h"

#include "tests/sim/world/cluster.h"

/* For so long the leader may go by what a hint server's previous process has said. */
#define LATE_MAX (5 * NSEC_SEC)

static bool stands_in_the_way(const struct cluster *c, const struct node *n, unsigned level)
{
	if (n->kind == SERVER_HINT)
		return !n->spare && n->env.levels.known < level &&
		       (!c->level.went_back || c->w.now > c->level.went_back + LATE_MAX);
	return n->alive && n->env.levels.known < level && n->session && session_valid(n->session);
}

void check_level_ordered(struct cluster *c, unsigned level)
{
	c->level.ordered = MAX(c->level.ordered, level);
	for (unsigned i = 0; i < c->nodes; i++) {
		if (!stands_in_the_way(c, &c->node[i], level))
			continue;
		c->level.ignored = c->node[i].id;
		return;
	}
	c->level.rightly = MAX(c->level.rightly, level);
}

void check_level_sent(struct cluster *c, const struct node *from, const struct msg *m)
{
	if (m->level <= shape_first_level(&c->shape) || m->level <= c->level.rightly)
		return;
	if (m->level <= c->level.ordered)
		world_fail(&c->w, "upgrade: the level has risen although server %u runs an earlier release",
		           c->level.ignored);
	else
		world_fail(&c->w, "upgrade: server %u sends %s at level %u, which nobody has ordered", from->id,
		           msg_type_name(m->type), m->level);
}
