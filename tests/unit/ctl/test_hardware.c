/* What distcloud check says of disks and memory. */
#include <criterion/criterion.h>
#include <criterion/redirect.h>
#include <stdio.h>

#include "cli/host/hardware.h"
#include "common/topology/map.h"

#define TIB ((uint64_t)1 << 40)
#define GIB ((uint64_t)1 << 30)

/* A letter for each finding: cut short, offer, two replicas, memory. */
static const char *findings(const struct hardware *h)
{
	static const char *const words[] = {"at most 16.0 TiB", "can use the rest", "can hold two", "far too"};
	static char letters[16];
	const json_t *text;
	struct report r;
	size_t i, n = 0;

	report_begin(&r, "conf", false);
	hardware_judge(h, &r);
	json_array_foreach(json_object_get(r.root, "notices"), i, text)
		for (unsigned k = 0; k < ARRAY_LEN(words); k++)
			if (strstr(json_string_value(text), words[k]))
				letters[n++] = "cotm"[k];
	letters[n] = '\0';
	cr_assert_eq(report_end(&r), CTL_OK);
	return letters;
}

/* Two characters for each core server: its site and its machine. */
static struct map *map_of(const char *servers)
{
	struct map *m = map_new(8);

	for (m->sites = 0; m->sites < 4; m->sites++)
		m->site[m->sites].id = (uint16_t)(m->sites + 1);
	for (const char *s = servers; *s; s += 2, m->servers++)
		m->server[m->servers] = (struct map_server){
			.id = m->servers + 1, .site = (uint16_t)(s[0] - '0'), .weight = 1, .machine = {s[1]}};
	return m;
}

static bool doubles_on_first_machine(const struct map *m)
{
	for (uint64_t n = 1; n <= 200; n++) {
		uint16_t sites[REPLICAS];
		server_id_t server[REPLICAS];
		unsigned here = 0;

		cr_assert_eq(map_choose_sites(m, n, (uint16_t)(n % 3), sites), 0);
		cr_assert_eq(map_place(m, sites, n, n, server), 0);
		for (unsigned k = 0; k < REPLICAS; k++)
			here += server[k] && map_same_machine(map_find_server(m, server[k]), &m->server[0]);
		if (here > 1)
			return true;
	}
	return false;
}

TestSuite(hardware, .init = cr_redirect_stderr);

Test(hardware, names_a_disk_that_is_cut_short)
{
	struct hardware h = {.disk = {{"/a", 1, 0, 7, 16 * TIB}}, .disks = 1};

	cr_assert_str_eq(findings(&h), "");
	h.disk[0].bytes = 22 * TIB;
	cr_assert_str_eq(findings(&h), "c");
	h.disk[0].capacity = 20 * TIB;
	cr_assert_str_eq(findings(&h), "c");
	h.disk[0].capacity = 16 * TIB;
	cr_assert_str_eq(findings(&h), "");
}

Test(hardware, offers_a_second_server_only_where_placement_keeps_replicas_apart)
{
	static const struct {
		const char *servers;
		bool safe;
	} shapes[] = {{"1a1a", false},      {"1a1a1b", false},  {"1a1a2b", false},  {"1a1a2b2b", false},
	              {"1a1a1b1c", true},   {"1a1a1b2c", true}, {"1a1a2b2c", true}, {"1a1a2b3c", true}};

	for (unsigned i = 0; i < ARRAY_LEN(shapes); i++) {
		struct map *m = map_of(shapes[i].servers);
		struct hardware h = {
			.disk = {{"/a", 1, 0, 7, 22 * TIB}, {"/b", 1, 0, 7, 22 * TIB}}, .disks = 1, .map = m};

		cr_assert_eq(doubles_on_first_machine(m), !shapes[i].safe, "%s", shapes[i].servers);
		cr_assert_str_eq(findings(&h), shapes[i].safe ? "co" : "c", "%s", shapes[i].servers);
		h.disks = 2;
		cr_assert_str_eq(findings(&h), shapes[i].safe ? "" : "t", "%s", shapes[i].servers);
		map_free(m);
	}
}

Test(hardware, counts_the_projects_that_may_use_the_site)
{
	struct map *m = map_of("1a2b3c");
	const struct hardware h = {.disk = {{"/a", 1, 0, 7, 22 * TIB}}, .disks = 1, .map = m};

	map_set_project_sites(m, 5, 6);
	cr_assert_str_eq(findings(&h), "co");
	map_set_project_sites(m, 6, 3);
	cr_assert_str_eq(findings(&h), "c");
	map_free(m);
}

Test(hardware, weighs_memory_against_what_can_be_stored)
{
	struct hardware h = {
		.disk = {{"/a", 1, 0, 7, 8 * TIB}, {"/b", 1, 0, 8, 8 * TIB}}, .disks = 2, .memory = 15 * GIB};

	cr_assert_str_eq(findings(&h), "m");
	h.disk[1].device = 7;
	cr_assert_str_eq(findings(&h), "t");
	h.disk[1].device = 8;
	h.disk[1].capacity = 7 * TIB;
	cr_assert_str_eq(findings(&h), "");
}
