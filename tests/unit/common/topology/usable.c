#include "common/topology/usable.h"

#include <criterion/criterion.h>
#include <stdio.h>

#define GIB ((uint64_t)1 << 30)
#define DISKS_MAX 8

struct disk {
	uint16_t site;
	uint32_t gib, free_gib;
	const char *machine;
};

static uint64_t usable(const struct disk *disk, uint64_t allowed)
{
	struct map *m = map_new(DISKS_MAX);
	uint64_t bytes[DISKS_MAX], result;

	for (; disk->site; disk++) {
		struct map_server *s = &m->server[m->servers];

		*s = (struct map_server){.id = m->servers + 1, .site = disk->site, .weight = disk->gib};
		snprintf(s->machine, sizeof(s->machine), "%s", disk->machine ? disk->machine : "");
		bytes[m->servers++] = disk->free_gib * GIB;
		m->sites = MAX(m->sites, disk->site);
		m->site[disk->site - 1].id = disk->site;
	}
	result = map_usable(m, &(struct map_rule){.sites = allowed}, bytes);
	map_free(m);
	return result / GIB;
}

#define DISKS(...) ((const struct disk[]){__VA_ARGS__, {0}})
#define USABLE(...) usable(DISKS(__VA_ARGS__), SITES_ALL)
#define D(site, gib) {site, gib, gib, NULL}

Test(usable, each_of_three_sites_needs_a_whole_copy)
{
	cr_assert_eq(USABLE(D(1, 10), D(2, 10), D(3, 10)), 10);
	cr_assert_eq(USABLE(D(1, 10), D(1, 80), D(2, 10), D(3, 10)), 10);
	cr_assert_eq(USABLE(D(1, 10), D(1, 80), D(2, 90), D(3, 20), D(3, 20)), 40);
}

Test(usable, a_large_site_among_four_holds_one_copy)
{
	cr_assert_eq(USABLE(D(1, 30), D(2, 30), D(3, 30), D(4, 30)), 40);
	cr_assert_eq(USABLE(D(1, 30), D(2, 900), D(3, 30), D(4, 30)), 45);
	cr_assert_eq(USABLE(D(1, 900), D(2, 10), D(3, 900), D(4, 30)), 40);
}

Test(usable, the_fullest_disk_limits_its_site)
{
	cr_assert_eq(USABLE({1, 10, 1, NULL}, D(1, 30), D(2, 40), D(3, 40)), 4);
}

Test(usable, copies_within_a_site_are_on_different_disks_and_machines)
{
	cr_assert_eq(USABLE(D(1, 10)), 10);
	cr_assert_eq(USABLE(D(1, 10), D(1, 90)), 10);
	cr_assert_eq(USABLE(D(1, 30), D(1, 30), D(1, 30), D(1, 30)), 40);
	cr_assert_eq(USABLE({1, 50, 50, "a"}, {1, 50, 50, "a"}, {1, 50, 50, "a"}, {1, 5, 5, "b"}), 5);
	cr_assert_eq(USABLE(D(1, 10), D(2, 90)), 10);
	cr_assert_eq(USABLE(D(1, 10), D(1, 20), D(2, 90)), 10);
}

Test(usable, a_project_has_only_its_sites)
{
	cr_assert_eq(usable(DISKS(D(1, 10), D(2, 50), D(3, 70)), 6), 50);
	cr_assert_eq(usable((const struct disk[]){{0}}, SITES_ALL), 0);
}
