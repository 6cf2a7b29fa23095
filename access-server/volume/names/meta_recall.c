/* Giving metadata back: first our cache, then the kernel's, then the answer to the recall.
 *
 * Linux checks chmod(2) and similar calls with the owner and mode that it knows, however old they are: it
 * asks only when it looks up the name. So entries that lead to the inode expire together with its
 * attributes.
 *
 *   recall -> items dropped, names the kernel may believe noted -> (SETTLE) told to the kernel
 *          -> all dropped, or nothing of it valid any more -> recall_ack
 *
 * Replies that were made before the recall are delivered first (SETTLE), so that none of them gives the
 * kernel old names afterwards. Dropping an entry takes the directory's lock in the kernel. A change made
 * here may hold that lock while it waits for the leader, which waits for this answer: therefore the answer
 * also leaves once the validity given to the kernel has ended. A directory that was recalled in the last 5
 * s gets no validity, and each lookup there is asked. */
#include "access-server/volume/names/name_cache.h"

#define SETTLE NSEC_MSEC
#define SLACK (20 * NSEC_MSEC) /* the kernel rounds to jiffies, and counts from when it reads the answer */

#define NAME_HEAD_BYTES 10

static void note_name(struct names_recall *r, const struct item *i)
{
	struct span name = item_name(i);
	uint8_t *p;

	if (i->believed_until <= r->v->now)
		return;
	r->names = mem_resize(r->names, r->names_bytes + NAME_HEAD_BYTES + name.len, 1);
	p = r->names + r->names_bytes;
	put_u64le(p, i->node->ino);
	put_u16le(p + 8, (uint16_t)name.len);
	memcpy(p + NAME_HEAD_BYTES, name.p, name.len);
	r->names_bytes += NAME_HEAD_BYTES + name.len;
	r->until = MAX(r->until, i->believed_until + SLACK);
}

/* Notes the names in the directory `n` and those that lead to the inode. */
static void note_kernel_names(struct names_recall *r, const struct node *n, const struct file *f)
{
	struct item *i;

	if (n)
		DL_FOREACH(n->items, i)
			note_name(r, i);
	if (f)
		DL_FOREACH2(f->names.items, i, also_next)
			note_name(r, i);
}

static void recall_free(struct names_recall *r)
{
	struct volume *v = r->v;

	timer_stop(v, &r->timer);
	DL_DELETE(names_of(v)->recalls, r);
	node_unpin(v, r->node);
	mem_free(r->names);
	mem_free(r);
}

static void finish(struct names_recall *r)
{
	struct volume *v = r->v;

	vol_send_recall_ack(v, r->ino, RECALL_META, LEASE_NONE, r->id);
	recall_free(r);
}

static bool attr_valid(const struct file *f)
{
	return f->v->now < f->engine.attr_until + SLACK;
}

/* True if the kernel may still use old attributes. It keeps ACLs until it asks for attributes, and for an
 * open file nobody may ask. */
static bool believed(const struct file *f)
{
	return f->engine.acl_cached || attr_valid(f);
}

static void tell_kernel(struct names_recall *r)
{
	struct volume *v = r->v;
	struct file *f = file_find(v, r->ino);
	uint32_t at = 0;

	r->asked = true;
	r->waiting = 1; /* one more, so that an early answer does not end the recall */
	if (!f || believed(f)) {
		r->waiting += fronts_invalidate(v, r->ino, VOL_ATTRIBUTES_ONLY, r->cookie);
		if (f)
			cache_acl_given(f, false);
	}
	while (at < r->names_bytes) {
		uint64_t dir = get_u64le(r->names + at);
		struct span name = {r->names + at + NAME_HEAD_BYTES, get_u16le(r->names + at + 8)};

		r->waiting += fronts_drop_entry(v, dir, name, dir != r->ino, r->cookie);
		at += NAME_HEAD_BYTES + name.len;
	}
	timer_set(v, &r->timer, MAX(r->until, v->now + ATTR_VALID_MAX + SLACK));
	names_invalidated(v, r->cookie);
}

static void on_timer(struct volume *v, struct vol_timer *t)
{
	struct names_recall *r = container_of(t, struct names_recall, timer);
	struct file *f = file_find(v, r->ino);

	if (r->asked)
		finish(r);
	else if (f && v->now < r->since + ATTR_VALID_MAX && f->engine.inval_cookie && !attr_valid(f))
		timer_set(v, t, v->now + SETTLE);
	else
		tell_kernel(r);
}

static bool under_way(struct volume *v, uint64_t ino, uint64_t id)
{
	struct names_recall *r;

	DL_FOREACH(names_of(v)->recalls, r) {
		if (r->ino == ino && r->id == id)
			return true;
	}
	return false;
}

static struct names_recall *recall_new(struct volume *v, uint64_t ino)
{
	struct names_recall *r = mem_new(sizeof(*r));

	r->v = v;
	r->ino = ino;
	r->cookie = COOKIE_NAMES | fronts_cookie(v);
	r->timer.fire = on_timer;
	DL_APPEND(names_of(v)->recalls, r);
	return r;
}

void names_recall_meta(struct volume *v, uint64_t ino, uint64_t id)
{
	struct file *f = file_find(v, ino);
	struct node *n = node_find(v, ino);
	struct names_recall *r;

	if (f) {
		f->names.meta = false;
		f->names.attr_old = true;
		file_not_alone(f);
	}
	if (under_way(v, ino, id))
		return; /* the leader repeats a recall until it is answered */
	names_note_contended(v, ino);
	r = recall_new(v, ino);
	r->id = id;
	r->since = v->now;
	note_kernel_names(r, n, f);
	if (n) {
		r->node = node_pin(v, ino);
		node_drop(v, n);
	}
	timer_set(v, &r->timer, v->now + SETTLE);
}

void names_invalidated(struct volume *v, uint64_t cookie)
{
	struct names_recall *r;

	DL_FOREACH(names_of(v)->recalls, r) {
		if (r->cookie != cookie)
			continue;
		CHECK(r->waiting > 0);
		if (--r->waiting == 0)
			finish(r);
		return;
	}
}
