/* One of two rooms dies, and the other one loses a disk while it goes on alone. Clients work throughout, and
 * access servers crash. The core servers of the room that is left have no other fault: with its neighbour
 * away, the disk would rightly have been the only one with a flush. */
#include "hint-server/quorum/hint.h"
#include "tests/sim/faults/faults_internal.h"
#include "tests/sim/operators/shapes.h"
#include "tests/sim/scenarios/stage.h"

#define RECOVERED_WITHIN (3 * NSEC_SEC)

/* True if the file has two replicas in the room, and neither of them is a quorum. */
static bool file_survives(struct catalog *catalog, uint64_t ino, uint16_t room)
{
	struct catalog_layout file;
	struct catalog_inode i;
	unsigned here;

	if (!catalog_inode(catalog, ino, &i) || !catalog_layout(catalog, &i, &file))
		return true;
	here = slots_in_site(file.site, room);
	return slots_count(here) == 2 && !(file.quorums & slot_subsets(here) & ~slot_set(here));
}

static bool all_survive(struct cluster *c, uint16_t room)
{
	struct catalog *catalog = stage_catalog(c);
	/* With three copies, a file that is just being made may get a single one in the room. */
	bool all = catalog && (catalog_copies(catalog) == SLOTS || !(c->shape.names || c->shape.snapshots));
	struct catalog_move move;

	for (uint64_t ino = 0; all && catalog_move_next(catalog, &ino, UINT32_MAX, &move);)
		all = file_survives(catalog, ino, room);
	for (unsigned f = 0; all && f < c->hist.files; f++)
		all = file_survives(catalog, c->hist.file[f].ino, room);
	for (uint64_t ino = 0; all && catalog_repair_next(catalog, ino, &ino);)
		all = file_survives(catalog, ino, room);
	return all;
}

static void work_on(struct faults *f, bool crashes)
{
	struct cluster *c = f->c;

	for (unsigned turn = 0; turn < 3 && !c->w.failed; turn++) {
		struct node *n = stage_access(c, 1 + (unsigned)draw(f, SMALL_SITES));

		stage_wait(c, world_between(&c->w, STREAM_FAULT, NSEC_MSEC, c->shape.session_timeout));
		if (crashes && n->alive && draw(f, 4) == 0)
			stage_reboot(c, n->id, true);
	}
}

void faults_lose_room_and_disk(struct faults *f)
{
	struct cluster *c = f->c;
	uint16_t room = (uint16_t)(1 + draw(f, 2));

	faults_heal(f);
	c->calm = false;
	stage_wait(c, RECOVERED_WITHIN);
	room = all_survive(c, room) ? room : 3 - room;
	world_trace(&c->w, "room %u is left alone", room);
	for (unsigned i = 0; i < c->nodes; i++)
		if (c->node[i].site == 3 - room)
			node_crash(&c->node[i], true);
	work_on(f, true);
	/* In a larger room, a holder that fails after the disk can need --accept-loss (trap R6). A server
	 * that has crashed may still become the holder until its session has ended. Below
	 * LEVEL_FOUR_COPIES the catalog has to act as 0.4.0 does, which needs it there anyway (trap F8). */
	const bool large = c->shape.machines[room - 1] > 2;

	stage_wait(c, large ? 2 * c->shape.session_timeout : 0);
	if (!c->w.failed && !(large && c->shape.old_programs) && all_survive(c, room)) {
		struct node *n = stage_core(c, room, (unsigned)draw(f, c->shape.cores[room - 1]));

		world_trace(&c->w, "disk of %u is lost while its room is alone", n->id);
		node_crash(n, true);
		node_wipe(n);
		c->lost_alone = catalog_copies(stage_catalog(c));
		stage_wait(c, draw_length(f));
		node_start(n);
	}
	work_on(f, !large);
}
