/* What a change touches: the leader recalls leases on that before it proposes the change, so that no cache
 * shows the old state once the change is acknowledged (A14). Also the names that it changes, and whether the
 * catalog grows: three columns of operations.h. */
#include "hint-server/catalog/local/local.h"
#include "hint-server/catalog/names/names.h"
#include "hint-server/catalog/records/db.h"
#include "hint-server/catalog/snapshots/snapshots.h"

#include <stdio.h>
#include <sys/stat.h>

/* --- growth --- */

static bool always(const struct msg *m UNUSED)
{
	return true;
}

static bool sets_xattr(const struct msg *m)
{
	return m->op_setxattr.flags != XATTR_FLAG_REMOVE;
}

/* --- names --- */

static unsigned create_names(const struct msg *m, struct catalog_name *out)
{
	out[0] = (struct catalog_name){m->op_create.dir, m->op_create.name};
	return m->op_create.name.len > 0 ? 1 : 0;
}

static unsigned link_names(const struct msg *m, struct catalog_name *out)
{
	out[0] = (struct catalog_name){m->op_link.dir, m->op_link.name};
	return 1;
}

static unsigned unlink_names(const struct msg *m, struct catalog_name *out)
{
	out[0] = (struct catalog_name){m->op_unlink.dir, m->op_unlink.name};
	return 1;
}

static unsigned rename_names(const struct msg *m, struct catalog_name *out)
{
	out[0] = (struct catalog_name){m->op_rename.dir, m->op_rename.name};
	out[1] = (struct catalog_name){m->op_rename.new_dir, m->op_rename.new_name};
	return 2;
}

static unsigned top_names(const struct msg *m, struct catalog_name *out)
{
	out[0] = (struct catalog_name){FILE_ROOT, m->op_project.name};
	return m->op_project.what != PROJECT_SET;
}

static unsigned purge_names(const struct msg *m, struct catalog_name *out)
{
	out[0] = (struct catalog_name){m->op_purge.dir, m->op_purge.name};
	return 1;
}

static unsigned restore_names(const struct msg *m, struct catalog_name *out)
{
	out[0] = (struct catalog_name){m->op_trash_restore.dir, m->op_trash_restore.name};
	return 1;
}

/* --- inodes --- */

struct touches {
	struct catalog *c;
	session_id_t mine;
	struct catalog_touch *out;
	unsigned n;
};

/* Who else has the directory for itself: that server knows more about it than the catalog does. */
static session_id_t dir_held(struct touches *t, uint64_t ino)
{
	struct inode i;

	return inode_load(t->c, ino, &i) && inode_is(&i, S_IFDIR) && i.holder != t->mine ? i.holder : 0;
}

static struct catalog_touch *touch(struct touches *t, uint64_t ino, unsigned what)
{
	unsigned i = 0;

	while (i < t->n && t->out[i].ino != ino)
		i++;
	if (i == t->n) {
		CHECK(t->n < CATALOG_TOUCH_MAX);
		t->out[t->n++] = (struct catalog_touch){.ino = ino, .holder = dir_held(t, ino)};
	}
	t->out[i].what |= (uint8_t)what;
	return &t->out[i];
}

/* The reply tells how many names the file has. Who has its directory for itself may have changed that, and
 * gives the directory back first. */
static void touch_links(struct touches *t, uint64_t ino)
{
	struct inode i;

	if (inode_load(t->c, ino, &i) && !inode_is(&i, S_IFDIR) && i.nlink > 0 && dir_held(t, i.parent))
		touch(t, i.parent, 0);
}

/* The directory, and what the name refers to now. */
static void touch_name(struct touches *t, uint64_t dir, struct span name)
{
	uint64_t ino;

	touch(t, dir, RECALL_META);
	if (!catalog_lookup(t->c, dir, name, &ino))
		return;
	touch(t, ino, RECALL_META);
	touch_links(t, ino);
}

/* The data of a file that another session may hold. */
static void touch_data(struct touches *t, uint64_t ino, unsigned what, session_id_t mine)
{
	struct catalog_touch *touched = touch(t, ino, what);
	struct inode i;

	if (inode_load(t->c, ino, &i) && i.holder != mine)
		touched->holder = i.holder;
}

static void touch_lease(struct touches *t, const struct msg *m)
{
	const struct msg_op_lease *op = &m->op_lease;
	struct inode i;

	if (!inode_load(t->c, op->ino, &i) || i.holder == op->session)
		return;
	/* A shared lease on a clean file changes nothing that others may have. */
	if (op->mode == LEASE_SHARED && i.holder == 0 && !(i.flags & INO_UNCLEAN))
		return;
	touch_data(t, op->ino, RECALL_DATA, op->session);
}

static void touch_attr(struct touches *t, const struct msg *m)
{
	const struct msg_op_setattr *op = &m->op_setattr;
	struct inode i;

	touch_links(t, op->ino);
	if (op->valid & (SETATTR_ATIME | SETATTR_MTIME) ||
	    (op->valid & SETATTR_MODE && inode_load(t->c, op->ino, &i) && mode_gives_rights(&i, op->mode)))
		touch_data(t, op->ino, RECALL_META | RECALL_DATA, op->session);
	else
		touch(t, op->ino, RECALL_META);
}

static void touch_xattr(struct touches *t, const struct msg *m)
{
	const struct msg_op_setxattr *op = &m->op_setxattr;
	struct inode i;

	if (inode_load(t->c, op->ino, &i) && xattr_gives_rights(op, &i))
		touch_data(t, op->ino, RECALL_META | RECALL_DATA, op->session);
	else
		touch(t, op->ino, RECALL_META);
}

static void touch_create(struct touches *t, const struct msg *m)
{
	if (m->op_create.name.len > 0)
		touch(t, m->op_create.dir, RECALL_META);
}

static void touch_hold(struct touches *t, const struct msg *m)
{
	if (m->op_hold.ino)
		touch(t, m->op_hold.ino, RECALL_META);
}

/* The holder of a file has to learn that a name in `dir` puts it into another group. */
static void touch_group(struct touches *t, uint64_t ino, uint64_t dir)
{
	struct inode i;

	if (t->c->settings && inode_load(t->c, ino, &i) && inode_is(&i, S_IFREG) &&
	    group_changes(t->c, &i, dir))
		touch_data(t, ino, RECALL_META | RECALL_DATA, t->mine);
}

static void touch_link(struct touches *t, const struct msg *m)
{
	touch_group(t, m->op_link.ino, m->op_link.dir);
	touch(t, m->op_link.dir, RECALL_META);
	touch(t, m->op_link.ino, RECALL_META);
	touch_links(t, m->op_link.ino);
}

static void touch_restore(struct touches *t, const struct msg *m)
{
	touch_group(t, m->op_trash_restore.ino, m->op_trash_restore.dir);
	touch(t, m->op_trash_restore.dir, RECALL_META);
	touch(t, m->op_trash_restore.ino, RECALL_META);
}

static void touch_names(struct touches *t, const struct msg *m)
{
	struct catalog_name names[CATALOG_NAMES_MAX];

	for (unsigned i = 0, n = catalog_names(m, names); i < n; i++)
		touch_name(t, names[i].dir, names[i].name);
}

static void touch_rename(struct touches *t, const struct msg *m)
{
	const struct msg_op_rename *op = &m->op_rename;
	uint64_t ino;

	touch_names(t, m);
	if (!t->c->settings)
		return;
	if (catalog_lookup(t->c, op->dir, op->name, &ino))
		touch_group(t, ino, op->new_dir);
	if (op->flags == RENAME_EXCHANGE && catalog_lookup(t->c, op->new_dir, op->new_name, &ino))
		touch_group(t, ino, op->dir);
}

/* The old placement must not be used any more, not even by the asker. */
static void touch_move(struct touches *t, const struct msg *m)
{
	touch_data(t, m->op_move.ino, RECALL_META | RECALL_DATA | RECALL_PLACE, 0);
}

/* Readers of its snapshots have to let go of a place that the file leaves (trap S10). */
static void touch_release(struct touches *t, const struct msg *m)
{
	struct inode i;

	if (m->op_release.map && inode_load(t->c, m->op_release.ino, &i) && inode_pinned(t->c, &i))
		touch(t, i.ino, RECALL_PLACE);
}

/* ... and to learn that they are damaged. */
static void touch_accept(struct touches *t, const struct msg *m)
{
	struct inode i;

	if (inode_load(t->c, m->op_accept.ino, &i) && inode_pinned(t->c, &i))
		touch(t, i.ino, RECALL_PLACE);
}

/* The asker's own leases end too, so its caches need no word in the reply. Readers of the sources go on. */
static void touch_snapshot(struct touches *t, const struct msg *m)
{
	struct snapshot_file file[SNAPSHOT_FILES_MAX];
	const unsigned n = m->op_snapshot.refusal ? 0 : snapshot_files_take(m->op_snapshot.files, file);
	struct inode i;

	t->mine = 0;
	if (n > 0)
		touch(t, m->op_snapshot.dir, RECALL_META);
	for (unsigned k = 0; k < n; k++)
		if (inode_load(t->c, file[k].source, &i) && inode_is(&i, S_IFREG) &&
		    !(i.sharing & SHARING_SNAPSHOT) &&
		    file_project(i.ino) == file_project(m->op_snapshot.dir) &&
		    (i.uid == m->op_snapshot.uid || m->op_snapshot.flags & SNAPSHOT_PRIVILEGED))
			touch_data(t, i.ino, 0, 0);
}

static void touch_fence(struct touches *t, const struct msg *m)
{
	struct inode i;

	if (!m->op_fence.open_at && inode_load(t->c, m->op_fence.ino, &i) &&
	    (i.uid == m->op_fence.uid || m->op_fence.flags & SNAPSHOT_PRIVILEGED))
		touch_data(t, m->op_fence.ino, RECALL_META | RECALL_DATA, 0);
}

/* --- the table --- */

#define OP(name, reply, slot, grows, names, touches, ...) [MSG_TYPE_##name] = {grows, names, touches},
static const struct {
	bool (*grows)(const struct msg *m);
	unsigned (*names)(const struct msg *m, struct catalog_name *out);
	void (*touches)(struct touches *t, const struct msg *m);
} effects[MSG_TYPE_MAX] = {CATALOG_OPERATIONS(OP)};
#undef OP

bool catalog_grows(const struct msg *op)
{
	return effects[op->type].grows && effects[op->type].grows(op);
}

unsigned catalog_names(const struct msg *op, struct catalog_name out[CATALOG_NAMES_MAX])
{
	return effects[op->type].names ? effects[op->type].names(op, out) : 0;
}

unsigned catalog_touches(struct catalog *c, const struct msg *op,
                         struct catalog_touch out[CATALOG_TOUCH_MAX])
{
	struct touches t = {c, op->request.session, out, 0};

	if (effects[op->type].touches)
		effects[op->type].touches(&t, op);
	return t.n;
}
