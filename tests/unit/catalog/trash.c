/* Deleted inodes and the trash. catalog_check() follows each test. */
#include "hint-server/catalog/trash.h"

#include "hint-server/catalog/omissions.h"
#include "hint-server/catalog/projects.h"
#include "tests/unit/catalog/world.h"

static uint64_t vm, disk; /* /vm/disk */

static void set_trash(uint32_t seconds)
{
	cr_assert_eq(apply(&(struct msg){.type = MSG_TYPE_op_policy_time,
	                                 .op_policy_time = {.which = POLICY_TRASH, .seconds = seconds}}),
	             STATUS_OK);
}

static void setup(void)
{
	world_setup();
	cr_assert_eq(apply(&(struct msg){.type = MSG_TYPE_op_level, .op_level.level = WIRE_LEVEL}), STATUS_OK);
	set_trash(60);
	vm = make(w.a, FILE_ROOT, "vm", S_IFDIR | 0750);
	disk = make(w.a, vm, "disk", S_IFREG | 0640);
}

TestSuite(catalog_trash, .init = setup, .fini = world_teardown);

static bool exists(uint64_t ino)
{
	struct catalog_inode i;

	return catalog_inode(w.cat, ino, &i);
}

static struct catalog_deleted deleted(uint64_t ino)
{
	struct catalog_deleted d;

	cr_assert(catalog_deleted(w.cat, ino, &d));
	return d;
}

static void delete(uint64_t dir, const char *name)
{
	const uint64_t ino = find(dir, name);

	cr_assert_eq(remove_name(w.a, dir, name, S_ISDIR(inode_of(ino).fields.mode)), STATUS_OK);
	cr_assert_eq(gone(ino), STATUS_OK);
	world_check();
}

static enum status restore(uint64_t ino)
{
	struct catalog_deleted d = {.name = "x"};
	uint64_t dir = vm;

	if (catalog_deleted(w.cat, ino, &d))
		(void)catalog_restore_plan(w.cat, &d, &dir);
	return apply(&(struct msg){.type = MSG_TYPE_op_trash_restore,
	                           .op_trash_restore = {.ino = ino, .dir = dir, .name = text(d.name)}});
}

static void purge_as(uint64_t ino, uint64_t seen, enum trash_cause cause, uint64_t clock)
{
	uint8_t bytes[8];
	struct msg op = {.type = MSG_TYPE_op_trash_purge,
	                 .op_trash_purge = {.inos = {bytes, 8}, .seen = seen, .clock = clock, .cause = cause}};

	put_u64le(bytes, ino);
	cr_assert_eq(apply(&op), STATUS_OK);
	world_check();
}

static void purge(uint64_t ino)
{
	purge_as(ino, w.index, TRASH_ORDERED, 0);
}

static uint64_t take_snapshot(uint64_t of, const char *name)
{
	uint8_t files[SNAPSHOT_FILE_BYTES_MAX];
	const uint8_t *end = snapshot_file_put(files, &(struct snapshot_file){of, text(name)});
	struct msg op = {.type = MSG_TYPE_op_snapshot,
	                 .op_snapshot = {.session = w.a,
	                                 .dir = vm,
	                                 .files = {files, (uint32_t)(end - files)},
	                                 .flags = SNAPSHOT_PRIVILEGED,
	                                 .home = 1}};

	cr_assert_eq(apply(&op), STATUS_OK);
	cr_assert_eq(w.reply.m.r_snapshot.refusal, 0);
	return w.reply.m.r_snapshot.ino;
}

static enum status discard(uint64_t ino, uint32_t uid, bool undo)
{
	return apply(&(struct msg){.type = MSG_TYPE_op_discard,
	                           .op_discard = {.session = w.a, .ino = ino, .uid = uid, .undo = undo}});
}

Test(catalog_trash, a_tree_comes_back_from_the_top_down)
{
	unsigned entries = 100;
	char path[32];

	delete (vm, "disk");
	delete (FILE_ROOT, "vm");
	cr_assert(inode_of(disk).in_use && inode_of(disk).kept);
	cr_assert_eq(catalog_trash_sum(w.cat, 0).entries, 2);
	cr_assert_eq(catalog_deleted_path(w.cat, disk, path, sizeof(path), &entries), 0);
	cr_assert_str_eq(path, "/vm/disk");
	cr_assert_eq(restore(disk), STATUS_NOT_FOUND);
	cr_assert_eq(restore(vm), STATUS_OK);
	cr_assert_eq(restore(disk), STATUS_OK);
	cr_assert_eq(restore(disk), STATUS_STALE);
	cr_assert_eq(find(find(FILE_ROOT, "vm"), "disk"), disk);
	cr_assert_eq(catalog_trash_sum(w.cat, 0).entries, 0);
}

Test(catalog_trash, a_directory_stays_while_an_entry_names_it)
{
	delete (vm, "disk");
	delete (FILE_ROOT, "vm");
	purge(vm);
	cr_assert(exists(vm));
	purge(disk);
	cr_assert(!exists(disk) && exists(vm));
	purge(vm);
	cr_assert_not(exists(vm));
}

Test(catalog_trash, when_it_is_off_only_open_files_and_their_directories_stay)
{
	const uint64_t closed = make(w.a, vm, "closed", S_IFREG);

	set_trash(0);
	delete (vm, "closed");
	cr_assert_eq(remove_name(w.a, vm, "disk", false), STATUS_OK);
	delete (FILE_ROOT, "vm");
	cr_assert(!exists(closed) && exists(vm));
	cr_assert_eq(gone(disk), STATUS_OK);
	cr_assert(!exists(disk) && !exists(vm));
}

Test(catalog_trash, a_file_that_a_rename_replaces_is_kept_and_overwrites_nothing)
{
	const uint64_t other = make(w.a, vm, "other", S_IFREG);

	cr_assert_eq(move(w.a, vm, "other", vm, "disk", 0), STATUS_OK);
	cr_assert_eq(gone(disk), STATUS_OK);
	cr_assert_eq(restore(disk), STATUS_EXISTS);
	cr_assert_eq(find(vm, "disk"), other);
}

Test(catalog_trash, only_a_directory_with_the_same_rights_stands_in)
{
	uint64_t again;

	delete (vm, "disk");
	delete (FILE_ROOT, "vm");
	(void)make(w.a, FILE_ROOT, "vm", S_IFDIR | 0755);
	cr_assert_eq(restore(vm), STATUS_NOT_PERMITTED);
	cr_assert_eq(restore(disk), STATUS_NOT_PERMITTED);
	delete (FILE_ROOT, "vm");
	again = make(w.a, FILE_ROOT, "vm", S_IFDIR | 0750);
	cr_assert_eq(restore(vm), STATUS_PENDING);
	cr_assert_eq(restore(disk), STATUS_OK);
	cr_assert_eq(find(again, "disk"), disk);
	cr_assert_eq(deleted(vm).queue, TRASH_QUEUE_SMALL);
}

static void give(uint64_t ino, uint32_t uid, uint32_t gid, uint32_t mode)
{
	cr_assert_eq(apply(&(struct msg){.type = MSG_TYPE_op_setattr,
	                                 .op_setattr = {.session = w.a,
	                                                .ino = ino,
	                                                .valid = SETATTR_MODE | SETATTR_UID | SETATTR_GID,
	                                                .mode = mode,
	                                                .uid = uid,
	                                                .gid = gid}}),
	             STATUS_OK);
}

/* As Linux decides. groups: bit n stands for the group n. An owner can give itself any mode. */
static bool passes(const uint32_t dir[3], uint32_t uid, unsigned groups)
{
	return uid == dir[0] || dir[2] & (groups >> dir[1] & 1 ? 0010 : 0001);
}

Test(catalog_trash, no_change_of_a_directory_opens_a_file_to_anybody)
{
	static const uint32_t modes[] = {0700, 0750, 0705, 0755};
	const uint64_t sub = make(w.a, vm, "sub", S_IFDIR | 0755), key = make(w.a, sub, "key", S_IFREG | 0644);

	for (unsigned k = 0; k < 24 * 24; k++) {
		const uint32_t then[] = {k % 3, k / 3 % 2, modes[k / 6 % 4]};
		const uint32_t now[] = {k / 24 % 3, k / 72 % 2, modes[k / 144]};
		bool opens = false;

		for (unsigned user = 0; user < 12; user++)
			opens |= passes(now, 1 + user / 4, user % 4) && !passes(then, 1 + user / 4, user % 4);
		give(vm, then[0], then[1], then[2]);
		delete (sub, "key");
		give(vm, now[0], now[1], now[2]);
		cr_assert_eq(restore(key), opens ? STATUS_SEALED : STATUS_OK, "case %u", k);
		give(vm, 0, 0, 0700);
		cr_assert_eq(restore(key), opens ? STATUS_OK : STATUS_STALE);
	}
}

Test(catalog_trash, a_directory_that_has_moved_into_the_open_takes_only_closed_files)
{
	const uint64_t sub = make(w.a, vm, "sub", S_IFDIR | 0755), key = make(w.a, sub, "key", S_IFREG | 0644);
	const uint64_t closed = make(w.a, sub, "closed", S_IFREG | 0600);

	give(closed, 0, 0, 0600);
	delete (sub, "key");
	delete (sub, "closed");
	cr_assert_eq(move(w.a, vm, "sub", FILE_ROOT, "sub", 0), STATUS_OK);
	cr_assert_eq(restore(key), STATUS_SEALED);
	cr_assert_eq(restore(closed), STATUS_OK);
	cr_assert_eq(move(w.a, FILE_ROOT, "sub", vm, "other", 0), STATUS_OK);
	cr_assert_eq(restore(key), STATUS_OK);
}

Test(catalog_trash, each_of_many_closed_directories_counts)
{
	uint64_t dir[40] = {vm}, key;

	for (unsigned n = 1; n < ARRAY_LEN(dir); n++)
		give(dir[n] = make(w.a, dir[n - 1], "sub", S_IFDIR), 100 + n, 100 + n, 0750);
	key = make(w.a, dir[39], "key", S_IFREG | 0644);
	for (unsigned n = 1; n < ARRAY_LEN(dir); n++) {
		delete (dir[39], "key");
		give(dir[n], 100 + n, 100 + n, 0755);
		cr_assert_eq(restore(key), STATUS_SEALED);
		give(dir[n], 100 + n, 100 + n, 0750);
		cr_assert_eq(restore(key), STATUS_OK);
	}
}

Test(catalog_trash, old_entries_of_the_log_spare_a_later_deletion)
{
	uint8_t bytes[8];
	struct msg old = {.type = MSG_TYPE_op_orphan_gone, .op_orphan_gone.inos = {bytes, 8}};

	put_u64le(bytes, disk);
	delete (vm, "disk");
	old.op_orphan_gone.seen = w.index;
	cr_assert_eq(restore(disk), STATUS_OK);
	purge(disk);
	cr_assert_eq(remove_name(w.a, vm, "disk", false), STATUS_OK);
	cr_assert_eq(apply(&old), STATUS_OK);
	cr_assert_not(deleted(disk).kept);
	purge(disk); /* it is open */
	cr_assert_eq(gone(disk), STATUS_OK);
	purge_as(disk, old.op_orphan_gone.seen, TRASH_EXPIRED, 0);
	cr_assert(deleted(disk).kept);
}

Test(catalog_trash, a_writer_that_returns_takes_its_file_out_again)
{
	delete (vm, "disk");
	cr_assert_eq(lease(w.b, disk, LEASE_EXCLUSIVE), STATUS_OK);
	purge(disk);
	cr_assert_not(deleted(disk).kept);
}

Test(catalog_trash, a_held_or_unclean_file_is_not_small)
{
	const uint64_t held = make_held(w.a, "held"), unclean = make_held(w.b, "unclean");

	delete (FILE_ROOT, "held");
	delete (FILE_ROOT, "unclean");
	cr_assert_eq(inode_of(held).holder, w.a);
	cr_assert_eq(deleted(held).queue, TRASH_QUEUE_LARGE);
	cr_assert_eq(release(w.a, held, 1, true), STATUS_OK);
	cr_assert_eq(end_session(w.b), STATUS_OK);
	cr_assert_eq(deleted(held).queue, TRASH_QUEUE_SMALL);
	cr_assert_eq(deleted(unclean).queue, TRASH_QUEUE_LARGE);
}

Test(catalog_trash, an_origin_is_freed_only_by_its_purge)
{
	const uint64_t shot = take_snapshot(disk, "shot");

	delete (vm, "disk");
	delete (vm, "shot");
	cr_assert_eq(deleted(shot).queue, TRASH_QUEUE_LARGE);
	cr_assert_eq(restore(disk), STATUS_OK);
	delete (vm, "disk");
	purge(disk);
	cr_assert(inode_of(disk).in_use && !inode_of(disk).deleted);
	cr_assert_eq(restore(disk), STATUS_STALE);
	purge(shot);
	cr_assert_eq(gone(disk), STATUS_OK);
	cr_assert_not(exists(disk));
}

Test(catalog_trash, a_restore_respects_the_limit_of_snapshots)
{
	const uint64_t old = take_snapshot(disk, "old");
	char name[16];

	delete (vm, "old");
	for (unsigned n = 0; n < SNAPSHOTS_MAX; n++) {
		snprintf(name, sizeof(name), "%u", n);
		(void)take_snapshot(disk, name);
	}
	cr_assert_eq(restore(old), STATUS_RANGE);
	delete (vm, "0");
	cr_assert_eq(restore(old), STATUS_OK);
}

Test(catalog_trash, only_its_owner_keeps_a_file_out)
{
	const uint64_t other = make(w.a, vm, "other", S_IFREG);

	cr_assert_eq(discard(disk, 4711, false), STATUS_NOT_PERMITTED);
	cr_assert_eq(discard(disk, 0, false), STATUS_OK);
	cr_assert_eq(discard(other, 0, false), STATUS_OK);
	cr_assert_eq(discard(other, 0, true), STATUS_OK);
	delete (vm, "disk");
	delete (vm, "other");
	cr_assert(!exists(disk) && exists(other));
}

Test(catalog_trash, a_new_disk_has_to_get_a_deleted_file_that_is_open)
{
	cr_assert_eq(remove_name(w.a, vm, "disk", false), STATUS_OK);
	for (struct catalog_server s = {0}; catalog_server_next(w.cat, s.id, &s) && !to_repair(disk);)
		if (s.kind == SERVER_CORE)
			cr_assert_eq(register_new(s.id, 999, 50, 1), STATUS_OK);
	cr_assert(to_repair(disk));
}

Test(catalog_trash, why_it_gave_way_is_told_for_a_while)
{
	delete (vm, "disk");
	purge_as(disk, w.index, TRASH_SPACE, 5000);
	purge_as(0, 0, TRASH_EXPIRED, 1000);
	cr_assert_eq(catalog_trash_clock(w.cat), 5000);
	cr_assert(catalog_trash_from(w.cat, 0, &(struct catalog_trash){0}));
	purge_as(0, 0, TRASH_EXPIRED, 5000 + TRASH_CAUSE_SHOWN_MS);
	cr_assert_not(catalog_trash_from(w.cat, 0, &(struct catalog_trash){0}));
}

/* --- omissions --- */

/* Its `dir` is 0 if there is none. The count has the name "". */
static struct catalog_omission omission(uint64_t dir, const char *name)
{
	struct catalog_omission o;

	for (bool more = catalog_omission_first(w.cat, dir, &o); more; more = catalog_omission_next(w.cat, &o))
		if (strcmp(o.name, name) == 0)
			return o;
	return (struct catalog_omission){0};
}

static void pass_time(uint64_t clock)
{
	purge_as(0, 0, TRASH_EXPIRED, clock);
}

Test(catalog_trash, a_directory_remembers_a_purged_name_for_twice_the_time)
{
	delete (vm, "disk");
	purge_as(disk, w.index, TRASH_SPACE, 5000);
	cr_assert_eq(omission(vm, "disk").ino, disk);
	cr_assert_eq(omission(vm, "disk").cause, TRASH_SPACE);
	pass_time(119999);
	cr_assert(omission(vm, "disk").dir);
	pass_time(120000);
	cr_assert_not(omission(vm, "disk").dir);
}

Test(catalog_trash, a_deleted_directory_forgets_nothing_and_a_restored_one_begins_again)
{
	delete (vm, "disk");
	delete (FILE_ROOT, "vm");
	purge_as(disk, w.index, TRASH_EXPIRED, 60000);
	pass_time(1000000);
	cr_assert_eq(restore(vm), STATUS_OK);
	pass_time(2000000);
	pass_time(2119999);
	cr_assert_eq(omission(vm, "disk").cause, TRASH_EXPIRED);
	pass_time(2120000);
	cr_assert_not(omission(vm, "disk").dir);
}

Test(catalog_trash, a_hard_link_is_remembered_although_the_clock_jumps)
{
	cr_assert_eq(hard_link(w.a, disk, FILE_ROOT, "copy"), STATUS_OK);
	cr_assert_eq(remove_name(w.a, vm, "disk", false), STATUS_OK);
	pass_time(1000000);
	cr_assert_eq(omission(vm, "disk").cause, OMISSION_LINKED);
	(void)make(w.a, FILE_ROOT, "new", S_IFREG);
	cr_assert_eq(hard_link(w.a, disk, FILE_ROOT, "second"), STATUS_OK);
	cr_assert_eq(move(w.a, FILE_ROOT, "new", FILE_ROOT, "second", 0), STATUS_OK);
	cr_assert_eq(omission(FILE_ROOT, "second").ino, disk);
}

Test(catalog_trash, small_files_are_counted_and_leave_room_for_a_disk)
{
	const unsigned named = OMISSIONS_OF_DIRECTORY_MAX / 4;
	const uint64_t shot = take_snapshot(disk, "shot");
	char name[16];

	for (unsigned n = 0; n < 100; n++) {
		snprintf(name, sizeof(name), "%u", n);
		const uint64_t small = make(w.a, vm, name, S_IFDIR);

		delete (vm, name);
		purge(small);
	}
	delete (vm, "shot");
	purge(shot);
	delete (vm, "disk");
	purge(disk);
	cr_assert_eq(omission(vm, "").entries, 100 - named);
	cr_assert(omission(vm, "shot").dir && omission(vm, "disk").dir);
	delete (FILE_ROOT, "vm");
	purge(vm);
	cr_assert_eq(omission(FILE_ROOT, "vm").entries, 102);
	cr_assert_not(omission(vm, "disk").dir);
}

Test(catalog_trash, of_one_name_the_latest_deletion_is_remembered)
{
	uint64_t later;

	delete (vm, "disk");
	later = make(w.a, vm, "disk", S_IFREG);
	delete (vm, "disk");
	purge(later);
	purge(disk);
	cr_assert_eq(omission(vm, "disk").ino, later);
}

Test(catalog_trash, what_was_not_to_be_kept_is_no_omission)
{
	cr_assert_eq(discard(disk, 0, false), STATUS_OK);
	delete (vm, "disk");
	cr_assert_not(omission(vm, "disk").dir);
}

Test(catalog_trash, when_it_is_off_only_a_deleted_directory_remembers)
{
	const uint64_t late = make(w.a, vm, "late", S_IFREG);

	(void)make(w.a, vm, "early", S_IFREG);
	set_trash(0);
	delete (vm, "early");
	cr_assert_eq(remove_name(w.a, vm, "late", false), STATUS_OK);
	cr_assert_eq(remove_name(w.a, vm, "disk", false), STATUS_OK);
	delete (FILE_ROOT, "vm");
	cr_assert_eq(gone(late), STATUS_OK);
	cr_assert_not(omission(vm, "early").dir);
	cr_assert_eq(omission(vm, "late").cause, OMISSION_TRASH_OFF);
}

Test(catalog_omissions, they_begin_with_their_level, .init = world_setup, .fini = world_teardown)
{
	struct msg level = {.type = MSG_TYPE_op_level, .level = LEVEL_TRASH, .op_level.level = LEVEL_TRASH};
	uint64_t dir;

	cr_assert_eq(apply(&level), STATUS_OK);
	set_trash(60);
	vm = make(w.a, FILE_ROOT, "vm", S_IFDIR);
	disk = make(w.a, vm, "disk", S_IFREG);
	delete (vm, "disk");
	delete (FILE_ROOT, "vm");
	purge(disk);
	level.level = level.op_level.level = LEVEL_OMISSIONS;
	cr_assert_eq(apply(&level), STATUS_OK);
	cr_assert_not(catalog_omissions_next_dir(w.cat, 0, &dir));
	cr_assert_gt(catalog_omissions_from(w.cat), deleted(vm).index);
}
