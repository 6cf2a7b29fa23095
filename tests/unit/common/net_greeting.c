/* Who may connect: raw sockets that misbehave, wrong clusters and versions, two processes with one id. */
#include "tests/unit/common/net_rig.h"

#include <xxhash.h>

/* P9: any bytes from any peer end only their own connection. */

Test(net, garbage_ends_only_its_own_connection)
{
	static const char junk[] = "GET / HTTP/1.1\r\nHost: example.org\r\nAccept: text\r\n\r\n        ";
	size_t got = 0;
	int fd;

	start(&a, 11);
	start(&b, 21);
	b.echo = true;
	join(&a, &b);

	fd = raw_connect(b.addr);
	cr_assert_eq(write(fd, junk, sizeof(junk)), (ssize_t)sizeof(junk));
	RUN_UNTIL(raw_ended(fd, &got));
	close(fd);
	cr_assert_eq(got, 0, "a stranger was told something");
	cr_assert_eq(stats_of(&b).bad_frames, 1);

	fd = raw_connect(b.addr);
	raw_hello(fd, 55, CLUSTER);
	RUN_UNTIL(net_is_up(b.net, 55));
	cr_assert_eq(write(fd, junk, sizeof(junk)), (ssize_t)sizeof(junk));
	RUN_UNTIL(raw_ended(fd, &got));
	close(fd);
	cr_assert_eq(stats_of(&b).bad_frames, 2);
	cr_assert_eq(b.downs, 1);
	cr_assert(!net_is_up(b.net, 55));

	cr_assert_eq(send_to(&a, &b, 1, 5000), 0);
	RUN_UNTIL(a.received == 1);
	cr_assert_eq(a.downs, 0);
}

Test(net, a_message_before_the_greeting_is_refused)
{
	struct msg m = {.type = MSG_TYPE_ping, .src = 55, .dst = 21};
	size_t got = 0;
	int fd;

	start(&b, 21);
	fd = raw_connect(b.addr);
	raw_send(fd, &m);
	RUN_UNTIL(raw_ended(fd, &got));
	close(fd);
	cr_assert_eq(stats_of(&b).bad_frames, 1);
	cr_assert_eq(b.ups, 0);
}

Test(net, servers_of_another_cluster_are_refused)
{
	size_t got = 0;
	int fd;

	start(&b, 21);
	fd = raw_connect(b.addr);
	raw_hello(fd, 55, CLUSTER + 1);
	RUN_UNTIL(raw_ended(fd, &got));
	close(fd);
	cr_assert_eq(stats_of(&b).refused, 1);
	cr_assert_eq(b.ups, 0);
	cr_assert_gt(got, (size_t)WIRE_HEADER_BYTES, "it was not told why");
}

/* Who is refused learns why, and tries on: the mistake may be the other side's. */

Test(net, who_is_refused_learns_why)
{
	struct net_config config = config_of(11);

	config.config_path = "/etc/x.conf";
	config.cluster = CLUSTER + 1;
	start_with(&a, &config);
	start(&b, 21);
	net_connect(a.net, 21, b.addr);
	RUN_UNTIL(a.refused[0]);
	cr_assert_str_eq(a.refused, "it belongs to another cluster (theirs 42, ours 43): check id in "
	                 "[cluster] of /etc/x.conf");
	RUN_UNTIL(stats_of(&b).refused >= 2);
	cr_assert_eq(a.ups + b.ups, 0);

	start(&c, 66);
	net_connect(c.net, 21, b.addr);
	RUN_UNTIL(c.refused[0]);
	cr_assert_str_eq(c.refused, "66 is not wanted?here");
}

/* Another version cannot read more than the header: both sides know from that. */

Test(net, another_wire_version_is_refused)
{
	struct msg m = {.type = MSG_TYPE_hello, .src = 55,
	                .hello = {55, SERVER_CORE, CLUSTER, WIRE_LEVEL_OLDEST + 1, 1, 0, {0}}};
	uint8_t buf[256], back[4096];
	struct frame_info info;
	size_t len = msg_head_bytes(&m);
	ssize_t n;
	int fd;

	start(&b, 21);
	msg_encode(&m, buf);
	put_u16le(buf + 4, WIRE_LEVEL + 1);
	put_u32le(buf + WIRE_HEADER_BYTES - 4, XXH32(buf, WIRE_HEADER_BYTES - 4, 0));
	cr_assert_eq(msg_decode_header(buf, &info), ERR_VERSION);
	fd = raw_connect(b.addr);
	cr_assert_eq(write(fd, buf, len), (ssize_t)len);
	RUN_UNTIL((n = read(fd, back, sizeof(back))) > 0);
	cr_assert_eq(msg_decode_header(back, &info), 0);
	cr_assert_eq(info.type, MSG_TYPE_hello_no);
	cr_assert_eq(stats_of(&b).refused, 1);
	cr_assert_eq(stats_of(&b).bad_frames, 0);
	close(fd);
}

/* Two configuration files with one id must not take each other's place. */

Test(net, its_own_id_from_another_server_is_refused)
{
	size_t got = 0;
	int fd;

	start(&b, 21);
	fd = raw_connect(b.addr);
	raw_hello(fd, 21, CLUSTER);
	RUN_UNTIL(raw_ended(fd, &got));
	close(fd);
	cr_assert_eq(stats_of(&b).refused, 1);
}

Test(net, another_server_at_the_address_is_refused)
{
	start(&a, 11);
	start(&b, 21);
	net_connect(a.net, 22, b.addr);
	RUN_UNTIL(stats_of(&a).refused >= 2); /* and tried again */
	cr_assert_eq(a.ups, 0);
	cr_assert(!net_is_up(a.net, 22));
}

Test(net, gives_up_a_connection_that_never_greets)
{
	struct net_config config = config_of(21);
	size_t got = 0;
	int fd;

	config.dead_after = 100 * NSEC_MSEC;
	start_with(&b, &config);
	fd = raw_connect(b.addr);
	RUN_UNTIL(raw_ended(fd, &got));
	close(fd);
}

/* Two processes with one server id: the second one is refused while the first one lives. One that
 * restarted replaces its old connection, even if that has not been missed yet. */

Test(net, a_new_process_replaces_the_old_connection_when_that_is_dead)
{
	struct net_config config = config_of(21);
	struct msg m = {.type = MSG_TYPE_hello, .src = 55,
	                .hello = {55, SERVER_CORE, CLUSTER, WIRE_LEVEL_OLDEST, 1, 0, {0}}};
	size_t got = 0;
	int old, new = -1, second;

	config.dead_after = 20 * NSEC_SEC;
	start_with(&b, &config);
	old = raw_connect(b.addr);
	raw_send(old, &m);
	RUN_UNTIL(b.ups == 1);
	second = raw_connect(b.addr);
	m.hello.boot = 2;
	raw_send(second, &m);
	RUN_UNTIL(raw_ended(second, &got));
	close(second);
	cr_assert_eq(stats_of(&b).refused, 1);
	cr_assert(net_is_up(b.net, 55));
	cr_assert_eq(b.downs, 0);

	/* Silence counts from when this process itself ran again: after a pause it is refused once more. */
	for (unsigned tries = 0; b.ups < 2; tries++) {
		nsec_t until = clock_boottime() + 500 * NSEC_MSEC;

		cr_assert_lt(tries, 10);
		close(new);
		RUN_UNTIL(clock_boottime() > until);
		new = raw_connect(b.addr);
		raw_send(new, &m);
		RUN_UNTIL(b.ups == 2 || raw_ended(new, &got));
	}
	cr_assert_eq(b.downs, 1);
	RUN_UNTIL(raw_ended(old, &got));
	cr_assert(net_is_up(b.net, 55));
	close(old);
	close(new);
}

static bool owns_seven(void *ctx, server_id_t id, uint64_t identity)
{
	(void)ctx;
	return id == 55 && identity == 7;
}

/* Where it is known whose an id is: its process takes over at once, another one never. */

Test(net, the_owner_of_an_id_replaces_a_living_process)
{
	struct net_config config = config_of(21);
	struct net_ops owned = node_ops;
	struct msg m = {.type = MSG_TYPE_hello, .src = 55,
	                .hello = {55, SERVER_CORE, CLUSTER, WIRE_LEVEL_OLDEST, 1, 8, {0}}};
	size_t got = 0;
	int other, own, late;

	owned.owns = owns_seven;
	start_as(&b, &config, &owned);
	other = raw_connect(b.addr);
	raw_send(other, &m);
	RUN_UNTIL(b.ups == 1);
	own = raw_connect(b.addr);
	m.hello.boot = 2;
	m.hello.identity = 7;
	raw_send(own, &m);
	RUN_UNTIL(b.ups == 2);
	RUN_UNTIL(raw_ended(other, &got));
	late = raw_connect(b.addr);
	m.hello.boot = 3;
	m.hello.identity = 8;
	raw_send(late, &m);
	RUN_UNTIL(raw_ended(late, &got));
	cr_assert_eq(stats_of(&b).refused, 1);
	close(other);
	close(own);
	close(late);
}
