/* Blocks that lie elsewhere by now. */
#include "tests/planted/replica.h"
#include "tests/unit/replica/rig.h"

#define BLOCKS 16

TestSuite(replica_tidy, .init = rig_start, .fini = rig_stop);

static unsigned blocks_here(void)
{
	struct store_block b;
	unsigned n = 0;

	for (uint64_t block = 0; block < BLOCKS; block++)
		n += store_get_block(rig.store, FILE_7, block, &b);
	return n;
}

/* Each look reads all blocks, and the next install would make it worth nothing. */
Test(replica_tidy, looks_for_blocks_that_left_after_a_repair)
{
	struct map *map = rig_two_in_a_site();

	rig.map = map;
	rig_with_catalog();
	for (uint64_t block = 0; block < BLOCKS; block++)
		rig_write(block, VERSION_NONE, ver(1, 1), 0, 1, 'a');
	for (uint64_t n = 1; n < 60; n++) {
		rig_install(1, 0, ver(1, n), 0, ver(1, n + 1), 0, 1, 'b');
		rig_advance(NSEC_SEC);
		cr_assert_eq(blocks_here(), BLOCKS, "after %" PRIu64 " s", n);
	}
	rig_advance(30 * NSEC_SEC);
	cr_assert_lt(blocks_here(), BLOCKS);
	cr_assert_gt(blocks_here(), 0);
	rig.map = NULL;
	map_free(map);
}

/* A repair that goes on for ever does not keep them here. */
Test(replica_tidy, looks_for_blocks_that_left_in_a_long_repair)
{
	struct map *map = rig_two_in_a_site();

	rig.map = map;
	rig_with_catalog();
	for (uint64_t block = 0; block < BLOCKS; block++)
		rig_write(block, VERSION_NONE, ver(1, 1), 0, 1, 'a');
	for (uint64_t n = 1; n < 700; n++) {
		rig_install(1, BLOCKS, n == 1 ? VERSION_NONE : ver(1, n), 0, ver(1, n + 1), 0, 1, 'b');
		rig_advance(NSEC_SEC);
		rig.log_len = 0;
	}
	cr_assert_lt(blocks_here(), BLOCKS);
	rig.map = NULL;
	map_free(map);
}

/* How many blocks a full server keeps of a file that is held in the epoch of its seal. */
static unsigned kept_while_held(bool seal_overtakes)
{
	struct map *map = rig_two_in_a_site();

	rig.map = map;
	rig.held = true;
	rig.seal_overtakes = seal_overtakes;
	for (uint64_t block = 0; block < BLOCKS; block++)
		rig_write(block, VERSION_NONE, ver(1, 1), 0, 1, 'a');
	rig_seal(1);
	rig_run();
	rig_with_catalog();
	rig_advance(30 * NSEC_SEC);
	rig.map = NULL;
	map_free(map);
	return blocks_here();
}

Test(replica_tidy, deletes_blocks_of_a_held_file_if_no_later_map_exists)
{
	cr_assert_lt(kept_while_held(false), BLOCKS);
}

/* A map may have come since the answer was made, and its mover may count on what it finds here (trap B18). */
Test(replica_tidy, keeps_them_if_a_seal_has_come_since_the_question)
{
	cr_assert_eq(kept_while_held(true), BLOCKS);
}

Test(replica_tidy_bug, drops_after_seal, .fini = rig_stop, PLANTS)
{
	rig_start_with(REPLICA_BUG_DROPS_AFTER_SEAL);
	cr_assert_lt(kept_while_held(true), BLOCKS);
}
