/* POSIX ACLs: valid ones, their place beside the mode, and what new files inherit. */
#include "tests/unit/catalog/world.h"

#include "hint-server/catalog/names/acl.h"

enum { OWNER = 1, USER = 2, GROUP = 4, NAMED_GROUP = 8, MASK = 16, OTHERS = 32 };

static uint64_t f, d;
static uint8_t buffer[2][ACL_BYTES_MAX + 8];

static void setup(void)
{
	world_setup();
	f = make(w.a, FILE_ROOT, "f", S_IFREG | 0644);
	d = make(w.a, FILE_ROOT, "d", S_IFDIR | 0755);
}

TestSuite(catalog_acls, .init = setup, .fini = world_teardown);

/* Pairs of tag and rights, ended by 0; named ones get ids from 100 on. Two may be in use. */
static struct span acl(const unsigned *entries)
{
	static unsigned turn;
	uint8_t *p = buffer[turn++ % 2];
	uint32_t len = 4, id = 100;

	put_u32le(p, 2);
	for (; entries[0]; entries += 2, len += 8) {
		put_u16le(p + len, (uint16_t)entries[0]);
		put_u16le(p + len + 2, (uint16_t)entries[1]);
		put_u32le(p + len + 4, entries[0] & (USER | NAMED_GROUP) ? id++ : UINT32_MAX);
	}
	return (struct span){p, len};
}
#define ACL(...) acl((const unsigned[]){__VA_ARGS__, 0})
#define MODE_640 ACL(OWNER, 6, GROUP, 4, OTHERS, 0)

static enum status set_by(session_id_t by, uint64_t ino, const char *name, struct span value, uint32_t flags)
{
	struct msg op = {
		.type = MSG_TYPE_op_setxattr,
		.op_setxattr = {
			.session = by, .ino = ino, .name = text(name), .value = value, .flags = flags, .now = 9,
		},
	};

	return apply(&op);
}

static enum status set(uint64_t ino, const char *name, struct span value)
{
	enum status status = set_by(w.a, ino, name, value, 0);

	world_check();
	return status;
}

static void expect_acl(uint64_t ino, const char *name, struct span want)
{
	struct msg q = {.type = MSG_TYPE_q_getxattr, .q_getxattr = {.ino = ino, .name = text(name)}};

	cr_assert_eq(query(&q), want.len ? STATUS_OK : STATUS_NO_ATTR);
	cr_assert_eq(w.reply.m.r_bytes.bytes.len, want.len);
	if (want.len)
		cr_assert_arr_eq(w.reply.m.r_bytes.bytes.p, want.p, want.len);
}

static uint32_t mode_of(uint64_t ino)
{
	return inode_of(ino).fields.mode & 07777;
}

static unsigned state_of(uint64_t ino)
{
	return inode_of(ino).fields.state & (INODE_ACL | INODE_DEFAULT_ACL);
}

Test(catalog_acls, only_sound_ones_are_taken)
{
	const struct span none = {0}, cut = {ACL(OWNER, 6, GROUP, 4, OTHERS, 4).p, 27};

	cr_assert_eq(set(f, XATTR_ACL, none), STATUS_INVALID);
	cr_assert_eq(set(f, XATTR_ACL, cut), STATUS_INVALID);
	cr_assert_eq(set(f, XATTR_ACL, text("12345678901234567890123456789")), STATUS_INVALID);
	cr_assert_eq(set(f, XATTR_ACL, ACL(OWNER, 6, OTHERS, 4)), STATUS_INVALID);
	cr_assert_eq(set(f, XATTR_ACL, ACL(OWNER, 8, GROUP, 4, OTHERS, 4)), STATUS_INVALID);
	cr_assert_eq(set(f, XATTR_ACL, ACL(OWNER, 6, GROUP, 4, GROUP, 4, OTHERS, 4)), STATUS_INVALID);
	cr_assert_eq(set(f, XATTR_ACL, ACL(GROUP, 6, OWNER, 4, OTHERS, 4)), STATUS_INVALID);
	cr_assert_eq(set(f, XATTR_ACL, ACL(OWNER, 6, 3, 4, GROUP, 4, OTHERS, 4)), STATUS_INVALID);
	cr_assert_eq(set(f, XATTR_ACL, ACL(OWNER, 6, USER, 4, GROUP, 4, OTHERS, 4)), STATUS_INVALID);
	cr_assert_eq(set(f, XATTR_DEFAULT_ACL, MODE_640), STATUS_INVALID, "of a file");
	cr_assert_eq(set_by(w.a, d, XATTR_DEFAULT_ACL, MODE_640, XATTR_FLAG_KILL_SGID), STATUS_INVALID);
	cr_assert_eq(state_of(f) | state_of(d), 0);
}

Test(catalog_acls, the_mode_and_the_acl_follow_one_another)
{
	struct msg op = {.type = MSG_TYPE_op_setattr,
	                 .op_setattr = {.session = w.a, .ino = f, .valid = SETATTR_MODE, .mode = 0501}};

	cr_assert_eq(set(f, XATTR_ACL, ACL(OWNER, 7, USER, 6, GROUP, 1, MASK, 4, OTHERS, 2)), STATUS_OK);
	cr_assert_eq(mode_of(f), 0742, "the group's bits are the mask");
	cr_assert_eq(state_of(f), INODE_ACL);
	cr_assert_eq(apply(&op), STATUS_OK);
	cr_assert_eq(w.reply.m.r_inode.state & INODE_ACL, INODE_ACL);
	world_check();
	expect_acl(f, XATTR_ACL, ACL(OWNER, 5, USER, 6, GROUP, 1, MASK, 0, OTHERS, 1));
	cr_assert_eq(set(f, XATTR_ACL, MODE_640), STATUS_OK);
	cr_assert_eq(mode_of(f), 0640);
	cr_assert_eq(state_of(f), 0, "one that says no more than the mode is none");
	expect_acl(f, XATTR_ACL, (struct span){0});
}

Test(catalog_acls, flags_outlive_a_lease)
{
	cr_assert_eq(set(f, XATTR_ACL, ACL(OWNER, 7, USER, 6, GROUP, 1, MASK, 4, OTHERS, 2)), STATUS_OK);
	cr_assert_eq(lease(w.b, f, LEASE_EXCLUSIVE), STATUS_OK);
	cr_assert_eq(release(w.b, f, 1, true), STATUS_OK);
	cr_assert_eq(state_of(f), INODE_ACL);
}

Test(catalog_acls, setgid_goes_or_comes_with_an_acl_as_with_a_mode)
{
	struct msg op = {.type = MSG_TYPE_op_setattr,
	                 .op_setattr = {.session = w.a, .ino = f, .valid = SETATTR_MODE, .mode = 02644}};

	cr_assert_eq(apply(&op), STATUS_OK);
	cr_assert_eq(lease(w.b, f, LEASE_EXCLUSIVE), STATUS_OK);
	cr_assert_eq(set(f, XATTR_ACL, ACL(OWNER, 6, GROUP, 5, OTHERS, 0)), STATUS_BUSY,
	             "its holder would not know that it has to take setgid away");
	cr_assert_eq(set_by(w.a, f, XATTR_ACL, ACL(OWNER, 6, GROUP, 5, OTHERS, 0), XATTR_FLAG_KILL_SGID),
	             STATUS_OK);
	cr_assert_eq(mode_of(f), 0650);
}

static uint32_t made(const char *name, uint32_t mode, uint16_t umask)
{
	struct msg op = {
		.type = MSG_TYPE_op_create,
		.op_create = {
			.session = w.a, .dir = d, .name = text(name), .mode = mode, .umask = umask, .now = NOW,
			.home = 2,
		},
	};

	if (S_ISLNK(mode))
		op.op_create.value = text("target");
	cr_assert_eq(apply(&op), STATUS_OK);
	world_check();
	return w.reply.m.r_inode.mode & 07777;
}

#define WHOLE ACL(OWNER, 7, USER, 7, GROUP, 5, MASK, 7, OTHERS, 1)

Test(catalog_acls, a_default_acl_takes_the_place_of_the_umask)
{
	cr_assert_eq(made("before", S_IFREG | 0666, 027), 0640);
	cr_assert_eq(set(d, XATTR_DEFAULT_ACL, WHOLE), STATUS_OK);
	cr_assert_eq(mode_of(d), 0755, "its own rights stay");
	cr_assert_eq(made("file", S_IFREG | 0666, 077), 0660);
	cr_assert_eq(w.reply.m.r_inode.state & (INODE_ACL | INODE_DEFAULT_ACL), INODE_ACL);
	expect_acl(w.reply.m.r_inode.ino, XATTR_ACL, ACL(OWNER, 6, USER, 7, GROUP, 5, MASK, 6, OTHERS, 0));
	cr_assert_eq(made("dir", S_IFDIR | 0777, 077), 0771);
	cr_assert_eq(w.reply.m.r_inode.state & (INODE_ACL | INODE_DEFAULT_ACL), INODE_ACL | INODE_DEFAULT_ACL);
	expect_acl(w.reply.m.r_inode.ino, XATTR_DEFAULT_ACL, WHOLE);
	cr_assert_eq(made("", S_IFREG | 0600, 077), 0600, "without a name");
	cr_assert_eq(w.reply.m.r_inode.state & INODE_ACL, INODE_ACL);
	cr_assert_eq(made("link", S_IFLNK | 0777, 0), 0777);
	cr_assert_eq(w.reply.m.r_inode.state & INODE_ACL, 0);
	cr_assert_eq(set(d, XATTR_DEFAULT_ACL, ACL(OWNER, 6, GROUP, 6, OTHERS, 0)), STATUS_OK);
	cr_assert_eq(made("small", S_IFREG | 0644, 077), 0640);
	cr_assert_eq(w.reply.m.r_inode.state & INODE_ACL, 0);
}
