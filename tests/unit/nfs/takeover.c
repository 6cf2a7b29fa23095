/* Local durability over NFS (P14), and who goes on after a takeover (trap L6). */
#include <criterion/criterion.h>

#include "access-server/nfs/shared.h"
#include "common/base/bytes.h"
#include "common/base/hash.h"
#include "tests/unit/nfs/calls.h"
#include "tests/unit/volume/world.h"

#define HOME 11

static uint8_t data[4096];
static unsigned number;

static void begin(void)
{
	world_up();
	w.env.levels.cluster = LEVEL_LOCAL;
	w.settings = 1;
	w.size = BLOCK;
	w.state = INODE_CLEAN;
	pass(NSEC_SEC); /* a heartbeat */
	compounds_begin(&w.env, w.volume, w.session);
}

static void end(void)
{
	world_down();
	calls_end();
}

TestSuite(nfs_takeover, .init = begin, .fini = end);

/* The core servers that are up answer. */
static struct sent *served(struct sent *s)
{
	for (unsigned i = 0; i < 200 && !s->done; i++) {
		settle();
		for (server_id_t core = 11; core <= 31; core += 10)
			ack(core);
		forget_trace();
	}
	return s;
}

/* The file's writer has died, with its home. */
static void home_is_lost(void)
{
	w.down[HOME] = w.recover = w.recovers = w.log = true;
	vol_peer_down(w.volume, HOME);
	w.home = 1;
	w.epoch = 5;
}

static void taken_over(void)
{
	w.home = 0;
	w.generation++;
	w.epoch++;
}

/* --- version 3 --- */

static struct nfs3_fh handle(uint16_t generation)
{
	return handle_with_generation(handle_make(server, INO, 0), generation);
}

static struct sent *write3(struct nfs3_fh fh, enum nfs3_stable stable)
{
	const union nfs3_args a = {
		.write = {.file = fh, .count = sizeof(data), .stable = stable, .data = {data, sizeof(data)}}};

	return call_nfs(++number, NFS3_PROC_write, &a);
}

static enum nfs3_status status3(enum nfs3_proc proc, union nfs3_args a)
{
	const struct sent *s = served(call_nfs(++number, proc, &a));

	cr_assert(s->done);
	return s->res.status;
}

static bool ends_by_the_home(const struct sent *s)
{
	settle();
	cr_assert(!s->done);
	ack(HOME);
	settle();
	return s->done && s->res.status == NFS3_OK;
}

Test(nfs_takeover, stable_writes_and_commits_return_from_the_home)
{
	const union nfs3_args commit = {.commit.file = handle(0)};

	for (unsigned i = 0; i < 4; i++)
		cr_assert(served(write3(handle(0), NFS3_FILE_SYNC))->done);
	cr_assert(ends_by_the_home(write3(handle(0), NFS3_FILE_SYNC)));
	cr_assert(ends_by_the_home(write3(handle(0), NFS3_DATA_SYNC)));
	(void)write3(handle(0), NFS3_UNSTABLE);
	settle();
	cr_assert(ends_by_the_home(call_nfs(++number, NFS3_PROC_commit, &commit)));
}

/* A rescue or restore without the home would see no sign of the log. */
Test(nfs_takeover, nothing_returns_from_the_home_before_a_second_site_has_seen_the_log)
{
	for (unsigned i = 0; i < 10 && !w.log; i++) {
		cr_assert_not(ends_by_the_home(write3(handle(0), NFS3_DATA_SYNC)));
		ack(21);
		settle();
	}
	cr_assert(w.log);
}

Test(nfs_takeover, a_handle_of_generation_0_is_that_of_the_releases)
{
	uint8_t bytes[28] = {1, [8] = 9, [16] = INO};
	const struct nfs3_fh fh = handle(0);

	put_u32le(bytes + 24, (uint32_t)hash64(bytes, 24));
	cr_assert_eq(fh.len, sizeof(bytes));
	cr_assert_arr_eq(fh.data, bytes, sizeof(bytes));
}

Test(nfs_takeover, an_older_handle_is_stale)
{
	w.generation = 1;
	for (uint16_t g = 0; g <= 2; g++) { /* the last is from a server that knows more */
		const enum nfs3_status want = g ? NFS3_OK : NFS3_STALE;

		cr_assert_eq(status3(NFS3_PROC_getattr, (union nfs3_args){.getattr.file = handle(g)}), want);
		cr_assert_eq(status3(NFS3_PROC_read, (union nfs3_args){.read = {handle(g), BLOCK, 1}}), want);
		cr_assert_eq(served(write3(handle(g), NFS3_FILE_SYNC))->res.status, want);
		cr_assert_eq(status3(NFS3_PROC_commit, (union nfs3_args){.commit.file = handle(g)}), want);
	}
}

Test(nfs_takeover, a_write_that_waits_for_the_takeover_does_not_happen)
{
	struct sent *write;

	home_is_lost();
	write = served(write3(handle(0), NFS3_UNSTABLE));
	cr_assert(!write->done && w.writer_waits);
	taken_over();
	cr_assert(served(write)->done);
	cr_assert_eq(write->res.status, NFS3_STALE);
}

/* --- version 4 --- */

static struct sent *on_file(struct task task)
{
	return served(SEND(TASK(putfh, .fh = fh_of(INO)), task));
}

static struct nfs4_stateid opened4(uint32_t access, enum nfs4_claim_type claim)
{
	struct sent *s = on_file((struct task)TASK(open, .access = access, .owner = owner_named("a"),
	                                           .claim = {.type = claim}));

	cr_assert_eq(s->status, NFS4_OK);
	return result(s, 2).open.stateid;
}

static struct sent *read4(struct nfs4_stateid id)
{
	return on_file((struct task)TASK(read, .stateid = id, .offset = PAGE_BYTES, .count = 1));
}

static struct sent *write4(struct nfs4_stateid id)
{
	return on_file((struct task)TASK(write, .stateid = id, .data = {data, sizeof(data)}));
}

static void causes_it_and_goes_on(struct sent *(*first)(struct nfs4_stateid id))
{
	struct nfs4_stateid id;
	struct sent *s;

	home_is_lost();
	client_up(1);
	id = opened4(NFS4_SHARE_READ | NFS4_SHARE_WRITE, NFS4_CLAIM_FH);
	s = first(id);
	cr_assert(!s->done && w.writer_waits);
	taken_over();
	cr_assert_eq(served(s)->status, NFS4_OK);
	cr_assert_eq(write4(id)->status, NFS4_OK);
}

Test(nfs_takeover, a_new_writer_causes_it_by_a_read)
{
	causes_it_and_goes_on(read4);
}

Test(nfs_takeover, a_new_writer_causes_it_by_a_write)
{
	causes_it_and_goes_on(write4);
}

/* L8 */
Test(nfs_takeover, a_reader_causes_none)
{
	home_is_lost();
	client_up(1);
	cr_assert_not(read4(opened4(NFS4_SHARE_READ, NFS4_CLAIM_FH))->done);
	cr_assert(w.log_waits && !w.writer_waits);
}

Test(nfs_takeover, an_open_that_was_claimed_before_it_ends)
{
	struct nfs4_stateid id;
	struct sent *write;

	home_is_lost();
	client_known(1);
	id = opened4(NFS4_SHARE_READ | NFS4_SHARE_WRITE, NFS4_CLAIM_PREVIOUS);
	write = write4(id);
	cr_assert(!write->done);
	taken_over();
	cr_assert_eq(served(write)->status, NFS4_STALE);
	cr_assert_eq(read4(id)->status, NFS4_STALE);
}

/* This server last saw the file before the takeover, and the client opened it after that. */
Test(nfs_takeover, a_claim_that_the_catalog_grants_outlives_earlier_ones)
{
	cr_assert_eq(status3(NFS3_PROC_getattr, (union nfs3_args){.getattr.file = handle(0)}), NFS3_OK);
	taken_over();
	client_known(1);
	cr_assert_eq(write4(opened4(NFS4_SHARE_WRITE, NFS4_CLAIM_PREVIOUS))->status, NFS4_OK);
}
