/* Connections between several nets on one loop: messages, distances, the end of one side. */
#include "common/base/log.h"
#include "tests/unit/common/net_rig.h"

Test(net, carries_messages_both_ways)
{
	start(&a, 11);
	start(&b, 21);
	b.echo = true;
	cr_assert_eq(send_to(&a, &b, 1, 0), -ENOTCONN);
	join(&a, &b);
	cr_assert_eq(a.ups, 1);
	cr_assert_eq(b.ups, 1);

	cr_assert_eq(send_to(&a, &b, 7, 100), 0);
	RUN_UNTIL(a.received == 1);
	cr_assert_eq(b.last_src, 11);
	cr_assert_eq(b.last_via, 11);
	cr_assert_eq(a.last_id, 7);
	cr_assert_eq(a.last_src, 21);
	cr_assert_eq(a.bad_payloads + b.bad_payloads, 0);
	RUN_UNTIL(net_rtt(a.net, 21) > 0);
	cr_assert_lt(net_rtt(a.net, 21), NSEC_SEC);
}

/* A frame goes to the neighbour named by `via`, whoever it is for. */

Test(net, hands_a_relayed_message_to_the_neighbour)
{
	struct msg m = {.type = MSG_TYPE_ping + 7, .src = 99, .dst = SERVER_LEADER, .via = 21, .id = 5};

	m.type = MSG_TYPE_q_statfs;
	start(&a, 11);
	start(&b, 21);
	join(&a, &b);
	cr_assert_eq(net_send(a.net, &m), 0);
	RUN_UNTIL(b.received == 1);
	cr_assert_eq(b.last_src, 99);
	cr_assert_eq(b.last_via, 11);
}

Test(net, carries_payloads_of_every_size_intact_and_in_order)
{
	static const uint32_t sizes[] = {1, 4096, 1023, 1024, 1025, 65535, 65536, 131072, 5, 1 << 20,
	                                 33000, 4 << 20, 0, 16 << 20, 12};
	uint64_t total = 0;

	start(&a, 11);
	start(&b, 21);
	join(&a, &b);
	for (unsigned i = 0; i < ARRAY_LEN(sizes); i++) {
		cr_assert_eq(send_to(&a, &b, i, sizes[i]), 0);
		total += sizes[i];
	}
	RUN_UNTIL(b.received == ARRAY_LEN(sizes));
	cr_assert(b.in_order);
	cr_assert_eq(b.bad_payloads, 0);
	cr_assert_eq(b.payload_bytes, total);
}

Test(net, carries_many_small_frames_in_order)
{
	const unsigned n = 100000;

	start(&a, 11);
	start(&b, 21);
	join(&a, &b);
	for (unsigned i = 0; i < n; i++)
		cr_assert_eq(send_to(&a, &b, i, i % 3 == 0 ? 64 : 0), 0);
	RUN_UNTIL(b.received == n);
	cr_assert(b.in_order);
	cr_assert_eq(b.bad_payloads, 0);
}

Test(net, comes_back_when_the_other_side_died)
{
	struct net_config config = config_of(21);

	start(&a, 11);
	start(&b, 21);
	join(&a, &b);
	stop(&b);
	RUN_UNTIL(a.downs == 1);
	cr_assert(!net_is_up(a.net, 21));
	cr_assert_eq(send_to(&a, &b, 1, 0), -ENOTCONN);

	config.boot++;
	start_with(&b, &config);
	RUN_UNTIL(a.ups == 2 && net_is_up(b.net, 11));
	b.received = 0;
	cr_assert_eq(send_to(&a, &b, 2, 0), 0);
	RUN_UNTIL(b.received == 1);
}

Test(net, gives_up_a_silent_peer)
{
	struct net_config config = config_of(21);
	size_t got = 0;
	int fd;

	config.dead_after = 300 * NSEC_MSEC;
	config.idle_ping = 50 * NSEC_MSEC;
	start_with(&b, &config);
	fd = raw_connect(b.addr);
	raw_hello(fd, 55, CLUSTER);
	RUN_UNTIL(b.ups == 1);
	RUN_UNTIL(b.downs == 1);
	RUN_UNTIL(raw_ended(fd, &got));
	close(fd);
	/* While it waited it showed that it lives itself. */
	cr_assert_gt(got, (size_t)4 * WIRE_HEADER_BYTES);
}

/* Takes the next connection as server 55, and says how long its segments are. */
static unsigned take_dialed(int listener, int *fd)
{
	struct msg m = {
		.type = MSG_TYPE_hello_ok, .src = 55, .dst = 21,
		.hello = {55, SERVER_CORE, CLUSTER, WIRE_LEVEL_OLDEST, 1, 0, {0}},
	};
	struct tcp_info info;
	socklen_t len = sizeof(info);
	unsigned ups = b.ups;

	RUN_UNTIL((*fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK)) >= 0);
	raw_send(*fd, &m);
	RUN_UNTIL(b.ups > ups);
	cr_assert_eq(getsockopt(*fd, IPPROTO_TCP, TCP_INFO, &info, &len), 0);
	return info.tcpi_snd_mss;
}

/* A tunnel on the way may lose large packets, and nothing else. */

Test(net, sends_small_packets_where_large_ones_got_stuck)
{
	struct sockaddr_in any = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	struct net_config config = config_of(21);
	int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), fd[3];
	socklen_t len = sizeof(any);
	char addr[32];

	cr_assert_eq(bind(listener, (struct sockaddr *)&any, len), 0);
	cr_assert_eq(listen(listener, 1), 0);
	cr_assert_eq(getsockname(listener, (struct sockaddr *)&any, &len), 0);
	snprintf(addr, sizeof(addr), "127.0.0.1:%u", ntohs(any.sin_port));
	config.dead_after = 300 * NSEC_MSEC;
	start_with(&b, &config);
	net_connect(b.net, 55, addr);
	cr_assert_gt(take_dialed(listener, &fd[0]), 1400u);
	/* It says nothing more. */
	cr_assert_leq(take_dialed(listener, &fd[1]), 1200u);
	/* That did not help: the packets' length is not the cause. */
	cr_assert_gt(take_dialed(listener, &fd[2]), 1400u);
	/* An end like any other is no reason. */
	close(fd[2]);
	cr_assert_gt(take_dialed(listener, &fd[2]), 1400u);
	for (unsigned i = 0; i < ARRAY_LEN(fd); i++)
		close(fd[i]);
	close(listener);
}

/* How long a pong took is told by the id that it repeats. */

static void raw_pong(int fd, nsec_t took)
{
	struct msg m = {.type = MSG_TYPE_pong, .src = 55, .dst = 21};

	m.id = (uint64_t)(clock_boottime() - took);
	raw_send(fd, &m);
}

/* A server that hung for a moment is not taken for one that is far away. */

Test(net, a_quick_answer_tells_the_distance)
{
	int fd;

	start(&b, 21);
	fd = raw_connect(b.addr);
	raw_hello(fd, 55, CLUSTER);
	RUN_UNTIL(b.ups == 1);
	raw_pong(fd, 50 * NSEC_SEC);
	RUN_UNTIL(net_rtt(b.net, 55) > 0);
	cr_assert_geq(net_rtt(b.net, 55), 50 * NSEC_SEC);
	raw_pong(fd, NSEC_MSEC);
	RUN_UNTIL(net_rtt(b.net, 55) < 50 * NSEC_SEC);
	cr_assert_lt(net_rtt(b.net, 55), 20 * NSEC_SEC);
	raw_pong(fd, 50 * NSEC_SEC);
	RUN_UNTIL(net_rtt(b.net, 55) > 5 * NSEC_SEC);
	cr_assert_lt(net_rtt(b.net, 55), 25 * NSEC_SEC);
	close(fd);
}

Test(net, idle_connections_stay)
{
	struct net_config ca = config_of(11), cb = config_of(21);
	struct net_stats one, other;
	nsec_t until;

	ca.dead_after = cb.dead_after = 200 * NSEC_MSEC;
	ca.idle_ping = cb.idle_ping = 50 * NSEC_MSEC;
	start_with(&a, &ca);
	start_with(&b, &cb);
	join(&a, &b);
	until = clock_boottime() + NSEC_SEC;
	RUN_UNTIL(clock_boottime() > until);
	cr_assert_eq(a.downs + b.downs, 0);
	/* One side asks 20 times, the other answers. */
	net_get_stats(a.net, &one);
	net_get_stats(b.net, &other);
	cr_assert_lt(one.frames_in + other.frames_in, 60);
}

/* Access servers measure distances themselves, and no more often. */
Test(net, access_servers_ask_as_seldom)
{
	struct net_config config = config_of(11);
	struct net_stats one, other;
	nsec_t until;

	config.kind = SERVER_ACCESS;
	config.idle_ping = 50 * NSEC_MSEC;
	start_with(&a, &config);
	start(&b, 21);
	join(&a, &b);
	until = clock_boottime() + 300 * NSEC_MSEC;
	RUN_UNTIL(clock_boottime() > until);
	net_get_stats(a.net, &one);
	net_get_stats(b.net, &other);
	cr_assert_lt(one.frames_in + other.frames_in, 25);
}

/* --- unused connections --- */

#define PING (20 * NSEC_MSEC)

static struct levels newest = {WIRE_LEVEL, WIRE_LEVEL};

/* a is an access server. Without traffic it would take an hour to ping, or to give up. */
static void join_unused(enum server_kind other, struct levels *levels)
{
	struct net_config config = config_of(11);
	nsec_t until;

	config.kind = SERVER_ACCESS;
	config.levels = levels;
	config.idle_ping = PING;
	config.dead_after = 3600 * NSEC_SEC;
	start_with(&a, &config);
	config.server = 21;
	config.kind = other;
	start_with(&b, &config);
	join(&a, &b);
	until = clock_boottime() + 11 * PING;
	RUN_UNTIL(clock_boottime() > until);
}

static uint64_t frames(void)
{
	return stats_of(&a).frames_in + stats_of(&b).frames_in;
}

static void pings_go_on(void)
{
	const uint64_t before = frames();

	RUN_UNTIL(frames() > before + 20);
}

Test(net, an_unused_connection_pings_seldom)
{
	uint64_t before;
	nsec_t until;

	join_unused(SERVER_CORE, &newest);
	before = frames();
	until = clock_boottime() + 20 * PING;
	RUN_UNTIL(clock_boottime() > until);
	cr_assert_leq(frames(), before + 6); /* those that were on their way */
	before = frames();
	cr_assert_eq(send_to(&a, &b, 1, 0), 0);
	RUN_UNTIL(frames() > before + 1);
}

Test(net, connections_of_hint_servers_always_ping)
{
	join_unused(SERVER_HINT, &newest);
	pings_go_on();
}

Test(net, unused_connections_of_an_earlier_level_ping_as_before)
{
	static struct levels earlier = {WIRE_LEVEL, LEVEL_FEWER_PINGS - 1};

	join_unused(SERVER_CORE, &earlier);
	pings_go_on();
}

/* It answers for a while, by pongs alone. */
Test(net, gives_up_an_unused_peer_that_falls_silent)
{
	const struct msg pong = {.type = MSG_TYPE_pong, .src = 55, .dst = 21};
	struct net_config config = config_of(21);
	nsec_t until;
	size_t got = 0;
	int fd;

	config.levels = &newest;
	config.idle_ping = PING;
	start_with(&b, &config);
	fd = raw_connect(b.addr);
	raw_hello(fd, 55, CLUSTER);
	RUN_UNTIL(b.ups == 1);
	/* The sleep only paces the pongs. On a busy machine it may last until the peer is given up. */
	for (until = clock_boottime() + 20 * PING; clock_boottime() < until && b.downs == 0;) {
		raw_send(fd, &pong);
		usleep(5000);
		uv_run(&loop, UV_RUN_ONCE);
	}
	RUN_UNTIL(b.downs == 1 && raw_ended(fd, &got));
	close(fd);
}

/* It is dialed all the time. */
Test(net, a_server_that_is_away_is_told_of_once)
{
	struct sockaddr_in own = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	int deaf = socket(AF_INET, SOCK_STREAM, 0); /* has the port, and does not listen */
	socklen_t len = sizeof(own);
	struct log_counts before, after;
	char addr[32];
	nsec_t until;

	cr_assert_eq(bind(deaf, (struct sockaddr *)&own, len), 0);
	cr_assert_eq(getsockname(deaf, (struct sockaddr *)&own, &len), 0);
	snprintf(addr, sizeof(addr), "127.0.0.1:%u", ntohs(own.sin_port));
	start(&a, 11);
	start(&b, 21);
	net_connect(a.net, 55, addr);
	log_init("test", LOG_INFO);
	log_get_counts(&before);
	until = clock_boottime() + 400 * NSEC_MSEC;
	RUN_UNTIL(clock_boottime() > until);
	log_get_counts(&after);
	log_init("test", LOG_ERROR);
	cr_assert_eq(after.lines[LOG_INFO], before.lines[LOG_INFO] + 1);
	close(deaf);
}

/* As an access server that dials, and then takes a mount over on a slow machine. */
Test(net, a_dial_outlasts_a_stall_of_its_own_process)
{
	struct log_counts before, after;

	start(&a, 11);
	start(&b, 21);
	log_init("test", LOG_INFO);
	log_get_counts(&before);
	net_connect(a.net, 21, b.addr);
	usleep(700 * 1000);
	RUN_UNTIL(net_is_up(a.net, 21));
	log_get_counts(&after);
	log_init("test", LOG_ERROR);
	cr_assert_eq(after.lines[LOG_INFO], before.lines[LOG_INFO], "it was given up as unanswered");
}

/* Both dial: one connection stays, nobody goes down, nothing is lost. */

Test(net, both_may_dial)
{
	unsigned sent_a = 0, sent_b = 0;

	start(&a, 11);
	start(&b, 21);
	net_connect(a.net, 21, b.addr);
	net_connect(b.net, 11, a.addr);
	while (a.received < 2000 || b.received < 2000) {
		if (sent_a < 2000 && send_to(&a, &b, sent_a, 100) == 0)
			sent_a++;
		if (sent_b < 2000 && send_to(&b, &a, sent_b, 100) == 0)
			sent_b++;
		uv_run(&loop, UV_RUN_NOWAIT);
		cr_assert_eq(a.downs + b.downs, 0);
	}
	cr_assert_eq(a.ups, 1);
	cr_assert_eq(b.ups, 1);
	cr_assert_eq(a.received, 2000);
	cr_assert_eq(b.received, 2000);
}

/* A server's site follows from its address: outgoing connections must come from it. */

Test(net, dials_from_the_address_it_was_given)
{
	struct net_config config = config_of(11);
	struct sockaddr_in sa, from;
	socklen_t len = sizeof(from);
	char addr[64];
	int fd, got = -1;

	make_addr(addr, 7999);
	sa = sockaddr_of(addr);
	fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
	cr_assert_eq(bind(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
	cr_assert_eq(listen(fd, 1), 0);
	config.bind_addr = "127.99.1.2";
	cr_assert_eq(net_new(&a.net, &loop, &config, &node_ops, &a), 0);
	net_connect(a.net, 21, addr);
	RUN_UNTIL((got = accept(fd, (struct sockaddr *)&from, &len)) >= 0);
	cr_assert_eq(ntohl(from.sin_addr.s_addr), 0x7f630102u);
	close(got);
	close(fd);
}

Test(net, disconnects_without_a_word_to_the_caller)
{
	start(&a, 11);
	start(&b, 21);
	join(&a, &b);
	net_disconnect(a.net, 21);
	cr_assert(!net_is_up(a.net, 21));
	RUN_UNTIL(b.downs == 1);
	cr_assert_eq(a.downs, 0);
	net_connect(a.net, 21, b.addr);
	RUN_UNTIL(a.ups == 2 && b.ups == 2);
}

Test(net, stops_with_data_unsent)
{
	start(&a, 11);
	start(&b, 21);
	start(&c, 31);
	join(&a, &b);
	join(&c, &b);
	for (unsigned i = 0; i < 20; i++)
		cr_assert_eq(send_to(&a, &b, i, 1 << 20), 0);
	stop(&a);
	cr_assert_eq(a.downs, 0);
	RUN_UNTIL(b.downs == 1);
	cr_assert_eq(send_to(&c, &b, 1, 0), 0);
}

Test(net, works_for_an_owner_who_listens_to_nothing)
{
	static const struct net_ops none;
	struct net_config config = config_of(11);

	start(&b, 21);
	cr_assert_eq(net_new(&a.net, &loop, &config, &none, &a), 0);
	net_connect(a.net, 21, b.addr);
	RUN_UNTIL(b.ups == 1 && net_is_up(a.net, 21));
	a.id = 11;
	cr_assert_eq(send_to(&b, &a, 1, 10), 0);
	RUN_UNTIL(stats_of(&a).frames_in >= 3); /* the greeting, a ping or pong, this */
	stop(&b);
	RUN_UNTIL(!net_is_up(a.net, 21));
}

Test(net, bad_addresses_are_errors)
{
	struct net_config config = config_of(11);

	start(&a, 11);
	cr_assert_eq(net_listen(a.net, "127.0.0.1"), -EINVAL);
	cr_assert_eq(net_listen(a.net, "127.0.0.1:"), -EINVAL);
	cr_assert_eq(net_listen(a.net, "127.0.0.1:x"), -EINVAL);
	cr_assert_eq(net_listen(a.net, "127.0.0.1:70000"), -EINVAL);
	cr_assert_eq(net_listen(a.net, "[::1:7000"), -EINVAL);
	cr_assert_eq(net_listen(a.net, "example.org:7000"), -EINVAL);
	cr_assert_eq(net_listen(a.net, a.addr), -EADDRINUSE);
	net_connect(a.net, 21, "nowhere");
	cr_assert(!net_is_up(a.net, 21));
	config.bind_addr = "nonsense";
	cr_assert_eq(net_new(&b.net, &loop, &config, &node_ops, &b), -EINVAL);
	b.net = NULL;
}

static void check_unverified(void *ctx, const struct msg *m)
{
	cr_assert_geq(m->level, LEVEL_AUDIT);
	cr_assert_eq(m->admin.cert, 0);
	if (m->src == m->via)
		cr_assert(m->admin.sender.len > 4 && memcmp(m->admin.sender.p, "127.", 4) == 0);
	node_ops.recv(ctx, m);
}

/* Trap U6, for a sender and for a relay. */
Test(net, believes_no_certificate_that_an_order_only_claims)
{
	static struct levels levels = {.known = WIRE_LEVEL, .cluster = WIRE_LEVEL};
	struct net_config sender = config_of(11), receiver = config_of(21);
	struct msg m = {.type = MSG_TYPE_admin, .dst = 21};
	static struct net_ops ops;

	ops = node_ops;
	ops.recv = check_unverified;
	m.admin = (struct msg_admin){.cert = 7, .sender = {(const uint8_t *)"another", 7}};
	sender.levels = receiver.levels = &levels;
	start_with(&a, &sender);
	start_as(&b, &receiver, &ops);
	join(&a, &b);
	cr_assert_eq(net_send(a.net, &m), 0);
	m.src = 99;
	cr_assert_eq(net_send(a.net, &m), 0);
	RUN_UNTIL(b.received == 2);
}
