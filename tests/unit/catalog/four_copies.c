/* Four copies in the catalog: the setting, stale maps with a fourth slot, and core servers in a third site. */
#include "hint-server/catalog/rebuild.h"
#include "tests/unit/catalog/world.h"

static enum status set_copies(uint8_t copies)
{
	return apply(
		&(struct msg){.type = MSG_TYPE_op_copies, .op_copies = {.slot = 0xffff, .copies = copies}});
}

static void drain(server_id_t server, bool on)
{
	struct msg op = {.type = MSG_TYPE_op_drain,
	                 .op_drain = {.slot = 0xffff, .server = server, .drain = on, .confirmed = on}};

	cr_assert_eq(apply(&op), STATUS_OK);
}

static void two_rooms(void)
{
	world_setup();
	cr_assert_eq(apply(&(struct msg){.type = MSG_TYPE_op_level, .op_level.level = WIRE_LEVEL}), STATUS_OK);
	drain(3, true);
	drain(6, true);
}

TestSuite(catalog_four_copies, .init = two_rooms, .fini = world_teardown);

static unsigned copies_of(uint64_t ino)
{
	const struct catalog_inode i = inode_of(ino);
	struct catalog_layout file;

	cr_assert(catalog_layout(w.cat, &i, &file));
	return slots_count(slots_used(file.site));
}

Test(catalog_four_copies, files_keep_the_number_of_their_own_map_until_they_move)
{
	const uint64_t early = make(w.a, FILE_ROOT, "early", S_IFREG);
	struct catalog_move step;
	uint64_t late;

	cr_assert_eq(set_copies(2), STATUS_INVALID);
	cr_assert_eq(set_copies(5), STATUS_INVALID);
	cr_assert_eq(set_copies(3), STATUS_EXISTS);
	cr_assert_eq(set_copies(4), STATUS_OK);
	cr_assert_eq(set_copies(4), STATUS_EXISTS);
	late = make(w.a, FILE_ROOT, "late", S_IFREG);
	cr_assert(copies_of(early) == 3 && copies_of(late) == 4 && catalog_copies(w.cat) == 4);
	cr_assert(catalog_move_wanted(w.cat, early, &step) && step.grows);
	cr_assert_eq(set_copies(3), STATUS_OK);
	cr_assert(copies_of(late) == 4 && catalog_copies(w.cat) == 3);
	cr_assert_not(catalog_move_wanted(w.cat, early, &step));
	cr_assert(catalog_move_wanted(w.cat, late, &step) && step.spread);
}

static enum status release_with_stale_fourth(uint64_t ino)
{
	uint8_t bytes[STALE_RUN_BYTES];
	struct msg op = {.type = MSG_TYPE_op_release,
	                 .op_release = {.session = w.a, .ino = ino, .epoch = 1, .clean = 1}};
	struct stale_map stale;

	stale_init(&stale);
	cr_assert_eq(stale_add(&stale, 3, 5, SLOTS - 1, slot_subsets(SLOTS_ALL)), 0);
	stale_encode(&stale, bytes);
	stale_fini(&stale);
	op.op_release.stale = (struct span){bytes, sizeof(bytes)};
	return apply(&op);
}

Test(catalog_four_copies, only_a_file_with_four_may_have_a_stale_fourth)
{
	const uint64_t early = make_held(w.a, "early");

	cr_assert_eq(release_with_stale_fourth(early), STATUS_INVALID);
	cr_assert_eq(set_copies(4), STATUS_OK);
	cr_assert_eq(release_with_stale_fourth(early), STATUS_INVALID);
	cr_assert_eq(release_with_stale_fourth(make_held(w.a, "late")), STATUS_OK);
}

Test(catalog_four_copies, a_third_site_stays_out_of_the_map_until_it_is_undrained)
{
	cr_assert_eq(set_copies(4), STATUS_OK);
	cr_assert_eq(register_core(7, 1, 1, 0), STATUS_OK);
	cr_assert_not_null(map_find_server(catalog_map(w.cat), 7), "it is in one of the two sites");
	cr_assert_eq(register_core(9, 1, 1, 0), STATUS_OK);
	cr_assert_eq(register_core(9, 2, 2, 0), STATUS_OK);
	cr_assert_eq(catalog_copies(w.cat), 4);
	drain(9, false);
	cr_assert_eq(register_core(12, 1, 1, 0), STATUS_OK);
	cr_assert_eq(map_site_servers(catalog_map(w.cat), 3), 2);
}

static void rebuild(server_id_t server, uint8_t what)
{
	struct msg op = {.type = MSG_TYPE_op_rebuild,
	                 .op_rebuild = {.slot = 0xffff, .server = server, .what = what, .value = 1}};

	cr_assert_eq(apply(&op), STATUS_OK);
}

Test(catalog_four_copies, nor_does_a_rebuilt_disk_that_returns_bring_a_third_site_back)
{
	struct msg op = {.type = MSG_TYPE_op_policy_time,
	                 .op_policy_time = {.slot = 0xffff, .which = POLICY_REBUILD_AFTER, .seconds = 1}};

	cr_assert_eq(apply(&op), STATUS_OK);
	cr_assert_eq(set_copies(4), STATUS_OK);
	drain(3, false);
	drain(6, false);
	rebuild(3, REBUILD_SILENT);
	rebuild(3, REBUILD_BEGIN);
	drain(6, true);
	rebuild(3, REBUILD_BACK);
	cr_assert_eq(catalog_copies(w.cat), 4);
}
