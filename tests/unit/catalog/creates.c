/* Files that an access server made by itself, in directories that it has for itself (op_delegation.c). */
#include "tests/unit/catalog/world.h"

#include "common/wire/new_file.h"

TestSuite(catalog_creates, .init = world_setup, .fini = world_teardown);

static uint8_t files[4096];
static uint32_t files_len;
static uint64_t first, end;

static const struct msg_r_hold *reply(void)
{
	cr_assert_eq(w.reply.m.type, MSG_TYPE_r_hold);
	return &w.reply.m.r_hold;
}

static enum status hold_used(session_id_t s, uint64_t ino, uint64_t used)
{
	struct msg op = {.type = MSG_TYPE_op_hold, .op_hold = {.session = s, .ino = ino, .used = used}};
	enum status status = apply(&op);

	if (reply()->end > reply()->first) {
		first = reply()->first;
		end = reply()->end;
	}
	return status;
}

static enum status hold(session_id_t s, uint64_t ino)
{
	return hold_used(s, ino, 0);
}

static void add(uint64_t ino, uint64_t dir, const char *name)
{
	struct new_file f = {.ino = ino, .dir = dir, .now = NOW + ino, .mode = S_IFREG | 0640,
	                     .uid = 7, .gid = 8, .name = text(name)};

	files_len = (uint32_t)(new_file_put(&f, files + files_len) - files);
}

static void take_out(uint64_t ino, uint64_t dir, const char *name)
{
	struct new_file f = {.ino = ino, .dir = dir, .now = NOW + 1000, .name = text(name)};

	files_len = (uint32_t)(new_file_put(&f, files + files_len) - files);
}

static void change(struct new_file f)
{
	f.now = NOW + 2000;
	files_len = (uint32_t)(new_file_put(&f, files + files_len) - files);
}

static void link_to(uint64_t ino, uint64_t dir, const char *name)
{
	change((struct new_file){.ino = ino, .dir = dir, .name = text(name), .what = FILE_LINKED});
}

static void rename_to(uint64_t ino, uint64_t dir, const char *name, uint64_t to_dir, const char *to_name)
{
	change((struct new_file){.ino = ino, .dir = dir, .name = text(name), .what = FILE_MOVED,
	                         .to_dir = to_dir, .to_name = text(to_name)});
}

static enum status enter(session_id_t s, uint64_t back)
{
	uint8_t dir[8];
	struct msg op = {.type = MSG_TYPE_op_creates};

	put_u64le(dir, back);
	op.op_creates = (struct msg_op_creates){.session = s, .home = 1, .files = {files, files_len},
	                                        .back = {dir, back ? 8 : 0}};
	files_len = 0;
	return apply(&op);
}

static enum status refused(uint32_t i)
{
	cr_assert_lt(i * REFUSED_FILE_BYTES, reply()->refused.len);
	return (enum status)get_u16le((const uint8_t *)reply()->refused.p + i * REFUSED_FILE_BYTES + 8);
}

Test(catalog_creates, files_are_as_their_maker_said)
{
	uint64_t d = make(w.a, FILE_ROOT, "d", S_IFDIR | 0755);
	struct catalog_inode i;

	cr_assert_eq(hold(w.a, d), STATUS_OK);
	cr_assert_eq(inode_of(d).holder, w.a);
	cr_assert_gt(end, first);
	add(first, d, "one");
	add(first + 1, d, "two");
	cr_assert_eq(enter(w.a, 0), STATUS_OK);
	cr_assert_eq(reply()->refused.len, 0);
	cr_assert_eq(find(d, "one"), first);
	i = inode_of(first + 1);
	cr_assert_eq(i.fields.mode, S_IFREG | 0640);
	cr_assert_eq(i.fields.uid, 7);
	cr_assert_eq(i.fields.epoch, 1);
	cr_assert_eq(i.holder, w.a);
	i = inode_of(d);
	cr_assert_eq(i.fields.size, 2);
	cr_assert_eq(i.fields.mtime, NOW + first + 1);
}

/* What cannot be is refused, file by file, and changes nothing. */
Test(catalog_creates, refuses_what_its_sender_may_not_make)
{
	uint64_t d = make(w.a, FILE_ROOT, "d", S_IFDIR | 0755);
	uint64_t other = make(w.a, FILE_ROOT, "e", S_IFDIR | 0755);

	make(w.a, d, "there", S_IFREG);
	cr_assert_eq(hold(w.a, d), STATUS_OK);
	add(first + 5, d, "ok");
	add(first + 4, d, "older");
	add(end + 5, d, "not given");
	add(first + 6, d, "there");
	add(first + 7, other, "not held");
	add(first + 8, d, "a/b");
	cr_assert_eq(enter(w.a, 0), STATUS_OK);
	cr_assert_eq(reply()->refused.len, 5 * REFUSED_FILE_BYTES);
	cr_assert_eq(refused(0), STATUS_INVALID);
	cr_assert_eq(refused(1), STATUS_INVALID);
	cr_assert_eq(refused(2), STATUS_EXISTS);
	cr_assert_eq(refused(3), STATUS_LOST);
	cr_assert_eq(refused(4), STATUS_INVALID);
	cr_assert_eq(inode_of(d).fields.size, 2);
	add(first + 3, d, "used up");
	cr_assert_eq(enter(w.a, 0), STATUS_OK);
	cr_assert_eq(refused(0), STATUS_INVALID);
}

Test(catalog_creates, files_go_in_the_order_in_which_they_were_removed)
{
	uint64_t d = make(w.a, FILE_ROOT, "d", S_IFDIR | 0755), old = make(w.b, d, "old", S_IFREG);

	cr_assert_eq(hold(w.a, d), STATUS_OK);
	take_out(old, d, "old");
	add(first, d, "old");
	add(first + 1, d, "short");
	take_out(first + 1, d, "short");
	cr_assert_eq(enter(w.a, 0), STATUS_OK);
	cr_assert_eq(reply()->refused.len, 0);
	cr_assert_eq(find(d, "old"), first);
	cr_assert_eq(inode_of(old).fields.nlink, 0);
	cr_assert_eq(inode_of(old).fields.ctime, NOW + 1000);
	cr_assert_eq(inode_of(first + 1).fields.nlink, 0);
	cr_assert_eq(inode_of(d).fields.size, 1);
	cr_assert_eq(inode_of(d).fields.mtime, NOW + 1000);
	cr_assert_eq(gone(old), STATUS_OK);
	world_check();
}

/* A new directory is its maker's alone at once, so there can be files in it. */
Test(catalog_creates, directories_come_and_go)
{
	uint64_t d = make(w.a, FILE_ROOT, "d", S_IFDIR | 0755);
	struct new_file dir = {.now = NOW, .mode = S_IFDIR | 0750, .uid = 7, .name = text("below")};
	uint32_t links = inode_of(d).fields.nlink;

	cr_assert_eq(hold(w.a, d), STATUS_OK);
	dir.ino = first;
	dir.dir = d;
	files_len = (uint32_t)(new_file_put(&dir, files) - files);
	add(first + 1, first, "f");
	cr_assert_eq(enter(w.a, 0), STATUS_OK);
	cr_assert_eq(reply()->refused.len, 0);
	cr_assert_eq(inode_of(first).holder, w.a);
	cr_assert_eq(inode_of(first).fields.mode, S_IFDIR | 0750);
	cr_assert_eq(inode_of(first).fields.nlink, 2);
	cr_assert_eq(inode_of(d).fields.nlink, links + 1);
	world_check();
	take_out(first + 1, first, "f");
	take_out(first, d, "below");
	cr_assert_eq(enter(w.a, first), STATUS_OK);
	cr_assert_eq(reply()->refused.len, 0);
	cr_assert_eq(inode_of(first).fields.nlink, 0);
	cr_assert_eq(inode_of(first).holder, 0);
	cr_assert_eq(inode_of(d).fields.nlink, links);
	cr_assert_eq(gone(first), STATUS_OK);
	world_check();
}

Test(catalog_creates, symbolic_links_have_their_targets)
{
	uint64_t d = make(w.a, FILE_ROOT, "d", S_IFDIR | 0755);
	struct new_file f = {.mode = S_IFLNK | 0777, .name = text("l"), .target = text("over/there")};
	struct msg q = {.type = MSG_TYPE_q_readlink};

	cr_assert_eq(hold(w.a, d), STATUS_OK);
	f.ino = first;
	f.dir = d;
	files_len = (uint32_t)(new_file_put(&f, files) - files);
	cr_assert_eq(enter(w.a, 0), STATUS_OK);
	cr_assert_eq(reply()->refused.len, 0);
	cr_assert_eq(inode_of(first).fields.size, 10);
	cr_assert_eq(inode_of(first).holder, 0);
	q.q_readlink.session = w.b;
	q.q_readlink.ino = first;
	cr_assert_eq(query(&q), STATUS_OK);
	cr_assert_eq(w.reply.m.r_bytes.bytes.len, 10);
	cr_assert_arr_eq(w.reply.m.r_bytes.bytes.p, "over/there", 10);
	f.ino = first + 1;
	f.name = text("empty");
	f.target.len = 0;
	files_len = (uint32_t)(new_file_put(&f, files) - files);
	cr_assert_eq(enter(w.a, 0), STATUS_OK);
	cr_assert_eq(refused(0), STATUS_INVALID);
	world_check();
}

/* Who has the directory of the newest name for itself is asked before others are told of the file. */
Test(catalog_creates, files_get_more_names)
{
	uint64_t d = make(w.a, FILE_ROOT, "d", S_IFDIR | 0755), e = make(w.a, FILE_ROOT, "e", S_IFDIR | 0755);
	uint64_t f = make(w.a, d, "f", S_IFREG);

	cr_assert_eq(hold(w.a, d), STATUS_OK);
	cr_assert_eq(hold(w.a, e), STATUS_OK);
	link_to(f, e, "g");
	link_to(f, e, "g");
	link_to(e, d, "dir");
	link_to(999, d, "nothing");
	link_to(f, FILE_ROOT, "not held");
	cr_assert_eq(enter(w.a, 0), STATUS_OK);
	cr_assert_eq(reply()->refused.len, 4 * REFUSED_FILE_BYTES);
	cr_assert_eq(refused(0), STATUS_EXISTS);
	cr_assert_eq(refused(1), STATUS_NOT_PERMITTED);
	cr_assert_eq(refused(2), STATUS_NOT_FOUND);
	cr_assert_eq(refused(3), STATUS_LOST);
	cr_assert_eq(find(e, "g"), f);
	cr_assert_eq(inode_of(f).fields.nlink, 2);
	cr_assert_eq(inode_of(f).fields.ctime, NOW + 2000);
	cr_assert_eq(inode_of(f).parent, e);
	cr_assert_eq(inode_of(e).fields.size, 1);
	world_check();
	take_out(f, d, "f");
	cr_assert_eq(enter(w.a, 0), STATUS_OK);
	cr_assert_eq(inode_of(f).fields.nlink, 1);
	world_check();
}

Test(catalog_creates, attributes_are_set)
{
	uint64_t d = make(w.a, FILE_ROOT, "d", S_IFDIR | 0755), f = make(w.a, d, "f", S_IFREG | 0600);
	uint64_t other = make(w.a, FILE_ROOT, "g", S_IFREG | 0600);
	struct new_file set = {.ino = f, .dir = d, .uid = 11, .gid = 12, .what = FILE_SET, .set_mode = 0644,
	                       .atime = 5, .mtime = 6};

	cr_assert_eq(hold(w.a, d), STATUS_OK);
	change(set);
	set.ino = d;
	set.set_mode = 0700;
	change(set);
	set.ino = other;
	change(set);
	set.dir = FILE_ROOT;
	change(set);
	cr_assert_eq(enter(w.a, 0), STATUS_OK);
	cr_assert_eq(reply()->refused.len, 2 * REFUSED_FILE_BYTES);
	cr_assert_eq(refused(0), STATUS_NOT_FOUND);
	cr_assert_eq(refused(1), STATUS_LOST);
	cr_assert_eq(inode_of(f).fields.mode, S_IFREG | 0644);
	cr_assert_eq(inode_of(f).fields.uid, 11);
	cr_assert_neq(inode_of(f).fields.mtime, 6, "that comes with its lease");
	cr_assert_eq(inode_of(d).fields.mode, S_IFDIR | 0700);
	cr_assert_eq(inode_of(d).fields.mtime, 6);
	world_check();
}

Test(catalog_creates, files_are_renamed_in_one_step)
{
	uint64_t d = make(w.a, FILE_ROOT, "d", S_IFDIR | 0755), e = make(w.a, FILE_ROOT, "e", S_IFDIR | 0755);
	uint64_t old = make(w.a, e, "name", S_IFREG);

	cr_assert_eq(hold(w.a, d), STATUS_OK);
	cr_assert_eq(hold(w.a, e), STATUS_OK);
	add(first, d, "new");
	rename_to(first, d, "new", d, "newer");
	rename_to(first, d, "newer", e, "name");
	add(first + 1, e, "other");
	cr_assert_eq(enter(w.a, 0), STATUS_OK);
	cr_assert_eq(reply()->refused.len, 0);
	cr_assert_eq(find(e, "name"), first);
	cr_assert_eq(inode_of(old).fields.nlink, 0);
	cr_assert_eq(inode_of(first).parent, e);
	cr_assert_eq(inode_of(d).fields.size, 0);
	cr_assert_eq(inode_of(e).fields.size, 2);
	world_check();
	rename_to(first, d, "name", e, "x");
	rename_to(first + 1, e, "name", e, "x");
	rename_to(first, e, "name", FILE_ROOT, "x");
	cr_assert_eq(enter(w.a, 0), STATUS_OK);
	cr_assert_eq(refused(0), STATUS_NOT_FOUND);
	cr_assert_eq(refused(1), STATUS_NOT_FOUND, "another file has the name");
	cr_assert_eq(refused(2), STATUS_LOST);
	cr_assert_eq(find(e, "name"), first);
	world_check();
}

Test(catalog_creates, refuses_what_its_sender_may_not_remove)
{
	uint64_t d = make(w.a, FILE_ROOT, "d", S_IFDIR | 0755), f = make(w.a, d, "f", S_IFREG);
	uint64_t other = make(w.a, FILE_ROOT, "e", S_IFDIR | 0755), g = make(w.a, other, "g", S_IFREG);
	uint64_t below = make(w.a, d, "below", S_IFDIR | 0755);

	make(w.a, below, "h", S_IFREG);
	cr_assert_eq(hold(w.a, d), STATUS_OK);
	take_out(f, d, "absent");
	take_out(g, d, "f");
	take_out(g, other, "g");
	take_out(below, d, "below");
	cr_assert_eq(enter(w.a, 0), STATUS_OK);
	cr_assert_eq(reply()->refused.len, 4 * REFUSED_FILE_BYTES);
	cr_assert_eq(refused(0), STATUS_NOT_FOUND);
	cr_assert_eq(refused(1), STATUS_NOT_FOUND, "another file has the name now");
	cr_assert_eq(refused(2), STATUS_LOST);
	cr_assert_eq(refused(3), STATUS_NOT_EMPTY);
	cr_assert_eq(inode_of(d).fields.size, 2);
	world_check();
}

Test(catalog_creates, one_session_has_a_directory)
{
	uint64_t d = make(w.a, FILE_ROOT, "d", S_IFDIR | 0755), f = make(w.a, FILE_ROOT, "f", S_IFREG);

	cr_assert_eq(hold(w.a, f), STATUS_NOT_DIR);
	cr_assert_eq(hold(w.a, 999), STATUS_STALE);
	cr_assert_eq(hold(w.a, d), STATUS_OK);
	cr_assert_eq(hold(w.a, d), STATUS_OK);
	cr_assert_eq(hold(w.b, d), STATUS_BUSY);
	cr_assert_eq(enter(w.b, d), STATUS_OK, "not its own: stays");
	cr_assert_eq(inode_of(d).holder, w.a);
	add(first, d, "last");
	cr_assert_eq(enter(w.a, d), STATUS_OK);
	cr_assert_eq(find(d, "last"), first);
	cr_assert_eq(inode_of(d).holder, 0);
	cr_assert_eq(hold(w.b, d), STATUS_OK);
}

/* Who changes or looks at it elsewhere has its holder asked first. */
Test(catalog_creates, changes_touch_the_holder)
{
	uint64_t d = make(w.a, FILE_ROOT, "d", S_IFDIR | 0755);
	struct catalog_touch t[CATALOG_TOUCH_MAX];
	struct msg op = {.type = MSG_TYPE_op_create,
	                 .op_create = {.session = w.b, .dir = d, .name = text("x")}};
	struct msg rm = {.type = MSG_TYPE_op_unlink,
	                 .op_unlink = {.session = w.b, .dir = FILE_ROOT, .name = text("d"), .rmdir = 1}};

	cr_assert_eq(hold(w.a, d), STATUS_OK);
	cr_assert_eq(catalog_touches(w.cat, &op, t), 1);
	cr_assert_eq(t[0].holder, w.a);
	cr_assert_eq(catalog_touches(w.cat, &rm, t), 2);
	cr_assert_eq(t[1].holder, w.a);
	op.op_create.session = w.a;
	cr_assert_eq(catalog_touches(w.cat, &op, t), 1);
	cr_assert_eq(t[0].holder, 0);
}

/* The same for who is told how many names a file has: its only one may have been removed there. */
Test(catalog_creates, changes_of_a_file_touch_the_holder_of_its_directory)
{
	uint64_t d = make(w.a, FILE_ROOT, "d", S_IFDIR | 0755), f = make(w.a, d, "f", S_IFREG);
	struct msg op = {.type = MSG_TYPE_op_setattr,
	                 .op_setattr = {.session = w.b, .ino = f, .valid = SETATTR_UID}};
	struct catalog_touch t[CATALOG_TOUCH_MAX];

	cr_assert_eq(catalog_touches(w.cat, &op, t), 1);
	cr_assert_eq(hold(w.a, d), STATUS_OK);
	cr_assert_eq(catalog_touches(w.cat, &op, t), 2);
	cr_assert_eq(t[0].ino, d);
	cr_assert_eq(t[0].holder, w.a);
	op.op_setattr.session = w.a;
	cr_assert_eq(catalog_touches(w.cat, &op, t), 1);
}

/* A15: as long as the session may enter them, its ids are no deleted files; then they are. */
Test(catalog_creates, given_ids_are_not_gone_before_their_session)
{
	uint64_t d = make(w.a, FILE_ROOT, "d", S_IFDIR | 0755);
	uint8_t asked[Q_FILES_BYTES * 2] = {0};
	struct msg q = {.type = MSG_TYPE_q_files};

	cr_assert_eq(hold(w.a, d), STATUS_OK);
	add(first + 1, d, "f");
	cr_assert_eq(enter(w.a, 0), STATUS_OK);
	put_u64le(asked, first); /* will never be used */
	put_u64le(asked + Q_FILES_BYTES, first + 2);
	q.q_files.session = w.b;
	q.q_files.inos = (struct span){asked, sizeof(asked)};
	cr_assert_eq(catalog_id_owner(w.cat, first), 0);
	cr_assert_eq(catalog_id_owner(w.cat, first + 2), w.a);
	cr_assert_eq(query(&q), STATUS_OK);
	cr_assert_eq(w.reply.m.r_bytes.bytes.len, Q_FILES_ANSWER_BYTES);
	cr_assert_eq(get_u64le(w.reply.m.r_bytes.bytes.p), first);
	cr_assert_eq(end_session(w.a), STATUS_OK);
	cr_assert_eq(inode_of(d).holder, 0);
	cr_assert_eq(query(&q), STATUS_OK);
	cr_assert_eq(w.reply.m.r_bytes.bytes.len, 2 * Q_FILES_ANSWER_BYTES);
}

/* The map that places them is kept until they are used or dropped. */
Test(catalog_creates, ids_keep_their_map)
{
	uint64_t d = make(w.a, FILE_ROOT, "d", S_IFDIR | 0755), map;

	cr_assert_eq(hold(w.a, d), STATUS_OK);
	map = reply()->map;
	cr_assert_eq(register_core(77, 1, 1, 0), STATUS_OK, "a new core server: a new map");
	cr_assert_gt(catalog_map(w.cat)->version, map);
	add(first, d, "f");
	cr_assert_eq(enter(w.a, 0), STATUS_OK);
	cr_assert_eq(inode_of(first).fields.map, map);
	cr_assert_eq(remove_name(w.a, d, "f", false), STATUS_OK);
	cr_assert_eq(gone(first), STATUS_OK);
	world_check();
	cr_assert_eq(end_session(w.a), STATUS_OK);
	struct map *m;

	cr_assert_eq(catalog_map_get(w.cat, map, &m), -ENOENT);
}

/* A server that makes a file now and then uses none of the ids of most maps. */
Test(catalog_creates, ids_are_given_for_every_new_map)
{
	uint64_t map;

	cr_assert_eq(hold(w.a, 0), STATUS_OK);
	for (server_id_t core = 77; core < 87; core++) {
		map = reply()->map;
		cr_assert_eq(register_core(core, 1, 1, 0), STATUS_OK);
		cr_assert_eq(hold_used(w.a, 0, end), STATUS_OK);
		cr_assert_gt(reply()->end, reply()->first);
		cr_assert_gt(reply()->map, map);
	}
	world_check();
}

/* A8: blocks of a file with an older id than a disk may be missing there. */
Test(catalog_creates, files_older_than_a_new_disk_are_marked)
{
	uint64_t d = make(w.a, FILE_ROOT, "d", S_IFDIR | 0755);
	struct catalog_server s = {0};

	cr_assert_eq(hold(w.a, d), STATUS_OK);
	while (catalog_server_next(w.cat, s.id, &s) && s.kind != SERVER_CORE)
		;
	cr_assert_eq(register_disk(s.id, 4711, 99, 1, 0), STATUS_OK);
	for (uint64_t i = 0; i < 20; i++) {
		char name[8];

		snprintf(name, sizeof(name), "f%u", (unsigned)i);
		add(first + i, d, name);
	}
	cr_assert_eq(enter(w.a, 0), STATUS_OK);
	for (uint64_t i = 0; i < 20; i++) {
		struct catalog_inode f = inode_of(first + i);
		bool there = f.fields.site0 == s.site || f.fields.site1 == s.site || f.fields.site2 == s.site;

		cr_assert_eq(f.refill != 0, there);
	}
}
