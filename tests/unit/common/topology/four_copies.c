/* Maps with four copies: their encoding, and what they offer in random shapes. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/topology/quorums.h"
#include "common/topology/usable.h"

#define DISKS_MAX 6 /* in a site */
#define SEEDS 300

static unsigned draw(unsigned *seed, unsigned least, unsigned most)
{
	return least + (unsigned)rand_r(seed) % (most - least + 1);
}

/* It has three sites, of which the first `data_sites` have two core servers or more. */
static struct map *random_map(unsigned seed, unsigned data_sites)
{
	struct map *m = map_new(SITES_WANTED * DISKS_MAX);

	m->version = 1;
	m->four_copies = true;
	for (uint16_t site = 1; site <= SITES_WANTED; site++) {
		const unsigned machines = draw(&seed, 1, 4);

		m->site[m->sites++] = (struct map_site){.id = site, .name = {(char)('a' + site)}};
		for (unsigned n = site <= data_sites ? draw(&seed, 2, DISKS_MAX) : 0; n > 0; n--) {
			struct map_server *s = &m->server[m->servers++];

			*s = (struct map_server){.id = m->servers, .site = site, .addr = "127.0.0.1:1"};
			s->weight = draw(&seed, 1, 100);
			snprintf(s->machine, sizeof(s->machine), "m%u", draw(&seed, 1, machines));
		}
	}
	return m;
}

static unsigned machines_in(const struct map *m, uint16_t site)
{
	const struct map_server *machine[SITES_WANTED];

	return map_site_machines(m, site, machine);
}

Test(four_copies, the_flag_is_encoded_with_and_without_rules_and_machines)
{
	for (unsigned variant = 0; variant < 8; variant++) {
		struct map *m = random_map(variant, 2), *back;
		uint8_t bytes[1024];

		m->four_copies = variant & 1;
		if (variant & 2)
			map_set_rule(m, &(struct map_rule){.project = 7, .sites = 1});
		for (unsigned i = 0; variant & 4 && i < m->servers; i++)
			m->server[i].machine[0] = '\0';
		map_encode(m, bytes);
		cr_assert_eq(map_decode(bytes, map_encoded_bytes(m), &back), 0);
		cr_assert_eq(back->four_copies, m->four_copies);
		cr_assert_eq(back->rules, m->rules);
		cr_assert_eq(map_project_sites(back, 7), map_project_sites(m, 7));
		cr_assert_str_eq(back->server[1].machine, m->server[1].machine);
		map_free(back);
		map_free(m);
	}
}

Test(four_copies, flags_that_are_unknown_empty_or_cut_short_are_refused)
{
	struct map *m = random_map(1, 2), *back;
	const size_t len = map_encoded_bytes(m);
	uint8_t bytes[1024];

	for (unsigned bit = 0; bit < 64; bit++) {
		map_encode(m, bytes);
		bytes[len - 8 + bit / 8] ^= (uint8_t)(1u << bit % 8);
		cr_assert_eq(map_decode(bytes, len, &back), ERR_CORRUPT, "bit %u", bit);
	}
	map_encode(m, bytes);
	for (size_t less = 1; less < 10; less++)
		cr_assert_eq(map_decode(bytes, len - less, &back), ERR_CORRUPT);
	map_free(m);
}

static bool has_two_apart(const struct map *m, const server_id_t server[SLOTS], uint16_t site)
{
	const struct map_server *here[SLOTS] = {0};
	unsigned n = 0;

	for (unsigned k = 0; k < SLOTS; k++)
		if (map_find_server(m, server[k])->site == site)
			here[n++] = map_find_server(m, server[k]);
	return n == 2 && here[0] != here[1] &&
	       map_same_machine(here[0], here[1]) == (machines_in(m, site) == 1);
}

Test(four_copies, each_site_has_two_that_lie_apart_and_the_three_earlier_servers_stay)
{
	for (unsigned seed = 1; seed <= SEEDS; seed++) {
		struct map *m = random_map(seed, 2), *before = map_copy(m, 0);
		server_id_t had[SLOTS], has[SLOTS];
		uint16_t three[SLOTS], four[SLOTS];
		bool good = true;

		before->four_copies = false;
		cr_assert_eq(map_choose_sites(before, seed, (uint16_t)(seed % 4), three), 0);
		map_fit_sites(m, seed, three, four);
		cr_assert(!slots_are_four(three) && slots_are_four(four), "seed %u", seed);
		for (uint64_t block = 0; good && block < 50; block++) {
			good = map_place(before, three, seed, block, had) == 0 &&
			       map_place(m, four, seed, block, has) == 0 && has_two_apart(m, has, 1) &&
			       has_two_apart(m, has, 2);
			for (unsigned k = 0; good && k < SITES_WANTED; k++)
				good = slot_of_server(has, had[k]) < SLOTS;
		}
		cr_assert(good, "seed %u", seed);
		cr_assert_not(slots_are_four(map_slots(before, four)), "only the file's own map counts");
		cr_assert_eq(map_safety(m).copies, 4);
		cr_assert_eq(map_safety(m).machines, 2u + (machines_in(m, 1) > 1) + (machines_in(m, 2) > 1));
		map_free(before);
		map_free(m);
	}
}

static void expect_no_fourth(struct map *m, uint64_t project_sites)
{
	uint16_t site[SLOTS];

	map_set_rule(m, &(struct map_rule){.project = 1, .sites = project_sites});
	cr_assert_eq(map_choose_sites(m, project_root(1), 1, site), 0);
	cr_assert_not(slots_are_four(site));
	cr_assert_leq(map_safety_in(m, project_sites).copies, 3);
	map_free(m);
}

Test(four_copies, no_other_shape_gets_a_fourth)
{
	for (unsigned seed = 1; seed <= SEEDS; seed++) {
		struct map *single = random_map(seed, 2);

		single->servers = map_site_servers(single, 1) + 1;
		expect_no_fourth(single, SITES_ALL);
		expect_no_fourth(random_map(seed, 1), SITES_ALL);
		expect_no_fourth(random_map(seed, 3), SITES_ALL);
		expect_no_fourth(random_map(seed, 3), 3); /* a project in two of three sites */
		expect_no_fourth(random_map(seed, 2), 1);
	}
}

/* Half of the site, and no more than what lies beside any one machine, or disk of the only machine. */
static uint64_t holds_twice(const struct map *m, uint16_t site, const uint64_t *bytes)
{
	uint64_t all = 0, largest = 0;

	for (unsigned i = 0; i < m->servers; i++) {
		uint64_t together = 0;

		if (m->server[i].site != site)
			continue;
		for (unsigned k = 0; k < m->servers; k++)
			together += map_same_machine(&m->server[i], &m->server[k]) ? bytes[k] : 0;
		all += bytes[i];
		largest = MAX(largest, machines_in(m, site) > 1 ? together : bytes[i]);
	}
	return MIN(all / 2, all - largest);
}

Test(four_copies, the_usable_space_is_what_the_smaller_site_holds_twice)
{
	for (unsigned seed = 1; seed <= SEEDS; seed++) {
		struct map *m = random_map(seed, 2);
		uint64_t bytes[2 * DISKS_MAX] = {0};

		for (unsigned i = 0; i < m->servers; i++)
			bytes[i] = (uint64_t)m->server[i].weight << 30;
		cr_assert_eq(map_usable(m, &(struct map_rule){.sites = SITES_ALL}, bytes),
		             MIN(holds_twice(m, 1, bytes), holds_twice(m, 2, bytes)), "seed %u", seed);
		map_free(m);
	}
}
