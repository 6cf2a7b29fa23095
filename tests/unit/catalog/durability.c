/* Local durability in the catalog: groups, the listing of logs, and takeovers (traps L2, L6, L8). */
#include "hint-server/catalog/durability.h"

#include "hint-server/catalog/local/local.h"
#include "hint-server/catalog/records/db.h"
#include "tests/unit/catalog/world.h"

#define HOME 1u /* the first slot */
#define LAG 1000

static uint64_t vm, disk, second, outside; /* /vm is a group, with two files */

static enum status set(uint64_t ino, uint32_t lag_ms, uint32_t takeover_s)
{
	return apply(&(struct msg){.type = MSG_TYPE_op_durability,
	                           .op_durability = {.ino = ino, .lag_ms = lag_ms, .takeover_s = takeover_s}});
}

static void setup(void)
{
	world_setup();
	cr_assert_eq(apply(&(struct msg){.type = MSG_TYPE_op_level, .op_level.level = WIRE_LEVEL}), STATUS_OK);
	vm = make(w.a, FILE_ROOT, "vm", S_IFDIR);
	disk = make(w.a, vm, "disk", S_IFREG);
	second = make(w.a, vm, "second", S_IFREG);
	outside = make(w.a, FILE_ROOT, "outside", S_IFREG);
	cr_assert_eq(catalog_settings(w.cat), 0);
	cr_assert_eq(set(vm, LAG, 0), STATUS_OK);
}

TestSuite(catalog_durability, .init = setup, .fini = world_teardown);

static uint64_t group_of(uint64_t ino)
{
	struct catalog_group g;

	return catalog_group_of(w.cat, ino, &g) ? g.ino : 0;
}

static uint64_t epoch_of(uint64_t ino)
{
	return inode_of(ino).fields.epoch;
}

static bool has_log(uint64_t ino)
{
	struct catalog_log log;

	return catalog_log(w.cat, ino, &log);
}

static enum status list(session_id_t s, uint64_t ino, uint64_t epoch, uint8_t home)
{
	return apply(&(struct msg){.type = MSG_TYPE_op_log,
	                           .op_log = {.session = s, .ino = ino, .epoch = epoch, .home = home}});
}

/* Returns the epoch. */
static uint64_t logs(session_id_t s, uint64_t ino)
{
	cr_assert_eq(lease(s, ino, LEASE_EXCLUSIVE), STATUS_OK);
	cr_assert_eq(list(s, ino, epoch_of(ino), HOME), STATUS_OK);
	return epoch_of(ino);
}

static enum status take_over(uint64_t group, uint64_t ino, uint64_t epoch)
{
	uint8_t file[TAKEOVER_FILE_BYTES];

	put_u64le(file, ino);
	put_u64le(file + 8, epoch);
	return apply(&(struct msg){.type = MSG_TYPE_op_takeover,
	                           .op_takeover = {.group = group, .files = {file, sizeof(file)}}});
}

/* The first server's session ends, and it gets another. Returns the old one. */
static session_id_t interrupted(void)
{
	const session_id_t old = w.a;

	cr_assert_eq(end_session(old), STATUS_OK);
	w.a = open_session(101, SERVER_ACCESS, 1);
	return old;
}

static enum status reclaim(session_id_t old, uint64_t ino, uint64_t epoch, enum reclaim_role role)
{
	return apply(&(struct msg){.type = MSG_TYPE_op_reclaim, .op_reclaim = {
		.session = w.a, .ino = ino, .epoch = epoch, .old_session = old, .role = (uint8_t)role}});
}

/* --- groups --- */

Test(catalog_durability, only_a_change_raises_the_number_of_settings)
{
	cr_assert_eq(set(vm, LAG, 0), STATUS_EXISTS);
	cr_assert_eq(set(outside, 0, 0), STATUS_EXISTS);
	cr_assert_eq(set(vm, GROUP_LAG_MS_MAX + 1, 0), STATUS_INVALID);
	cr_assert_eq(set(vm, 0, 60), STATUS_INVALID);
	cr_assert_eq(set(make(w.a, vm, "link", S_IFLNK), LAG, 0), STATUS_INVALID);
	cr_assert_eq(set(outside + 100, LAG, 0), STATUS_STALE);
	cr_assert_eq(catalog_settings(w.cat), 1);
	cr_assert_eq(set(vm, LAG, 60), STATUS_OK);
	catalog_close(w.cat);
	cr_assert_eq(catalog_open(&w.cat, w.kv), 0);
	cr_assert_eq(catalog_settings(w.cat), 2);
}

Test(catalog_durability, the_nearest_setting_holds)
{
	const uint64_t inner = make(w.a, vm, "inner", S_IFDIR), deep = make(w.a, inner, "deep", S_IFREG);

	cr_assert_eq(group_of(deep), vm);
	cr_assert_eq(group_of(outside), 0);
	cr_assert_eq(set(inner, 2 * LAG, 0), STATUS_OK);
	cr_assert_eq(group_of(disk), vm);
	cr_assert_eq(lease(w.a, deep, LEASE_EXCLUSIVE), STATUS_OK);
	cr_assert_eq(w.reply.m.r_lease.group, inner);
	cr_assert_eq(w.reply.m.r_lease.lag_ms, 2 * LAG);
	cr_assert_eq(set(inner, 0, 0), STATUS_OK);
	cr_assert_eq(query(&(struct msg){.type = MSG_TYPE_q_durability, .q_durability.ino = deep}), STATUS_OK);
	cr_assert_eq(w.reply.m.r_durability.group, vm);
	cr_assert_eq(w.reply.m.r_durability.settings, 3);
}

Test(catalog_durability, a_group_ends_with_its_last_log)
{
	const uint64_t epoch = logs(w.a, disk);

	cr_assert_eq(set(vm, 0, 0), STATUS_OK);
	cr_assert_eq(group_of(second), vm, "its files keep their order meanwhile");
	cr_assert_eq(lease(w.a, second, LEASE_EXCLUSIVE), STATUS_OK);
	cr_assert_eq(list(w.a, second, epoch_of(second), HOME), STATUS_NOT_FOUND);
	cr_assert_eq(list(w.a, disk, epoch, 0), STATUS_OK);
	cr_assert_not(catalog_group_next(w.cat, 0, &(struct catalog_group){0}));
}

Test(catalog_durability, setting_and_log_go_with_their_file)
{
	cr_assert_eq(set(outside, LAG, 0), STATUS_OK);
	logs(w.a, outside);
	cr_assert_eq(remove_name(w.a, FILE_ROOT, "outside", false), STATUS_OK);
	interrupted();
	cr_assert_eq(gone(outside), STATUS_OK);
	cr_assert_not(has_log(outside));
	cr_assert_not(catalog_group(w.cat, outside, &(struct catalog_group){0}));
}

static bool rename_recalls(uint64_t new_dir, const char *new_name)
{
	const struct msg op = {.type = MSG_TYPE_op_rename, .op_rename = {
		.session = w.b, .dir = vm, .name = text("disk"), .new_dir = new_dir,
		.new_name = text(new_name)}};
	struct catalog_touch touch[CATALOG_TOUCH_MAX];

	for (unsigned n = catalog_touches(w.cat, &op, touch); n > 0; n--)
		if (touch[n - 1].ino == disk && touch[n - 1].holder == w.a)
			return true;
	return false;
}

Test(catalog_durability, a_file_that_crosses_a_border_is_recalled)
{
	const uint64_t inner = make(w.a, vm, "inner", S_IFDIR), epoch = logs(w.a, disk);

	cr_assert_not(rename_recalls(inner, "disk"));
	cr_assert(rename_recalls(FILE_ROOT, "disk"));
	cr_assert_eq(release(w.a, disk, epoch, true), STATUS_OK);
	cr_assert_eq(move(w.b, vm, "disk", FILE_ROOT, "disk", 0), STATUS_OK);
	cr_assert_eq(group_of(disk), 0);
}

Test(catalog_durability, a_directory_crosses_no_border_unless_it_is_a_group)
{
	const uint64_t inner = make(w.a, vm, "inner", S_IFDIR);
	const uint64_t other = make(w.a, FILE_ROOT, "other", S_IFDIR);

	cr_assert_eq(move(w.a, vm, "inner", FILE_ROOT, "inner", 0), STATUS_MOVED);
	cr_assert_eq(move(w.a, FILE_ROOT, "other", vm, "other", 0), STATUS_MOVED);
	cr_assert_eq(move(w.a, FILE_ROOT, "outside", vm, "inner", RENAME_EXCHANGE), STATUS_MOVED);
	cr_assert_eq(move(w.a, FILE_ROOT, "vm", other, "vm", 0), STATUS_OK);
	cr_assert_eq(group_of(inner), vm);
	cr_assert_eq(set(outside, 1000, 0), STATUS_OK);
	cr_assert_eq(move(w.a, FILE_ROOT, "outside", vm, "outside", 0), STATUS_MOVED, "groups do not nest");
}

/* --- logs --- */

Test(catalog_durability, only_the_holder_lists_a_log_and_only_with_one_site)
{
	uint64_t epoch;

	cr_assert_eq(list(w.a, disk, epoch_of(disk), HOME), STATUS_LOST);
	cr_assert_eq(lease(w.a, disk, LEASE_EXCLUSIVE), STATUS_OK);
	epoch = epoch_of(disk);
	cr_assert_eq(list(w.b, disk, epoch, HOME), STATUS_LOST);
	cr_assert_eq(list(w.a, disk, epoch - 1, HOME), STATUS_LOST);
	cr_assert_eq(list(w.a, disk, epoch, 3), STATUS_INVALID);
	cr_assert_eq(list(w.a, disk, epoch, 8), STATUS_INVALID);
	cr_assert_not(has_log(disk));
	cr_assert_eq(list(w.a, disk, epoch, HOME), STATUS_OK);
	cr_assert_eq(list(w.a, disk, epoch, 2), STATUS_INVALID, "the home stays");
	cr_assert_eq(lease(w.a, outside, LEASE_EXCLUSIVE), STATUS_OK);
	cr_assert_eq(list(w.a, outside, epoch_of(outside), HOME), STATUS_NOT_FOUND);
}

/* L2 */
Test(catalog_durability, each_grant_names_the_home_until_a_release_is_clean)
{
	logs(w.a, disk);
	interrupted();
	for (unsigned clean = 0; clean < 2; clean++) {
		cr_assert_eq(lease(w.b, disk, LEASE_EXCLUSIVE), STATUS_OK);
		cr_assert(w.reply.m.r_lease.recover && w.reply.m.r_lease.log);
		cr_assert_eq(w.reply.m.r_lease.home, HOME);
		cr_assert_eq(release(w.b, disk, epoch_of(disk), clean), STATUS_OK);
		world_check();
	}
	cr_assert_not(has_log(disk));
}

/* P8 */
Test(catalog_durability, a_group_has_a_bounded_number_of_logs)
{
	const uint64_t epoch = logs(w.a, disk);
	char name[16];

	for (unsigned i = 1; i < GROUP_LOGS_MAX; i++) {
		snprintf(name, sizeof(name), "%u", i);
		logs(w.a, make(w.a, vm, name, S_IFREG));
	}
	cr_assert_eq(lease(w.a, second, LEASE_EXCLUSIVE), STATUS_OK);
	cr_assert_eq(list(w.a, second, epoch_of(second), HOME), STATUS_NO_SPACE);
	cr_assert_eq(list(w.a, disk, epoch, 0), STATUS_OK);
	cr_assert_eq(list(w.a, second, epoch_of(second), HOME), STATUS_OK);
}

Test(catalog_durability, the_check_finds_a_log_that_no_recovery_would_read)
{
	char why[200];
	struct inode i;

	cr_assert_eq(catalog_begin(w.cat), 0);
	cr_assert(inode_load(w.cat, disk, &i));
	log_store(w.cat, &i, &(struct catalog_log){.ino = disk, .group = vm});
	cr_assert_eq(catalog_commit(w.cat), 0);
	cr_assert_lt(catalog_check(w.cat, why, sizeof(why)), 0, "its inode does not know of it");
	cr_assert_eq(catalog_begin(w.cat), 0);
	inode_store(w.cat, &i);
	cr_assert_eq(catalog_commit(w.cat), 0);
	cr_assert_lt(catalog_check(w.cat, why, sizeof(why)), 0);
	cr_assert(strstr(why, "an intent log, but it is clean"), "%s", why);
	cr_assert_eq(lease(w.a, disk, LEASE_EXCLUSIVE), STATUS_OK);
}

/* --- takeovers --- */

/* L8 */
Test(catalog_durability, a_takeover_needs_the_writers_end_and_is_used_once)
{
	const uint64_t epoch = logs(w.a, disk);
	struct catalog_group g;

	cr_assert_eq(take_over(vm, disk, epoch), STATUS_NOT_FOUND, "its writer may confirm more");
	interrupted();
	cr_assert_eq(take_over(vm, disk, epoch + 1), STATUS_NOT_FOUND);
	cr_assert_eq(take_over(outside, disk, epoch), STATUS_NOT_FOUND);
	cr_assert_eq(take_over(vm, disk, epoch), STATUS_OK);
	cr_assert(catalog_group(w.cat, vm, &g));
	cr_assert(g.taken_index == w.index && g.taken_files == 1);
	cr_assert_eq(g.taken_site, inode_of(disk).fields.site0);
	cr_assert_eq(take_over(vm, disk, epoch), STATUS_NOT_FOUND);
	cr_assert_eq(lease(w.b, disk, LEASE_EXCLUSIVE), STATUS_OK);
	cr_assert(w.reply.m.r_lease.log && !w.reply.m.r_lease.home, "the log is still read");
	cr_assert_eq(w.reply.m.r_lease.recover, RECOVER, "no other loss is accepted");
	cr_assert_eq(w.reply.m.r_lease.generation, 1);
	cr_assert_eq(list(w.b, disk, epoch_of(disk), 0), STATUS_OK);
	cr_assert_eq(list(w.b, disk, epoch_of(disk), 2), STATUS_OK);
	cr_assert_eq(end_session(w.b), STATUS_OK);
	cr_assert_eq(take_over(vm, disk, epoch), STATUS_NOT_FOUND, "it does not cover the next crash");
}

/* L6 */
Test(catalog_durability, a_takeover_fences_the_old_writer_in_its_whole_group)
{
	const uint64_t epoch = logs(w.a, disk);
	session_id_t old = interrupted();

	cr_assert_eq(reclaim(old, disk, epoch, RECLAIM_WRITER), STATUS_OK);
	cr_assert_eq(take_over(vm, disk, epoch), STATUS_NOT_FOUND, "it is back");
	old = interrupted();
	cr_assert_eq(take_over(vm, disk, epoch), STATUS_OK);
	cr_assert_eq(reclaim(old, disk, epoch, RECLAIM_WRITER), STATUS_LOST);
	cr_assert_eq(reclaim(old, disk, epoch, RECLAIM_READER), STATUS_LOST, "nobody gets that epoch back");
	cr_assert_eq(reclaim(old, second, 0, RECLAIM_WRITER), STATUS_LOST);
	cr_assert_eq(reclaim(old, second, 0, RECLAIM_READER), STATUS_OK);
	cr_assert_eq(reclaim(old, outside, 0, RECLAIM_WRITER), STATUS_OK);
	cr_assert_eq(reclaim(interrupted(), second, 0, RECLAIM_WRITER), STATUS_OK, "a later session");
}

static enum status marker(session_id_t s, uint64_t ino, uint32_t client, uint8_t wait)
{
	return apply(&(struct msg){.type = MSG_TYPE_op_lock, .op_lock = {
		.session = s, .ino = ino, .owner = (uint64_t)client << 32, .type = F_WRLCK,
		.flavour = LOCK_MARKER, .wait = wait, .pid = LOCK_PID_CLAIMABLE | client}});
}

/* L6: client 1 wrote through the first server. Client 2 opens the file at the second, and so causes it. */
Test(catalog_durability, a_takeover_fences_the_nfs_clients_of_the_old_writer)
{
	const uint64_t files[] = {disk, second, outside}, epoch = logs(w.a, disk);

	for (unsigned i = 0; i < ARRAY_LEN(files); i++)
		cr_assert_eq(marker(w.a, files[i], 1, LOCK_AT_ONCE), STATUS_OK);
	interrupted();
	cr_assert_eq(marker(w.b, disk, 2, LOCK_AT_ONCE), STATUS_OK);
	cr_assert_eq(take_over(vm, disk, epoch), STATUS_OK);
	cr_assert_eq(marker(w.b, disk, 1, LOCK_CLAIMS), STATUS_LOST);
	cr_assert_eq(marker(w.b, second, 1, LOCK_CLAIMS), STATUS_LOST);
	cr_assert_eq(marker(w.b, outside, 1, LOCK_CLAIMS), STATUS_OK);
	cr_assert_eq(end_session(w.b), STATUS_OK);
	cr_assert_eq(marker(w.a, disk, 2, LOCK_CLAIMS), STATUS_OK);
}
