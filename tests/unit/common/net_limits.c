/* What a connection may use: queues, memory, strangers. */
#include "tests/unit/common/net_rig.h"

/* P8: the queue has a limit, the sender waits for the drained event, and can tell what is on its way. */

Test(net, says_again_at_the_limit_and_up_when_drained)
{
	struct net_config config = config_of(21);
	size_t got = 0;
	unsigned sent = 0;
	int fd, rc;

	config.queue_bytes_max = 1 << 20;
	config.dead_after = 60 * NSEC_SEC;
	start_with(&b, &config);
	fd = raw_connect(b.addr);
	raw_hello(fd, 11, CLUSTER);
	a.id = 11;
	RUN_UNTIL(b.ups == 1);
	while ((rc = send_to(&b, &a, sent, 65536)) == 0) {
		sent++;
		cr_assert_lt(sent, 1000);
		uv_run(&loop, UV_RUN_NOWAIT);
	}
	cr_assert_eq(rc, -EAGAIN);
	cr_assert_eq(b.ups, 1);
	cr_assert(net_on_its_way(b.net, 11, 0, net_position(b.net, 11) - (1 << 19)));
	RUN_UNTIL(!raw_ended(fd, &got) && b.ups == 2);
	cr_assert_eq(send_to(&b, &a, sent, 65536), 0);
	RUN_UNTIL(!raw_ended(fd, &got) && got > (size_t)(sent + 1) * 65536);
	RUN_UNTIL(!raw_ended(fd, &got) && !net_on_its_way(b.net, 11, 0, net_position(b.net, 11)));
	close(fd);
}

/* P8, P9: who connects and says nothing does not keep out those who do. */

Test(net, strangers_are_bounded_and_do_not_keep_servers_out)
{
	static int fd[300];
	struct net_config config = config_of(21);
	size_t got = 0;

	config.dead_after = 20 * NSEC_SEC;
	start_with(&b, &config);
	for (unsigned i = 0; i < ARRAY_LEN(fd); i++) {
		fd[i] = raw_connect(b.addr);
		uv_run(&loop, UV_RUN_NOWAIT);
	}
	RUN_UNTIL(stats_of(&b).crowded_out == ARRAY_LEN(fd) - 256);
	RUN_UNTIL(raw_ended(fd[0], &got));
	start(&a, 11);
	join(&a, &b);
	for (unsigned i = 0; i < ARRAY_LEN(fd); i++)
		close(fd[i]);
}

/* P8: who asks and does not read is not answered without a bound. */

Test(net, pongs_do_not_pile_up)
{
	static uint8_t many[1024 * WIRE_HEADER_BYTES];
	struct net_config config = config_of(21);
	struct msg m = {.type = MSG_TYPE_ping, .src = 55, .dst = 21};
	uint64_t in = 0;
	int fd;

	config.queue_bytes_max = 64 << 10;
	config.dead_after = 20 * NSEC_SEC;
	start_with(&b, &config);
	fd = raw_connect(b.addr);
	raw_hello(fd, 55, CLUSTER);
	RUN_UNTIL(b.ups == 1);
	for (unsigned i = 0; i < 1024; i++)
		msg_encode(&m, many + i * WIRE_HEADER_BYTES);
	while (stats_of(&b).frames_in < 400000) {
		ssize_t n = write(fd, many + in % sizeof(many), sizeof(many) - in % sizeof(many));

		in += n > 0 ? (uint64_t)n : 0;
		uv_run(&loop, UV_RUN_NOWAIT);
	}
	cr_assert_lt(stats_of(&b).frames_out, 300000);
	close(fd);
}

/* P8: without memory a connection waits; it goes on when memory is back. */

Test(net, waits_for_memory)
{
	uint32_t size = 1 << 20;

	start(&a, 11);
	start(&b, 21);
	b.keep = true;
	join(&a, &b);
	iobuf_budget_set(32 * (uint64_t)size);
	for (unsigned i = 0; i < 8; i++)
		cr_assert_eq(send_to(&a, &b, i, size), 0);
	RUN_UNTIL(b.received == 8);
	iobuf_budget_set(8 * (uint64_t)size + 100 * PAGE_BYTES);
	for (unsigned i = 8; i < 16; i++)
		cr_assert_eq(send_to(&a, &b, i, 2 * PAGE_BYTES), 0);
	RUN_UNTIL(b.received == 16);

	/* 8 MiB are kept: nothing as large gets in, but the peer stays. */
	iobuf_budget_set(16 * (uint64_t)size);
	cr_assert_eq(send_to(&a, &b, 16, 4 * size), 0);
	iobuf_budget_set(8 * (uint64_t)size);
	nsec_t until = clock_boottime() + 1500 * NSEC_MSEC;
	RUN_UNTIL(clock_boottime() > until);
	cr_assert_eq(b.received, 16);
	cr_assert_eq(a.downs + b.downs, 0);

	for (unsigned j = 0; j < b.kept_n; j++)
		iobuf_put(b.kept[j]);
	b.kept_n = 0;
	iobuf_budget_set(64 * (uint64_t)size);
	RUN_UNTIL(b.received == 17);
	cr_assert_eq(b.bad_payloads, 0);
	cr_assert(b.in_order);
}

static unsigned most, before;

static void on_turn(uv_prepare_t *prepare UNUSED)
{
	most = MAX(most, b.received - before);
	before = b.received;
}

/* Otherwise everybody else on the loop waits for whoever has sent much. */
Test(net, much_work_that_came_at_once_takes_several_turns)
{
	const unsigned n = 500;
	static uv_prepare_t prepare; /* the loop is closed after this test */

	start(&a, 11);
	start(&b, 21);
	join(&a, &b);
	b.works = NSEC_MSEC / 5;
	uv_prepare_init(&loop, &prepare);
	uv_prepare_start(&prepare, on_turn);
	for (unsigned i = 0; i < n; i++)
		cr_assert_eq(send_to(&a, &b, i, 0), 0);
	RUN_UNTIL(b.received == n);
	cr_assert(b.in_order);
	cr_assert_leq(most, 2 * CLOCK_TURN / b.works);
	uv_close((uv_handle_t *)&prepare, NULL);
}
