/* What messages may say: answers of the catalog that would mislead a client, and the short forms of releases
 * and new files. */
#include "common/wire/msg_check.h"
#include "common/wire/new_file.h"
#include "common/wire/release.h"
#include "common/wire/stale.h"

#include <criterion/criterion.h>
#include <sys/stat.h>

static struct msg lease(void)
{
	return (struct msg){
		.type = MSG_TYPE_r_lease,
		.r_lease = {
			.granted = LEASE_EXCLUSIVE,
			.mode = 0100644,
			.size = FILE_BYTES_MAX,
			.block_shift = BLOCK_SHIFT_MIN,
			.map = 1,
			.site0 = 1,
			.site1 = 2,
			.site2 = 3,
		},
	};
}

#define REFUSED(field, value) \
	do { \
		struct msg wrong = lease(); \
		wrong.r_lease.field = (value); \
		cr_expect(!msg_reply_ok(&wrong), #field " = " #value); \
		wrong.r_lease.status = STATUS_LOST; \
		cr_expect(msg_reply_ok(&wrong), "nobody reads the rest of a refusal"); \
	} while (0)

Test(reply, a_lease_that_no_catalog_gives_is_refused)
{
	struct msg m = lease();

	cr_assert(msg_reply_ok(&m));
	m.r_lease.block_shift = BLOCK_SHIFT_MAX;
	cr_assert(msg_reply_ok(&m));
	REFUSED(granted, LEASE_EXCLUSIVE + 1);
	REFUSED(mode, 0040755);
	REFUSED(size, FILE_BYTES_MAX + 1);
	REFUSED(block_shift, BLOCK_SHIFT_MIN - 1);
	REFUSED(block_shift, BLOCK_SHIFT_MAX + 1);
	REFUSED(map, 0);
	REFUSED(site0, 0);
	REFUSED(site1, 0);
	m = lease();
	m.r_lease.site2 = 0;
	cr_assert(msg_reply_ok(&m), "two copies");
	m.r_lease.site1 = 0;
	cr_assert(msg_reply_ok(&m), "one copy");
}

Test(reply, only_files_have_blocks_and_sites)
{
	struct msg m = {.type = MSG_TYPE_r_inode, .r_inode = {.mode = 0040755}};

	cr_assert(msg_reply_ok(&m));
	m.r_inode.mode = 0100644;
	cr_assert(!msg_reply_ok(&m));
	m.r_inode.mode = 0040755;
	m.r_inode.size = FILE_BYTES_MAX + 1;
	cr_assert(!msg_reply_ok(&m));
}

static struct msg_op_release plain(void)
{
	return (struct msg_op_release){
		.session = 9,
		.ino = 1,
		.epoch = 2,
		.size = 3,
		.pages = 4,
		.atime = 5,
		.mtime = 6,
		.ctime = 7,
		.told = {2, 8},
		.to = LEASE_NONE,
		.clean = 1,
	};
}

#define NOT_PLAIN(field, value) \
	do { \
		struct msg_op_release longer = plain(); \
		longer.field = (value); \
		cr_expect(!release_is_plain(&longer), #field " = " #value); \
	} while (0)

/* The short form would lose it, and with stale blocks the data that only one replica has. */
Test(release, with_more_to_say_is_not_plain)
{
	struct msg_op_release r = plain();

	cr_assert(release_is_plain(&r));
	NOT_PLAIN(to, LEASE_SHARED);
	NOT_PLAIN(clean, 0);
	NOT_PLAIN(told.epoch, 1);
	NOT_PLAIN(stale.len, STALE_RUN_BYTES);
	NOT_PLAIN(map, 1);
	NOT_PLAIN(from, 1);
	NOT_PLAIN(move_to, 1);
}

Test(release, in_short_says_the_same)
{
	struct msg_op_release r = plain(), *back;
	uint8_t bytes[2 * RELEASE_BYTES];
	struct cursor c = {.p = bytes, .left = sizeof(bytes) - 1};
	struct msg m;

	release_put(&r, bytes);
	release_put(&r, bytes + RELEASE_BYTES);
	cr_assert(release_take(&c, r.session, &m));
	back = &m.op_release;
	cr_assert_eq(m.type, MSG_TYPE_op_release);
	cr_assert_eq(back->session, r.session);
	cr_assert_eq(back->ino, r.ino);
	cr_assert_eq(back->epoch, r.epoch);
	cr_assert_eq(back->size, r.size);
	cr_assert_eq(back->pages, r.pages);
	cr_assert_eq(back->atime, r.atime);
	cr_assert_eq(back->mtime, r.mtime);
	cr_assert_eq(back->ctime, r.ctime);
	cr_assert(version_eq(back->told, r.told));
	cr_assert_eq(back->to, r.to);
	cr_assert(release_is_plain(back));
	cr_assert(!release_take(&c, r.session, &m) && c.bad, "a byte is missing");
}

Test(new_file, in_short_says_the_same)
{
	const struct new_file f = {.ino = 1, .dir = 2, .now = 3, .mode = 4, .uid = 5, .gid = 6,
	                           .block_shift = 7, .name = {(const uint8_t *)"name", 4}};
	uint8_t bytes[NEW_FILE_HEAD_BYTES + 4];
	struct cursor c = {.p = bytes, .left = sizeof(bytes)};
	struct new_file back;

	cr_assert_eq(new_file_put(&f, bytes), bytes + sizeof(bytes));
	cr_assert(new_file_take(&c, &back));
	cr_assert_eq(back.ino, f.ino);
	cr_assert_eq(back.dir, f.dir);
	cr_assert_eq(back.now, f.now);
	cr_assert_eq(back.mode, f.mode);
	cr_assert_eq(back.uid, f.uid);
	cr_assert_eq(back.gid, f.gid);
	cr_assert_eq(back.block_shift, f.block_shift);
	cr_assert_eq(back.name.len, 4);
	cr_assert_arr_eq(back.name.p, "name", 4);
	cr_assert(!new_file_take(&c, &back) && !c.bad, "the end");
	c = (struct cursor){.p = bytes, .left = sizeof(bytes) - 1};
	cr_assert(!new_file_take(&c, &back) && c.bad, "a byte is missing");
}

Test(new_file, so_do_symbolic_links_and_renames)
{
	const struct span name = {(const uint8_t *)"name", 4}, more = {(const uint8_t *)"further", 7};
	const struct new_file link = {.ino = 1, .mode = S_IFLNK | 0777, .name = name, .target = more};
	const struct new_file move = {.ino = 1, .name = name, .what = FILE_MOVED, .to_dir = 9, .to_name = more};
	uint8_t bytes[2 * (NEW_FILE_HEAD_BYTES + 30)];
	const uint8_t *end = new_file_put(&move, new_file_put(&link, bytes));
	struct cursor c = {.p = bytes, .left = (size_t)(end - bytes)};
	struct new_file back;

	cr_assert_eq(c.left, new_file_bytes(&link) + new_file_bytes(&move));
	cr_assert(new_file_take(&c, &back) && new_file_made(&back));
	cr_assert_eq(back.target.len, 7);
	cr_assert_arr_eq(back.target.p, "further", 7);
	cr_assert(new_file_take(&c, &back) && !new_file_made(&back));
	cr_assert_eq(back.what, FILE_MOVED);
	cr_assert_eq(back.to_dir, 9);
	cr_assert_eq(back.to_name.len, 7);
	cr_assert_arr_eq(back.to_name.p, "further", 7);
	cr_assert(!new_file_take(&c, &back) && !c.bad, "the end");
	c = (struct cursor){.p = bytes, .left = (size_t)(end - bytes) - 1};
	cr_assert(new_file_take(&c, &back));
	cr_assert(!new_file_take(&c, &back) && c.bad, "a byte is missing");
}
