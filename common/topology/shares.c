#include "common/topology/shares.h"

#include "common/base/mem.h"
#include "common/topology/classes.h"

#define SAMPLES 512u
#define DEVIATIONS 4

struct replica_range map_replica_range(const struct map *m, uint16_t site)
{
	const struct map_safety safety = map_safety(m);
	const unsigned here = map_site_servers(m, site), most = MIN(here, 2u);

	if (safety.sites == 1)
		return (struct replica_range){safety.copies, safety.copies};
	if (safety.sites == SITES_WANTED)
		return (struct replica_range){1, 1};
	return (struct replica_range){safety.copies == SLOTS || m->servers - here == 1 ? most : 1, most};
}

/* The part of all blocks that a server has. Among many disks each gets few samples, so its weight decides
 * unless they contradict that beyond their noise. */
static double part_of_blocks(double by_weight, unsigned samples)
{
	const double gap = samples - by_weight * SAMPLES, variance = SAMPLES * by_weight * (1 - by_weight);

	return gap * gap > DEVIATIONS * DEVIATIONS * variance ? (double)samples / SAMPLES : by_weight;
}

/* `site` has only the servers of one site. */
static void add_shares(const struct map *m, const struct map *site, unsigned replicas, struct server_share *out)
{
	unsigned *samples = mem_new_array(site->servers, sizeof(*samples));
	uint16_t slots[SLOTS] = {0};
	server_id_t id[SLOTS];
	double weight = 0;

	for (unsigned k = 0; k < replicas; k++)
		slots[k] = site->server[0].site;
	for (unsigned block = 0; block < SAMPLES && replicas > 1; block++) {
		CHECK(map_place(site, slots, FILE_ROOT, block, id) == 0);
		for (unsigned k = 0; k < replicas; k++)
			samples[map_find_server(site, id[k]) - site->server]++;
	}
	for (unsigned i = 0; i < site->servers; i++)
		weight += site->server[i].weight;
	for (unsigned i = 0; i < site->servers; i++) {
		struct server_share *s = &out[map_find_server(m, site->server[i].id) - m->server];
		double share = site->server[i].weight / weight;

		if (replicas > 1)
			share = part_of_blocks(share * replicas, samples[i]) / replicas;
		s->least = s->most > 0 ? MIN(s->least, share) : share;
		s->most = MAX(s->most, share);
		s->samples += samples[i];
	}
	mem_free(samples);
}

struct server_share *map_shares(const struct map *m, const struct disk_class *class)
{
	struct server_share *shares = mem_new_array(m->servers + 1, sizeof(*shares));
	struct map *one = map_new(m->servers);

	for (const struct map_site *site = m->site; site < m->site + m->sites; site++) {
		struct replica_range r = map_replica_range(m, site->id);

		one->servers = 0;
		for (const struct map_server *s = m->server; s < m->server + m->servers; s++) {
			if (s->site != site->id || (class && !class_same(&s->class, class)))
				continue;
			one->server[one->servers] = *s;
			one->server[one->servers++].class = CLASS_DEFAULT;
		}
		if (one->servers < map_site_servers(m, site->id))
			r.least = 1; /* a machine that lacks the class may have the others */
		for (unsigned replicas = r.least; replicas <= MIN(r.most, one->servers); replicas++)
			add_shares(m, one, replicas, shares);
	}
	map_free(one);
	return shares;
}
