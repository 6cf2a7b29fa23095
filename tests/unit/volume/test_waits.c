/* Named waits: each reason of the data path with its culprits, and the log of long waits. tests/unit/names has
 * the reasons of names and locks. */
#include "tests/unit/volume/waits.h"
#include "tests/unit/volume/world.h"

#include "common/base/mem.h"

#define OTHER ((server_id_t)9)

static void up(void)
{
	world_up();
	for (server_id_t s = 11; s <= 31; s += 10)
		vol_peer_up(w.volume, s);
}

TestSuite(volume_waits, .init = up, .fini = world_down);

static void disconnect(server_id_t s)
{
	w.down[s] = true;
	vol_peer_down(w.volume, s);
}

static void reconnect(server_id_t s)
{
	w.down[s] = false;
	vol_peer_up(w.volume, s);
	settle();
}

/* A handle of a file with one page that no replica has acknowledged. */
static uint64_t written(void)
{
	const uint64_t h = opened();

	writes(h, 0, 4096, 1, 0);
	settle();
	return h;
}

static struct vol_req *truncates(uint64_t h, uint64_t size)
{
	struct vol_req *req = request(VOL_SETATTR, h);

	req->valid = VOL_ATTR_SIZE;
	req->size = size;
	again(req);
	return req;
}

Test(volume_waits, every_reason_has_a_row_with_its_own_key)
{
	for (enum wait_reason a = 0; a < WAIT_REASONS; a++) {
		const struct wait_name *name = vol_wait_name(a);

		cr_assert(name->key && name->text && name->remedy, "reason %d", a);
		for (enum wait_reason b = 0; b < a; b++)
			cr_assert_str_neq(name->key, vol_wait_name(b)->key);
	}
}

Test(volume_waits, a_flush_names_the_replicas_that_lag)
{
	struct vol_req *fsync = op(VOL_FSYNC, written()), *sync = op(VOL_SYNC, 0);

	waits_for(fsync, "flush 11:pending 21:pending 31:pending");
	ack(11);
	disconnect(31);
	refuse(21, STATUS_DISK, VERSION_NONE);
	settle();
	waits_for(fsync, "flush 21:refusing 31:disconnected");
	waits_for(sync, "flush 21:refusing 31:disconnected");
	reconnect(31);
	ack(31);
	settle();
	waits_for(fsync, "none");
}

Test(volume_waits, a_stale_replica_is_named_as_such)
{
	struct vol_req *write;

	w.stale = (struct stale_run){.first = 0, .last = 0, .mask = 4};
	write = writes(opened(), 0, 4096, 1, VOL_F_DSYNC);
	settle();
	ack(11);
	settle();
	waits_for(write, "flush 21:pending 31:stale");
}

Test(volume_waits, a_read_names_the_replicas_that_were_asked)
{
	struct vol_req *read;

	w.quiet = true;
	w.size = 4096;
	read = reads(opened(), 0, 4096);
	waits_for(read, "read 11:pending");
	pass(60 * NSEC_MSEC);
	waits_for(read, "read 11:pending 21:pending");
}

Test(volume_waits, a_write_waits_for_the_version_of_its_block)
{
	w.quiet = true;
	disconnect(21);
	waits_for(writes(opened(), 0, 4096, 1, 0), "version 11:pending 21:disconnected 31:pending");
}

Test(volume_waits, a_write_names_the_replicas_that_reserve_no_space)
{
	struct vol_req *write;

	disconnect(21);
	disconnect(31);
	write = writes(opened(), 0, 4096, 1, 0);
	settle();
	waits_for(write, "space 21:disconnected 31:disconnected");
}

Test(volume_waits, a_full_buffer_names_the_replicas_that_do_not_drain_it)
{
	const uint64_t h = opened();
	struct vol_req *write;
	uint64_t off = 0;

	do {
		write = writes(h, off, (uint32_t)BLOCK, 1, 0);
		off += BLOCK;
		ack(11);
		settle();
	} while (rc_of(write) == 0);
	waits_for(write, "buffer 21:pending 31:pending");
}

Test(volume_waits, a_truncate_waits_for_a_list_of_blocks)
{
	const uint64_t h = written();

	w.quiet = true;
	waits_for(truncates(h, 0), "scan 11:pending 21:pending 31:pending");
}

Test(volume_waits, a_truncate_waits_for_the_one_before)
{
	const uint64_t h = written();

	cr_assert_eq(rc_of(truncates(h, 100)), 0);
	ack(11);
	waits_for(truncates(h, 50), "truncate 21:pending 31:pending");
}

Test(volume_waits, each_step_of_a_handover_has_its_name)
{
	const uint64_t h = written();
	struct vol_req *stat;

	w.dropping = w.no_release = true;
	recall(LEASE_NONE, 1);
	settle();
	stat = op(VOL_GETATTR, h);
	waits_for(stat, "invalidation");
	w.dropping = false;
	ack(21);
	settle();
	waits_for(stat, "recall 11:pending 31:pending");
	ack(11);
	ack(31);
	settle();
	waits_for(stat, "release 18");
}

Test(volume_waits, a_reply_waits_until_other_front_ends_have_invalidated)
{
	reads(opened(), 0, 4096);
	w.dropping = true;
	w.asker = &w.plain;
	waits_for(writes(0, 0, 4096, 1, 0), "invalidation");
}

Test(volume_waits, a_recovery_names_the_servers_that_are_missing)
{
	struct msg sealed = {.type = MSG_TYPE_seal_reply,
	                     .seal_reply = {.file = INO, .epoch = 1, .seal = 1, .complete = true}};
	struct msg listed = {.type = MSG_TYPE_list_reply, .list_reply = {.file = INO, .seal = 1}};
	struct vol_req *read;

	w.recover = w.quiet = true;
	disconnect(31);
	read = reads(opened(), 0, 4096);
	answer(asked(MSG_TYPE_seal, 11), &sealed);
	settle();
	answer(asked(MSG_TYPE_list, 11), &listed);
	settle();
	waits_for(read, "recovery 21:pending 31:disconnected");
	sealed.seal_reply.complete = false;
	answer(asked(MSG_TYPE_seal, 21), &sealed);
	settle();
	waits_for(read, "recovery 21:blank 31:disconnected");
}

Test(volume_waits, a_change_of_the_catalog_names_the_replicas_that_lack_its_groups_log)
{
	struct vol_req *chmod;
	uint64_t h;

	w.settings = 1;
	w.env.levels.cluster = LEVEL_LOCAL;
	h = opened();
	for (unsigned i = 0; i < 4; i++) {
		writes(h, 0, 4096, 1, VOL_F_DSYNC);
		settle();
		for (server_id_t s = 11; s <= 31; s += 10)
			ack(s);
		settle();
	}
	waits_for(writes(h, 0, 4096, 2, VOL_F_DSYNC), "flush 11:pending 21:pending 31:pending");
	ack(11);
	settle();
	chmod = request(VOL_SETATTR, h);
	chmod->valid = SETATTR_MODE;
	again(chmod);
	waits_for(chmod, "group 21:pending 31:pending");
	ack(21);
	settle();
	waits_for(chmod, "none");
}

Test(volume_waits, a_recovery_names_the_home_of_its_log)
{
	struct vol_req *read;

	w.settings = w.home = 1;
	w.recover = w.recovers = w.log = true;
	w.size = 4096;
	disconnect(11);
	read = reads(opened(), 0, 4096);
	pass(NSEC_SEC);
	waits_for(read, "home 11:disconnected");
}

Test(volume_waits, the_holder_is_named_to_readers_and_to_the_next_writer)
{
	uint64_t h;

	w.quiet = w.meta = w.no_lease = true;
	w.state = INODE_HELD;
	w.holder = OTHER;
	h = opened();
	waits_for(op(VOL_GETATTR, h), "holder 9");
	waits_for(writes(h, 0, 4096, 1, 0), "lease 9");
}

Test(volume_waits, a_query_waits_for_the_leader)
{
	w.no_inode = true;
	waits_for(op(VOL_GETATTR, 0), "catalog 18");
	waits_for(reads(0, 0, 4096), "catalog 18");
}

Test(volume_waits, without_a_session_nothing_else_matters)
{
	const uint64_t h = written();
	struct vol_req *fsync = op(VOL_FSYNC, h), *write;

	w.mute = w.no_lease = true;
	pass(5 * NSEC_SEC);
	write = writes(h, 0, 4096, 1, 0);
	waits_for(fsync, "session");
	waits_for(write, "session");
	w.mute = false;
	session_ends();
	waits_for(fsync, "reclaim 18");
	waits_for(write, "reclaim 18");
}

Test(volume_waits, a_change_waits_for_the_shutdown)
{
	const uint64_t h = opened();

	vol_end_changes(w.volume);
	waits_for(writes(h, 0, 4096, 1, 0), "shutdown");
}

Test(volume_waits, a_reply_waits_for_the_next_tick)
{
	struct vol_req *close = request(VOL_CLOSE, opened());

	vol_submit(w.volume, close);
	waits_for(close, "loop");
}

Test(volume_waits, a_front_end_names_what_it_parks)
{
	struct vol_req *write = request(VOL_WRITE, 0);

	vol_park(w.volume, write, WAIT_ORDER);
	waits_for(write, "order");
	pass(5100 * NSEC_MSEC);
	vol_unpark(w.volume, write);
	vol_unpark(w.volume, write);
	waits_for(write, "none");
	settle();
	expect("log volume.wait\nlog volume.wait_over\n");
}

/* `distcloud` may not know the inode. */
Test(volume_waits, inode_0_has_no_loss)
{
	struct vol_loss loss;

	cr_assert_not(vol_get_loss(w.volume, 0, &loss));
}

/* --- the log --- */

Test(volume_waits, a_long_wait_is_logged_once_and_once_when_it_ends)
{
	const uint64_t h = written();

	disconnect(21);
	disconnect(31);
	op(VOL_FSYNC, h);
	ack(11);
	pass(4900 * NSEC_MSEC);
	cr_assert_eq(w.logs, 0);
	pass(200 * NSEC_MSEC);
	cr_assert_str_eq(w.logged,
	                 "volume.wait file=77 op=fsync reason=flush requests=1: the request has waited "
	                 "5.0 s for two replicas to store what was written: core server 21 "
	                 "(disconnected), core server 31 (disconnected)");
	pass(7 * NSEC_SEC);
	cr_assert_eq(w.logs, 1);
	reconnect(21);
	ack(21);
	pass(NSEC_SEC);
	cr_assert_str_eq(w.logged,
	                 "volume.wait_over file=77 op=fsync reason=flush requests=1: the request goes "
	                 "on after 12.1 s");
	cr_assert_eq(w.logs, 2);
}

#define MANY 5000

static void on_done(struct vol_req *req UNUSED)
{
}

/* MANY requests for so many files wait for a session, and are interrupted. Returns the lines of the log. */
static unsigned lines_for_many(unsigned files)
{
	struct vol_req *req = mem_new_array(MANY, sizeof(*req));
	unsigned lines;

	w.mute = true;
	pass(5 * NSEC_SEC);
	for (unsigned i = 0; i < MANY; i++) {
		req[i] = (struct vol_req){.op = VOL_GETATTR, .ino = 100 + i % files, .done = on_done};
		vol_submit(w.volume, &req[i]);
	}
	pass(5500 * NSEC_MSEC);
	cr_assert_leq(w.logs, 4);
	pass(20 * NSEC_SEC);
	lines = w.logs;
	for (unsigned i = 0; i < MANY; i++)
		vol_interrupt(w.volume, &req[i]);
	pass(20 * NSEC_SEC);
	cr_assert_eq(w.logs, 2 * lines, "each line is followed by its end");
	mem_free(req);
	return lines;
}

Test(volume_waits, requests_that_are_alike_share_their_lines)
{
	cr_assert_eq(lines_for_many(1), 1);
	cr_assert(strstr(w.logged, "file=100 op=getattr reason=session requests=5000:"), "%s", w.logged);
}

Test(volume_waits, many_files_do_not_flood_the_log)
{
	cr_assert_eq(lines_for_many(MANY), 33);
	cr_assert(strstr(w.logged, "volume.wait_over requests=4968: too many to list"), "%s", w.logged);
}
