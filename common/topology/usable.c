#include "common/topology/usable.h"

#include "common/base/mem.h"
#include "common/topology/classes.h"
#include "common/topology/quorums.h"

/* The most data of which these places can hold so many copies, none of them two. Any j of them hold j copies at
 * best, and the others need room for the rest. Reorders them. */
static uint64_t fits(uint64_t *place, unsigned n, unsigned copies)
{
	uint64_t rest = 0, most = UINT64_MAX;

	for (unsigned i = 0; i < n; i++)
		rest += place[i];
	for (unsigned j = 0; j < copies; j++) {
		unsigned largest = j;

		most = MIN(most, rest / (copies - j));
		if (j == n)
			break;
		for (unsigned i = j; i < n; i++)
			largest = place[i] > place[largest] ? i : largest;
		rest -= place[largest];
		place[largest] = place[j];
	}
	return most;
}

static uint64_t one_copy(const struct map *m, uint16_t site, const uint64_t *bytes)
{
	uint64_t weight = 0, most = UINT64_MAX;

	for (unsigned i = 0; i < m->servers; i++)
		weight += m->server[i].site == site ? m->server[i].weight : 0;
	for (unsigned i = 0; i < m->servers; i++)
		if (m->server[i].site == site)
			most = (uint64_t)MIN((unsigned __int128)most,
			                     (unsigned __int128)bytes[i] * weight / m->server[i].weight);
	return weight ? most : 0;
}

static uint64_t several_copies(const struct map *m, uint16_t site, const uint64_t *bytes, unsigned copies)
{
	uint64_t *disk = mem_new_array(2 * m->servers, sizeof(*disk)), *machine = disk + m->servers, most;
	unsigned disks = 0, machines = 0;

	for (unsigned i = 0; i < m->servers; i++) {
		unsigned first = 0;

		if (m->server[i].site != site)
			continue;
		while (first < i &&
		       (m->server[first].site != site || !map_same_machine(&m->server[first], &m->server[i])))
			first++;
		disk[disks++] = bytes[i];
		machine[first] += bytes[i];
		machines += first == i;
	}
	most = MIN(fits(disk, disks, copies), fits(machine, m->servers, MIN(machines, copies)));
	mem_free(disk);
	return most;
}

static uint64_t in_sites(const struct map *m, const uint16_t site[SLOTS], const uint64_t *bytes)
{
	uint64_t most = UINT64_MAX;

	for (unsigned k = 0; k < SLOTS && site[k]; k++) {
		const unsigned copies = slots_count(slots_in_site(site, site[k]));

		most = MIN(most, copies > 1 ? several_copies(m, site[k], bytes, copies)
		                            : one_copy(m, site[k], bytes));
	}
	return most;
}

static uint64_t on_all_servers(const struct map *m, const uint64_t *bytes)
{
	uint64_t room[SITES_MAX], most = UINT64_MAX;
	uint16_t id[SITES_MAX], site[SLOTS];
	unsigned n = 0;

	for (unsigned i = 0; i < m->sites; i++) {
		id[n] = m->site[i].id;
		room[n] = one_copy(m, id[n], bytes);
		n += map_site_servers(m, id[n]) > 0;
	}
	if (n >= SITES_WANTED)
		return fits(room, n, SITES_WANTED);
	for (unsigned i = 0; i < n; i++)
		if (map_choose_sites(m, FILE_ROOT, id[i], site) == 0)
			most = MIN(most, in_sites(m, site, bytes));
	return n ? most : 0;
}

/* Where a site has a class on too few machines, each of these gets a copy of every block. */
static uint64_t machine_limit(const struct map *m, const struct map_server *s, const uint64_t *bytes)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i < m->servers; i++)
		if (class_same(&m->server[i].class, &s->class) && map_same_machine(&m->server[i], s))
			sum += bytes[i];
	return sum;
}

uint64_t map_usable(const struct map *m, const struct map_rule *rule, const uint64_t *bytes)
{
	uint64_t *theirs = mem_new_array(m->servers + 1, sizeof(*theirs)), most = UINT64_MAX, lacking = 0;
	struct map *used = map_copy(m, 0);

	for (const struct map_site *s = m->site; s < m->site + m->sites; s++)
		if (map_outside_class(m, rule, s->id) > 0)
			lacking |= (uint64_t)1 << (s->id - 1);
	used->servers = 0;
	used->four_copies = map_has_four_copies(m);
	for (const struct map_server *s = m->server; s < m->server + m->servers; s++) {
		const bool lacks = lacking >> (s->site - 1) & 1, of_class = class_same(&s->class, &rule->class);

		if ((!of_class && !lacks) || !map_server_serves(m, rule, s))
			continue;
		if (of_class && lacks)
			most = MIN(most, machine_limit(m, s, bytes));
		theirs[used->servers] = bytes[s - m->server];
		used->server[used->servers++] = *s;
	}
	most = MIN(most, on_all_servers(used, theirs));
	map_free(used);
	mem_free(theirs);
	return most;
}
