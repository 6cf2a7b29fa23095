/* Which files nobody else knows: only their names can be changed here without asking, since another server may
 * have told its programs how many names a file has.
 *
 * That is so of files made in a directory since it is held. The catalog's leader tells it of others, many at
 * a time (META_ALONE), and lets nobody else see their attributes before the directory has been given back in
 * which they got their last name: file_names.alone_in. When a file is about to be removed, those that follow it
 * in the directory are asked about as well. */
#include "access-server/volume/names/deleg.h"

#include <sys/stat.h>

#define ASKED_MAX 512u
#define LOOKED_AT_MAX 4096
#define LOOK_AGAIN (100 * NSEC_MSEC) /* after there was nothing to ask about */

struct alone_ask {
	struct session_call call;
	struct volume *v;
	struct held_dir *dir;
	uint32_t number;
	bool listed;  /* about what was listed; entries do not have the number */
	ticket_t ticket; /* taken when it was sent */
	uint32_t n;
	uint8_t inos[];
};

void alone_add(struct held_dir *d, struct file *f)
{
	if (f->names.alone_in == d)
		return;
	file_not_alone(f);
	f->names.alone_in = d;
	DL_APPEND2(d->alone, f, names.alone_prev, names.alone_next);
	d->alones++;
}

bool alone(const struct file *f)
{
	return held_free_to_use(f->names.alone_in);
}

void file_not_alone(struct file *f)
{
	struct held_dir *d = f->names.alone_in;

	if (!d)
		return;
	DL_DELETE2(d->alone, f, names.alone_prev, names.alone_next);
	d->alones--;
	f->names.alone_in = NULL;
}

/* In the next turn. */
void alone_wake(struct volume *v, struct held_dir *d)
{
	struct vol_req *req;

	while ((req = req_pop(&d->asking)))
		req_defer(v, req);
}

bool alone_waits(struct held_dir *d, struct vol_req *req)
{
	if (!d || d->state != DIR_ASKED || d->recalled)
		return false;
	req_push(&d->asking, req);
	return true;
}

void alone_end(struct volume *v, struct held_dir *d)
{
	alone_wake(v, d);
	if (d->ask) {
		session_cancel(v->session, &d->ask->call);
		mem_free(d->ask);
		d->ask = NULL;
	}
	while (d->alone) {
		struct file *f = d->alone;

		file_not_alone(f);
		file_put_if_unused(f);
	}
}

/* The leader vouches for a file only if the directory in which it got its last name is held here. That one may
 * have been removed since, or be nobody's. So this directory takes its place.
 *
 * Of a file that another server holds the leader names no directory, and would not after that change either. */
static bool wants_home(const struct held_dir *d, const struct file *f)
{
	return f && f->inode.known && f->names.meta && !f->names.alone_in && !f->names.unentered &&
	       !S_ISDIR(f->inode.catalog.mode) && f->inode.catalog.nlink > 0 &&
	       !f->names.holder && f->inode.catalog.parent && f->inode.catalog.parent != d->ino;
}

static bool any_wants_home(const struct alone_ask *a)
{
	for (uint32_t k = 0; k < a->n; k++)
		if (wants_home(a->dir, file_find(a->v, get_u64le(a->inos + 8 * (size_t)k))))
			return true;
	return false;
}

/* Their names are found by going over all of the directory, which is seldom needed. */
static void home_files(struct volume *v, struct held_dir *d, uint32_t asked)
{
	const struct node *n = node_find(v, d->ino);
	const struct item *i;

	if (!n || !held_free_to_use(d))
		return;
	DL_FOREACH(n->items, i) {
		struct file *f = i->asked == asked && i->key[8] == ITEM_ENTRY ? file_find(v, i->ino) : NULL;
		struct made *m;

		if (!wants_home(d, f))
			continue;
		m = deleg_remember(v, &(struct new_file){.ino = f->ino, .dir = d->ino, .name = item_name(i),
		                                           .what = FILE_HOMED}, d, NULL);
		deleg_unentered(m, f);
		d->homing = m->number;
	}
	if (d->homing)
		deleg_hurry(v);
}

void alone_homed(struct volume *v, struct held_dir *d)
{
	if (!d->homing || deleg_of(v)->entered < d->homing)
		return;
	d->homing = 0;
	d->asks_before = deleg_of(v)->asks;
	d->look_after = 0;
	alone_wake(v, d);
}

void alone_heard(struct volume *v, struct file *f, const struct msg_r_inode *r, ticket_t ticket)
{
	struct held_dir *in = r->meta == META_ALONE ? held_find(v, r->parent) : NULL;

	if (in && in->state == DIR_HELD && f->names.meta && !f->names.unentered &&
	    !revoked_since(v, f->ino, ticket))
		alone_add(in, f);
}

static void on_answer(struct session_call *call, const struct msg *m)
{
	struct alone_ask *a = container_of(call, struct alone_ask, call);
	struct held_dir *d = a->dir;
	struct volume *v = a->v;
	ticket_t ticket = ticket_of_reply(v, m, a->ticket);
	struct cursor c = {0};
	struct msg one;

	if (m && m->type == MSG_TYPE_r_bytes && m->r_bytes.status == STATUS_OK)
		c = (struct cursor){m->r_bytes.bytes.p, m->r_bytes.bytes.len, false};
	while (names_next_inode(&c, &one)) {
		struct file *f = file_take_inode(v, &one.r_inode, ticket);

		alone_heard(v, f, &one.r_inode, ticket);
		if (!f->names.alone_in)
			file_put_if_unused(f);
	}
	d->ask = NULL;
	if (any_wants_home(a))
		home_files(v, d, a->number);
	mem_free(a);
	if (!d->homing)
		alone_wake(v, d);
}

/* False if more is known here than there. */
static bool in_catalog(struct volume *v, uint64_t ino)
{
	return !deleg_find_new(v, ino) && !held_find(v, ino);
}

/* Takes what has to be asked about: from `from` to the last item, and then from the first one on. */
static uint32_t choose(struct volume *v, struct held_dir *d, struct item *from, uint8_t *inos)
{
	struct item *i = from;
	unsigned looked = 0;
	uint32_t n = 0;

	do {
		const struct file *f = file_find(v, i->ino);
		bool known = (f && ((f->names.alone_in && f->names.meta) || f->names.unentered)) ||
		             i->asked > d->asks_before;

		if (i->key[8] == ITEM_ENTRY && i->ino && !i->unknown && !known && in_catalog(v, i->ino)) {
			i->asked = deleg_of(v)->asks + 1;
			put_u64le(inos + 8 * (size_t)n++, i->ino);
		}
		i = i->next ? i->next : from->node->items;
	} while (i != from && ++looked < LOOKED_AT_MAX && n < ASKED_MAX);
	return n;
}

bool alone_is_asked(const struct held_dir *d, const struct item *i)
{
	return (d->ask && (d->ask->listed || i->asked == d->ask->number)) ||
	       (d->homing && i->asked > d->asks_before) || i->node->load;
}

static void ask(struct volume *v, struct held_dir *d, const uint8_t *inos, uint32_t n, bool listed)
{
	struct msg m = {.type = MSG_TYPE_q_inodes};

	d->ask = mem_new(sizeof(*d->ask) + 8 * (size_t)n);
	d->ask->n = n;
	memcpy(d->ask->inos, inos, 8 * (size_t)n);
	d->ask->v = v;
	d->ask->dir = d;
	d->ask->listed = listed;
	d->ask->number = ++deleg_of(v)->asks;
	d->ask->ticket = ticket_take(v);
	d->ask->call.done = on_answer;
	m.q_inodes.inos = (struct span){inos, n * 8};
	deleg_of(v)->ungated = true; /* these are all in the catalog */
	session_call(v->session, &d->ask->call, &m);
	deleg_of(v)->ungated = false;
}

void alone_look_ahead(struct volume *v, struct held_dir *d, struct item *from)
{
	uint8_t *inos;
	uint32_t n;

	CHECK(from->life == from->node->life); /* it is in that node's list */
	if (d->ask || v->now < d->look_after)
		return;
	inos = mem_new_array(ASKED_MAX, 8);
	n = choose(v, d, from, inos);
	if (n > 0)
		ask(v, d, inos, n, false);
	else
		d->look_after = v->now + LOOK_AGAIN;
	mem_free(inos);
}

void alone_look_listed(struct volume *v, struct held_dir *d)
{
	struct node *n = node_find(v, d->ino);
	uint32_t at = 0, bytes, count = 0;
	const struct item *page = n && !d->ask ? names_page(n, 0, &at) : NULL;
	uint8_t *inos = mem_new_array(ASKED_MAX, 8);

	while (page && count < ASKED_MAX &&
	       (bytes = dirent_bytes(page->value + at, page->bytes - at)) != 0) {
		uint64_t ino = get_u64le(page->value + at);
		const struct file *f = file_find(v, ino);

		if (!(f && f->names.unentered) && in_catalog(v, ino))
			put_u64le(inos + 8 * (size_t)count++, ino);
		at += bytes;
	}
	if (count > 0)
		ask(v, d, inos, count, true);
	mem_free(inos);
}
