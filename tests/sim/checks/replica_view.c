#include "tests/sim/checks/replica_view.h"

#include "common/base/mem.h"
#include "core-server/store/store.h"
#include "hint-server/catalog/catalog.h"

struct view_file *view_find(struct replica_view *v, uint64_t ino)
{
	for (struct view_file *f = v->file; f < v->file + VIEW_FILES; f++)
		if (f->ino == ino)
			return f;
	return NULL;
}

struct view_file *view_follow(struct replica_view *v, uint64_t ino, unsigned blocks)
{
	struct view_file *f = view_find(v, ino);

	CHECK(blocks > 0 && blocks <= VIEW_DATA_BLOCKS);
	if (!f && !(f = view_find(v, 0)))
		return NULL;
	if (blocks <= f->blocks)
		return f;
	view_forget(f); /* a server that is down has not shown the further blocks */
	f->ino = ino;
	f->blocks = blocks;
	return f;
}

void view_forget(struct view_file *f)
{
	for (unsigned i = 0; i < NODES_MAX; i++)
		mem_free(f->on[i]);
	memset(f, 0, sizeof(*f));
}

/* --- disks --- */

void view_read_disk(struct replica_view *v, struct view_file *f, struct node *n)
{
	struct stored_file *s = f->on[n->index];
	struct store_file rec;

	if (!n->serving || v->disk[n->index].lost)
		return;
	if (!s)
		s = f->on[n->index] = mem_new(sizeof(*s));
	s->known = true;
	s->exists = store_get_file(n->store, f->ino, &rec);
	if (!s->exists)
		rec = (struct store_file){0};
	s->complete = rec.complete;
	s->doubted &= rec.complete;
	s->placement = rec.map;
	FOR_EACH_VIEW_BLOCK(b, f) {
		const uint64_t no = view_block_number(b);
		struct store_block at;

		if (!s->exists || !store_get_block(n->store, f->ino, no, &at))
			at = (struct store_block){.version = VERSION_NONE};
		s->block[b] = (struct stored_block){
			{MAX(store_closed_of(&rec, no, &at), at.version.epoch), at.version}, at.damaged};
	}
}

void view_lose_disk(struct replica_view *v, const struct node *n)
{
	v->disk[n->index] = (struct view_disk){.lost = true};
	for (struct view_file *f = v->file; f < v->file + VIEW_FILES; f++)
		if (f->on[n->index])
			*f->on[n->index] = (struct stored_file){0};
}

/* --- the catalog --- */

static bool place_blocks(struct view_file *f, struct cluster *c, const struct catalog_layout *l)
{
	FOR_EACH_VIEW_BLOCK(b, f) {
		server_id_t id[SLOTS];

		if (map_place(l->map, l->site, f->ino, view_block_number(b), id) < 0)
			return false;
		for (unsigned k = 0; k < SLOTS; k++)
			f->place[b].at[k] = id[k] ? cluster_find(c, id[k]) : NULL;
	}
	f->map = l->map->version;
	memcpy(f->site, l->site, sizeof(f->site));
	f->usual = quorums_usual((struct map_layout){l->map, l->site});
	return true;
}

static void read_stale(struct view_file *f, struct catalog *catalog, const struct catalog_inode *i)
{
	struct stale_map stale;
	unsigned flagged = 0;

	for (unsigned k = 0; k < SITES_WANTED; k++)
		flagged |= i->refill >> k & 1 ? slots_in_site(f->site, f->site[k]) : 0;
	stale_init(&stale);
	if (i->fields.state & INODE_STALE)
		(void)catalog_stale(catalog, f->ino, &stale);
	FOR_EACH_VIEW_BLOCK(b, f) {
		struct view_place *p = &f->place[b];

		p->stale = flagged | stale_get(&stale, view_block_number(b));
		for (unsigned k = 0; k < SLOTS && p->at[k]; k++)
			p->stale |= (unsigned)stale_has_server(&stale, p->at[k]->id) << k;
	}
	stale_fini(&stale);
}

void view_read_inode(struct view_file *f, struct cluster *c, struct catalog *catalog)
{
	const bool placed_before = f->placed;
	struct catalog_layout l;
	struct catalog_inode i;
	uint64_t accepted_in;

	f->placed = catalog_inode(catalog, f->ino, &i) && i.fields.nlink > 0 && !i.damaged &&
	            catalog_layout(catalog, &i, &l);
	if (f->placed &&
	    (!placed_before || l.map->version != f->map || memcmp(l.site, f->site, sizeof(l.site))))
		f->placed = place_blocks(f, c, &l);
	if (!f->placed)
		return;
	const uint32_t moved[SLOTS] = {i.fields.moved0, i.fields.moved1, i.fields.moved2};

	for (unsigned k = 0; k < SLOTS; k++)
		f->moved[k] = moved[__builtin_ctz(slots_in_site(l.site, l.site[k]))];
	f->listed = l.quorums;
	f->held = i.holder != 0;
	f->unclean = i.unclean;
	f->epoch = i.fields.epoch;
	f->moving = f->map != catalog_map(catalog)->version;
	read_stale(f, catalog, &i);
	f->consent = catalog_accepted(catalog, f->ino, &accepted_in) && accepted_in == 0;
}

/* --- replicas --- */

/* What the server would answer to a seal with the file's present placement. */
bool view_is_complete(const struct replica_view *v, const struct view_file *f, const struct node *n)
{
	const struct stored_file *s = f->on[n->index];
	const unsigned slots = slots_in_site(f->site, n->site);

	if (!s || !s->known || s->doubted || !slots)
		return false;
	const uint32_t moved = f->moved[__builtin_ctz(slots)];

	if (s->exists)
		return s->complete && (!s->placement || placement_moved(s->placement) == moved);
	return !moved && file_order(f->ino) > v->disk[n->index].complete_from;
}

struct view_replicas view_replicas(const struct replica_view *v, const struct view_file *f, unsigned b)
{
	struct view_replicas r = {0};

	for (unsigned k = 0; k < SLOTS && f->place[b].at[k]; k++) {
		const struct node *n = f->place[b].at[k];
		const struct stored_file *s = f->on[n->index];

		if (!s)
			continue;
		r.rank[k] = s->block[b].rank;
		r.complete |= (unsigned)(view_is_complete(v, f, n) && !s->block[b].damaged) << k;
	}
	return r;
}
