/* The leader's estimate before it proposes a drain, from the space in heartbeats.
 *
 * It refuses only what cannot fit. Heartbeats do not tell data from promised space, so a server is taken to
 * have promised all that it can have. A server that is not heard has no data that counts, so a dead one can
 * always be drained. If a drain is accepted and does not fit after all, the movers stop before a disk is
 * full (access-server/volume/rpc/credits.c). */
#include "common/base/mem.h"
#include "common/topology/capacity.h"
#include "hint-server/admin/private.h"

#define UNLIMITED ((uint64_t)1 << 56)

static const char advice[] =
	"Add core servers or space and let rebalancing finish, or delete files and run distcloud trash purge";

struct site_sum {
	uint64_t leaves, stays;  /* bytes of replicas on servers that leave, and on those that stay */
	uint64_t weight;         /* of the servers that stay; 0: none does */
	uint64_t takes;          /* bytes that they can take together, until the first one is at its limit */
	server_id_t first;       /* that one */
	uint64_t first_takes;
};

struct estimate {
	struct hint *h;
	server_id_t server;      /* the order is for this server, or */
	uint16_t site;           /* for this site */
	unsigned writers;        /* access servers to which a core server may have promised space */
	bool incomplete;         /* a server in the map is not heard */
	struct site_sum of[SITES_MAX + 1];
};

static bool ordered(const struct estimate *e, server_id_t server, uint16_t site)
{
	return e->server ? server == e->server : site == e->site;
}

/* Bytes of replicas that the server has at least. */
static uint64_t data_of(const struct estimate *e, const struct sess *core)
{
	const uint64_t total = MIN(core->stats.total, UNLIMITED);
	const uint64_t promised = e->writers * capacity_promised(total);
	const uint64_t other = MIN(core->stats.free, total) + capacity_reserve(total) + promised;

	return total > other ? total - other : 0;
}

/* Servers whose earlier drain has not ended still need their share of the space. */
static void count_data(struct estimate *e)
{
	struct catalog_server s = {0};

	while (catalog_server_next(e->h->catalog, s.id, &s))
		e->writers += s.kind == SERVER_ACCESS && s.session;
	for (s.id = 0; catalog_server_next(e->h->catalog, s.id, &s);) {
		const struct sess *core = s.kind == SERVER_CORE ? space_heard(e->h, s.id) : NULL;
		const bool drained = s.flags & CATALOG_SERVER_DRAINED;

		if (!core || (drained && moves_done(e->h)))
			continue;
		if (drained || ordered(e, s.id, s.site))
			e->of[s.site].leaves += data_of(e, core);
		else
			e->of[s.site].stays += data_of(e, core);
	}
}

/* Within a site blocks are placed by weight, wherever the free space is. */
static void count_space(struct estimate *e)
{
	const struct map *map = catalog_map(e->h->catalog);

	for (unsigned i = 0; i < map->servers; i++) {
		const struct map_server *s = &map->server[i];

		e->of[s->site].weight += ordered(e, s->id, s->site) ? 0 : s->weight;
		e->of[s->site].takes = UNLIMITED;
	}
	for (unsigned i = 0; i < map->servers; i++) {
		const struct map_server *s = &map->server[i];
		const struct sess *core = space_heard(e->h, s->id);
		struct site_sum *sum = &e->of[s->site];
		uint64_t takes;
		double together;

		e->incomplete |= !core;
		if (!core || ordered(e, s->id, s->site))
			continue;
		takes = capacity_for_moves(core->stats.total, core->stats.free);
		together = (double)takes * (double)sum->weight / (double)s->weight;
		if (together >= (double)sum->takes)
			continue;
		sum->takes = (uint64_t)together;
		sum->first = s->id;
		sum->first_takes = takes;
	}
}

/* For people: a number, and its unit in *unit. */
static double scaled(uint64_t bytes, const char **unit)
{
	static const char *const units[] = {"MiB", "GiB", "TiB", "PiB"};
	double value = (double)bytes / (1 << 20);
	unsigned i = 0;

	for (; value >= 1024 && i + 1 < ARRAY_LEN(units); i++)
		value /= 1024;
	*unit = units[i];
	return value;
}

static char *refusal(uint64_t moves, const char *where, uint64_t takes, const struct site_sum *tightest)
{
	const char *unit[3];
	const double figure[3] = {scaled(moves, &unit[0]), scaled(takes, &unit[1]),
	                          scaled(tightest->first_takes, &unit[2])};

	return mem_printf("it does not fit: at least %.1f %s would have to move to %s, which can take %.1f %s; "
	                  "core server %u has space for only %.1f %s more before moves stop. %s",
	                  figure[0], unit[0], where, figure[1], unit[1], tightest->first, figure[2], unit[2],
	                  advice);
}

/* A site has one replica of a file, so it can take only what it lacks of a third of all data. Free space
 * beyond that does not help. */
static char *to_other_sites(const struct estimate *e)
{
	const struct site_sum *tightest = NULL;
	uint64_t all = 0, moves = 0, takes = 0;

	for (unsigned k = 1; k <= SITES_MAX; k++) {
		all += e->of[k].leaves + e->of[k].stays;
		moves += e->of[k].weight ? 0 : e->of[k].leaves;
	}
	for (unsigned k = 1; k <= SITES_MAX; k++) {
		const struct site_sum *s = &e->of[k];
		const uint64_t one = DIV_UP(all, SITES_WANTED), has = s->leaves + s->stays;
		const uint64_t lacks = e->incomplete ? moves : one - MIN(has, one);
		const uint64_t space = s->takes - MIN(s->leaves, s->takes);

		if (!s->weight)
			continue;
		takes += MIN(lacks, space);
		if (space < lacks && s->first && (!tightest || s->takes < tightest->takes))
			tightest = s;
	}
	return takes < moves && tightest ? refusal(moves, "other sites", takes, tightest) : NULL;
}

static bool any_heard(struct hint *h, const struct estimate *e)
{
	const struct map *map = catalog_map(h->catalog);

	for (unsigned i = 0; i < map->servers; i++)
		if (ordered(e, map->server[i].id, map->server[i].site) && space_heard(h, map->server[i].id))
			return true;
	return false;
}

/* True if files may get fewer replicas, or have two in another site than now: how much moves is not known. */
static bool changes_shape(struct hint *h, server_id_t server, uint16_t site)
{
	const struct map *map = catalog_map(h->catalog);
	const unsigned sites = catalog_safety_without(h->catalog, server, site).sites;

	return sites < SITES_WANTED &&
	       (!server ||
	        map_site_servers(map, map_find_server(map, server)->site) - 1 < SITES_WANTED + 1 - sites);
}

char *drain_does_not_fit(struct hint *h, server_id_t server, uint16_t site)
{
	struct estimate e = {.h = h, .server = server, .site = site};
	const struct site_sum *own;

	if (!h->leader->elected || !h->leader->ready || !any_heard(h, &e))
		return NULL;
	if ((server ? catalog_can_drain(h->catalog, server, DRAIN_CONFIRMED)
	            : catalog_can_drain_site(h->catalog, site, DRAIN_CONFIRMED)) != STATUS_OK ||
	    changes_shape(h, server, site))
		return NULL;
	count_data(&e);
	count_space(&e);
	own = &e.of[server ? map_find_server(catalog_map(h->catalog), server)->site : site];
	if (!own->weight)
		return to_other_sites(&e);
	if (own->leaves <= own->takes || !own->first)
		return NULL;
	return refusal(own->leaves, "the other core servers of its site", own->takes, own);
}
