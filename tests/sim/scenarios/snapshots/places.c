/* Traps S1 to S3: the pages of a snapshot keep their places on the disks. */
#include "tests/sim/scenarios/snapshots/shots.h"

#define CHECKPOINTED (40 * NSEC_SEC)

static void cut_power(struct cluster *c)
{
	for (unsigned site = 1; site <= 3; site++)
		stage_reboot(c, cluster_core_id(site, 0), true);
}

/* The snapshot has pages that are in their places, and some that are only in the journal. Small writes replace
 * both kinds. */
void scenario_s1(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES);
	struct image *shot;

	stage_wait(c, CHECKPOINTED);
	shots_write(a, 1, 0, 4);
	shot = shots_snapshot(a, 1);
	for (uint32_t page = 0; page < ALL_PAGES; page += 2)
		shots_write(a, 1, page, 1);
	stage_wait(c, CHECKPOINTED);
	cut_power(c);
	shots_read(a, shot);
	stage_end(c);
}

/* Overwrites after snapshots fill all disks, so that every free place is taken. The large ones leave their old
 * places to the snapshots, and the small ones keep them. Deleting makes room again. */
void scenario_s3(struct cluster *c)
{
	struct client *a = stage_start_written(c, ALL_PAGES);
	int rc = 0;

	stage_wait(c, CHECKPOINTED);
	for (unsigned site = 1; site <= 3; site++)
		core_fill(stage_core(c, site, 0), 0);
	for (unsigned n = 0; n < 100 && rc == 0; n++) {
		const uint32_t pages = n % 2 ? 4 : BLOCK_PAGES;

		(void)shots_snapshot(a, 1);
		for (uint32_t page = 0; page < ALL_PAGES && rc == 0; page += pages)
			rc = stage_write(a, 1, page, pages, true);
	}
	for (struct image *i = c->images->image; i < c->images->image + c->images->n; i++)
		shots_read(a, i);
	shots_need(c, rc == -ENOSPC, "P8: overwrites that retain pages end with ENOSPC");
	for (struct image *i = c->images->image; i < c->images->image + c->images->n; i++)
		shots_delete(a, i);
	for (unsigned n = 0; n < 60 && rc == -ENOSPC; n++) {
		stage_wait(c, NSEC_SEC);
		rc = stage_write(a, 2, 0, BLOCK_PAGES, true);
	}
	stage_expect(c, rc == 0, "P13: deleted snapshots give their space back on full disks");
	for (unsigned site = 1; site <= 3; site++)
		core_unfill(stage_core(c, site, 0));
	stage_end(c);
}
