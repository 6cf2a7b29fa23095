/* The leader's lines in the audit log. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/unit/quorum/rig.h"

#define CORES 4
#define OPERATOR CORES
#define DRAIN "{\"server\":100,\"drain\":true}"

static struct rig g;
static char logged[1 << 16]; /* without the orders' numbers */

static void keep_line(struct env *env UNUSED, const char *line)
{
	const size_t len = strlen(logged);

	snprintf(logged + len, sizeof(logged) - len, "%s\n", strchr(line + strlen("order "), ' ') + 1);
}

static void start(void)
{
	rig_init(&g, 3, CORES + 2, 5);
	g.config.audit = keep_line;
	for (unsigned i = 0; i < 3; i++)
		rig_start(&g, i);
	cr_assert(rig_until(&g, 10 * NSEC_SEC, rig_has_leader), "no leader");
	for (unsigned i = 0; i < CORES; i++) {
		g.client[i].kind = SERVER_CORE;
		rig_open(&g, i);
	}
	g.client[OPERATOR].at = g.client[OPERATOR + 1].at = (unsigned)rig_leader(&g);
	g.jitter = 0;
}

static void stop(void)
{
	rig_fini(&g);
}

TestSuite(audit, .init = start, .fini = stop);

static void send_order(unsigned client, const char *machine, const char *verb, const char *json)
{
	struct msg m = {.type = MSG_TYPE_admin};

	m.admin = (struct msg_admin){
		.verb = span_of(verb), .json = span_of(json), .cert = 7, .sender = span_of(machine)};
	rig_send(&g, client, &m);
}

static uint16_t order(const char *machine, const char *verb, const char *json)
{
	send_order(OPERATOR, machine, verb, json);
	rig_run(&g, 5 * NSEC_SEC);
	cr_assert(rig_replied(&g, OPERATOR));
	return g.client[OPERATOR].reply.admin_reply.status;
}

Test(audit, a_name_can_end_neither_its_field_nor_the_line)
{
	cr_assert_eq(order("a\": x\nb", "drain", DRAIN), STATUS_OK);
	cr_assert_str_eq(logged, "from certificate 7 of machine \"a\\\": x\\nb\": drain " DRAIN "\napplied\n");
}

Test(audit, a_leader_that_is_cut_off_does_not_know_the_outcome)
{
	const unsigned leader = (unsigned)rig_leader(&g);

	for (unsigned i = 0; i < 3; i++)
		g.cut[leader][i] = g.cut[i][leader] = i != leader;
	cr_assert_eq(order("a", "drain", DRAIN), STATUS_NOT_LEADER);
	cr_assert(strstr(logged, DRAIN "\nhas an unknown outcome"), "%s", logged);
	cr_assert_null(strstr(logged, "applied"));
}

Test(audit, an_order_that_loses_a_race_is_logged_as_refused)
{
	send_order(OPERATOR + 1, "a", "notify", "{\"step\":\"set\",\"mail\":[\"a@example.org\"]}");
	cr_assert_neq(order("b", "notify", "{\"step\":\"set\",\"mail\":[\"b@example.org\"]}"), STATUS_OK);
	cr_assert(strstr(logged, "\napplied\nrefused: "), "%s", logged);
}

Test(audit, questions_and_reports_of_timers_leave_no_line)
{
	struct catalog *catalog = hint_catalog(g.node[rig_leader(&g)].hint);
	uint64_t before;

	cr_assert_eq(order("a", "notify", "{\"step\":\"set\",\"mail\":[\"a@example.org\"]}"), STATUS_OK);
	logged[0] = '\0';
	before = catalog_applied(catalog);
	cr_assert_eq(order("a", "status", "{}"), STATUS_OK);
	cr_assert_eq(order("a", "notify", "{\"step\":\"report\",\"id\":1,\"failure\":\"x\"}"), STATUS_OK);
	cr_assert_gt(catalog_applied(catalog), before);
	cr_assert_str_empty(logged);
}

Test(audit, a_change_of_votes_is_logged_once_however_often_it_is_asked_for)
{
	const char *line;
	char json[80];

	snprintf(json, sizeof(json), "{\"servers\":[{\"id\":%u,\"goal\":\"gone\"}]}",
	         g.node[(rig_leader(&g) + 1) % 3].id);
	for (unsigned i = 0; i < 3; i++)
		cr_assert_eq(order("a", "vote", json), STATUS_OK);
	line = strstr(logged, json);
	cr_assert(line, "%s", logged);
	cr_assert_str_eq(line + strlen(json), "\naccepted\n");
}

Test(audit, a_long_order_goes_on_in_further_lines)
{
	char json[1200];

	snprintf(json, sizeof(json), "{\"later\":\"%01000d\",\"server\":100,\"drain\":true}", 0);
	cr_assert_eq(order("a", "drain", json), STATUS_OK);
	cr_assert(strstr(logged, "\ncontinued 000") && strstr(logged, "\"drain\":true}\napplied\n"), "%s",
	          logged);
}

Test(audit, a_sender_that_a_relay_has_not_named_is_unknown)
{
	cr_assert_eq(order("", "drain", DRAIN), STATUS_OK);
	cr_assert(strstr(logged, "from an unknown sender through hint server "), "%s", logged);
}
