/* Real connections of NFS clients on loopback. The server behind the listener is this test: it answers when a
 * test wants it to. */
#include "access-server/nfs/listen/listen.h"
#include "access-server/nfs/wire/portmap.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "tests/support/nfs_codec.h"
#include "tests/unit/run_until.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#define PORT 2049
#define HELD_MAX 4096
#define MESSAGE_BYTES (3u << 20)

static uv_loop_t loop;
static uv_timer_t alarm_timer;
static struct nfs_listen *l;
static char addr[64];
static bool stopped;

/* --- the server --- */

static struct nfs_call *held[HELD_MAX];
static unsigned held_n;
static uint64_t written;
static bool written_good;
static uint32_t at_once; /* READs are answered at once with so many bytes */

static void answer(unsigned i, uint32_t data_len);

static bool data_good(const struct nfs_call *c)
{
	struct slice s = nfs_call_data(c);

	for (uint32_t i = 0; i < s.len; i++)
		if (slice_data(s)[i] != (uint8_t)(i * 3 + c->rpc.xid))
			return false;
	return s.len == c->args.nfs3.write.data.len;
}

/* NULL is answered at once, anything else is held. */
void nfs_call(struct nfs *n, struct nfs_call *c)
{
	(void)n;
	if (c->rpc.proc == NFS3_PROC_null) {
		c->done(c);
		return;
	}
	if (c->rpc.prog == NFS3_PROGRAM && c->rpc.proc == NFS3_PROC_write) {
		written += c->args.nfs3.write.data.len;
		written_good = written_good && data_good(c);
	}
	cr_assert_lt(held_n, HELD_MAX);
	held[held_n++] = c;
	if (at_once)
		answer(held_n - 1, at_once);
}

static unsigned left;

bool nfs_cut_off(struct nfs *n UNUSED, const struct nfs_client_addr *client UNUSED)
{
	cr_assert_fail("all answer");
	return false;
}

void nfs_answers(struct nfs *n UNUSED, const struct nfs_client_addr *client UNUSED)
{
	cr_assert_fail("nobody was missed");
}

void nfs_left(struct nfs *n, struct nfs_call *c)
{
	(void)n, (void)c;
	left++;
}

static void answer(unsigned i, uint32_t data_len)
{
	struct nfs_call *c = held[i];

	held[i] = held[--held_n];
	if (c->rpc.proc == NFS3_PROC_read) {
		struct iobuf *b = iobuf_new(data_len);

		memset(b->data, (int)c->rpc.xid, data_len);
		c->res.nfs3.read.count = data_len;
		c->res.nfs3.read.data = (struct span){b->data, data_len};
		c->keep[0] = b;
	}
	c->done(c);
}

/* --- the stage --- */

static void on_alarm(uv_timer_t *t)
{
	(void)t;
}

static void setup(void)
{
	unsigned pid = (unsigned)getpid();

	/* An address of its own for each process, so that tests can run beside each other. */
	snprintf(addr, sizeof(addr), "127.%u.%u.%u", 100 + (pid >> 16) % 100, pid >> 8 & 255, pid & 255);
	log_init("test", LOG_ERROR);
	cr_assert_eq(uv_loop_init(&loop), 0);
	uv_timer_init(&loop, &alarm_timer);
	uv_timer_start(&alarm_timer, on_alarm, 5, 5);
	written_good = true;
}

static void start_with(struct nfs_listen_config config)
{
	static struct prefix local;

	if (!config.clients) {
		cr_assert_eq(prefix_parse("127.0.0.0/8", &local), 0);
		config.clients = &local;
		config.clients_n = 1;
	}
	l = nfs_listen_new(&loop, NULL, &config);
	cr_assert_eq(nfs_listen_at(l, addr, PORT), 0);
}

static void start(void)
{
	start_with((struct nfs_listen_config){0});
}

static void on_stopped(void *ctx)
{
	(void)ctx;
	stopped = true;
	l = NULL;
}

static void stop(void)
{
	stopped = false;
	nfs_listen_stop(l, on_stopped, NULL);
	RUN_UNTIL(stopped);
}

static void teardown(void)
{
	if (l)
		stop();
	while (held_n > 0) /* their connections are gone */
		answer(0, 10);
	uv_close((uv_handle_t *)&alarm_timer, NULL);
	uv_run(&loop, UV_RUN_DEFAULT);
	cr_assert_eq(uv_loop_close(&loop), 0, "a handle was left open");
	cr_assert_eq(iobuf_used(), 0);
}

TestSuite(nfs_listen, .init = setup, .fini = teardown);

static struct nfs_listen_stats stats(void)
{
	struct nfs_listen_stats s;

	nfs_listen_get_stats(l, &s);
	return s;
}

/* --- a client on a plain socket --- */

static int dial_from(const char *from)
{
	struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(PORT)};
	struct sockaddr_in own = {.sin_family = AF_INET};
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	inet_pton(AF_INET, addr, &to.sin_addr);
	inet_pton(AF_INET, from, &own.sin_addr);
	cr_assert_eq(bind(fd, (struct sockaddr *)&own, sizeof(own)), 0);
	cr_assert_eq(connect(fd, (struct sockaddr *)&to, sizeof(to)), 0);
	return fd;
}

static int dial(void)
{
	return dial_from("127.0.0.1");
}

/* Sends all of it, the loop running meanwhile; how much it took if it stopped for a while. */
static size_t push(int fd, const uint8_t *p, size_t len)
{
	nsec_t moved = clock_boottime();
	size_t done = 0;

	while (done < len && clock_boottime() - moved < 300 * NSEC_MSEC) {
		ssize_t n = send(fd, p + done, len - done, MSG_DONTWAIT | MSG_NOSIGNAL);

		if (n > 0) {
			done += (size_t)n;
			moved = clock_boottime();
		}
		uv_run(&loop, UV_RUN_NOWAIT);
	}
	return done;
}

static size_t make_call(uint8_t *to, uint32_t xid, enum nfs3_proc proc, uint32_t len)
{
	static uint8_t head[1024], data[1u << 20];
	struct rpc_call call = {.xid = xid, .prog = NFS3_PROGRAM, .vers = 3, .proc = proc};
	struct xdr_out x = xdr_out(head, sizeof(head));
	union nfs3_args a = {0};

	for (uint32_t i = 0; i < len && proc == NFS3_PROC_write; i++)
		data[i] = (uint8_t)(i * 3 + xid);
	if (proc == NFS3_PROC_write) {
		a.write.count = len;
		a.write.data = (struct span){data, len};
	} else if (proc == NFS3_PROC_read) {
		a.read.count = len;
	}
	rpc_begin(&x);
	rpc_put_call(&x, &call);
	nfs3_put_args(&x, proc, &a);
	cr_assert(rpc_end(&x));
	xdr_out_copy(&x, to);
	return xdr_out_bytes(&x);
}

static void ask(int fd, uint32_t xid, enum nfs3_proc proc, uint32_t len)
{
	static uint8_t msg[MESSAGE_BYTES];
	size_t bytes = make_call(msg, xid, proc, len);

	cr_assert_eq(push(fd, msg, bytes), bytes);
}

struct client {
	int fd;
	struct record_rx rx;
	uint8_t buf[65536];
	struct span rest;
};

/* The next reply; the number of its call. */
static uint32_t hear(struct client *c, struct record *out)
{
	nsec_t give_up = clock_boottime() + 20 * NSEC_SEC;
	struct rpc_reply r;
	struct xdr_in x;

	if (!c->rx.limits.head_bytes)
		record_rx_init(&c->rx, (struct record_limits){2u << 20, 0}, NULL, NULL);
	for (;;) {
		int rc = record_take(&c->rx, &c->rest, out);
		ssize_t n;

		cr_assert_geq(rc, 0);
		if (rc == 1)
			break;
		cr_assert_lt(clock_boottime(), give_up);
		uv_run(&loop, UV_RUN_NOWAIT);
		n = recv(c->fd, c->buf, sizeof(c->buf), MSG_DONTWAIT);
		cr_assert_neq(n, 0, "closed");
		c->rest = (struct span){c->buf, (uint32_t)MAX(n, 0)};
	}
	x = record_in(out);
	cr_assert(rpc_get_reply(&x, &r));
	cr_assert_eq(r.status, RPC_SUCCESS);
	return r.xid;
}

static uint32_t hear_any(struct client *c)
{
	struct record r;
	uint32_t xid = hear(c, &r);

	record_free(&r);
	return xid;
}

static bool ended(int fd)
{
	uint8_t b[256];
	ssize_t n = recv(fd, b, sizeof(b), MSG_DONTWAIT);

	return n == 0 || (n < 0 && errno != EAGAIN);
}

/* --- tests --- */

/* A call that waits holds up neither the others of its connection nor other connections. */
Test(nfs_listen, answers_come_as_they_are_ready)
{
	static struct client a, b;

	start();
	a.fd = dial();
	b.fd = dial();
	for (uint32_t i = 0; i < 10; i++)
		ask(a.fd, i, NFS3_PROC_getattr, 0);
	RUN_UNTIL(held_n == 10);
	ask(a.fd, 77, NFS3_PROC_null, 0);
	cr_assert_eq(hear_any(&a), 77);
	ask(b.fd, 78, NFS3_PROC_null, 0);
	cr_assert_eq(hear_any(&b), 78);
	for (uint32_t i = 10; i-- > 0;) {
		answer(i, 0);
		cr_assert_eq(hear_any(&a), i);
	}
	close(a.fd);
	close(b.fd);
	RUN_UNTIL(stats().conns == 0);
}

Test(nfs_listen, carries_large_data_both_ways)
{
	static struct client a;
	struct record r;
	struct nfs3_res res;
	struct rpc_reply reply;
	struct xdr_in x;

	start();
	a.fd = dial();
	for (uint32_t i = 0; i < 5; i++)
		ask(a.fd, i, NFS3_PROC_write, (1u << 20) - i);
	RUN_UNTIL(held_n == 5);
	cr_assert(written_good);
	cr_assert_eq(written, 5 * (1u << 20) - 10);
	while (held_n > 0)
		answer(0, 0);
	for (unsigned i = 0; i < 5; i++)
		(void)hear_any(&a);

	for (uint32_t i = 0; i < 20; i++)
		ask(a.fd, i, NFS3_PROC_read, 1u << 20);
	RUN_UNTIL(held_n == 20);
	for (uint32_t i = 0; i < 20; i++)
		answer(0, (1u << 20) - i);
	for (unsigned i = 0; i < 20; i++) {
		uint32_t xid = hear(&a, &r);

		x = record_in(&r);
		cr_assert(rpc_get_reply(&x, &reply));
		cr_assert(nfs3_get_res(&x, NFS3_PROC_read, &res));
		cr_assert_eq(res.read.data.len, (1u << 20) - i);
		for (uint32_t j = 0; j < res.read.data.len; j++)
			cr_assert_eq(res.read.data.p[j], (uint8_t)xid);
		record_free(&r);
	}
	RUN_UNTIL(stats().calls == 0 && stats().bytes == 0);
	close(a.fd);
}

Test(nfs_listen, others_than_the_clients_are_closed_at_once)
{
	static struct client good;
	struct prefix some[2];
	int fd;

	cr_assert_eq(prefix_parse("127.0.0.9/32", &some[0]), 0);
	cr_assert_eq(prefix_parse("10.0.0.0/8", &some[1]), 0);
	start_with((struct nfs_listen_config){.clients = some, .clients_n = 2});
	fd = dial_from("127.0.0.8");
	RUN_UNTIL(ended(fd));
	cr_assert_eq(stats().refused, 1);
	close(fd);
	good.fd = dial_from("127.0.0.9");
	ask(good.fd, 1, NFS3_PROC_null, 0);
	cr_assert_eq(hear_any(&good), 1);
	close(good.fd);
}

Test(nfs_listen, who_is_refused_again_and_again_is_logged_once)
{
	static const char *const from[] = {"127.0.0.8", "127.0.0.8", "127.0.0.7", "127.0.0.8", "127.0.0.7"};
	struct log_counts n;
	struct prefix some;

	cr_assert_eq(prefix_parse("127.0.0.9/32", &some), 0);
	log_init("test", LOG_WARN);
	start_with((struct nfs_listen_config){.clients = &some, .clients_n = 1});
	for (unsigned i = 0; i < ARRAY_LEN(from); i++) {
		int fd = dial_from(from[i]);

		RUN_UNTIL(ended(fd));
		close(fd);
	}
	cr_assert_eq(stats().refused, ARRAY_LEN(from));
	log_get_counts(&n);
	cr_assert_eq(n.lines[LOG_WARN], 2);
}

Test(nfs_listen, without_clients_nobody_is_served)
{
	struct prefix none;
	int fd;

	start_with((struct nfs_listen_config){.clients = &none, .clients_n = 0});
	fd = dial();
	RUN_UNTIL(ended(fd));
	close(fd);
}

/* P8: what is under way is bounded, by number and by bytes, and goes on when answers have left. */
Test(nfs_listen, calls_under_way_are_bounded)
{
	static uint8_t many[1000 * 128];
	static struct client a;
	size_t len = 0, done;

	start_with((struct nfs_listen_config){.calls_max = 20});
	a.fd = dial();
	for (uint32_t i = 0; i < 1000; i++)
		len += make_call(many + len, i, NFS3_PROC_getattr, 0);
	done = push(a.fd, many, len);
	RUN_UNTIL(held_n == 20);
	for (unsigned i = 0; i < 20; i++)
		uv_run(&loop, UV_RUN_ONCE);
	cr_assert_eq(held_n, 20);
	for (uint32_t i = 0; i < 1000; i++) {
		done += push(a.fd, many + done, len - done);
		RUN_UNTIL(held_n > 0);
		cr_assert_leq(held_n, 20);
		answer(0, 0);
		(void)hear_any(&a);
	}
	cr_assert_eq(stats().calls_total, 1000);
	close(a.fd);
}

/* P8: a client that does not read its answers is not answered without a bound, and holds up no other. */
Test(nfs_listen, data_under_way_is_bounded)
{
	static struct client a, b;
	static uint8_t one[256];
	bool heard[100] = {false};
	size_t len;

	at_once = 1u << 20;
	start_with((struct nfs_listen_config){.bytes_max = 4u << 20, .all_bytes_max = 6u << 20});
	a.fd = dial();
	b.fd = dial();
	for (uint32_t i = 0; i < 100; i++) {
		len = make_call(one, i, NFS3_PROC_read, 1u << 20);
		cr_assert_eq(push(a.fd, one, len), len);
		cr_assert_leq(iobuf_used(), 6u << 20);
	}
	cr_assert_lt(stats().calls_total, 100);
	ask(b.fd, 5, NFS3_PROC_read, 1u << 20);
	cr_assert_eq(hear_any(&b), 5);
	for (uint32_t i = 0; i < 100; i++) { /* in any order */
		uint32_t xid = hear_any(&a);

		cr_assert_lt(xid, 100);
		cr_assert(!heard[xid]);
		heard[xid] = true;
	}
	close(a.fd);
	close(b.fd);
}

/* P8: without memory for data a connection waits, and goes on when there is some. */
Test(nfs_listen, waits_for_memory)
{
	static uint8_t msg[MESSAGE_BYTES];
	static struct client a;
	size_t len = make_call(msg, 9, NFS3_PROC_write, 1u << 20), done;

	start();
	iobuf_budget_set(64 << 10);
	a.fd = dial();
	done = push(a.fd, msg, len);
	cr_assert_eq(held_n, 0);
	iobuf_budget_set((uint64_t)64 << 20);
	cr_assert_eq(done + push(a.fd, msg + done, len - done), len);
	RUN_UNTIL(held_n == 1);
	cr_assert(written_good);
	answer(0, 0);
	cr_assert_eq(hear_any(&a), 9);
	close(a.fd);
}

/* P8: of too many connections the one idle for longest goes, never one that waits for an answer. */
Test(nfs_listen, connections_are_bounded)
{
	static struct client busy, last;
	int idle[10];

	start_with((struct nfs_listen_config){.conns_max = 8});
	busy.fd = dial();
	ask(busy.fd, 1, NFS3_PROC_getattr, 0);
	RUN_UNTIL(held_n == 1);
	for (unsigned i = 0; i < ARRAY_LEN(idle); i++) {
		idle[i] = dial();
		RUN_UNTIL(stats().accepted == i + 2);
	}
	RUN_UNTIL(stats().conns == 8);
	cr_assert_eq(stats().crowded_out, 3);
	RUN_UNTIL(ended(idle[0]) && ended(idle[1]) && ended(idle[2]));
	cr_assert(!ended(idle[3]));
	last.fd = idle[9];
	ask(last.fd, 2, NFS3_PROC_null, 0);
	cr_assert_eq(hear_any(&last), 2);
	answer(0, 0);
	cr_assert_eq(hear_any(&busy), 1);
	for (unsigned i = 0; i < ARRAY_LEN(idle); i++)
		close(idle[i]);
	close(busy.fd);
}

/* P9: whatever a client sends costs it its connection at most. */
Test(nfs_listen, streams_of_no_use_end)
{
	static const char http[] = "GET / HTTP/1.1\r\nHost: datastore\r\n\r\n";
	static const uint8_t reply[] = {0x80, 0, 0, 8, 0, 0, 0, 1, 0, 0, 0, 1};
	int fd;

	start();
	fd = dial();
	push(fd, (const uint8_t *)http, sizeof(http));
	RUN_UNTIL(ended(fd));
	close(fd);
	fd = dial();
	push(fd, reply, sizeof(reply));
	RUN_UNTIL(ended(fd));
	close(fd);
	cr_assert_eq(stats().bad_streams, 2);
}

/* P8: half a call does not hold its memory for ever; a client that has nothing to say may stay. */
Test(nfs_listen, a_call_that_does_not_go_on_ends_its_connection)
{
	static uint8_t msg[MESSAGE_BYTES];
	int silent, stuck;

	start_with((struct nfs_listen_config){.stuck_max = 200 * NSEC_MSEC});
	silent = dial();
	stuck = dial();
	push(stuck, msg, make_call(msg, 1, NFS3_PROC_write, 1u << 20) / 2);
	RUN_UNTIL(iobuf_used() > 0);
	RUN_UNTIL(ended(stuck));
	RUN_UNTIL(iobuf_used() == 0);
	cr_assert(!ended(silent));
	cr_assert_eq(stats().conns, 1);
	close(silent);
	close(stuck);
}

/* The client's connection broke: its calls go on, and what becomes of them is nobody's trouble. */
Test(nfs_listen, calls_outlive_their_connection_and_the_listener)
{
	int fd;

	start();
	fd = dial();
	for (uint32_t i = 0; i < 4; i++)
		ask(fd, i, NFS3_PROC_write, 100000);
	RUN_UNTIL(held_n == 4);
	close(fd);
	RUN_UNTIL(stats().conns == 0);
	cr_assert_eq(stats().calls, 4, "they still use memory");
	answer(0, 0);
	cr_assert_eq(stats().calls, 3);
	fd = dial();
	ask(fd, 9, NFS3_PROC_write, 100000);
	RUN_UNTIL(held_n == 4);
	stop();
	while (held_n > 0)
		answer(0, 0);
	cr_assert_eq(iobuf_used(), 0);
	close(fd);
}

/* What was sent over a connection that the client has given up comes again over the next one. */
Test(nfs_listen, calls_that_waited_are_dropped_when_the_client_has_left)
{
	int fd;

	start_with((struct nfs_listen_config){.calls_max = 1});
	fd = dial();
	for (uint32_t i = 0; i < 3; i++)
		ask(fd, i, NFS3_PROC_write, 100);
	RUN_UNTIL(held_n == 1);
	close(fd);
	answer(0, 0);
	RUN_UNTIL(stats().conns == 0);
	cr_assert_eq(held_n, 0);
	cr_assert_eq(stats().calls_total, 1);
}

Test(nfs_listen, a_call_is_abandoned_when_its_connection_ends)
{
	int fd;

	start();
	fd = dial();
	ask(fd, 1, NFS3_PROC_write, 100);
	RUN_UNTIL(held_n == 1);
	cr_assert_not(held[0]->abandoned);
	close(fd);
	RUN_UNTIL(held[0]->abandoned);
	answer(0, 0);
}

/* The server has had its turn when such a call begins: the loop must not sleep before the next one. */
Test(nfs_listen, a_call_that_waited_for_others_is_served_at_once)
{
	int fd;

	start_with((struct nfs_listen_config){.calls_max = 1});
	fd = dial();
	ask(fd, 1, NFS3_PROC_getattr, 0);
	ask(fd, 2, NFS3_PROC_getattr, 0);
	RUN_UNTIL(held_n == 1);
	uv_timer_stop(&alarm_timer);
	answer(0, 0);
	RUN_UNTIL(held_n == 1);
	cr_assert_eq(uv_backend_timeout(&loop), 0);
	uv_timer_start(&alarm_timer, on_alarm, 5, 5);
	close(fd);
}

/* A client begins a connection with what its last server did not answer. */
Test(nfs_listen, the_clients_of_another_server_send_again)
{
	int resumes, mounts;

	start();
	resumes = dial();
	ask(resumes, 1, NFS3_PROC_remove, 0);
	RUN_UNTIL(held_n == 1);
	cr_assert(held[0]->resent);
	mounts = dial();
	ask(mounts, 2, NFS3_PROC_null, 0);
	ask(mounts, 3, NFS3_PROC_remove, 0);
	RUN_UNTIL(held_n == 2);
	cr_assert(!held[1]->resent);
	close(resumes);
	close(mounts);
}

/* It was idle: a name that it does not find was removed by another client. */
Test(nfs_listen, long_after_the_start_nobody_sends_again)
{
	int fd;

	start_with((struct nfs_listen_config){.resume_max = 1});
	fd = dial();
	ask(fd, 1, NFS3_PROC_remove, 0);
	RUN_UNTIL(held_n == 1);
	cr_assert(!held[0]->resent);
	close(fd);
}

Test(nfs_listen, a_call_may_have_no_answer)
{
	static struct client a;

	start_with((struct nfs_listen_config){.calls_max = 1});
	a.fd = dial();
	ask(a.fd, 1, NFS3_PROC_remove, 0);
	RUN_UNTIL(held_n == 1);
	ask(a.fd, 2, NFS3_PROC_getattr, 0);
	held[0]->status = RPC_NO_CALL;
	answer(0, 0);
	RUN_UNTIL(held_n == 1);
	answer(0, 0);
	cr_assert_eq(hear_any(&a), 2);
	close(a.fd);
}

Test(nfs_listen, portmap_tells_where_nfs_is)
{
	static struct client a;
	struct rpc_call call = {.xid = 4, .prog = PORTMAP_PROGRAM, .vers = 2, .proc = PORTMAP_PROC_getport};
	struct rpc_reply reply;
	struct record r;
	struct xdr_in in;
	uint8_t buf[256];
	struct xdr_out x = xdr_out(buf, sizeof(buf));

	start_with((struct nfs_listen_config){.port = 20049});
	a.fd = dial();
	rpc_begin(&x);
	rpc_put_call(&x, &call);
	xdr_put_u32(&x, NFS3_PROGRAM);
	xdr_put_u32(&x, 3);
	xdr_put_u32(&x, PORTMAP_TCP);
	xdr_put_u32(&x, 0);
	cr_assert(rpc_end(&x));
	push(a.fd, buf, x.len);
	cr_assert_eq(hear(&a, &r), 4);
	in = record_in(&r);
	cr_assert(rpc_get_reply(&in, &reply));
	cr_assert_eq(xdr_get_u32(&in), 20049);
	record_free(&r);
	close(a.fd);
}

Test(nfs_listen, a_port_that_is_taken_is_an_error)
{
	start();
	cr_assert_eq(nfs_listen_at(l, addr, PORT), -EADDRINUSE);
	cr_assert_eq(nfs_listen_at(l, "datastore", PORT), -EINVAL);
	cr_assert_eq(nfs_listen_at(l, "192.0.2.1", PORT), 0, "an address that comes later");
}
