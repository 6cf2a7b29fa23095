/* Bases and pins after a restore (traps S15 to S17). An origin's id is lower than those of the files that read
 * from it, so one pass in the order of the ids has judged every layer before it is needed.
 *
 * - A pin that a later list on the disks lacks was deleted, and so were all files that read from it.
 * - Every pin that is younger than the copy gets a snapshot in lost+found. The disks do not say whether it was
 *   made for a snapshot or a clone, nor under which name.
 * - A young clone has its base in its attribute record. Without all of that it is damaged.
 * - What is uncertain about an origin is so about the files that read from it. */
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/records/db.h"
#include "hint-server/catalog/restore/restore_private.h"
#include "hint-server/catalog/snapshots/snapshots.h"

#include <stdlib.h>
#include <sys/stat.h>

/* --- what the disks say --- */

struct history_found *history_of(struct restore_file *f)
{
	if (!f->history)
		f->history = mem_new(sizeof(*f->history));
	return f->history;
}

static void append(struct inventory_bytes *to, struct span s)
{
	if (s.len > 0)
		memcpy(inventory_grow(to, s.len), s.p, s.len);
}

void history_add(struct restore_file *f, const struct inventory_history *told)
{
	struct history_found *h = history_of(f);

	h->clone |= told->clone;
	append(&h->keeps, told->keeps);
	if (told->epoch <= h->list_epoch)
		return;
	h->list_epoch = told->epoch;
	h->list.len = 0;
	append(&h->list, told->pins);
}

void history_free(struct history_found *h)
{
	if (!h)
		return;
	mem_free(h->list.p);
	mem_free(h->keeps.p);
	mem_free(h);
}

static struct span list_of(const struct history_found *h)
{
	return (struct span){h->list.p, (uint32_t)h->list.len};
}

static bool was_unpinned(const struct history_found *h, uint64_t epoch)
{
	return h && epoch < h->list_epoch && pin_below(list_of(h), epoch + 1) != epoch;
}

static bool pin_get(struct catalog *c, uint64_t origin, uint64_t epoch, struct pin *out)
{
	return pin_find(c, origin, epoch - 1, out) && out->epoch == epoch;
}

/* A young clone may be the only sign that its origin has ever had a snapshot. */
static void add_unmarked_origins(struct restore *r)
{
	const size_t n = r->entries;
	size_t kept = 0;

	for (size_t at = 0; at < n; at++) {
		const struct history_found *h = r->entry[at].history;

		for (unsigned k = 0; h && k < h->base.layers; k++)
			if (!entries_find(r, h->base.layer[k].origin))
				entries_add(r, &(struct restore_entry){.ino = h->base.layer[k].origin});
	}
	entries_sort(r);
	for (size_t at = 0; at < r->entries; at++)
		if (kept == 0 || r->entry[kept - 1].ino != r->entry[at].ino)
			r->entry[kept++] = r->entry[at];
	r->entries = r->sorted = kept;
}

/* --- snapshots that the copy lacks --- */

/* The origin's own layers as they were at the pin: its limit may have fallen since. */
static void base_at(struct catalog *c, const struct inode *origin, struct pin pin, struct base *out)
{
	struct base own;

	(void)base_load(c, origin, &own, NULL);
	*out = (struct base){1, {{origin->ino, pin.epoch, pin.size}}};
	for (const struct layer *l = own.layer; l < own.layer + own.layers; l++) {
		const uint64_t limit = MIN(pin.limit, out->layer[out->layers - 1].limit);

		if (limit == 0 || out->layers == LAYERS_MAX || !pin_get(c, l->origin, l->epoch, &pin))
			return;
		out->layer[out->layers++] = (struct layer){l->origin, l->epoch, limit};
	}
}

static unsigned findings_of_base(const struct restore *r, const struct base *b)
{
	unsigned findings = 0;

	for (const struct layer *l = b->layer; l < b->layer + b->layers; l++) {
		const struct restore_entry *e = entries_find(r, l->origin);

		findings |= e && l->limit > 0 ? e->passed_on : 0;
	}
	return findings;
}

/* No page of it is stored, so the limit is all that is known. */
static uint64_t pages_inherited(const struct base *b)
{
	return b->layers ? DIV_UP(b->layer[0].limit, PAGE_BYTES) : 0;
}

static void make_snapshot(struct restore *r, const struct inode *origin, struct pin pin, unsigned findings)
{
	struct catalog *c = r->c;
	const project_t project = file_project(origin->ino);
	struct inode i = {
		.mode = S_IFREG | (origin->mode & (origin->flags & INO_ACL ? 0400 : 0444)),
		.uid = origin->uid, .gid = origin->gid, .nlink = 1, .size = pin.size,
		.atime = r->order->wall, .mtime = origin->mtime, .ctime = r->order->wall,
		.map = origin->map, .site0 = origin->site0, .site1 = origin->site1, .site2 = origin->site2,
		.block_shift = origin->block_shift,
	};
	struct base b;

	if (pins_count(c, origin->ino) >= PINS_MAX || (project && !project_takes(meta_last_file(&c->meta) + 1)))
		return;
	base_at(c, origin, pin, &b);
	findings |= FINDING(FOUND) | findings_of_base(r, &b);
	i.ino = meta_new_file(c, project);
	i.inherited = pages_inherited(&b);
	map_count(c, i.map, 1);
	meta_add_inode(c);
	meta_add_file(c);
	base_give(c, &i, SHARING_SNAPSHOT, &b, r->order->source_wall);
	inode_set_damaged(c, &i, findings & FINDING(DAMAGED));
	inode_store(c, &i);
	entries_add(r, &(struct restore_entry){.ino = i.ino, .size = i.size, .findings = findings,
	                                       .data_end = MIN(origin->size, i.size), .moves = true,
	                                       .origin = origin->ino});
}

/* For a pin that no list has. `least`: its size is known to be no less. */
static void make_guessed(struct restore *r, const struct inode *origin, uint64_t epoch, uint64_t least)
{
	const struct history_found *h = entries_find(r, origin->ino)->history;
	struct pin pin = {epoch, MAX(MAX(origin->size, least), h ? h->most : 0), 0}, first;
	unsigned findings = FINDING(GUESSED);
	struct base own;

	if (base_load(r->c, origin, &own, NULL)) {
		pin.limit = own.layer[0].limit;
		if (!pin_get(r->c, own.layer[0].origin, own.layer[0].epoch, &first) || first.size != pin.limit)
			findings |= FINDING(DAMAGED); /* it was truncated, before or after */
	}
	make_snapshot(r, origin, pin, findings);
}

static bool is_young(struct restore *r, uint64_t origin, const struct history_found *h, uint64_t epoch)
{
	struct pin pin;

	return epoch > (h ? h->copy_epoch : 0) && epoch < incarnation_first_epoch(r->out->incarnation) &&
	       !was_unpinned(h, epoch) && !pin_get(r->c, origin, epoch, &pin);
}

static int ascending(const void *a, const void *b)
{
	const uint64_t x = get_u64le(a), y = get_u64le(b);

	return x < y ? -1 : x > y;
}

static void find_snapshots(struct restore *r, const struct inode *i, struct history_found *h)
{
	for (unsigned n = 0; n < h->list.len / PIN_BYTES; n++)
		if (is_young(r, i->ino, h, pin_at(list_of(h), n).epoch))
			make_snapshot(r, i, pin_at(list_of(h), n), 0);
	if (h->keeps.len > 0)
		qsort(h->keeps.p, h->keeps.len / 8, 8, ascending);
	for (size_t at = 0; at < h->keeps.len; at += 8)
		if (is_young(r, i->ino, h, get_u64le(h->keeps.p + at)))
			make_guessed(r, i, get_u64le(h->keeps.p + at), 0);
}

/* --- bases --- */

/* A member of a project writes its attribute records itself, so nothing in a base is taken for granted. */
static bool can_read_from(struct restore *r, const struct inode *i, const struct layer *l, struct inode *origin)
{
	const struct restore_entry *e = entries_find(r, l->origin);

	if (!e || e->passed_on & FINDING(DELETED) || was_unpinned(e->history, l->epoch))
		return false;
	return l->origin < i->ino && file_project(l->origin) == file_project(i->ino) &&
	       inode_load(r->c, l->origin, origin) && inode_is(origin, S_IFREG) &&
	       !(origin->sharing & SHARING_SNAPSHOT) && origin->block_shift == i->block_shift &&
	       l->epoch < incarnation_first_epoch(r->out->incarnation);
}

/* Takes off the layers from the first on that is gone. Returns true if one of them shows anything. */
static bool cut_base(struct restore *r, const struct inode *i, struct base *b)
{
	struct inode origin;
	struct pin pin;

	for (unsigned n = 0; n < b->layers; n++) {
		const struct layer *l = &b->layer[n];

		if (can_read_from(r, i, l, &origin) && (n == 0 || l->origin < l[-1].origin) &&
		    (pin_get(r->c, l->origin, l->epoch, &pin) || pins_count(r->c, l->origin) < PINS_MAX))
			continue;
		b->layers = n;
		return l->limit > 0;
	}
	return false;
}

/* All their pages are those of the next layer, whose limit is no higher. */
static void drop_blank_layers(const struct restore *r, struct base *b)
{
	unsigned kept = 0;

	for (unsigned n = 0; n < b->layers; n++) {
		const struct restore_entry *e = entries_find(r, b->layer[n].origin);

		if (!e || !e->blank || n + 1 == b->layers)
			b->layer[kept++] = b->layer[n];
	}
	b->layers = kept;
}

/* Returns the findings. */
static unsigned give_found_base(struct restore *r, struct inode *i, const struct history_found *h)
{
	struct base b = h->base;
	struct inode origin;
	bool lost;

	base_lower(&b, i->size);
	drop_blank_layers(r, &b);
	lost = b.layers ? cut_base(r, i, &b) : h->clone;
	for (unsigned n = b.layers; n-- > 0;) {
		const struct layer *l = &b.layer[n];

		if (is_young(r, l->origin, entries_find(r, l->origin)->history, l->epoch) &&
		    inode_load(r->c, l->origin, &origin))
			make_guessed(r, &origin, l->epoch, l->limit);
	}
	if (b.layers > 0)
		base_give(r->c, i, SHARING_CLONE, &b, r->order->source_wall);
	i->inherited = pages_inherited(&b);
	return (lost ? FINDING(DAMAGED) : 0) | findings_of_base(r, &b);
}

/* Returns the findings. What a deleted clone still has on the disks is not thrown away. */
static unsigned judge_known_base(struct restore *r, struct inode *i, const struct restore_entry *e)
{
	const bool deleted = e->passed_on & FINDING(DELETED);
	const bool stays = !deleted && i->sharing & SHARING_CLONE && e->history->stored;
	uint64_t taken;
	struct base b;
	unsigned layers;

	if (!base_load(r->c, i, &b, &taken))
		return 0;
	layers = b.layers;
	(void)cut_base(r, i, &b);
	if (b.layers == layers && !deleted)
		return findings_of_base(r, &b);
	base_remove(r->c, i);
	if (stays && b.layers > 0)
		base_give(r->c, i, SHARING_CLONE, &b, taken);
	return stays ? FINDING(DAMAGED) : FINDING(DELETED);
}

static void restore_file(struct restore *r, size_t at)
{
	struct history_found *h = r->entry[at].history;
	struct restore_entry *e = &r->entry[at];
	unsigned findings;
	struct inode i;

	if (!h || !inode_load(r->c, e->ino, &i))
		return;
	findings = h->known ? judge_known_base(r, &i, e) : give_found_base(r, &i, h);
	e = &r->entry[at]; /* they may have moved */
	e->findings = findings & FINDING(DELETED) || e->freed ? FINDING(DELETED) : e->findings | findings;
	e->passed_on |= h->known ? findings & FINDING(DELETED) : findings & FINDING(DAMAGED);
	if (findings & FINDING(DAMAGED) && i.nlink > 0 && !e->freed) {
		inode_set_damaged(r->c, &i, true);
		i.flags &= (uint16_t)~INO_UNCLEAN;
	}
	inode_store(r->c, &i);
	if (!(e->passed_on & FINDING(DELETED)) && !(i.sharing & SHARING_SNAPSHOT))
		find_snapshots(r, &i, h);
}

/* When all that read from it are settled. */
static void finish_file(struct restore *r, const struct restore_entry *e)
{
	struct inode i;

	if (!inode_load(r->c, e->ino, &i))
		return;
	if (e->hidden && !inode_pinned(r->c, &i)) {
		inode_remove(r->c, &i);
	} else if (i.sharing & SHARING_STAMPED && i.flags & (INO_UNCLEAN | INO_DAMAGED)) {
		i.pinning |= PIN_DOUBTED | PIN_DUE; /* trap S11; the holder also counts what is retained */
		i.same = i.whole = 0;
		inode_store(r->c, &i);
	}
}

void snapshots_restore(struct restore *r)
{
	entries_sort(r);
	add_unmarked_origins(r);
	for (size_t at = 0; at < r->sorted && r->c->rc == 0; at++)
		restore_file(r, at);
	for (size_t at = r->sorted; at-- > 0 && r->c->rc == 0;)
		finish_file(r, &r->entry[at]);
}
