/* Shared leases on what a mount has not used for a while: they end without a word to the kernel. */

#include "tests/sim/scenarios/scenarios.h"

#include <stdio.h>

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
	struct client *a = stage_start_at(c, 1), *b = stage_client(c, 2);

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

/* --- more shared leases than the leader keeps --- */

#define HOLDS 128u
#define LINKS 300u
#define LOOKS_PAUSE (50 * NSEC_MSEC) /* so that the oldest leases are of what the kernel believes no more */

void shape_few_holds(struct shape *s)
{
	shape_three_sites(s);
	s->holds_max = HOLDS;
	s->rests = false;
}

/* Makes or looks up links [from, end), which are outside the checked directory. */
static bool walk(struct client *cl, enum vol_op op, unsigned from, unsigned end)
{
	static char name[12];

	for (unsigned i = from; i < end; i++) {
		snprintf(name, sizeof(name), "l%u", i);
		if (stage_call(cl, op, FILE_ROOT, name) != 0)
			return false;
		if (op == VOL_LOOKUP)
			stage_wait(cl->c, LOOKS_PAUSE);
	}
	return true;
}

/* A keeps looking at new inodes and needs no recall for that. It gives up a file that it has read, and reads it
 * again while the leader has not heard of that yet. B's write must reach it both times, and C, which
 * gave up nothing. */
void scenario_p3_spared(struct cluster *c)
{
	const struct stage_rule *recalls, *late;
	struct client *a, *b, *third;

	a = stage_start_at(c, 1);
	b = stage_client(c, 2);
	third = stage_client(c, 3);
	stage_expect(c, walk(b, VOL_CREATE, 0, LINKS) && writes(b, 1), "B makes all");
	stage_expect(c, reads(a) && reads(third), "A and C read");
	stage_wait(c, UNUSED_FOR);
	recalls = stage_delay(c, MSG_TYPE_recall, 0, a->n->id, 1);
	stage_expect(c, walk(a, VOL_LOOKUP, 0, LINKS) && recalls->hits == 0, "A looks at all without a recall");
	stage_expect(c, writes(b, 2) && reads(third) && reads(a), "B writes, both read");
	stage_wait(c, UNUSED_FOR);
	stage_expect(c, walk(a, VOL_LOOKUP, 0, HOLDS / 2), "A looks at some again");
	late = stage_delay(c, MSG_TYPE_spare_answer, a->n->id, 0, UNUSED_FOR);
	stage_expect(c, walk(a, VOL_LOOKUP, HOLDS / 2, HOLDS * 5 / 8 + 2) && late->hits > 0,
	             "until it gives up the file");
	stage_expect(c, reads(a), "A reads it again");
	stage_wait(c, 2 * UNUSED_FOR);
	stage_lift(c);
	stage_expect(c, writes(b, 3) && reads(a), "B writes again, A reads");
	stage_end(c);
}
