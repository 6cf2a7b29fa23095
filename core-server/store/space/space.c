/* Promises of space: grants to peers, and reservations for changes. The data file is grown when space is
 * promised, not when it is used: what was promised is there. */
#include "common/topology/capacity.h"
#include "core-server/store/state.h"

_Static_assert(CAPACITY_MAX / PAGE_BYTES - 3 == DATA_FILE_PAGES, "distcloud check tells of this limit");
_Static_assert(CAPACITY_LARGE_MAX == DATA_FILES_MAX * CAPACITY_MAX, "... and of this one");

static uint64_t pages_allowed(const struct store *s, bool large)
{
	const uint64_t limit = (uint64_t)s->config.file_pages * (large ? DATA_FILES_MAX : 1);
	const uint64_t wanted = s->config.data_bytes_max / PAGE_BYTES;

	return MAX(wanted ? MIN(wanted, limit) : limit, s->space.pages); /* a file is not made smaller */
}

void space_init(struct store *s, uint64_t pages, bool large)
{
	struct space *sp = &s->space;

	sp->read_seq = 1;
	sp->large = large;
	space_set_pages(s, pages);
	sp->pages_max = pages_allowed(s, large);
}

void space_allow_large(struct store *s)
{
	s->space.large = true;
	s->space.pages_max = pages_allowed(s, true);
}

bool store_is_large(const struct store *s)
{
	return s->space.large;
}

uint64_t store_capacity_limit(const struct store *s)
{
	return s->space.large ? CAPACITY_LARGE_MAX : CAPACITY_MAX;
}

uint64_t store_total_if_large(const struct store *s)
{
	const uint64_t has = s->space.pages - s->space.holes.given.pages;

	return MIN(pages_allowed(s, true) - s->space.surplus, has + space_room(s) / PAGE_BYTES) * PAGE_BYTES;
}

void space_fini(struct store *s)
{
	struct space *sp = &s->space;

	for (size_t i = 0; i < sp->segments_n; i++)
		mem_free(sp->segments[i]);
	mem_free(sp->segments);
	mem_free(sp->dirty);
	mem_free(sp->longest);
	mem_free(sp->next.v);
	mem_free(sp->cut.v);
	mem_free(sp->limbo.v);
	holes_fini(s);
	grow_fini(s);
}

/* Pages that the replayed records themselves replaced stay out of use until the next checkpoint, as
 * they were before the restart: should the last record still be the last at the next start, it is
 * verified by all its pages, also by those that a later change in it replaced. */
static void keep_replaced(struct store *s)
{
	struct grains replaced = s->space.next;

	s->space.next = (struct grains){0};
	for (size_t i = 0; i < replaced.n; i++)
		for (uint64_t p = 0; p < replaced.v[i].pages; p++) {
			uint64_t loc = replaced.v[i].loc + p;

			if (!space_is_free(s, loc))
				continue;
			space_mark(s, loc, 1);
			grains_add(&s->space.next, loc, 1);
		}
	mem_free(replaced.v);
}

/* A file that is larger than the capacity gives the rest back, so that an index beside it can have the room.
 * It keeps a quarter more than its data, or a capacity that is too low would stop the writers at once. */
static uint64_t surplus_pages(const struct store *s)
{
	const struct space *sp = &s->space;
	const uint64_t wanted = s->config.data_bytes_max / PAGE_BYTES;
	const uint64_t has = sp->pages - sp->holes.given.pages, used = has - sp->free + sp->reserved;
	const uint64_t needs = used + MAX(used / 4, 4 * CAPACITY_PROMISED / PAGE_BYTES);

	if (!wanted || wanted >= sp->pages)
		return 0;
	return sp->pages - MAX(wanted, MIN(has, needs));
}

void space_replay_done(struct store *s)
{
	keep_replaced(s);
	holes_rebuild(s);
	s->space.surplus = surplus_pages(s);
	(void)!kv_hold(s->kv, space_index_need(s, 0)); /* as far as the file system allows */
	/* A replay over a part of a checkpoint may need places for pages that had one. */
	if (!grow_data(s, space_kept_back(s)))
		(void)grow_data(s, 0); /* may fail if others have filled the file system */
}

/* --- reservations --- */

bool space_leaves_half_reserve(const struct store *s, uint64_t pages)
{
	return space_pages_left(s) >= pages + DIV_UP(s->space.granted, PAGE_BYTES) + space_kept_back(s) / 2;
}

/* Three kinds of claim: with a grant (was promised, the reserve does not concern it), privileged
 * (may use the reserve: repair and deletes must go on when all is full), and ordinary. None may
 * touch what was promised to others. */
bool space_reserve(struct store *s, uint64_t pages, bool privileged, uint64_t grant_bytes)
{
	struct space *sp = &s->space;
	uint64_t own = MIN(grant_bytes, sp->granted);
	uint64_t kept = DIV_UP(sp->granted - own, PAGE_BYTES);
	uint64_t own_pages = own ? DIV_UP(own, PAGE_BYTES) + 1 : 0; /* both ends of the range */

	if (!pages)
		return true;
	if (pages > own_pages && !space_index_takes(s, pages - own_pages, privileged))
		return false;
	if (!privileged && pages > own_pages)
		kept += space_kept_back(s);
	if (space_pages_left(s) < pages + kept || grow_data_start(s, pages) || !grow_data(s, pages))
		return false;
	sp->reserved += pages;
	(void)grow_data_start(s, DIV_UP(sp->granted - own, PAGE_BYTES)); /* if it took pages of theirs */
	return true;
}

void space_reserve_page(struct store *s)
{
	s->space.reserved++;
}

void space_unreserve(struct store *s, uint64_t pages)
{
	CHECK(s->space.reserved >= pages);
	s->space.reserved -= pages;
}

/* --- grants --- */

void space_spend(struct store *s, uint64_t grant_bytes)
{
	s->space.granted -= MIN(s->space.granted, grant_bytes);
}

static uint64_t pages_for_grant(const struct store *s, uint64_t give)
{
	return DIV_UP(s->space.granted + give, PAGE_BYTES) + space_kept_back(s);
}

bool store_grow_for(struct store *s, uint64_t want)
{
	struct store_space now;
	uint64_t give;

	if (s->failed || store_starved(s))
		return false;
	space_get_certain(s, &now);
	if (now.free < want && store_growing(s))
		return true; /* what the file system has given already is not counted yet */
	give = MIN(want, now.free);
	return grow_index_start(s, space_index_need(s, give)) ||
	       grow_data_start(s, pages_for_grant(s, ALIGN_DOWN(give, PAGE_BYTES)));
}

uint64_t space_grant(struct store *s, uint64_t want)
{
	struct store_space now;
	uint64_t give;

	if (s->failed || store_starved(s))
		return 0;
	space_get_certain(s, &now);
	give = MIN(want, now.free);
	if (!grow_index(s, space_index_need(s, give)))
		give = MIN(give, space_index_allows(s, kv_held(s->kv)));
	give -= give % PAGE_BYTES;
	if (!grow_data(s, pages_for_grant(s, give)))
		give = MIN(give, space_spare(s) * PAGE_BYTES);
	if (s->failed)
		return 0;
	s->space.refused = give < want && !store_growing(s);
	s->space.granted += give;
	return give;
}

void store_grant_return(struct store *s, uint64_t bytes)
{
	CHECK(bytes <= s->space.granted);
	s->space.granted -= bytes;
}
