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

struct map *map_without(const struct map *m, server_id_t server, uint16_t site)
{
	struct map *rest = map_copy(m, 0);

	rest->servers = 0;
	for (const struct map_server *s = m->server; s < m->server + m->servers; s++)
		if (s->id != server && s->site != site)
			rest->server[rest->servers++] = *s;
	return rest;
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

void map_put_server(struct map *m, const struct map_server *s)
{
	unsigned at = 0;

	while (at < m->servers && m->server[at].id < s->id)
		at++;
	if (at == m->servers || m->server[at].id != s->id)
		memmove(m->server + at + 1, m->server + at, (m->servers++ - at) * sizeof(*s));
	m->server[at] = *s;
}

uint32_t map_weight_of(uint64_t bytes)
{
	return (uint32_t)MIN(MAX(bytes >> 30, (uint64_t)1), (uint64_t)UINT32_MAX);
}

/* --- the rules of projects --- */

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

struct map_rule map_rule_of(const struct map *m, project_t project)
{
	const unsigned at = project ? rule_at(m, project) : m->rules;

	if (at < m->rules && m->rule[at].project == project)
		return m->rule[at];
	return (struct map_rule){.project = project, .sites = SITES_ALL};
}

uint64_t map_project_sites(const struct map *m, project_t project)
{
	return map_rule_of(m, project).sites;
}

void map_set_rule(struct map *m, const struct map_rule *rule)
{
	const unsigned at = rule_at(m, rule->project);

	if (at < m->rules && m->rule[at].project == rule->project)
		memmove(m->rule + at, m->rule + at + 1, (--m->rules - at) * sizeof(*m->rule));
	if (rule->sites == SITES_ALL && !rule->class.name[0] && !rule->former.name[0])
		return;
	m->rule = mem_resize(m->rule, m->rules + 1, sizeof(*m->rule));
	memmove(m->rule + at + 1, m->rule + at, (m->rules++ - at) * sizeof(*m->rule));
	m->rule[at] = *rule;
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
