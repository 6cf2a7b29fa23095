/* A drain that cannot fit is refused with the figures, and no other one is. The same goes for the ways to
 * and from four copies, whose status is tested here too. */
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
static char answer[1 << 16];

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

/* --- four copies --- */

#define THIRD 4 /* the core server in site d */
#define EXPECT_ORDER(verb, json, status, words) \
	cr_assert(order(verb, json) == (status) && strstr(answer, words), "%s", answer)

static const char *const rooms_and_d[CORES] = {"nara", "nara", "b", "b", "d"};
static const char set_four[] = "{\"copies\": 4}";
static const char give_up_d[] = "{\"site\": \"d\", \"drain\": true, \"confirm\": true}";

static struct catalog *leaders_catalog(void)
{
	return hint_catalog(g.node[rig_leader(&g)].hint);
}

static void rooms_hold(uint64_t each_in_nara, uint64_t each_in_b)
{
	for (unsigned i = 0; i < THIRD; i++)
		holds(i, i < 2 ? each_in_nara : each_in_b);
}

static void start_rooms(void)
{
	start(rooms_and_d, alike);
	cr_assert_eq(order("drain", give_up_d), STATUS_OK, "%s", answer);
}

static void silence(unsigned core)
{
	g.client[core].beating = false;
	rig_run(&g, 6 * NSEC_SEC);
}

Test(drain_fit, a_refused_number_of_copies_changes_nothing)
{
	start_rooms();
	g.client[3].total = 500 * GIB;
	rooms_hold(600 * GIB, 300 * GIB);
	EXPECT_ORDER("policy-copies", "{\"copies\": 260, \"trash_s\": 9}", STATUS_INVALID, "3 or 4");
	EXPECT_ORDER("policy-copies", "{\"copies\": 4, \"trash_s\": 9}", STATUS_NO_SPACE,
	             "about 600.0 GiB, and b can hold two copies of only 464.9 GiB");
	rooms_hold(460 * GIB, 230 * GIB);
	EXPECT_ORDER("policy-copies", "{\"copies\": 4, \"alone\": \"x\"}", STATUS_INVALID, "--alone");
	cr_assert_eq(catalog_copies(leaders_catalog()), 3);
	cr_assert_eq(order("policy-copies", set_four), STATUS_OK, "%s", answer);
	EXPECT_ORDER("policy-copies", "{\"copies\": 3, \"trash_s\": 9}", STATUS_NOT_PERMITTED, "less-safety");
	cr_assert_eq(catalog_copies(leaders_catalog()), 4);
	cr_assert_not(catalog_policy(leaders_catalog()).time[POLICY_TRASH].set);
	cr_assert_eq(order("policy-copies", "{\"copies\": 3, \"confirm\": true}"), STATUS_OK);
	silence(1);
	EXPECT_ORDER("policy-copies", set_four, STATUS_NO_SPACE, "core server 101 is not heard");
}

Test(drain_fit, a_third_site_needs_space_and_a_confirmation)
{
	start_rooms();
	cr_assert_eq(order("policy-copies", set_four), STATUS_OK);
	EXPECT_ORDER("status", "{}", STATUS_OK, "distcloud site restore d");
	g.client[THIRD].total = 500 * GIB;
	holds(THIRD, 0);
	rooms_hold(470 * GIB, 470 * GIB);
	EXPECT_ORDER("drain", "{\"site\": \"d\", \"confirm\": true}", STATUS_NO_SPACE,
	             "about 470.0 GiB, and d can hold a copy of only 464.9 GiB");
	rooms_hold(460 * GIB, 460 * GIB);
	EXPECT_ORDER("drain", "{\"site\": \"d\"}", STATUS_NOT_PERMITTED, "unconfirmed");
	EXPECT_ORDER("drain", "{\"server\": 104}", STATUS_NOT_PERMITTED, "unconfirmed");
	cr_assert_eq(order("drain", "{\"server\": 104, \"confirm\": true}"), STATUS_OK, "%s", answer);
	EXPECT_ORDER("policy", "{}", STATUS_OK, "exactly two data sites, and the cluster has 3");
}

Test(drain_fit, the_way_back_to_four_copies_is_estimated_also_if_the_third_site_is_dead)
{
	start(rooms_and_d, alike);
	cr_assert_eq(order("policy-copies", set_four), STATUS_OK);
	rooms_hold(470 * GIB, 470 * GIB);
	holds(THIRD, 940 * GIB);
	EXPECT_ORDER("drain", give_up_d, STATUS_NO_SPACE, "about 940.0 GiB, and nara can hold two copies");
	silence(THIRD);
	EXPECT_ORDER("drain", give_up_d, STATUS_NO_SPACE, "about 940.0 GiB, and nara can hold two copies");
	rooms_hold(460 * GIB, 460 * GIB);
	EXPECT_ORDER("drain", give_up_d, STATUS_OK, "files would have four copies");
}

Test(drain_fit, a_dead_disk_of_four_copies_costs_nothing_while_its_site_has_two_others)
{
	start((const char *const[CORES]){"nara", "nara", "b", "b", "b"}, alike);
	cr_assert_eq(order("policy-copies", "{\"copies\": 4, \"alone\": \"wait\"}"), STATUS_OK);
	silence(4);
	cr_assert_eq(drain(4), STATUS_OK, "%s", answer);
	EXPECT_ORDER("drain", "{\"server\": 103, \"drain\": true, \"confirm\": true}", STATUS_OK,
	             "three copies instead of four, and only one in b");
	EXPECT_ORDER("policy", "{}", STATUS_OK, "b has only one core server");
}

static uint64_t create_file(const char *name)
{
	struct msg m = {.type = MSG_TYPE_op_create};

	m.op_create.dir = FILE_ROOT;
	m.op_create.name = span_of(name);
	m.op_create.mode = S_IFREG | 0644;
	m.op_create.block_shift = 22;
	cr_assert_eq(rig_call(&g, OPERATOR, &m, 30 * NSEC_SEC)->r_inode.status, STATUS_OK);
	return g.client[OPERATOR].reply.r_inode.ino;
}

/* Takes the lease, and gives it back with the last replica in that site stale. */
static void write_without(uint64_t ino, uint16_t site, bool clean)
{
	struct msg m = {.type = MSG_TYPE_op_lease, .op_lease = {.ino = ino, .mode = LEASE_EXCLUSIVE}};
	uint8_t bytes[STALE_RUN_BYTES];
	struct catalog_layout file;
	struct catalog_inode i;
	struct stale_map stale;
	unsigned slot = SLOTS - 1;

	cr_assert_eq(rig_call(&g, OPERATOR, &m, NSEC_SEC)->r_lease.status, STATUS_OK);
	cr_assert(catalog_inode(leaders_catalog(), ino, &i) && catalog_layout(leaders_catalog(), &i, &file));
	while (slot > 0 && file.site[slot] != site)
		slot--;
	stale_init(&stale);
	cr_assert_eq(stale_add(&stale, 0, 0, slot, slot_subsets(SLOTS_ALL)), 0);
	stale_encode(&stale, bytes);
	stale_fini(&stale);
	m = (struct msg){.type = MSG_TYPE_op_release,
	                 .op_release = {.ino = ino, .epoch = i.fields.epoch, .clean = clean}};
	m.op_release.stale = (struct span){bytes, sizeof(bytes)};
	cr_assert_not_null(rig_call(&g, OPERATOR, &m, NSEC_SEC));
}

Test(drain_fit, a_site_that_is_alone_tells_whether_it_survives_the_loss_of_a_disk)
{
	uint64_t ino;

	start_rooms();
	cr_assert_eq(order("policy-copies", set_four), STATUS_OK);
	ino = create_file("file");
	create_file("clean");
	write_without(ino, 1, true);
	silence(0);
	silence(1);
	EXPECT_ORDER("status", "{}", STATUS_OK, "Every file would survive the loss of a disk in b");
	write_without(ino, 2, true);
	EXPECT_ORDER("status", "{}", STATUS_OK, "1 file may not yet survive the loss of a disk in b");
	write_without(create_file("unclean"), 1, false);
	EXPECT_ORDER("status", "{}", STATUS_OK, "2 files may not yet survive");
	silence(2);
	EXPECT_ORDER("status", "{}", STATUS_OK, "No further disk may fail in b");
	EXPECT_ORDER("recover", "{\"path\": \"/clean\", \"accept_loss\": false}", STATUS_OK, "nothing of it");
	cr_assert(order("recover", "{\"path\": \"/file\", \"accept_loss\": false}") == STATUS_OK &&
	          !strstr(answer, "nothing of it"));
}

/* The server that is away has the first replica of some blocks, and their second one may be stale. */
Test(drain_fit, recover_names_the_server_that_a_large_room_lacks_and_the_blocks_that_may_need_it)
{
	start((const char *const[CORES]){"nara", "nara", "b", "b", "b"}, alike);
	cr_assert_eq(order("policy-copies", set_four), STATUS_OK);
	write_without(create_file("file"), 2, true);
	for (unsigned core = 0; core < 3; core++)
		silence(core);
	EXPECT_ORDER("recover", "{\"path\": \"/file\", \"accept_loss\": false}", STATUS_OK,
	             "\"state\":\"whole\",\"servers\":[103,104]");
	cr_assert(strstr(answer, "\"state\":\"out of reach\",\"servers\":[102]"), "%s", answer);
	cr_assert(strstr(answer, "\"older\":[{\"first\":0,\"last\":0}]"), "%s", answer);
}

Test(drain_fit, a_file_that_still_has_three_copies_may_not_survive_that)
{
	start_rooms();
	create_file("file");
	cr_assert_eq(order("policy-copies", set_four), STATUS_OK);
	EXPECT_ORDER("status", "{}", STATUS_OK, "At present it is less: 1 file is not yet as safe");
	silence(0);
	silence(1);
	EXPECT_ORDER("status", "{}", STATUS_OK, "1 file may not yet survive");
}

/* --- disks that are added, and disks that are away --- */

/* Core server 2 is not in use while a file is made. */
static void start_without_third_disk(void)
{
	start(three_in_one, alike);
	cr_assert_eq(drain(2), STATUS_OK, "%s", answer);
	create_file("file");
}

static void add_third_disk(void)
{
	cr_assert_eq(order("drain", "{\"server\": 102}"), STATUS_OK, "%s", answer);
}

Test(drain_fit, a_full_disk_that_sheds_blocks_to_a_new_one_does_not_limit_its_site)
{
	start_without_third_disk();
	add_third_disk();
	holds(0, 950 * GIB);
	holds(1, 950 * GIB);
	cr_assert_eq(drain(0), STATUS_NO_SPACE, "%s", answer);
	holds(0, 900 * GIB);
	holds(1, 900 * GIB);
	cr_assert_eq(drain(0), STATUS_OK, "%s", answer);
}

/* By its weight it would get a tenth of what leaves. But the room's last two disks each need a whole copy. */
Test(drain_fit, a_small_disk_beside_one_large_one_needs_a_whole_copy)
{
	start((const char *const[CORES]){"nara", "nara", "b", "b", "b"},
	      (const uint64_t[CORES]){1000 * GIB, 1000 * GIB, 1000 * GIB, 1000 * GIB, 100 * GIB});
	cr_assert_eq(order("policy-copies", set_four), STATUS_OK);
	rooms_hold(100 * GIB, 90 * GIB);
	holds(4, 20 * GIB);
	cr_assert_eq(drain(2), STATUS_NO_SPACE, "%s", answer);
	rooms_hold(80 * GIB, 70 * GIB);
	cr_assert_eq(drain(2), STATUS_OK, "%s", answer);
}

static void lose_disk_beside(uint64_t each)
{
	start_without_third_disk();
	cr_assert_eq(order("policy-times", "{\"rebuild_after_s\": 4}"), STATUS_OK, "%s", answer);
	holds(0, each);
	holds(1, each);
	rig_run(&g, 3 * NSEC_SEC);
	silence(0);
	EXPECT_ORDER("status", "{}", STATUS_OK, "would be left with too little space");
	add_third_disk();
	rig_run(&g, 3 * NSEC_SEC);
}

Test(drain_fit, a_rebuild_that_lacked_space_begins_when_a_disk_is_added)
{
	lose_disk_beside(700 * GIB);
	EXPECT_ORDER("status", "{}", STATUS_OK, "rebuild-running");
}

Test(drain_fit, a_rebuild_keeps_its_reserve_also_with_a_new_disk)
{
	lose_disk_beside(850 * GIB);
	EXPECT_ORDER("status", "{}", STATUS_OK, "would be left with too little space");
}

static uint64_t free_gib(void)
{
	struct msg m = {.type = MSG_TYPE_q_statfs};

	rig_run(&g, NSEC_SEC);
	return (rig_call(&g, OPERATOR, &m, NSEC_SEC)->r_statfs.free + GIB / 2) / GIB;
}

Test(drain_fit, a_room_that_is_away_counts_with_what_it_will_have_to_take)
{
	start(rooms_and_d, (const uint64_t[CORES]){1000 * GIB, 1000 * GIB, 200 * GIB, 200 * GIB, 1000 * GIB});
	cr_assert_eq(order("drain", give_up_d), STATUS_OK, "%s", answer);
	cr_assert_eq(order("policy-copies", set_four), STATUS_OK);
	rooms_hold(50 * GIB, 50 * GIB);
	cr_assert_eq(free_gib(), 146);
	silence(2);
	silence(3);
	cr_assert_eq(free_gib(), 146);
	cr_assert(order("status", "{}") == STATUS_OK && !strstr(answer, "core-space-low"));
	holds(0, 190 * GIB);
	holds(1, 190 * GIB);
	cr_assert_eq(free_gib(), 6);
	EXPECT_ORDER("status", "{}", STATUS_OK, "has 2 % of its space left, counting what it has to catch up");
}

Test(drain_fit, a_disk_that_is_away_fills_like_the_others_of_its_site)
{
	start(three_in_one, (const uint64_t[CORES]){100 * GIB, 100 * GIB, 100 * GIB, 9000 * GIB, 9000 * GIB});
	silence(0);
	holds(1, 90 * GIB);
	holds(2, 90 * GIB);
	cr_assert_eq(free_gib(), 24);
	EXPECT_ORDER("status", "{}", STATUS_OK, "has 7 % of its space left, counting");
}
