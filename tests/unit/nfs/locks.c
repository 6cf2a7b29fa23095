/* Locks and names by version 4, with the catalog's leader played by the test. */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "access-server/nfs/v4/compound.h"
#include "common/base/bytes.h"
#include "tests/unit/names/world.h"
#include "tests/unit/nfs/calls.h"

#define INO ((uint64_t)5)

static void begin(void)
{
	world_up();
	compounds_begin(&w.env, w.volume, w.session);
	client_known(1);
}

static void end(void)
{
	world_down();
	calls_end();
}

TestSuite(nfs_locks, .init = begin, .fini = end);

static struct span name_of(const char *s)
{
	return (struct span){(const uint8_t *)s, (uint32_t)strlen(s)};
}

static void complete(void)
{
	cr_assert_eq(SEND(TASK(reclaim_complete, .one_fs = false))->status, NFS4_OK);
}

/* Answers what a step may have to ask for first. */
static void inode_known(uint64_t ino, uint32_t mode)
{
	settle();
	while (find_asked(MSG_TYPE_q_inode)) {
		answer_inode(MSG_TYPE_q_inode, STATUS_OK, ino, mode, true);
		settle();
	}
}

static struct nfs4_stateid opened_file(void)
{
	struct sent *s = SEND(TASK(putfh, .fh = fh_of(INO)),
	                      TASK(open, .access = 3, .owner = owner_named("a"),
	                           .claim = {.type = NFS4_CLAIM_PREVIOUS}));

	inode_known(INO, S_IFREG | 0644);
	cr_assert(s->done);
	cr_assert_eq(s->status, NFS4_OK);
	return result(s, 2).open.stateid;
}

static struct sent *lock_file(struct nfs4_stateid open, uint32_t type, bool reclaim)
{
	struct sent *s = SEND(TASK(putfh, .fh = fh_of(INO)),
	                      TASK(lock, .type = type, .reclaim = reclaim, .offset = 10, .length = 5,
	                           .locker = {.first = true, .stateid = open,
	                                      .owner = owner_named("me")}));

	settle();
	return s;
}

static const struct msg_op_lock *lock_asked(void)
{
	const struct asked *a = find_asked(MSG_TYPE_op_lock);

	cr_assert_not_null(a);
	return &a->m.op_lock;
}

Test(nfs_locks, a_lock_is_the_catalogs_and_goes_with_the_open)
{
	struct nfs4_stateid open = opened_file();
	struct sent *s;
	uint64_t owner;

	complete();
	s = lock_file(open, NFS4_LOCK_WRITE, false);
	cr_assert(!s->done, "the catalog decides");
	cr_assert_eq(lock_asked()->type, F_WRLCK);
	cr_assert(lock_asked()->start == 10 && lock_asked()->end == 14 && lock_asked()->ino == INO);
	owner = lock_asked()->owner;
	answer_status(MSG_TYPE_op_lock, STATUS_OK);
	settle();
	cr_assert_eq(s->status, NFS4_OK);
	cr_assert_eq(SEND(TASK(close, .stateid = open))->status, NFS4_OK);
	settle();
	cr_assert_eq(lock_asked()->type, F_UNLCK);
	cr_assert_eq(lock_asked()->owner, owner);
	answer_status(MSG_TYPE_op_lock, STATUS_OK);
	settle();
}

Test(nfs_locks, who_is_in_the_way_is_told)
{
	struct nfs4_stateid open = opened_file();
	struct sent *s;

	complete();
	s = lock_file(open, NFS4_LOCK_READ_WAITING, false);
	answer_status(MSG_TYPE_op_lock, STATUS_AGAIN);
	settle();
	answer_lock(STATUS_OK, F_WRLCK);
	settle();
	cr_assert_eq(s->status, NFS4_DENIED);
	cr_assert_eq(result(s, 2).lock.denied.type, NFS4_LOCK_WRITE);
	cr_assert_eq(HASH_COUNT(server->v4.states), 1, "nothing stays of the owner");
}

static struct sent *test_lock(enum status status, uint8_t type)
{
	struct sent *s = SEND(TASK(putfh, .fh = fh_of(INO)),
	                      TASK(lockt, .type = NFS4_LOCK_WRITE, .offset = 10, .length = 5,
	                           .owner = owner_named("me")));

	inode_known(INO, S_IFREG | 0644);
	cr_assert(!s->done, "the catalog knows");
	answer_lock(status, type);
	settle();
	return s;
}

/* fcntl(2) with F_GETLK. */
Test(nfs_locks, who_asks_for_a_lock_gets_none)
{
	struct sent *s;

	complete();
	cr_assert_eq(test_lock(STATUS_OK, F_UNLCK)->status, NFS4_OK);
	s = test_lock(STATUS_OK, F_RDLCK);
	cr_assert_eq(s->status, NFS4_DENIED);
	cr_assert_eq(result(s, 2).lockt.denied.type, NFS4_LOCK_READ);
	cr_assert_null(find_asked(MSG_TYPE_op_lock));
	s = SEND(TASK(putfh, .fh = fh_of(INO)),
	         TASK(lockt, .type = NFS4_LOCK_READ, .owner = owner_named("me")));
	cr_assert_eq(s->status, NFS4_INVAL, "a lock of nothing");
}

/* The dead server's session still has it: the client asks again. If it is not free after that, somebody else
 * was faster. */
Test(nfs_locks, a_lock_is_claimed_until_the_dead_servers_session_has_ended)
{
	struct nfs4_stateid open = opened_file();
	struct sent *s = lock_file(open, NFS4_LOCK_WRITE, true);

	answer_status(MSG_TYPE_op_lock, STATUS_AGAIN);
	settle();
	answer_lock(STATUS_OK, F_WRLCK);
	settle();
	cr_assert_eq(s->status, NFS4_DELAY);
	pass(21 * NSEC_SEC);
	s = lock_file(open, NFS4_LOCK_WRITE, true);
	answer_status(MSG_TYPE_op_lock, STATUS_AGAIN);
	settle();
	answer_lock(STATUS_OK, F_WRLCK);
	settle();
	cr_assert_eq(s->status, NFS4_STALE);
	complete();
	cr_assert_eq(lock_file(open, NFS4_LOCK_WRITE, true)->status, NFS4_NO_GRACE);
}

Test(nfs_locks, a_claim_waits_longer_where_sessions_last_longer)
{
	struct nfs4_stateid open = opened_file();
	struct sent *s;

	w.session_ms = 40000;
	pass(NSEC_SEC);
	nfs_tick(server, w.now);
	pass(45 * NSEC_SEC);
	s = lock_file(open, NFS4_LOCK_WRITE, true);
	answer_status(MSG_TYPE_op_lock, STATUS_AGAIN);
	settle();
	answer_lock(STATUS_OK, F_WRLCK);
	settle();
	cr_assert_eq(s->status, NFS4_DELAY);
}

/* The catalog remembers whose it was, by a number that is the same at every server. The client must not go on
 * without its lock. */
Test(nfs_locks, a_lock_that_somebody_had_meanwhile_is_lost)
{
	struct nfs4_stateid open = opened_file();
	struct sent *s = lock_file(open, NFS4_LOCK_WRITE, true);
	const uint32_t pid = lock_asked()->pid;

	cr_assert_eq(lock_asked()->wait, LOCK_CLAIMS);
	cr_assert(pid & LOCK_PID_CLAIMABLE);
	answer_status(MSG_TYPE_op_lock, STATUS_LOST);
	settle();
	cr_assert_eq(s->status, NFS4_STALE);
	s = SEND(TASK(putfh, .fh = fh_of(INO)), TASK(write, .stateid = open, .data = name_of("x")));
	cr_assert_eq(s->status, NFS4_STALE);

	end();
	begin();
	(void)lock_file(opened_file(), NFS4_LOCK_WRITE, true);
	cr_assert_eq(lock_asked()->pid, pid, "at another server");
	answer_status(MSG_TYPE_op_lock, STATUS_OK);
	settle();
}

/* --- names --- */

static uint32_t put_dirent(uint8_t *p, uint64_t ino, uint64_t cookie, const char *name)
{
	const uint16_t len = (uint16_t)strlen(name);

	put_u64le(p, ino);
	put_u64le(p + 8, cookie);
	put_u32le(p + 16, S_IFREG);
	put_u16le(p + 20, len);
	memcpy(p + 22, name, len);
	return 22u + len;
}

/* Version 4 has no "." and "..", and every attribute that is asked for, or an error in its place. */
Test(nfs_locks, a_listing_has_names_alone_that_lead_on)
{
	struct nfs4_bitmap want = {{1u << NFS4_ATTR_size | 1u << NFS4_ATTR_rdattr_error}};
	struct sent *s = SEND(TASK(putrootfh), TASK(readdir, .dir_count = 4096, .count = 4096, .mask = want));
	uint8_t records[128];
	uint32_t len = put_dirent(records, 1, 1, ".");
	struct nfs4_entry e;
	struct xdr_in in;
	struct nfs4_res r;

	len += put_dirent(records + len, 1, 2, "..");
	len += put_dirent(records + len, 7, 3, "f");
	inode_known(FILE_ROOT, S_IFDIR | 0755);
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, records, len, true, 0);
	settle();
	if (find_asked(MSG_TYPE_q_inodes))
		answer_status(MSG_TYPE_q_inodes, STATUS_NOT_FOUND);
	settle();
	cr_assert(s->done);
	cr_assert_eq(s->status, NFS4_OK);
	r = result(s, 2);
	in = xdr_in(r.readdir.entries.p, r.readdir.entries.len);
	cr_assert(nfs4_get_entry(&in, &e));
	cr_assert(e.name.len == 1 && e.name.p[0] == 'f' && e.cookie == 3);
	cr_assert_eq(e.attr.mask.word[0], 1u << NFS4_ATTR_rdattr_error, "its size is not known here");
	cr_assert(!nfs4_get_entry(&in, &e));
	cr_assert(r.readdir.eof);
}

/* Without rdattr_error there is no way to leave attributes out. A file that is gone meanwhile is not listed. */
Test(nfs_locks, a_listing_fetches_attributes_for_a_client_that_takes_no_errors)
{
	const struct nfs4_bitmap want = {{1u << NFS4_ATTR_size}};
	struct sent *s = SEND(TASK(putrootfh), TASK(readdir, .dir_count = 4096, .count = 4096, .mask = want));
	uint8_t records[128];
	const uint32_t gone = put_dirent(records, 6, 3, "e");
	const uint32_t len = gone + put_dirent(records + gone, 7, 4, "f");
	struct nfs4_attrs attrs;
	struct nfs4_entry e;
	struct xdr_in in;
	struct nfs4_res r;

	inode_known(FILE_ROOT, S_IFDIR | 0755);
	w.size = 123;
	w.state = INODE_CLEAN;
	for (unsigned i = 0; i < 20 && !s->done; i++) {
		const struct asked *list = find_asked(MSG_TYPE_q_readdir), *one = find_asked(MSG_TYPE_q_inode);
		const uint64_t cookie = list ? list->m.q_readdir.cookie : 0;
		const uint32_t skip = cookie < 3 ? 0 : cookie == 3 ? gone : len;

		if (list)
			answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, records + skip, len - skip, true, 0);
		else if (one)
			answer_inode(MSG_TYPE_q_inode, one->m.q_inode.ino == 7 ? STATUS_OK : STATUS_STALE,
			             one->m.q_inode.ino, S_IFREG | 0644, false);
		else if (find_asked(MSG_TYPE_q_inodes))
			answer_status(MSG_TYPE_q_inodes, STATUS_NOT_FOUND);
		settle();
	}
	r = result(s, 2);
	in = xdr_in(r.readdir.entries.p, r.readdir.entries.len);
	cr_assert(nfs4_get_entry(&in, &e));
	cr_assert_eq(e.name.p[0], 'f');
	cr_assert_eq(nfs4_get_attrs(&e.attr, &attrs), NFS4_OK);
	cr_assert_eq(attrs.size, 123);
	cr_assert(!nfs4_get_entry(&in, &e) && r.readdir.eof);
}

/* The client was told that its session is unknown, and has claimed what it had: what it asks for then may have
 * been done by the server that died. Later it has not. */
Test(nfs_locks, a_remove_that_another_server_may_have_done_succeeds)
{
	for (unsigned late = 0; late < 2; late++) {
		struct sent *s;

		calls_resent = true;
		if (!late)
			complete();
		s = SEND(TASK(putrootfh), TASK(remove, .name = name_of("f")));
		inode_known(FILE_ROOT, S_IFDIR | 0755);
		answer_status(MSG_TYPE_op_unlink, STATUS_NOT_FOUND);
		settle();
		cr_assert_eq(s->status, late ? NFS4_NOENT : NFS4_OK);
		pass(2 * NSEC_SEC);
	}
	calls_resent = false;
}

/* Linux sends with an exclusive OPEN what suppattr_exclcreat names, and later only the times. */
Test(nfs_locks, what_is_made_exclusively_has_the_mode_that_was_asked_for)
{
	static const uint8_t mode[] = {0, 0, 1, 0xa0}; /* 0640 */
	struct nfs4_bitmap want = {{0}}, only = {{0}};
	const struct asked *make;
	struct nfs4_attrs attrs;
	struct nfs4_res r;
	struct sent *s;

	complete();
	nfs4_add(&want, NFS4_ATTR_suppattr_exclcreat);
	nfs4_add(&only, NFS4_ATTR_mode);
	s = SEND(TASK(putrootfh), TASK(getattr, .mask = want));
	inode_known(FILE_ROOT, S_IFDIR | 0755);
	r = result(s, 2);
	cr_assert_eq(nfs4_get_attrs(&r.getattr.attr, &attrs), NFS4_OK);
	cr_assert_eq(memcmp(&attrs.suppattr_exclcreat, &only, sizeof(only)), 0);
	(void)SEND(TASK(putrootfh),
	           TASK(open, .access = 2, .owner = owner_named("a"), .claim = {.name = name_of("f")},
	                .how = {.mode = NFS4_CREATE_EXCLUSIVE_ATTR, .verifier = 7,
	                        .attr = {only, {mode, sizeof(mode)}}}));
	inode_known(FILE_ROOT, S_IFDIR | 0755);
	answer_status(MSG_TYPE_q_lookup, STATUS_NOT_FOUND);
	settle();
	make = find_asked(MSG_TYPE_op_create);
	cr_assert_not_null(make);
	cr_assert_eq(make->m.op_create.mode, S_IFREG | 0640u);
}

/* The names of owner and group are made where the values of all attributes are. */
Test(nfs_locks, many_attributes_at_once_keep_the_owner)
{
	static const enum nfs4_attr_number asked[] = {
		NFS4_ATTR_supported, NFS4_ATTR_change, NFS4_ATTR_size, NFS4_ATTR_fsid, NFS4_ATTR_filehandle,
		NFS4_ATTR_fileid, NFS4_ATTR_maxfilesize, NFS4_ATTR_maxread, NFS4_ATTR_maxwrite, NFS4_ATTR_mode,
		NFS4_ATTR_numlinks, NFS4_ATTR_owner, NFS4_ATTR_owner_group, NFS4_ATTR_time_modify,
	};
	struct nfs4_bitmap want = {{0}};
	struct nfs4_attrs attrs;
	struct nfs4_res r;
	struct sent *s;

	complete();
	for (unsigned i = 0; i < ARRAY_LEN(asked); i++)
		nfs4_add(&want, asked[i]);
	s = SEND(TASK(putrootfh), TASK(getattr, .mask = want));
	inode_known(FILE_ROOT, S_IFDIR | 0755);
	r = result(s, 2);
	cr_assert_eq(nfs4_get_attrs(&r.getattr.attr, &attrs), NFS4_OK);
	cr_assert_eq(attrs.fileid, FILE_ROOT);
	cr_assert_eq(attrs.mode, 0755u);
	cr_assert(attrs.owner.len == 1 && attrs.owner.p[0] == '0');
	cr_assert(attrs.owner_group.len == 1 && attrs.owner_group.p[0] == '0');
}
