/* A project's limits, and its share of a link or disk. */
#include "tests/sim/scenarios/scenarios.h"

#include "tests/sim/clients/load.h"
#include "tests/sim/scenarios/scenarios.h"
#include "tests/sim/world/sim_disk.h"
#include "tests/sim/world/simlink.h"
#include "tests/sim/clients/tenants.h"

#define MIB (1u << 20)
#define LINK (100000000u / 8)
#define HOSTS 3
#define MANY 8
#define DISK (20 * MIB) /* bytes a second */
#define MANY_ON_DISK 16

void shape_limits(struct shape *s)
{
	shape_projects(s);
	s->members = 2;
	s->full_size = true;
	s->follow = 0;
	s->session_timeout = 5 * NSEC_SEC;
}

static void expect_near(struct cluster *c, uint64_t got, uint64_t want, const char *what)
{
	world_trace(&c->w, "limits: %s: %" PRIu64 ", and %" PRIu64 " are due", what, got, want);
	if (got < want * 9 / 10 || got > want * 11 / 10)
		world_fail(&c->w, "P11: %s: %" PRIu64 ", and %" PRIu64 " are due", what, got, want);
}

static uint64_t rate_of(struct load **load, unsigned n)
{
	uint64_t sum = 0;

	while (n-- > 0)
		sum += load_lap(load[n]).rate;
	return sum;
}

static void expect_limit(struct cluster *c, struct load **load, nsec_t after, uint64_t rate, const char *when)
{
	stage_wait(c, after);
	rate_of(load, HOSTS);
	stage_wait(c, 2 * NSEC_SEC);
	expect_near(c, rate_of(load, HOSTS), rate, when);
}

/* Writers in three sites want more than the limit, which is `rate` in their bytes a second. */
static void limited(struct cluster *c, const char *setting, const struct load_kind *kind, uint64_t rate)
{
	struct load *load[HOSTS];
	struct node *leader;
	project_t p;

	tenants_begin(c, 20);
	stage_distances(c, 15 * NSEC_MSEC);
	p = tenants_create(c, "geo", setting);
	for (unsigned i = 0; i < HOSTS; i++)
		load[i] = load_start_in(tenants_join(c, i, p, "geo"), project_root(p), kind);
	expect_limit(c, load, NSEC_SEC, rate, "three writers");
	if ((leader = stage_leader(c)))
		node_crash(leader, true);
	expect_limit(c, load, 0, rate, "while the leader changes");
	load_stop(load[0]);
	load_stop(load[1]);
	expect_limit(c, load, 2 * NSEC_SEC, rate, "the last writer");
	for (unsigned i = 0; i < HOSTS; i++)
		load_end(load[i], stage_access(c, 1));
	stage_end(c);
}

void scenario_limit_ops(struct cluster *c)
{
	limited(c, "'iops': 300", &(struct load_kind){PAGE_BYTES, 8, true, 0, MIB / 4}, 300 * PAGE_BYTES);
}

void scenario_limit_bytes(struct cluster *c)
{
	limited(c, "'rate': 2097152", &(struct load_kind){MIB / 16, 1, false, 0, MIB / 2}, 2 * MIB);
}

/* A guest commits. Another project, on a host beside it, would fill the link, and may use half of it. That
 * host has just started, so its windows are still too small, and it meets its first drain. Some hundred
 * commits are needed to tell the 99th percentile from the longest. */
void scenario_limit_beside(struct cluster *c)
{
	struct load *guest, *copy;
	struct load_lap beside;
	nsec_t alone;
	project_t geo, bio;

	tenants_begin(c, BLOCK_SHIFT_DEFAULT);
	stage_distances(c, 15 * NSEC_MSEC);
	simlink_start(c, LINK);
	geo = tenants_create(c, "geo", "");
	bio = tenants_create(c, "bio", "'rate': 6291456");
	guest = load_start_in(tenants_join(c, 0, geo, "geo"), project_root(geo),
	                      &(struct load_kind){PAGE_BYTES, 1, true, 1, MIB});
	stage_wait(c, NSEC_SEC / 2);
	load_lap(guest);
	stage_wait(c, 2 * NSEC_SEC);
	alone = load_lap(guest).p99;
	copy = load_start_in(tenants_join(c, HOSTS, bio, "bio"), project_root(bio),
	                     &(struct load_kind){MIB, 1, false, 0, 4 * MIB});
	load_lap(guest);
	stage_wait(c, 7 * NSEC_SEC);
	beside = load_lap(guest);
	expect_near(c, load_lap(copy).rate, 6 * MIB, "the neighbour");
	world_trace(&c->w, "limits: p99 of %" PRId64 " ns, alone %" PRId64 ", longest %" PRId64, beside.p99,
	            alone, beside.longest);
	if (beside.p99 > alone * 10 / 7)
		world_fail(&c->w, "P11: p99 of %" PRId64 " ns beside a project at its limit, alone %" PRId64,
		           beside.p99, alone);
	stage_expect(c, beside.longest < 2 * alone, "P11: no commit takes twice as long");
	load_end(copy, stage_access(c, 2));
	load_end(guest, stage_access(c, 2));
	stage_end(c);
}

/* One project copies one file and the other many, on one host or on two. */
static void shared(struct cluster *c, bool one_host, unsigned sync_every)
{
	const struct load_kind kind = {MIB / 16, 1, false, sync_every, MIB};
	struct load *one, *many[MANY];
	struct node *a = stage_access(c, 1), *b = a;
	project_t geo, bio;

	c->shape.backlog_bytes = MIB / 2;
	tenants_begin(c, BLOCK_SHIFT_DEFAULT);
	stage_distances(c, 5 * NSEC_MSEC);
	stage_reboot(c, a->id, false);
	simlink_start(c, LINK);
	geo = tenants_create(c, "geo", "");
	bio = tenants_create(c, "bio", "");
	if (!one_host) {
		a = tenants_join(c, 0, geo, "geo");
		b = tenants_join(c, HOSTS, bio, "bio");
	}
	stage_wait(c, NSEC_SEC); /* connections measure the empty link, as they do long before any load */
	one = load_start_in(a, project_root(geo), &kind);
	for (unsigned i = 0; i < MANY; i++)
		many[i] = load_start_in(b, project_root(bio), &kind);
	stage_wait(c, NSEC_SEC);
	rate_of(many, MANY);
	load_lap(one);
	stage_wait(c, (sync_every ? 8 : 2) * NSEC_SEC); /* many files that sync advance in steps of a second */
	const uint64_t of_one = load_lap(one).rate, all = of_one + rate_of(many, MANY);

	if (!sync_every) {
		expect_near(c, all, LINK, "both projects");
		expect_near(c, of_one, all / 2, "the project with one file");
	} else if (of_one < LINK / 2 * 9 / 10 || all - of_one < LINK / 3) { /* they leave it idle at times */
		world_fail(&c->w, "P11: one file that syncs gets %" PRIu64 " of %" PRIu64, of_one, all);
	}
	for (unsigned i = 0; i < MANY; i++)
		load_stop(many[i]);
	load_end(one, stage_access(c, 2));
	for (unsigned i = 0; i < MANY; i++)
		load_end(many[i], stage_access(c, 2));
	stage_end(c);
}

void scenario_shares(struct cluster *c)
{
	shared(c, true, 0);
}

void scenario_shares_hosts(struct cluster *c)
{
	shared(c, false, 0);
}

void scenario_shares_syncs(struct cluster *c)
{
	shared(c, false, 16);
}

/* The links are fast and the core servers' disks slow. Each project copies files on a host of its own. */
void scenario_shares_disk(struct cluster *c)
{
	const struct load_kind kind = {MIB / 4, 1, false, 0, 4 * MIB};
	const struct sim_disk_faults slow = {.byte_ps = 1000 * NSEC_SEC / DISK, .serial = true};
	struct load *one, *many[MANY_ON_DISK];
	struct node *a, *b;
	project_t geo, bio;

	c->shape.backlog_bytes = 2 * MIB; /* less would not keep a request in the disk's queue at all times */
	tenants_begin(c, BLOCK_SHIFT_DEFAULT);
	stage_distances(c, NSEC_MSEC); /* no write overtakes another, as over TCP */
	geo = tenants_create(c, "geo", "");
	bio = tenants_create(c, "bio", "");
	a = tenants_join(c, 0, geo, "geo");
	b = tenants_join(c, HOSTS, bio, "bio");
	for (unsigned i = 0; i < c->nodes; i++)
		if (c->node[i].kind == SERVER_CORE)
			sim_disk_set_faults(c->node[i].disk, &slow);
	one = load_start_in(a, project_root(geo), &kind);
	for (unsigned i = 0; i < MANY_ON_DISK; i++)
		many[i] = load_start_in(b, project_root(bio), &kind);
	stage_wait(c, 4 * NSEC_SEC); /* until buffers are full, and the disks' windows fit their speed */
	rate_of(many, MANY_ON_DISK);
	load_lap(one);
	stage_wait(c, 3 * NSEC_SEC); /* a second later the disks are full */
	expect_near(c, load_lap(one).rate, DISK / 2, "the project with one file");
	expect_near(c, rate_of(many, MANY_ON_DISK), DISK / 2, "the project with many files");
	for (unsigned i = 0; i < MANY_ON_DISK; i++)
		load_stop(many[i]);
	load_end(one, stage_access(c, 2));
	for (unsigned i = 0; i < MANY_ON_DISK; i++)
		load_end(many[i], stage_access(c, 2));
	stage_end(c);
}
