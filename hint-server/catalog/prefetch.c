/* Brings into memory what a request of many files will need, a file or a page at a time. */
#include "hint-server/catalog/records/db.h"

#include "common/wire/new_file.h"
#include "common/wire/release.h"

#define ENTRIES_AT_ONCE 64 /* about a page */

/* Reads the inode that `take` finds next in the list; it returns 0 if there is none to read. */
static bool read_next(struct catalog *c, struct span all, struct catalog_ahead *a,
                      uint64_t (*take)(struct catalog *c, struct cursor *list))
{
	struct cursor list;
	struct inode i;
	uint64_t ino;

	if (a->at >= all.len)
		return false;
	list = (struct cursor){all.p + a->at, all.len - a->at, false};
	ino = take(c, &list);
	if (ino && inode_load(c, ino, &i) && i.parent != c->parent_read) {
		c->parent_read = i.parent;
		(void)inode_load(c, c->parent_read, &i);
	}
	a->at = list.bad ? all.len : (uint32_t)(list.p - all.p);
	return true;
}

static uint64_t take_inode(struct catalog *c UNUSED, struct cursor *list)
{
	return cursor_u64(list);
}

/* Whoever deletes, keeps or purges a file also reads the record of its last name. */
static uint64_t with_last_name(struct catalog *c, uint64_t ino)
{
	struct catalog_deleted d;

	(void)catalog_deleted(c, ino, &d);
	return ino;
}

static uint64_t take_orphan(struct catalog *c, struct cursor *list)
{
	return with_last_name(c, cursor_u64(list));
}

static uint64_t take_collected(struct catalog *c UNUSED, struct cursor *list)
{
	uint64_t ino = cursor_u64(list);

	(void)cursor_take(list, Q_FILES_BYTES - 8);
	return ino;
}

static uint64_t take_release(struct catalog *c UNUSED, struct cursor *list)
{
	struct msg release;

	return release_take(list, 0, &release) ? release.op_release.ino : 0;
}

static uint64_t take_new_file(struct catalog *c, struct cursor *list)
{
	struct new_file f;
	struct entry e;

	if (!new_file_take(list, &f))
		return 0;
	(void)entry_find(c, f.dir, f.name, &e);
	return new_file_made(&f) ? 0 : with_last_name(c, f.ino);
}

static bool read_orphans(struct catalog *c, const struct msg *m, struct catalog_ahead *a)
{
	return read_next(c, m->op_orphan_gone.inos, a, take_orphan);
}

static bool read_purged(struct catalog *c, const struct msg *m, struct catalog_ahead *a)
{
	return read_next(c, m->op_trash_purge.inos, a, take_orphan);
}

static bool read_creates(struct catalog *c, const struct msg *m, struct catalog_ahead *a)
{
	return read_next(c, m->op_creates.files, a, take_new_file);
}

static bool read_releases(struct catalog *c, const struct msg *m, struct catalog_ahead *a)
{
	return read_next(c, m->op_releases.files, a, take_release);
}

struct listing {
	struct catalog_ahead *a;
	unsigned n;
};

static bool pass_entry(void *ctx, const struct entry *e, struct span name)
{
	struct listing *l = ctx;

	l->a->at += DIRENT_BYTES + name.len;
	l->a->cookie = e->cookie;
	return ++l->n < ENTRIES_AT_ONCE;
}

static bool read_listing(struct catalog *c, const struct msg_q_readdir *q, struct catalog_ahead *a)
{
	struct listing l = {a, 0};

	if (a->at < dirents_bytes(q))
		entries_walk(c, q->dir, MAX(a->cookie, q->cookie), pass_entry, &l);
	return l.n == ENTRIES_AT_ONCE;
}

bool catalog_read_ahead(struct catalog *c, const struct msg *m, struct catalog_ahead *a)
{
#define OP(name, reply, slot, grows, names, touches, reads, ...) [MSG_TYPE_##name] = reads,
	static bool (*const read[MSG_TYPE_MAX])(struct catalog *, const struct msg *,
	                                        struct catalog_ahead *) = {CATALOG_OPERATIONS(OP)};
#undef OP

	if (m->type == MSG_TYPE_q_readdir)
		return read_listing(c, &m->q_readdir, a);
	if (m->type == MSG_TYPE_q_inodes)
		return read_next(c, m->q_inodes.inos, a, take_inode);
	if (m->type == MSG_TYPE_q_files)
		return read_next(c, m->q_files.inos, a, take_collected);
	return read[m->type] && read[m->type](c, m, a);
}
