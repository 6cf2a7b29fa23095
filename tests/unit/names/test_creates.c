/* Changes in a held directory, which reach the catalog after their answer: what has to wait for them. */
#include "tests/unit/names/world.h"
#include "tests/unit/volume/waits.h"

#include <criterion/criterion.h>
#include <sys/stat.h>

#include "common/topology/map.h"

#define DIR 6
#define FILE_INO 100

TestSuite(creates, .init = world_up, .fini = world_down);

static void answer_hold(enum msg_type type, uint64_t first)
{
	struct asked *a = find_asked(type);
	struct msg m = {.type = MSG_TYPE_r_hold};

	cr_assert(a, "nobody asked %s", msg_type_name(type));
	m.r_hold = (struct msg_r_hold){.meta = 1, .first = first, .end = first ? first + 1024 : 0, .map = 1};
	answer(a, &m);
	settle();
}

static void answer_map(void)
{
	struct map *map = map_new(3);
	uint8_t bytes[4096];

	map->version = 1;
	map->sites = map->servers = 3;
	for (unsigned i = 0; i < 3; i++) {
		map->site[i].id = map->server[i].site = (uint16_t)(i + 1);
		map->server[i].id = 10 * (i + 1) + 1;
		map->server[i].weight = 1;
	}
	cr_assert_leq(map_encoded_bytes(map), sizeof(bytes));
	map_encode(map, bytes);
	answer_bytes(MSG_TYPE_q_map, STATUS_OK, bytes, (uint32_t)map_encoded_bytes(map), false, 0);
	map_free(map);
	settle();
}

/* After some new files the delegation of their directory is asked for. */
static void ask_for_directory(void)
{
	static const char *const names[] = {"a", "b", "c", "d"};

	create(1, "dir", S_IFDIR | 0755, VOL_F_EXCL);
	answer_inode(MSG_TYPE_op_create, STATUS_OK, DIR, S_IFDIR | 0755, true);
	for (unsigned i = 0; i < ARRAY_LEN(names); i++) {
		w.dir_size = i + 1;
		create(DIR, names[i], S_IFIFO | 0644, VOL_F_EXCL);
		answer_inode(MSG_TYPE_op_create, STATUS_OK, 10 + i, S_IFIFO | 0644, true);
	}
	settle();
}

/* The directory is held, and the creation of the file "f" in it is on its way to the catalog. */
static void create_ahead(void)
{
	ask_for_directory();
	answer_hold(MSG_TYPE_op_hold, FILE_INO);
	answer_map();
	cr_assert_eq(create(DIR, "f", S_IFREG | 0755, VOL_F_EXCL)->attr.ino, FILE_INO);
	pass(10 * NSEC_MSEC);
	cr_assert(find_asked(MSG_TYPE_op_creates));
}

static void on_done(struct vol_req *r)
{
	r->done = NULL;
}

static void submit(struct vol_req *r)
{
	r->front = w.asker;
	r->done = on_done;
	vol_submit(w.volume, r);
	pass(10 * NSEC_MSEC);
}

static void chown_ahead(void)
{
	struct vol_req r = {.op = VOL_SETATTR, .ino = FILE_INO, .valid = SETATTR_GID, .gid = 50};

	submit(&r);
	cr_assert(!r.done && r.rc == 0 && r.attr.gid == 50);
}

/* The queued chown carries the old mode, and would undo a chmod that overtook it. */
Test(creates, a_chmod_with_setuid_waits_for_a_queued_chown)
{
	struct vol_req chmod = {.op = VOL_SETATTR, .ino = FILE_INO, .valid = SETATTR_MODE, .mode = 04755};

	create_ahead();
	chown_ahead();
	submit(&chmod);
	answer_hold(MSG_TYPE_op_creates, 0);
	cr_assert_not(find_asked(MSG_TYPE_op_setattr), "sent when only the creation was entered");
	answer_hold(MSG_TYPE_op_creates, 0);
	answer_inode(MSG_TYPE_op_setattr, STATUS_OK, FILE_INO, S_IFREG | 04755, true);
	settle();
	cr_assert(!chmod.done && chmod.rc == 0);
}

/* NFS clients in two machines can do that, and a program whose predecessor was killed in its call. */
Test(creates, a_chown_is_not_queued_while_a_chmod_is_under_way)
{
	struct vol_req chmod = {.op = VOL_SETATTR, .ino = FILE_INO, .valid = SETATTR_MODE, .mode = 04700};
	struct vol_req chown = {.op = VOL_SETATTR, .ino = FILE_INO, .valid = SETATTR_GID, .gid = 50};

	create_ahead();
	answer_hold(MSG_TYPE_op_creates, 0);
	submit(&chmod);
	submit(&chown);
	cr_assert_not(find_asked(MSG_TYPE_op_creates), "queued with the mode from before the chmod");
	answer_inode(MSG_TYPE_op_setattr, STATUS_OK, FILE_INO, S_IFREG | 04700, true);
	answer_inode(MSG_TYPE_op_setattr, STATUS_OK, FILE_INO, S_IFREG | 0700, true);
	settle();
	cr_assert(!chmod.done && !chown.done);
}

Test(creates, a_lookup_brings_no_directory_from_before_its_queued_changes)
{
	struct vol_req *found;

	create_ahead();
	found = lookup(2, "dir");
	w.size = 4;
	answer_inode(MSG_TYPE_q_lookup, STATUS_OK, DIR, S_IFDIR | 0755, true);
	settle();
	cr_assert_eq(found->attr.size, 5);
}

static void fsync_waits_for_the_second_message(void)
{
	struct vol_req sync = {.op = VOL_FSYNC, .ino = FILE_INO, .flags = VOL_F_SYNC};

	submit(&sync);
	answer_hold(MSG_TYPE_op_creates, 0);
	cr_assert(sync.done, "returned when only the creation was entered");
	answer_hold(MSG_TYPE_op_creates, 0);
	cr_assert(!sync.done && sync.rc == 0);
}

Test(creates, fsync_waits_for_a_queued_chown)
{
	create_ahead();
	chown_ahead();
	fsync_waits_for_the_second_message();
}

Test(creates, fsync_waits_for_a_queued_rename)
{
	create_ahead();
	cr_assert_eq(renamed(DIR, "f", DIR, "g", 0)->attr.ino, FILE_INO);
	fsync_waits_for_the_second_message();
}

Test(creates, fsync_waits_for_a_queued_link)
{
	create_ahead();
	cr_assert_eq(linked(FILE_INO, DIR, "g")->attr.nlink, 2);
	fsync_waits_for_the_second_message();
}

/* The file itself is in the catalog, and nobody has taken it. */
static void lose_session_and_reclaim(void)
{
	struct msg m = {.type = MSG_TYPE_r_lease};

	m.r_lease = (struct msg_r_lease){.granted = LEASE_EXCLUSIVE, .epoch = 1, .ino = FILE_INO, .nlink = 1,
	                                 .mode = S_IFREG | 0755, .block_shift = BLOCK_SHIFT_DEFAULT, .map = 1,
	                                 .site0 = 1, .site1 = 2, .site2 = 3};
	w.no_session = true;
	w.given = 8;
	for (unsigned ms = 0; ms < 1000 && !find_asked(MSG_TYPE_op_session); ms++)
		pass(NSEC_MSEC);
	w.no_session = false;
	pass(20 * NSEC_MSEC);
	cr_assert(find_asked(MSG_TYPE_op_reclaim));
	answer(find_asked(MSG_TYPE_op_reclaim), &m);
}

static int synced(uint64_t ino)
{
	struct vol_req sync = {.op = VOL_FSYNC, .ino = ino, .flags = VOL_F_SYNC};

	submit(&sync);
	cr_assert(!sync.done);
	return sync.rc;
}

Test(creates, the_next_fsync_reports_a_chown_that_ended_with_the_session)
{
	create_ahead();
	chown_ahead();
	answer_hold(MSG_TYPE_op_creates, 0);
	lose_session_and_reclaim();
	cr_assert_eq(synced(FILE_INO), -EIO);
	cr_assert_eq(synced(FILE_INO), 0);
	cr_assert_eq(synced(DIR), -EIO);
	cr_assert_eq(synced(DIR), 0);
}

Test(creates, the_next_fsync_reports_a_rename_that_ended_with_the_session)
{
	create_ahead();
	renamed(DIR, "f", DIR, "g", 0);
	answer_hold(MSG_TYPE_op_creates, 0);
	lose_session_and_reclaim();
	cr_assert_eq(synced(FILE_INO), -EIO);
}

/* --- named waits --- */

Test(creates, an_unlink_waits_for_the_delegation)
{
	ask_for_directory();
	waits_for(named(VOL_UNLINK, DIR, "a"), "delegation 18");
}

Test(creates, syncs_wait_for_the_writeback_of_names)
{
	static struct vol_req fsync = {.op = VOL_FSYNC, .ino = FILE_INO}, sync = {.op = VOL_SYNC};

	create_ahead();
	submit(&fsync);
	submit(&sync);
	waits_for(&fsync, "writeback 18");
	waits_for(&sync, "writeback 18");
}

Test(creates, a_read_waits_for_the_map)
{
	static struct vol_req read = {.op = VOL_READ, .ino = 20, .len = 1};
	struct msg lease = {.type = MSG_TYPE_r_lease,
	                    .r_lease = {.ino = 20, .mode = S_IFREG, .block_shift = 22, .map = 1,
	                                .site0 = 1, .site1 = 2, .site2 = 3, .granted = LEASE_EXCLUSIVE}};

	waits_for(lookup(1, "old"), "catalog 18");
	answer_inode(MSG_TYPE_q_lookup, STATUS_OK, 20, S_IFREG | 0644, true);
	submit(&read);
	waits_for(&read, "lease");
	answer(find_asked(MSG_TYPE_op_lease), &lease);
	settle();
	waits_for(&read, "map 18");
}

/* The target's directory is not delegated, and the file has a size that no replica has yet. */
Test(creates, a_rename_waits_for_the_flush_of_its_file)
{
	static struct vol_req grow = {.op = VOL_SETATTR, .ino = FILE_INO, .valid = VOL_ATTR_SIZE, .size = 1};

	create_ahead();
	answer_hold(MSG_TYPE_op_creates, 0);
	submit(&grow);
	lookup(2, "target");
	answer_inode(MSG_TYPE_q_lookup, STATUS_OK, 20, S_IFREG | 0644, true);
	waits_for(renamed(DIR, "f", 2, "target", 0), "flush 11:disconnected 31:disconnected 21:disconnected");
}

/* Nobody else could tell the path to a server that is cut off. */
Test(creates, the_path_of_a_waiting_request_outlasts_the_session)
{
	static struct vol_req fsync = {.op = VOL_FSYNC, .ino = FILE_INO};
	char path[WAIT_PATH_BYTES];
	struct vol_req *other;

	w.dir_size = 1;
	create_ahead();
	submit(&fsync);
	w.mute = true;
	pass(5 * NSEC_SEC);
	other = lookup(1, "other");
	waits_for(&fsync, "session");
	cr_assert_str_eq(vol_wait_path(w.volume, &fsync, path), "/dir/f");
	cr_assert_str_eq(vol_wait_path(w.volume, other, path), "/other");
}
