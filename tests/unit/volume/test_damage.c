/* P7: written data that changes in memory gives an error. It is not sent as good, and nobody waits for it. */
#include <criterion/criterion.h>

#include "tests/unit/volume/world.h"

TestSuite(volume_damage, .init = world_up, .fini = world_down);

static void damage(const struct vol_req *write, uint32_t at)
{
	write->data.buf->data[at] ^= 1;
}

static void all_ack(void)
{
	settle();
	ack(11);
	ack(21);
	ack(31);
	settle();
}

/* The lease is here, and nothing is left to write. */
static uint64_t written_once(void)
{
	const uint64_t h = opened();
	struct vol_req *sync;

	writes(h, 0, 16384, 1, 0);
	settle();
	sync = op(VOL_FSYNC, h);
	all_ack();
	cr_assert_eq(rc_of(sync), 0);
	forget_trace();
	return h;
}

static void nothing_was_sent(void)
{
	cr_assert_null(strstr(w.trace, " write 0 "), "%s", w.trace);
}

Test(volume_damage, a_record_that_all_refuse_is_not_sent_for_ever)
{
	const uint64_t h = written_once();
	struct vol_req *write = writes(h, 0, 4096, 2, 0), *sync;

	damage(write, 7);
	writes(h, 8192, 4096, 3, 0);
	sync = op(VOL_FSYNC, h);
	for (server_id_t s = 11; s <= 31; s += 10)
		refuse(s, STATUS_INVALID, (struct version){1, 1});
	forget_trace();
	pass(5 * NSEC_SEC);
	cr_assert_eq(rc_of(sync), -EIO);
	cr_assert_null(strstr(w.trace, " write 0 data [0,"), "%s", w.trace);
}

Test(volume_damage, it_is_not_read)
{
	const uint64_t h = written_once();
	struct vol_req *read;

	damage(writes(h, 0, 8192, 2, 0), 5000);
	read = reads(h, 4096, 4096);
	settle();
	cr_assert_eq(rc_of(read), -EIO);
}

Test(volume_damage, nothing_is_lost_if_two_replicas_have_it_already)
{
	const uint64_t h = written_once();
	struct vol_req *write = writes(h, 0, 4096, 2, 0), *sync = op(VOL_FSYNC, h);

	ack(11);
	ack(21);
	settle();
	cr_assert_eq(rc_of(sync), 0);
	damage(write, 7);
	forget_trace();
	for (unsigned i = 0; i < 500 && !strstr(w.logged, "has changed in memory"); i++)
		pass(10 * NSEC_MSEC);
	cr_assert(strstr(w.logged, "has changed in memory"), "%s", w.logged);
	nothing_was_sent();
	cr_assert_not(vol_handle_lost(w.volume, h));
	cr_assert_eq(write->data.buf->refs, 1, "the record is kept");
}
