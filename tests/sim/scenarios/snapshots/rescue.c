/* Trap S18: the cluster is lost, and a clone is rescued from some of its disks. */
#include "tests/sim/checks/check_rescue.h"
#include "tests/sim/scenarios/snapshots/shots.h"

#define CLONES 4 /* so that some lie on other disks than their origin */

void shape_shots_rescue(struct shape *s)
{
	shape_shots_restore(s);
	s->cores_per_site = 2;
}

/* Every block of the clone is its own in part. Returns a snapshot, which has its full copy. */
static struct image *written_clone(struct client *cl, struct image **clone)
{
	const uint32_t file = shots_clone(cl, 1, clone);
	struct image *like;

	for (uint32_t page = 1; page < ALL_PAGES; page += BLOCK_PAGES)
		shots_write(cl, file, page, 2);
	like = shots_snapshot(cl, file);
	shots_read(cl, like);
	shots_need(cl->c, stage_close(cl, file) == 0, "close");
	return like;
}

/* With a catalog that knows the clones, and with none. The origin has changed since they were made. */
void scenario_s18(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES);
	struct image *clone[CLONES], *like[CLONES];
	struct restorer *r;

	for (unsigned i = 0; i < CLONES; i++)
		like[i] = written_clone(a, &clone[i]);
	shots_write(a, 1, 8, 20);
	stage_wait(c, 3 * NSEC_SEC);
	r = restorer_new(c);
	restorer_copy(r);
	restorer_lose_all(r);
	for (unsigned i = 0; i < CLONES; i++) {
		stage_expect(c, check_rescue(c, r, clone[i]->ino, like[i]), "enough disks give a whole clone");
		stage_expect(c, check_rescue(c, NULL, clone[i]->ino, like[i]), "also without a catalog");
	}
	restorer_free(r);
}
