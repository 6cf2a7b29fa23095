/* The locks this server holds on a file, as ranges per owner. */
#include "access-server/volume/held_locks.h"
#include "access-server/volume/locks/lock_table.h"

#define RECLAIM_BYTES 30 /* u64 owner, start, end, u32 pid, u8 type, flavour: the format of op_reclaim */

static struct held_lock *list_of(const struct file *f)
{
	const struct held_locks *h = f->locks.held;

	return h ? h->list : NULL;
}

static bool same_owner(const struct held_lock *h, const struct msg_op_lock *l)
{
	return h->owner == l->owner && h->flavour == l->flavour;
}

static bool overlaps(const struct held_lock *h, const struct msg_op_lock *l)
{
	return same_owner(h, l) && h->start <= l->end && h->end >= l->start;
}

bool held_overlaps(const struct file *f, const struct msg_op_lock *l)
{
	struct held_lock *h, *list = list_of(f);

	DL_FOREACH(list, h) {
		if (overlaps(h, l))
			return true;
	}
	return false;
}

static void drop(struct held_locks *all, struct held_lock *h)
{
	ledger_drop(all->f->v->config.ledger, h->row);
	DL_DELETE(all->list, h);
	mem_free(h);
}

static void keep(const struct held_locks *all, struct held_lock *h)
{
	const struct row_lock row = {.ino = all->f->ino,
	                             .owner = h->owner,
	                             .start = h->start,
	                             .end = h->end,
	                             .handle = h->handle,
	                             .pid = h->pid,
	                             .type = h->type,
	                             .flavour = h->flavour};
	struct ledger *l = all->f->v->config.ledger;

	if (l)
		h->row = ledger_replace(l, h->row, ROW_LOCK, &row, sizeof(row));
}

/* Removes [start, end] from `h`, which may leave two pieces. */
static void cut(struct held_locks *all, struct held_lock *h, uint64_t start, uint64_t end)
{
	struct held_lock *rest;

	if (h->start < start && h->end > end) {
		rest = mem_dup(h, sizeof(*h));
		rest->start = end + 1;
		DL_APPEND(all->list, rest);
		rest->row = NULL;
		keep(all, rest);
	}
	if (h->start >= start && h->end <= end) {
		drop(all, h);
		return;
	}
	if (h->start < start)
		h->end = start - 1;
	else
		h->start = end + 1;
	keep(all, h);
}

void held_clear(struct file *f, const struct msg_op_lock *l)
{
	struct held_locks *all = f->locks.held;
	struct held_lock *h, *next;

	if (!all)
		return;
	DL_FOREACH_SAFE(all->list, h, next) {
		if (overlaps(h, l))
			cut(all, h, l->start, l->end);
	}
}

/* True if the new lock continues the old one, and both are of the same kind. */
static bool continues(const struct held_lock *h, const struct msg_op_lock *l, uint64_t handle)
{
	return same_owner(h, l) && h->handle == handle && h->type == l->type && h->pid == l->pid &&
	       ((h->end < l->start && h->end + 1 == l->start) || (l->end < h->start && l->end + 1 == h->start));
}

/* Neighbours become one lock, as in the catalog: there is a bound to how many it takes back (op_reclaim). */
void held_set(struct file *f, const struct msg_op_lock *l, uint64_t handle)
{
	uint64_t start = l->start, end = l->end;
	struct held_locks *all;
	struct held_lock *h, *next;

	held_clear(f, l);
	if (!f->locks.held)
		f->locks.held = mem_new(sizeof(struct held_locks));
	all = f->locks.held;
	all->f = f;
	DL_FOREACH_SAFE(all->list, h, next) {
		if (!continues(h, l, handle))
			continue;
		start = MIN(start, h->start);
		end = MAX(end, h->end);
		drop(all, h);
	}
	h = mem_new(sizeof(*h));
	h->owner = l->owner;
	h->start = start;
	h->end = end;
	h->handle = handle;
	h->pid = l->pid;
	h->type = l->type;
	h->flavour = l->flavour;
	DL_APPEND(all->list, h);
	keep(all, h);
}

static void take(struct file *f, struct held_lock *h, struct msg_op_lock *out)
{
	*out = (struct msg_op_lock){
		.ino = f->ino,
		.owner = h->owner,
		.start = h->start,
		.end = h->end,
		.pid = h->pid,
		.flavour = h->flavour,
	};
	drop(f->locks.held, h);
}

bool held_take(struct file *f, uint64_t handle, struct msg_op_lock *out)
{
	struct held_lock *h, *list = list_of(f);

	DL_FOREACH(list, h) {
		if (h->handle != handle)
			continue;
		take(f, h, out);
		return true;
	}
	return false;
}

void held_take_rest(struct file *f, uint64_t handle, struct msg_op_lock *l)
{
	struct held_lock *h, *list = list_of(f);

	DL_FOREACH(list, h)
		if (same_owner(h, l) && h->handle != handle)
			return;
	DL_FOREACH(list, h) {
		if (!same_owner(h, l))
			continue;
		l->start = MIN(l->start, h->start);
		l->end = MAX(l->end, h->end);
	}
	held_clear(f, l);
}

bool held_take_any(struct file *f, struct msg_op_lock *out)
{
	struct held_lock *list = list_of(f);

	if (!list)
		return false;
	take(f, list, out);
	return true;
}

bool locks_held(const struct file *f)
{
	return list_of(f) != NULL;
}

void vol_each_lock(struct volume *v, uint64_t ino, uint64_t owner, void (*f)(void *ctx, struct vol_range r),
                   void *ctx)
{
	const struct file *file = file_find(v, ino);
	struct held_lock *h, *list = file ? list_of(file) : NULL;

	DL_FOREACH(list, h) {
		if (h->owner == heir_owner(v, ino, owner) && h->flavour == LOCK_POSIX)
			f(ctx, (struct vol_range){h->start, h->end, h->type});
	}
}

bool locks_held_through(const struct file *f, uint64_t handle)
{
	struct held_lock *h, *list = list_of(f);

	DL_FOREACH(list, h) {
		if (h->handle == handle)
			return true;
	}
	return false;
}

static struct span encode(struct file *f, uint64_t first, uint64_t last, bool all_flavours)
{
	struct held_locks *all = f->locks.held;
	struct held_lock *h;
	unsigned n = 0;
	uint8_t *p;

	if (!all || !all->list)
		return (struct span){0};
	DL_COUNT(all->list, h, n);
	all->encoded = mem_resize(all->encoded, n, RECLAIM_BYTES);
	p = all->encoded;
	DL_FOREACH(all->list, h) {
		if (h->start > last || h->end < first || (h->flavour != LOCK_POSIX && !all_flavours))
			continue;
		put_u64le(p, h->owner);
		put_u64le(p + 8, MAX(h->start, first));
		put_u64le(p + 16, MIN(h->end, last));
		put_u32le(p + 24, h->pid);
		p[28] = h->type;
		p[29] = h->flavour;
		p += RECLAIM_BYTES;
	}
	return (struct span){all->encoded, (uint32_t)(p - all->encoded)};
}

struct span locks_encode(struct file *f)
{
	return encode(f, 0, UINT64_MAX, true);
}

struct span held_encode_within(struct file *f, uint64_t first, uint64_t last)
{
	return encode(f, first, last, false);
}

void locks_file_free(struct file *f)
{
	struct held_locks *all = f->locks.held;

	if (!all)
		return;
	while (all->list)
		drop(all, all->list);
	mem_free(all->encoded);
	mem_free(all);
	f->locks.held = NULL;
}
