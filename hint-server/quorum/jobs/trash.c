/* Purges the trash (catalog/trash.h): what has had its time, and the oldest of the rest when space, a quota or
 * the catalog gets short, or there are too many entries. One entry of the log is on its way at a time. No
 * session is asked or ended (trap S12). */
#include "common/base/bytes.h"
#include "common/base/mem.h"
#include "common/topology/classes.h"
#include "hint-server/catalog/inventory.h"
#include "hint-server/catalog/omissions.h"
#include "hint-server/quorum/state.h"

#include <sys/stat.h>

#define BATCH_MAX 256
#define LOOKED_AT_MAX 2048 /* entries in one turn, for those that lie in a site */
#define LOOK_EVERY (200 * NSEC_MSEC)
#define LOOK_AGAIN (20 * NSEC_MSEC)
#define STEP_MAX (5 * NSEC_SEC)     /* a leader that has slept for longer does not count that time */
#define CLOCK_STORED_MS 60000u      /* an election loses at most that, or an eighth of the trash's time */
#define FREE_PERCENT 15
#define URGENT_PERCENT 10           /* schedules stop there */
#define REPORTED_WITHIN (10 * NSEC_SEC)
#define REPORTED_SOON NSEC_SEC
#define FREED_A_SECOND (1u << 30)

struct purge_batch {
	enum trash_cause cause;
	unsigned n;
	uint8_t inos[BATCH_MAX * 8];
};

uint64_t trash_clock(struct hint *h)
{
	struct trash *t = &h->leader->jobs.trash;
	const nsec_t now = hint_now(h);

	if (!t->ticked_at)
		t->clock = (nsec_t)catalog_trash_clock(h->catalog) * NSEC_MSEC;
	else
		t->clock += MIN(now - t->ticked_at, STEP_MAX);
	t->ticked_at = now;
	return (uint64_t)(t->clock / NSEC_MSEC);
}

static uint64_t keep_ms(struct hint *h)
{
	return (uint64_t)catalog_policy(h->catalog).time[POLICY_TRASH].seconds * 1000;
}

/* --- the oldest of several queues --- */

struct oldest {
	struct trash_place *head; /* of each queue that has more */
	unsigned n;
	struct trash_place last; /* only what comes after its kept_at and ino is left */
};

static void oldest_add(struct hint *h, struct oldest *o, project_t project, enum trash_queue queue)
{
	struct trash_place at = {project, queue, o->last.kept_at, o->last.ino};

	if (!catalog_trash_queued_next(h->catalog, &at))
		return;
	o->head = mem_resize(o->head, o->n + 1, sizeof(*o->head));
	o->head[o->n++] = at;
}

static struct oldest oldest_of(struct hint *h, project_t project)
{
	struct oldest o = {0};

	oldest_add(h, &o, project, TRASH_QUEUE_SMALL);
	oldest_add(h, &o, project, TRASH_QUEUE_LARGE);
	return o;
}

static struct oldest oldest_of_all(struct hint *h, struct trash_place after)
{
	struct oldest o = {.last = after};
	struct catalog_trash t;

	for (unsigned from = 0; catalog_trash_from(h->catalog, from, &t); from = t.project + 1u) {
		oldest_add(h, &o, t.project, TRASH_QUEUE_SMALL);
		oldest_add(h, &o, t.project, TRASH_QUEUE_LARGE);
	}
	return o;
}

/* Returns the oldest, if it was kept at that time or before, and passes it. 0: there is none. */
static uint64_t pass(struct hint *h, struct oldest *o, uint64_t kept_by)
{
	struct trash_place *first = o->head;

	for (unsigned k = 1; k < o->n; k++)
		if (o->head[k].kept_at < first->kept_at ||
		    (o->head[k].kept_at == first->kept_at && o->head[k].ino < first->ino))
			first = &o->head[k];
	if (o->n == 0 || first->kept_at > kept_by)
		return 0;
	o->last = *first;
	if (!catalog_trash_queued_next(h->catalog, first))
		*first = o->head[--o->n];
	return o->last.ino;
}

static void batch_add(struct purge_batch *b, uint64_t ino)
{
	put_u64le(b->inos + (size_t)b->n++ * 8, ino);
}

/* As pass(), and adds it to the batch, unless that is full. */
static uint64_t take(struct hint *h, struct oldest *o, struct purge_batch *b, uint64_t kept_by)
{
	const uint64_t ino = b->n < BATCH_MAX ? pass(h, o, kept_by) : 0;

	if (ino)
		batch_add(b, ino);
	return ino;
}

/* Frees `o`. */
static void take_all(struct hint *h, struct oldest o, struct purge_batch *b, uint64_t kept_by, uint64_t most)
{
	while (b->n < most && take(h, &o, b, kept_by))
		continue;
	mem_free(o.head);
}

/* --- each of these fills the batch, or leaves it empty --- */

static void find_expired(struct hint *h, struct purge_batch *b)
{
	const uint64_t clock = trash_clock(h);
	struct catalog_trash t;

	b->cause = TRASH_EXPIRED;
	for (unsigned from = 0; catalog_trash_from(h->catalog, from, &t); from = t.project + 1u) {
		if (!catalog_project_lives(h->catalog, t.project) || keep_ms(h) == 0)
			take_all(h, oldest_of(h, t.project), b, UINT64_MAX, BATCH_MAX);
		else if (clock >= keep_ms(h))
			take_all(h, oldest_of(h, t.project), b, clock - keep_ms(h), BATCH_MAX);
	}
}

static void find_crowded(struct hint *h, struct purge_batch *b)
{
	struct catalog_trash t, most = {0};
	uint64_t entries = 0;

	b->cause = TRASH_CROWDED;
	for (unsigned from = 0; catalog_trash_from(h->catalog, from, &t); from = t.project + 1u) {
		entries += t.entries;
		most = t.entries > most.entries ? t : most;
	}
	if (entries <= h->config.trash_entries_max)
		return;
	for (enum trash_queue q = TRASH_QUEUE_SMALL; q <= TRASH_QUEUE_LARGE && b->n == 0; q++) {
		struct oldest o = {0};

		oldest_add(h, &o, most.project, q);
		take_all(h, o, b, UINT64_MAX, entries - h->config.trash_entries_max);
	}
}

/* The pages that its end frees at once, and in *later those that go with a snapshot's pin. Nobody knows these,
 * so a snapshot counts with its share of what its origin retains. */
static uint64_t pages_of(struct hint *h, const struct catalog_inode *i, uint64_t *later)
{
	const bool stamped = i->fields.sharing & SHARING_STAMPED;

	*later = stamped ? i->fields.pages : catalog_snapshot_share(h->catalog, i->fields.ino);
	return stamped ? 0 : i->fields.pages;
}

/* Freed space is reported late, so what was purged counts as free for a while. Where space is nearly out,
 * that is only as long as it should take. */
static uint64_t credit_left(struct trash_credit *credit, nsec_t now, bool urgent)
{
	const nsec_t deleting = (nsec_t)(credit->pages * PAGE_BYTES / (FREED_A_SECOND / 1000)) * NSEC_MSEC;

	if (credit->pages == 0 || now - credit->since > deleting + (urgent ? REPORTED_SOON : REPORTED_WITHIN))
		*credit = (struct trash_credit){.project = credit->project, .since = now};
	return credit->pages;
}

struct shortfall {
	uint64_t pages; /* of files, of which each disk of a site has its share */
	uint64_t sites;
	bool urgent;
};

static bool is_short(const struct sess *core)
{
	return core && core->stats.free < core->stats.total / 100 * FREE_PERCENT;
}

/* Of the disks that share the data of its site with it. */
static uint64_t size_of_class(struct hint *h, const struct map_server *core)
{
	const struct map *map = catalog_map(h->catalog);
	uint64_t total = 0;

	for (const struct map_server *s = map->server; s < map->server + map->servers; s++) {
		const struct sess *heard = space_heard(h, s->id);

		if (heard && s->site == core->site && class_same(&s->class, &core->class))
			total += heard->stats.total;
	}
	return total;
}

static struct shortfall shortfall_of_disks(struct hint *h)
{
	const struct map *map = catalog_map(h->catalog);
	struct shortfall s = {0};

	for (const struct map_server *core = map->server; core < map->server + map->servers; core++) {
		const struct sess *sess = space_heard(h, core->id);
		const uint64_t total = sess ? sess->stats.total : 0, wanted = total / 100 * FREE_PERCENT;
		const unsigned copies = MAX(catalog_copies(h->catalog) / MAX(sites_with_cores(map), 1u), 1u);

		if (!is_short(sess))
			continue;
		const unsigned __int128 bytes = (unsigned __int128)(wanted - sess->stats.free) *
		                                MAX(size_of_class(h, core) / copies, total) / total;

		s.pages = MAX(s.pages, (uint64_t)(bytes / PAGE_BYTES) + 1);
		s.sites |= (uint64_t)1 << (core->site - 1);
		s.urgent |= sess->stats.free < total / 100 * URGENT_PERCENT;
	}
	return s;
}

/* A full class must not cost another one its trash (trap C5). Classes may have changed since, so this goes by
 * the map that places the file. */
static bool uses_short_disk(struct hint *h, const struct catalog_inode *i, uint16_t site)
{
	struct catalog_layout file;

	if (!map_has_classes(catalog_map(h->catalog)) || !catalog_layout(h->catalog, i, &file))
		return true;
	const struct map *map = file.map;
	struct map_rule rule = map_rule_of(map, file_project(i->fields.ino));

	rule.class = *map_class_wanted(map, &rule, site, 0);
	const bool lacks = map_outside_class(map, &rule, site) > 0;

	for (const struct map_server *s = map->server; s < map->server + map->servers; s++)
		if (s->site == site && (lacks || class_same(&s->class, &rule.class)) &&
		    is_short(space_heard(h, s->id)) && map_server_serves(map, &rule, s))
			return true;
	return false;
}

/* A snapshot's pages lie with its origin. */
static bool lies_in(struct hint *h, uint64_t ino, uint64_t sites)
{
	const uint64_t origin = catalog_snapshot_origin(h->catalog, ino);
	struct catalog_inode i;

	if (!catalog_inode(h->catalog, origin ? origin : ino, &i) || !S_ISREG(i.fields.mode))
		return false;
	const uint16_t site[SLOTS] = {i.fields.site0, i.fields.site1, i.fields.site2};

	for (unsigned k = 0; k < SLOTS; k++)
		if (site[k] && sites >> (site[k] - 1) & 1 && uses_short_disk(h, &i, site[k]))
			return true;
	return false;
}

static void find_for_space(struct hint *h, struct purge_batch *b)
{
	struct trash *t = &h->leader->jobs.trash;
	struct trash_credit *credit = &t->disks;
	const struct shortfall s = shortfall_of_disks(h);
	uint64_t *before = &t->short_pages, later;
	struct catalog_inode i;
	struct oldest o;

	b->cause = TRASH_SPACE;
	if (s.pages < *before) /* so much of it has been reported */
		credit->pages -= MIN(credit->pages, *before - s.pages);
	if (s.pages == 0)
		credit->pages = 0;
	*before = s.pages;
	if (s.sites != t->short_sites)
		t->passed = (struct trash_place){0};
	t->short_sites = s.sites;
	if (s.pages <= credit_left(credit, hint_now(h), s.urgent))
		return;
	o = oldest_of_all(h, t->passed);
	for (unsigned n = 0; n < LOOKED_AT_MAX && o.n > 0 && b->n < BATCH_MAX && credit->pages < s.pages; n++) {
		const uint64_t ino = pass(h, &o, UINT64_MAX);

		if (!lies_in(h, ino, s.sites) || !catalog_inode(h->catalog, ino, &i))
			continue;
		batch_add(b, ino);
		credit->pages += pages_of(h, &i, &later);
		credit->pages += later;
	}
	t->passed = o.n > 0 ? o.last : (struct trash_place){0}; /* files move, so it begins again */
	mem_free(o.head);
}

static uint64_t beyond(uint64_t used, uint64_t quota, unsigned free_percent)
{
	const uint64_t allowed = quota - (uint64_t)((unsigned __int128)quota * free_percent / 100);

	return quota && used > allowed ? used - allowed : 0;
}

static void find_in_project(struct hint *h, const struct catalog_project *p, struct purge_batch *b)
{
	struct trash_credit *credit = &h->leader->jobs.trash.quota[p->number % TRASH_CREDITS];
	uint64_t pages, files, ino, later, freed = 0;
	struct project_usage u;
	struct catalog_inode i;
	struct oldest o;

	catalog_usage(h->catalog, p->number, &u);
	pages = beyond(u.pages, p->quota_pages, FREE_PERCENT);
	files = beyond(u.files, p->files_max, FREE_PERCENT);
	if (pages == 0 && credit->project == p->number)
		credit->pages = 0;
	if (pages == 0 && files == 0)
		return;
	if (credit_left(credit, hint_now(h), beyond(u.pages, p->quota_pages, URGENT_PERCENT) > 0) > 0 &&
	    credit->project != p->number)
		return;
	credit->project = p->number;
	o = oldest_of(h, p->number);
	while ((freed + credit->pages < pages || b->n < files) && (ino = take(h, &o, b, UINT64_MAX))) {
		if (!catalog_inode(h->catalog, ino, &i))
			continue;
		freed += pages_of(h, &i, &later);
		credit->pages += later;
	}
	mem_free(o.head);
}

static void find_for_quota(struct hint *h, struct purge_batch *b)
{
	struct catalog_project p;
	struct catalog_trash t;

	b->cause = TRASH_QUOTA;
	for (unsigned from = 1; b->n == 0 && catalog_trash_from(h->catalog, from, &t); from = t.project + 1u)
		if (t.entries > 0 && catalog_project(h->catalog, t.project, &p))
			find_in_project(h, &p, b);
}

/* Its size is known only after a commit. While it is copied, free pages count as used, and no purge helps. */
static void find_for_catalog(struct hint *h, struct purge_batch *b)
{
	nsec_t *due = &h->leader->jobs.trash.catalog_due;
	uint64_t used, total;

	b->cause = TRASH_CATALOG;
	kv_space(h->kv, &used, &total);
	if (!catalog_nearly_full(used, total) || kv_copying(h->kv) || hint_now(h) < *due)
		return;
	*due = hint_now(h) + NSEC_SEC;
	take_all(h, oldest_of_all(h, (struct trash_place){0}), b, UINT64_MAX, BATCH_MAX);
}

/* --- the job --- */

static void find(struct hint *h, struct purge_batch *b)
{
	/* Until a restore is ended, deleting frees no space. */
	if (!catalog_restored(h->catalog).open)
		find_for_space(h, b);
	if (b->n == 0)
		find_for_quota(h, b);
	if (b->n == 0)
		find_expired(h, b);
	if (b->n == 0)
		find_crowded(h, b);
	if (b->n == 0)
		find_for_catalog(h, b);
}

nsec_t trash_tick(struct hint *h, nsec_t now)
{
	struct trash *t = &h->leader->jobs.trash;
	struct msg op = {.type = MSG_TYPE_op_trash_purge};
	struct catalog_trash any;
	struct purge_batch b = {0};
	uint64_t clock, stored, dir;

	if (!h->leader->ready || catalog_level(h->catalog) < LEVEL_TRASH)
		return NSEC_NEVER;
	clock = trash_clock(h);
	if (now < t->due)
		return t->due;
	if (!catalog_trash_from(h->catalog, 0, &any) && !catalog_omissions_next_dir(h->catalog, 0, &dir))
		return NSEC_NEVER; /* heartbeats bring the next look */
	stored = catalog_trash_clock(h->catalog);
	if (stored < t->proposed)
		return t->due = now + LOOK_AGAIN;
	find(h, &b);
	if (b.n > 0 && !deletions_allowed(h))
		return t->due = now + LOOK_AGAIN;
	if (b.n == 0 && clock < stored + (keep_ms(h) ? MIN(keep_ms(h) / 8, CLOCK_STORED_MS) : CLOCK_STORED_MS))
		return t->due = now + LOOK_EVERY;
	t->proposed = clock + 1; /* beyond that of all earlier entries: the catalog shows when it is applied */
	op.op_trash_purge = (struct msg_op_trash_purge){.slot = 0xffff,
	                                                .inos = {b.inos, b.n * 8},
	                                                .seen = catalog_applied(h->catalog),
	                                                .clock = t->proposed,
	                                                .cause = (uint8_t)b.cause,
	                                                .now = h->env->wall(h->env)};
	propose_own(h, &op);
	return t->due = now + LOOK_AGAIN;
}
