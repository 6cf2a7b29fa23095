/* Writing, flushing, reading under an exclusive lease. */
#include <criterion/criterion.h>

#include "tests/unit/volume/world.h"

TestSuite(volume_write, .init = world_up, .fini = world_down);

/* P1: a flush needs two replicas in two sites, and not the third. The lease is taken at the first
 * write; the attribute record travels beside the data. */
Test(volume_write, flush_waits_for_two_of_three)
{
	uint64_t h = opened();
	struct vol_req *write, *sync;

	write = writes(h, 0, 4096, 1, 0);
	settle();
	cr_assert_eq(rc_of(write), 0);
	expect("op_lease mode=2\n"
	       "11 list from attr\n"
	       "11 list from 0\n"
	       "done write rc 0\n"
	       "11 write 0 data [0,+4096) 0.0 -> 1.1\n"
	       "21 write 0 data [0,+4096) 0.0 -> 1.1\n"
	       "31 write 0 data [0,+4096) 0.0 -> 1.1\n");
	sync = op(VOL_FSYNC, h);
	expect("11 write attr data [0,+4096) 0.0 -> 1.2\n"
	       "21 write attr data [0,+4096) 0.0 -> 1.2\n"
	       "31 write attr data [0,+4096) 0.0 -> 1.2\n");
	ack(31);
	settle();
	cr_assert_eq(rc_of(sync), PENDING_RC);
	ack(11);
	settle();
	cr_assert_eq(rc_of(sync), 0);
}

/* The kernel may still have the size from before another site's truncate. */
Test(volume_write, a_writeback_does_not_make_the_file_longer)
{
	uint64_t h = opened();
	struct vol_req *partly, *behind, *attr;

	writes(h, 0, 100, 1, 0);
	settle();
	partly = writes(h, 0, 4096, 2, VOL_F_WRITEBACK);
	behind = writes(h, 4096, 4096, 3, VOL_F_WRITEBACK);
	attr = op(VOL_GETATTR, h);
	settle();
	cr_assert(rc_of(partly) == 0 && rc_of(behind) == 0 && rc_of(attr) == 0);
	cr_assert_eq(partly->out_len, 100);
	cr_assert_eq(attr->attr.size, 100);
}

/* The bits are taken away first, as they are when the lease comes, and once. */
Test(volume_write, a_write_takes_rights_away_first)
{
	uint64_t h;
	struct vol_req *write;

	w.mode = 06755;
	w.state = INODE_CLEAN | INODE_CAPS;
	h = opened();
	write = writes(h, 0, 4096, 1, VOL_F_KILL_SUID);
	settle();
	cr_assert_eq(rc_of(write), 0);
	expect("op_lease mode=2\n"
	       "11 list from attr\n"
	       "setattr valid=224\n"
	       "11 list from 0\n"
	       "done write rc 0\n"
	       "11 write 0 data [0,+4096) 0.0 -> 1.1\n"
	       "21 write 0 data [0,+4096) 0.0 -> 1.1\n"
	       "31 write 0 data [0,+4096) 0.0 -> 1.1\n");
	cr_assert_eq(w.mode, 0755);
	writes(h, 0, 4096, 1, VOL_F_KILL_SUID);
	settle();
	cr_assert_null(strstr(w.trace, "setattr"), "%s", w.trace);
}

/* Capabilities go with whoever writes; setuid stays when root does. */
Test(volume_write, a_cut_by_root_takes_capabilities_only)
{
	struct vol_req *cut;

	w.mode = 04755;
	w.state = INODE_CLEAN | INODE_CAPS;
	cut = op(VOL_GETATTR, opened());
	cut->op = VOL_SETATTR;
	cut->valid = VOL_ATTR_SIZE;
	cut->size = 5;
	again(cut);
	settle();
	cr_assert_eq(rc_of(cut), 0);
	cr_assert_eq(cut->attr.mode & 07777, 04755);
	cr_assert(strstr(w.trace, "setattr valid=160\n"), "%s", w.trace);
}

/* mtime set far ahead, or before 1970, does not stay there when the file is written. */
Test(volume_write, a_write_brings_mtime_back_to_now)
{
	const uint64_t set[] = {(uint64_t)-5 * NSEC_SEC, 4000000000 * (uint64_t)NSEC_SEC};
	uint64_t h = opened();
	struct vol_req *times = op(VOL_GETATTR, h);

	for (unsigned i = 0; i < ARRAY_LEN(set); i++) {
		times->op = VOL_SETATTR;
		times->valid = SETATTR_MTIME;
		times->mtime = set[i];
		again(times);
		settle();
		cr_assert_eq(times->attr.mtime, set[i]);
		writes(h, 0, 4096, 1, 0);
		settle();
		times->op = VOL_GETATTR;
		again(times);
		settle();
		cr_assert_eq(times->attr.mtime / NSEC_SEC, w.wall / NSEC_SEC);
	}
}

/* A12: with two replicas in one site, the flush waits for the other site. */
Test(volume_write, two_replicas_in_one_site_do_not_count)
{
	struct vol_req *sync;
	uint64_t h;

	world_down();
	world_up_in(1);
	h = opened();
	writes(h, 0, 4096, 1, 0);
	settle();
	sync = op(VOL_FSYNC, h);
	ack(11);
	ack(21);
	settle();
	cr_assert_eq(rc_of(sync), PENDING_RC);
	ack(31);
	settle();
	cr_assert_eq(rc_of(sync), 0);
}

/* A6: a replica that missed a record gets it again from what is kept; nobody is marked. */
Test(volume_write, gap_is_filled_from_the_records_kept)
{
	uint64_t h = opened();

	writes(h, 0, 4096, 1, 0);
	writes(h, 8192, 4096, 2, 0);
	forget_trace();
	ack(11);
	ack(31);
	refuse(21, STATUS_PENDING, (struct version){0, 0});
	refuse(21, STATUS_GAP, (struct version){0, 0});
	settle();
	expect("21 write 0 data [0,+4096) 0.0 -> 1.1\n"
	       "21 write 0 data [8192,+4096) 1.1 -> 1.2\n");
}

/* P8: what two have is not kept for ever for a third that is silent; its stale bit travels with the
 * release. */
Test(volume_write, silent_replica_is_marked_and_the_buffer_freed)
{
	uint64_t h = opened();
	struct vol_stats stats;

	writes(h, 0, 4096, 1, 0);
	op(VOL_FSYNC, h);
	ack(11);
	ack(21);
	settle();
	vol_get_stats(w.volume, &stats);
	cr_assert_gt(stats.buffered_bytes, 4096);
	w.down[31] = true;
	pass(1200 * NSEC_MSEC);
	vol_get_stats(w.volume, &stats);
	cr_assert_eq(stats.buffered_bytes, 0);
	cr_assert_eq(stats.stale_blocks, 1, "no more than the file has, though its attribute record lags too");
}

/* P8: whether a write that was given up came after all is not known here. Its server learns that nobody counts
 * on the space any more that it had paid. */
Test(volume_write, server_is_told_what_is_counted_on)
{
	uint64_t h = opened(), slack = 1 << 20;

	writes(h, 0, 4096, 1, 0);
	op(VOL_FSYNC, h);
	settle();
	ack(11);
	ack(21);
	pass(500 * NSEC_MSEC);
	cr_assert_eq(vol_promised(w.volume, 31), slack, "the record is kept");
	pass(3 * NSEC_SEC);
	cr_assert_eq(vol_promised(w.volume, 31), slack - 4096, "it was given up");
	cr_assert_eq(w.space[31].unused, slack - 4096);
	cr_assert_eq(w.space[31].paid, 0);
}

/* A5: nothing repairs a replica that is ahead; the file is given back unclean instead. */
Test(volume_write, replica_that_is_ahead_makes_the_file_unclean)
{
	uint64_t h = opened();

	writes(h, 0, 4096, 1, 0);
	settle();
	ack(11);
	ack(21);
	refuse(31, STATUS_AHEAD, (struct version){0, 9});
	op(VOL_FSYNC, h);
	ack(11);
	ack(21);
	ack(31);
	settle();
	forget_trace();
	recall(LEASE_NONE, 4);
	pass(20 * NSEC_MSEC);
	expect("invalidate\n"
	       "release to=0 clean=0 size=4096 stale=1\n");
}

/* A reader on the same mount sees what was written, whatever the replicas have. */
Test(volume_write, reads_see_records_on_their_way)
{
	uint64_t h = opened();
	struct vol_req *read;

	writes(h, 100, 1000, 7, 0);
	writes(h, 200, 10, 8, 0);
	forget_trace();
	read = reads(h, 150, 100);
	cr_assert_eq(rc_of(read), 0);
	cr_assert_eq(read->out_len, 100);
	for (unsigned i = 0; i < 100; i++)
		cr_assert_eq(slice_data(read->out)[i], i >= 50 && i < 60 ? 8 : 7);
	expect("done read rc 0\n"); /* and nobody was asked */
	read = reads(h, 0, 4096);
	settle();
	cr_assert_eq(read->out_len, 1100, "the file ends there");
	cr_assert_eq(slice_data(read->out)[99], 0);
	cr_assert_eq(slice_data(read->out)[100], 7);
}

/* B7: without promised space on two replicas, write() itself says so. */
Test(volume_write, full_servers_refuse_the_write_itself)
{
	struct vol_req *write;
	uint64_t h = opened();

	w.full = true;
	write = writes(h, 0, 4096, 1, 0);
	pass(10 * NSEC_MSEC);
	cr_assert_eq(rc_of(write), -ENOSPC);
}

/* B7: nor is it accepted when what is promised is enough for each of its two blocks, but not for both. */
Test(volume_write, two_blocks_need_space_for_both)
{
	struct vol_req *write;
	uint64_t h = opened();

	w.only = 4096;
	write = writes(h, 65536 - 4096, 8192, 1, 0);
	pass(10 * NSEC_MSEC);
	cr_assert_eq(rc_of(write), -ENOSPC);
	write = writes(h, 65536, 4096, 1, 0);
	pass(10 * NSEC_MSEC);
	cr_assert_eq(rc_of(write), 0);
}

/* A file that has data everywhere is opened with O_TRUNC: the trace begins there. */
static void cuts_all(void)
{
	uint64_t h = opened();
	struct vol_req *cut;

	writes(h, 0, 8192, 1, 0);
	op(VOL_FSYNC, h);
	ack(11);
	ack(21);
	ack(31);
	settle();
	forget_trace();
	cut = op(VOL_OPEN, 0);
	cut->flags = VOL_F_TRUNC;
	forget_trace();
	again(cut);
	cr_assert_eq(rc_of(cut), 0);
}

/* A7: no zeros are sent before the record with the new size and the pending trim is flushed. */
Test(volume_write, zeros_of_a_cut_wait_for_the_attribute_record)
{
	cuts_all();
	expect("11 list from 0\n"
	       "21 list from 0\n"
	       "31 list from 0\n"
	       "11 write attr data [0,+4096) 1.2 -> 1.3\n"
	       "21 write attr data [0,+4096) 1.2 -> 1.3\n"
	       "31 write attr data [0,+4096) 1.2 -> 1.3\n"
	       "done open rc 0\n");
	ack(11);
	settle();
	expect("");
	ack(31);
	settle();
	expect("11 write 0 zero [0,+65536) 1.1 -> 1.4\n"
	       "21 write 0 zero [0,+65536) 1.1 -> 1.4\n"
	       "31 write 0 zero [0,+65536) 1.1 -> 1.4\n");
}

/* The kernel cuts a file to the size that it knows when a write has failed. Another site may have cut it
 * further by then. */
Test(volume_write, an_undo_never_makes_a_file_longer)
{
	struct vol_req *undo = op(VOL_GETATTR, opened());

	undo->op = VOL_SETATTR;
	undo->valid = VOL_ATTR_SIZE;
	undo->flags = VOL_F_UNDO;
	undo->size = 544;
	undo->len = 552;
	again(undo);
	settle();
	cr_assert_eq(rc_of(undo), -EINTR);
	cr_assert_eq(op(VOL_GETATTR, undo->handle)->attr.size, 0);
}

/* P3: it would return zeros that never were in the file, before the kernel has dropped what it has there. */
Test(volume_write, a_read_ends_where_the_file_was_cut_meanwhile)
{
	struct msg r = {.type = MSG_TYPE_read_reply}, *m;
	struct vol_req *read, *cut;
	uint64_t h = opened();

	writes(h, 0, 8192, 1, 0);
	op(VOL_FSYNC, h);
	ack(11);
	ack(21);
	ack(31);
	settle();
	w.quiet = true;
	read = reads(h, 0, 8192);
	w.quiet = false;
	cut = op(VOL_GETATTR, h);
	cut->op = VOL_SETATTR;
	cut->valid = VOL_ATTR_SIZE;
	cut->size = 5000;
	again(cut);
	cr_assert_eq(rc_of(cut), 0);
	cr_assert_eq(rc_of(read), PENDING_RC);
	m = asked(MSG_TYPE_read, 11);
	r.read_reply = (struct msg_read_reply){.file = INO, .len = m->read.len, .version = {9, 9}};
	r.read_reply.present = (struct span){(const uint8_t[1]){0}, 1};
	answer(m, &r);
	settle();
	cr_assert_eq(rc_of(read), 0);
	cr_assert_eq(read->out_len, 5000);
	cr_assert_eq(read->out.len, 5000);
}

/* P6: a cut that can never be made does not keep the file here: who gets it next recovers. */
Test(volume_write, a_cut_that_failed_is_left_to_recovery)
{
	cuts_all();
	forget_trace();
	refuse(11, STATUS_AHEAD, (struct version){9, 9});
	refuse(21, STATUS_AHEAD, (struct version){9, 9});
	pass(NSEC_SEC);
	cr_assert(strstr(w.trace, "release to=0 clean=0 "), "%s", w.trace);
}

/* Only the oldest record is sent again to a slow server; after a break of the connection, all. */
Test(volume_write, slow_servers_get_one_record_again_lost_connections_all)
{
	uint64_t h = opened();

	writes(h, 0, 4096, 1, 0);
	writes(h, 8192, 4096, 2, 0);
	ack(11);
	ack(21);
	forget_trace();
	pass(150 * NSEC_MSEC);
	expect("");
	pass(100 * NSEC_MSEC);
	expect("31 write 0 data [0,+4096) 0.0 -> 1.1\n");
	vol_peer_down(w.volume, 31);
	vol_peer_up(w.volume, 31);
	expect("31 write 0 data [0,+4096) 0.0 -> 1.1\n"
	       "31 write 0 data [8192,+4096) 1.1 -> 1.2\n");
}

/* A8: of two servers with new disks one is out of reach: the other one is made whole all the same. */
Test(volume_write, a_server_out_of_reach_holds_up_no_repair_of_another)
{
	uint64_t h = opened();

	writes(h, 0, 4096, 1, 0);
	settle();
	refuse(21, STATUS_UNKNOWN, (struct version){0, 0});
	refuse(31, STATUS_UNKNOWN, (struct version){0, 0});
	w.down[21] = true;
	pass(8 * NSEC_SEC);
	cr_assert(strstr(w.trace, "31 seal\n"), "%s", w.trace);
}

/* P1: SYNC makes the times durable, too, when it is not known yet what their record follows on. */
Test(volume_write, sync_waits_for_the_attribute_record)
{
	struct msg *q, r = {.type = MSG_TYPE_list_reply};
	struct vol_req *sync;

	w.size = 4096;
	w.quiet = true;
	writes(opened(), 0, 4096, 1, 0);
	q = asked(MSG_TYPE_list, 11);
	if (q->list.first == BLOCK_ATTR)
		q = asked(MSG_TYPE_list, 11);
	cr_assert_eq(q->list.first, 0);
	r.list_reply.file = INO;
	answer(q, &r);
	settle();
	ack(11);
	ack(21);
	settle();
	sync = op(VOL_SYNC, 0);
	cr_assert_eq(rc_of(sync), PENDING_RC);
	w.quiet = false;
	pass(2 * NSEC_SEC);
	ack(11);
	ack(21);
	settle();
	cr_assert_eq(rc_of(sync), 0);
	cr_assert(strstr(w.trace, "11 write attr"));
}

static void expect_wait_for_attribute_record(struct vol_req *req)
{
	struct msg r = {.type = MSG_TYPE_list_reply, .list_reply.file = INO}, attr;

	w.quiet = true;
	again(req);
	attr = *asked(MSG_TYPE_list, 11);
	cr_assert_eq(attr.list.first, BLOCK_ATTR);
	cr_assert_eq(rc_of(req), PENDING_RC);
	answer(&attr, &r);
	settle();
	cr_assert_eq(rc_of(req), 0);
}

/* A7 */
Test(volume_write, an_allocation_waits_for_the_attribute_record)
{
	struct vol_req *req = request(VOL_FALLOCATE, opened());

	req->len = 4096;
	expect_wait_for_attribute_record(req);
}

Test(volume_write, setting_times_waits_for_the_attribute_record)
{
	struct vol_req *req = request(VOL_SETATTR, opened());

	req->valid = SETATTR_MTIME;
	expect_wait_for_attribute_record(req);
}

/* The first write meets a later holder's seal. */
static void refuse_as_sealed(void)
{
	struct msg r = {.type = MSG_TYPE_write_reply};

	r.write_reply.status = STATUS_SEALED;
	r.write_reply.file = INO;
	r.write_reply.asked = w.wrote[0].m.write.version;
	r.write_reply.seal = 9;
	answer(&w.wrote[0].m, &r);
	settle();
}

/* P8, A9: writes that wait for room in the buffer do not get that of their own file, whose lease is lost. */
Test(volume_write, a_lost_lease_makes_no_room_for_its_own_writes)
{
	struct vol_req *write[4];
	uint64_t h = opened();

	for (unsigned i = 0; i < ARRAY_LEN(write); i++)
		write[i] = writes(h, i * 4 * BLOCK, 4 * BLOCK, 1, 0);
	cr_assert_eq(rc_of(write[2]), 0);
	cr_assert_eq(rc_of(write[3]), PENDING_RC, "the buffer is full");
	refuse_as_sealed();
	cr_assert_eq(rc_of(write[3]), -EIO);
	cr_assert_eq(rc_of(op(VOL_FSYNC, h)), -EIO);
}

/* The replica of `from` that is being read for a copy of block 0 is at `version`, without a page. */
static void read_for_copy(server_id_t from, struct version version)
{
	static const uint8_t none[BLOCK / 4096 / 8];
	struct msg *q = asked(MSG_TYPE_read, from), r = {.type = MSG_TYPE_read_reply};

	cr_assert(q, "%s", w.trace);
	r.read_reply.file = INO;
	r.read_reply.len = BLOCK;
	r.read_reply.version = version;
	r.read_reply.present = (struct span){none, sizeof(none)};
	answer(q, &r);
	settle();
}

/* P8: a server without room for a copy is not sent one after the other. */
Test(volume_write, a_full_server_gets_a_copy_now_and_then)
{
	struct msg *q, r = {.type = MSG_TYPE_install_reply};

	w.stale = (struct stale_run){0, 0, 1 << 2};
	writes(opened(), 2 * BLOCK, 4096, 1, 0);
	w.quiet = true;
	pass(NSEC_SEC);
	read_for_copy(31, (struct version){0, 0});
	read_for_copy(11, (struct version){1, 1});
	q = asked(MSG_TYPE_install, 31);
	cr_assert(q, "%s", w.trace);
	r.install_reply.status = STATUS_NO_SPACE;
	r.install_reply.file = INO;
	answer(q, &r);
	settle();
	forget_trace();
	pass(1500 * NSEC_MSEC);
	cr_assert_null(strstr(w.trace, "31 read"), "%s", w.trace);
	pass(1500 * NSEC_MSEC);
	cr_assert(strstr(w.trace, "31 read"), "%s", w.trace);
}

/* The replica of 31 is stale in `blocks` blocks, and 21 is away. */
static uint64_t opened_while_31_lags(uint64_t blocks)
{
	w.stale = (struct stale_run){0, blocks - 1, 1 << 2};
	w.down[21] = true;
	vol_peer_down(w.volume, 21);
	return opened();
}

static void expect_first_copy(const char *text)
{
	const char *copy;

	w.quiet = true;
	pass(2 * NSEC_SEC);
	copy = strstr(w.trace, "31 read ");
	cr_assert(copy && strncmp(copy, text, strlen(text)) == 0, "%s", w.trace);
}

/* P1: a flush that needs a stale replica does not wait until all others are repaired. */
Test(volume_write, repair_begins_with_what_a_flush_waits_for)
{
	struct vol_req *sync;
	uint64_t h;

	w.stale = (struct stale_run){0, 99, 1 << 2};
	h = opened();
	writes(h, 50 * BLOCK, 4096, 1, 0);
	w.down[21] = true;
	vol_peer_down(w.volume, 21);
	sync = op(VOL_FSYNC, h);
	ack(11);
	ack(31);
	cr_assert_eq(rc_of(sync), PENDING_RC);
	expect_first_copy("31 read 50 ");
}

/* B7: neither does a write that needs its space. */
Test(volume_write, repair_begins_with_what_a_write_waits_for)
{
	cr_assert_eq(rc_of(writes(opened_while_31_lags(100), 50 * BLOCK, 4096, 1, 0)), PENDING_RC);
	expect_first_copy("31 read 50 ");
}

/* Blocks that cannot be copied hold up no others. */
Test(volume_write, repair_goes_on_behind_blocks_that_fail)
{
	struct msg *q, r = {.type = MSG_TYPE_read_reply};

	writes(opened_while_31_lags(100), 200 * BLOCK, 4096, 1, 0);
	w.quiet = true;
	r.read_reply.file = INO;
	r.read_reply.status = STATUS_DISK;
	for (unsigned i = 0; i < 20; i++) {
		pass(200 * NSEC_MSEC);
		while ((q = asked(MSG_TYPE_read, 31))) {
			r.read_reply.block = q->read.block;
			answer(q, &r);
		}
	}
	cr_assert(strstr(w.trace, "31 read 8 "), "%s", w.trace);
}

/* A block that is written again between the two steps of a copy is read in one. */
Test(volume_write, a_copy_that_was_overtaken_reads_all_at_once)
{
	static const uint8_t sums[8] = {1}, one[2 * BLOCK / 4096 / 8] = {1};
	struct msg *q, r = {.type = MSG_TYPE_read_reply};
	uint64_t h;

	w.block_shift = 17;
	w.stale = (struct stale_run){0, 0, 1 << 2};
	h = opened();
	writes(h, 0, 2 * BLOCK, 1, 0);
	w.quiet = true;
	pass(NSEC_SEC);
	read_for_copy(31, (struct version){0, 5});
	q = asked(MSG_TYPE_read, 11);
	cr_assert(q && q->read.flags & READ_SUMS_ONLY, "%s", w.trace);
	r.read_reply.file = INO;
	r.read_reply.len = 2 * BLOCK;
	r.read_reply.version = (struct version){1, 1};
	r.read_reply.present = (struct span){one, sizeof(one)};
	r.read_reply.sums = (struct span){sums, sizeof(sums)};
	answer(q, &r);
	settle();
	q = asked(MSG_TYPE_read, 11);
	cr_assert(q && !(q->read.flags & READ_SUMS_ONLY), "%s", w.trace);
	forget_trace();
	r.read_reply.version = (struct version){1, 2};
	r.read_reply.len = q->read.len;
	answer(q, &r);
	settle();
	expect("11 read 0 [0,+131072)\n");
}

/* P8: small records take whole pages of memory. */
Test(volume_write, small_records_are_charged_what_they_take)
{
	uint64_t h = opened();
	struct vol_stats stats;

	for (unsigned i = 0; i < 10; i++)
		writes(h, i * 8192, 10, 1, 0);
	writes(h, 9 * 8192 + 10, 5000, 1, 0);
	vol_get_stats(w.volume, &stats);
	cr_assert_geq(stats.buffered_bytes, 10 * 4096);
	op(VOL_FSYNC, h);
	ack(11);
	ack(21);
	ack(31);
	settle();
	vol_get_stats(w.volume, &stats);
	cr_assert_eq(stats.buffered_bytes, 0);
}

/* A9: what was dropped while nobody had the file open is told at the next fsync, though the kernel has
 * forgotten the file meanwhile. */
Test(volume_write, an_error_outlives_the_inode_in_the_kernel)
{
	uint64_t h = opened();

	writes(h, 0, 4096, 1, 0);
	op(VOL_CLOSE, h);
	refuse_as_sealed();
	vol_forget(w.volume, &w.front, INO);
	pass(NSEC_SEC);
	h = opened();
	cr_assert_eq(rc_of(op(VOL_FSYNC, h)), -EIO);
	cr_assert_eq(rc_of(op(VOL_FSYNC, h)), 0, "once");
}

/* Holes are punched into blocks that are known without a question to anybody. */
Test(volume_write, a_short_punch_asks_nobody)
{
	uint64_t h = opened();
	struct vol_req *punch;

	for (unsigned i = 0; i < 4; i++)
		writes(h, i * BLOCK, (uint32_t)BLOCK, 1, 0);
	forget_trace();
	punch = op(VOL_GETATTR, h);
	punch->op = VOL_FALLOCATE;
	punch->flags = VOL_F_PUNCH | VOL_F_KEEP_SIZE;
	punch->off = BLOCK;
	punch->len = BLOCK;
	forget_trace();
	again(punch);
	cr_assert_eq(rc_of(punch), 0);
	cr_assert_null(strstr(w.trace, "list"), "%s", w.trace);
	cr_assert(strstr(w.trace, "11 write 1 zero [0,+65536)"), "%s", w.trace);
}

/* What is looked for is near, mostly. */
Test(volume_write, a_seek_looks_further_and_further)
{
	struct vol_req *seek;

	w.size = 1000 * BLOCK;
	seek = op(VOL_GETATTR, opened());
	seek->op = VOL_SEEK;
	seek->off = BLOCK + 1;
	forget_trace();
	again(seek);
	cr_assert_eq(rc_of(seek), 0);
	cr_assert_eq(seek->seek_off, BLOCK + 1, "a hole");
	cr_assert_null(strstr(w.trace, "from 257"), "%s", w.trace);
	seek->flags = VOL_F_SEEK_DATA;
	again(seek);
	cr_assert_eq(rc_of(seek), -ENXIO);
	cr_assert(strstr(w.trace, "11 list from 1\n"), "%s", w.trace);
	cr_assert(strstr(w.trace, "11 list from 257\n"), "%s", w.trace);
	cr_assert(strstr(w.trace, "11 list from 769\n"), "%s", w.trace);
}
