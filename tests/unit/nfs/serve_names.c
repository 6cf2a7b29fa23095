/* Names over NFS, with the leader played by the test. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <sys/stat.h>

#include "access-server/nfs/shared.h"
#include "common/base/bytes.h"
#include "tests/unit/names/world.h"
#include "tests/unit/nfs/calls.h"

#define DIR_MODE (S_IFDIR | 0755)

static void begin(void)
{
	static const struct nfs_config config = {.cluster = 9, .clients = ""};

	world_up();
	server = nfs_new(&w.env, w.volume, w.session, &config);
}

static void end(void)
{
	world_down();
	calls_end();
}

TestSuite(nfs_names, .init = begin, .fini = end);

static struct span name_of(const char *s)
{
	return (struct span){(const uint8_t *)s, (uint32_t)strlen(s)};
}

static struct nfs3_fh root(void)
{
	return handle_make(server, FILE_ROOT, 0);
}

static struct sent *removes(unsigned number, const char *name)
{
	union nfs3_args a = {.remove = {.dir = root(), .name = name_of(name)}};
	struct sent *r = call_nfs(number, NFS3_PROC_remove, &a);

	settle();
	return r;
}

/* A client that lost its connection must not hear that the name it removed is not there. */
Test(nfs_names, a_repeated_remove_succeeds)
{
	struct sent *first = removes(1, "f"), *again;

	answer_inode(MSG_TYPE_q_inode, STATUS_OK, FILE_ROOT, DIR_MODE, true);
	settle();
	answer_inode(MSG_TYPE_op_unlink, STATUS_OK, 5, S_IFREG | 0644, false);
	settle();
	expect("ask q_inode\n"
	       "ask unlink 1/f\n");
	cr_assert(first->done);
	cr_assert_eq(first->res.status, NFS3_OK);
	again = removes(1, "f");
	cr_assert(again->done);
	cr_assert_eq(again->res.status, NFS3_OK);
	expect("");
	removes(2, "f"); /* a new one */
	answer_inode(MSG_TYPE_q_inode, STATUS_OK, FILE_ROOT, DIR_MODE, true);
	settle();
	answer_status(MSG_TYPE_op_unlink, STATUS_NOT_FOUND);
	settle();
	expect("ask q_inode\n"
	       "ask unlink 1/f\n");
}

static uint64_t reply_bytes(void)
{
	struct nfs_stats stats;

	nfs_get_stats(server, &stats);
	return stats.reply_bytes;
}

Test(nfs_names, the_reply_cache_counts_each_change_once)
{
	union nfs3_args no_handle = {.remove.name = name_of("f")}, look = {0};
	uint64_t one;

	call_nfs(1, NFS3_PROC_getattr, &look);
	settle();
	cr_assert_eq(reply_bytes(), 0);
	call_nfs(2, NFS3_PROC_remove, &no_handle);
	settle();
	one = reply_bytes();
	cr_assert_geq(one, sizeof(struct nfs3_res));
	call_nfs(2, NFS3_PROC_remove, &no_handle);
	call_nfs(3, NFS3_PROC_remove, &no_handle);
	settle();
	cr_assert_eq(reply_bytes(), 2 * one);
}

/* The first server removed it and died: the second one does not complain. */
Test(nfs_names, a_remove_that_another_server_may_have_done_succeeds)
{
	struct sent *again;

	calls_resent = true;
	again = removes(1, "f");
	answer_inode(MSG_TYPE_q_inode, STATUS_OK, FILE_ROOT, DIR_MODE, true);
	settle();
	answer_status(MSG_TYPE_op_unlink, STATUS_NOT_FOUND);
	settle();
	cr_assert(again->done);
	cr_assert_eq(again->res.status, NFS3_OK);
	calls_resent = false;
	expect("ask q_inode\n"
	       "ask unlink 1/f\n");
}

static uint32_t put_dirent(uint8_t *p, uint64_t ino, uint64_t cookie, const char *name)
{
	uint16_t len = (uint16_t)strlen(name);

	put_u64le(p, ino);
	put_u64le(p + 8, cookie);
	put_u32le(p + 16, S_IFREG);
	put_u16le(p + 20, len);
	memcpy(p + 22, name, len);
	return 22u + len;
}

static unsigned files_open(void)
{
	struct nfs_stats stats;

	nfs_get_stats(server, &stats);
	return (unsigned)stats.open_files;
}

/* Its space comes back at once, though a client has just written it. */
Test(nfs_names, a_file_that_is_replaced_is_not_kept_open)
{
	union nfs3_args make = {.create = {.dir = root(), .name = name_of("old")}};
	union nfs3_args move = {.rename = {.from_dir = root(), .from_name = name_of("new"), .to_dir = root(),
	                                   .to_name = name_of("old")}};
	struct sent *r = call_nfs(1, NFS3_PROC_create, &make);

	settle();
	answer_inode(MSG_TYPE_q_inode, STATUS_OK, FILE_ROOT, DIR_MODE, true);
	settle();
	answer_inode(MSG_TYPE_q_lookup, STATUS_NOT_FOUND, 0, 0, true);
	settle();
	answer_inode(MSG_TYPE_op_create, STATUS_OK, 6, S_IFREG | 0644, true);
	settle();
	cr_assert(r->done);
	cr_assert_eq(r->res.status, NFS3_OK);
	cr_assert_eq(files_open(), 1);
	r = call_nfs(2, NFS3_PROC_rename, &move);
	settle();
	if (find_asked(MSG_TYPE_q_inode))
		answer_inode(MSG_TYPE_q_inode, STATUS_OK, FILE_ROOT, DIR_MODE, true);
	settle();
	answer_inode(MSG_TYPE_q_lookup, STATUS_OK, 7, S_IFREG | 0644, false);
	settle();
	w.moved = 7;
	w.state = INODE_ORPHAN;
	answer_inode(MSG_TYPE_op_rename, STATUS_OK, 6, S_IFREG | 0644, false);
	settle();
	cr_assert(r->done);
	cr_assert_eq(files_open(), 0);
}

/* Each part goes on where the last one ended, and the last one says so. */
Test(nfs_names, a_listing_comes_in_parts)
{
	uint8_t records[4096];
	uint32_t len = 0;
	uint64_t cookie = 0;
	unsigned parts = 0;
	bool eof = false;
	char name[16];

	for (unsigned i = 1; i <= 20; i++) {
		snprintf(name, sizeof(name), "file%02u", i);
		len += put_dirent(records + len, 100 + i, i, name);
	}
	while (!eof) {
		union nfs3_args a = {.readdir = {.dir = root(), .cookie = cookie, .count = 400}};
		struct sent *r = call_nfs(++parts, NFS3_PROC_readdir, &a);

		settle();
		if (find_asked(MSG_TYPE_q_inode))
			answer_inode(MSG_TYPE_q_inode, STATUS_OK, FILE_ROOT, DIR_MODE, true);
		settle();
		if (find_asked(MSG_TYPE_q_readdir))
			answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, records, len, true, 0);
		settle();
		cr_assert(r->done);
		cr_assert_eq(r->res.status, NFS3_OK);
		cr_assert_leq(r->res.readdir.entries.len, 400);
		eof = r->res.readdir.eof;
		cookie += r->res.readdir.entries.len / 32; /* id, name of 6, cookie, "one more" */
		cr_assert_lt(parts, 10);
	}
	cr_assert_eq(cookie, 20);
	cr_assert_gt(parts, 1);
}

/* On a client that mounts it, a device node would be a way around all permissions. */
Test(nfs_names, only_root_makes_device_nodes)
{
	static const enum nfs3_type devices[] = {NFS3_BLK, NFS3_CHR};
	union nfs3_args a = {.mknod = {.dir = root(), .name = name_of("node")}};

	calls_uid = 1000;
	for (unsigned i = 0; i < ARRAY_LEN(devices); i++) {
		struct sent *r;

		a.mknod.node.type = devices[i];
		r = call_nfs(i, NFS3_PROC_mknod, &a);
		settle();
		cr_assert(r->done);
		cr_assert_eq(r->res.status, NFS3_PERM);
	}
	expect("");
	a.mknod.node.type = NFS3_FIFO;
	call_nfs(2, NFS3_PROC_mknod, &a);
	calls_uid = 0;
	a.mknod.node.type = NFS3_BLK;
	call_nfs(3, NFS3_PROC_mknod, &a);
	expect("ask q_inode\n"
	       "ask q_inode\n");
}

/* MOUNT has no answer that says so. */
Test(nfs_names, a_mount_waits_for_the_cluster)
{
	struct sent *r;

	w.mute = true;
	pass(6 * NSEC_SEC);
	r = call_mount(1, "/images");
	for (unsigned i = 0; i < 12; i++) {
		pass(NSEC_SEC);
		nfs_tick(server, w.now);
	}
	cr_assert(!r->done);
	w.mute = false;
	pass(2 * NSEC_SEC);
	answer_inode(MSG_TYPE_q_lookup, STATUS_OK, 5, DIR_MODE, true);
	settle();
	cr_assert(r->done);
	cr_assert_eq(r->call.res.mount3.status, MOUNT3_OK);
}

Test(nfs_names, names_that_cannot_be_are_not_made)
{
	static const char *const names[] = {"", ".", "..", "a/b"};

	for (unsigned i = 0; i < ARRAY_LEN(names); i++) {
		union nfs3_args a = {.mkdir = {.dir = root(), .name = name_of(names[i])}};
		struct sent *r = call_nfs(i, NFS3_PROC_mkdir, &a);

		settle();
		cr_assert(r->done);
		cr_assert_neq(r->res.status, NFS3_OK, "%s", names[i]);
	}
	expect("");
}

static struct sent *getattr(unsigned number, uint64_t ino, uint32_t era)
{
	union nfs3_args a = {.getattr = {handle_make(server, ino, era)}};
	struct sent *r = call_nfs(number, NFS3_PROC_getattr, &a);

	settle();
	return r;
}

/* It was cut off from that one, and others have written the file since: the catalog remembers it. */
Test(nfs_names, who_has_lost_a_file_at_another_server_is_refused)
{
	static uint8_t note[AWAY_BYTES_MAX];
	struct sent *other;

	w.note = (struct span){note, (uint32_t)away_encode(&(struct away){{{.ino = 5, .era = 7}}, 1}, note)};
	cr_assert_eq(getattr(1, 5, 0)->res.status, NFS3_STALE);
	expect("");
	other = getattr(2, 6, 0);
	answer_inode(MSG_TYPE_q_inode, STATUS_OK, 6, S_IFREG | 0644, true);
	settle();
	cr_assert_eq(other->res.status, NFS3_OK);
	other = getattr(3, 5, 7);
	answer_inode(MSG_TYPE_q_inode, STATUS_OK, 5, S_IFREG | 0644, true);
	settle();
	cr_assert_eq(other->res.status, NFS3_OK, "it has looked the file up again");
	w.note.len = 0;
	calls_from = 2;
	cr_assert_eq(getattr(4, 5, 0)->res.status, NFS3_OK, "another client");
	calls_from = 1;
}

/* --- handles after a takeover (trap L6) --- */

#define TAKEN ((uint64_t)5)

/* The root has one entry, "f", of that type and of generation 2. */
static const struct sent *with_taken(uint32_t type, enum nfs3_proc proc, union nfs3_args a)
{
	static unsigned number;
	const struct sent *s = call_nfs(++number, proc, &a);
	uint8_t page[32];

	for (unsigned i = 0; i < 10 && !s->done; i++) {
		const struct asked *inode = find_asked(MSG_TYPE_q_inode);
		const struct asked *list = find_asked(MSG_TYPE_q_readdir);
		const bool of_root = inode && inode->m.q_inode.ino == FILE_ROOT;

		w.generation = of_root ? 0 : 2;
		if (inode)
			answer_inode(MSG_TYPE_q_inode, STATUS_OK, inode->m.q_inode.ino,
			             of_root ? DIR_MODE : type | 0644, true);
		else if (list)
			answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page,
			             list->m.q_readdir.cookie ? 0 : put_dirent(page, TAKEN, 3, "f"), true, 0);
		else if (find_asked(MSG_TYPE_q_lookup))
			answer_inode(MSG_TYPE_q_lookup, STATUS_OK, TAKEN, type | 0644, true);
		else if (find_asked(MSG_TYPE_q_inodes))
			answer_bytes(MSG_TYPE_q_inodes, STATUS_OK, page, 0, false, 0);
		settle();
	}
	cr_assert(s->done, "%s", w.trace);
	cr_assert_eq(s->res.status, NFS3_OK);
	return s;
}

static struct nfs3_entry listed(uint32_t type)
{
	const union nfs3_args a = {.readdirplus = {.dir = root(), .count = 4096}};
	struct xdr_in in = with_taken(type, NFS3_PROC_readdirplus, a)->in;
	struct nfs3_entry e;

	cr_assert(nfs3_get_entry(&in, &e, true));
	cr_assert_eq(e.fileid, TAKEN);
	return e;
}

static void expect_generation(struct nfs3_fh fh, uint16_t generation)
{
	const struct nfs3_fh want = handle_with_generation(handle_make(server, TAKEN, 0), generation);

	cr_assert_eq(fh.len, want.len);
	cr_assert_arr_eq(fh.data, want.data, want.len);
}

static void look_up_taken(uint32_t type)
{
	const union nfs3_args a = {.lookup = {.dir = root(), .name = name_of("f")}};

	expect_generation(with_taken(type, NFS3_PROC_lookup, a)->res.lookup.file, 2);
}

Test(nfs_names, lookup_and_create_give_a_handle_of_the_files_generation)
{
	const union nfs3_args a = {.create = {.dir = root(), .name = name_of("f")}};

	w.state = INODE_CLEAN;
	look_up_taken(S_IFREG);
	expect_generation(with_taken(S_IFREG, NFS3_PROC_create, a)->res.create.file.fh, 2);
}

/* The attributes of a FIFO are cached without a lease on data. */
Test(nfs_names, a_listing_gives_that_handle_or_none)
{
	expect_generation(listed(S_IFIFO).fh.fh, 0); /* no file can have had a takeover */
	w.settings = 1;
	pass(NSEC_SEC);
	cr_assert_not(listed(S_IFIFO).fh.known);
	look_up_taken(S_IFIFO);
	expect_generation(listed(S_IFIFO).fh.fh, 2);
}
