/* Fetches all names of a held directory, so that a name that is not among them is known to be absent. The
 * kernel looks up each name before it creates a file, and that would cost a question otherwise.
 *
 * What is cached already is at least as new as any page of the listing, so it stays. That is true as long
 * as nothing of the directory was dropped since the listing began: node.load is another one then.
 *
 * Of a large directory only the next names are fetched, when it is being emptied. Programs remove them in the
 * order in which they are listed. */
#include "access-server/volume/names/deleg.h"

#define NAMES_MAX 20000
#define AGAIN (2 * NSEC_SEC)

struct dir_load {
	struct dir_load *prev, *next;
	struct session_call call;
	struct volume *v;
	struct node *node; /* is pinned */
	uint64_t cookie;
	unsigned left;     /* so many names may still come */
	bool all;          /* from the beginning */
};

static void end(struct dir_load *l)
{
	struct held_dir *d = held_find(l->v, l->node->ino);

	if (l->node->load == l)
		l->node->load = NULL;
	if (d) {
		d->look_after = 0;
		alone_wake(l->v, d);
	}
	node_unpin(l->v, l->node);
	DL_DELETE(deleg_of(l->v)->loads, l);
	mem_free(l);
}

/* False: names were dropped meanwhile, or there are too many. */
static bool take_page(struct dir_load *l, struct span records)
{
	uint32_t at = 0, n;

	while ((n = dirent_bytes(records.p + at, records.len - at)) != 0) {
		const uint8_t *p = records.p + at;
		struct span name = {p + DIRENT_HEAD_BYTES, n - DIRENT_HEAD_BYTES};
		bool dots = name.len <= 2 && memcmp(name.p, "..", name.len) == 0;

		at += n;
		if (dots || name.len > NAME_BYTES_MAX || item_find(l->v, l->node->ino, ITEM_ENTRY, name))
			continue;
		item_put(l->v, l->node, ITEM_ENTRY, name, (struct span){0})->ino = get_u64le(p);
		if (l->node->load != l)
			return false;
		l->left -= l->left > 0;
	}
	return l->left > 0;
}

static void ask(struct dir_load *l);

static void on_page(struct session_call *call, const struct msg *m)
{
	struct dir_load *l = container_of(call, struct dir_load, call);
	struct held_dir *d = held_find(l->v, l->node->ino);
	bool more;

	if (!m || m->type != MSG_TYPE_r_dirents || m->r_dirents.status != STATUS_OK || l->node->load != l) {
		end(l);
		return;
	}
	more = take_page(l, m->r_dirents.bytes);
	l->cookie = m->r_dirents.next;
	if (d && l->node->load == l)
		d->load_next = l->cookie;
	if (more && l->cookie) {
		ask(l);
		return;
	}
	l->node->whole |= l->all && !l->cookie && l->node->load == l;
	end(l);
}

/* The answer lacks what is not entered yet, but that is cached by keep_made(). */
static void ask(struct dir_load *l)
{
	struct msg m = {.type = MSG_TYPE_q_readdir};

	m.q_readdir.dir = l->node->ino;
	m.q_readdir.cookie = l->cookie;
	m.q_readdir.bytes_max = l->v->config.dirents_bytes;
	l->call.done = on_page;
	deleg_of(l->v)->ungated = true;
	session_call(l->v->session, &l->call, &m);
	deleg_of(l->v)->ungated = false;
}

static void keep_name(struct volume *v, struct node *n, struct span name, uint64_t ino)
{
	if (!item_find(v, n->ino, ITEM_ENTRY, name))
		item_put(v, n, ITEM_ENTRY, name, (struct span){0})->ino = ino;
}

/* Caches what is not entered yet, the newest first, for there may be several changes of a name. The listing
 * lacks them, and the cache may have been dropped when shared leases expired. */
static void keep_made(struct volume *v, const struct held_dir *d, struct node *n)
{
	const struct made *first = deleg_of(v)->queue, *m = first;

	if (d->files == 0)
		return;
	do {
		m = m->prev; /* of the first one: the last */
		if (m->f.to_dir == n->ino)
			keep_name(v, n, m->f.to_name, m->ino);
		if (m->f.dir == n->ino && m->f.name.len)
			keep_name(v, n, m->f.name,
			          new_file_made(&m->f) || m->f.what == FILE_LINKED ? m->ino : 0);
	} while (m != first);
}

static unsigned names_max(const struct volume *v)
{
	return v->config.load_max ? v->config.load_max : NAMES_MAX;
}

static void begin(struct volume *v, struct held_dir *d, uint64_t cookie)
{
	struct dir_load *l = mem_new(sizeof(*l));

	l->v = v;
	l->node = node_pin(v, d->ino);
	l->node->load = l;
	l->cookie = cookie;
	l->all = !cookie;
	l->left = names_max(v);
	DL_APPEND(deleg_of(v)->loads, l);
	keep_made(v, d, l->node);
	ask(l);
}

/* False: it is not the time to fetch names. `large`: not all at once. */
static bool may_load(struct volume *v, const struct held_dir *d, bool *large)
{
	const struct node *n = node_find(v, d->ino);
	const struct file *f = file_find(v, d->ino);

	if (!n || n->whole || n->load || !n->leased || v->now < d->load_after || !f || !f->inode.known)
		return false;
	*large = f->inode.catalog.size > names_max(v);
	return true;
}

void load_start(struct volume *v, struct held_dir *d)
{
	bool large;

	if (!may_load(v, d, &large) || large)
		return;
	d->load_after = v->now + AGAIN;
	begin(v, d, 0);
}

/* Names that were removed would in the end fill the cache. They are among those that were used last. */
static void forget_absent(struct volume *v, struct node *n)
{
	struct item *i = names_of(v)->lru ? names_of(v)->lru->lru_prev : NULL, *before;

	node_hold(v, n);
	for (unsigned left = 2 * names_max(v); i && left > 0; left--, i = before) {
		before = i == names_of(v)->lru ? NULL : i->lru_prev;
		if (i->node == n && i->key[8] == ITEM_ENTRY && !i->ino && !i->unknown &&
		    i->believed_until <= v->now)
			item_drop(v, i);
	}
	node_unpin(v, n);
}

void load_more(struct volume *v, struct held_dir *d)
{
	bool large;

	if (!may_load(v, d, &large) || !large)
		return;
	forget_absent(v, node_find(v, d->ino));
	if (!d->load_next)
		d->load_after = v->now + AGAIN; /* it was not among them: no second time at once */
	begin(v, d, d->load_next);
}

void loads_free(struct volume *v)
{
	while (deleg_of(v)->loads) {
		session_cancel(v->session, &deleg_of(v)->loads->call);
		end(deleg_of(v)->loads);
	}
}
