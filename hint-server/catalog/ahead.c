/* Reads what a request of many files will need, one file at a time, so that their pages are in memory. */
#include "hint-server/catalog/internal.h"

#include "common/wire/new_file.h"
#include "common/wire/release.h"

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

bool catalog_read_ahead(struct catalog *c, const struct msg *m, uint32_t *at)
{
	const struct span all = list_of(m);
	struct cursor list;
	struct inode i;
	uint64_t ino;

	if (*at >= all.len)
		return false;
	list = (struct cursor){all.p + *at, all.len - *at, false};
	ino = take(c, m, &list);
	if (ino && inode_load(c, ino, &i) && i.parent != c->parent_read) {
		c->parent_read = i.parent;
		(void)inode_load(c, c->parent_read, &i);
	}
	*at = list.bad ? all.len : (uint32_t)(list.p - all.p);
	return true;
}
