/* A repair reads what has changed (trap B13), also if it has to replay snapshots, and reads it once (B14). */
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

#define READ_TAKES (8 * NSEC_SEC)

static struct {
	uint64_t id;
	nsec_t first;
} slow_reads[BLOCKS];
static unsigned slow_reads_n;
static bool slow_reads_over;

/* Pages come long after they were first asked for, and all else at once. */
static enum simnet_verdict seek(void *ctx, struct node *from UNUSED, struct node *to UNUSED,
                                const struct msg *m, nsec_t *delay UNUSED)
{
	struct cluster *c = ctx;
	unsigned i = 0;

	if (slow_reads_over || m->type != MSG_TYPE_read_reply || m->read_reply.block >= BLOCK_LOG ||
	    m->payload.len == 0)
		return SIMNET_PASS;
	while (i < slow_reads_n && slow_reads[i].id != m->id)
		i++;
	if (i == BLOCKS) {
		world_fail(&c->w, "B14: a slow copy was given up, and begins again");
		return SIMNET_PASS;
	}
	if (i == slow_reads_n) {
		slow_reads[i].id = m->id;
		slow_reads[i].first = c->w.now;
		slow_reads_n++;
	}
	return c->w.now < slow_reads[i].first + READ_TAKES ? SIMNET_DROP : SIMNET_PASS;
}

void scenario_b14(struct cluster *c)
{
	(void)stage_start_written(c, ALL_PAGES);
	stage_wait(c, NSEC_SEC);
	slow_reads_n = 0;
	slow_reads_over = false;
	simnet_add_hook(&c->net, &(struct simnet_hook){seek, c});
	stage_replace_disk(c, cluster_core_id(3, 0));
	stage_wait(c, 5 * NSEC_SEC);
	shots_await_repair(c, 1);
	shots_need(c, slow_reads_n == BLOCKS, "the copies were slow");
	slow_reads_over = true;
	stage_end(c);
}
