/* This server as a relay, and as the source of a copy that it sends itself. */
#include "tests/unit/replica/rig.h"

static server_id_t target;
static struct msg forwarded, dropped; /* the last ones, without their spans */
static enum status copy_status;

static void name_target(struct msg *m)
{
	if (m->type != MSG_TYPE_write)
		return;
	m->write.forward = target;
	m->write.forward_map = MAP + 1;
}

static void note(const struct msg *m)
{
	if (m->dst == OTHER_CORE)
		forwarded = *m;
	else if (m->type == MSG_TYPE_route_reply)
		dropped = *m;
	else if (m->type == MSG_TYPE_read_reply)
		copy_status = m->read_reply.status;
}

static void begin(void)
{
	rig_start();
	rig.env.levels = (struct levels){WIRE_LEVEL, WIRE_LEVEL};
	rig.before = name_target;
	rig.heard = note;
}

TestSuite(replica_forward, .init = begin, .fini = rig_stop);

Test(replica_forward, a_write_goes_on_at_once_and_is_acknowledged_for_this_replica_only)
{
	target = OTHER_CORE;
	rig_write(0, VERSION_NONE, ver(1, 1), 0, 1, 'a');
	cr_assert(forwarded.src == PEER && forwarded.write.map == MAP + 1 && !forwarded.write.forward);
	cr_assert_eq(rig.payload->data[0], 'a');
	rig.log[0] = '\0';
	rig.log_len = 0;
	rig_run();
	rig_expect("31#1 write_reply status=0 file=7 block=0 asked=1.1 durable=1.1 closed=0 seal=1 "
	           "space=0 pages=1\n");
}

Test(replica_forward, the_writer_hears_of_each_drop_and_its_write_is_stored_all_the_same)
{
	static const struct {
		server_id_t target;
		int rc;
		enum status told;
	} cases[] = {{OTHER_CORE, -ENOTCONN, STATUS_AGAIN},
	             {OTHER_CORE, -EAGAIN, STATUS_BUSY},
	             {99, 0, STATUS_NOT_FOUND},
	             {1, 0, STATUS_NOT_FOUND}};
	struct replica_stats stats;

	for (unsigned i = 0; i < ARRAY_LEN(cases); i++) {
		target = cases[i].target;
		rig.forwarding_fails = cases[i].rc;
		rig_write(i, VERSION_NONE, ver(1, i + 1), 0, 1, 'a');
		cr_assert(dropped.route_reply.status == cases[i].told && dropped.route_reply.target == target);
	}
	rig_run();
	replica_get_stats(rig.replica, &stats);
	cr_assert(stats.writes == ARRAY_LEN(cases) && stats.forwarded_bytes == 0 && !forwarded.dst);
}

/* P5 */
Test(replica_forward, nothing_is_forwarded_without_a_session)
{
	target = OTHER_CORE;
	replica_set_session(rig.replica, rig.now, 0);
	rig_write(0, VERSION_NONE, ver(1, 1), 0, 1, 'a');
	cr_assert(!forwarded.dst && dropped.route_reply.status == STATUS_FENCED);
}

static enum status copy_page_1(const uint8_t sum[8])
{
	static const uint8_t set[BLOCK_BYTES / PAGE_BYTES / 8] = {2};
	struct msg m = {.type = MSG_TYPE_copy,
	                .copy = {.file = FILE_7,
	                         .map = MAP,
	                         .epoch = 1,
	                         .block_shift = SHIFT,
	                         .version = {1, 1},
	                         .set = {set, sizeof(set)},
	                         .sums = {sum, 8},
	                         .forward = OTHER_CORE,
	                         .forward_map = MAP + 1,
	                         .forward_id = 500}};

	copy_status = STATUS_INVALID;
	rig_send(&m);
	rig_run();
	return copy_status;
}

Test(replica_forward, a_copy_has_the_listed_pages_or_is_not_sent)
{
	uint8_t sum[8];

	rig_write(0, VERSION_NONE, ver(1, 1), 0, 1, 'a');
	rig_write(0, ver(1, 1), ver(1, 2), 1, 1, 'b');
	rig_run();
	rig_read(1, 0, 1, 1, VERSION_NONE);
	rig_run();
	memcpy(sum, rig.sums, sizeof(sum));
	rig.payload->data[0] = 0;
	cr_assert_eq(copy_page_1(sum), STATUS_OK);
	cr_assert(forwarded.type == MSG_TYPE_install && forwarded.id == 500 && forwarded.src == PEER);
	cr_assert(forwarded.payload.len == PAGE_BYTES && rig.payload->data[0] == 'b');

	rig.forwarding_fails = -EAGAIN;
	cr_assert_eq(copy_page_1(sum), STATUS_AGAIN);
	rig.forwarding_fails = 0;
	forwarded.dst = 0;
	rig_write(0, ver(1, 2), ver(1, 3), 1, 1, 'c');
	rig_run();
	cr_assert_eq(copy_page_1(sum), STATUS_MOVED);
	rig_zero(0, ver(1, 3), ver(1, 4), PAGE_BYTES, PAGE_BYTES);
	rig_run();
	cr_assert(copy_page_1(sum) == STATUS_MOVED && !forwarded.dst);
}
