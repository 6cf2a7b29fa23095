/* Space grants, collection of files that are gone, scrub and bad pages, a failing disk. */
#include "tests/unit/replica/rig.h"

/* With a data file that need not grow for small grants. */
static void setup(void)
{
	rig_start();
	store_grant_return(rig.store, store_grant(rig.store, 1u << 20));
}

TestSuite(replica_service, .init = setup, .fini = rig_stop);

static void drop_log(void)
{
	rig_run();
	rig.log_len = 0;
	rig.log[0] = '\0';
}

static uint64_t granted(void)
{
	struct store_space space;

	store_get_space(rig.store, &space);
	return space.granted;
}

static struct replica_stats stats(void)
{
	struct replica_stats s;

	replica_get_stats(rig.replica, &s);
	return s;
}

/* B7: what was granted is there when the write comes, and is used up by it. */
Test(replica_service, grants_are_used_up_by_writes)
{
	struct msg m = {.type = MSG_TYPE_space, .space = {.want = 10 * PAGE_BYTES}};

	rig_send(&m);
	cr_assert_eq(granted(), 10 * PAGE_BYTES);
	rig_write(0, VERSION_NONE, ver(1, 1), 0, 4, 'a');
	rig_run();
	cr_assert_eq(granted(), 6 * PAGE_BYTES);
	/* A repeat uses nothing. */
	rig_write(0, VERSION_NONE, ver(1, 1), 0, 4, 'a');
	rig_run();
	cr_assert_eq(granted(), 6 * PAGE_BYTES);
}

Test(replica_service, a_grant_waits_for_the_data_file_to_grow)
{
	struct msg m = {.type = MSG_TYPE_space, .space = {.want = 100u << 20}};

	sim_disk_set_faults(rig.disk, &(struct sim_disk_faults){.sync_ns = 2 * NSEC_SEC});
	rig_send(&m);
	rig_advance(2 * NSEC_SEC - NSEC_MSEC);
	cr_assert_eq(granted(), 0);
	cr_assert_null(strstr(rig.log, "space_reply status=0"), "%s", rig.log);
	rig_advance(2 * NSEC_MSEC);
	cr_assert_not_null(strstr(rig.log, "31#1 space_reply status=0 granted=104857600 "), "%s", rig.log);
}

Test(replica_service, a_repeated_request_gets_the_same_grant)
{
	struct msg m = {.type = MSG_TYPE_space, .space = {.want = PAGE_BYTES}};

	rig_send(&m);
	rig.next_id--;
	rig_send(&m);
	cr_assert_eq(granted(), PAGE_BYTES);
	rig_send(&m);
	cr_assert_eq(granted(), 2 * PAGE_BYTES);
}

/* Writes accepted under a grant may come after a reconnection, so it is kept for a while; but the
 * peer asks anew then, so it must not be kept for ever. */
Test(replica_service, grants_of_a_broken_connection_come_back_later)
{
	struct msg m = {.type = MSG_TYPE_space, .space = {.want = 8 * PAGE_BYTES}};

	rig_send(&m);
	replica_peer_down(rig.replica, PEER);
	rig_advance(NSEC_SEC);
	m.space.paid = 2 * PAGE_BYTES; /* by a write that it keeps */
	rig_send(&m);
	cr_assert_eq(granted(), 16 * PAGE_BYTES);
	rig_write(0, VERSION_NONE, ver(1, 1), 0, 2, 'a');
	rig_run();
	cr_assert_eq(granted(), 14 * PAGE_BYTES);
	rig_advance(6 * NSEC_SEC);
	cr_assert_eq(granted(), 8 * PAGE_BYTES);
	rig_write(0, ver(1, 1), ver(1, 2), 0, 2, 'a');
	rig_run();
	cr_assert_eq(granted(), 6 * PAGE_BYTES);
}

/* P8: a write that was given up before it was accepted here had paid for its space. */
Test(replica_service, what_the_peer_does_not_count_on_comes_back)
{
	struct msg m = {.type = MSG_TYPE_space, .space = {.want = 8 * PAGE_BYTES}};

	for (unsigned i = 0; i < 20; i++) {
		rig_send(&m); /* all of the last grant was spent, says the peer, and none of it came */
		rig_advance(4 * NSEC_SEC);
		cr_assert_leq(granted(), 4 * 8 * PAGE_BYTES, "%" PRIu64 " pages in round %u",
		              granted() / PAGE_BYTES, i);
	}
	m.space = (struct msg_space){.unused = 2 * PAGE_BYTES, .paid = PAGE_BYTES};
	rig_send(&m);
	rig_advance(11 * NSEC_SEC);
	cr_assert_eq(granted(), 3 * PAGE_BYTES);
}

/* P8: what is deleted comes back with a checkpoint. Who asks before that hears neither "full" nor a promise. */
Test(replica_service, full_is_said_only_when_nothing_comes_back)
{
	struct msg m = {.type = MSG_TYPE_space, .space = {.want = 64u << 20}};

	for (unsigned i = 0; i < 32; i++)
		rig_write(i, VERSION_NONE, ver(1, i + 1), 0, 16, 'a');
	rig_run();
	sim_disk_set_bytes(rig.disk, 0);
	for (unsigned i = 0; i < 32; i++)
		rig_zero(i, ver(1, i + 1), ver(1, i + 33), 0, BLOCK_BYTES);
	rig_run();
	drop_log();
	rig_send(&m); /* all there is */
	m.space.want = PAGE_BYTES;
	rig_send(&m);
	cr_assert_not_null(strstr(rig.log, "status=10 granted=0"), "%s", rig.log);
	rig_advance(20 * NSEC_MSEC);
	cr_assert_not_null(strstr(rig.log, "status=0 granted=4096"), "%s", rig.log);
	m.space.want = 64u << 20;
	rig_send(&m);
	drop_log();
	m.space.want = PAGE_BYTES;
	rig_send(&m);
	cr_assert_not_null(strstr(rig.log, "status=0 granted=0"), "%s", rig.log);
}

/* Writes that were paid for long ago, or to another life of this server, must not eat what the peer may use. */
Test(replica_service, what_the_peer_counts_on_stays)
{
	struct msg m = {.type = MSG_TYPE_space, .space = {.want = 8 * PAGE_BYTES}};

	rig_send(&m);
	replica_peer_down(rig.replica, PEER);
	rig_advance(4 * NSEC_SEC);
	m.space = (struct msg_space){.paid = 5 * PAGE_BYTES};
	for (unsigned i = 0; i < 10; i++) {
		rig_send(&m);
		rig_advance(2 * NSEC_SEC);
	}
	cr_assert_eq(granted(), 5 * PAGE_BYTES);
	rig_write(0, VERSION_NONE, ver(1, 1), 0, 4, 'a');
	rig_run();
	cr_assert_eq(granted(), PAGE_BYTES);
	m.space = (struct msg_space){.unused = 6 * PAGE_BYTES, .paid = 4 * PAGE_BYTES};
	rig_send(&m);
	cr_assert_eq(granted(), 6 * PAGE_BYTES);
}

/* The last words of a process may come after it is known to be dead, and the next one need not know of them. */
Test(replica_service, what_nobody_counts_on_any_more_comes_back)
{
	struct msg m = {.type = MSG_TYPE_space, .space = {.want = 8 * PAGE_BYTES}};

	replica_peer_down(rig.replica, PEER);
	rig_send(&m);
	cr_assert_eq(granted(), 8 * PAGE_BYTES);
	rig_advance(12 * NSEC_SEC);
	cr_assert_eq(granted(), 0);
}

/* A connection that breaks again and again: each grant waits its time, and no longer than twice that. */
Test(replica_service, grants_of_a_link_that_flaps_come_back)
{
	struct msg m = {.type = MSG_TYPE_space, .space = {.want = 8 * PAGE_BYTES}};

	for (unsigned i = 0; i < 20; i++) {
		rig_send(&m);
		replica_peer_down(rig.replica, PEER);
		rig_advance(4 * NSEC_SEC);
		cr_assert_geq(granted(), 8 * PAGE_BYTES);
		cr_assert_leq(granted(), 3 * 8 * PAGE_BYTES, "%" PRIu64 " pages in round %u",
		              granted() / PAGE_BYTES, i);
	}
	rig_advance(11 * NSEC_SEC);
	cr_assert_eq(granted(), 0);
}

/* A15: deleted only when the catalog says so. */
Test(replica_service, forgets_a_file_when_the_catalog_says_that_it_is_gone)
{
	const uint8_t file[8] = {FILE_7};
	struct msg forget = {.type = MSG_TYPE_forget, .forget = {{file, 8}}};

	rig_with_catalog();
	rig_write(0, VERSION_NONE, ver(1, 1), 0, 1, 'a');
	drop_log();
	rig_send(&forget); /* the hint alone deletes nothing */
	rig_advance(NSEC_SEC);
	cr_assert_eq(stats().files_deleted, 0);
	cr_assert_gt(rig.asked, 0);
	rig.gone = FILE_7;
	rig_send(&forget);
	rig_advance(NSEC_SEC);
	cr_assert_eq(stats().files_deleted, 1);
	rig_write(0, ver(1, 1), ver(1, 2), 0, 1, 'b');
	cr_assert_not_null(strstr(rig.log, "status=26 file=7"), "%s", rig.log);
	struct store_file rec;

	cr_assert(!store_get_file(rig.store, FILE_7, &rec));
}

Test(replica_service, walks_all_files_for_what_no_hint_reached)
{
	rig_with_catalog();
	rig_write(0, VERSION_NONE, ver(1, 1), 0, 1, 'a');
	drop_log();
	rig.gone = FILE_7;
	rig_advance(130 * NSEC_SEC);
	cr_assert_eq(stats().files_deleted, 1);
}

Test(replica_service, an_answer_about_another_file_deletes_nothing)
{
	const uint8_t file[8] = {FILE_7};
	struct msg forget = {.type = MSG_TYPE_forget, .forget = {{file, 8}}};

	rig_with_catalog();
	rig_write(0, VERSION_NONE, ver(1, 1), 0, 1, 'a');
	drop_log();
	rig.gone = 8;
	rig_send(&forget);
	rig_advance(NSEC_SEC);
	cr_assert_eq(stats().files_deleted, 0);
}

static void on_checkpoint(void *ctx, int rc)
{
	int *out = ctx;

	*out = rc;
}

/* Brings all pages to the data file, so that rot has something to hit. */
static void checkpoint(void)
{
	int result = 1;

	store_checkpoint(rig.store, on_checkpoint, &result);
	for (int i = 0; i < 100 && result == 1; i++)
		rig_run();
	cr_assert_eq(result, 0);
}

/* P7: a bad page is reported, remembered, and repaired by a holder's install. */
Test(replica_service, scrub_finds_rot_and_an_install_repairs_it)
{
	struct replica_bad bad[4];

	rig_write(0, VERSION_NONE, ver(1, 1), 0, 16, 'a');
	drop_log();
	checkpoint();
	rig_reopen(false);
	cr_assert_eq(sim_disk_rot(rig.disk, "data", 1), 1);
	replica_scrub(rig.replica);
	rig_advance(NSEC_SEC);
	cr_assert(!replica_scrubbing(rig.replica));
	cr_assert_eq(stats().scrubbed, 1);
	cr_assert_eq(replica_get_bad(rig.replica, bad, 4), 1);
	cr_assert_eq(bad[0].file, FILE_7);
	rig_expect(""); /* nobody is there to be told */
	replica_peer_up(rig.replica, 40);
	rig_advance(2 * NSEC_SEC);
	cr_assert_not_null(strstr(rig.log, "40#0 bad_page file=7 block=0 page="), "%s", rig.log);
	replica_peer_down(rig.replica, 40);
	drop_log();
	rig_read(1, 0, 0, 16, VERSION_NONE);
	rig_run();
	cr_assert_not_null(strstr(rig.log, "31#2 read_reply status=8"), "%s", rig.log);
	drop_log();
	/* Who asks for data here is told until it is repaired. */
	rig_advance(15 * NSEC_SEC);
	cr_assert_not_null(strstr(rig.log, "31#0 bad_page file=7 block=0 page="), "%s", rig.log);
	rig_install(1, 0, ver(1, 1), 0, ver(1, 1), 0, 0xffff, 'a');
	drop_log();
	cr_assert_eq(replica_get_bad(rig.replica, bad, 4), 0);
	cr_assert_eq(stats().repaired, 1);
	rig_advance(60 * NSEC_SEC);
	rig_expect("");
	rig_read(1, 0, 0, 16, ver(1, 1));
	rig_run();
	cr_assert_not_null(strstr(rig.log, "31#4 read_reply status=0"), "%s", rig.log);
}

static bool is_filled(void *ctx, const uint8_t *page)
{
	return memcmp(page, ctx, 4) == 0;
}

/* P7: the same for a page that the disk cannot read. */
Test(replica_service, a_page_that_cannot_be_read_is_repaired)
{
	struct replica_bad bad[4];

	rig_write(0, VERSION_NONE, ver(1, 1), 0, 16, 'a');
	rig_write(0, ver(1, 1), ver(1, 2), 9, 1, 'b');
	drop_log();
	checkpoint();
	rig_reopen(false);
	cr_assert_gt(sim_disk_break_if(rig.disk, "data", is_filled, (char[]){"bbbb"}), 0);
	rig_read(1, 0, 0, 16, VERSION_NONE);
	rig_run();
	cr_assert_not_null(strstr(rig.log, "read_reply status=8 file=7 block=0 off=36864 len=4096 "), "%s",
	                   rig.log);
	cr_assert(!replica_disk_failed(rig.replica));
	cr_assert_eq(replica_get_bad(rig.replica, bad, 4), 1);
	cr_assert_eq(bad[0].page, 9);
	rig_write_part(0, ver(1, 2), ver(1, 3), 9 * PAGE_BYTES + 1, 5, 'c');
	rig_run();
	cr_assert_not_null(strstr(rig.log, "write_reply status=8 "), "%s", rig.log);
	cr_assert(!replica_disk_failed(rig.replica));
	rig_install(1, 0, ver(1, 2), 0, ver(1, 2), 0, 0xffff, 'a');
	drop_log();
	cr_assert_eq(replica_get_bad(rig.replica, bad, 4), 0);
	rig_read(1, 0, 0, 16, ver(1, 2));
	rig_run();
	cr_assert_not_null(strstr(rig.log, "read_reply status=0"), "%s", rig.log);
}

static void short_of_buffers(bool on)
{
	iobuf_budget_set(on ? iobuf_used() : (uint64_t)512 << 20);
}

/* P8: back-pressure, not a failure of the disk. */
Test(replica_service, a_read_without_a_buffer_is_to_be_sent_again)
{
	rig_write(0, VERSION_NONE, ver(1, 1), 0, 4, 'a');
	drop_log();
	short_of_buffers(true);
	rig_read(1, 0, 0, 4, VERSION_NONE);
	rig_run();
	cr_assert_not_null(strstr(rig.log, "31#2 read_reply status=10 "), "%s", rig.log);
	cr_assert(!replica_disk_failed(rig.replica));
	short_of_buffers(false);
	rig_read(1, 0, 0, 4, VERSION_NONE);
	rig_run();
	cr_assert_not_null(strstr(rig.log, "31#3 read_reply status=0 "), "%s", rig.log);
}

/* ... and leaves no block out. */
Test(replica_service, scrub_waits_for_buffers)
{
	rig_write(0, VERSION_NONE, ver(1, 1), 0, 16, 'a');
	drop_log();
	checkpoint();
	rig_reopen(false);
	cr_assert_eq(sim_disk_rot(rig.disk, "data", 1), 1);
	short_of_buffers(true);
	replica_scrub(rig.replica);
	rig_advance(5 * NSEC_SEC);
	cr_assert(replica_scrubbing(rig.replica));
	cr_assert(!replica_disk_failed(rig.replica));
	short_of_buffers(false);
	rig_advance(5 * NSEC_SEC);
	cr_assert(!replica_scrubbing(rig.replica));
	cr_assert_eq(stats().scrubbed, 1);
	cr_assert_eq(stats().bad_pages, 1);
}

/* Each page is a run of its own, so the block takes two steps, and between them the write is recent. */
Test(replica_service, scrub_keeps_the_pace_of_the_store_and_counts_whole_blocks)
{
	for (uint32_t i = 0; i < 8; i++) {
		rig_write(0, i ? ver(1, i) : VERSION_NONE, ver(1, i + 1), 7 - i, 1, 'a');
		drop_log();
		checkpoint();
	}
	sim_disk_set_faults(rig.disk, &(struct sim_disk_faults){.read_ns = 10 * NSEC_MSEC});
	replica_scrub(rig.replica);
	rig_advance(90 * NSEC_MSEC);
	cr_assert_eq(stats().scrubbed, 0);
	rig_advance(NSEC_SEC);
	cr_assert(!replica_scrubbing(rig.replica));
	cr_assert_eq(stats().scrubbed, 1);
}

/* A13: a failed sync is final; nothing is acknowledged after it. */
Test(replica_service, leaves_service_when_a_sync_fails)
{
	sim_disk_fail_next_sync(rig.disk);
	rig_write(0, VERSION_NONE, ver(1, 1), 0, 1, 'a');
	rig_run();
	cr_assert_not_null(strstr(rig.log, "31#1 write_reply status=9"), "%s", rig.log);
	cr_assert(replica_disk_failed(rig.replica));
	rig_write(0, VERSION_NONE, ver(1, 1), 0, 1, 'a');
	rig_read(1, 0, 0, 1, VERSION_NONE);
	rig_run();
	cr_assert_not_null(strstr(rig.log, "31#2 write_reply status=9"), "%s", rig.log);
	cr_assert_not_null(strstr(rig.log, "31#3 read_reply status=9"), "%s", rig.log);
}

/* P8: nothing to give is what a full disk says, and a peer tells its writers ENOSPC upon it. A store may
 * have failed in the background, before any request of this server met it. */
Test(replica_service, a_failed_store_says_nothing_about_space)
{
	struct msg m = {.type = MSG_TYPE_space, .space = {.want = 8 * PAGE_BYTES}};
	int rc = 0;

	rig_write(0, VERSION_NONE, ver(1, 1), 0, 1, 'a');
	rig_run();
	sim_disk_fail_next_sync(rig.disk);
	store_checkpoint(rig.store, on_checkpoint, &rc);
	rig_run();
	cr_assert_lt(rc, 0);
	rig.log_len = 0;
	rig_send(&m);
	rig_run();
	cr_assert_not_null(strstr(rig.log, "space_reply status=9 granted=0"), "%s", rig.log);
}

/* A full disk refuses one write; what follows on it in the chain does not slip in. */
Test(replica_service, a_write_without_space_takes_its_followers_with_it)
{
	rig_stop();
	rig_start(); /* with the smallest data file */
	sim_disk_set_bytes(rig.disk, 0);
	rig_write(0, VERSION_NONE, ver(1, 1), 0, 1, 'a');
	for (uint32_t i = 1; i < 600; i++)
		rig_write(i, VERSION_NONE, ver(1, 1 + i), 0, 16, 'a');
	rig_advance(10 * NSEC_SEC);
	cr_assert_not_null(strstr(rig.log, "write_reply status=7"), "no write was refused");
	cr_assert(!replica_disk_failed(rig.replica));
}
