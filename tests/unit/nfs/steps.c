/* The operations of one compound of version 4, one after the other. */
#include <criterion/criterion.h>

#include "access-server/nfs/v4/compound.h"
#include "tests/unit/nfs/calls.h"
#include "tests/unit/volume/world.h"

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

TestSuite(nfs_steps, .init = begin, .fini = end);

/* The first one's data is received into a buffer of its own, the others' with the call. */
Test(nfs_steps, each_write_stores_its_own_data)
{
	static uint8_t one[4096], two[4096];
	struct sent *s;
	struct nfs4_res r;

	memset(one, 1, sizeof(one));
	memset(two, 2, sizeof(two));
	s = SEND(TASK(putfh, .fh = fh_of(INO)), TASK(write, .data = {one, sizeof(one)}),
	         TASK(write, .offset = sizeof(one), .data = {two, sizeof(two)}),
	         TASK(read, .offset = sizeof(one), .count = sizeof(two)));
	pass(50 * NSEC_MSEC);
	cr_assert_eq(s->status, NFS4_OK);
	r = result(s, 4);
	cr_assert_eq(r.read.data.len, sizeof(two));
	cr_assert_eq(memcmp(r.read.data.p, two, sizeof(two)), 0);
}

/* The file grows between the read and its answer. */
Test(nfs_steps, a_read_without_data_is_at_the_end)
{
	static uint8_t data[4096];
	const struct task file = TASK(putfh, .fh = fh_of(INO));
	struct sent *read;

	w.meta = true;
	(void)SEND(file, TASK(write, .data = {data, sizeof(data)}));
	pass(50 * NSEC_MSEC);
	read = SEND(file, TASK(read, .offset = sizeof(data), .count = sizeof(data)));
	slot_used = 1;
	sequence_used = 0;
	(void)SEND(file, TASK(write, .offset = sizeof(data), .data = {data, sizeof(data)}));
	pass(50 * NSEC_MSEC);
	cr_assert_eq(result(read, 2).read.data.len, 0);
	cr_assert(result(read, 2).read.eof);
}

/* Another server may have done the rest already, and others may have written there since. What has happened
 * becomes durable. */
Test(nfs_steps, nothing_begins_once_the_client_asks_elsewhere)
{
	uint8_t size[8] = {0};
	const struct nfs4_fattr cut = {{{1u << NFS4_ATTR_size}}, {size, sizeof(size)}};
	struct sent *s = SEND(TASK(putfh, .fh = fh_of(INO)), TASK(setattr, .attr = cut),
	                      TASK(setattr, .attr = cut));

	settle();
	cr_assert(!s->done);
	nfs_left(server, &s->call);
	for (unsigned i = 0; i < 5; i++) {
		ack(11);
		ack(21);
		settle();
	}
	cr_assert(s->done);
	cr_assert_eq(s->status, NFS4_DELAY);
	cr_assert_eq(result(s, 2).status, NFS4_OK);
}

/* --- attributes and holes --- */

static struct sent *answered(struct sent *s)
{
	for (unsigned i = 0; i < 10 && !s->done; i++) {
		settle();
		ack(11);
		ack(21);
	}
	cr_assert_eq(s->status, NFS4_OK);
	return s;
}

static struct nfs4_attrs attribute(enum nfs4_attr_number number)
{
	struct nfs4_bitmap want = {{0}};
	struct nfs4_attrs attrs;
	struct nfs4_res r;

	nfs4_add(&want, number);
	r = result(answered(SEND(TASK(putfh, .fh = fh_of(INO)), TASK(getattr, .mask = want))), 2);
	cr_assert_eq(nfs4_get_attrs(&r.getattr.attr, &attrs), NFS4_OK);
	return attrs;
}

static struct nfs4_time mtime_after_setting(int64_t sec)
{
	uint8_t values[16];
	struct xdr_out x = xdr_out(values, sizeof(values));
	struct nfs4_fattr set = {.values = {values, sizeof(values)}};

	nfs4_add(&set.mask, NFS4_ATTR_time_modify_set);
	xdr_put_bool(&x, true);
	xdr_put_u64(&x, (uint64_t)sec);
	xdr_put_u32(&x, 7);
	answered(SEND(TASK(putfh, .fh = fh_of(INO)), TASK(setattr, .attr = set)));
	return attribute(NFS4_ATTR_time_modify).time_modify;
}

Test(nfs_steps, times_have_the_range_of_a_mount)
{
	static const int64_t kept[] = {-1000, 0, 1000, (int64_t)1 << 32, (int64_t)1 << 33};

	for (unsigned i = 0; i < ARRAY_LEN(kept); i++) {
		const struct nfs4_time t = mtime_after_setting(kept[i]);

		cr_assert_eq(t.sec, kept[i]);
		cr_assert_eq(t.nsec, 7);
	}
	cr_assert_eq(mtime_after_setting(INT64_MAX).sec, INT64_MAX / NSEC_SEC - 1);
	cr_assert_eq(mtime_after_setting(INT64_MIN).sec, 1 - INT64_MAX / NSEC_SEC);
}

Test(nfs_steps, the_largest_size_of_a_file_is_told)
{
	cr_assert_eq(attribute(NFS4_ATTR_maxfilesize).maxfilesize, FILE_BYTES_MAX);
}

Test(nfs_steps, the_hole_at_the_end_comes_with_eof)
{
	static uint8_t data[4096];
	const struct task file = TASK(putfh, .fh = fh_of(INO));
	struct nfs4_res r;

	memset(data, 1, sizeof(data));
	answered(SEND(file, TASK(write, .offset = sizeof(data), .data = {data, sizeof(data)})));
	r = result(answered(SEND(file, TASK(seek, .what = 1))), 2);
	cr_assert(r.seek.offset == 0 && !r.seek.eof);
	r = result(answered(SEND(file, TASK(seek, .offset = sizeof(data), .what = 1))), 2);
	cr_assert(r.seek.offset == 2 * sizeof(data) && r.seek.eof);
}
