/* What may overtake what, beside another file that keeps a slow disk busy. */
#include "tests/unit/replica/rig.h"

#define NEIGHBOUR 99
#define NEIGHBOUR_WRITES 400
#define COPIES 32

static struct store_req writes[NEIGHBOUR_WRITES];
static unsigned written;

static void setup(void)
{
	rig_start();
	store_grant_return(rig.store, store_grant(rig.store, 64u << 20));
	rig_write(1000, VERSION_NONE, ver(1, 1), 0, 1, 'a');
	rig_run();
	sim_disk_set_faults(rig.disk, &(struct sim_disk_faults){.serial = true, .byte_ps = 10000});
}

TestSuite(replica_order, .init = setup, .fini = rig_stop);

static void on_written(struct store_req *req)
{
	cr_assert_eq(req->result, 0);
	written++;
}

static void neighbour_writes(void)
{
	struct iobuf *data = iobuf_new(BLOCK_BYTES);

	memset(data->data, 'n', BLOCK_BYTES);
	for (unsigned i = 0; i < NEIGHBOUR_WRITES; i++) {
		writes[i] = (struct store_req){.op = STORE_WRITE, .file = NEIGHBOUR, .block = i,
		                               .block_shift = SHIFT, .len = BLOCK_BYTES, .seal = 1,
		                               .data = {data, 0, BLOCK_BYTES}, .version = ver(1, i + 1),
		                               .done = on_written};
		store_submit(rig.store, &writes[i]);
	}
	iobuf_put(data);
}

/* How many writes of the neighbour became durable until this was answered. It had 26 on their way. */
static unsigned written_until(const char *reply)
{
	while (!strstr(rig.log, reply)) {
		cr_assert_lt(written, NEIGHBOUR_WRITES, "no %s in %s", reply, rig.log);
		rig_advance(NSEC_MSEC / 10);
	}
	return written;
}

/* As copies do it: the checksums first. */
static unsigned written_beside_copies(uint8_t flags)
{
	struct msg m = {.type = MSG_TYPE_read, .read = {.file = FILE_7, .map = MAP, .epoch = 2,
		.block_shift = SHIFT, .flags = READ_REPAIR | READ_SUMS_ONLY | flags, .len = BLOCK_BYTES}};

	rig_seal(2);
	rig_send(&m);
	rig_run();
	neighbour_writes();
	for (unsigned i = 0; i < COPIES; i++)
		rig_install(2, i, VERSION_NONE, 0, ver(1, 3), 2, 0xffff, 'z');
	return written_until("install_reply status=0 file=7 block=31 ");
}

Test(replica_order, the_copies_of_a_recovery_go_first)
{
	cr_assert_leq(written_beside_copies(0), 45, "%u", written);
}

Test(replica_order, copies_of_the_background_take_what_is_left)
{
	cr_assert_geq(written_beside_copies(READ_BACKGROUND), 6 * COPIES, "%u", written);
}

Test(replica_order, a_seal_hurries_the_writes_before_it)
{
	neighbour_writes();
	for (unsigned i = 0; i < 96; i++)
		rig_write(i, VERSION_NONE, ver(1, 2 + i), 0, 16, 'a');
	rig_seal(2);
	cr_assert_leq(written_until("seal_reply status=0"), 64, "%u", written);
}

/* A8: after a crash in between, nothing would take back that the file is complete. */
Test(replica_order, a_higher_complete_from_is_durable_after_the_records_that_it_voids)
{
	struct store_file book, file;

	for (unsigned i = 0; i < 96; i++)
		rig_write(i, VERSION_NONE, ver(1, 2 + i), 0, 16, 'a');
	replica_set_session(rig.replica, NSEC_NEVER, 20);
	do {
		cr_assert_lt(rig.now, 10 * NSEC_SEC);
		rig_advance(NSEC_MSEC / 10);
		cr_assert(store_get_file(rig.store, UINT64_MAX, &book));
	} while (book.closed != 20);
	cr_assert(store_get_file(rig.store, FILE_7, &file));
	cr_assert_not(file.complete);
}
