/* Names made, removed and moved without asking the catalog first, in directories that nobody else uses.
 *
 *   nobody's --(a run of changes made here, nobody else interested)--> ASKED --op_hold--> HELD
 *   HELD --(recalled, or idle; everything done in it is entered)--> op_creates.back --> nobody's
 *
 * While a directory is held, only this server knows what is in it. create() is answered at once, as the
 * catalog would answer it, with an id from those that came with op_hold. The file's exclusive lease and
 * its first epoch follow from that, so its data goes to the core servers at once. New files are *entered*
 * into the catalog by op_creates: many files in one log entry, one such message at a time, in the order of
 * their making. After a crash the newest files are missing, never one without those made after it (P4).
 * Removed files are entered among them, and may be back after a crash in the same way (deleg_remove.c). So
 * are links and renames, each as a whole (deleg_move.c).
 *
 * What keeps the promises:
 * - Everything that the catalog is told or asked about a file that is not entered, or about a directory
 *   with such files, waits until they are entered (deleg_may_go(), a gate before session_call()). So
 *   does the answer to an fsync of the file or the directory (P1).
 * - If others look at the directory or change it, it is recalled first, and they wait until all its files
 *   are entered: a name is seen elsewhere as soon as create() has returned here (P3).
 * - While somebody waits for a directory, no file is made in it without asking. So nobody waits for ever.
 * - If the session ends, op_reclaim finds out for each file whether it was entered in time. If not, its
 *   handles are lost. The next fsync of the directory gives EIO, and so does that of a file whose names or
 *   attributes were changed. Nothing is entered in a later session.
 * - An id is a promise of room in the catalog. A full catalog gives none; create() then asks, and gets
 *   ENOSPC.
 *
 * The price: if this site dies, others see the directories that it was filling only when its session has
 * ended, and the first look from elsewhere costs a recall. So a directory is not held for ten seconds
 * after another site wanted it, and is given back after two seconds without a change. Special files are never
 * made this way, nor is anything in a directory with a default ACL. A new directory is held from the
 * beginning. */
#include "access-server/volume/names/deleg.h"

#include <sys/stat.h>

#define RUN_GOES_ON (2 * NSEC_SEC) /* after a new file, more are expected for so long */

/* --- making --- */

bool known_absent(struct volume *v, uint64_t dir, struct span name)
{
	const struct item *i = item_find(v, dir, ITEM_ENTRY, name);
	const struct node *n = node_find(v, dir);

	return i ? !i->unknown && !i->ino : n && n->whole;
}

/* Answers as the catalog would. False: no sites can be chosen for the file. */
static bool answer(struct volume *v, const struct vol_req *req, const struct file *dir, struct msg_r_inode *r)
{
	struct deleg *c = deleg_of(v);
	const bool is_dir = S_ISDIR(req->mode), is_file = S_ISREG(req->mode);
	uint16_t site[SLOTS] = {0};
	uint64_t now = v->env->wall(v->env);

	if (is_file && (map_choose_sites(v->rpc.newest, c->ids.first, v->config.site, site) < 0 ||
	                (!site[SITES_WANTED - 1] && v->env->levels.cluster < LEVEL_QUORUMS)))
		return false;
	*r = (struct msg_r_inode){
	    .meta = 1,
	    .lease = is_file ? LEASE_EXCLUSIVE : LEASE_NONE,
	    .ino = c->ids.first++,
	    .mode = req->mode & (S_IFMT | 07777u) & ~(req->umask & 0777),
	    .uid = req->uid,
	    .gid = dir->inode.catalog.mode & S_ISGID ? dir->inode.catalog.gid : req->gid,
	    .nlink = is_dir ? 2 : 1,
	    .atime = now,
	    .mtime = now,
	    .ctime = now,
	    .size = req->value.len,
	    .epoch = is_file,
	    .map = is_file ? c->ids.map : 0,
	    .site0 = site[0],
	    .site1 = site[1],
	    .site2 = site[2],
	    .block_shift = is_file ? v->config.block_shift : 0,
	    .state = is_file || is_dir ? INODE_HELD : INODE_CLEAN,
	    .dir_meta = 1,
	    .dir_nlink = dir->inode.catalog.nlink + is_dir,
	    .dir_size = dir->inode.catalog.size + 1,
	    .dir_mtime = now,
	    .dir_ctime = now,
	};
	if (is_dir)
		r->mode |= dir->inode.catalog.mode & S_ISGID;
	return true;
}

static uint8_t *keep(struct span *s, uint8_t *p)
{
	if (s->len)
		memcpy(p, s->p, s->len);
	s->p = p;
	return p + s->len;
}

static void concerns(struct volume *v, struct made *m, struct held_dir *d)
{
	unsigned i = 0;

	while (i < MADE_DIRS && m->dir[i] && m->dir[i] != d)
		i++;
	if (!d || m->dir[i] == d)
		return;
	m->dir[i] = d;
	d->files++;
	d->used = v->now;
}

void deleg_keep(struct volume *v, struct made *m)
{
	const struct row_name head = {m->over, m->data_n};
	struct ledger *l = v->config.ledger;

	if (!l)
		return;
	ledger_drop(l, m->row);
	m->row = ledger_put(l, ROW_NAME, &head, sizeof(head), sizeof(head) + new_file_bytes(&m->f));
	(void)new_file_put(&m->f, m->row->change);
}

struct made *deleg_remember(struct volume *v, const struct new_file *f, struct held_dir *d,
                              struct held_dir *const also[MADE_DIRS - 1])
{
	struct made *m = mem_new(sizeof(*m) + f->name.len + f->target.len + f->to_name.len);

	m->f = *f;
	(void)keep(&m->f.to_name, keep(&m->f.target, keep(&m->f.name, m->text)));
	m->ino = f->ino;
	if (new_file_made(f))
		HASH_ADD(hh, deleg_of(v)->by_ino, ino, sizeof(m->ino), m);
	DL_APPEND(deleg_of(v)->queue, m);
	m->number = ++deleg_of(v)->made;
	m->since = v->now;
	deleg_keep(v, m);
	if (new_file_made(f) || (f->what != FILE_SET && f->what != FILE_HOMED))
		d->changed = m->number;
	concerns(v, m, d);
	for (unsigned i = 0; also && i < MADE_DIRS - 1; i++)
		concerns(v, m, also[i]);
	deleg_of(v)->busy_until = v->now + RUN_GOES_ON;
	return m;
}

void deleg_unentered(struct made *m, struct file *f)
{
	f->names.unentered++;
	f->names.unentered_last = m->number;
}

void deleg_forget(struct volume *v, struct made *m)
{
	if (new_file_made(&m->f))
		HASH_DEL(deleg_of(v)->by_ino, m);
	DL_DELETE(deleg_of(v)->queue, m);
	ledger_drop(v->config.ledger, m->row);
	mem_free(m);
}

static bool may_make(const struct volume *v, const struct vol_req *req)
{
	if (S_ISLNK(req->mode))
		return req->value.len > 0 && req->value.len <= SYMLINK_BYTES_MAX &&
		       !memchr(req->value.p, 0, req->value.len);
	return !req->value.len &&
	       (S_ISREG(req->mode) || (S_ISDIR(req->mode) && HASH_COUNT(v->names.deleg->dirs) < HELD_DIRS_MAX));
}

bool deleg_try(struct volume *v, struct vol_req *req)
{
	struct held_dir *d = held_find(v, req->ino);
	struct node *n = d ? node_find(v, req->ino) : NULL;
	struct file *dir = n ? file_find(v, req->ino) : NULL;
	struct msg_r_inode r;

	if (!dir || !held_free_to_use(d) || deleg_of(v)->all_wanted ||
	    v->lease.held > 2 * v->config.held_max || /* leases could not be given back as fast */
	    !may_make(v, req) || req->name.len == 0)
		return false;
	load_start(v, d);
	if (!node_usable(v, n) || !file_attr_cached(dir) || !none_under_way(dir) ||
	    dir->inode.catalog.state & INODE_DEFAULT_ACL || !known_absent(v, d->ino, req->name) ||
	    !ids_left(v) || !answer(v, req, dir, &r))
		return false;
	deleg_remember(v, &(struct new_file){
		.ino = r.ino, .dir = d->ino, .now = r.ctime, .mode = r.mode, .uid = r.uid, .gid = r.gid,
		.block_shift = r.block_shift, .name = req->name, .target = req->value,
	}, d, NULL);
	names_made(v, req, &r);
	if (S_ISDIR(r.mode))
		held_new(v, r.ino, DIR_HELD);
	else
		alone_add(d, file_get(v, r.ino));
	if (S_ISLNK(r.mode) && node_find(v, r.ino))
		item_put(v, node_find(v, r.ino), ITEM_LINK, (struct span){0}, req->value);
	deleg_send(v);
	return true;
}

/* --- life --- */

static void change_lost(struct volume *v, uint64_t ino)
{
	struct file *f = file_find(v, ino);

	if (f)
		flush_change_lost(f);
}

/* Whether a new file was entered in time is for the catalog to tell (op_reclaim). */
static void unmake(struct volume *v, const struct made *m)
{
	struct file *f = file_find(v, m->ino);

	if (!new_file_made(&m->f) && m->f.what != FILE_HOMED)
		change_lost(v, m->ino);
	if (m->over)
		change_lost(v, m->over);
	if (!new_file_made(&m->f) && m->f.what == FILE_GONE)
		deleg_unremove(v, m->ino);
	else if (!new_file_made(&m->f))
		deleg_unmove(v, m);
	else if (S_ISDIR(m->f.mode))
		change_lost(v, m->ino);
	else if (f && file_regular(f))
		f->names.in_doubt = true;
	else
		names_touch(v, m->ino);
}

void deleg_doubt_ends(struct file *f)
{
	f->names.in_doubt = false;
}

void deleg_lost(struct volume *v)
{
	struct deleg *c = deleg_of(v);
	uint64_t lost = c->made - c->entered;
	struct held_dir *d, *next;
	struct made *m, *after;

	inherited_names_lost(v);
	if (lost > 0)
		sync_failed(v, c->entered);
	DL_FOREACH_SAFE(c->queue, m, after) {
		undone_note(v, &m->f);
		unmake(v, m);
		deleg_forget(v, m);
	}
	HASH_ITER(hh, c->dirs, d, next) {
		if (d->files > 0)
			change_lost(v, d->ino);
		held_free(v, d);
	}
	c->entered = c->made;
	c->sent = 0;
	c->ids = c->more = (struct ids){0};
	c->all_wanted = c->due = false;
	if (lost > 0)
		vol_log(v, "volume.unentered",
		        "files=%" PRIu64 ": made or removed in a session that ended, the newest may be missing "
		        "or back", lost);
}

void deleg_release_all(struct volume *v)
{
	struct held_dir *d, *next;

	HASH_ITER(hh, deleg_of(v)->dirs, d, next)
		d->recalled = true;
	if (deleg_of(v)->dirs)
		deleg_hurry(v);
}

bool deleg_all_released(const struct volume *v)
{
	const struct deleg *c = v->names.deleg;

	return !c->dirs && !c->queue && !v->names.inherited;
}

void deleg_init(struct volume *v)
{
	v->names.deleg = mem_new(sizeof(struct deleg));
	deleg_of(v)->v = v;
	deleg_of(v)->push.fire = deleg_push;
	deleg_of(v)->idle.fire = deleg_idle;
	session_set_gate(v->session, deleg_may_go, v);
}

void deleg_fini(struct volume *v)
{
	struct deleg *c = deleg_of(v);
	struct hold_call *h, *next;

	session_set_gate(v->session, NULL, NULL);
	inherited_names_free(v);
	loads_free(v);
	peeks_free(v);
	mem_free(c->undone.key);
	if (c->in_call)
		session_cancel(v->session, &c->call);
	DL_FOREACH_SAFE(c->holds, h, next) {
		session_cancel(v->session, &h->call);
		mem_free(h);
	}
	timer_stop(v, &c->push);
	timer_stop(v, &c->idle);
	while (c->queue)
		deleg_forget(v, c->queue);
	while (c->dirs)
		held_free(v, c->dirs);
	mem_free(c);
	v->names.deleg = NULL;
}
