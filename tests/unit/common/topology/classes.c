/* Disk classes on random maps. Each claim is compared with where map_place() puts the blocks. That maps without
 * classes place as earlier releases did is tested in placement.c. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/mem.h"
#include "common/topology/classes.h"
#include "common/topology/quorums.h"
#include "common/topology/shares.h"
#include "common/topology/usable.h"

#define DISKS_MAX 6 /* in a site */
#define SEEDS 2000
#define BLOCKS 40
#define PROJECT 7
#define FILE_ID project_file(PROJECT, 77)

static const struct disk_class names[] = {{""}, {"bulk"}, {"fifteen-letters"}};

static unsigned draw(unsigned *seed, unsigned least, unsigned most)
{
	return least + (unsigned)rand_r(seed) % (most - least + 1);
}

static void draw_server(unsigned *seed, struct map_server *s, unsigned machines)
{
	s->weight = draw(seed, 4, 8);
	s->class = names[draw(seed, 0, 2)];
	snprintf(s->machine, sizeof(s->machine), "m%u", draw(seed, 1, machines));
}

static void draw_rule(unsigned *seed, struct map *m)
{
	struct map_rule rule = {.project = PROJECT, .sites = SITES_ALL, .class = names[draw(seed, 0, 2)]};

	rule.former = names[draw(seed, 0, 2)];
	rule.reversed = rule_changes_class(&rule) && draw(seed, 0, 1);
	map_set_rule(m, &rule);
}

static void draw_step(unsigned *seed, struct map *m)
{
	m->step.site = (uint16_t)draw(seed, 0, m->sites);
	m->step.done = (uint8_t)draw(seed, 0, 2);
	if (m->step.site && map_rule_of(m, PROJECT).reversed)
		m->step.site = (uint16_t)(SITES_MAX + 1 - m->step.site);
}

static struct map *random_map(unsigned *seed)
{
	const unsigned sites = draw(seed, 1, 4);
	struct map *m = map_new(sites * DISKS_MAX);

	m->four_copies = draw(seed, 0, 1);
	for (uint16_t site = 1; site <= sites; site++) {
		const unsigned machines = draw(seed, 1, 4);

		m->site[m->sites++] = (struct map_site){.id = site};
		for (unsigned n = draw(seed, 1, DISKS_MAX); n > 0; n--, m->servers++) {
			m->server[m->servers] = (struct map_server){.id = m->servers + 1, .site = site};
			draw_server(seed, &m->server[m->servers], machines);
		}
	}
	draw_rule(seed, m);
	return m;
}

static struct map_safety safety_of_block(const struct map *m, uint64_t block)
{
	struct map_safety n = {0};
	server_id_t server[SLOTS];
	uint16_t site[SLOTS];

	cr_assert(map_choose_sites(m, FILE_ID, 0, site) == 0 &&
	          map_place(m, site, FILE_ID, block, server) == 0);
	for (unsigned k = 0; k < SLOTS && server[k]; k++) {
		const struct map_server *s = map_find_server(m, server[k]);
		bool new_site = true, new_machine = true;

		for (unsigned i = 0; i < k; i++) {
			new_site &= map_find_server(m, server[i])->site != s->site;
			new_machine &= !map_same_machine(map_find_server(m, server[i]), s);
		}
		n.sites += new_site;
		n.machines += new_machine;
		n.copies += slot_of_server(server, s->id) == k;
	}
	return n;
}

/* The most servers of a block that `a` has and `b` has not, in that site or with 0 in all. */
static unsigned most_replaced(const struct map *a, const struct map *b, const uint16_t site[SLOTS], uint16_t in)
{
	unsigned most = 0;

	for (uint64_t block = 0; block < BLOCKS; block++) {
		server_id_t now[SLOTS], then[SLOTS];
		unsigned n = 0;

		if (map_place(a, site, FILE_ID, block, now) < 0 || map_place(b, site, FILE_ID, block, then) < 0)
			return 0;
		for (unsigned k = 0; k < SLOTS && now[k]; k++)
			n += (!in || site[k] == in) && slot_of_server(then, now[k]) == SLOTS;
		most = MAX(most, n);
	}
	return most;
}

Test(classes, they_never_change_on_how_many_sites_machines_and_disks_a_block_lies)
{
	for (unsigned n = 1, seed = 1; n <= SEEDS; n++) {
		struct map *m = random_map(&seed), *plain = map_copy(m, 0);

		plain->rules = 0;
		for (unsigned i = 0; i < plain->servers; i++)
			plain->server[i].class = CLASS_DEFAULT;
		const struct map_safety wanted = map_safety(plain), told = map_safety(m);

		cr_assert_arr_eq(&told, &wanted, sizeof(told));
		for (uint64_t block = 0; block < BLOCKS / 4; block++) {
			draw_step(&seed, m);
			const struct map_safety real = safety_of_block(m, block);

			cr_assert_arr_eq(&real, &wanted, sizeof(real), "map %u", n);
		}
		map_free(plain);
		map_free(m);
	}
}

Test(classes, no_more_servers_of_a_block_change_than_are_counted)
{
	for (unsigned n = 1, seed = 2; n <= 5 * SEEDS; n++) {
		struct map *a = random_map(&seed), *b = map_without(a, draw(&seed, 1, 4 * a->servers), 0);
		uint16_t site[SLOTS];

		if (b->servers > 0 && draw(&seed, 0, 2) == 0)
			draw_server(&seed, &b->server[draw(&seed, 0, b->servers - 1)], 4);
		if (draw(&seed, 0, 2) == 0)
			draw_rule(&seed, b);
		draw_step(&seed, a);
		draw_step(&seed, b);
		cr_assert_eq(map_choose_sites(a, FILE_ID, 0, site), 0);
		for (uint16_t s = 1; s <= a->sites; s++) {
			const unsigned replicas = slots_count(slots_in_site(site, s));
			const unsigned renamed = replicas > 1 ? map_site_renamed(a, b, s) : 0;

			cr_assert_leq(most_replaced(a, b, site, s),
			              map_site_changes(a, b, PROJECT, s, replicas) + renamed, "map %u", n);
		}
		map_free(b);
		map_free(a);
	}
}

static void expect_brought_by_targets_only(struct map_layout now, struct map_layout then, unsigned n)
{
	server_id_t before[SLOTS], after[SLOTS];

	for (const struct map_server *s = then.map->server; s < then.map->server + then.map->servers; s++)
		if (map_layout_uses(then, s->id) && !map_layout_uses(now, s->id))
			cr_assert(map_layout_brings(FILE_ID, now, then, s), "map %u: a new one is not closed",
			          n);
	for (uint64_t block = 0; block < BLOCKS; block++) {
		cr_assert_eq(map_place(now.map, now.site, FILE_ID, block, before), 0);
		cr_assert_eq(map_place(then.map, then.site, FILE_ID, block, after), 0);
		for (unsigned k = 0; k < SLOTS && after[k]; k++)
			if (slot_of_server(before, after[k]) == SLOTS &&
			    !map_layout_brings(FILE_ID, now, then, map_find_server(then.map, after[k])))
				cr_assert_fail("map %u", n);
	}
}

/* A move fills no other server, so a block that came to one would have an empty replica without a mark. */
Test(classes, a_block_comes_only_to_servers_that_are_said_to_get_blocks)
{
	unsigned spared = 0;

	for (unsigned n = 1, seed = 9; n <= 5 * SEEDS; n++) {
		struct map *b = random_map(&seed), *less = map_without(b, draw(&seed, 1, b->servers), 0);
		struct map *a = map_without(less, draw(&seed, 1, 2 * b->servers), 0);
		uint16_t site[SLOTS], later[SLOTS];
		const struct map_layout now = {a, site}, then = {b, later};

		if (draw(&seed, 0, 3) == 0)
			draw_server(&seed, &b->server[draw(&seed, 0, b->servers - 1)], 4);
		if (draw(&seed, 0, 3) == 0)
			draw_rule(&seed, b);
		if (draw(&seed, 0, 1) == 0)
			draw_step(&seed, draw(&seed, 0, 1) ? a : b);
		if (map_choose_sites(a, FILE_ID, 0, site) == 0) {
			map_fit_sites(b, FILE_ID, site, later);
			expect_brought_by_targets_only(now, then, n);
			spared += map_site_servers(b, site[0]) > map_site_servers(a, site[0]) &&
			          map_site_servers(a, site[0]) > SITES_WANTED && a->server[0].site == site[0] &&
			          !map_layout_brings(FILE_ID, now, then, &a->server[0]);
		}
		map_free(a);
		map_free(less);
		map_free(b);
	}
	cr_assert_gt(spared, 0, "a new disk brings the old ones nothing");
}

/* Each of two machines has a copy of every block, however small its disks are. */
Test(classes, a_disk_that_leaves_a_room_of_two_machines_changes_no_share_on_the_other)
{
	struct map *now = map_new(6), *then;
	struct server_share *before, *after;

	now->four_copies = true;
	now->site[now->sites++].id = 1;
	now->site[now->sites++].id = 2;
	for (; now->servers < 6; now->servers++) {
		struct map_server *s = &now->server[now->servers];

		*s = (struct map_server){.id = now->servers + 1, .site = now->servers < 4 ? 1 : 2, .weight = 1};
		snprintf(s->machine, sizeof(s->machine), "m%u", now->servers % 2);
	}
	now->server[1].weight = now->server[3].weight = 20;
	then = map_without(now, 4, 0);
	before = map_shares(now, NULL);
	after = map_shares(then, NULL);
	cr_assert_float_eq(before[0].least, 0.25, 0.03);
	cr_assert_eq(after[0].samples, before[0].samples);
	cr_assert_float_eq(after[1].least, 0.5, 0.001);
	mem_free(before);
	mem_free(after);
	map_free(then);
	map_free(now);
}

Test(classes, each_step_replaces_one_server_of_a_block_and_is_known_to)
{
	for (unsigned n = 1, seed = 3; n <= SEEDS; n++) {
		struct map *a = random_map(&seed), *b = map_copy(a, 0);
		uint16_t site[SLOTS];

		cr_assert_eq(map_choose_sites(a, FILE_ID, 0, site), 0);
		const struct map_layout now = {a, site}, then = {b, site};
		const struct map_rule rule = map_rule_of(a, PROJECT);

		for (unsigned k = 0; k < a->sites * SITES_WANTED; k++) {
			a->step = rule_step(&rule, (uint16_t)(1 + k / SITES_WANTED), k % SITES_WANTED);
			b->step = (struct map_step){a->step.site, (uint8_t)(a->step.done + 1)};
			cr_assert_leq(most_replaced(a, b, site, 0), 1, "map %u", n);
			cr_assert_geq(map_layouts_share(FILE_ID, now, then) + 1, slots_count(slots_used(site)));
		}
		map_free(b);
		map_free(a);
	}
}

Test(classes, a_reversed_change_has_the_placements_of_the_change_in_the_opposite_order)
{
	for (unsigned n = 1, seed = 7; n <= SEEDS / 4; n++) {
		struct map *there = random_map(&seed), *back = map_copy(there, 0);
		const struct map_rule had = map_rule_of(there, PROJECT);
		const struct map_rule rule = {PROJECT, SITES_ALL, had.former, had.class, !had.reversed};
		uint16_t site[SLOTS];

		map_set_rule(back, &rule);
		cr_assert_eq(map_choose_sites(there, FILE_ID, 0, site), 0);
		for (unsigned k = 0; k < there->sites * SITES_WANTED; k++) {
			there->step = rule_step(&had, (uint16_t)(1 + k / SITES_WANTED), k % SITES_WANTED);
			back->step = rule_step(&rule, (uint16_t)(1 + k / SITES_WANTED), k % SITES_WANTED);
			back->step.done++;
			cr_assert_eq(most_replaced(there, back, site, 0), 0, "map %u", n);
		}
		map_free(back);
		map_free(there);
	}
}

Test(classes, what_is_said_of_other_classes_is_where_blocks_lie)
{
	for (unsigned n = 1, seed = 4; n <= SEEDS / 4; n++) {
		struct map *m = random_map(&seed);
		const struct map_rule rule = map_rule_of(m, PROJECT);
		uint16_t site[SLOTS] = {0};
		uint64_t used = 0, serve = 0;

		for (unsigned k = 0; k < map_site_replicas(m, &rule, 1); k++)
			site[k] = 1;
		for (uint64_t block = 0; block < 5 * BLOCKS; block++) {
			server_id_t server[SLOTS];
			unsigned outside = 0;

			cr_assert_eq(map_place(m, site, FILE_ID, block, server), 0);
			for (unsigned k = 0; k < SLOTS && server[k]; k++) {
				used |= (uint64_t)1 << server[k];
				outside += !class_same(&map_find_server(m, server[k])->class, &rule.class);
			}
			cr_assert_eq(outside, map_outside_class(m, &rule, 1), "map %u", n);
		}
		for (const struct map_server *s = m->server; s < m->server + m->servers && s->site == 1; s++)
			serve |= (uint64_t)map_server_serves(m, &rule, s) << s->id;
		cr_assert_eq(used, serve, "map %u", n);
		map_free(m);
	}
}

Test(classes, a_map_comes_back_whole_from_its_bytes)
{
	for (unsigned n = 1, seed = 5; n <= SEEDS / 4; n++) {
		struct map *m = random_map(&seed), *back;
		uint8_t bytes[2048];

		if (map_has_classes(m))
			draw_step(&seed, m);
		map_encode(m, bytes);
		cr_assert_eq(map_decode(bytes, map_encoded_bytes(m) - 1, &back), ERR_CORRUPT);
		cr_assert_eq(map_decode(bytes, map_encoded_bytes(m), &back), 0);
		const struct map_rule sent = map_rule_of(m, PROJECT), got = map_rule_of(back, PROJECT);

		cr_assert(class_same(&sent.class, &got.class) && class_same(&sent.former, &got.former));
		cr_assert_eq(got.reversed, sent.reversed);
		cr_assert(back->step.site == m->step.site && back->step.done == m->step.done);
		cr_assert_eq(back->four_copies, m->four_copies);
		for (unsigned i = 0; i < m->servers; i++)
			cr_assert(class_same(&back->server[i].class, &m->server[i].class));
		map_free(back);
		map_free(m);
	}
}

Test(classes, usable_space_is_that_of_the_disks_that_a_class_uses)
{
	const struct map_rule fast = {.sites = SITES_ALL}, bulk = {.sites = SITES_ALL, .class = names[1]};
	const uint64_t bytes[] = {10, 100, 10, 100, 10, 100};
	struct map *m = map_new(ARRAY_LEN(bytes));

	for (; m->servers < ARRAY_LEN(bytes); m->servers++) {
		const unsigned i = m->servers;

		m->server[i] = (struct map_server){.id = i + 1,
		                                   .site = (uint16_t)(1 + i / 2),
		                                   .weight = (uint32_t)bytes[i],
		                                   .class = names[i % 2]};
		m->site[i / 2].id = m->server[i].site;
	}
	m->sites = 3;
	cr_assert_eq(map_usable(m, &fast, bytes), 10);
	cr_assert_eq(map_usable(m, &bulk, bytes), 100);
	m->servers--; /* the last site has only its fast disk left */
	cr_assert_eq(map_usable(m, &bulk, bytes), 10);
	for (unsigned i = 0; i < m->servers; i++) { /* one site, with one fast disk */
		m->server[i].site = 1;
		m->server[i].class = names[i > 0];
	}
	cr_assert_eq(map_usable(m, &fast, bytes), 10);
	map_free(m);
}
