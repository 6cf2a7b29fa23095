/* A successor's replay waits for a block whose servers answer seals, but take no part in recoveries. So it
 * recovers the file again and again. In some epochs the repair of another block delays that, and the servers
 * answer once more meanwhile. Found by seed 1844202269 of 0.4.0. */
#include "tests/sim/scenarios/local/steps.h"

static unsigned sites_apart(struct cluster *c, uint32_t file, uint64_t one, uint64_t other)
{
	unsigned n = 0;

	for (unsigned site = 2; site <= 3; site++)
		n += stage_replica(c, file, one, site) != stage_replica(c, file, other, site);
	return n;
}

/* Makes files until block 0 of one can wait while block 1 and the attributes do not. */
static uint32_t make_spread_file(struct client *a)
{
	struct cluster *c = a->c;

	for (;;) {
		const uint32_t file = c->hist.files;

		must(c, file < FILES_MAX && stage_make(a) == 0 && stage_sync(a, file) == 0, "a new file");
		if (sites_apart(c, file, 0, 1) == 2 && sites_apart(c, file, 0, BLOCK_ATTR) == 2)
			return file;
	}
}

void scenario_a17_again(struct cluster *c)
{
	struct client *maker = stage_start_at(c, 2), *a = stage_client(c, 1);
	const uint32_t file = make_spread_file(maker);
	const uint32_t block_1 = (1u << FILE_BLOCK_SHIFT) / c->hist.file[file].unit_bytes;

	must(c, stage_open(a, file) == 0, "open");
	for (unsigned epoch = 1; epoch <= 14; epoch++) /* the successor's is 16, in which repair comes first */
		must(c, stage_write(epoch % 2 ? maker : a, file, 0, 1, true) == 0, "block 0 is written");
	stage_delay(c, MSG_TYPE_install, 0, 0, 150 * NSEC_MSEC);
	stage_drop(c, MSG_TYPE_write, 0, stage_replica(c, file, 1, 1));
	must(c, stage_write(a, file, block_1, 1, true) == 0, "a replica of block 1 lags");
	for (unsigned site = 2; site <= 3; site++) {
		stage_drop(c, MSG_TYPE_write, 0, stage_replica(c, file, 0, site));
		stage_drop(c, MSG_TYPE_list, 0, stage_replica(c, file, 0, site));
	}
	must(c, stage_write(a, file, 0, 1, false) == 0, "a write stays in the buffer");
	keeper_kill(a->n);
	/* No question about the size comes first, so the read keeps a page locked. */
	a->req = (struct vol_req){.op = VOL_READ, .off = 1u << FILE_BLOCK_SHIFT, .len = 1};
	a->req.ino = c->hist.file[file].ino;
	a->req.handle = a->handle[file];
	must(c, stage_submit(a) == -ETIMEDOUT, "a read waits for its replay");
	stage_lift(c);
	must(c, stage_finish(a, STAGE_OP_MAX) == 0, "P10: and ends");
	stage_end(c);
}
