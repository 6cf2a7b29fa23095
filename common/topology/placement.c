#include "common/topology/quorums.h"

#include "common/base/bytes.h"
#include "common/topology/classes.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#define FRACTION_BITS 32

/* -log2(x / 2^64) in units of 2^-32, x > 0, by repeated squaring (Knuth, TAOCP 1, 1.2.2). Integers
 * only: replica sites are stored by every voter for itself, and a libm differs in its last bit. */
static uint64_t minus_log2(uint64_t x)
{
	unsigned zeros = (unsigned)__builtin_clzll(x);
	uint64_t m = x << zeros; /* in [1, 2), 63 bits behind the point */
	uint64_t log = 0;

	for (unsigned i = 0; i < FRACTION_BITS; i++) {
		unsigned __int128 square = (unsigned __int128)m * m;
		bool two = (square >> 127) != 0;

		m = (uint64_t)(square >> (two ? 64 : 63));
		log = log << 1 | two;
	}
	return ((uint64_t)(zeros + 1) << FRACTION_BITS) - log;
}

static inline uint64_t draw(uint64_t who, file_id_t file, uint64_t block)
{
	uint8_t key[24];

	put_u64le(key, who);
	put_u64le(key + 8, file);
	put_u64le(key + 16, block);
	return XXH3_64bits(key, sizeof(key)) | 1;
}

/* Cost of `who` for (file, block): the lowest wins. -ln(h) / w with h uniform in (0, 1) gives each
 * a share in proportion to its weight, and a change of one weight moves only what it must. */
static uint64_t cost(uint64_t who, uint32_t weight, file_id_t file, uint64_t block)
{
	return (minus_log2(draw(who, file, block)) << 24) / weight;
}

/* Never more than cost(), and close to it where that is low: -log2(h) >= (1 - h) / ln 2, and 1 / ln 2 > 1.44.
 * minus_log2() only errs upwards, and the margin covers any rounding. An integer division would take longer
 * than the hash. */
static uint64_t cost_floor(uint64_t who, uint32_t weight, file_id_t file, uint64_t block)
{
	const uint32_t rest = (uint32_t)(~draw(who, file, block) >> FRACTION_BITS);

	return (uint64_t)(int64_t)(rest * (1.44 * (1 << 24)) / weight);
}

/* Weight of a site: that of its core servers of the file's class, or of all if it has none of those. */
static uint32_t site_weight(const struct map *m, file_id_t file, uint16_t site)
{
	const struct map_rule rule = map_rule_of(m, file_project(file));
	uint64_t all = 0, of_class = 0;

	for (const struct map_server *s = m->server; s < m->server + m->servers; s++) {
		if (s->site != site)
			continue;
		all += s->weight;
		of_class += class_same(&s->class, &rule.class) ? s->weight : 0;
	}
	return (uint32_t)MIN(of_class ? of_class : all, (uint64_t)UINT32_MAX);
}

uint16_t map_best_site(const struct map *m, file_id_t file, const uint16_t *but, unsigned n)
{
	uint64_t best_cost = UINT64_MAX;
	uint16_t best = 0;

	for (unsigned i = 0; i < m->sites; i++) {
		uint16_t site = m->site[i].id;
		uint32_t weight = site_weight(m, file, site);
		bool taken = weight == 0 || !map_allows_site(m, file, site);

		for (unsigned j = 0; j < n; j++)
			taken = taken || but[j] == site;
		if (taken)
			continue;
		uint64_t c = cost((uint64_t)1 << 32 | site, weight, file, 0);

		if (c < best_cost) {
			best_cost = c;
			best = site;
		}
	}
	return best;
}

/* --- the sites of a file --- */

/* 2: the site has a machine without a replica of the block. 1: only a disk. 0: neither. */
static unsigned spare_in(const struct map *m, const uint16_t sites[SLOTS], uint16_t site)
{
	const unsigned used = slots_count(slots_in_site(sites, site));
	const struct map_server *machine[SITES_WANTED];

	return used < map_site_machines(m, site, machine) ? 2 : used < map_site_servers(m, site);
}

/* Fewer than three sites have servers: the one that gets another replica; 0: none has a disk left. */
static uint16_t repeat_site(const struct map *m, const uint16_t now[SLOTS], const uint16_t out[SLOTS])
{
	unsigned best_score = 0;
	uint16_t best = 0;

	for (unsigned k = 0; k < SLOTS && out[k]; k++) {
		const unsigned spare = spare_in(m, out, out[k]);
		const unsigned score = 2 * spare + (slots_count(slots_in_site(now, out[k])) > 1);

		if (spare && score > best_score) {
			best_score = score;
			best = out[k];
		}
	}
	return best;
}

static bool same_sites(const uint16_t a[SLOTS], const uint16_t b[SLOTS])
{
	for (unsigned k = 0; k < SLOTS; k++)
		if (slots_count(slots_in_site(a, a[k])) != slots_count(slots_in_site(b, a[k])))
			return false;
	return true;
}

const uint16_t *map_slots(const struct map *m, uint16_t sites[SLOTS])
{
	sites[SITES_WANTED] = m && map_has_four_copies(m) ? sites_fourth(sites) : 0;
	return sites;
}

static void fit_stored(const struct map *m, file_id_t file, const uint16_t now[SLOTS], uint16_t out[SLOTS])
{
	unsigned n = 0;

	memset(out, 0, sizeof(uint16_t[SLOTS]));
	for (unsigned k = 0; k < SLOTS; k++)
		if (now[k] && !slots_in_site(out, now[k]) && map_site_servers(m, now[k]) > 0 &&
		    map_allows_site(m, file, now[k]))
			out[n++] = now[k];
	while (n < SITES_WANTED && (out[n] = map_best_site(m, file, out, n)) != 0)
		n++;
	while (n < SITES_WANTED && (out[n] = repeat_site(m, now, out)) != 0)
		n++;
	if (same_sites(now, out))
		memcpy(out, now, sizeof(uint16_t[SLOTS]));
}

/* The holder and the catalog must come to the same result, so only the stored sites count. */
void map_fit_sites(const struct map *m, file_id_t file, const uint16_t now[SLOTS], uint16_t out[SLOTS])
{
	uint16_t stored[SLOTS] = {0};

	memcpy(stored, now, sizeof(uint16_t[SITES_WANTED]));
	fit_stored(m, file, stored, out);
	(void)map_slots(m, out);
}

int map_choose_sites(const struct map *m, file_id_t file, uint16_t home, uint16_t out[SLOTS])
{
	map_fit_sites(m, file, (uint16_t[SLOTS]){home}, out);
	return out[0] ? 0 : -ENOSPC;
}

/* --- the servers of a block --- */

/* One more replica of a block in a site. */
struct choice {
	uint16_t site;
	file_id_t file;
	uint64_t block;
	const struct map_server *const *chosen;
	unsigned n;
	const struct disk_class *class;
};

/* A machine of its own comes before the class. */
enum fitness { BEST, OTHER_CLASS, SHARED_MACHINE, SHARED_AND_OTHER, UNFIT };

static inline enum fitness fitness(const struct choice *c, const struct map_server *s)
{
	bool shared = false;

	if (s->site != c->site)
		return UNFIT;
	for (unsigned k = 0; k < c->n; k++) {
		if (s == c->chosen[k])
			return UNFIT;
		shared = shared || map_same_machine(s, c->chosen[k]);
	}
	if (class_same(&s->class, c->class))
		return shared ? SHARED_MACHINE : BEST;
	return shared ? SHARED_AND_OTHER : OTHER_CLASS;
}

/* Of the fittest servers, the one with the lowest cost_floor(). *others: no other one of them costs less. */
static const struct map_server *favourite(const struct map *m, const struct choice *c, uint64_t *others)
{
	const struct map_server *best = NULL;
	enum fitness best_fit = SHARED_AND_OTHER;
	uint64_t least = UINT64_MAX;

	*others = UINT64_MAX;
	for (const struct map_server *s = m->server; s < m->server + m->servers; s++) {
		const enum fitness fit = fitness(c, s);
		uint64_t floor;

		if (fit > best_fit)
			continue;
		if (fit < best_fit)
			*others = least = UINT64_MAX;
		best_fit = fit;
		floor = cost_floor(s->id, s->weight, c->file, c->block);
		*others = MIN(*others, MAX(floor, least));
		best = floor < least ? s : best;
		least = MIN(least, floor);
	}
	return best;
}

/* The server of the lowest cost, on another machine if there is one; of equal ones the first. The logarithm
 * takes as long as dozens of hashes, so it is taken only for those that can still win. */
static const struct map_server *next_best(const struct map *m, const struct choice *c)
{
	uint64_t others, least;
	const struct map_server *first = favourite(m, c, &others), *best = first;

	if (!first || others == UINT64_MAX) /* it has no rival */
		return first;
	least = cost(first->id, first->weight, c->file, c->block);
	for (const struct map_server *s = m->server; others <= least && s < m->server + m->servers; s++) {
		uint64_t its;

		if (s == first || fitness(c, s) != fitness(c, first) ||
		    cost_floor(s->id, s->weight, c->file, c->block) > least)
			continue;
		its = cost(s->id, s->weight, c->file, c->block);
		if (its < least || (its == least && s < best)) {
			best = s;
			least = its;
		}
	}
	return best;
}

/* Quorums name slots, so in a site with two machines the slots of all blocks lie alike: two are in the order of
 * the machines' names, and of three the first and the last share a machine. The only two servers of a single
 * machine are in the order of their ids. */
static void order_by_machine(const struct map *m, const struct map_server **chosen, unsigned n)
{
	const struct map_server *machine[SITES_WANTED], *first = chosen[0];
	const unsigned machines = n > 1 ? map_site_machines(m, first->site, machine) : 0;
	bool swap = false;

	if (machines == 2 && n == 2)
		swap = machine[0]->machine[0] && !map_same_machine(first, machine[0]);
	else if (machines == 2)
		swap = !map_same_machine(first, chosen[2]);
	else if (machines == 1 && map_site_servers(m, first->site) == 2)
		swap = first != machine[0];
	if (swap) {
		chosen[0] = chosen[1];
		chosen[1] = first;
	}
}

int map_place(const struct map *m, const uint16_t sites[SLOTS], file_id_t file, uint64_t block,
              server_id_t out[SLOTS])
{
	const struct map_rule rule = map_rule_of(m, file_project(file));

	memset(out, 0, sizeof(server_id_t[SLOTS]));
	for (unsigned i = 0; i < SLOTS; i++) {
		const unsigned slots = slots_in_site(sites, sites[i]);
		const struct map_server *chosen[SLOTS] = {0};
		unsigned n;

		if (!sites[i] || out[i])
			continue;
		for (n = 0; n < slots_count(slots); n++) {
			const struct disk_class *class = map_class_wanted(m, &rule, sites[i], n);

			chosen[n] = next_best(m, &(struct choice){sites[i], file, block, chosen, n, class});
			if (!chosen[n])
				return -ENOENT;
		}
		order_by_machine(m, chosen, n);
		for (unsigned k = SLOTS; k-- > i;)
			if (slots >> k & 1)
				out[k] = chosen[--n]->id;
	}
	return out[0] ? 0 : -ENOENT;
}
