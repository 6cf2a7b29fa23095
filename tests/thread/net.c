/* An access server sends frames to two core servers, which send them back. Connections go to threads and come
 * back, in the clear, with TLS and on a unix socket. Meanwhile certificates change and memory runs out: no
 * frame is lost or damaged. At the end a server stops in the middle of it. */
#include <stdio.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/net/net.h"
#include "common/tls/keyring.h"

#define CLUSTER 42
#define NODES 3
#define IN_FLIGHT 7
#define ENOUGH (600u << 10) /* by threads, in each round */

#define RUN_UNTIL(cond) \
	for (const nsec_t give_up = clock_boottime() + 100 * NSEC_SEC; !(cond); uv_run(&loop, UV_RUN_ONCE)) \
		CHECK(clock_boottime() < give_up)

static struct node {
	struct net *net;
	server_id_t id;
	char host[32], addr[64];
	unsigned sent, back, downs;
	uint64_t ids; /* of what has not come back, summed up */
} node[NODES];

static uv_loop_t loop;
static struct levels levels = {WIRE_LEVEL, WIRE_LEVEL};
static struct keyring ca;

static void on_recv(void *ctx, const struct msg *m)
{
	struct node *n = ctx;
	struct msg back = {.type = MSG_TYPE_read_reply, .dst = m->src, .id = m->id, .payload = m->payload};

	CHECK(m->payload.len == 0 || slice_data(m->payload)[m->payload.len - 1] == (uint8_t)m->id);
	if (n != node) {
		CHECK(net_send(n->net, &back) == 0);
		return;
	}
	node[m->src - 1].back++;
	node[m->src - 1].ids -= m->id;
}

static void on_down(void *ctx, server_id_t peer UNUSED)
{
	((struct node *)ctx)->downs++;
}

static void on_stopped(void *ctx)
{
	((struct node *)ctx)->net = NULL;
}

/* The second one shares the address of the first. */
static void start(struct node *n)
{
	static const struct net_ops ops = {.recv = on_recv, .peer_down = on_down};
	const unsigned pid = (unsigned)getpid(), id = (unsigned)(n - node) + 1;
	const struct net_config config = {
		.server = id, .kind = n == node ? SERVER_ACCESS : SERVER_CORE, .cluster = CLUSTER,
		.boot = (uint64_t)pid << 8 | id, .levels = &levels, .bind_addr = n->host,
		.dead_after = 100 * NSEC_SEC, .rekey_bytes = 1u << 20, .threads = 2,
		.busy_rate = 1024, .busy_batch = 1024, /* however slow the machine is */
	};

	n->id = id;
	snprintf(n->host, sizeof(n->host), "127.%u.%u.%u", 210 + id / 3, pid >> 8 & 255, pid & 255);
	snprintf(n->addr, sizeof(n->addr), "%s:%u", n->host, 7000 + id);
	CHECK(net_new(&n->net, &loop, &config, &ops, n) == 0 && net_listen(n->net, n->addr) == 0);
	if (n == node)
		return;
	CHECK(net_listen_locally(n->net) == 0);
	net_connect(node->net, n->id, n->addr);
	RUN_UNTIL(net_is_up(node->net, n->id));
}

static void certify(struct node *n, uint32_t generation)
{
	static struct keyring keys;
	const struct tls_name name = {.cluster = CLUSTER, .id = n->id, .generation = generation,
	                              .kind = n == node ? SERVER_ACCESS : SERVER_CORE};

	CHECK(keyring_issue(&ca, name, 0, &keys) == 0 && net_set_keys(n->net, &keys) == 0);
}

static void send_one(struct node *to, uint32_t bytes)
{
	struct msg m = {.type = MSG_TYPE_write, .dst = to->id, .id = ++to->sent};

	m.payload = (struct slice){iobuf_new_reserve(bytes), 0, bytes};
	memset(m.payload.buf->data, (uint8_t)m.id, bytes);
	CHECK(net_send(node->net, &m) == 0);
	iobuf_put(m.payload.buf);
	to->ids += m.id;
}

static bool send_more(struct node *to)
{
	static const uint32_t sizes[] = {600000, 1, 4096, 70000, 200000, 16384 - 48, 1025};

	while (to->sent < to->back + IN_FLIGHT)
		send_one(to, sizes[to->sent % ARRAY_LEN(sizes)]);
	return true;
}

static uint64_t by_threads(const struct node *n)
{
	struct net_stats s;

	net_get_stats(n->net, &s);
	return s.bytes_by_threads;
}

/* One after the other: on a slow machine, one's data would make the other's window small. */
static void keep_busy(void)
{
	for (struct node *n = node + 1; n < node + NODES; n++) {
		const uint64_t here = by_threads(node) + ENOUGH, there = by_threads(n) + ENOUGH;

		RUN_UNTIL(send_more(n) && by_threads(node) > here && by_threads(n) > there);
	}
}

static bool all_back(void)
{
	return node[1].back == node[1].sent && node[2].back == node[2].sent;
}

static bool loops_do_it(void)
{
	const uint64_t before = by_threads(node) + by_threads(node + 1) + by_threads(node + 2);

	send_one(node + 1, 100);
	send_one(node + 2, 100);
	RUN_UNTIL(all_back());
	return by_threads(node) + by_threads(node + 1) + by_threads(node + 2) == before;
}

static void calm_down(void)
{
	RUN_UNTIL(loops_do_it());
	CHECK(node[1].ids == 0 && node[2].ids == 0 && node[0].downs + node[1].downs + node[2].downs == 0);
}

static bool has_certificates(uint32_t generation)
{
	const struct tls_name *near = net_peer_cert(node->net, 2), *far = net_peer_cert(node->net, 3);
	struct net_secured s;

	net_get_secured(node->net, &s);
	return near && far && near->generation == generation && far->generation == generation && s.local == 1 &&
	       s.encrypted == 1 && s.clear == 0;
}

/* For longer than a connection stays busy, so it comes back with decrypted bytes that wait. */
static void starve(void)
{
	const nsec_t until = clock_boottime() + 600 * NSEC_MSEC;
	const uint64_t budget = iobuf_budget();

	iobuf_budget_set(0);
	RUN_UNTIL(send_more(node + 1) && send_more(node + 2) && clock_boottime() > until);
	iobuf_budget_set(budget);
}

static void on_alarm(uv_timer_t *t UNUSED)
{
}

int main(void)
{
	uv_timer_t alarm;

	log_init("threads", LOG_WARN);
	CHECK(uv_loop_init(&loop) == 0 && keyring_found(&ca, CLUSTER, TLS_OFFERED, 0) == 0);
	CHECK(uv_timer_init(&loop, &alarm) == 0 && uv_timer_start(&alarm, on_alarm, 5, 5) == 0);
	for (struct node *n = node; n < node + NODES; n++)
		start(n);
	for (uint32_t generation = 1; generation <= 3; generation++) {
		keep_busy();
		for (struct node *n = node + NODES; n-- > node;)
			certify(n, generation);
		RUN_UNTIL(has_certificates(generation));
		keep_busy();
		starve();
		calm_down();
	}
	keep_busy();
	net_stop(node[2].net, on_stopped);
	RUN_UNTIL(node->downs == 1);
	net_stop(node[1].net, on_stopped);
	net_stop(node->net, on_stopped);
	uv_close((uv_handle_t *)&alarm, NULL);
	uv_run(&loop, UV_RUN_DEFAULT);
	CHECK(uv_loop_close(&loop) == 0 && iobuf_used() == 0);
	printf("%u frames\n", node[1].back + node[2].back);
	return 0;
}
