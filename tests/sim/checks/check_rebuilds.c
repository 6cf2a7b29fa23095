#include "tests/sim/checks/check_rebuilds.h"

#include "common/topology/capacity.h"
#include "core-server/store/store.h"
#include "hint-server/catalog/classes.h"
#include "hint-server/catalog/rebuild.h"
#include "tests/sim/scenarios/stage.h"

#define STAYS (2500 * NSEC_MSEC)
#define SLACK NSEC_SEC /* a server that has started needs a moment until it is heard */

unsigned rebuilds_flags(struct cluster *c, server_id_t core)
{
	struct catalog_server s;

	return stage_catalog(c) && catalog_server(stage_catalog(c), core, &s) ? s.flags : 0;
}

static bool same_machine(const struct node *a, const struct node *b)
{
	const struct shape *s = &a->c->shape;

	return a == b || (a->site == b->site && s->small &&
	                  a->id % s->machines[a->site - 1] == b->id % s->machines[a->site - 1]);
}

/* The free bytes of the site's disks that run and are in use. */
static uint64_t room_in(const struct check_rebuilds *k, uint16_t site, unsigned *disks)
{
	struct store_space space;
	uint64_t room = 0;

	*disks = 0;
	for (const struct node *n = k->c->node; n < k->c->node + k->c->nodes; n++) {
		if (n->kind != SERVER_CORE || n->site != site || !n->alive || !n->serving ||
		    k->disk[n->index].flags & CATALOG_SERVER_DRAINED)
			continue;
		store_get_space(n->store, &space);
		room += space.free + space.coming;
		++*disks;
	}
	return room;
}

static bool other_machine_lacks(const struct check_rebuilds *k, const struct node *dead)
{
	for (const struct node *n = k->c->node; n < k->c->node + k->c->nodes; n++) {
		const unsigned flags = rebuilds_flags(k->c, n->id);

		if (n->kind != SERVER_CORE || same_machine(n, dead) || n->alive ||
		    flags & CATALOG_SERVER_REBUILT)
			continue;
		if (flags & CATALOG_SERVER_GIVEN_UP ||
		    (flags & CATALOG_SERVER_MAPPED && k->disk[n->index].off > STAYS))
			return true;
	}
	return false;
}

/* In a random run the classes may have changed since the leader's decision. */
static bool was_last_of_class(struct catalog *catalog, const struct node *n)
{
	const struct disk_class class = catalog_class(catalog, n->id);
	const struct map_rule rule = map_rule_of(catalog_map(catalog), file_project(n->c->root));

	return !n->c->shape.classes && class.name[0] && class_same(&class, &rule.class) &&
	       map_class_servers(catalog_map(catalog), &class, (uint16_t)n->site) == 0;
}

static const char *fault_of(const struct check_rebuilds *k, struct catalog *catalog, const struct node *n)
{
	const nsec_t after = catalog_policy(catalog).time[POLICY_REBUILD_AFTER].seconds * NSEC_SEC;
	unsigned disks;
	const uint64_t room = room_in(k, n->site, &disks);

	if (disks == 0)
		return "its whole site is off";
	if (!after || k->disk[n->index].off + SLACK < after)
		return "it has not been off for long enough";
	if (other_machine_lacks(k, n))
		return "another machine is off, and not rebuilt";
	if (was_last_of_class(catalog, n))
		return "its site has no other disk of its class";
	if (catalog_rebuild_pause_ms(catalog))
		return "there is a pause";
	if (catalog_restored(catalog).open)
		return "a restore is open";
	return room < k->disk[n->index].used ? "its data does not fit" : NULL;
}

static void follow(struct check_rebuilds *k, const struct node *n, nsec_t passed)
{
	struct seen_disk *d = &k->disk[n->index];
	struct store_space space;
	unsigned disks;

	d->on = n->alive ? d->on + passed : 0;
	if (d->on >= STAYS)
		d->off = 0;
	if (n->alive && n->serving) {
		store_get_space(n->store, &space);
		space.free += space.coming + capacity_reserve(space.total);
		d->used = space.total - MIN(space.total, space.free);
	} else if (!n->alive) {
		(void)room_in(k, n->site, &disks);
		d->off += disks ? passed : 0;
	}
}

static void judge(struct check_rebuilds *k, struct catalog *catalog, const struct node *n)
{
	const unsigned before = k->disk[n->index].flags, now = rebuilds_flags(k->c, n->id);
	const char *fault;

	k->disk[n->index].flags = (uint8_t)now;
	if (before & ~now & CATALOG_SERVER_DRAINED && !(before & CATALOG_SERVER_GIVEN_UP) &&
	    n->id != k->undrained)
		world_fail(&k->c->w, "rebuild: the operator's drain of %u is undone", n->id);
	if (!(now & ~before & CATALOG_SERVER_GIVEN_UP))
		return;
	world_trace(&k->c->w, "the leader gives core server %u up", n->id);
	k->begun++;
	if ((fault = fault_of(k, catalog, n)) != NULL)
		world_fail(&k->c->w, "rebuild: core server %u is drained although %s", n->id, fault);
}

void check_rebuilds(struct check_rebuilds *k)
{
	struct cluster *c = k->c;
	struct catalog *catalog = stage_catalog(c);
	const bool is_news = catalog && catalog_applied(catalog) > k->applied;

	for (const struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->kind == SERVER_CORE)
			follow(k, n, k->looked_at ? c->w.now - k->looked_at : 0);
	k->looked_at = c->w.now;
	if (!is_news)
		return;
	k->applied = catalog_applied(catalog);
	for (const struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->kind == SERVER_CORE)
			judge(k, catalog, n);
}
