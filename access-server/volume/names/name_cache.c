/* Cached items by (inode, kind, name), least recently used out first.
 *
 * Dropping takes no longer with 200,000 items than with a few. When all shared leases expire, only pinned nodes
 * are dropped at once, and the others when they are found next. The items of a large node become invalid
 * together, and are freed in later turns. */
#include "access-server/volume/names/name_cache.h"

#define KEY_BYTES_MAX (9 + NAME_BYTES_MAX)
#define FREEING_PAUSE (5 * NSEC_MSEC)

static uint32_t make_key(uint8_t *key, uint64_t ino, enum item_kind kind, struct span name)
{
	CHECK(name.len <= NAME_BYTES_MAX);
	put_u64le(key, ino);
	key[8] = (uint8_t)kind;
	if (name.len)
		memcpy(key + 9, name.p, name.len);
	return 9 + name.len;
}

/* True if shared leases have expired since the node was last used: then it was dropped now, and may be gone. */
static bool expire(struct volume *v, struct node *n)
{
	if (n->voids == names_of(v)->voids)
		return false;
	n->voids = names_of(v)->voids;
	node_drop(v, n);
	return true;
}

struct node *node_find(struct volume *v, uint64_t ino)
{
	struct node *n;

	do
		HASH_FIND(hh, names_of(v)->nodes, &ino, sizeof(ino), n);
	while (n && expire(v, n));
	return n;
}

void node_hold(struct volume *v, struct node *n)
{
	CHECK(n->voids == names_of(v)->voids);
	if (n->pins++ == 0)
		DL_APPEND(names_of(v)->pinned, n);
}

struct node *node_pin(struct volume *v, uint64_t ino)
{
	struct node *n = node_find(v, ino);

	if (!n) {
		n = mem_new(sizeof(*n));
		n->ino = ino;
		n->voids = names_of(v)->voids;
		HASH_ADD(hh, names_of(v)->nodes, ino, sizeof(ino), n);
		table_grow_early(&n->hh);
	}
	node_hold(v, n);
	return n;
}

static struct item **list_of(struct node *n, unsigned kind)
{
	return kind == ITEM_DIRENTS ? &n->pages : &n->items;
}

static void free_if_unused(struct volume *v, struct node *n)
{
	if (n->pins || n->items || n->pages || n->dropped)
		return;
	HASH_DEL(names_of(v)->nodes, n);
	mem_free(n);
}

void node_unpin(struct volume *v, struct node *n)
{
	if (!n)
		return;
	CHECK(n->pins > 0);
	if (--n->pins == 0)
		DL_DELETE(names_of(v)->pinned, n);
	free_if_unused(v, n);
}

static bool is_dropped(const struct item *i)
{
	return i->life != i->node->life;
}

void item_lead(struct volume *v, struct item *i)
{
	if (i->leads || !i->ino)
		return;
	i->leads = file_find(v, i->ino);
	if (i->leads)
		DL_APPEND2(i->leads->names.items, i, also_prev, also_next);
}

static void unlead(struct item *i)
{
	if (i->leads)
		DL_DELETE2(i->leads->names.items, i, also_prev, also_next);
	i->leads = NULL;
}

struct item *item_leading_to(const struct file *f)
{
	while (f && f->names.items) {
		if (expire(f->v, f->names.items->node))
			continue;
		if (!is_dropped(f->names.items))
			return f->names.items;
		item_drop(f->v, f->names.items);
	}
	return NULL;
}

void names_file_free(struct file *f)
{
	while (f->names.items)
		unlead(f->names.items);
}

static void leave_node(struct item *i)
{
	if (i->key[8] == ITEM_NEW || (i->key[8] == ITEM_ENTRY && (i->ino || i->unknown)))
		i->node->whole = false;
	if (i->key[8] == ITEM_NEW)
		i->node->bare = false;
	if (i->key[8] == ITEM_ENTRY)
		i->node->load = NULL;
	i->node->n[i->key[8]]--;
	DL_DELETE(*list_of(i->node, i->key[8]), i);
}

static void unlink_item(struct volume *v, struct item *i)
{
	struct names *nm = names_of(v);

	if (is_dropped(i)) {
		CHECK(i->node->dropped > 0);
		i->node->dropped--;
		DL_DELETE(nm->dropped, i);
	} else {
		leave_node(i);
	}
	unlead(i);
	HASH_DEL(nm->items, i);
	DL_DELETE2(nm->lru, i, lru_prev, lru_next);
	nm->n--;
	nm->bytes -= i->bytes;
	mem_free(i->value);
	mem_free(i);
}

void item_drop(struct volume *v, struct item *i)
{
	struct node *n = i->node;

	unlink_item(v, i);
	free_if_unused(v, n);
}

/* Items that the kernel may still use are kept, because a recall has to know them. */
static void evict(struct volume *v, const struct item *keep)
{
	struct names *nm = names_of(v);

	while (nm->n > NAMES_ITEMS_MAX || nm->bytes > NAMES_BYTES_MAX) {
		struct item *old = nm->lru;

		if (old == keep || old->believed_until > v->now)
			return;
		item_drop(v, old);
	}
}

static struct item *find_any(struct volume *v, uint64_t ino, enum item_kind kind, struct span name)
{
	uint8_t key[KEY_BYTES_MAX];
	uint32_t len;
	struct item *i;

	if (name.len > NAME_BYTES_MAX)
		return NULL;
	len = make_key(key, ino, kind, name);
	do
		HASH_FIND(hh, names_of(v)->items, key, len, i);
	while (i && expire(v, i->node));
	return i;
}

struct item *item_find(struct volume *v, uint64_t ino, enum item_kind kind, struct span name)
{
	struct item *i = find_any(v, ino, kind, name);

	return i && !is_dropped(i) ? i : NULL;
}

void item_use(struct volume *v, struct item *i)
{
	struct names *nm = names_of(v);

	DL_DELETE2(nm->lru, i, lru_prev, lru_next);
	DL_APPEND2(nm->lru, i, lru_prev, lru_next);
}

static struct item *item_new(struct volume *v, struct node *n, enum item_kind kind,
                             struct span name)
{
	struct names *nm = names_of(v);
	struct item *i = mem_new(sizeof(*i) + 9 + name.len);

	i->node = n;
	i->life = n->life;
	i->key_bytes = make_key(i->key, n->ino, kind, name);
	HASH_ADD_KEYPTR(hh, nm->items, i->key, i->key_bytes, i);
	table_grow_early(&i->hh);
	DL_APPEND(*list_of(n, kind), i);
	n->n[kind]++;
	DL_APPEND2(nm->lru, i, lru_prev, lru_next);
	nm->n++;
	return i;
}

struct item *item_put(struct volume *v, struct node *n, enum item_kind kind, struct span name,
                      struct span value)
{
	struct names *nm = names_of(v);
	struct item *i = find_any(v, n->ino, kind, name);

	CHECK(n->voids == nm->voids);
	if (i && is_dropped(i)) {
		unlink_item(v, i);
		i = NULL;
	}
	if (i)
		item_use(v, i);
	else
		i = item_new(v, n, kind, name);
	nm->bytes += value.len;
	nm->bytes -= i->bytes;
	mem_free(i->value);
	i->bytes = value.len;
	i->value = value.len ? mem_dup(value.p, value.len) : NULL;
	unlead(i);
	i->ino = 0;
	i->next_cookie = i->last_cookie = 0;
	i->absent = false;
	i->unknown = false;
	evict(v, i);
	return i;
}

void node_drop_kind(struct volume *v, struct node *n, enum item_kind kind)
{
	struct item *i, *next;

	n->relisted += kind == ITEM_DIRENTS;
	if (n->n[kind] == 0)
		return; /* a directory may have many other items */
	node_hold(v, n);
	DL_FOREACH_SAFE(*list_of(n, kind), i, next) {
		if (i->key[8] == (uint8_t)kind)
			item_drop(v, i);
	}
	node_unpin(v, n);
}

static void free_dropped(struct volume *v, struct vol_timer *t)
{
	struct names *nm = names_of(v);

	for (unsigned n = 0; nm->dropped && n < v->config.turn_items; n++)
		item_drop(v, nm->dropped);
	if (nm->dropped)
		timer_set(v, t, v->now + FREEING_PAUSE);
}

/* Only directories have that many entries. They have no target of a link, which would have to stay. */
static void drop_later(struct volume *v, struct node *n)
{
	struct names *nm = names_of(v);

	for (unsigned kind = 0; kind < ITEM_KINDS; kind++) {
		n->dropped += n->n[kind];
		n->n[kind] = 0;
	}
	n->life++;
	DL_CONCAT(nm->dropped, n->items);
	n->items = NULL;
	nm->freeing.fire = free_dropped;
	timer_set_sooner(v, &nm->freeing, v->now + FREEING_PAUSE);
}

void node_drop(struct volume *v, struct node *n)
{
	struct item *i, *next;

	n->leased = n->whole = n->bare = false;
	n->load = NULL;
	node_hold(v, n);
	node_drop_kind(v, n, ITEM_DIRENTS);
	if (n->n[ITEM_ENTRY] > v->config.turn_items)
		drop_later(v, n);
	DL_FOREACH_SAFE(n->items, i, next) {
		if (i->key[8] != ITEM_LINK)
			item_drop(v, i);
	}
	node_unpin(v, n);
}

void node_lease(struct volume *v, struct node *n)
{
	if (!n->leased)
		node_drop_kind(v, n, ITEM_DIRENTS);
	n->leased = true;
}

void node_begin_new(struct volume *v, uint64_t ino, bool dir, bool bare)
{
	struct node *n = node_pin(v, ino);

	node_lease(v, n);
	n->whole = dir;
	n->bare = bare;
	item_put(v, n, ITEM_NEW, (struct span){0}, (struct span){0});
	node_unpin(v, n);
}

void names_shared_void(struct volume *v)
{
	struct node *n;

	names_of(v)->voids++;
	DL_FOREACH(names_of(v)->pinned, n)
		(void)expire(v, n);
}

void names_free_all(struct volume *v)
{
	struct names *nm = names_of(v);
	struct node *n, *next;

	timer_stop(v, &nm->freeing);
	while (nm->lru)
		unlink_item(v, nm->lru);
	HASH_ITER(hh, nm->nodes, n, next) {
		HASH_DEL(nm->nodes, n);
		mem_free(n);
	}
}
