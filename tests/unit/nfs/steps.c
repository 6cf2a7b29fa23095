/* The operations of one compound of version 4, one after the other. */
#include <criterion/criterion.h>

#include "access-server/nfs/compound.h"
#include "tests/unit/nfs/compounds.h"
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
	compounds_end();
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
