/* Clients of version 4: sessions, requests that come twice, opens, and what ends with a client. */
#include <criterion/criterion.h>
#include <sys/stat.h>

#include "access-server/nfs/v4/compound.h"
#include "tests/unit/nfs/calls.h"
#include "tests/unit/volume/world.h"

static uint8_t data[4096];

static void begin(void)
{
	world_up();
	compounds_begin(&w.env, w.volume, w.session);
	client_up(1);
}

static void end(void)
{
	world_down();
	calls_end();
}

TestSuite(nfs_sessions, .init = begin, .fini = end);

static void go_on(nsec_t time)
{
	for (nsec_t until = w.now + time; w.now < until;) {
		pass(MIN(until - w.now, 100 * NSEC_MSEC));
		nfs_tick(server, w.now);
	}
}

static struct sent *open_as(const char *owner, uint32_t access, uint32_t deny)
{
	struct sent *s = SEND(TASK(putfh, .fh = fh_of(INO)),
	                      TASK(open, .access = access, .deny = deny,
	                           .owner = owner_named(owner),
	                           .claim = {.type = NFS4_CLAIM_FH}));

	settle();
	cr_assert(s->done);
	return s;
}

static struct nfs4_stateid opened_file(void)
{
	struct sent *s = open_as("a", 3, 0);

	cr_assert_eq(s->status, NFS4_OK);
	return result(s, 2).open.stateid;
}

static struct sent *write_file(struct nfs4_stateid id, enum nfs3_stable stable)
{
	struct sent *s = SEND(TASK(putfh, .fh = fh_of(INO)),
	                      TASK(write, .stateid = id, .stable = stable, .data = {data, sizeof(data)}));

	settle();
	return s;
}

/* --- who may begin --- */

/* A client that speaks 4.0, or none at all, is told so. Linux tries version 3 then. */
Test(nfs_sessions, only_4_1_and_4_2_are_spoken)
{
	const struct task root = TASK(putrootfh);

	compounds_minor = 0;
	cr_assert_eq(send_ops(&root, 1)->status, NFS4_MINOR_VERS_MISMATCH);
	compounds_minor = 3;
	cr_assert_eq(send_ops(&root, 1)->status, NFS4_MINOR_VERS_MISMATCH);
	compounds_minor = 2;
	cr_assert_eq(send_ops(&root, 1)->status, NFS4_OP_NOT_IN_SESSION);
	cr_assert_eq(SEND(TASK(putrootfh), TASK(getfh))->status, NFS4_OK);
	cr_assert_eq(SEND(TASK(getfh))->status, NFS4_NOFILEHANDLE);
}

Test(nfs_sessions, a_session_of_another_server_is_unknown_and_so_is_its_client)
{
	const struct task begins = TASK(create_session, .client = client_used + 2, .sequence = 1);

	session_used.data[3] ^= 1;
	cr_assert_eq(SEND(TASK(putrootfh))->status, NFS4_BADSESSION);
	cr_assert_eq(send_ops(&begins, 1)->status, NFS4_STALE_CLIENTID);
}

/* --- requests that come twice --- */

static unsigned makes(void)
{
	struct nfs_stats stats;

	nfs_get_stats(server, &stats);
	return (unsigned)stats.repeated;
}

Test(nfs_sessions, a_request_that_comes_again_is_answered_and_not_carried_out)
{
	struct nfs4_stateid id = opened_file();
	struct sent *first = write_file(id, NFS3_UNSTABLE), *again;
	uint32_t seqid = result(open_as("b", 1, 0), 2).open.stateid.seqid;

	cr_assert_eq(first->status, NFS4_OK);
	sequence_used--;
	again = open_as("b", 1, 0);
	cr_assert_eq(again->status, NFS4_OK);
	cr_assert_eq(result(again, 2).open.stateid.seqid, seqid, "opened once");
	cr_assert_eq(makes(), 1);
	cr_assert_eq(result(open_as("b", 1, 0), 2).open.stateid.seqid, seqid + 1);
	sequence_used--;
	cr_assert_eq(open_as("c", 1, 0)->status, NFS4_SEQ_FALSE_RETRY, "another request by an old number");
	sequence_used += 7;
	cr_assert_eq(open_as("c", 1, 0)->status, NFS4_SEQ_MISORDERED);
}

/* Linux encodes it anew, with the highest slot that is in use by then. */
Test(nfs_sessions, a_request_that_comes_again_beside_others_is_recognized)
{
	struct task ops[] = {
		TASK(sequence, .session = session_used, .sequence = 1, .slot = 1, .slot_max = 1, .cache = true),
		TASK(putfh, .fh = fh_of(INO)),
		TASK(open, .access = 1, .owner = owner_named("a"), .claim = {.type = NFS4_CLAIM_FH}),
	};
	struct sent *first = send_ops(ops, ARRAY_LEN(ops)), *again;

	settle();
	ops[0].a.sequence.slot_max = 3;
	again = send_ops(ops, ARRAY_LEN(ops));
	cr_assert_eq(again->status, NFS4_OK);
	cr_assert_eq(result(again, 2).open.stateid.seqid, result(first, 2).open.stateid.seqid);
	cr_assert_eq(makes(), 1);
}

/* While the first one waits, its copy is told to ask again, and so is who uses the slot too early. */
Test(nfs_sessions, a_slot_in_use_waits)
{
	struct nfs4_stateid id = opened_file();
	struct sent *first = write_file(id, NFS3_FILE_SYNC);
	unsigned wrotes = w.wrotes;

	cr_assert(!first->done);
	sequence_used--;
	cr_assert_eq(write_file(id, NFS3_FILE_SYNC)->status, NFS4_DELAY);
	cr_assert_eq(SEND(TASK(putrootfh))->status, NFS4_DELAY);
	sequence_used--;
	cr_assert_eq(w.wrotes, wrotes);
	ack(11);
	ack(21);
	settle();
	cr_assert(first->done);
	cr_assert_eq(first->status, NFS4_OK);
	cr_assert_eq(result(first, 2).write.committed, NFS3_FILE_SYNC);
	cr_assert_eq(SEND(TASK(putrootfh))->status, NFS4_OK);
	slot_used = 4;
	cr_assert_eq(SEND(TASK(putrootfh))->status, NFS4_BADSLOT, "it asked for four");
}

/* --- opens --- */

Test(nfs_sessions, an_open_is_good_for_what_it_was_asked_for)
{
	struct nfs4_stateid reads = result(open_as("a", 1, 0), 2).open.stateid, both;

	cr_assert_eq(write_file(reads, NFS3_UNSTABLE)->status, NFS4_OPENMODE);
	both = result(open_as("a", 2, 0), 2).open.stateid;
	cr_assert_eq(write_file(reads, NFS3_UNSTABLE)->status, NFS4_OLD_STATEID);
	cr_assert_eq(write_file(both, NFS3_UNSTABLE)->status, NFS4_OK);
	cr_assert_eq(SEND(TASK(putfh, .fh = fh_of(INO)), TASK(close, .stateid = both))->status, NFS4_OK);
	cr_assert_eq(write_file(both, NFS3_UNSTABLE)->status, NFS4_BAD_STATEID);
}

Test(nfs_sessions, what_an_open_denies_is_refused_to_others_until_it_is_closed)
{
	struct nfs4_stateid id = result(open_as("a", 1, NFS4_SHARE_WRITE), 2).open.stateid;

	cr_assert_eq(open_as("b", 2, 0)->status, NFS4_SHARE_DENIED);
	cr_assert_eq(open_as("b", 1, NFS4_SHARE_READ)->status, NFS4_SHARE_DENIED);
	cr_assert_eq(open_as("b", 1, 0)->status, NFS4_OK);
	cr_assert_eq(write_file((struct nfs4_stateid){0}, NFS3_UNSTABLE)->status, NFS4_LOCKED);
	cr_assert_eq(SEND(TASK(close, .stateid = id))->status, NFS4_OK);
	cr_assert_eq(open_as("b", 2, 0)->status, NFS4_OK);
}

/* A file that was opened to write may be written whatever its mode says since. */
Test(nfs_sessions, rights_are_those_of_the_open)
{
	struct nfs4_stateid id;

	calls_uid = 7;
	cr_assert_eq(open_as("a", 3, 0)->status, NFS4_ACCESS);
	calls_uid = 0;
	id = opened_file();
	calls_uid = 7;
	cr_assert_eq(write_file(id, NFS3_UNSTABLE)->status, NFS4_OK);
	cr_assert_eq(write_file((struct nfs4_stateid){0}, NFS3_UNSTABLE)->status, NFS4_ACCESS);
	calls_uid = 0;
}

static unsigned states(void)
{
	return HASH_COUNT(server->v4.states);
}

/* As Linux does: it asks for attributes first, and leaves that out only after ACCESS. */
static void close_file(struct nfs4_stateid id)
{
	const struct task file = TASK(putfh, .fh = fh_of(INO)), close = TASK(close, .stateid = id);
	struct sent *s = SEND(file, TASK(getattr), close);

	settle();
	cr_assert(s->done);
	if (s->status == NFS4_ACCESS)
		s = SEND(file, close);
	cr_assert_eq(s->status, NFS4_OK);
}

Test(nfs_sessions, a_file_that_was_deleted_elsewhere_is_closed)
{
	struct nfs4_stateid id = opened_file();
	struct sent *s;

	w.state = INODE_ORPHAN;
	close_file(id);
	cr_assert_eq(states(), 0);
	cr_assert_eq(writers_find(server, INO), 0, "its space comes back");
	s = SEND(TASK(putfh, .fh = fh_of(INO)), TASK(getattr), TASK(getfh));
	settle();
	cr_assert_eq(s->status, NFS4_STALE);
}

/* To Linux the new handle is another file, with an open of its own under the same owner. */
Test(nfs_sessions, a_file_that_was_refused_is_closed_and_its_new_open_stays)
{
	const struct nfs_client_addr client = {.ip = {[15] = 1}};
	struct nfs4_stateid old = opened_file(), new;
	struct task anew = TASK(putfh, .fh = fh_of(INO));
	struct sent *s;

	writers_refuse(server, &client, INO, 0, LOSS_OF_ALL);
	memcpy(anew.a.putfh.fh.data, writers_handle(server, &client, INO).data, anew.a.putfh.fh.len);
	s = SEND(anew, TASK(open, .access = 3, .owner = owner_named("a"), .claim = {.type = NFS4_CLAIM_FH}));
	settle();
	new = result(s, 2).open.stateid;
	old.seqid = 0;
	close_file(old);
	cr_assert_eq(states(), 1);
	s = SEND(anew, TASK(write, .stateid = new, .data = {data, sizeof(data)}));
	settle();
	cr_assert_eq(s->status, NFS4_OK);
}

/* --- the end of clients --- */

Test(nfs_sessions, a_client_that_is_silent_for_its_lease_keeps_its_opens)
{
	struct nfs4_stateid id = opened_file();

	for (unsigned i = 0; i < 3; i++) {
		go_on(20 * NSEC_SEC);
		cr_assert_eq(SEND(TASK(putrootfh))->status, NFS4_OK, "whoever asks is there");
	}
	cr_assert_eq(client_find(server, client_used)->presence, CLIENT_PRESENT);
	go_on(32 * NSEC_SEC);
	cr_assert_eq(client_find(server, client_used)->presence, CLIENT_SILENT);
	cr_assert_eq(write_file(id, NFS3_UNSTABLE)->status, NFS4_OK);
}

/* It was not heard because the server slept. */
Test(nfs_sessions, clients_outlive_a_pause_of_the_server)
{
	opened_file();
	nfs_tick(server, w.now);
	pass(40 * NSEC_SEC);
	nfs_tick(server, w.now);
	cr_assert_eq(client_find(server, client_used)->presence, CLIENT_PRESENT);
	cr_assert_eq(SEND(TASK(putrootfh))->status, NFS4_OK);
}

Test(nfs_sessions, a_client_that_starts_anew_loses_what_it_had)
{
	struct nfs4_session_id former = session_used;

	opened_file();
	client_known(1);
	cr_assert_eq(states(), 1, "it is the same one");
	client_up(2);
	cr_assert_eq(states(), 0);
	session_used = former;
	cr_assert_eq(SEND(TASK(putrootfh))->status, NFS4_BADSESSION);
}

/* Two hosts with one name do not throw each other out. */
Test(nfs_sessions, hosts_with_the_same_name_are_told_apart)
{
	opened_file();
	calls_from = 2;
	client_up(2);
	calls_from = 1;
	cr_assert_eq(states(), 1);
}

Test(nfs_sessions, strangers_cannot_fill_the_server)
{
	struct nfs_client *c;

	for (unsigned i = 1; i < CLIENTS_MAX; i++) { /* as EXCHANGE_ID makes them */
		c = mem_new(sizeof(*c));
		c->id = 2 * i;
		c->heard = w.now;
		HASH_ADD(hh, server->v4.by_id, id, sizeof(c->id), c);
	}
	calls_from = 2;
	client_up(3);
	calls_from = 1;
	cr_assert_eq(HASH_COUNT(server->v4.by_id), CLIENTS_MAX);
}

/* --- coming from another server --- */

Test(nfs_sessions, opens_are_claimed_before_the_client_is_complete)
{
	const struct task claim = TASK(open, .access = 3, .owner = owner_named("a"),
	                               .claim = {.type = NFS4_CLAIM_PREVIOUS});
	const struct task file = TASK(putfh, .fh = fh_of(INO));
	struct sent *s;

	client_known(2);
	s = SEND(file, claim);
	settle();
	cr_assert_eq(s->status, NFS4_OK);
	cr_assert_eq(write_file(result(s, 2).open.stateid, NFS3_UNSTABLE)->status, NFS4_OK);
	cr_assert_eq(SEND(TASK(reclaim_complete, .one_fs = false))->status, NFS4_OK);
	cr_assert_eq(SEND(TASK(reclaim_complete, .one_fs = false))->status, NFS4_COMPLETE_ALREADY);
	cr_assert_eq(SEND(file, claim)->status, NFS4_NO_GRACE);
}

/* It takes the answer for a new start of the server. But others may have had its locks since. */
Test(nfs_sessions, what_ended_with_a_lease_is_not_claimed)
{
	const struct task claim = TASK(open, .access = 3, .owner = owner_named("a"),
	                               .claim = {.type = NFS4_CLAIM_PREVIOUS});
	const struct task file = TASK(putfh, .fh = fh_of(INO));

	opened_file();
	go_on(32 * NSEC_SEC);
	client_known(1);
	cr_assert_eq(states(), 0);
	cr_assert_eq(SEND(file, claim)->status, NFS4_NO_GRACE);
	cr_assert_eq(SEND(TASK(reclaim_complete, .one_fs = false))->status, NFS4_OK);
	opened_file();
}

Test(nfs_sessions, who_is_squashed_claims_what_nobody_may_have)
{
	const struct task claim = TASK(open, .access = 3, .owner = owner_named("a"),
	                               .claim = {.type = NFS4_CLAIM_PREVIOUS});
	struct sent *s;

	server->config.squash = NFS_SQUASH_ROOT;
	client_known(2);
	s = SEND(TASK(putfh, .fh = fh_of(INO)), claim);
	settle();
	cr_assert_eq(s->status, NFS4_ACCESS);
}
