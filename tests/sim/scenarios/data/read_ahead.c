/* Trap B16: what was read ahead is never stale, its errors reach nobody, and nobody waits long for it. */
#include "access-server/volume/volume.h"
#include "tests/sim/scenarios/snapshots/shots.h"

#define FIRST_AHEAD 6u /* the unit behind those that begin_stream() reads */

static uint64_t bytes_ahead(const struct client *cl)
{
	struct vol_stats stats;

	vol_get_stats(cl->n->volume, &stats);
	return stats.read_ahead;
}

/* Afterwards the next ten units are read ahead, or are on their way. */
static void begin_stream(struct client *cl, uint32_t file)
{
	uint64_t before;

	stage_wait(cl->c, 7 * NSEC_SEC); /* earlier streams end */
	before = bytes_ahead(cl);
	for (uint32_t unit = 0; unit < FIRST_AHEAD; unit++)
		stage_expect(cl->c, stage_read(cl, file, unit, 1) == 0, "a read");
	stage_expect(cl->c, bytes_ahead(cl) >= before + 10 * PAGE_BYTES, "it is read ahead");
}

/* The history judges what is read. The lengths do not fit the chunks. */
static void read_on(struct client *cl, uint32_t file)
{
	for (uint32_t unit = FIRST_AHEAD; unit + 3 <= ALL_PAGES; unit += 3)
		stage_expect(cl->c, stage_read(cl, file, unit, 3) == 0, "a further read");
}

void scenario_b16(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *b = stage_client(c, 2);

	stage_expect(c, stage_open(b, 1) == 0, "open");
	for (unsigned arrived = 0; arrived < 2; arrived++) {
		const nsec_t pause = arrived * 500 * NSEC_MSEC;

		stage_expect(c, stage_write(a, 1, 0, ALL_PAGES, true) == 0, "a write");
		begin_stream(a, 1);
		stage_wait(c, pause);
		stage_expect(c, stage_write(a, 1, FIRST_AHEAD + 1, 1, true) == 0, "a write ahead");
		stage_expect(c, stage_punch(a, 1, FIRST_AHEAD + 7, 1) == 0, "a punch ahead");
		read_on(a, 1);
		begin_stream(b, 1);
		stage_wait(c, pause);
		stage_expect(c, stage_write(a, 1, FIRST_AHEAD, 8, true) == 0, "another site writes");
		read_on(b, 1);
	}
	stage_end(c);
}

void scenario_b16_clone(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES);
	const uint32_t clone = shots_clone(a, 1, NULL);

	shots_write(a, clone, ALL_PAGES - 1, 1); /* it keeps its lease from here on */
	begin_stream(a, clone);
	stage_wait(c, 500 * NSEC_MSEC);
	stage_expect(c, stage_truncate(a, clone, 2) == 0, "a cut");
	shots_write(a, clone, ALL_PAGES - 1, 1);
	read_on(a, clone);
	stage_end(c);
}

void scenario_b16_hang(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES), *b = stage_client(c, 3);
	struct stage_rule *silent;

	stage_expect(c, stage_open(b, 1) == 0, "open");
	begin_stream(b, 1);
	silent = stage_drop(c, MSG_TYPE_read_reply, cluster_core_id(3, 0), b->n->id);
	for (uint32_t unit = FIRST_AHEAD; unit < ALL_PAGES; unit++) {
		stage_begin_read(b, 1, unit, 1);
		stage_expect(c, stage_finish(b, NSEC_SEC) == 0, "P6: a read waits while two replicas live");
	}
	stage_expect(c, silent->hits > 0, "the nearest replica is silent");
	stage_lift(c);

	begin_stream(b, 1);
	stage_drop(c, MSG_TYPE_read_reply, 0, b->n->id);
	stage_expect(c, stage_read(b, 1, FIRST_AHEAD, 2) == 0, "a read that has come, and asks for more");
	stage_begin_write(a, 1, 0, 1, true);
	stage_expect(c, stage_finish(a, NSEC_SEC) == 0, "a recall waits for what is read ahead");
	stage_lift(c);

	stage_wait(c, NSEC_SEC);
	stage_break(c, cluster_core_id(3, 0), 1, FIRST_AHEAD + 4);
	begin_stream(b, 1);
	read_on(b, 1);
	stage_end(c);
}
