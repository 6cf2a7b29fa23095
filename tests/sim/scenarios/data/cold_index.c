/* Trap B17: requests that wait for the index of site 2 keep their order. check_order.c judges that. */
#include "tests/sim/scenarios/scenarios.h"

#define LATE (8 * NSEC_SEC) /* a holder has lost its file by then */
#define SOON (10 * NSEC_MSEC)

void shape_cold_index(struct shape *s)
{
	shape_three_sites(s);
	s->cold_ns = NSEC_MSEC;
}

/* From now on its index is cold, and no fetch ends. */
static struct sim_fetcher *hold_fetches(struct cluster *c)
{
	struct sim_fetcher *f = &stage_core(c, 2, 0)->kv.fetcher;

	f->steady = f->held = true;
	f->warm = false;
	return f;
}

static void write_and_await(struct cluster *c, struct client *a, uint32_t unit)
{
	const struct stage_rule *sent =
		stage_delay(c, MSG_TYPE_write, cluster_access_id(1), cluster_core_id(2, 0), 0);

	stage_expect(c, stage_write(a, 1, unit, 1, false) == 0, "a write");
	stage_expect(c, stage_await_hit(c, sent, 5000, NSEC_MSEC), "the write is sent");
	stage_wait(c, SOON);
}

/* The first write waits for its block's record. The index counts as warm when the second one arrives. */
void scenario_b17(struct cluster *c)
{
	struct client *a = stage_start_written(c, 4);
	struct sim_fetcher *f;

	stage_distances(c, NSEC_MSEC);
	stage_wait(c, 40 * NSEC_SEC); /* a checkpoint, so that the start replays nothing */
	stage_reboot(c, cluster_core_id(2, 0), false);
	stage_wait(c, 3 * NSEC_SEC);
	f = hold_fetches(c);
	write_and_await(c, a, 0);
	stage_expect(c, f->fetcher.n_jobs[PRIORITY_WAITED] > 0, "the first write waits for the index");
	f->warm = true;
	write_and_await(c, a, 2);
	f->held = false;
	stage_expect(c, stage_sync(a, 1) == 0, "the sync");
	stage_end(c);
}

/* Lets one such message through to site 2, at that time. */
static void arrive_at(struct cluster *c, enum msg_type type, unsigned site, nsec_t at)
{
	const server_id_t from = cluster_access_id(site), to = cluster_core_id(2, 0);
	struct stage_rule *late = stage_delay(c, type, from, to, 0);

	for (late->times = 1; late->hits == 0 && c->w.now < at - SOON; stage_wait(c, NSEC_MSEC))
		late->delay = at - c->w.now;
	stage_expect(c, late->hits == 1, "the message is sent in time");
	stage_drop(c, 0, from, to);
}

/* The successor's seal waits for the index when the old holder's write arrives, which needs no fetch. */
void scenario_b17_seal(struct cluster *c)
{
	struct client *a = stage_start_written(c, 4), *b = stage_client(c, 3);
	const nsec_t at = c->w.now + LATE;
	struct sim_fetcher *f;

	stage_distances(c, NSEC_MSEC);
	stage_expect(c, stage_open(b, 1) == 0, "C opens");
	stage_expect(c, stage_write(a, 1, 0, 1, false) == 0, "the last write");
	arrive_at(c, MSG_TYPE_write, 1, at + SOON);
	stage_cut_hints(c, cluster_access_id(1), true);
	stage_begin_read(b, 1, 0, 1);
	arrive_at(c, MSG_TYPE_seal, 3, at);
	stage_wait(c, at - SOON - c->w.now);
	f = hold_fetches(c);
	stage_wait(c, 20 * SOON);
	stage_expect(c, f->fetcher.n_jobs[PRIORITY_WAITED] > 0, "the seal waits for the index");
	f->held = false;
	stage_wait(c, 20 * SOON);
	stage_lift(c);
	stage_finish(b, 10 * NSEC_SEC);
	stage_end(c);
}
