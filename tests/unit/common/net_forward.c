/* P9, P11: a relay can pass on an access server's request, and can do nothing else with it. Here a is the
 * access server, b the relay and c the target. The test acts for the relay. */
#include "tests/unit/common/net_rig.h"

#include "common/base/mem.h"
#include "common/tls/keyring.h"
#include "common/tls/voucher.h"
#include "common/wire/forward.h"

#define ACCESS 1
#define RELAY 2
#define TARGET 3
#define FILE_OF(project) (((project) ? PROJECT_MARK | (uint64_t)(project) << PROJECT_SHIFT : 0) | 77)

static struct keyring ca, keys[TARGET + 1];
static struct levels levels = {WIRE_LEVEL, WIRE_LEVEL};
static struct { /* what the relay was last asked to forward, as the target is to get it */
	struct msg m;
	uint8_t body[512];
	uint8_t *voucher;
	unsigned count;
} held;

static void hold(void *ctx UNUSED, const struct msg *m)
{
	const struct msg out = msg_forwarded(m);

	iobuf_put(held.m.payload.buf);
	msg_encode_body(&out, held.body);
	cr_assert_eq(msg_decode_body(held.body, msg_body_bytes(&out), &held.m), 0);
	memcpy(&held.m, &out, offsetof(struct msg, request));
	held.m.payload = (struct slice){iobuf_new(MAX(m->payload.len, 1u)), 0, m->payload.len};
	if (m->payload.len > 0)
		memcpy(held.m.payload.buf->data, slice_data(m->payload), m->payload.len);
	held.voucher = held.body + (msg_voucher(&held.m)->p - held.body);
	held.count++;
}

static void start_server(struct node *n, server_id_t id, project_t project, bool tls)
{
	static const struct net_ops relay_ops = {.recv = hold};
	struct net_config config = config_of(id);
	const struct tls_name name = {.cluster = CLUSTER,
	                              .id = id,
	                              .generation = 1,
	                              .project = project,
	                              .kind = id == ACCESS ? SERVER_ACCESS : SERVER_CORE};

	config.kind = name.kind;
	config.levels = &levels;
	start_as(n, &config, id == RELAY ? &relay_ops : &node_ops);
	if (!tls)
		return;
	cr_assert_eq(keyring_issue(&ca, name, 0, &keys[id]), 0);
	cr_assert_eq(net_set_keys(n->net, &keys[id]), 0);
}

static void start_all(project_t project, bool tls)
{
	cr_assert_eq(keyring_found(&ca, CLUSTER, TLS_DEMANDED, 0), 0);
	start_server(&a, ACCESS, project, tls);
	start_server(&b, RELAY, 0, tls);
	start_server(&c, TARGET, 0, tls);
	join(&a, &b);
	join(&a, &c);
	join(&b, &c);
}

static int send_write(uint64_t file, uint32_t bytes)
{
	struct msg m = {.type = MSG_TYPE_write,
	                .dst = RELAY,
	                .id = held.count + 1,
	                .payload = {iobuf_new(bytes), 0, bytes},
	                .write = {.file = file, .len = bytes, .forward = TARGET, .forward_map = 9}};
	int rc;

	for (uint32_t i = 0; i < bytes; i++)
		m.payload.buf->data[i] = (uint8_t)(m.id + (uint64_t)i * 3);
	rc = net_send(a.net, &m);
	iobuf_put(m.payload.buf);
	return rc;
}

static void write_to_relay(uint64_t file)
{
	const unsigned before = held.count;

	cr_assert_eq(send_write(file, 1000), 0);
	RUN_UNTIL(held.count > before);
}

static bool target_takes(const struct msg *m)
{
	const uint64_t refused = stats_of(&c).vouchers_refused;
	const unsigned received = c.received;

	cr_assert_eq(net_send(b.net, m), 0);
	RUN_UNTIL(c.received > received || stats_of(&c).vouchers_refused > refused);
	return c.received > received;
}

static void end(void)
{
	iobuf_put(held.m.payload.buf);
}

Test(net, a_forwarded_write_arrives_once_and_as_its_source_has_sent_it)
{
	start_all(0, true);
	write_to_relay(FILE_OF(0));
	cr_assert(target_takes(&held.m));
	cr_assert(c.last_src == ACCESS && c.last_via == ACCESS && c.payload_bytes == 1000 &&
	          c.bad_payloads == 0);
	cr_assert_not(target_takes(&held.m));
	cr_assert_eq(c.downs, 0, "an honest relay may be late, so its connection stays");
	end();
}

static void change_each_part(bool tls)
{
	start_all(0, tls);
	write_to_relay(FILE_OF(0));
	for (unsigned part = 0; part < 8; part++) {
		struct msg m = held.m;

		m.id += part == 0;
		m.write.file += part == 1;
		m.write.off += part == 2;
		m.write.version.n += part == 3;
		m.write.map += part == 4;
		m.write.forward = part == 5 ? RELAY : 0;
		m.payload.len -= part == 6;
		m.write.voucher.len -= part == 7;
		cr_assert_not(target_takes(&m), "part %u", part);
	}
	for (unsigned i = 0; i <= VOUCHER_BYTES; i++) {
		uint8_t *byte = i < VOUCHER_BYTES ? held.voucher + i : held.m.payload.buf->data + 999;

		*byte ^= 4;
		cr_assert_not(target_takes(&held.m), "byte %u", i);
		*byte ^= 4;
	}
	cr_assert(target_takes(&held.m), "forgeries use up no voucher");
	end();
}

Test(net, a_relay_can_change_nothing_of_a_write)
{
	change_each_part(true);
}

/* P7: the relay's memory may be bad. */
Test(net, a_changed_write_is_noticed_in_the_clear_too)
{
	change_each_part(false);
}

Test(net, a_late_voucher_in_the_clear_does_not_outdate_those_of_the_next_connection)
{
	start_all(0, false);
	for (unsigned i = 0; i <= VOUCHER_WINDOW; i++) {
		const struct msg probe = {.type = MSG_TYPE_route, .dst = RELAY, .route.forward = TARGET};

		cr_assert_eq(net_send(a.net, &probe), 0);
	}
	RUN_UNTIL(held.count > VOUCHER_WINDOW);
	net_disconnect(a.net, TARGET);
	RUN_UNTIL(c.downs == 1);
	join(&a, &c);
	(void)target_takes(&held.m);
	write_to_relay(FILE_OF(0));
	cr_assert(target_takes(&held.m));
	end();
}

Test(net, the_voucher_of_a_probe_is_none_for_a_write_or_an_install)
{
	const struct msg probe = {.type = MSG_TYPE_route, .dst = RELAY, .id = 1, .route.forward = TARGET};
	struct msg write = {.type = MSG_TYPE_write, .src = ACCESS, .dst = TARGET, .id = 1}, install = write;

	start_all(0, true);
	cr_assert_eq(net_send(a.net, &probe), 0);
	RUN_UNTIL(held.count == 1);
	cr_assert_not(target_takes(&write), "it has no voucher");
	install.type = MSG_TYPE_install;
	write.write.voucher = install.install.voucher = held.m.route.voucher;
	cr_assert(!target_takes(&write) && !target_takes(&install) && target_takes(&held.m));
	end();
}

Test(net, a_core_server_writes_to_no_other_in_its_own_name)
{
	start_all(0, true);
	write_to_relay(FILE_OF(0));
	held.m.src = RELAY;
	cr_assert_eq(net_send(b.net, &held.m), 0);
	RUN_UNTIL(c.downs == 1);
	cr_assert_eq(c.received, 0);
	end();
}

Test(net, a_relay_passes_on_no_other_request)
{
	const struct msg seal = {.type = MSG_TYPE_seal, .src = ACCESS, .dst = TARGET};

	start_all(0, true);
	cr_assert_eq(net_send(b.net, &seal), 0);
	RUN_UNTIL(c.downs == 1);
	cr_assert_eq(c.received, 0);
}

Test(net, a_voucher_ends_with_the_connection_of_its_source)
{
	start_all(0, true);
	write_to_relay(FILE_OF(0));
	net_disconnect(a.net, TARGET);
	RUN_UNTIL(c.downs == 1);
	cr_assert_not(target_takes(&held.m));
	cr_assert_eq(send_write(FILE_OF(0), 1000), -ENOTCONN);
	join(&a, &c);
	cr_assert_not(target_takes(&held.m));
	write_to_relay(FILE_OF(0));
	cr_assert(target_takes(&held.m));
	end();
}

Test(net, a_voucher_ends_with_the_revocation_of_its_source)
{
	start_all(0, true);
	write_to_relay(FILE_OF(0));
	keys[TARGET].trust.floors = 1;
	keys[TARGET].trust.floor[0] = (struct trust_floor){ACCESS, 2};
	cr_assert_eq(net_set_keys(c.net, &keys[TARGET]), 0);
	cr_assert_not(target_takes(&held.m));
	end();
}

Test(net, a_member_reaches_no_other_project_through_a_relay)
{
	start_all(5, true);
	write_to_relay(FILE_OF(5));
	cr_assert(target_takes(&held.m));
	held.m.write.file = FILE_OF(6);
	cr_assert_not(target_takes(&held.m));
	cr_assert_eq(send_write(FILE_OF(6), 1000), 0);
	RUN_UNTIL(!net_is_up(b.net, ACCESS));
	cr_assert_eq(held.count, 1);
	end();
}

/* P8. The loop does not run, so nothing leaves. */
Test(net, forwarded_writes_take_a_quarter_of_the_buffers_at_most)
{
	const uint32_t bytes = 1u << 20;
	unsigned taken = 0;

	iobuf_budget_set(64 * (uint64_t)bytes);
	start_all(0, true);
	cr_assert_eq(send_write(FILE_OF(0), bytes), 0);
	RUN_UNTIL(held.count == 1);
	while (net_send(b.net, &held.m) == 0)
		taken++;
	cr_assert(taken >= 15 && taken <= 24, "%u MiB", taken);
	end();
}

static bool take(struct vouchers *v, const uint8_t voucher[VOUCHER_BYTES])
{
	return voucher_take(v, (struct span){0}, (struct span){0}, (struct span){voucher, VOUCHER_BYTES});
}

Test(vouchers, may_come_in_any_order_within_a_window_and_none_twice)
{
	const uint8_t secret[VOUCHER_SECRET_BYTES] = {1};
	const unsigned count = 2 * VOUCHER_WINDOW + 100, last = count - 1;
	struct vouchers *maker = vouchers_new(secret), *taker = vouchers_new(secret);
	uint8_t(*made)[VOUCHER_BYTES] = mem_new_array(count, VOUCHER_BYTES);

	for (unsigned i = 0; i < count; i++)
		voucher_make(maker, (struct span){0}, (struct span){0}, made[i]);
	for (unsigned i = 0; i < VOUCHER_WINDOW + 50; i += 2)
		cr_assert(take(taker, made[i + 1]) && take(taker, made[i]) && !take(taker, made[i + 1]), "%u",
		          i);
	cr_assert(take(taker, made[last]));
	cr_assert_not(take(taker, made[last - VOUCHER_WINDOW]));
	for (unsigned i = last - VOUCHER_WINDOW + 1; i < last; i++)
		cr_assert(take(taker, made[i]) && !take(taker, made[i]), "%u", i);
	for (unsigned i = 0; i < count; i++)
		cr_assert_not(take(taker, made[i]), "%u", i);
	vouchers_free(maker);
	vouchers_free(taker);
	mem_free(made);
}
