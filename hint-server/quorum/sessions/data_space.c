/* Free space for new data, for df, and when status should warn. */
#include "hint-server/quorum/state.h"

#include "common/base/mem.h"
#include "common/topology/capacity.h"

/* Space of core servers that take new data. */
struct space_sum {
	uint64_t total;        /* of all of them */
	uint64_t heard, free;  /* of those that have reported to this leader */
	nsec_t awaited;        /* until when to wait for one that has not; 0: for none */
};

static void add_server(struct hint *h, const struct catalog_server *s, struct space_sum *sum)
{
	const struct sess *sess = sessions_of_server(h, s->id);

	if (sess && sess->stats.total) {
		sum->total += sess->stats.total;
		sum->heard += sess->stats.total;
		sum->free += sess->stats.free;
		return;
	}
	sum->total += s->total;
	if (sess && !sess_lapsed(h, sess))
		sum->awaited = MAX(sum->awaited, sess->deadline);
}

/* A server that is away, or has not reported to this leader yet, counts with the same share of free space as
 * the others, so that df does not change because of it. */
bool space_told(struct hint *h, struct msg_r_statfs *r)
{
	struct catalog_server s = {0};
	struct space_sum sum = {0};

	while (catalog_server_next(h->catalog, s.id, &s))
		if (s.kind == SERVER_CORE && s.flags & CATALOG_SERVER_MAPPED)
			add_server(h, &s, &sum);
	if (!sum.heard && sum.awaited) {
		hint_wake(h, sum.awaited);
		return false;
	}
	r->total = sum.total / catalog_copies(h->catalog);
	if (sum.heard)
		r->free = (uint64_t)((double)sum.free / (double)sum.heard * (double)r->total);
	return true;
}

/* Without a quota a project is as large as what it has and what is free, so df tells nothing of others. */
void space_of_project(struct hint *h, project_t number, struct msg_r_statfs *r)
{
	struct catalog_project p;
	struct project_usage u;

	if (!catalog_project(h->catalog, number, &p))
		p = (struct catalog_project){0};
	catalog_usage(h->catalog, number, &u);
	if (p.quota_pages) {
		const uint64_t rest = (p.quota_pages - MIN(p.quota_pages, u.pages)) * PAGE_BYTES;

		r->free = MIN(r->free, rest);
		r->no_room = rest - r->free;
	}
	r->total = p.quota_pages ? p.quota_pages * PAGE_BYTES : u.pages * PAGE_BYTES + r->free;
	r->files = u.files;
	r->files_max = p.files_max;
}

static bool heard(const struct hint *h, const struct sess *s)
{
	return s->stats.total && !s->ending && !sess_lapsed(h, s) && !relay_lost(h, s->server);
}

const struct sess *space_heard(const struct hint *h, server_id_t core)
{
	const struct sess *s = sessions_of_server(h, core);

	return s && heard(h, s) ? s : NULL;
}

struct full_sites space_full_sites(const struct hint *h)
{
	const struct map *map = catalog_map(h->catalog);
	uint64_t full = 0, not_full = 0;

	for (const struct sess *s = h->leader->sessions.table; s; s = s->hh.next) {
		const struct map_server *core = s->kind == SERVER_CORE ? map_find_server(map, s->server) : NULL;

		if (!core)
			continue;
		if (heard(h, s) && capacity_for_moves(s->stats.total, s->stats.free) == 0)
			full |= (uint64_t)1 << (core->site - 1);
		else
			not_full |= (uint64_t)1 << (core->site - 1);
	}
	return (struct full_sites){.some = full, .all = full & ~not_full};
}
