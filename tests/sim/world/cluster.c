#include "tests/sim/world/cluster.h"

#include <stdio.h>

#include "common/base/mem.h"
#include "tests/sim/checks/check_committed.h"
#include "tests/sim/checks/check_projects.h"
#include "tests/sim/clients/client.h"
#include "tests/sim/world/simlink.h"
#include "tests/sim/clients/tenants.h"

server_id_t cluster_hint_id(unsigned site)
{
	return 100 * site + 1;
}

server_id_t cluster_spare_id(const struct cluster *c, unsigned i)
{
	return cluster_hint_id(1 + i % c->shape.sites) + 1 + i / c->shape.sites;
}

server_id_t cluster_core_id(unsigned site, unsigned i)
{
	return 100 * site + 11 + i;
}

server_id_t cluster_access_id(unsigned site)
{
	return 100 * site + 51;
}

static server_id_t member_id(const struct cluster *c, unsigned i)
{
	return cluster_access_id(1 + i % c->shape.sites) + 1 + i / c->shape.sites;
}

struct node *cluster_member(struct cluster *c, unsigned i)
{
	return cluster_find(c, member_id(c, i));
}

struct node *cluster_find(struct cluster *c, server_id_t id)
{
	for (unsigned i = 0; i < c->nodes; i++) {
		if (c->node[i].id == id)
			return &c->node[i];
	}
	return NULL;
}

static void init_sites(struct cluster *c)
{
	for (unsigned s = 1; s <= c->shape.sites; s++) {
		struct map_site *site = &c->site[s - 1];
		char prefix[32];
		int rc;

		site->id = (uint16_t)s;
		snprintf(site->name, sizeof(site->name), "site%u", s);
		snprintf(prefix, sizeof(prefix), "10.%u.0.0/16", s);
		site->prefixes = 1;
		rc = prefix_parse(prefix, &site->prefix[0]);
		CHECK(rc == 0);
	}
}

static void init_latency(struct cluster *c)
{
	nsec_t max = (nsec_t)c->shape.wan_ms_max * NSEC_MSEC;

	for (unsigned a = 1; a <= c->shape.sites; a++) {
		c->net.latency[a][a] = 100 * 1000;
		for (unsigned b = a + 1; b <= c->shape.sites; b++) {
			nsec_t t = world_between(&c->w, STREAM_SHAPE, NSEC_MSEC, max);

			c->net.latency[a][b] = c->net.latency[b][a] = t;
		}
	}
}

/* Sites of one region are 2 ms of round trip apart. One region has two sites at least, and there are two. */
static void init_regions(struct cluster *c)
{
	const nsec_t max = (nsec_t)c->shape.wan_ms_max * NSEC_MSEC;
	const unsigned sites = c->shape.sites;
	unsigned region[SITES_MAX + 1], regions, first;
	nsec_t far[SITES_MAX];
	struct random r;

	random_seed(&r, c->shape.seed ^ 0x4e610);
	regions = 2 + (unsigned)random_below(&r, MAX(sites, 3u) - 2);
	first = (unsigned)random_below(&r, sites);
	for (unsigned i = 0; i < sites; i++) {
		region[1 + (first + i) % sites] = i < regions ? i : (unsigned)random_below(&r, regions);
		far[i] = max - (nsec_t)random_below(&r, (uint64_t)max / 2);
	}
	for (unsigned a = 1; a <= sites; a++)
		for (unsigned b = 1; b <= sites; b++)
			if (a != b)
				c->net.latency[a][b] = region[a] == region[b]
				                               ? NSEC_MSEC
				                               : MAX(far[MAX(region[a], region[b])], NSEC_MSEC);
}

static void init_nodes(struct cluster *c)
{
	for (unsigned s = c->shape.sites + 1; s <= c->shape.hints; s++) /* more votes than sites */
		node_init(&c->node[c->nodes], c, cluster_hint_id(s), SERVER_HINT, 1);
	for (unsigned s = 1; s <= c->shape.sites; s++) {
		if (s <= c->shape.hints)
			node_init(&c->node[c->nodes], c, cluster_hint_id(s), SERVER_HINT, (uint16_t)s);
		for (unsigned i = 0; i < c->shape.cores_per_site; i++) {
			struct node *n = &c->node[c->nodes];

			node_init(n, c, cluster_core_id(s, i), SERVER_CORE, (uint16_t)s);
			n->later = c->shape.small ? i >= c->shape.cores[s - 1]
			                          : c->shape.added && i > 0 && i == c->shape.cores_per_site - 1;
		}
		node_init(&c->node[c->nodes], c, cluster_access_id(s), SERVER_ACCESS, (uint16_t)s);
	}
	for (unsigned i = 0; i < c->shape.spares; i++) {
		struct node *n = &c->node[c->nodes];

		node_init(n, c, cluster_spare_id(c, i), SERVER_HINT, (uint16_t)(1 + i % c->shape.sites));
		n->later = n->spare = true;
		n->installed = WIRE_LEVEL;
	}
	for (unsigned i = 0; i < c->shape.members * c->shape.sites; i++) {
		struct node *n = &c->node[c->nodes];

		node_init(n, c, member_id(c, i), SERVER_ACCESS, (uint16_t)(1 + i % c->shape.sites));
		n->later = n->tenant = true;
	}
	for (unsigned i = 0; i < c->nodes && c->shape.drift_ppm; i++)
		node_set_clock_rate(&c->node[i], (int)random_below(&c->w.stream[STREAM_SHAPE],
		                    2 * c->shape.drift_ppm) - (int)c->shape.drift_ppm);
}

static void observe(struct cluster *c, const struct node *from, const struct msg *m)
{
	check_fence_sent(c, from, m);
	check_level_sent(c, from, m);
	check_order_sent(c, from, m);
	check_wire_sent(c, from, m);
	check_committed_sent(c, from, m);
	if (c->tenants) {
		tenants_sent(c, m);
		check_projects_sent(c, from, m);
	}
}

static void on_arrived(struct cluster *c, const struct node *at, const struct msg *m)
{
	check_fence_arrived(c, at, m);
	check_order_arrived(c, at, m);
	check_returns_arrived(c, at, m);
}

void cluster_init(struct cluster *c, const struct shape *shape, enum world_tracing tracing)
{
	memset(c, 0, sizeof(*c));
	c->shape = *shape;
	c->root = FILE_ROOT;
	c->root_path = "";
	CHECK(shape->sites * (shape->cores_per_site + shape->members + 2) + shape->spares <= NODES_MAX);
	world_init(&c->w, shape->seed, tracing);
	simnet_init(&c->net, c);
	c->net.observe = observe;
	c->net.arrived = on_arrived;
	c->net.faults.jitter_percent = 10;
	init_sites(c);
	init_latency(c);
	if (shape->regions)
		init_regions(c);
	init_nodes(c);
}

void cluster_fini(struct cluster *c)
{
	for (unsigned i = 0; i < c->nodes; i++)
		node_fini(&c->node[i]);
	world_fini(&c->w);
	simlink_free(c->net.links);
	clients_free(c);
	tenants_free(c->tenants);
	history_fini(&c->hist);
	check_wire_fini(&c->wire);
	check_returns_fini(&c->returns);
	check_fence_fini(&c->fence);
	check_order_fini(&c->order);
	check_committed_free(c);
}

void cluster_start(struct cluster *c)
{
	for (unsigned i = 0; i < c->nodes; i++)
		node_start(&c->node[i]);
}

bool cluster_wait(struct cluster *c, nsec_t limit, bool (*cond)(struct cluster *c))
{
	const nsec_t began = c->w.now, until = began + limit;

	while (!c->w.failed && c->w.now < until) {
		const nsec_t pause = MAX(c->shape.mixed * (c->w.now - began) / 16, 10 * NSEC_MSEC);

		if (cond(c))
			return true;
		world_run(&c->w, MIN(c->w.now + pause, until));
	}
	return !c->w.failed && cond(c);
}
