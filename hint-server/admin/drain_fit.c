/* The leader's estimate before it proposes a drain, or a change to or from four copies, from the space in
 * heartbeats.
 *
 * It refuses only what cannot fit. Heartbeats do not tell data from promised space, so a server is taken to
 * have promised all that it can have. A server that is not heard has no data that counts, so a dead one can
 * always be drained. If a drain is accepted and does not fit after all, the movers stop before a disk is
 * full (access-server/volume/rpc/credits.c). */
#include "common/base/mem.h"
#include "common/topology/capacity.h"
#include "common/topology/shares.h"
#include "common/topology/usable.h"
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

uint64_t fit_all_data(struct hint *h)
{
	struct estimate e = {.h = h};
	uint64_t all = 0;

	count_data(&e);
	for (unsigned k = 1; k <= SITES_MAX; k++)
		all += e.of[k].leaves + e.of[k].stays;
	return all;
}

/* How much of the leaving data its site can take until this server is at its limit. `now` and `then` are its
 * shares of the site's data before and after the drain.
 *
 * Placement ignores where the free space is. But a server also sheds blocks to a disk that was added since its
 * files were placed. And where a site has several replicas of a block, it may get none of those that leave. */
static double site_takes(const struct estimate *e, const struct map_server *s, const struct sess *core,
                         struct server_share now, struct server_share then)
{
	const struct site_sum *sum = &e->of[s->site];
	const double takes = (double)capacity_for_moves(core->stats.total, core->stats.free);
	const double by_weight = takes * (double)sum->weight / (double)s->weight;

	if (then.least <= 0 || (then.samples > 0 && then.samples == now.samples))
		return (double)UNLIMITED;
	const double once_spread = ((double)data_of(e, core) + takes) / then.least - (double)sum->stays;

	return then.samples > 0 || catalog_has_old_maps(e->h->catalog) ? MAX(once_spread, 0.0) : by_weight;
}

static void count_space(struct estimate *e)
{
	const struct map *map = catalog_map(e->h->catalog);
	struct map *then = map_without(map, e->server, e->server ? 0 : e->site);
	struct server_share *before = map_shares(map, NULL), *after = map_shares(then, NULL);

	for (unsigned i = 0; i < map->servers; i++) {
		const struct map_server *s = &map->server[i];

		e->of[s->site].weight += ordered(e, s->id, s->site) ? 0 : s->weight;
		e->of[s->site].takes = UNLIMITED;
	}
	for (unsigned i = 0; i < map->servers; i++) {
		const struct map_server *s = &map->server[i];
		const struct sess *core = space_heard(e->h, s->id);
		struct site_sum *sum = &e->of[s->site];
		double together;

		e->incomplete |= !core;
		if (!core || ordered(e, s->id, s->site))
			continue;
		together = site_takes(e, s, core, before[i],
		                      after[map_find_server(then, s->id) - then->server]);
		if (together >= (double)sum->takes)
			continue;
		sum->takes = (uint64_t)together;
		sum->first = s->id;
		sum->first_takes = capacity_for_moves(core->stats.total, core->stats.free);
	}
	mem_free(before);
	mem_free(after);
	map_free(then);
}

double fit_scaled(uint64_t bytes, const char **unit)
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
	const double figure[3] = {fit_scaled(moves, &unit[0]), fit_scaled(takes, &unit[1]),
	                          fit_scaled(tightest->first_takes, &unit[2])};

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

/* --- four copies: each site needs all data, so what counts is how much its disks hold in all --- */

static uint64_t site_bit(uint16_t site)
{
	return (uint64_t)1 << (site - 1);
}

/* One copy of the files that may use all these sites, if the servers that are heard have `copies` of each. */
static uint64_t file_bytes(const struct estimate *e, uint64_t sites, unsigned copies)
{
	const struct map *map = catalog_map(e->h->catalog);
	struct project_usage u;
	uint64_t all = 0;

	for (unsigned k = 1; k <= SITES_MAX; k++)
		all += e->of[k].leaves + e->of[k].stays;
	for (const struct map_rule *r = map->rule; r < map->rule + map->rules; r++) {
		if ((r->sites & sites) == sites)
			continue;
		catalog_usage(e->h->catalog, r->project, &u);
		all -= MIN(all, u.pages * PAGE_BYTES * map_safety_in(map, r->sites).copies);
	}
	return all / copies;
}

/* NULL if the site can hold its copies of so much data by the map `then`. Other servers set no limit. */
static char *site_too_small(const struct estimate *e, const struct map *then, uint16_t site, uint64_t data,
                            const char *remedy)
{
	uint64_t *bytes = mem_new_array(then->servers, sizeof(*bytes)), holds;
	const char *unit[2];

	for (unsigned i = 0; i < then->servers; i++) {
		const struct sess *core = space_heard(e->h, then->server[i].id);

		bytes[i] = data;
		if (core && then->server[i].site == site)
			bytes[i] = data_of(e, core) + capacity_for_moves(core->stats.total, core->stats.free);
	}
	holds = map_usable(then, &(struct map_rule){.sites = SITES_ALL}, bytes);
	mem_free(bytes);
	if (holds >= data)
		return NULL;
	const double figure[2] = {fit_scaled(data, &unit[0]), fit_scaled(holds, &unit[1])};

	return mem_printf("it does not fit: the files have about %.1f %s, and %s can hold %s of only %.1f %s "
	                  "before moves stop. %s",
	                  figure[0], unit[0], hint_site_name(e->h, site),
	                  map_has_four_copies(then) ? "two copies" : "a copy", figure[1], unit[1], remedy);
}

/* For the two sites of `then`, or with `only` for that one. */
static char *rooms_too_small(const struct estimate *e, const struct map *then, uint16_t only, unsigned copies,
                             const char *remedy)
{
	uint64_t sites = 0;
	char *text = NULL;

	if (map_has_classes(then))
		return classes_do_not_fit(e->h, then, 0, NULL);
	for (unsigned i = 0; i < then->servers; i++)
		sites |= site_bit(then->server[i].site);
	for (uint16_t site = 1; site <= SITES_MAX && !text; site++)
		if (sites & site_bit(site) && (!only || site == only))
			text = site_too_small(e, then, site, file_bytes(e, sites, copies), remedy);
	return text;
}

static char *one_not_heard(struct hint *h, const struct map *then)
{
	for (const struct map_server *s = then->server; s < then->server + then->servers; s++)
		if (!space_heard(h, s->id))
			return mem_printf("core server %u is not heard, so it is not known whether the data "
			                  "fits: start it, or if it is gone for good, run distcloud server "
			                  "%s %u", s->id,
			                  map_find_server(catalog_map(h->catalog), s->id) ? "drain" : "forget",
			                  s->id);
	return NULL;
}

char *four_copies_do_not_fit(struct hint *h)
{
	struct map *then = map_copy(catalog_map(h->catalog), 0);
	struct estimate e = {.h = h};
	char *text = NULL;

	then->four_copies = true;
	count_data(&e);
	if (map_has_four_copies(then) && !(text = one_not_heard(h, then)))
		text = rooms_too_small(&e, then, 0, SITES_WANTED, advice);
	map_free(then);
	return text;
}

char *third_site_does_not_fit(struct hint *h, server_id_t server, uint16_t site)
{
	const unsigned copies = moves_have_four_copies(h) ? SLOTS : SITES_WANTED;
	struct map *then = map_copy(catalog_map(h->catalog), SERVERS_MAX);
	struct estimate e = {.h = h, .server = server, .site = site};
	struct catalog_server s = {0};
	char *text;

	while (then->servers < SERVERS_MAX && catalog_server_next(h->catalog, s.id, &s))
		if (s.kind == SERVER_CORE && ordered(&e, s.id, s.site))
			map_put_server(then, &(struct map_server){.id = s.id, .site = site,
			                                          .weight = map_weight_of(s.total),
			                                          .class = catalog_class(h->catalog, s.id)});
	count_data(&e);
	text = one_not_heard(h, then);
	if (!text && map_has_classes(then))
		text = classes_do_not_fit(h, then, 0, NULL);
	else if (!text)
		text = site_too_small(&e, then, site, file_bytes(&e, site_bit(site), copies),
		                      "Add disks there, or delete files and run distcloud trash purge; "
		                      "distcloud site restore takes all disks of a site into use together");
	map_free(then);
	return text;
}

/* For a drain after which files have four copies. A third site is estimated even if it is dead, since the
 * other two need twice the space then. Files that have not reached it yet still have their four copies. */
static char *too_small_for_four(const struct estimate *e, uint16_t site)
{
	const struct map *map = catalog_map(e->h->catalog);
	const bool heard = any_heard(e->h, e), growing = e->h->leader->jobs.moves.left.grow > 0;
	struct map *then = map_without(map, e->server, e->server ? 0 : e->site);
	char *text = NULL;

	if (map_has_four_copies(then) && !map_has_four_copies(map))
		text = rooms_too_small(e, then, 0, growing ? SLOTS : heard ? SITES_WANTED : SITES_WANTED - 1,
		                       "Add space there, delete files and run distcloud trash purge, or first "
		                       "run distcloud policy set --copies 3 --accept-less-safety");
	else if (map_has_four_copies(then) && heard)
		text = rooms_too_small(e, then, site, SLOTS, advice);
	map_free(then);
	return text;
}

/* --- a drain --- */

static char *too_small_by_class(struct hint *h, server_id_t server, uint16_t site)
{
	struct map *then = map_without(catalog_map(h->catalog), server, site);
	char *text = classes_do_not_fit(h, then, 0, NULL);

	map_free(then);
	return text;
}

char *drain_does_not_fit(struct hint *h, server_id_t server, uint16_t site)
{
	struct estimate e = {.h = h, .server = server, .site = site};
	const struct map_server *one = map_find_server(catalog_map(h->catalog), server);
	const struct site_sum *own;
	char *text;

	if (!h->leader->elected || !h->leader->ready)
		return NULL;
	if ((server ? catalog_can_drain(h->catalog, server, DRAIN_CONFIRMED)
	            : catalog_can_drain_site(h->catalog, site, DRAIN_CONFIRMED)) != STATUS_OK)
		return NULL;
	count_data(&e);
	text = too_small_for_four(&e, one ? one->site : site);
	if (text || !any_heard(h, &e) || changes_shape(h, server, site))
		return text;
	if (map_has_classes(catalog_map(h->catalog)))
		return too_small_by_class(h, server, site);
	count_space(&e);
	own = &e.of[one ? one->site : site];
	if (!own->weight)
		return to_other_sites(&e);
	if (own->leaves <= own->takes || !own->first)
		return NULL;
	return refusal(own->leaves, "the other core servers of its site", own->takes, own);
}
