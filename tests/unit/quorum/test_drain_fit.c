/* A drain that cannot fit is refused with the figures, and no other one is. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <sys/stat.h>

#include "common/topology/capacity.h"
#include "tests/unit/quorum/rig.h"

#define CORES 5
#define OPERATOR CORES
#define MIB ((uint64_t)1 << 20)
#define GIB ((uint64_t)1 << 30)

static struct rig g;
static char answer[1000];

static uint16_t order(const char *verb, const char *json)
{
	struct msg m = {.type = MSG_TYPE_admin};
	const struct msg_admin_reply *r = &g.client[OPERATOR].reply.admin_reply;

	rig_run(&g, NSEC_SEC); /* for the heartbeats */
	m.admin.verb = span_of(verb);
	m.admin.json = span_of(json);
	rig_send(&g, OPERATOR, &m);
	rig_run(&g, NSEC_SEC);
	cr_assert(rig_replied(&g, OPERATOR));
	snprintf(answer, sizeof(answer), "%.*s", (int)r->json.len, (const char *)r->json.p);
	return r->status;
}

static uint16_t drain(unsigned core)
{
	char json[64];

	snprintf(json, sizeof(json), "{\"server\": %u, \"drain\": true}", RIG_CLIENT_ID + core);
	return order("drain", json);
}

static uint16_t remove_d(void)
{
	return order("drain", "{\"site\": \"d\", \"drain\": true}");
}

/* The core server has so many bytes of replicas, and has promised space to the one access server. */
static void holds(unsigned core, uint64_t bytes)
{
	struct rig_client *c = &g.client[core];

	c->free = c->total - capacity_reserve(c->total) - capacity_promised(c->total) - bytes;
}

static void add_site(unsigned id, const char *name)
{
	char json[100];

	snprintf(json, sizeof(json), "{\"id\": %u, \"name\": \"%s\", \"prefixes\": [\"10.%u.0.0/16\"]}", id,
	         name, id);
	cr_assert_eq(order("site-add", json), STATUS_OK);
}

static void start(const char *const site[CORES], const uint64_t total[CORES])
{
	rig_init(&g, 3, CORES + 1, 5);
	for (unsigned i = 0; i < 3; i++)
		rig_start(&g, i);
	cr_assert(rig_until(&g, 10 * NSEC_SEC, rig_has_leader), "no leader");
	g.client[OPERATOR].at = (unsigned)rig_leader(&g);
	rig_open(&g, OPERATOR);
	add_site(2, "b");
	add_site(3, "c");
	add_site(4, "d");
	for (unsigned i = 0; i < CORES; i++) {
		g.client[i].kind = SERVER_CORE;
		g.client[i].site = site[i];
		g.client[i].total = total[i];
		holds(i, 0);
		rig_open(&g, i);
	}
}

static const char *const three_in_one[CORES] = {"nara", "nara", "nara", "b", "c"};
static const char *const four_sites[CORES] = {"d", "d", "nara", "b", "c"};
static const uint64_t alike[CORES] = {1000 * GIB, 1000 * GIB, 1000 * GIB, 1000 * GIB, 1000 * GIB};

static void stop(void)
{
	rig_fini(&g);
}

TestSuite(drain_fit, .fini = stop);

Test(drain_fit, is_refused_with_the_figures_until_it_fits)
{
	start(three_in_one, alike);
	for (unsigned i = 0; i < 3; i++)
		holds(i, 630 * GIB);
	cr_assert_eq(drain(0), STATUS_NO_SPACE);
	cr_assert(strstr(answer, "at least 630.0 GiB") && strstr(answer, "can take 599.9 GiB"), "%s", answer);
	for (unsigned i = 0; i < 3; i++)
		holds(i, 610 * GIB);
	cr_assert_eq(drain(0), STATUS_OK, "%s", answer);
}

/* Each of the two gets half, though one of them has space for all. */
Test(drain_fit, the_fullest_server_limits_its_site)
{
	start(three_in_one, alike);
	holds(0, 300 * GIB);
	holds(2, 800 * GIB);
	cr_assert_eq(drain(0), STATUS_NO_SPACE);
	cr_assert(strstr(answer, "core server 102 has space for only 129.9 GiB"), "%s", answer);
}

Test(drain_fit, a_dead_server_is_drained_whatever_it_holds)
{
	start(three_in_one, alike);
	for (unsigned i = 0; i < 3; i++)
		holds(i, 900 * GIB);
	cr_assert_eq(drain(0), STATUS_NO_SPACE);
	g.client[0].beating = false;
	rig_run(&g, 6 * NSEC_SEC);
	cr_assert_eq(drain(0), STATUS_OK, "%s", answer);
}

/* Reserve and promises take more than half of these disks. */
Test(drain_fit, promised_space_is_no_data)
{
	const uint64_t small[CORES] = {96 * MIB, 96 * MIB, 96 * MIB, 96 * MIB, 96 * MIB};

	start(three_in_one, small);
	cr_assert_eq(drain(0), STATUS_OK, "%s", answer);
}

/* 600 GiB of files, of which each site has three quarters. Without site d every other site needs all. */
Test(drain_fit, a_site_is_removed_only_if_each_other_one_can_take_what_it_lacks)
{
	start(four_sites, alike);
	for (unsigned i = 0; i < CORES; i++)
		holds(i, (i < 2 ? 225 : 450) * GIB);
	g.client[3].total = 600 * GIB;
	holds(3, 450 * GIB);
	cr_assert_eq(remove_d(), STATUS_NO_SPACE);
	cr_assert(strstr(answer, "at least 450.0 GiB") && strstr(answer, "core server 103"), "%s", answer);
	g.client[3].total = 700 * GIB;
	holds(3, 450 * GIB);
	cr_assert_eq(remove_d(), STATUS_OK, "%s", answer);
}

/* A file that does not move keeps the first drain from ending. */
Test(drain_fit, an_earlier_drain_counts_until_it_has_ended)
{
	struct msg create = {.type = MSG_TYPE_op_create};

	start(three_in_one, alike);
	create.op_create.dir = FILE_ROOT;
	create.op_create.name = span_of("file");
	create.op_create.mode = S_IFREG | 0644;
	create.op_create.block_shift = 22;
	cr_assert_eq(rig_call(&g, OPERATOR, &create, NSEC_SEC)->r_inode.status, STATUS_OK);
	for (unsigned i = 0; i < 3; i++)
		holds(i, 400 * GIB);
	cr_assert_eq(drain(0), STATUS_OK, "%s", answer);
	cr_assert_eq(drain(1), STATUS_NO_SPACE);
	cr_assert(strstr(answer, "at least 800.0 GiB"), "%s", answer);
}
