/* Brings into memory what a request of many files will need, a file or a page at a time. */
#include "hint-server/catalog/internal.h"

#include "common/wire/new_file.h"
#include "common/wire/release.h"

#define ENTRIES_AT_ONCE 64 /* about a page */

static struct span list_of(const struct msg *m)
{
	switch ((unsigned)m->type) {
	case MSG_TYPE_q_inodes:
		return m->q_inodes.inos;
	case MSG_TYPE_q_files:
		return m->q_files.inos;
	case MSG_TYPE_op_orphan_gone:
		return m->op_orphan_gone.inos;
	case MSG_TYPE_op_creates:
		return m->op_creates.files;
	case MSG_TYPE_op_releases:
		return m->op_releases.files;
	default:
		return (struct span){0};
	}
}

/* The next inode of the list; 0 if there is none to read. */
static uint64_t take(struct catalog *c, const struct msg *m, struct cursor *list)
{
	struct msg release;
	struct new_file f;
	struct entry e;
	uint64_t ino;

	if (m->type == MSG_TYPE_op_releases)
		return release_take(list, 0, &release) ? release.op_release.ino : 0;
	if (m->type == MSG_TYPE_op_creates) {
		if (!new_file_take(list, &f))
			return 0;
		(void)entry_find(c, f.dir, f.name, &e);
		return new_file_made(&f) ? 0 : f.ino;
	}
	ino = cursor_u64(list);
	if (m->type == MSG_TYPE_q_files)
		(void)cursor_take(list, Q_FILES_BYTES - 8);
	return ino;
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
	const struct span all = list_of(m);
	struct cursor list;
	struct inode i;
	uint64_t ino;

	if (m->type == MSG_TYPE_q_readdir)
		return read_listing(c, &m->q_readdir, a);
	if (a->at >= all.len)
		return false;
	list = (struct cursor){all.p + a->at, all.len - a->at, false};
	ino = take(c, m, &list);
	if (ino && inode_load(c, ino, &i) && i.parent != c->parent_read) {
		c->parent_read = i.parent;
		(void)inode_load(c, c->parent_read, &i);
	}
	a->at = list.bad ? all.len : (uint32_t)(list.p - all.p);
	return true;
}
