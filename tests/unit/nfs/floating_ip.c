/* Who has a service address: the test plays the catalog's leader. */
#include "access-server/nfs/failover/failover.h"

#include <criterion/criterion.h>
#include <fcntl.h>

#include "tests/unit/names/world.h"

static struct floating_ip *service;
static unsigned here, gone, told;
static int refuse;
static uint8_t connected[12] = {10, 1, 0, 7, 3, 200, 10, 1, 0, 8, 3, 201};

static int on_here(void *ctx, unsigned times, struct span clients)
{
	(void)ctx;
	cr_assert_eq(times, here);
	here++;
	told = clients.len;
	return refuse;
}

static void on_gone(void *ctx)
{
	(void)ctx;
	gone++;
	here = 0;
}

static struct span on_clients(void *ctx)
{
	(void)ctx;
	return (struct span){connected, sizeof(connected)};
}

static void go_on(nsec_t time)
{
	for (nsec_t until = w.now + time; w.now < until;) {
		(void)floating_ip_tick(service, w.now);
		pass(20 * NSEC_MSEC);
	}
}

static void setup(void)
{
	static const struct floating_ip_ops ops = {on_here, on_gone, on_clients};

	world_up();
	here = gone = told = 0;
	refuse = 0;
	service = floating_ip_new(&w.env, w.volume, w.session, htobe32(0x0a010032), &ops, NULL);
	go_on(40 * NSEC_MSEC);
}

static void teardown(void)
{
	world_down();
	floating_ip_free(service);
}

TestSuite(nfs_service, .init = setup, .fini = teardown);

/* The last holder's clients are told, and this one's are written down. */
static void take(void)
{
	answer_status(MSG_TYPE_op_lock, STATUS_OK);
	go_on(40 * NSEC_MSEC);
	cr_assert_eq(here, 0, "first it is known who has to be told");
	answer_bytes(MSG_TYPE_q_getxattr, STATUS_OK, "123456", 6, true, 0);
	go_on(60 * NSEC_MSEC);
	cr_assert_eq(here, 1);
	cr_assert_eq(told, 6);
	cr_assert_not_null(find_asked(MSG_TYPE_op_setxattr));
	cr_assert_eq(find_asked(MSG_TYPE_op_setxattr)->m.op_setxattr.value.len, sizeof(connected));
	answer_status(MSG_TYPE_op_setxattr, STATUS_OK);
}

Test(nfs_service, who_has_the_lock_has_the_address)
{
	cr_assert_not_null(find_asked(MSG_TYPE_op_lock));
	answer_status(MSG_TYPE_op_lock, STATUS_AGAIN); /* another server has it */
	go_on(300 * NSEC_MSEC);
	cr_assert_eq(here, 0);
	lock_ready(FILE_ROOT, 0);
	take();
	go_on(3 * NSEC_SEC);
	cr_assert_geq(here, 3, "it is renewed");
	cr_assert_null(find_asked(MSG_TYPE_op_setxattr), "nothing new to write down");
	cr_assert_eq(gone, 0);
}

/* P5: whoever is cut off has given the address up before the catalog lets another server have it. */
Test(nfs_service, a_server_that_is_cut_off_gives_it_up_in_time)
{
	nsec_t cut;

	take();
	w.mute = true;
	for (cut = w.now; !gone; go_on(20 * NSEC_MSEC))
		cr_assert_lt(w.now, cut + 5 * NSEC_SEC);
	w.mute = false;
	go_on(3 * NSEC_SEC);
	cr_assert_eq(here, 0, "it has to ask for the lock again");
	cr_assert_not_null(find_asked(MSG_TYPE_op_lock));
}

/* It lost the lock and got it again while the list of the first time was still on its way: another server may
 * have had the address, and other clients. */
Test(nfs_service, the_list_is_read_again_with_each_lock)
{
	answer_status(MSG_TYPE_op_lock, STATUS_OK);
	go_on(40 * NSEC_MSEC);
	cr_assert_not_null(find_asked(MSG_TYPE_q_getxattr));
	w.mute = true;
	go_on(6 * NSEC_SEC);
	w.mute = false;
	go_on(NSEC_SEC);
	cr_assert_eq(find_asked(MSG_TYPE_op_lock)->m.op_lock.type, F_UNLCK);
	answer_status(MSG_TYPE_op_lock, STATUS_OK);
	go_on(3 * NSEC_SEC);
	cr_assert_eq(find_asked(MSG_TYPE_op_lock)->m.op_lock.type, F_WRLCK);
	answer_status(MSG_TYPE_op_lock, STATUS_OK);
	go_on(40 * NSEC_MSEC);
	answer_bytes(MSG_TYPE_q_getxattr, STATUS_OK, "123456", 6, true, 0);
	go_on(60 * NSEC_MSEC);
	cr_assert_eq(here, 0);
	answer_bytes(MSG_TYPE_q_getxattr, STATUS_OK, "123456abcdef", 12, true, 0);
	go_on(60 * NSEC_MSEC);
	cr_assert_eq(here, 1);
	cr_assert_eq(told, 12);
}

Test(nfs_service, a_server_that_ends_lets_the_next_one_have_it_at_once)
{
	take();
	floating_ip_leave(service);
	cr_assert_eq(gone, 1);
	settle();
	cr_assert_eq(find_asked(MSG_TYPE_op_lock)->m.op_lock.type, F_UNLCK);
	answer_status(MSG_TYPE_op_lock, STATUS_OK);
	go_on(3 * NSEC_SEC);
	cr_assert_null(find_asked(MSG_TYPE_op_lock));
}

/* A machine without a device in that network must not keep the address from others. */
Test(nfs_service, who_cannot_have_it_gives_the_lock_back)
{
	refuse = -ENODEV;
	answer_status(MSG_TYPE_op_lock, STATUS_OK);
	go_on(40 * NSEC_MSEC);
	answer_bytes(MSG_TYPE_q_getxattr, STATUS_NO_ATTR, NULL, 0, true, 0);
	go_on(60 * NSEC_MSEC);
	cr_assert_eq(find_asked(MSG_TYPE_op_lock)->m.op_lock.type, F_UNLCK);
	answer_status(MSG_TYPE_op_lock, STATUS_OK);
	go_on(5 * NSEC_SEC);
	cr_assert_null(find_asked(MSG_TYPE_op_lock), "others first");
	go_on(30 * NSEC_SEC);
	cr_assert_not_null(find_asked(MSG_TYPE_op_lock));
}
