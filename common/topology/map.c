#include "common/topology/map.h"

#include "common/base/mem.h"

struct map *map_new(unsigned servers_max)
{
	CHECK(servers_max <= SERVERS_MAX);
	return mem_new(sizeof(struct map) + servers_max * sizeof(struct map_server));
}

struct map *map_copy(const struct map *m, unsigned servers_max)
{
	struct map *copy = map_new(MAX(servers_max, m->servers));

	memcpy(copy, m, sizeof(*m) + m->servers * sizeof(m->server[0]));
	copy->rule = m->rules ? mem_dup(m->rule, m->rules * sizeof(*m->rule)) : NULL;
	return copy;
}

void map_free(struct map *m)
{
	if (m)
		mem_free(m->rule);
	mem_free(m);
}

const struct map_server *map_find_server(const struct map *m, server_id_t id)
{
	unsigned lo = 0, hi = m->servers;

	while (lo < hi) {
		unsigned mid = lo + (hi - lo) / 2;

		if (m->server[mid].id == id)
			return &m->server[mid];
		if (m->server[mid].id < id)
			lo = mid + 1;
		else
			hi = mid;
	}
	return NULL;
}

/* --- the sites of projects --- */

/* Where its rule is, or would be. */
static unsigned rule_at(const struct map *m, project_t project)
{
	unsigned lo = 0, hi = m->rules;

	while (lo < hi) {
		const unsigned mid = lo + (hi - lo) / 2;

		if (m->rule[mid].project < project)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

uint64_t map_project_sites(const struct map *m, project_t project)
{
	const unsigned at = project ? rule_at(m, project) : m->rules;

	return at < m->rules && m->rule[at].project == project ? m->rule[at].sites : SITES_ALL;
}

void map_set_project_sites(struct map *m, project_t project, uint64_t sites)
{
	const unsigned at = rule_at(m, project);

	if (at < m->rules && m->rule[at].project == project)
		memmove(m->rule + at, m->rule + at + 1, (--m->rules - at) * sizeof(*m->rule));
	if (sites == SITES_ALL)
		return;
	m->rule = mem_resize(m->rule, m->rules + 1, sizeof(*m->rule));
	memmove(m->rule + at + 1, m->rule + at, (m->rules++ - at) * sizeof(*m->rule));
	m->rule[at] = (struct map_rule){project, sites};
}

bool map_allows_site(const struct map *m, file_id_t file, uint16_t site)
{
	const uint64_t sites = map_project_sites(m, file_project(file));

	return site == 0 || sites == SITES_ALL || (site <= SITES_MAX && sites >> (site - 1) & 1);
}

bool map_allows(const struct map *m, file_id_t file, const uint16_t sites[SLOTS])
{
	for (unsigned k = 0; k < SLOTS; k++)
		if (!map_allows_site(m, file, sites[k]))
			return false;
	return true;
}
