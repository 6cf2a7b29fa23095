#include "tests/sim/checks/check_projects.h"

#include <stdio.h>

#include "core-server/store/store.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/scenarios/stage.h"
#include "tests/sim/clients/tenants.h"

#define LOOK_EVERY (100 * NSEC_MSEC)
#define ON_ITS_WAY (3 * NSEC_SEC) /* a write that was sent before its file had moved */
#define SETTLE_MAX (90 * NSEC_SEC)
#define READ_PAGES 64u
#define BLOCKS_MAX 256

static struct catalog *leaders_catalog(struct cluster *c)
{
	struct node *leader = stage_leader(c);

	return leader ? hint_catalog(leader->hint) : NULL;
}

static bool in_sites(uint64_t sites, unsigned site)
{
	return sites >> (site - 1) & 1;
}

struct count {                     /* of a file in one site */
	uint64_t all;              /* pages of all copies */
	uint32_t most[BLOCKS_MAX]; /* of the largest copy of each block */
};

static bool add_pages(void *ctx, uint64_t block, const struct store_block *b)
{
	struct count *n = ctx;

	if (block == BLOCK_ATTR)
		return true;
	CHECK(block < BLOCKS_MAX);
	n->all += b->pages;
	n->most[block] = MAX(n->most[block], b->pages);
	return true;
}

static struct count count_pages(struct cluster *c, uint64_t ino, unsigned site)
{
	struct count count = {0};

	for (const struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->kind == SERVER_CORE && n->site == site && n->alive && n->serving)
			store_walk_blocks(n->store, ino, 0, BLOCK_ATTR, add_pages, &count);
	return count;
}

/* The pages that two sites have. One stale replica may keep what a recovery has discarded, and that replica
 * can be in another site for each block. */
static uint64_t stored_twice(struct cluster *c, uint64_t ino)
{
	uint32_t most[BLOCKS_MAX] = {0}, second[BLOCKS_MAX] = {0};
	uint64_t sum = 0;

	for (unsigned s = 1; s <= c->shape.sites; s++) {
		const struct count site = count_pages(c, ino, s);

		for (unsigned b = 0; b < BLOCKS_MAX; b++) {
			second[b] = MAX(second[b], MIN(most[b], site.most[b]));
			most[b] = MAX(most[b], site.most[b]);
		}
	}
	for (unsigned b = 0; b < BLOCKS_MAX; b++)
		sum += second[b];
	return sum;
}

uint64_t projects_stored(struct cluster *c, project_t project)
{
	uint64_t sum = 0;

	for (const struct tenant_file *f = c->tenants->file; f < c->tenants->file + c->tenants->files; f++)
		if (!f->removed && file_project(f->ino) == project)
			sum += MAX(stored_twice(c, f->ino), f->synced);
	return sum;
}

/* --- all the time --- */

static void look_at(struct cluster *c, struct catalog *catalog, const struct catalog_project *p)
{
	const uint64_t stored = p->quota_pages ? projects_stored(c, p->number) : 0;
	const uint64_t sites = map_project_sites(catalog_map(catalog), p->number);
	const uint64_t outside = catalog_outside(catalog, p->number);
	struct tenant_promise *promise = &c->tenants->promise[p->number];
	struct project_usage u;

	catalog_usage(catalog, p->number, &u);
	if (stored > p->quota_pages)
		world_fail(&c->w, "P11: project %s stores %" PRIu64 " pages, and may have %" PRIu64, p->name,
		           stored, p->quota_pages);
	if (p->files_max && u.files > MAX(p->files_max, c->tenants->restored[p->number]))
		world_fail(&c->w, "P11: project %s has %" PRIu64 " files, and may have %" PRIu64, p->name,
		           u.files, p->files_max);
	if (promise->sites == sites && outside > 0)
		world_fail(&c->w,
		           "P11: project %s was said to be within its sites, and has %" PRIu64 " replicas "
		           "outside",
		           p->name, outside);
	if (promise->sites != sites && (!promise->ordered || promise->ordered == sites) && outside == 0 &&
	    !catalog_places_by_old_sites(catalog, p->number))
		*promise = (struct tenant_promise){sites, c->w.now, 0};
}

void projects_look(struct cluster *c)
{
	struct catalog *catalog = leaders_catalog(c);
	struct catalog_project p = {0};

	/* One that was just elected may not have applied what its predecessor has. */
	while (catalog && p.number + 1 < TENANTS_CHECKED &&
	       hint_project_next(stage_leader(c)->hint, p.number, &p, &(struct project_activity){0}) &&
	       p.number < TENANTS_CHECKED)
		look_at(c, catalog, &p);
}

void projects_watch(struct cluster *c, nsec_t time)
{
	for (const nsec_t until = c->w.now + time; c->w.now < until && !c->w.failed; stage_wait(c, LOOK_EVERY))
		projects_look(c);
}

void projects_restored(struct cluster *c, struct catalog *restored)
{
	struct project_usage u;

	for (project_t p = 1; c->tenants && p < TENANTS_CHECKED; p++) {
		catalog_usage(restored, p, &u);
		c->tenants->restored[p] = u.files;
	}
}

void projects_sites_change(struct cluster *c, project_t project)
{
	c->tenants->promise[project].sites = 0;
}

void check_projects_sent(struct cluster *c, const struct node *from, const struct msg *m)
{
	const uint64_t ino = m->type == MSG_TYPE_write ? m->write.file
	                     : m->type == MSG_TYPE_install ? m->install.file : 0;
	const struct node *to = ino ? cluster_find(c, m->dst) : NULL;
	const struct tenant_promise *promise = &c->tenants->promise[file_project(ino) % TENANTS_CHECKED];

	if (to && file_project(ino) && promise->sites && !in_sites(promise->sites, to->site) &&
	    c->w.now > promise->since + ON_ITS_WAY && session_valid(from->session))
		world_fail(&c->w,
		           "P11: %u sends data of file %" PRIu64 " to site %u, which its project may not use",
		           from->id, ino, to->site);
}

/* --- in the end --- */

static char wrong[160];

static bool file_settled(struct cluster *c, struct catalog *catalog, const struct tenant_file *f, uint64_t *sum)
{
	const uint64_t allowed = map_project_sites(catalog_map(catalog), file_project(f->ino));
	struct catalog_inode i = {0};
	const bool exists = catalog_inode(catalog, f->ino, &i);
	struct catalog_layout file;
	const uint16_t *site = file.site;
	unsigned sites = 0;

	(void)catalog_layout(catalog, &i, &file);
	for (unsigned s = 1; s <= c->shape.sites; s++) {
		const unsigned copies = slots_count(slots_in_site(site, (uint16_t)s));
		const uint64_t pages = count_pages(c, f->ino, s).all;

		sites += copies > 0;
		if (pages == copies * i.fields.pages && (!copies || in_sites(allowed, s)))
			continue;
		snprintf(wrong, sizeof(wrong),
		         "file %" PRIu64 " of %" PRIu64 " pages in sites %u, %u and %u has %" PRIu64
		         " in site %u",
		         f->ino, i.fields.pages, site[0], site[1], site[2], pages, s);
		return false;
	}
	*sum += i.fields.pages;
	snprintf(wrong, sizeof(wrong), "file %" PRIu64 " is in %u sites, or is to be recovered", f->ino, sites);
	return !exists || (!i.unclean && sites == map_safety_in(catalog_map(catalog), allowed).sites);
}

static bool settled(struct cluster *c)
{
	struct catalog *catalog = leaders_catalog(c);
	uint64_t sum[TENANTS_CHECKED] = {0};
	struct project_usage u;

	snprintf(wrong, sizeof(wrong), "nobody leads");
	for (const struct tenant_file *f = c->tenants->file;
	     catalog && f < c->tenants->file + c->tenants->files; f++)
		if (f->ino && !file_settled(c, catalog, f, &sum[file_project(f->ino)]))
			return false;
	for (project_t p = 1; catalog && p < TENANTS_CHECKED; p++) {
		if (p == file_project(c->root))
			continue;
		catalog_usage(catalog, p, &u);
		snprintf(wrong, sizeof(wrong),
		         "project %u stores %" PRIu64 " pages and is charged %" PRIu64 "; %" PRIu64
		         " replicas are outside",
		         p, sum[p], u.pages, catalog_outside(catalog, p));
		if (u.pages != sum[p] || catalog_outside(catalog, p) > 0 ||
		    catalog_places_by_old_sites(catalog, p))
			return false;
	}
	return catalog != NULL;
}

static void read_back(struct node *n, const struct tenant_file *f)
{
	struct vol_req req = {.op = VOL_OPEN, .ino = f->ino, .flags = VOL_F_READ_ONLY};

	req = (struct vol_req){.op = VOL_READ, .ino = f->ino, .handle = tenants_call(n, req)->out_handle};
	for (uint64_t page = 0; page < f->synced && !n->c->w.failed; page += READ_PAGES) {
		const struct vol_req *got;
		bool right;

		req.off = page * PAGE_BYTES;
		req.len = MIN(READ_PAGES, f->synced - page) * PAGE_BYTES;
		got = tenants_call(n, req);
		right = got->rc == 0 && got->out_len == req.len;
		for (uint64_t at = 0; right && at < req.len; at += PAGE_BYTES)
			right = get_u64le(slice_data(got->out) + at) ==
			        tenants_word(f->ino, page + at / PAGE_BYTES);
		iobuf_put(got->out.buf);
		if (!right)
			world_fail(&n->c->w,
			           "P1: file %" PRIu64 " has lost synced pages from %" PRIu64 " on: %d", f->ino,
			           page, got->rc);
	}
	req.op = VOL_CLOSE;
	(void)tenants_call(n, req);
}

static struct node *reader_of(struct cluster *c, uint64_t ino)
{
	for (struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->kind == SERVER_ACCESS && n->alive && project_sees(n->project, ino))
			return n;
	return cluster_find(c, cluster_access_id(1));
}

/* True if the file is held, and one of its own sites has more of it than belongs there. */
static bool held_with_surplus(struct cluster *c, uint64_t ino)
{
	struct catalog *catalog = leaders_catalog(c);
	struct catalog_layout file;
	const uint16_t *site = file.site;
	struct catalog_inode i;

	if (!catalog || !catalog_inode(catalog, ino, &i) || !i.holder || !catalog_layout(catalog, &i, &file))
		return false;
	for (unsigned k = 0; k < SLOTS; k++) {
		const uint64_t due = slots_count(slots_in_site(site, site[k])) * i.fields.pages;

		if (site[k] && count_pages(c, ino, site[k]).all > due)
			return true;
	}
	return false;
}

/* A holder that has recovered a file keeps moved blocks from being freed (collect_moved.c). Readers on all
 * mounts end its lease. */
static void recall_surplus(struct cluster *c)
{
	for (const struct tenant_file *f = c->tenants->file; f < c->tenants->file + c->tenants->files; f++)
		for (struct node *n = c->node; f->synced && !f->removed && n < c->node + c->nodes; n++)
			if (n->kind == SERVER_ACCESS && n->alive && project_sees(n->project, f->ino) &&
			    held_with_surplus(c, f->ino))
				read_back(n, f);
}

static bool settles(struct cluster *c, nsec_t within)
{
	const nsec_t until = c->w.now + within;

	while (!c->w.failed && !settled(c) && c->w.now < until)
		projects_watch(c, 5 * LOOK_EVERY);
	return c->w.now < until;
}

void projects_check_end(struct cluster *c)
{
	if (!settles(c, SETTLE_MAX / 2)) {
		recall_surplus(c);
		if (!settles(c, SETTLE_MAX / 2))
			world_fail(&c->w, "P11: %s", wrong);
	}
	for (const struct tenant_file *f = c->tenants->file; f < c->tenants->file + c->tenants->files; f++)
		if (f->synced && !f->removed)
			read_back(reader_of(c, f->ino), f);
}
