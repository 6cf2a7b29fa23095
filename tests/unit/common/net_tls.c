/* Connections with TLS: who gets in, what each may send, and the change of certificates under load. */
#include "tests/unit/common/net_rig.h"

#include "common/net/knocks.h"
#include "common/tls/keyring.h"
#include "common/tls/link.h"
#include "common/wire/senders.h"

#include <sys/socket.h>
#include <sys/wait.h>

#define ACCESS 1
#define CORE 2
#define YEAR ((uint64_t)365 * 24 * 3600)

static struct keyring ca, keys_a, keys_b;
static struct levels levels = {WIRE_LEVEL, WIRE_LEVEL};
static uint64_t issued, busy_rate, busy_batch;
static const char *dials_from;

static void found(struct keyring *k, enum tls_mode mode)
{
	cr_assert_eq(keyring_found(k, CLUSTER, mode, issued), 0);
}

static void issue(struct keyring *k, server_id_t id, enum server_kind kind, uint32_t generation)
{
	const struct tls_name name = {.cluster = CLUSTER, .id = id, .kind = kind, .generation = generation};

	cr_assert_eq(keyring_issue(&ca, name, issued, k), 0);
}

static void use(struct node *n, const struct keyring *k)
{
	cr_assert_eq(net_set_keys(n->net, k), 0);
}

static void start_kind(struct node *n, server_id_t id, enum server_kind kind)
{
	struct net_config config = config_of(id);

	config.kind = kind;
	config.levels = &levels;
	config.rekey_bytes = 1u << 20;
	config.boot += (uint64_t)getpid() << 32; /* names its unix socket */
	config.bind_addr = dials_from;
	config.threads = 2;
	config.busy_rate = busy_rate;
	config.busy_batch = busy_batch;
	start_with(n, &config);
}

/* a is an access server and b a core server; their keys are made, and not in use yet. */
static void start_both(enum tls_mode mode)
{
	found(&ca, mode);
	issue(&keys_a, ACCESS, SERVER_ACCESS, 1);
	issue(&keys_b, CORE, SERVER_CORE, 1);
	start_kind(&a, ACCESS, SERVER_ACCESS);
	start_kind(&b, CORE, SERVER_CORE);
}

static void join_both(void)
{
	start_both(TLS_DEMANDED);
	use(&a, &keys_a);
	use(&b, &keys_b);
	join(&a, &b);
}

static struct net_secured secured(struct node *n)
{
	struct net_secured s;

	net_get_secured(n->net, &s);
	return s;
}

static void revoke_below(struct keyring *k, server_id_t id, uint32_t generation)
{
	k->trust.floors = 1;
	k->trust.floor[0] = (struct trust_floor){id, generation};
}

static void is_refused(enum hello_no_reason reason, const char *words)
{
	a.refused[0] = '\0';
	net_connect(a.net, b.id, b.addr);
	RUN_UNTIL(a.refused[0]);
	net_disconnect(a.net, b.id);
	cr_assert(strstr(a.refused, words), "%s", a.refused);
	cr_assert_eq(a.refused_for, reason, "%d: %s", a.refused_for, a.refused);
	cr_assert_eq(a.ups + b.ups + a.received + b.received, 0);
}

Test(net, tls_carries_frames_of_all_sizes_across_changes_of_its_key)
{
	static const uint32_t sizes[] = {0, 1, 1025, 16384 - 48, 16384, 70000, 1u << 20, 0, 4096};
	uint64_t bytes = 0;

	join_both();
	for (unsigned i = 0; i < 90; i++) {
		cr_assert_eq(send_to(&a, &b, i + 1, sizes[i % ARRAY_LEN(sizes)]), 0);
		bytes += sizes[i % ARRAY_LEN(sizes)];
	}
	RUN_UNTIL(b.received == 90);
	cr_assert(b.payload_bytes == bytes && b.bad_payloads == 0 && b.downs == 0);
	cr_assert_geq(secured(&a).rekeyed, 10);
	cr_assert(secured(&b).encrypted == 1 && secured(&b).clear == 0);
	cr_assert_eq(net_peer_cert(b.net, ACCESS)->kind, SERVER_ACCESS);
}

static struct msg write_of_a_page(void)
{
	struct iobuf *page = iobuf_new(PAGE_BYTES);

	memset(page->data, 7, PAGE_BYTES);
	return (struct msg){.type = MSG_TYPE_write, .src = ACCESS, .dst = CORE,
	                    .payload = {page, 0, PAGE_BYTES}, .write.sums = {page->data, 8}};
}

static bool arrives_with_page_sums_only(void)
{
	struct msg m = write_of_a_page();

	cr_assert_eq(net_send(a.net, &m), 0);
	iobuf_put(m.payload.buf);
	RUN_UNTIL(b.received == 1);
	return b.page_sums_only == 1;
}

Test(net, tls_leaves_pages_out_of_the_checksum_of_their_frame)
{
	join_both();
	cr_assert(arrives_with_page_sums_only());
}

Test(net, tls_does_not_do_that_below_the_level)
{
	levels.cluster = LEVEL_PAGE_SUMS - 1;
	join_both();
	cr_assert_not(arrives_with_page_sums_only());
}

Test(net, a_connection_in_the_clear_does_not_either)
{
	start_both(TLS_DEMANDED);
	join(&a, &b);
	cr_assert_not(arrives_with_page_sums_only());
}

Test(net, such_a_frame_is_refused_in_the_clear)
{
	struct msg m = write_of_a_page();
	int fd;

	start_kind(&b, CORE, SERVER_CORE);
	fd = raw_connect(b.addr);
	raw_hello(fd, ACCESS, CLUSTER);
	RUN_UNTIL(b.ups == 1);
	m.page_sums_only = true;
	raw_send(fd, &m);
	cr_assert_eq(write(fd, slice_data(m.payload), PAGE_BYTES), PAGE_BYTES);
	RUN_UNTIL(b.downs == 1);
	cr_assert(b.received == 0 && stats_of(&b).bad_frames == 1);
	iobuf_put(m.payload.buf);
	close(fd);
}

/* All frames arrive by one read, and nothing more comes to wake the receiver. */
Test(net, tls_frames_that_wait_in_the_link_are_not_forgotten)
{
	struct net_config config = config_of(ACCESS);

	config.kind = SERVER_ACCESS;
	config.idle_ping = config.dead_after = 60 * NSEC_SEC;
	found(&ca, TLS_DEMANDED);
	issue(&keys_a, ACCESS, SERVER_ACCESS, 1);
	issue(&keys_b, CORE, SERVER_CORE, 1);
	start_with(&a, &config);
	config.server = CORE;
	config.kind = SERVER_CORE;
	start_with(&b, &config);
	use(&a, &keys_a);
	use(&b, &keys_b);
	join(&a, &b);
	b.works = CLOCK_TURN / 2;
	for (unsigned i = 0; i < 12; i++)
		cr_assert_eq(send_to(&a, &b, i + 1, 8000), 0);
	RUN_UNTIL(b.received == 12);
	cr_assert(b.in_order && b.bad_payloads == 0);
}

static void to_other(void *ctx, const uint8_t *p, size_t len)
{
	struct tls_link *other = *(struct tls_link **)ctx;
	size_t space;
	uint8_t *to;

	tls_space(other, &to, &space);
	cr_assert_geq(space, len);
	memcpy(to, p, len);
	tls_filled(other, len);
}

Test(tls_link, the_rest_of_a_record_is_read_without_new_bytes)
{
	struct tls_link *dialer, *dialed;
	struct tls_context *context;
	uint8_t got[4];

	found(&ca, TLS_DEMANDED);
	issue(&keys_a, ACCESS, SERVER_ACCESS, 1);
	context = tls_context_new(&ca.trust.ca, &keys_a.cert, &keys_a.key);
	dialer = tls_link_new(context, true, to_other, &dialed);
	dialed = tls_link_new(context, false, to_other, &dialer);
	tls_context_free(context);
	cr_assert(tls_handshake(dialer) == 0 && tls_handshake(dialed) == 0);
	cr_assert(tls_handshake(dialer) == 1 && tls_handshake(dialed) == 1);
	cr_assert_eq(tls_write(dialer, (const uint8_t *)"abcdef", 6, UINT64_MAX), 0);
	cr_assert_eq(tls_read(dialed, got, sizeof(got)), 4);
	cr_assert_eq(tls_read(dialed, got, sizeof(got)), 2);
	cr_assert_eq(tls_read(dialed, got, sizeof(got)), 0);
	tls_link_free(dialer);
	tls_link_free(dialed);
}

Test(net, tls_dates_decide_nothing)
{
	issued = 500 * YEAR;
	join_both();
}

Test(net, tls_refuses_whoever_cannot_prove_its_claim)
{
	static struct keyring other;

	start_both(TLS_DEMANDED);
	use(&b, &keys_b);
	is_refused(HELLO_NO_UNCERTIFIED, "has no certificate");

	issue(&keys_a, 7, SERVER_ACCESS, 1);
	use(&a, &keys_a);
	is_refused(HELLO_NO_CERT, "has the certificate of access 7");
	issue(&keys_a, ACCESS, SERVER_CORE, 1);
	use(&a, &keys_a);
	is_refused(HELLO_NO_CERT, "has the certificate of core 1");

	issue(&keys_a, ACCESS, SERVER_ACCESS, 1);
	revoke_below(&keys_b, ACCESS, 2);
	use(&a, &keys_a);
	use(&b, &keys_b);
	is_refused(HELLO_NO_REVOKED, "is revoked");

	/* It believes this cluster's CA, so that it is b that has to refuse. */
	other = ca;
	found(&ca, TLS_DEMANDED);
	issue(&keys_a, ACCESS, SERVER_ACCESS, 2);
	keys_a.trust = other.trust;
	use(&a, &keys_a);
	is_refused(HELLO_NO_CERT, "TLS: ");
	cr_assert_geq(stats_of(&b).refused, 5);
}

Test(net, tls_tells_nothing_to_the_wrong_server)
{
	start_both(TLS_DEMANDED);
	use(&a, &keys_a);
	is_refused(HELLO_NO_UNCERTIFIED, "it has no certificate");
	issue(&keys_b, 7, SERVER_CORE, 1);
	use(&b, &keys_b);
	is_refused(HELLO_NO_CERT, "has the certificate of core 7");
	issue(&keys_b, CORE, SERVER_CORE, 1);
	revoke_below(&keys_a, CORE, 2);
	use(&a, &keys_a);
	use(&b, &keys_b);
	is_refused(HELLO_NO_CERT, "is revoked");
	found(&ca, TLS_DEMANDED);
	issue(&keys_b, CORE, SERVER_CORE, 2);
	use(&b, &keys_b);
	is_refused(HELLO_NO_CERT, "not from this cluster's CA");
	cr_assert_eq(stats_of(&b).frames_in, 0);
}

Test(net, tls_a_revocation_closes_the_connection)
{
	join_both();
	revoke_below(&keys_b, ACCESS, 2);
	use(&b, &keys_b);
	RUN_UNTIL(b.downs == 1 && a.refused[0]);
	cr_assert_eq(b.ups, 1);
}

Test(net, tls_demanding_it_closes_connections_in_the_clear)
{
	start_both(TLS_DEMANDED);
	join(&a, &b);
	use(&b, &keys_b);
	RUN_UNTIL(b.downs == 1 && a.refused[0]);
	cr_assert_eq(b.ups, 1);
}

Test(net, tls_a_forbidden_frame_ends_the_connection)
{
	const struct msg seal = {.type = MSG_TYPE_seal, .dst = ACCESS};
	const struct msg relayed = {.type = MSG_TYPE_seal, .src = 7, .dst = CORE};

	join_both();
	cr_assert_eq(net_send(b.net, &seal), 0);
	RUN_UNTIL(a.downs == 1 && a.ups == 2 && b.ups == 2);
	cr_assert_eq(net_send(a.net, &relayed), 0);
	RUN_UNTIL(b.downs == 2);
	cr_assert_eq(a.received + b.received, 0);
}

Test(net, tls_the_certificate_keeps_a_member_to_its_project)
{
	const struct tls_name name = {.cluster = CLUSTER, .id = ACCESS, .kind = SERVER_ACCESS, .generation = 1,
	                              .project = 3};
	struct msg seal = {.type = MSG_TYPE_seal,
	                   .dst = CORE,
	                   .seal = {.file = project_file(3, 9), .epoch = 1}};

	start_both(TLS_DEMANDED);
	cr_assert_eq(keyring_issue(&ca, name, issued, &keys_a), 0);
	use(&a, &keys_a);
	use(&b, &keys_b);
	join(&a, &b);
	cr_assert_eq(net_send(a.net, &seal), 0);
	RUN_UNTIL(b.received == 1);
	seal.seal.file = project_file(4, 9);
	cr_assert_eq(net_send(a.net, &seal), 0);
	RUN_UNTIL(b.downs == 1);
	cr_assert_eq(b.received, 1);
}

Test(net, tls_only_offered_falls_back_to_the_clear)
{
	start_both(TLS_OFFERED);
	use(&a, &keys_a);
	join(&a, &b);
	cr_assert(secured(&a).clear == 1 && !a.refused[0]);
}

/* Sends all the time, until one connection is left, on which a has shown that generation. */
static void send_until(uint32_t of_a, uint32_t of_b, unsigned *sent)
{
	const nsec_t give_up = clock_boottime() + 8 * NSEC_SEC; /* before outdated ones are simply closed */

	for (;; uv_run(&loop, UV_RUN_ONCE)) {
		const struct tls_name *at_b = net_peer_cert(b.net, ACCESS), *at_a = net_peer_cert(a.net, CORE);
		const struct net_secured s = secured(&b);

		if ((at_b ? at_b->generation : 0) == of_a && (at_a ? at_a->generation : 0) == of_b &&
		    s.clear + s.encrypted == 1 && s.clear == !of_a)
			return;
		cr_assert_lt(clock_boottime(), give_up);
		while (*sent < b.received + 40)
			cr_assert_eq(send_to(&a, &b, ++*sent, 200000), 0);
	}
}

Test(net, tls_comes_changes_and_goes_without_a_lost_frame)
{
	static const struct keyring none;
	unsigned sent = 0;

	start_both(TLS_OFFERED);
	join(&a, &b);
	use(&a, &keys_a);
	RUN_UNTIL(stats_of(&b).frames_out > 3);
	use(&b, &keys_b);
	send_until(1, 1, &sent);
	issue(&keys_b, CORE, SERVER_CORE, 2);
	use(&b, &keys_b);
	send_until(1, 2, &sent);
	issue(&keys_a, ACCESS, SERVER_ACCESS, 2);
	use(&a, &keys_a);
	send_until(2, 2, &sent);
	use(&a, &none);
	use(&b, &none);
	send_until(0, 0, &sent);
	RUN_UNTIL(b.received == sent);
	cr_assert_eq(a.downs + b.downs + b.bad_payloads, 0);
}

Test(net, tls_changes_without_a_lost_frame_while_the_old_connection_drains_slowly)
{
	const unsigned frames = 100;

	join_both();
	b.works = 40 * NSEC_MSEC; /* together twice as long as a retired connection may be silent */
	for (unsigned id = 1; id <= frames; id++)
		cr_assert_eq(send_to(&a, &b, id, 4096), 0);
	issue(&keys_a, ACCESS, SERVER_ACCESS, 2);
	use(&a, &keys_a);
	RUN_UNTIL(b.received == frames);
	cr_assert_eq(net_peer_cert(b.net, ACCESS)->generation, 2);
	cr_assert_eq(a.downs + b.downs + b.bad_payloads, 0);
}

/* --- the local hop --- */

/* They are connected by TCP, at a level without the local hop. */
static void join_on_one_machine(bool same_address)
{
	static char host[64];

	make_addr(host, 0);
	*strchr(host, ':') = '\0';
	dials_from = same_address ? host : NULL;
	levels.cluster = LEVEL_LOCAL_HOP - 1;
	join_both();
	cr_assert_eq(net_listen_locally(b.net), 0);
}

static bool only_local(void)
{
	return secured(&a).local == 1 && secured(&b).local == 1 &&
	       secured(&a).encrypted + secured(&b).encrypted == 0;
}

static void stays_encrypted(void)
{
	const uint64_t before = stats_of(&a).frames_in;

	RUN_UNTIL(stats_of(&a).frames_in > before + 3 || secured(&a).local > 0);
	cr_assert(secured(&a).local + secured(&b).local == 0 && secured(&a).encrypted == 1);
	cr_assert_eq(a.downs + b.downs, 0);
}

Test(net, local_hop_comes_with_its_level_and_loses_no_frame)
{
	unsigned sent = 0;

	join_on_one_machine(true);
	stays_encrypted();
	levels.cluster = LEVEL_LOCAL_HOP;
	for (uint32_t generation = 2; generation <= 3; generation++) {
		RUN_UNTIL((sent > b.received + 8 || send_to(&a, &b, ++sent, 70000) == 0) && only_local() &&
		          net_peer_cert(a.net, CORE));
		issue(&keys_b, CORE, SERVER_CORE, generation);
		use(&b, &keys_b);
		RUN_UNTIL(net_peer_cert(a.net, CORE)->generation == generation);
	}
	RUN_UNTIL(b.received == sent);
	cr_assert_eq(a.downs + b.downs + b.bad_payloads, 0);
}

Test(net, local_hop_is_not_for_emulated_machines)
{
	join_on_one_machine(false);
	levels.cluster = LEVEL_LOCAL_HOP;
	stays_encrypted();
}

Test(net, local_hop_keeps_the_rules_of_certificates)
{
	const struct msg seal = {.type = MSG_TYPE_seal, .dst = ACCESS};

	join_on_one_machine(true);
	levels.cluster = LEVEL_LOCAL_HOP;
	RUN_UNTIL(only_local());
	cr_assert_eq(net_send(b.net, &seal), 0);
	RUN_UNTIL(a.downs == 1 && b.downs == 1 && only_local());
	revoke_below(&keys_b, ACCESS, 2);
	use(&b, &keys_b);
	RUN_UNTIL(b.downs == 2 && a.refused[0]);
	cr_assert(a.received == 0 && secured(&a).local + secured(&b).local == 0);
}

#define OTHER_USER 12345

/* The kernel reports the user who has listened or connected, as it would that of a process in between. */
Test(net, local_hop_needs_the_core_servers_user)
{
	char host[64];

	if (geteuid() != 0)
		cr_skip_test("only root can be two users");
	make_addr(host, 0);
	*strchr(host, ':') = '\0';
	dials_from = host;
	start_both(TLS_DEMANDED);
	cr_assert(seteuid(OTHER_USER) == 0 && net_listen_locally(b.net) == 0 && seteuid(0) == 0);
	use(&a, &keys_a);
	use(&b, &keys_b);
	join(&a, &b);
	RUN_UNTIL(stats_of(&a).refused > 0);
	stays_encrypted();
}

static int lowest_free_fd(void)
{
	const int fd = dup(STDERR_FILENO);

	close(fd);
	return fd;
}

Test(net, local_hop_needs_the_access_servers_user)
{
	int before;

	if (geteuid() != 0)
		cr_skip_test("only root can be two users");
	join_on_one_machine(true);
	before = lowest_free_fd();
	levels.cluster = LEVEL_LOCAL_HOP;
	cr_assert_eq(seteuid(OTHER_USER), 0);
	RUN_UNTIL(lowest_free_fd() != before);
	cr_assert_eq(seteuid(0), 0);
	RUN_UNTIL(stats_of(&b).refused == 1);
	cr_assert_eq(secured(&a).local + secured(&b).local, 0);
	RUN_UNTIL(only_local()); /* at the next try */
	cr_assert_eq(a.downs + b.downs, 0);
}

Test(net, local_hop_is_not_agreed_over_tcp)
{
	const struct msg hop = {.type = MSG_TYPE_local_hop, .dst = CORE, .local_hop.user = geteuid()};

	join_both();
	cr_assert_eq(net_send(a.net, &hop), 0);
	RUN_UNTIL(b.downs == 1);
	cr_assert_eq(b.received, 0);
}

/* --- threads; tests/thread/net.c has more --- */

static unsigned sent_to_b;

/* Until both ends have had a thread. */
static void keep_busy(void)
{
	const uint64_t of_a = stats_of(&a).bytes_by_threads, of_b = stats_of(&b).bytes_by_threads;

	RUN_UNTIL((sent_to_b > b.received + 4 || send_to(&a, &b, ++sent_to_b, 200000) == 0) &&
	          stats_of(&a).bytes_by_threads > of_a + (1u << 20) &&
	          stats_of(&b).bytes_by_threads > of_b + (1u << 20));
}

static bool needs_no_thread(uint32_t bytes)
{
	const uint64_t before = stats_of(&a).bytes_by_threads + stats_of(&b).bytes_by_threads;

	cr_assert_eq(send_to(&a, &b, ++sent_to_b, bytes), 0);
	RUN_UNTIL(b.received == sent_to_b);
	return stats_of(&a).bytes_by_threads + stats_of(&b).bytes_by_threads == before;
}

Test(net, threads_leave_pages_one_after_the_other_to_the_loop)
{
	busy_rate = 1024;
	join_both();
	for (unsigned i = 0; i < 100; i++)
		cr_assert(needs_no_thread(4096));
}

Test(net, threads_take_a_connection_only_while_it_is_busy)
{
	busy_rate = busy_batch = 1024; /* however slow the machine is */
	join_both();
	for (unsigned i = 0; i < 2; i++) {
		keep_busy();
		RUN_UNTIL(needs_no_thread(100));
	}
	cr_assert(b.in_order && a.downs + b.downs + b.bad_payloads == 0 && secured(&a).rekeyed >= 2);
}

Test(net, threads_do_not_outlast_a_revocation_or_the_peer)
{
	busy_rate = busy_batch = 1024;
	join_both();
	keep_busy();
	revoke_below(&keys_b, ACCESS, 2);
	use(&b, &keys_b);
	RUN_UNTIL(a.downs == 1 && b.downs == 1);
	cr_assert_eq(b.bad_payloads, 0);
}

/* --- strangers --- */

static unsigned questions;
static uint16_t answered;

static void on_stranger(void *ctx UNUSED, const char *addr UNUSED, const struct msg_join *m,
                        struct msg_join_reply *reply)
{
	questions++;
	reply->status = (uint16_t)m->bytes.len;
}

static void on_answer(void *ctx UNUSED, const struct msg *m)
{
	cr_assert_eq(m->type, MSG_TYPE_join_reply);
	answered = m->join_reply.status;
}

Test(net, tls_a_stranger_may_ask_to_join_the_cluster_that_it_means)
{
	uint8_t fingerprint[TLS_FINGERPRINT_BYTES], wrong[TLS_FINGERPRINT_BYTES] = {0};
	struct net_config config = config_of(CORE);
	struct net_ops ops = node_ops;

	found(&ca, TLS_DEMANDED);
	tls_fingerprint(&ca.trust.ca, fingerprint);
	issue(&keys_b, CORE, SERVER_HINT, 1);
	config.kind = SERVER_HINT;
	ops.stranger = on_stranger;
	start_as(&b, &config, &ops);
	use(&b, &keys_b);

	config = config_of(ACCESS);
	config.join = (struct span){(const uint8_t *)"token", 5};
	config.join_ca = wrong;
	ops = node_ops;
	ops.recv = on_answer;
	start_as(&a, &config, &ops);
	is_refused(HELLO_NO_CERT, "not from this cluster's CA");
	cr_assert_eq(questions, 0);
	stop(&a);
	config.join_ca = fingerprint;
	start_as(&a, &config, &ops);
	net_connect(a.net, b.id, b.addr);
	RUN_UNTIL(answered == 5);
	cr_assert_eq(a.ups + b.ups + b.received, 0);
}

Test(net, tls_failed_handshakes_of_one_address_are_limited)
{
	static const uint8_t garbage[] = {TLS_FIRST_BYTE, 3, 1, 0, 4, 9, 0, 0, 0};
	int fd[3 * KNOCKS_BURST];

	start_both(TLS_DEMANDED);
	use(&b, &keys_b);
	for (unsigned i = 0; i < ARRAY_LEN(fd); i++) {
		fd[i] = raw_connect(b.addr);
		cr_assert_eq(write(fd[i], garbage, sizeof(garbage)), (ssize_t)sizeof(garbage));
	}
	while (stats_of(&b).refused + stats_of(&b).crowded_out < ARRAY_LEN(fd)) {
		const uint64_t before = stats_of(&b).refused;

		uv_run(&loop, UV_RUN_ONCE);
		cr_assert_leq(stats_of(&b).refused, before + 4, "handshakes in one turn");
	}
	cr_assert_gt(stats_of(&b).crowded_out, 0);
	for (unsigned i = 0; i < ARRAY_LEN(fd); i++)
		close(fd[i]);
}

Test(net, tls_good_handshakes_are_not_limited)
{
	join_both();
	for (unsigned i = 0; i < 2 * KNOCKS_BURST; i++) {
		net_disconnect(a.net, b.id);
		RUN_UNTIL(!net_is_up(b.net, a.id));
		join(&a, &b);
	}
	cr_assert_eq(stats_of(&b).crowded_out, 0);
}

static bool saves_and_loads(const char *dir)
{
	char why[256];
	bool good = true;

	for (unsigned i = 0; i < 50; i++)
		good &= keyring_save(&ca, KEYRING_TRUST, dir, why, sizeof(why)) == 0 &&
		        keyring_load(&keys_a, dir, why, sizeof(why)) == 0;
	return good;
}

/* Every command that runs at the time of a revocation stores it. */
Test(keyring, two_commands_may_store_the_trust_at_once)
{
	char dir[] = "/tmp/keyring.XXXXXX", file[sizeof(dir) + 8];
	bool good;
	int state;
	pid_t pid;

	found(&ca, TLS_DEMANDED);
	cr_assert(mkdtemp(dir));
	pid = fork();
	good = saves_and_loads(dir);
	if (pid == 0)
		_exit(!good);
	cr_assert_eq(waitpid(pid, &state, 0), pid);
	snprintf(file, sizeof(file), "%s/trust", dir);
	cr_assert(unlink(file) == 0 && rmdir(dir) == 0);
	cr_assert(good && state == 0);
}

Test(senders, certificates_decide_what_may_be_sent)
{
	const struct span rival = {(const uint8_t *)"rival", 5}, drain = {(const uint8_t *)"drain", 5};

#define MAY(kind, ...) !msg_forbidden(&(struct msg){.src = 5, __VA_ARGS__}, 5, kind, 0)
	cr_assert(MAY(SERVER_ACCESS, .type = MSG_TYPE_op_unlink) &&
	          !MAY(SERVER_CORE, .type = MSG_TYPE_op_unlink));
	cr_assert(MAY(SERVER_HINT, .type = MSG_TYPE_raft) && !MAY(SERVER_ACCESS, .type = MSG_TYPE_raft));
	cr_assert(!MAY(SERVER_ADMIN, .type = MSG_TYPE_read) && !MAY(SERVER_ACCESS, .type = MSG_TYPE_op_drain));
	cr_assert(MAY(SERVER_ADMIN, .type = MSG_TYPE_admin, .admin.verb = drain));
	cr_assert(!MAY(SERVER_HINT, .type = MSG_TYPE_admin, .admin.verb = drain));
	cr_assert(MAY(SERVER_HINT, .type = MSG_TYPE_admin, .admin.verb = rival));
	cr_assert(!MAY(SERVER_CORE, .type = MSG_TYPE_admin, .admin.verb = rival));
	cr_assert(MAY(SERVER_CORE, .type = MSG_TYPE_op_session,
	              .op_session = {.server = 5, .kind = SERVER_CORE}));
	cr_assert(!MAY(SERVER_CORE, .type = MSG_TYPE_op_session,
	               .op_session = {.server = 6, .kind = SERVER_CORE}));
	cr_assert(!MAY(SERVER_CORE, .type = MSG_TYPE_op_session,
	               .op_session = {.server = 5, .kind = SERVER_ACCESS}));
	for (unsigned type = 0; type < MSG_TYPE_MAX; type++)
		cr_assert_eq(MAY(0, .type = type), type == MSG_TYPE_join);
#undef MAY
}
