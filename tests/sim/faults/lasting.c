#include "tests/sim/faults/lasting.h"

#include "tests/sim/world/sim_disk.h"

#define WATCH_EVERY (250 * NSEC_MSEC)

enum kind { CRASH, PAUSE, CUT_SITE, CUT_LINK, DATA_PORT, HANG_CORE, HANG_VOTE, NEW_DISK, KINDS };

void lasting_hang_disk(struct node *n)
{
	const struct sim_disk_faults hangs = {.tear_bytes = 512, .slow_sync_permille = 1000,
	                                      .slow_sync_ns = LASTING_FOR};

	world_trace(&n->c->w, "the disk of %u hangs", n->id);
	check_health_fault(n->c, n);
	sim_disk_set_faults(n->disk, &hangs);
}

static void cut_link(struct node *a, struct node *b)
{
	world_trace(&a->c->w, "the link between %u and %u is cut", a->id, b->id);
	check_health_fault(a->c, a);
	check_health_fault(a->c, b);
	simnet_cut(&a->c->net, a->index, b->index, true);
	simnet_cut(&a->c->net, b->index, a->index, true);
}

void lasting_block_data_port(struct node *access)
{
	struct cluster *c = access->c;

	for (unsigned i = 0; i < c->nodes; i++)
		if (c->node[i].kind == SERVER_CORE && c->node[i].site != access->site)
			cut_link(access, &c->node[i]);
}

void lasting_replace_disk(struct node *core)
{
	world_trace(&core->c->w, "disk of %u is replaced by an empty one", core->id);
	check_health_fault(core->c, core);
	node_crash(core, false);
	node_wipe(core);
	node_start(core);
}

void lasting_watch(struct cluster *c, nsec_t length, nsec_t every)
{
	for (const nsec_t end = c->w.now + length; c->w.now < end && !c->w.failed;) {
		check_health(c);
		world_run(&c->w, c->w.now + every);
	}
}

static uint64_t draw(struct cluster *c, uint64_t below)
{
	return random_below(&c->w.stream[STREAM_FAULT], below);
}

static struct node *draw_node(struct cluster *c, enum server_kind kind)
{
	struct node *n;

	do
		n = &c->node[draw(c, c->nodes)];
	while (n->kind != kind);
	return n;
}

static void cut_site(struct cluster *c, uint16_t site)
{
	world_trace(&c->w, "site %u is cut off", site);
	for (unsigned i = 0; i < c->nodes; i++)
		if (c->node[i].site == site)
			check_health_fault(c, &c->node[i]);
	simnet_cut_site(&c->net, site, true);
}

static void begin(struct cluster *c, enum kind kind)
{
	struct node *any = &c->node[draw(c, c->nodes)], *core = draw_node(c, SERVER_CORE);
	struct node *access = draw_node(c, SERVER_ACCESS);

	switch (kind) {
	case CRASH:
		check_health_fault(c, any);
		return node_crash(any, true);
	case PAUSE:
		check_health_fault(c, any);
		if (any->alive)
			node_pause(any, c->w.now + LASTING_FOR);
		return;
	case CUT_SITE:
		return cut_site(c, any->site);
	case CUT_LINK:
		return cut_link(access, core);
	case DATA_PORT:
		return lasting_block_data_port(access);
	case HANG_CORE:
		return lasting_hang_disk(core);
	case HANG_VOTE:
		return lasting_hang_disk(draw_node(c, SERVER_HINT));
	case NEW_DISK:
		if (core->serving && core->paused_until <= c->w.now)
			lasting_replace_disk(core);
		return;
	case KINDS:
		return;
	}
}

void lasting_faults(struct cluster *c)
{
	const enum kind first = (enum kind)draw(c, KINDS), second = (enum kind)draw(c, 2 * KINDS);

	lasting_watch(c, 8 * NSEC_SEC, WATCH_EVERY);
	begin(c, first);
	lasting_watch(c, (nsec_t)draw(c, 3 * NSEC_SEC), 10 * NSEC_MSEC);
	if (second < KINDS && (second != NEW_DISK || first != NEW_DISK)) /* P1: one disk may be lost */
		begin(c, second);
	lasting_watch(c, LASTING_FOR - 5 * NSEC_SEC, WATCH_EVERY);
}
