/* Trap R7: a page is bad on two replicas. The third has a later write to a part of it, which a recovery has
 * dropped, and so the only readable copy of the rest. */
#include "core-server/store/store.h"
#include "tests/sim/clients/content.h"
#include "tests/sim/clients/importer.h"
#include "tests/sim/scenarios/scenarios.h"

#define FILE 0u /* its units are parts of a page */
#define PAGE_UNITS (PAGE_BYTES / CHUNK_BYTES)
#define BLOCK_UNITS (16 * PAGE_UNITS)
#define SMALL_DISK_BYTES ((uint64_t)6 << 20)

void shape_last_good_page(struct shape *s)
{
	shape_three_sites(s);
	s->clients = s->looking_site = 0;
	s->data_syncs = true;
	s->old_programs = false;
}

static struct version version_on(struct cluster *c, unsigned site)
{
	struct store_block b = {.version = VERSION_NONE};

	(void)store_get_block(stage_core(c, site, 0)->store, c->hist.file[FILE].ino, 0, &b);
	return b.version;
}

static bool names_lost_page(struct cluster *c)
{
	return stage_status_says(c, "bad on every replica");
}

void scenario_r7_last_good(struct cluster *c)
{
	struct client *writer = stage_start_at(c, 1), *reader = stage_client(c, 2);
	struct version dropped;

	stage_expect(c, stage_open(writer, FILE) == 0 && stage_write(writer, FILE, 0, BLOCK_UNITS, true) == 0,
	             "a block is written");
	stage_wait(c, NSEC_SEC);
	stage_rot(c, cluster_core_id(2, 0), FILE, 1);
	stage_rot(c, cluster_core_id(3, 0), FILE, 1);
	stage_drop_writes(c, 1, 2, 3);
	stage_begin_write(writer, FILE, PAGE_UNITS, 1, true);
	stage_wait(c, 200 * NSEC_MSEC);
	dropped = version_on(c, 1);
	stage_lose_site(c, 1);
	stage_lift(c);
	stage_expect(c, version_cmp(dropped, version_on(c, 2)) > 0, "one replica has taken a part of the page");
	stage_expect(c, stage_open(reader, FILE) == 0 && stage_read(reader, FILE, 0, 1) == 0,
	             "the file is recovered without it");
	stage_restart(c, cluster_core_id(1, 0));
	stage_expect(c, cluster_wait(c, 30 * NSEC_SEC, names_lost_page), "status names the lost page");
	stage_wait(c, 10 * NSEC_SEC);
	stage_expect(c, version_eq(version_on(c, 1), dropped),
	             "P1: the last readable copy of the page is kept");
	stage_expect(c, stage_read(reader, FILE, PAGE_UNITS, 1) == -EIO, "the dropped write is not served");
	stage_expect(c, stage_write(reader, FILE, 0, 1, true) == 0, "the block's other pages can be written");
	stage_expect(c, stage_write(reader, FILE, PAGE_UNITS, PAGE_UNITS, true) == 0,
	             "the page is written again");
	stage_end(c);
}

static void on_checkpoint(void *c, int rc)
{
	stage_expect(c, rc == 0, "a checkpoint");
}

/* Here the recovery has all three servers. The one that lacks the block can complete the quorum. */
static void recover_to_other_target(struct cluster *c, struct client *writer, struct client *reader)
{
	struct version dropped;

	stage_crash(c, cluster_core_id(2, 0), false);
	stage_expect(c, stage_open(writer, FILE) == 0 && stage_write(writer, FILE, 0, BLOCK_UNITS, true) == 0,
	             "a block is written");
	stage_wait(c, NSEC_SEC);
	stage_drop_writes(c, 1, 2, 3);
	stage_begin_write(writer, FILE, 2 * PAGE_UNITS - 1, 2, true);
	stage_wait(c, 200 * NSEC_MSEC);
	dropped = version_on(c, 1);
	stage_crash(c, writer->n->id, true);
	stage_lift(c);
	stage_expect(c, version_cmp(dropped, version_on(c, 3)) > 0, "one replica has taken parts of two pages");
	store_checkpoint(stage_core(c, 1, 0)->store, on_checkpoint, c);
	node_after(stage_core(c, 1, 0));
	stage_wait(c, NSEC_SEC);
	stage_rot(c, cluster_core_id(3, 0), FILE, 1);
	stage_rot(c, cluster_core_id(1, 0), FILE, 2);
	stage_restart(c, cluster_core_id(2, 0));
	stage_wait(c, NSEC_SEC);
	stage_expect(c, stage_open(reader, FILE) == 0 && stage_read(reader, FILE, 2 * PAGE_UNITS, 1) == 0,
	             "the file is recovered without that write");
	stage_expect(c, version_eq(version_on(c, 1), dropped), "P1: the recovery keeps the last readable page");
	stage_expect(c, cluster_wait(c, 30 * NSEC_SEC, names_lost_page), "status names the lost page");
	stage_wait(c, 10 * NSEC_SEC);
	stage_expect(c, version_eq(version_on(c, 1), dropped),
	             "P1: the last readable copy of the page is kept");
	stage_expect(c, stage_write(reader, FILE, PAGE_UNITS, PAGE_UNITS, true) == 0,
	             "the page is written again");
	stage_end(c);
}

void scenario_r7_other_target(struct cluster *c)
{
	struct client *writer = stage_start_at(c, 1);

	recover_to_other_target(c, writer, stage_client(c, 2));
}

/* The last copy that the reader's access server has sent to that server was refused for lack of space. */
void scenario_r7_once_full(struct cluster *c)
{
	struct client *writer;

	sim_disk_set_bytes(stage_core(c, 2, 0)->disk, SMALL_DISK_BYTES);
	writer = stage_start_at(c, 1);
	importer_start(stage_access(c, 2), (uint64_t[2]){FILE_ROOT, FILE_ROOT}, 1);
	importer_fill(IMPORTER_BLOCKS);
	stage_wait(c, 5 * NSEC_SEC);
	importer_end(stage_access(c, 2));
	stage_wait(c, 15 * NSEC_SEC);
	recover_to_other_target(c, writer, stage_client(c, 2));
}
