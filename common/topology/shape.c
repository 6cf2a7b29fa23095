/* What a map offers: sites, machines and disks. And how much two layouts of a file have in common. */
#include "common/topology/classes.h"
#include "common/topology/quorums.h"

unsigned map_site_servers(const struct map *m, uint16_t site)
{
	unsigned n = 0;

	for (unsigned i = 0; i < m->servers; i++)
		n += m->server[i].site == site;
	return n;
}

bool map_same_machine(const struct map_server *a, const struct map_server *b)
{
	return a->id == b->id || (a->site == b->site && a->machine[0] && strcmp(a->machine, b->machine) == 0);
}

unsigned map_site_machines(const struct map *m, uint16_t site, const struct map_server *out[SITES_WANTED])
{
	unsigned n = 0;

	for (const struct map_server *s = m->server; s < m->server + m->servers && n < SITES_WANTED; s++) {
		unsigned k = 0;

		while (k < n && !map_same_machine(s, out[k]))
			k++;
		if (s->site != site || k < n)
			continue;
		for (k = n++; k > 0 && strcmp(out[k - 1]->machine, s->machine) > 0; k--)
			out[k] = out[k - 1];
		out[k] = s;
	}
	return n;
}

static bool is_among(uint64_t sites, uint16_t site)
{
	return sites == SITES_ALL || (site >= 1 && site <= SITES_MAX && sites >> (site - 1) & 1);
}

bool map_has_four_copies(const struct map *m)
{
	unsigned sites = 0;

	for (unsigned i = 0; m->four_copies && i < m->sites; i++) {
		const unsigned servers = map_site_servers(m, m->site[i].id);

		if (servers == 1)
			return false;
		sites += servers > 0;
	}
	return sites == 2;
}

struct map_safety map_safety_in(const struct map *m, uint64_t sites)
{
	struct map_safety n = {0};
	const struct map_server *machine[SITES_WANTED];
	unsigned two_in_each = 0;

	for (unsigned i = 0; i < m->servers && n.copies < SITES_WANTED; i++)
		n.copies += is_among(sites, m->server[i].site);
	for (unsigned i = 0; i < m->sites && n.sites < SITES_WANTED; i++) {
		const uint16_t site = m->site[i].id;
		const unsigned machines = is_among(sites, site) ? map_site_machines(m, site, machine) : 0;

		n.sites += machines > 0;
		n.machines = MIN(n.machines + machines, (unsigned)SITES_WANTED);
		two_in_each += MIN(machines, 2u);
	}
	if (n.sites == 2 && map_has_four_copies(m))
		return (struct map_safety){.sites = 2, .machines = two_in_each, .copies = SLOTS};
	return n;
}

struct map_safety map_safety(const struct map *m)
{
	return map_safety_in(m, SITES_ALL);
}

/* --- two layouts --- */

static const struct map_server *in_both(const struct map_server *s, const struct map *other, uint16_t site)
{
	const struct map_server *t = s->site == site ? map_find_server(other, s->id) : NULL;

	return t && t->site == site ? t : NULL;
}

unsigned map_site_renamed(const struct map *a, const struct map *b, uint16_t site)
{
	unsigned n = 0;

	for (const struct map_server *s = a->server; s < a->server + a->servers; s++) {
		const struct map_server *t = in_both(s, b, site);

		n += t && strcmp(s->machine, t->machine) != 0;
	}
	return n;
}

static unsigned replicas_in(struct map_layout l, uint16_t site)
{
	return slots_count(slots_in_site(l.site, site));
}

/* Each of these replaces at most one of the site's servers of a block. Its best server does not depend on
 * machines. */
static unsigned changes(file_id_t file, struct map_layout a, struct map_layout b, uint16_t site)
{
	const unsigned replicas = MIN(replicas_in(a, site), replicas_in(b, site));

	return map_site_changes(a.map, b.map, file_project(file), site, replicas) +
	       (replicas > 1 ? map_site_renamed(a.map, b.map, site) : 0);
}

static unsigned less(unsigned a, unsigned b)
{
	return a - MIN(a, b);
}

/* A site with fewer replicas takes the first of the same servers. And of the servers that are in both maps, a
 * block leaves out no more than the site has to spare. */
static unsigned site_shares(file_id_t file, struct map_layout a, struct map_layout b, uint16_t site)
{
	const unsigned in_a = replicas_in(a, site), in_b = replicas_in(b, site);
	const unsigned spare = less(map_site_servers(a.map, site), in_a) +
	                       less(map_site_servers(b.map, site), in_b);
	unsigned both = 0;

	for (unsigned i = 0; i < a.map->servers; i++)
		both += in_both(&a.map->server[i], b.map, site) != NULL;
	return MAX(less(MIN(in_a, in_b), changes(file, a, b, site)), less(both, spare));
}

unsigned map_layouts_share(file_id_t file, struct map_layout a, struct map_layout b)
{
	unsigned n = 0;

	for (unsigned k = 0; k < SLOTS; k++)
		if (slots_first_in_site(a.site, k))
			n += site_shares(file, a, b, a.site[k]);
	return n;
}

/* True if servers have only joined the site. A block ranks the others as before, so it takes none of them that
 * it did not have. */
static bool only_joined(file_id_t file, struct map_layout a, struct map_layout b, uint16_t site)
{
	const struct map_rule by = map_rule_of(a.map, file_project(file));
	const struct map_rule to = map_rule_of(b.map, file_project(file));
	const struct disk_class *class = map_class_wanted(a.map, &by, site, 0);

	for (unsigned k = 0; k < replicas_in(a, site); k++)
		if (!class_same(map_class_wanted(a.map, &by, site, k), class) ||
		    !class_same(map_class_wanted(b.map, &to, site, k), class))
			return false;
	for (const struct map_server *s = a.map->server; s < a.map->server + a.map->servers; s++) {
		const struct map_server *t = in_both(s, b.map, site);

		if (s->site == site && (!t || t->weight != s->weight || !class_same(&t->class, &s->class)))
			return false;
	}
	return map_site_renamed(a.map, b.map, site) == 0;
}

/* True if all of the site's replicas prefer one class, and that leaves none of them to this server. */
static bool is_passed_over(file_id_t file, struct map_layout l, const struct map_server *s)
{
	struct map_rule rule = map_rule_of(l.map, file_project(file));
	const struct disk_class class = *map_class_wanted(l.map, &rule, s->site, 0);

	for (unsigned k = 1; k < replicas_in(l, s->site); k++)
		if (!class_same(map_class_wanted(l.map, &rule, s->site, k), &class))
			return false;
	rule.class = class;
	return replicas_in(l, s->site) <= map_site_replicas(l.map, &rule, s->site) &&
	       !map_server_serves(l.map, &rule, s);
}

bool map_layout_brings(file_id_t file, struct map_layout a, struct map_layout b, const struct map_server *s)
{
	const unsigned in_a = replicas_in(a, s->site), in_b = replicas_in(b, s->site);

	if (in_b == 0 || (in_both(s, a.map, s->site) && in_a == map_site_servers(a.map, s->site)))
		return false;
	/* A new server has to be closed as complete, even if it gets no block. */
	if (in_b > in_a || !in_both(s, a.map, s->site))
		return true;
	return changes(file, a, b, s->site) > 0 && !is_passed_over(file, b, s) &&
	       !only_joined(file, a, b, s->site);
}

bool map_layout_uses(struct map_layout a, server_id_t id)
{
	const struct map_server *s = map_find_server(a.map, id);

	return s && slots_in_site(a.site, s->site);
}
