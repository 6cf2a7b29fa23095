/* Shared leases on what a mount has not used for a while: they end without a word to the kernel. */

#include "tests/sim/scenarios.h"

#define UNUSED_FOR (2 * NSEC_SEC)

/* The checkers judge size and data. */
static bool reads(struct client *cl)
{
	return stage_stat(cl, 1, false) == 0 && stage_open(cl, 1) == 0 && stage_read(cl, 1, 0, 1) == 0 &&
	       stage_close(cl, 1) == 0;
}

static bool writes(struct client *cl, uint32_t units)
{
	return stage_open(cl, 1) == 0 && stage_write(cl, 1, 0, units, true) == 0 && stage_close(cl, 1) == 0;
}

/* A has read a file and looked for a name. Its shared leases run out, and B changes both without a recall. */
void scenario_p3_unused(struct cluster *c)
{
	struct client *a, *b;

	if (!stage_start(c))
		return;
	a = stage_client(c, 1);
	b = stage_client(c, 2);
	stage_expect(c, writes(b, 1) && reads(a) && stage_lookup(a, 1) == -ENOENT, "B writes, A looks");
	stage_wait(c, UNUSED_FOR);
	stage_cut_hints(c, a->n->id, true);
	stage_wait(c, c->shape.shared_timeout + 200 * NSEC_MSEC);
	stage_expect(c, writes(b, 2) && stage_create(b, 1) == 0, "B changes both");
	stage_cut_hints(c, a->n->id, false);
	stage_wait(c, UNUSED_FOR);
	stage_expect(c, reads(a), "A reads again");
	stage_expect(c, stage_lookup(a, 1) == 0, "P3: A finds the name");
	stage_end(c);
}
