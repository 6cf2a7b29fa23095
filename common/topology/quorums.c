#include "common/topology/quorums.h"

#define DOUBLED 5u /* of three slots on two machines, these share one (placement.c) */
#define SINGLE  2u

unsigned sites_count(const uint16_t sites[SLOTS])
{
	unsigned n = 0;

	for (unsigned k = 0; k < SLOTS; k++)
		n += slots_first_in_site(sites, k);
	return n;
}

uint16_t sites_fourth(const uint16_t sites[SLOTS])
{
	for (unsigned k = 0; k < SITES_WANTED; k++) {
		const uint16_t other = sites[(k + 1) % SITES_WANTED];

		if (other && other != sites[k] && other == sites[(k + 2) % SITES_WANTED])
			return sites[k];
	}
	return 0;
}

static slot_sets_t any_of(unsigned slots, unsigned n)
{
	slot_sets_t family = n == 0 ? slot_set(0) : 0;

	FOR_EACH_SLOT_SET(part, slot_subsets(slots))
		if (slots_count(part) == MIN(n, slots_count(slots)))
			family |= slot_set(part);
	return family;
}

slot_sets_t quorums_usual(struct map_layout l)
{
	const unsigned used = slots_used(l.site);
	const bool one_site = slots_in_site(l.site, l.site[0]) == used;
	const struct map_server *machine[SITES_WANTED];
	slot_sets_t list = 0;

	if (slots_count(used) < SITES_WANTED)
		return slot_set(used);
	if (slots_are_four(l.site))
		return any_of(used, SLOTS - 1);
	for (unsigned i = 0; i < SITES_WANTED; i++)
		for (unsigned j = i + 1; j < SITES_WANTED; j++)
			if (one_site || l.site[i] != l.site[j])
				list |= slot_set(1u << i | 1u << j);
	if (one_site && map_site_machines(l.map, l.site[0], machine) == 2)
		list &= (slot_sets_t)~slot_set(DOUBLED);
	return list;
}

bool quorums_depend_on(slot_sets_t list, const uint16_t sites[SLOTS], uint16_t site)
{
	const unsigned here = slots_in_site(sites, site);
	const unsigned fourth = (unsigned)(site == sites_fourth(sites)) << SITES_WANTED;

	return site != 0 && here != slots_used(sites) && slots_contain(here | fourth, list);
}

/* --- what is left --- */

struct absence {
	const struct map *map;
	bool (*missing)(const void *ctx, server_id_t id);
	const void *ctx;
};

struct machine_count {
	unsigned servers, missing;
};

static struct machine_count count_machine(const struct absence *a, const struct map_server *of)
{
	struct machine_count n = {0};

	for (const struct map_server *s = a->map->server; s < a->map->server + a->map->servers; s++) {
		if (!map_same_machine(s, of))
			continue;
		n.servers++;
		n.missing += a->missing(a->ctx, s->id);
	}
	return n;
}

/* With two machines, placement.c says which slot is on which. */
static slot_sets_t lost_of_two(const struct absence *a, const struct map_server *machine[2], unsigned slots)
{
	const struct machine_count n[2] = {count_machine(a, machine[0]), count_machine(a, machine[1])};
	const unsigned first = slots & -slots;
	slot_sets_t family = 0;

	if (slots != SLOTS_STORED)
		return slot_set((n[0].missing ? first : 0) | (n[1].missing ? slots & ~first : 0));
	for (unsigned doubled = 0; doubled < 2; doubled++)
		FOR_EACH_SLOT_SET(part, n[doubled].servers > 1 ? any_of(DOUBLED, n[doubled].missing) : 0)
			family |= slot_set(part | (n[!doubled].missing ? SINGLE : 0));
	return family;
}

/* The sets of the site's slots that a block may have on missing servers. */
static slot_sets_t lost_in_site(const struct absence *a, uint16_t site, unsigned slots)
{
	const struct map_server *machine[SITES_WANTED], *hit[SITES_WANTED];
	unsigned servers = 0, hits = 0, machines;

	for (const struct map_server *s = a->map->server; s < a->map->server + a->map->servers; s++) {
		unsigned k = 0;

		if (s->site != site || !a->missing(a->ctx, s->id))
			continue;
		servers++;
		while (k < hits && !map_same_machine(s, hit[k]))
			k++;
		if (k == hits && hits < SITES_WANTED)
			hit[hits++] = s;
	}
	if (servers == 0 || slots_count(slots) == 1)
		return any_of(slots, servers);
	machines = map_site_machines(a->map, site, machine);
	if (machines == 2 && (slots == SLOTS_STORED || machine[0]->machine[0]))
		return lost_of_two(a, machine, slots);
	if (machines == 1 && servers == 1 && map_site_servers(a->map, site) == 2)
		return slot_set(hit[0] == machine[0] ? slots & -slots : slots & (slots - 1));
	return any_of(slots, machines >= slots_count(slots) ? hits : servers);
}

slot_sets_t slots_left(struct map_layout l, bool (*missing)(const void *ctx, server_id_t id), const void *ctx)
{
	const struct absence a = {l.map, missing, ctx};
	slot_sets_t left = slot_set(slots_used(l.site));

	for (unsigned k = 0; k < SLOTS; k++)
		if (slots_first_in_site(l.site, k))
			left = slot_sets_without(left,
			                         lost_in_site(&a, l.site[k], slots_in_site(l.site, l.site[k])));
	return left;
}

slot_sets_t slot_sets_without(slot_sets_t family, slot_sets_t taken)
{
	slot_sets_t left = 0;

	FOR_EACH_SLOT_SET(slots, family)
		FOR_EACH_SLOT_SET(less, taken)
			left |= slot_set(slots & ~less);
	return left;
}

bool slot_sets_contain(slot_sets_t family, slot_sets_t list)
{
	FOR_EACH_SLOT_SET(slots, family)
		if (!slots_contain(slots, list))
			return false;
	return true;
}

bool slot_sets_meet(slot_sets_t family, slot_sets_t list)
{
	FOR_EACH_SLOT_SET(slots, family)
		if (!slots_meet(slots, list))
			return false;
	return true;
}

slot_sets_t slot_sets_lacking(slot_sets_t family, slot_sets_t old, slot_sets_t list)
{
	slot_sets_t found = 0;

	FOR_EACH_SLOT_SET(slots, family)
		if (slots && slots_meet(slots, old) && !slots_contain(slots, list))
			found |= slot_set(slots);
	return found;
}
