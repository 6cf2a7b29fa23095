/* Only the catalog knew whether a move took place: the new servers look the same a moment before and after it.
 * But it does not matter. Any layout will do in which a recovery finds the newest version of every block. So
 * each one that the file may have had is tried against the disks' lists, and the best is taken. */
#include "common/topology/inference.h"

#include "common/base/mem.h"

#include <stdlib.h>

#define TRIED_MAX 256 /* sets of sites, for each map */

const struct disk_listing *infer_listing_of(const struct file_evidence *e, server_id_t id)
{
	const struct disk_listing *found = NULL;

	for (unsigned i = 0; i < e->listings && !(found && found->file.complete); i++)
		if (e->listing[i].server == id)
			found = &e->listing[i];
	return found;
}

static int by_number(const void *a, const void *b)
{
	const uint64_t x = ((const struct inventory_block *)a)->no, y = ((const struct inventory_block *)b)->no;

	return x < y ? -1 : x > y;
}

const struct inventory_block *infer_find(const struct inventory_block *list, size_t blocks, uint64_t no)
{
	return blocks ? bsearch(&(struct inventory_block){.no = no}, list, blocks, sizeof(*list), by_number)
	              : NULL;
}

/* --- as a recovery would see it --- */

enum server_state { SERVER_ABSENT, SERVER_BLANK, SERVER_UNAWARE, SERVER_COMPLETE };

/* As in file_complete() and file_take_placement() of the core server. */
bool infer_is_complete(file_id_t ino, const struct inventory_file *record, file_id_t complete_from,
                       uint32_t moved)
{
	if (record)
		return record->complete && placement_moved(record->map) >= moved;
	return moved == 0 && file_order(ino) > complete_from;
}

static enum server_state state_of(const struct file_evidence *e, server_id_t id, uint32_t moved)
{
	const struct disk_listing *h = infer_listing_of(e, id);
	file_id_t complete_from;

	if (!e->is_present(e->ctx, id, &complete_from))
		return SERVER_ABSENT;
	if (!infer_is_complete(e->ino, h ? &h->file : NULL, complete_from, moved))
		return SERVER_BLANK;
	return h ? SERVER_COMPLETE : SERVER_UNAWARE;
}

static uint32_t moved_of(const struct inferred_layout *l, uint16_t site)
{
	const unsigned slots = slots_in_site(l->site, site);

	CHECK(slots);
	return l->moved[__builtin_ctz(slots)];
}

static struct inventory_block block_at(const struct disk_listing *h, uint64_t no)
{
	const struct inventory_block *b = h ? infer_find(h->block, h->blocks, no) : NULL;

	return b ? *b : (struct inventory_block){.no = no, .rank.closed = h ? h->file.closed : 0};
}

void infer_view(const struct file_evidence *e, const struct inferred_layout *l, uint64_t no,
                struct block_view *out)
{
	struct version version[SLOTS] = {0};

	*out = (struct block_view){.winner.no = no};
	CHECK(map_place(l->map, l->site, e->ino, no, out->server) == 0);
	for (unsigned k = 0; k < SLOTS && l->site[k]; k++) {
		const enum server_state state = state_of(e, out->server[k], moved_of(l, l->site[k]));
		const struct disk_listing *h = infer_listing_of(e, out->server[k]);
		const struct inventory_block b = block_at(h, no);

		out->absent |= (unsigned)(state == SERVER_ABSENT) << k;
		out->unaware |= (unsigned)(state == SERVER_UNAWARE) << k;
		if (state == SERVER_ABSENT || state == SERVER_BLANK)
			continue;
		out->counting |= 1u << k;
		out->excepted |= (unsigned)(h && (b.rank.closed < h->file.closed || h->map != l->map)) << k;
		version[k] = b.rank.version;
		if (rank_cmp(b.rank, out->winner.rank) > 0)
			out->winner = b;
	}
	for (unsigned k = 0; k < SLOTS; k++)
		if (out->counting >> k & 1 && version_eq(version[k], out->winner.rank.version))
			out->holding |= 1u << k;
	CHECK(!(out->absent & out->counting) && !out->holding == !out->counting);
}

bool infer_is_right(const struct block_view *v, const struct inventory_block *newest)
{
	return version_eq(v->winner.rank.version, newest->rank.version) ||
	       (rank_cmp(v->winner.rank, newest->rank) > 0 && v->holding & ~(v->excepted | v->unaware));
}

bool infer_counts(const struct file_evidence *e, const struct inferred_layout *l, server_id_t id)
{
	return state_of(e, id, moved_of(l, map_find_server(l->map, id)->site)) >= SERVER_UNAWARE;
}

struct placed {
	const struct file_evidence *e;
	const struct inferred_layout *l;
};

static bool does_not_count(const void *ctx, server_id_t id)
{
	const struct placed *p = ctx;

	return !infer_counts(p->e, p->l, id);
}

struct standing infer_standing(const struct file_evidence *e, const struct inferred_layout *l)
{
	struct standing out = {.absent_slots = slots_used(l->site)};

	for (const struct map_server *s = l->map->server; s < l->map->server + l->map->servers; s++) {
		const unsigned slots = slots_in_site(l->site, s->site);
		enum server_state state;

		if (!slots)
			continue;
		state = state_of(e, s->id, moved_of(l, s->site));
		out.absent |= state == SERVER_ABSENT;
		out.blank |= state == SERVER_BLANK;
		out.unaware |= state == SERVER_UNAWARE;
		out.blank_slots |= state == SERVER_BLANK ? slots : 0;
		out.absent_slots &= state == SERVER_ABSENT ? SLOTS_ALL : ~slots;
	}
	out.decides = (!out.absent && !out.blank) ||
	              slot_sets_meet(slots_left((struct map_layout){l->map, l->site}, does_not_count,
	                                        &(struct placed){e, l}),
	                             l->usual);
	return out;
}

/* --- which blocks a close covers --- */

/* True if the server has the block's place by the map that it knows. If it is not known how many replicas
 * its site has, only the first one is certain. */
static bool server_owns_block(const struct file_evidence *e, const struct disk_listing *h, uint64_t no)
{
	const struct map *m = h->map;
	const uint16_t own = h->site, first[SLOTS] = {own};
	uint16_t site[SLOTS] = {0};
	server_id_t server[SLOTS];

	if (!m)
		return false;
	map_fit_sites(m, e->ino, e->known ? e->site : first, site);
	if (!slots_in_site(site, own) || (!e->known && sites_count(site) > 1 && !slots_are_four(site)))
		memcpy(site, first, sizeof(site));
	if (map_place(m, site, e->ino, no, server) < 0)
		return false;
	for (unsigned k = 0; k < SLOTS; k++)
		if (server[k] == h->server)
			return true;
	return false;
}

static bool has_version(const struct disk_listing *h, const struct inventory_block *b)
{
	return version_eq(block_at(h, b->no).rank.version, b->rank.version);
}

unsigned infer_servers_with(const struct file_evidence *e, const struct inventory_block *b)
{
	unsigned n = 0;

	for (const struct disk_listing *h = e->listing; h < e->listing + e->listings; h++) {
		bool first = has_version(h, b);

		for (const struct disk_listing *other = e->listing; first && other < h; other++)
			first = other->server != h->server || !has_version(other, b);
		n += first;
	}
	return n;
}

/* Every server of a file's sites is closed, also one that a block was never sent to. In a layout that the file
 * has not had, such a close looks like that of a recovery which has discarded the block's last write. It is
 * believed if that write is on one server only, and the closed one has the block's place. That it stores the
 * block proves nothing, since a move may have left it behind. */
static bool is_hidden_in_doubt(const struct file_evidence *e, const struct block_view *v,
                               const struct inventory_block *newest)
{
	if (version_eq(v->winner.rank.version, newest->rank.version))
		return false;
	if (infer_servers_with(e, newest) > 1)
		return true;
	for (unsigned k = 0; k < SLOTS; k++) {
		const struct disk_listing *h = infer_listing_of(e, v->server[k]);
		const struct rank rank = block_at(h, newest->no).rank;

		if (h && (v->holding & ~v->excepted) >> k & 1 && rank_cmp(rank, newest->rank) > 0 &&
		    server_owns_block(e, h, newest->no))
			return false;
	}
	return true;
}

bool infer_is_discarded(const struct file_evidence *e, const struct block_view *v,
                        const struct inventory_block *newest)
{
	return !version_eq(v->winner.rank.version, newest->rank.version) && infer_is_right(v, newest) &&
	       (e->unchanged || !is_hidden_in_doubt(e, v, newest));
}

/* A close also covers blocks that a move has begun to bring to the server, or has left behind there. For these
 * it hides no later version: infer_is_right() asks whether it counts. */
static struct inventory_block as_ranked(const struct file_evidence *e, const struct disk_listing *h,
                                        struct inventory_block b)
{
	if (b.rank.closed > b.rank.version.epoch &&
	    (!e->unchanged || version_eq(b.rank.version, VERSION_NONE)) && !server_owns_block(e, h, b.no))
		b.rank.closed = 0;
	return b;
}

static bool is_newer(const struct inventory_block *a, const struct inventory_block *b)
{
	const int by_rank = rank_cmp(a->rank, b->rank);

	return by_rank ? by_rank > 0 : a->damaged;
}

struct inventory_block *infer_newest(const struct file_evidence *e, size_t *blocks)
{
	struct inventory_block *best;
	size_t all = 0, n = 0;

	for (unsigned i = 0; i < e->listings; i++)
		all += e->listing[i].blocks;
	best = mem_new_array(all + 1, sizeof(*best));
	all = 0;
	for (const struct disk_listing *h = e->listing; h < e->listing + e->listings; h++) {
		for (size_t i = 0; i < h->blocks; i++) {
			CHECK(i == 0 || h->block[i - 1].no < h->block[i].no);
			if (h->block[i].damaged || rank_cmp(h->block[i].rank, (struct rank){0}) > 0)
				best[all++] = as_ranked(e, h, h->block[i]);
		}
	}
	qsort(best, all, sizeof(*best), by_number);
	for (size_t i = 0; i < all; i++) {
		if (n == 0 || best[n - 1].no != best[i].no)
			best[n++] = best[i];
		else if (is_newer(&best[i], &best[n - 1]))
			best[n - 1] = best[i];
	}
	*blocks = n;
	return best;
}

/* --- the search --- */

struct fit {
	uint64_t wrong;   /* blocks whose newest version would not win */
	uint64_t doubted; /* those in which it would lose to a close that may not be meant for them */
	bool waits;
	bool careful;     /* it waits for an absent server, which may have what those that count lack */
	uint64_t weight;  /* replicas that have it count twice, absent ones once */
	uint64_t lacking; /* all that are not known to have it */
};

struct search {
	const struct file_evidence *e;
	const struct inventory_block *newest;
	size_t blocks;
	bool unsure; /* no block is listed, or a damaged one, whose version may have been the newest */
	struct inferred_layout layout; /* the best one so far, */
	struct fit best;               /* ... and its fit */
	uint16_t pool[SITES_MAX]; /* the sites that have something of the file */
	unsigned sites;
	uint16_t tried[TRIED_MAX][SLOTS]; /* with this map, in ascending order */
	unsigned trieds;
};

/* The first slot of a site has the number of its move, the others the highest one (op_reshape.c). */
static void find_moves(const struct file_evidence *e, struct inferred_layout *l)
{
	uint32_t last = slots_last_move(e->moved);

	for (unsigned k = 0; k < SITES_WANTED; k++) {
		const unsigned had = slots_in_site(e->site, l->site[k]);

		l->moved[k] = had ? e->moved[__builtin_ctz(had)] : 0;
		for (const struct disk_listing *h = e->listing; h < e->listing + e->listings; h++) {
			const struct map_server *s = map_find_server(l->map, h->server);

			if (s && s->site == l->site[k])
				l->moved[k] = MAX(l->moved[k], placement_moved(h->file.map));
		}
		last = MAX(last, l->moved[k]);
	}
	for (unsigned k = 0; k < SITES_WANTED; k++)
		if (!slots_first_in_site(l->site, k))
			l->moved[k] = last;
}

struct inferred_layout infer_layout_at(const struct file_evidence *e, const struct map *m,
                                       const uint16_t site[SLOTS])
{
	struct inferred_layout l = {.map = m};
	server_id_t server[SLOTS];

	memcpy(l.site, site, sizeof(l.site));
	if (map_place(m, map_slots(m, l.site), e->ino, 0, server) < 0)
		return (struct inferred_layout){0};
	find_moves(e, &l);
	l.usual = quorums_usual((struct map_layout){m, l.site});
	return l;
}

/* With fewer than three sites, a recovery also has to meet the quorums that a restore will list. */
static struct fit measure(const struct search *s, const struct inferred_layout *l)
{
	struct inferred_layout listed = *l;
	struct fit fit = {0};
	struct standing standing;
	struct block_view v;

	for (const struct inventory_block *b = s->newest; b < s->newest + s->blocks; b++) {
		infer_view(s->e, l, b->no, &v);
		if (v.holding && !slots_contain(v.holding, l->usual) && !sites_distinct(l->site))
			listed.usual |= slot_set(v.holding);
		if (!infer_is_right(&v, b)) {
			fit.wrong++;
			continue;
		}
		fit.doubted += is_hidden_in_doubt(s->e, &v, b);
		fit.weight += 2 * slots_count(v.holding) + slots_count(v.absent);
		fit.lacking += slots_count(slots_used(l->site) & ~v.holding);
	}
	standing = infer_standing(s->e, &listed);
	fit.waits = !standing.decides;
	fit.careful = fit.waits && standing.absent && (fit.wrong || s->unsure);
	return fit;
}

static bool is_better(struct fit a, struct fit b)
{
	if (a.wrong != b.wrong)
		return a.wrong < b.wrong;
	if (a.doubted != b.doubted)
		return a.doubted < b.doubted;
	if (a.careful != b.careful)
		return a.careful;
	return a.waits != b.waits ? b.waits : a.weight > b.weight;
}

static bool is_over(const struct search *s)
{
	const struct fit *best = &s->best;

	return s->layout.map &&
	       (s->e->unchanged || (!best->wrong && !best->doubted && !best->waits && !best->lacking));
}

static int by_site(const void *a, const void *b)
{
	return *(const uint16_t *)a - *(const uint16_t *)b;
}

static bool is_new(struct search *s, const uint16_t site[SLOTS])
{
	uint16_t *sorted = s->tried[MIN(s->trieds, TRIED_MAX - 1u)];

	memcpy(sorted, site, sizeof(s->tried[0]));
	qsort(sorted, SLOTS, sizeof(*sorted), by_site);
	for (unsigned i = 0; i < MIN(s->trieds, TRIED_MAX - 1u); i++)
		if (memcmp(s->tried[i], sorted, sizeof(s->tried[0])) == 0)
			return false;
	s->trieds++;
	return true;
}

static void try_layout(struct search *s, const struct map *m, const uint16_t site[SLOTS])
{
	const struct inferred_layout l = infer_layout_at(s->e, m, site);
	struct fit fit = {0};

	if (is_over(s) || !l.map || !is_new(s, l.site))
		return;
	if (!s->e->unchanged)
		fit = measure(s, &l);
	if (s->layout.map && !is_better(fit, s->best))
		return;
	s->best = fit;
	s->layout = l;
}

/* The shape that this map gives a file with these sites. */
static void try_fitted(struct search *s, const struct map *m, const uint16_t from[SLOTS])
{
	uint16_t site[SLOTS];

	if (is_over(s))
		return;
	map_fit_sites(m, s->e->ino, from, site);
	try_layout(s, m, site);
}

static void try_map(struct search *s, const struct map *m)
{
	s->trieds = 0;
	if (s->e->known)
		try_fitted(s, m, s->e->site);
	for (unsigned a = 0; a < s->sites; a++)
		try_fitted(s, m, (const uint16_t[SLOTS]){s->pool[a]});
	for (unsigned a = 0; a < s->sites; a++)
		for (unsigned b = a + 1; b < s->sites; b++)
			for (unsigned c = a; c < s->sites; c++)
				try_fitted(s, m, (const uint16_t[SLOTS]){s->pool[a], s->pool[b], s->pool[c]});
}

static void add_to_pool(struct search *s, uint16_t site)
{
	for (unsigned i = 0; i < s->sites; i++)
		if (s->pool[i] == site)
			return;
	if (site && s->sites < SITES_MAX)
		s->pool[s->sites++] = site;
}

/* If the map has only two sites, the one that has told nothing of the file may have had two of its replicas. */
static void add_other_site(struct search *s, const struct map *m)
{
	uint16_t site[SLOTS];

	if (s->sites != 1)
		return;
	map_fit_sites(m, s->e->ino, (const uint16_t[SLOTS]){s->pool[0]}, site);
	for (unsigned k = 0; k < SLOTS && sites_count(site) == 2; k++)
		add_to_pool(s, site[k]);
}

/* Servers learn of a file's map late, but never early. */
static uint64_t oldest_map(const struct file_evidence *e)
{
	uint64_t oldest = e->recorded_map ? e->recorded_map->version : 0;

	for (const struct disk_listing *h = e->listing; h < e->listing + e->listings; h++)
		oldest = MAX(oldest, h->map ? h->map->version : 0);
	return oldest;
}

static bool lists_damage(const struct file_evidence *e)
{
	for (const struct disk_listing *h = e->listing; h < e->listing + e->listings; h++)
		for (size_t i = 0; i < h->blocks; i++)
			if (h->block[i].damaged)
				return true;
	return false;
}

bool infer_layout(const struct file_evidence *e, const struct inventory_block *newest, size_t blocks,
                  struct inferred_layout *out)
{
	const uint64_t oldest = oldest_map(e);
	struct search s = {.e = e, .newest = newest, .blocks = blocks, .unsure = !blocks || lists_damage(e)};

	CHECK(e->maps > 0 && oldest <= e->map[e->maps - 1]->version && (e->known || !e->unchanged));
	for (const struct disk_listing *h = e->listing; h < e->listing + e->listings; h++)
		add_to_pool(&s, h->site);
	if (e->known && e->recorded_map)
		try_layout(&s, e->recorded_map, e->site);
	for (unsigned k = 0; k < SLOTS; k++)
		add_to_pool(&s, e->site[k]);
	for (unsigned at = 0; at < e->maps && !is_over(&s); at++) {
		CHECK(at == 0 || e->map[at - 1]->version < e->map[at]->version);
		if (e->map[at]->version < oldest)
			continue;
		add_other_site(&s, e->map[at]);
		try_map(&s, e->map[at]);
	}
	*out = s.layout;
	return s.best.doubted > 0;
}
