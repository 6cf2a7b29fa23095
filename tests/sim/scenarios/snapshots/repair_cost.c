/* A repair reads what has changed (trap B13), also if it has to replay snapshots. */
#include "tests/sim/scenarios/snapshots/shots.h"

#define SNAPSHOTS 4
#define BLOCKS (ALL_PAGES / BLOCK_PAGES)

static uint64_t pages_read;

static enum simnet_verdict count(void *ctx UNUSED, struct node *from UNUSED, struct node *to UNUSED,
                                 const struct msg *m, nsec_t *delay UNUSED)
{
	if (m->type == MSG_TYPE_read_reply && m->read_reply.block < BLOCK_LOG)
		pages_read += m->payload.len / PAGE_BYTES;
	return SIMNET_PASS;
}

/* Two pages of each block, far apart. Returns how many in all. */
static unsigned scatter(struct client *cl, unsigned hour)
{
	for (uint32_t block = 0; block < BLOCKS; block++) {
		shots_write(cl, 1, block * BLOCK_PAGES + hour, 1);
		shots_write(cl, 1, (block + 1) * BLOCK_PAGES - 1 - hour, 1);
	}
	return 2 * BLOCKS;
}

static void expect_cost(struct cluster *c, unsigned needed, const char *what)
{
	stage_wait(c, 5 * NSEC_SEC);
	shots_await_repair(c, 1);
	if (pages_read < needed || pages_read > needed + needed / 2)
		world_fail(&c->w, "B13: %s reads %" PRIu64 " pages for %u", what, pages_read, needed);
	pages_read = 0;
}

void scenario_b13(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES);
	const server_id_t third = cluster_core_id(3, 0);
	struct image *shot[SNAPSHOTS];
	unsigned changed = 0;

	stage_wait(c, NSEC_SEC);
	stage_crash(c, third, false);
	stage_wait(c, 2 * NSEC_SEC);
	for (unsigned hour = 0; hour < SNAPSHOTS; hour++) {
		shot[hour] = shots_snapshot(a, 1);
		changed += scatter(a, hour);
	}
	stage_wait(c, 2 * NSEC_SEC);
	pages_read = 0;
	simnet_add_hook(&c->net, &(struct simnet_hook){count, NULL});
	stage_restart(c, third);
	expect_cost(c, changed, "a server's return");
	stage_replace_disk(c, third);
	expect_cost(c, ALL_PAGES + changed, "a rebuild");
	for (unsigned hour = 0; hour < SNAPSHOTS; hour++)
		shots_read(a, shot[hour]);
	stage_end(c);
}
