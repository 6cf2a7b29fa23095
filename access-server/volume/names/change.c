/* Changes of the namespace. The leader recalls what others have cached before it proposes one; our
 * own cache follows from the reply. */
#include "access-server/volume/names/deleg.h"
#include "access-server/volume/rights.h"

#include <stdio.h>
#include <sys/stat.h>

#define NOT_KNOWN UINT64_MAX

/* What the directory's entry leads to now (0: nowhere), if that may be said at all. What the kernel
 * believes of the name until `believed_until` stays on record for a recall. */
static struct item *set_entry(struct name_op *op, struct node *dir, struct span name, uint64_t ino,
                              nsec_t believed_until)
{
	struct volume *v = op->v;
	struct item *i = item_find(v, dir->ino, ITEM_ENTRY, name);
	bool known = ino != NOT_KNOWN && dir->leased && op_fresh(op, dir);

	node_drop_kind(v, dir, ITEM_DIRENTS);
	dir->whole &= known;
	believed_until = MAX(believed_until, i ? i->believed_until : 0);
	if (!known && believed_until <= v->now) {
		if (i)
			item_drop(v, i);
		return NULL;
	}
	i = item_put(v, dir, ITEM_ENTRY, name, (struct span){0});
	i->believed_until = believed_until;
	dir->believed_until = MAX(dir->believed_until, believed_until);
	i->ino = known ? ino : 0;
	i->unknown = !known;
	if (believed_until > v->now)
		item_lead(v, i);
	return known ? i : NULL;
}

uint64_t cached_ino(struct volume *v, uint64_t dir, struct span name)
{
	struct item *i = item_find(v, dir, ITEM_ENTRY, name);

	return i && !i->unknown && i->node->leased ? i->ino : 0;
}

static void touch_dirs(struct name_op *op)
{
	names_touch(op->v, op->dir->ino);
	if (op->other)
		names_touch(op->v, op->other->ino);
}

/* Cached attributes become old when the change is sent, and once more when it is done, because answers in
 * between may be from before or after it. */
static void send_change(struct name_op *op)
{
	touch_dirs(op);
	if (op->moved)
		names_touch(op->v, op->moved);
	op_send(op);
}

/* True if the reply grants the directory's lease. To be called before entries are cached. */
static bool take_dir_lease(struct name_op *op, const struct msg_r_inode *r)
{
	if (!r->dir_meta || !op_fresh(op, op->dir))
		return false;
	node_lease(op->v, op->dir);
	return true;
}

/* Cached attributes of the directory are old after the change. Takes the new ones from the reply. */
static void take_dir_attr(struct name_op *op, const struct msg_r_inode *r, bool leased)
{
	struct file *f = file_find(op->v, op->dir->ino);

	touch_dirs(op);
	if (!leased || !f || !f->inode.known || f->names.attr_old)
		return;
	inode_links_changed(f, r->dir_nlink, 0);
	inode_dir_changed(f, r->dir_size, r->dir_mtime, r->dir_ctime);
	f->names.meta = true;
}

/* --- create --- */

static struct file *take_created(struct name_op *op, const struct msg_r_inode *r)
{
	struct file *f = r->lease == LEASE_EXCLUSIVE ? file_created_with_lease(op->v, r, op->ticket)
	                                             : file_take_change(op->v, r, op->ticket);

	if (op->dir && !group_known(f))
		group_as_of(f, file_find(op->v, op->dir->ino));
	if (r->meta && f->names.meta)
		node_begin_new(op->v, r->ino, S_ISDIR(r->mode), !(r->state & (INODE_ACL | INODE_DEFAULT_ACL)));
	return f;
}

static void on_created(struct name_op *op, const struct msg_r_inode *r)
{
	struct vol_req *req = op->req;
	bool leased = take_dir_lease(op, r);
	struct item *i = set_entry(op, op->dir, op->name, r->ino, 0);
	struct file *f;

	take_dir_attr(op, r, leased);
	f = take_created(op, r);
	note_known_as(f, op->dir->ino, op->name);
	if (!req) {
		/* The request was interrupted, so the kernel knows neither the inode nor a handle. */
		file_put_if_unused(f);
		return;
	}
	front_knows(f, req);
	if (S_ISREG(r->mode))
		handle_open(op->v, f, req);
	names_fill_attr(req, f);
	if (i)
		names_tell_entry(op->v, req, i);
}

/* Another server has created the file meanwhile. It is opened unless O_EXCL is set. With O_TRUNC the kernel
 * has to try again, as the file has to be cut first. */
static int on_exists(struct name_op *op, const struct msg_r_inode *r)
{
	struct vol_req *req = op->req;
	struct msg_r_inode plain = *r;
	struct file *f;

	if (!req || req->flags & VOL_F_EXCL || !r->ino || !S_ISREG(r->mode))
		return -EEXIST;
	if (req->flags & VOL_F_TRUNC)
		return -ESTALE;
	plain.meta = 0;
	plain.lease = LEASE_NONE;
	f = file_take_inode(op->v, &plain, op->ticket);
	note_known_as(f, op->dir->ino, op->name);
	front_knows(f, req);
	handle_open(op->v, f, req);
	names_fill_attr(req, f);
	return 0;
}

static void on_create(struct name_op *op, const struct msg *m)
{
	unsigned status = m->r_status.status;
	int rc = vol_status_errno(status);

	if (m->type != MSG_TYPE_r_inode)
		rc = status == STATUS_OK ? -EIO : rc;
	else if (status == STATUS_OK)
		on_created(op, &m->r_inode);
	else if (status == STATUS_EXISTS)
		rc = on_exists(op, &m->r_inode);
	if (op->change && rc == 0)
		deleg_note(op->v, op->dir->ino);
	op_end(op, rc);
}

/* For a file without a name. No directory changes. */
static void on_nameless(struct name_op *op, const struct msg *m)
{
	const struct msg_r_inode *r = &m->r_inode;
	struct file *f;

	if (m->type != MSG_TYPE_r_inode || r->status != STATUS_OK) {
		op_end(op, r->status == STATUS_OK ? -EIO : vol_status_errno(r->status));
		return;
	}
	f = take_created(op, r);
	if (op->req) {
		front_knows(f, op->req);
		handle_open(op->v, f, op->req);
		names_fill_attr(op->req, f);
	} else {
		file_put_if_unused(f);
	}
	op_end(op, 0);
}

static void fill_create(struct name_op *op)
{
	const struct vol_req *req = op->req;
	struct msg_op_create *c = &op->ask.op_create;
	struct volume *v = op->v;

	op->ask.type = MSG_TYPE_op_create;
	c->dir = req->ino;
	c->name = op->name;
	c->mode = req->mode;
	c->umask = (uint16_t)(req->umask & 0777);
	c->uid = req->uid;
	c->gid = req->gid;
	c->rdev = req->rdev;
	c->now = v->env->wall(v->env);
	c->block_shift = v->config.block_shift;
	c->lease = S_ISREG(req->mode) ? LEASE_EXCLUSIVE : LEASE_NONE;
	c->home = v->config.site;
	c->value = req->value;
}

/* The same as if the catalog had answered just now. Earlier answers of it are older. */
static void answer_here(struct volume *v, struct vol_req *req, const struct msg_r_inode *r,
                        void (*answer)(struct name_op *op, const struct msg *m))
{
	struct msg m = {.type = MSG_TYPE_r_inode, .r_inode = *r};
	struct name_op *op = op_new(v, req, answer);

	op->dir = node_pin(v, req->ino);
	op->dir->changes++;
	op->ticket = ticket_take(v);
	op->voids = names_of(v)->voids;
	op->dir_changes = op->dir->changes;
	if (req->op == VOL_RENAME && req->new_ino != req->ino) {
		op->other = node_pin(v, req->new_ino);
		op->other_changes = ++op->other->changes;
	}
	answer(op, &m);
}

void names_made(struct volume *v, struct vol_req *req, const struct msg_r_inode *r)
{
	answer_here(v, req, r, on_create);
}

void names_create(struct volume *v, struct vol_req *req)
{
	bool named = req->name.len > 0;
	struct name_op *op;

	if (deleg_try(v, req))
		return;
	op = op_new(v, req, named ? on_create : on_nameless);
	fill_create(op);
	op->after = MAX(v->names.newest_ino, 1);
	if (named) {
		op->dir = node_pin(v, req->ino);
		send_change(op);
		return;
	}
	op_send(op);
}

/* --- link --- */

/* Continues a LINK as a GETATTR, which may have to wait and ask again. Its step shows that the link was
 * made. */
static void link_attr(struct file *f, struct vol_req *req)
{
	rs(req)->step = 1;
	front_knows(f, req);
	file_enqueue(f, req);
}

static void on_link(struct name_op *op, const struct msg *m)
{
	const struct msg_r_inode *r = &m->r_inode;
	struct vol_req *req = op->req;
	struct item *i;
	struct file *f;
	bool leased;

	if (m->type != MSG_TYPE_r_inode || r->status != STATUS_OK) {
		op_end(op, r->status == STATUS_OK ? -EIO : vol_status_errno(r->status));
		return;
	}
	if (op->change)
		deleg_note(op->v, op->dir->ino);
	leased = take_dir_lease(op, r);
	i = set_entry(op, op->dir, op->name, r->ino, 0);
	take_dir_attr(op, r, leased);
	f = file_take_change(op->v, r, op->ticket);
	note_renamed(f, op->dir->ino, op->name);
	group_forget(f);
	if (req && file_held_remotely(f)) {
		/* The catalog has an old size, and the kernel would cut the file to it. */
		rs(req)->names[2] = op->req = NULL;
		result_note(op->v, req, 0);
		link_attr(f, req);
	} else if (req) {
		front_knows(f, req);
		names_fill_attr(req, f);
		if (i)
			names_tell_entry(op->v, req, i);
	}
	op_end(op, 0);
}

void names_linked(struct volume *v, struct vol_req *req, const struct msg_r_inode *r)
{
	answer_here(v, req, r, on_link);
}

void names_link(struct volume *v, struct vol_req *req)
{
	struct name_op *op;

	if (rs(req)->step) { /* the link was made before the session ended */
		link_attr(file_get(v, req->new_ino), req);
		return;
	}
	if (deleg_link(v, req))
		return;
	op = op_new(v, req, on_link);
	op->dir = node_pin(v, req->ino);
	op->moved = req->new_ino;
	op->ask.type = MSG_TYPE_op_link;
	op->ask.op_link.ino = req->new_ino;
	op->ask.op_link.dir = req->ino;
	op->ask.op_link.name = op->name;
	op->ask.op_link.now = v->env->wall(v->env);
	send_change(op);
}

/* --- unlink, rmdir --- */

static void drop_node_of(struct volume *v, uint64_t ino)
{
	struct node *n = node_find(v, ino);

	if (n)
		node_drop(v, n);
}

static void take_unlinked(struct name_op *op, const struct msg_r_inode *r)
{
	struct file *f = file_find(op->v, r->ino);

	if (f) {
		file_take_change(op->v, r, op->ticket);
		if (op->req && op->req->op == VOL_RENAME) {
			op->req->replaced_ino = r->ino;
			op->req->replaced_state = r->state;
		} else if (op->req) {
			op->req->attr.ino = r->ino;
			op->req->attr.state = r->state;
		}
		f->names.unlinked_at = r->state & INODE_ORPHAN && fronts_use_inode(f) ? op->v->now : 0;
	}
	drop_node_of(op->v, r->ino);
}

static void on_unlink(struct name_op *op, const struct msg *m)
{
	unsigned status = m->r_status.status;
	bool inode = m->type == MSG_TYPE_r_inode;
	bool leased = status == STATUS_OK && inode && take_dir_lease(op, &m->r_inode);

	if (op->change && status == STATUS_OK)
		deleg_note(op->v, op->dir->ino);
	if (status == STATUS_OK) {
		set_entry(op, op->dir, op->name, 0, 0);
		take_dir_attr(op, &m->r_inode, leased);
		if (inode && m->r_inode.ino)
			take_unlinked(op, &m->r_inode);
	}
	op_end(op, vol_status_errno(status));
}

void names_removed(struct volume *v, struct vol_req *req, const struct msg_r_inode *r)
{
	answer_here(v, req, r, on_unlink);
}

void names_unlink(struct volume *v, struct vol_req *req)
{
	struct name_op *op;

	if (deleg_remove(v, req))
		return;
	op = op_new(v, req, on_unlink);
	op->dir = node_pin(v, req->ino);
	op->moved = cached_ino(v, req->ino, req->name);
	op->ask.type = MSG_TYPE_op_unlink;
	op->ask.op_unlink.dir = req->ino;
	op->ask.op_unlink.name = op->name;
	op->ask.op_unlink.rmdir = req->op == VOL_RMDIR;
	op->ask.op_unlink.now = v->env->wall(v->env);
	send_change(op);
}

static void on_discard(struct name_op *op, const struct msg *m)
{
	op_end(op, vol_status_errno(m->r_status.status));
}

/* Of req->new_ino, which is in the project of req->ino. req->valid: 1 takes the mark back. */
void names_discard(struct volume *v, struct vol_req *req)
{
	struct name_op *op;

	if (v->env->levels.cluster < LEVEL_TRASH || file_project(req->new_ino) != file_project(req->ino)) {
		vol_complete(v, req, v->env->levels.cluster < LEVEL_TRASH ? 0 : -EXDEV);
		return;
	}
	op = op_new(v, req, on_discard);
	op->ask.type = MSG_TYPE_op_discard;
	op->ask.op_discard =
		(struct msg_op_discard){.ino = req->new_ino, .uid = req->who->uid, .undo = req->valid != 0};
	op_send(op);
}

/* --- rename --- */

static struct node *new_dir(const struct name_op *op)
{
	return op->other ? op->other : op->dir;
}

static nsec_t believed_until(struct name_op *op, struct node *dir, struct span name)
{
	struct item *i = item_find(op->v, dir->ino, ITEM_ENTRY, name);

	return i ? i->believed_until : 0;
}

/* For an inode that was moved: its ctime has changed, and for a directory also its "..". */
static void take_moved(struct volume *v, uint64_t ino, uint64_t dir, struct span name)
{
	struct file *f = ino ? file_find(v, ino) : NULL;
	struct node *n = ino ? node_find(v, ino) : NULL;
	struct item *up = item_find(v, ino, ITEM_ENTRY, (struct span){(const uint8_t *)"..", 2});

	if (!ino)
		return;
	names_touch(v, ino);
	if (f) {
		note_renamed(f, dir, name);
		group_forget(f);
	}
	if (!n)
		return;
	node_hold(v, n);
	node_drop_kind(v, n, ITEM_DIRENTS);
	if (up)
		item_drop(v, up);
	node_unpin(v, n);
}

/* After a rename the kernel moves its own entries too. Both names may be used for as long as before. */
static void renamed(struct name_op *op, const struct msg *m)
{
	const struct msg_r_inode *r = &m->r_inode;
	bool leased = m->type == MSG_TYPE_r_inode && !op->other && take_dir_lease(op, r);
	nsec_t from = believed_until(op, op->dir, op->name);
	nsec_t to = believed_until(op, new_dir(op), op->new_name);
	bool exchange = op->ask.op_rename.flags & RENAME_EXCHANGE;
	uint64_t moved = m->type == MSG_TYPE_r_inode ? r->moved : 0;
	uint64_t swapped = m->type == MSG_TYPE_r_inode ? r->swapped : 0;
	uint64_t left = !exchange ? 0 : swapped ? swapped : NOT_KNOWN;

	if (!moved && m->type == MSG_TYPE_r_inode)
		return; /* both were names of the same inode, so nothing changed */
	set_entry(op, new_dir(op), op->new_name, moved ? moved : NOT_KNOWN, from);
	set_entry(op, op->dir, op->name, left, to);
	take_dir_attr(op, r, leased);
	take_moved(op->v, moved, new_dir(op)->ino, op->new_name);
	take_moved(op->v, swapped, op->dir->ino, op->name);
	if (op->req) {
		op->req->attr.ino = moved;
		op->req->exchanged_ino = swapped;
	}
}

static void on_rename(struct name_op *op, const struct msg *m)
{
	const struct msg_r_inode *r = &m->r_inode;
	bool replaced = m->type == MSG_TYPE_r_inode && r->ino != 0;

	if (m->r_status.status == STATUS_OK && op->change) {
		deleg_note(op->v, op->dir->ino);
		if (op->other)
			deleg_note(op->v, op->other->ino);
	}
	if (m->r_status.status == STATUS_OK) {
		renamed(op, m);
		if (replaced)
			take_unlinked(op, r);
	}
	op_end(op, m->r_status.status == STATUS_MOVED ? -EXDEV : vol_status_errno(m->r_status.status));
}

static void on_synced(struct vol_req *sync)
{
	struct name_op *op = container_of(sync, struct name_op, sync);

	sync->done = NULL;
	/* The lost data was reported just now, and only this once. */
	if (op->req && sync->rc == -EIO)
		op_end(op, -EIO);
	else if (op->req)
		send_change(op);
	else
		op_end(op, -EINTR);
}

/* False if the new name is known to be free, or has to be. */
static bool may_replace(const struct name_op *op)
{
	const struct node *dir = new_dir(op);
	const struct item *i = item_find(op->v, dir->ino, ITEM_ENTRY, op->new_name);

	if (op->req->rename_flags & RENAME_NOREPLACE)
		return false;
	if (!dir->leased || (i ? i->unknown : !dir->whole))
		return true;
	return i && i->ino;
}

/* Many programs save a file by writing a new one and renaming it over the old one. The new file is flushed
 * first, as on ext4, so that after a crash there is either the old or the new content. */
static bool wants_flush(struct name_op *op)
{
	struct file *f = op->moved ? file_find(op->v, op->moved) : NULL;

	return f && may_replace(op) && (f->blocks.unflushed || f->inode.size_dirty || f->ledger.entries);
}

static void flush_and_rename(struct name_op *op)
{
	const struct vol_req *req = op->req;

	op->answer = on_rename;
	op->ask = (struct msg){.type = MSG_TYPE_op_rename};
	op->ask.op_rename.dir = req->ino;
	op->ask.op_rename.name = op->name;
	op->ask.op_rename.new_dir = req->new_ino;
	op->ask.op_rename.new_name = op->new_name;
	op->ask.op_rename.flags = req->rename_flags;
	op->ask.op_rename.now = op->v->env->wall(op->v->env);
	if (!wants_flush(op)) {
		send_change(op);
		return;
	}
	op->sync = (struct vol_req){.op = VOL_FSYNC, .flags = VOL_F_NOT_LOCAL, .ino = op->moved,
	                            .done = on_synced};
	file_enqueue(file_get(op->v, op->moved), &op->sync);
}

/* Without a source it is sent all the same: a predecessor may have begun this very rename. */
static void on_source(struct name_op *op, const struct msg *m)
{
	if (m->type == MSG_TYPE_r_inode && m->r_inode.status == STATUS_OK)
		op->moved = m->r_inode.ino;
	if (op->req)
		flush_and_rename(op);
	else
		op_end(op, -EINTR);
}

void names_renamed(struct volume *v, struct vol_req *req, const struct msg_r_inode *r)
{
	answer_here(v, req, r, on_rename);
}

void names_rename(struct volume *v, struct vol_req *req)
{
	struct name_op *op;

	if (deleg_rename(v, req))
		return;
	op = op_new(v, req, on_source);
	op->dir = node_pin(v, req->ino);
	if (req->new_ino != req->ino)
		op->other = node_pin(v, req->new_ino);
	op->moved = cached_ino(v, req->ino, req->name);
	if (op->moved || !may_replace(op)) {
		flush_and_rename(op);
		return;
	}
	op->ask.type = MSG_TYPE_q_lookup;
	op->ask.q_lookup.dir = req->ino;
	op->ask.q_lookup.name = op->name;
	op_send(op);
}
