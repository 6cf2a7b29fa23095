#include "common/topology/classes.h"

bool class_take(struct span name, struct disk_class *out)
{
	*out = CLASS_DEFAULT;
	if (name.len == 0 || name.len >= sizeof(out->name))
		return false;
	memcpy(out->name, name.p, name.len);
	if (strspn(out->name, "abcdefghijklmnopqrstuvwxyz0123456789-_") != name.len)
		return false;
	if (strcmp(out->name, "default") == 0)
		*out = CLASS_DEFAULT;
	return true;
}

bool class_parse(const char *name, struct disk_class *out)
{
	return class_take((struct span){(const uint8_t *)name, (uint32_t)strlen(name)}, out);
}

bool map_has_classes(const struct map *m)
{
	for (unsigned i = 0; i < m->servers; i++)
		if (m->server[i].class.name[0])
			return true;
	for (unsigned i = 0; i < m->rules; i++)
		if (m->rule[i].class.name[0] || m->rule[i].former.name[0])
			return true;
	return false;
}

bool map_class_next(const struct map *m, struct disk_class *c)
{
	const struct disk_class *next = NULL;

	for (const struct map_server *s = m->server; s < m->server + m->servers; s++)
		if (strcmp(s->class.name, c->name) > 0 && (!next || strcmp(s->class.name, next->name) < 0))
			next = &s->class;
	if (next)
		*c = *next;
	return next != NULL;
}

unsigned map_class_servers(const struct map *m, const struct disk_class *c, uint16_t site)
{
	unsigned n = 0;

	for (const struct map_server *s = m->server; s < m->server + m->servers; s++)
		n += (!site || s->site == site) && class_same(&s->class, c);
	return n;
}

/* --- where a site has too little of a class --- */

unsigned map_site_replicas(const struct map *m, const struct map_rule *r, uint16_t site)
{
	if (site > SITES_MAX || !(r->sites >> (site - 1) & 1))
		return 0;
	return MIN(map_site_servers(m, site), SITES_WANTED + 1 - map_safety_in(m, r->sites).sites);
}

/* The machines of a site that have a disk of one class: as many as a block can use. */
struct class_machines {
	unsigned n;
	const struct map_server *disk[SITES_WANTED];
};

static bool is_among(const struct class_machines *machines, const struct map_server *s)
{
	for (unsigned k = 0; k < machines->n; k++)
		if (map_same_machine(s, machines->disk[k]))
			return true;
	return false;
}

static struct class_machines machines_with(const struct map *m, const struct disk_class *c, uint16_t site)
{
	struct class_machines found = {0};

	for (const struct map_server *s = m->server; s < m->server + m->servers && found.n < SITES_WANTED; s++)
		if (s->site == site && class_same(&s->class, c) && !is_among(&found, s))
			found.disk[found.n++] = s;
	return found;
}

/* The replicas of a block that lie outside its class. */
struct outside {
	unsigned apart;   /* each is the first on a machine that lacks the class */
	unsigned sharing; /* these share a machine with another replica */
};

static struct outside count_outside(const struct map *m, const struct map_rule *r, uint16_t site,
                                    const struct class_machines *with)
{
	const struct map_server *machine[SITES_WANTED];
	const unsigned replicas = map_site_replicas(m, r, site);
	const unsigned apart = MIN(replicas, map_site_machines(m, site, machine)), sharing = replicas - apart;
	const unsigned further = map_class_servers(m, &r->class, site) - with->n;

	return (struct outside){apart - MIN(apart, with->n), sharing - MIN(sharing, further)};
}

unsigned map_outside_class(const struct map *m, const struct map_rule *r, uint16_t site)
{
	const struct class_machines with = machines_with(m, &r->class, site);
	const struct outside n = count_outside(m, r, site, &with);

	return n.apart + n.sharing;
}

bool map_server_serves(const struct map *m, const struct map_rule *r, const struct map_server *s)
{
	if (class_same(&s->class, &r->class))
		return r->sites >> (s->site - 1) & 1;
	const struct class_machines with = machines_with(m, &r->class, s->site);
	const struct outside n = count_outside(m, r, s->site, &with);

	return n.sharing > 0 || (n.apart > 0 && !is_among(&with, s));
}

uint16_t map_crosses_class(const struct map *now, const struct map *then, const struct map_rule *r)
{
	for (const struct map_site *s = then->site; s < then->site + then->sites; s++)
		if (map_outside_class(then, r, s->id) > map_outside_class(now, r, s->id))
			return s->id;
	return 0;
}

/* --- two maps (trap C1) --- */

/* A block takes a site's servers in an order of its own, with those of its class first. Counts the servers that
 * have another place in that order. Where none has the class, the order is as if all had it. */
static unsigned reordered(const struct map *a, const struct disk_class *in_a, const struct map *b,
                          const struct disk_class *in_b, uint16_t site)
{
	const bool a_lacks = !map_class_servers(a, in_a, site), b_lacks = !map_class_servers(b, in_b, site);
	unsigned changed = 0, both = 0, by_class = 0, as_if_all = 0;

	for (const struct map_server *s = a->server; s < a->server + a->servers; s++) {
		if (s->site != site)
			continue;
		const struct map_server *t = map_find_server(b, s->id);

		both += t && t->site == site;
		if (!t || t->site != site || t->weight != s->weight) {
			changed++;
			continue;
		}
		const bool was = class_same(&s->class, in_a), is = class_same(&t->class, in_b);

		by_class += was != is;
		as_if_all += (was || a_lacks) != (is || b_lacks);
	}
	return changed + MIN(by_class, as_if_all) + map_site_servers(b, site) - both;
}

/* Where a step has reached only some replicas of the site, a block takes its servers by two orders. Each
 * further replica that is reached then replaces one server, but a server that changes may replace several. */
unsigned map_site_changes(const struct map *a, const struct map *b, project_t project, uint16_t site,
                          unsigned replicas)
{
	const struct map_rule by = map_rule_of(a, project), to = map_rule_of(b, project);
	const unsigned last = MAX(replicas, 1u) - 1;
	const struct disk_class *a0 = map_class_wanted(a, &by, site, 0),
				*b0 = map_class_wanted(b, &to, site, 0);
	const struct disk_class *a1 = map_class_wanted(a, &by, site, last);
	const struct disk_class *b1 = map_class_wanted(b, &to, site, last);
	unsigned reached = 0;

	if (class_same(a0, a1) && class_same(b0, b1))
		return reordered(a, a0, b, b0, site);
	for (unsigned k = 0; k <= last; k++)
		reached += !class_same(map_class_wanted(a, &by, site, k), map_class_wanted(b, &to, site, k));
	if (class_same(a0, a1))
		return reached + reordered(a, a0, b, a0, site);
	if (class_same(b0, b1))
		return reached + reordered(a, b0, b, b0, site);
	if (!class_same(a0, b0) || !class_same(a1, b1) || reordered(a, a0, b, b0, site) ||
	    reordered(a, a1, b, b1, site) || map_site_renamed(a, b, site))
		return replicas;
	return reached;
}
