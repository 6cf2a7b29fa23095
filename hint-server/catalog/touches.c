/* What a change touches: the leader recalls leases on that before it proposes the change, so that no cache
 * shows the old state once the change is acknowledged (A14). */
#include "hint-server/catalog/internal.h"

#include "common/wire/catalog_requests.h"

#include <sys/stat.h>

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

static void touch_lease(struct touches *t, const struct msg_op_lease *op)
{
	struct inode i;

	if (!inode_load(t->c, op->ino, &i) || i.holder == op->session)
		return;
	/* A shared lease on a clean file changes nothing that others may have. */
	if (op->mode == LEASE_SHARED && i.holder == 0 && !(i.flags & INO_UNCLEAN))
		return;
	touch_data(t, op->ino, RECALL_DATA, op->session);
}

static void touch_attr(struct touches *t, const struct msg_op_setattr *op)
{
	struct inode i;

	touch_links(t, op->ino);
	if (op->valid & (SETATTR_ATIME | SETATTR_MTIME) ||
	    (op->valid & SETATTR_MODE && inode_load(t->c, op->ino, &i) && mode_gives_rights(&i, op->mode)))
		touch_data(t, op->ino, RECALL_META | RECALL_DATA, op->session);
	else
		touch(t, op->ino, RECALL_META);
}

static void touch_xattr(struct touches *t, const struct msg_op_setxattr *op)
{
	struct inode i;

	if (inode_load(t->c, op->ino, &i) && xattr_gives_rights(op, &i))
		touch_data(t, op->ino, RECALL_META | RECALL_DATA, op->session);
	else
		touch(t, op->ino, RECALL_META);
}

unsigned catalog_touches(struct catalog *c, const struct msg *op,
                         struct catalog_touch out[CATALOG_TOUCH_MAX])
{
	struct touches t = {c, op->request.session, out, 0};

	switch ((enum catalog_change)op->type) {
	case CHANGE_op_create:
		if (op->op_create.name.len > 0)
			touch(&t, op->op_create.dir, RECALL_META);
		break;
	case CHANGE_op_hold:
		if (op->op_hold.ino)
			touch(&t, op->op_hold.ino, RECALL_META);
		break;
	case CHANGE_op_link:
		touch(&t, op->op_link.dir, RECALL_META);
		touch(&t, op->op_link.ino, RECALL_META);
		touch_links(&t, op->op_link.ino);
		break;
	case CHANGE_op_unlink:
		touch_name(&t, op->op_unlink.dir, op->op_unlink.name);
		break;
	case CHANGE_op_rename:
		touch_name(&t, op->op_rename.dir, op->op_rename.name);
		touch_name(&t, op->op_rename.new_dir, op->op_rename.new_name);
		break;
	case CHANGE_op_setattr:
		touch_attr(&t, &op->op_setattr);
		break;
	case CHANGE_op_setxattr:
		touch_xattr(&t, &op->op_setxattr);
		break;
	case CHANGE_op_lease:
		touch_lease(&t, &op->op_lease);
		break;
	case CHANGE_op_move:
		/* The old placement must not be used any more, not even by the asker. */
		touch_data(&t, op->op_move.ino, RECALL_META | RECALL_DATA, 0);
		break;
	/* These change nothing that a shared lease covers, or only what their sender holds exclusively. */
	case CHANGE_op_session:
	case CHANGE_op_session_end:
	case CHANGE_op_release:
	case CHANGE_op_releases:
	case CHANGE_op_reclaim:
	case CHANGE_op_creates:
	case CHANGE_op_lock:
	case CHANGE_op_use:
	case CHANGE_op_orphan_gone:
	case CHANGE_op_drain:
	case CHANGE_op_shown:
	case CHANGE_op_refused:
	case CHANGE_op_accept:
	case CHANGE_op_balance:
	case CHANGE_op_site:
	case CHANGE_op_forget:
	case CHANGE_op_identity:
	case CHANGE_op_level:
	case CHANGE_op_timeline:
		break;
	}
	return t.n;
}
