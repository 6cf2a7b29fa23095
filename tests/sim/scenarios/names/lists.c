/* Listings in a given order of events. What random runs show is not repeated here. */

#include "tests/sim/scenarios/scenarios.h"

#include <sys/stat.h>

#include "common/base/bytes.h"

static uint64_t first; /* inode of the first entry that came */

static void came(struct client *cl)
{
	first = cl->req.out.len ? get_u64le(slice_data(cl->req.out)) : 0;
}

static int ask(struct client *cl, const struct vol_req *req)
{
	cl->req = *req;
	client_submit(cl, came);
	node_after(cl->n);
	return stage_finish(cl, STAGE_OP_MAX);
}

/* Where ".." leads, as a listing of the directory says: it is the second entry. */
static uint64_t parent(struct client *cl, uint64_t dir)
{
	const struct vol_req req = {.op = VOL_READDIR, .ino = dir, .off = 1, .len = 1000};

	return ask(cl, &req) == 0 ? first : 0;
}

/* Site 2 moves a directory that site 1 has just listed. */
void scenario_p3_parent(struct cluster *c)
{
	const struct span name = {(const uint8_t *)"moved", 5};
	struct vol_req make = {.op = VOL_CREATE, .ino = FILE_ROOT, .name = name, .mode = S_IFDIR | 0755};
	struct vol_req move = {.op = VOL_RENAME, .ino = FILE_ROOT, .name = name, .new_name = name};
	struct client *a, *b;
	uint64_t dir;

	a = stage_start_at(c, 1);
	b = stage_client(c, 2);
	move.new_ino = c->dir;
	stage_expect(c, ask(a, &make) == 0, "make a directory");
	dir = a->req.attr.ino;
	stage_expect(c, parent(a, dir) == FILE_ROOT && parent(b, dir) == FILE_ROOT, "P3: it is in the root");
	stage_expect(c, ask(b, &move) == 0, "move it");
	stage_expect(c, parent(a, dir) == c->dir && parent(b, dir) == c->dir, "P3: it is where it went");
	stage_end(c);
}
