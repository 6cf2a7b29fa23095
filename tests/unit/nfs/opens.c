/* Opens that are refused, and files that stay open for those who use them. */
#include <criterion/criterion.h>
#include <sys/stat.h>

#include "access-server/nfs/v4/compound.h"
#include "tests/unit/names/world.h"
#include "tests/unit/nfs/calls.h"

#define INO ((uint64_t)5)
#define WRITTEN_MAX 65536 /* writers.c */

static void begin(void)
{
	world_up();
	compounds_begin(&w.env, w.volume, w.session);
	client_known(1);
	w.size = 100;
	w.state = INODE_CLEAN;
}

static void end(void)
{
	calls_uid = 0;
	world_down();
	calls_end();
}

TestSuite(nfs_opens, .init = begin, .fini = end);

static void answer_looks(void)
{
	settle();
	for (;;) {
		if (find_asked(MSG_TYPE_q_lookup))
			answer_inode(MSG_TYPE_q_lookup, STATUS_OK, INO, S_IFREG | 0644, true);
		else if (find_asked(MSG_TYPE_q_inode))
			answer_inode(MSG_TYPE_q_inode, STATUS_OK,
			             find_asked(MSG_TYPE_q_inode)->m.q_inode.ino == INO ? INO : FILE_ROOT,
			             find_asked(MSG_TYPE_q_inode)->m.q_inode.ino == INO ? S_IFREG | 0644
			                                                                : S_IFDIR | 0755, true);
		else
			return;
		settle();
	}
}

/* open(2) with O_TRUNC, and perhaps O_CREAT. */
static struct sent *open_and_cut(const char *owner)
{
	static const uint8_t size[8];
	static const struct nfs4_fattr cut = {{{1u << NFS4_ATTR_size}}, {size, sizeof(size)}};
	struct sent *s = SEND(TASK(putrootfh),
	                      TASK(open, .access = NFS4_SHARE_WRITE, .owner = owner_named(owner),
	                           .claim = {.name = {(const uint8_t *)"f", 1}},
	                           .how = {.mode = NFS4_CREATE_UNCHECKED, .attr = cut}));

	answer_looks();
	return s;
}

static bool is_cut(void)
{
	const struct asked *a = find_asked(MSG_TYPE_op_lease);

	return a && a->m.op_lease.mode == LEASE_EXCLUSIVE; /* its size is about to change */
}

Test(nfs_opens, one_that_another_denies_cuts_nothing)
{
	struct sent *s = SEND(TASK(putfh, .fh = fh_of(INO)),
	                      TASK(open, .access = NFS4_SHARE_READ, .deny = NFS4_SHARE_WRITE,
	                           .owner = owner_named("a"), .claim = {.type = NFS4_CLAIM_PREVIOUS}));

	answer_looks();
	cr_assert_eq(s->status, NFS4_OK);
	cr_assert_eq(SEND(TASK(reclaim_complete, .one_fs = false))->status, NFS4_OK);
	cr_assert_eq(open_and_cut("b")->status, NFS4_SHARE_DENIED);
	cr_assert_not(is_cut());
	cr_assert_eq(SEND(TASK(close, .stateid = result(s, 2).open.stateid))->status, NFS4_OK);
	cr_assert_not(open_and_cut("b")->done);
	cr_assert(is_cut(), "now it may");
}

Test(nfs_opens, one_without_the_right_to_write_cuts_nothing)
{
	cr_assert_eq(SEND(TASK(reclaim_complete, .one_fs = false))->status, NFS4_OK);
	calls_uid = 1000;
	cr_assert_eq(open_and_cut("a")->status, NFS4_ACCESS);
	cr_assert_not(is_cut());
	calls_uid = 0;
	cr_assert_not(open_and_cut("a")->done);
	cr_assert(is_cut(), "root may");
}

/* P8: files that nobody has open any more make room. The locks of one that is closed would go with it. */
Test(nfs_opens, files_that_clients_have_open_do_not_make_room)
{
	const struct nfs_client_addr client = {.ip = {[15] = 1}}, other = {.ip = {[15] = 2}};
	const uint64_t kept = 10, lost = 11, first = 12;

	writers_adopt(server, &client, kept, 1000);
	writers_hold(server, &client, kept);
	writers_adopt(server, &client, lost, 1001);
	writers_refuse(server, &other, lost, 0, LOSS_OF_ALL);
	writers_hold(server, &client, lost);
	for (uint64_t i = 0; i < WRITTEN_MAX + 10; i++)
		writers_adopt(server, &client, first + i, 2000 + i);
	cr_assert_eq(writers_count(server), WRITTEN_MAX);
	cr_assert_eq(writers_find_to_lock(server, kept, false), 1000);
	cr_assert_eq(writers_find_to_lock(server, lost, false), 1001);
	cr_assert_eq(writers_find_to_lock(server, first, false), 0, "the one used first has made room");
	writers_unhold(server, &client, kept, true);
	writers_adopt(server, &client, first, 2000);
	cr_assert_eq(writers_find_to_lock(server, kept, false), 0);
	cr_assert_not(writers_admit(server, &other, lost, 0), "who was refused is forgotten last");
}
