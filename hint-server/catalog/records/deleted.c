/* The records of deleted inodes, and the queues of those that are kept.
 *
 *   I 0                          u64 the trash's clock
 *   I ino                        DELETED_RECORD, then the name. While the inode has a name, `dir` is 0 and only
 *                                `unwanted` and `index` count: see op_discard and catalog_undeleted()
 *   O dir ino                    that deleted inode had its last name there; the value is in gates.c
 *   1 project,queue kept_at ino  it is kept, and can be purged
 *   2 project                    TRASH_RECORD */
#include "hint-server/catalog/records/db.h"

#include "common/base/record.h"
#include "hint-server/catalog/records/gates.h"
#include "hint-server/catalog/records/omissions.h"

#include <sys/stat.h>

RECORD_CODEC(catalog_deleted, DELETED_RECORD)
RECORD_CODEC(catalog_trash, TRASH_RECORD)

/* --- one inode --- */

static bool record_load(struct catalog *c, uint64_t ino, struct catalog_deleted *out)
{
	const struct key k = key1('I', ino);
	struct kv_span v;

	if (ino == 0 || catalog_level(c) < LEVEL_TRASH || !db_get(c, &k, &v))
		return false;
	struct cursor cur = {v.p, v.len, false};

	out->ino = ino;
	take_catalog_deleted(out, &cur);
	if (cur.bad || cur.left > NAME_BYTES_MAX) {
		db_corrupt(c);
		return false;
	}
	memcpy(out->name, cur.p, cur.left);
	out->name[cur.left] = '\0';
	return true;
}

static void record_store(struct catalog *c, const struct catalog_deleted *d)
{
	const struct key k = key1('I', d->ino);
	const struct span name = deleted_name(d);
	uint8_t bytes[RECORD_BYTES_MAX], *end = put_catalog_deleted(d, bytes);

	memcpy(end, name.p, name.len);
	if (d->index || d->unwanted)
		db_put(c, &k, bytes, (size_t)(end - bytes) + name.len);
	else
		db_del(c, &k);
}

bool catalog_deleted(struct catalog *c, uint64_t ino, struct catalog_deleted *out)
{
	return record_load(c, ino, out) && out->dir != 0;
}

bool catalog_deleted_next(struct catalog *c, struct catalog_deleted *at)
{
	struct key k = key2('O', at->dir, at->ino + 1);
	struct kv_span v;

	return db_seek(c, &k, 1, &v) && catalog_deleted(c, get_u64be(k.bytes + 9), at);
}

uint64_t catalog_undeleted(struct catalog *c, uint64_t ino)
{
	struct catalog_deleted d;

	return record_load(c, ino, &d) && d.dir == 0 ? d.index : 0;
}

bool inode_deleted(struct catalog *c, const struct inode *i)
{
	struct catalog_deleted d;

	return i->nlink == 0 && catalog_deleted(c, i->ino, &d);
}

bool inode_kept(struct catalog *c, const struct inode *i)
{
	struct catalog_deleted d;

	return i->nlink == 0 && catalog_deleted(c, i->ino, &d) && d.kept;
}

bool catalog_deleted_in(struct catalog *c, uint64_t dir)
{
	uint64_t ino;

	return db_next2(c, 'O', dir, 0, &ino);
}

bool deleted_any_in(struct catalog *c, const struct inode *dir)
{
	return inode_is(dir, S_IFDIR) && catalog_deleted_in(c, dir->ino);
}

void trash_mark_unwanted(struct catalog *c, uint64_t ino, bool unwanted)
{
	struct catalog_deleted d;

	if (!record_load(c, ino, &d))
		d = (struct catalog_deleted){.ino = ino};
	d.unwanted = unwanted;
	record_store(c, &d);
}

void deleted_note(struct catalog *c, const struct inode *i, uint64_t dir, struct span name, uint64_t now)
{
	struct catalog_deleted d = {.ino = i->ino}, mark;

	if (i->nlink > 0)
		omission_note_link(c, i, dir, name, now);
	if (i->nlink > 0 || catalog_level(c) < LEVEL_TRASH)
		return;
	if (catalog_project_lives(c, file_project(i->ino))) {
		d.dir = dir;
		d.index = d.since = c->index;
		d.wall = now;
		d.unwanted = record_load(c, i->ino, &mark) && mark.unwanted;
		memcpy(d.name, name.p, name.len);
		gates_note(c, dir, i->ino);
	}
	record_store(c, &d);
}

/* --- the clock and the sums --- */

uint64_t catalog_trash_clock(struct catalog *c)
{
	const struct key k = key1('I', 0);
	struct kv_span v;

	return db_get(c, &k, &v) && v.len == 8 ? get_u64le(v.p) : 0;
}

void trash_set_clock(struct catalog *c, uint64_t clock)
{
	const struct key k = key1('I', 0);
	uint8_t bytes[8];

	put_u64le(bytes, clock);
	if (clock > catalog_trash_clock(c))
		db_put(c, &k, bytes, sizeof(bytes));
}

bool catalog_trash_from(struct catalog *c, unsigned project, struct catalog_trash *out)
{
	struct key k = key1('2', project);
	struct kv_span v;

	if (!db_seek(c, &k, 1, &v))
		return false;
	struct cursor cur = {v.p, v.len, false};

	out->project = (project_t)get_u64be(k.bytes + 1);
	take_catalog_trash(out, &cur);
	if (!cursor_done(&cur))
		db_corrupt(c);
	return c->rc == 0;
}

struct catalog_trash trash_load(struct catalog *c, project_t project)
{
	struct catalog_trash t;

	if (!catalog_trash_from(c, project, &t) || t.project != project)
		t = (struct catalog_trash){.project = project};
	return t;
}

void trash_store(struct catalog *c, const struct catalog_trash *t)
{
	const struct key k = key1('2', t->project);
	uint8_t bytes[RECORD_BYTES_MAX];

	if (t->entries > 0 || t->cause)
		db_put(c, &k, bytes, (size_t)(put_catalog_trash(t, bytes) - bytes));
	else
		db_del(c, &k);
}

struct catalog_trash catalog_trash_sum(struct catalog *c, project_t project)
{
	struct catalog_trash sum = {0}, t;

	if (project)
		return trash_load(c, project);
	for (unsigned from = 0; catalog_trash_from(c, from, &t); from = t.project + 1u) {
		sum.entries += t.entries;
		sum.pages += t.pages;
	}
	return sum;
}

/* --- the queues --- */

struct key trash_queue_key(const struct trash_place *at)
{
	struct key k = key2('1', (uint64_t)at->project << 8 | at->queue, at->kept_at);

	put_u64be(k.bytes + k.len, at->ino);
	k.len += 8;
	return k;
}

bool catalog_trash_queued_next(struct catalog *c, struct trash_place *at)
{
	struct key k = trash_queue_key(at);
	struct kv_span v;

	k.bytes[k.len++] = 0;
	if (!db_seek(c, &k, 9, &v))
		return false;
	at->kept_at = get_u64be(k.bytes + 9);
	at->ino = get_u64be(k.bytes + 17);
	return true;
}

/* Until its holder has given it back, or it is recovered, the catalog may have any size for a file. */
enum trash_queue trash_queue_for(struct catalog *c, const struct inode *i)
{
	if (deleted_any_in(c, i))
		return TRASH_QUEUE_NONE;
	if (inode_is(i, S_IFREG) &&
	    (i->size >= TRASH_SMALL_BYTES || i->sharing || i->holder || i->flags & INO_UNCLEAN))
		return TRASH_QUEUE_LARGE;
	return TRASH_QUEUE_SMALL;
}

/* Adds a kept inode to its queue and its sum, or with sign -1 takes it away. */
static void account(struct catalog *c, const struct catalog_deleted *d, int sign)
{
	const struct key k =
		trash_queue_key(&(struct trash_place){file_project(d->ino), d->queue, d->kept_at, d->ino});
	struct catalog_trash t = trash_load(c, file_project(d->ino));
	const uint64_t one = (uint64_t)(int64_t)sign;

	if (d->queue != TRASH_QUEUE_NONE && sign > 0)
		db_mark(c, &k);
	else if (d->queue != TRASH_QUEUE_NONE)
		db_del(c, &k);
	t.entries += one;
	t.pages += one * d->pages;
	trash_store(c, &t);
}

static void enqueue(struct catalog *c, const struct inode *i, struct catalog_deleted *d)
{
	d->queue = (uint8_t)trash_queue_for(c, i);
	d->pages = i->pages + i->retained;
	account(c, d, 1);
	record_store(c, d);
}

void trash_keep(struct catalog *c, const struct inode *i, struct catalog_deleted *d)
{
	inode_unmark_orphan(c, i);
	d->kept = true;
	d->kept_at = catalog_trash_clock(c);
	enqueue(c, i, d);
}

void trash_follow(struct catalog *c, const struct inode *i)
{
	struct catalog_deleted d;

	if (!catalog_deleted(c, i->ino, &d) || !d.kept ||
	    (d.queue == trash_queue_for(c, i) && d.pages == i->pages + i->retained))
		return;
	account(c, &d, -1);
	enqueue(c, i, &d);
}

static void make_orphan(struct catalog *c, const struct inode *i, struct catalog_deleted *d)
{
	if (!d->kept)
		return;
	account(c, d, -1);
	inode_mark_orphan(c, i);
	d->kept = false;
	d->queue = TRASH_QUEUE_NONE;
	d->kept_at = d->pages = 0;
}

void trash_reopen(struct catalog *c, const struct inode *i)
{
	struct catalog_deleted d;

	if (i->nlink > 0 || !catalog_deleted(c, i->ino, &d))
		return;
	make_orphan(c, i, &d);
	d.since = c->index;
	record_store(c, &d);
}

void deleted_forget(struct catalog *c, const struct inode *i, struct catalog_deleted *d, bool undone)
{
	const struct key k = key2('O', d->dir, d->ino);

	make_orphan(c, i, d);
	db_del(c, &k);
	record_store(c, &(struct catalog_deleted){.ino = d->ino, .index = undone ? d->index : 0});
}
