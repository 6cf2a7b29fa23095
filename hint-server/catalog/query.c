/* Answers to q_*: nothing here changes anything. */
#include "hint-server/catalog/local/local.h"
#include "hint-server/catalog/leftovers.h"
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/records/db.h"
#include "hint-server/catalog/snapshots/snapshots.h"

#include <fcntl.h>
#include <sys/stat.h>

#define DIRENTS_BYTES_DEFAULT 65536u
#define DIRENTS_BYTES_MAX (1u << 20)
#define LISTXATTR_BYTES_MAX CATALOG_XATTR_NAMES_BYTES_MAX

typedef enum status query(struct catalog *c, const struct msg *q, struct catalog_reply *reply);

static bool is_dots(struct span name, unsigned n)
{
	return name.len == n && memcmp(name.p, "..", n) == 0;
}

/* For its members, a project's directory is the root. */
static uint64_t parent_for(struct catalog *c, session_id_t asker, const struct inode *dir)
{
	struct session_record s;

	return file_is_project(dir->ino) && session_load(c, asker, &s) && s.project ? dir->ino : dir->parent;
}

static enum status q_lookup(struct catalog *c, const struct msg *q, struct catalog_reply *reply)
{
	const struct msg_q_lookup *op = &q->q_lookup;
	struct inode dir, i;
	struct entry e = {0};

	if (op->name.len > NAME_BYTES_MAX)
		return STATUS_NAME_TOO_LONG;
	if (op->name.len == 0)
		return STATUS_INVALID;
	if (!inode_load(c, op->dir, &dir))
		return STATUS_STALE;
	if (!inode_is(&dir, S_IFDIR))
		return STATUS_NOT_DIR;
	if (is_dots(op->name, 1))
		e.ino = dir.ino;
	else if (is_dots(op->name, 2))
		e.ino = parent_for(c, op->session, &dir);
	else if (!entry_find(c, op->dir, op->name, &e))
		return STATUS_NOT_FOUND;
	if (!inode_load(c, e.ino, &i))
		return STATUS_STALE; /* the parent of a removed directory */
	answer_inode(&reply->m.r_inode, &i);
	return STATUS_OK;
}

static enum status q_inode(struct catalog *c, const struct msg *q, struct catalog_reply *reply)
{
	struct inode i;

	if (!inode_load(c, q->q_inode.ino, &i) || i.pinning & PIN_KEPT)
		return STATUS_STALE;
	answer_inode(&reply->m.r_inode, &i);
	return STATUS_OK;
}

/* --- readdir --- */

struct dirents {
	uint8_t *p;
	size_t len, size;
	uint64_t cookie; /* of the last entry */
	bool full;
};

static bool add_dirent(struct dirents *d, const struct entry *e, struct span name)
{
	uint8_t *p = d->p + d->len;

	if (d->size - d->len < DIRENT_BYTES + name.len)
		return false;
	put_u64le(p, e->ino);
	put_u64le(p + 8, e->cookie);
	put_u32le(p + 16, (uint32_t)e->type << 12);
	put_u16le(p + 20, (uint16_t)name.len);
	memcpy(p + DIRENT_BYTES, name.p, name.len);
	d->len += DIRENT_BYTES + name.len;
	return true;
}

/* "." has cookie 1, ".." cookie 2, entries begin at COOKIE_FIRST. False: no more room. */
static bool add_dots(struct dirents *d, const struct inode *dir, uint64_t *cookie)
{
	for (; *cookie < COOKIE_FIRST - 1; ++*cookie) {
		struct entry e = {*cookie + 1, *cookie == 0 ? dir->ino : dir->parent, S_IFDIR >> 12};

		if (!add_dirent(d, &e, (struct span){(const uint8_t *)"..", (uint32_t)*cookie + 1}))
			return false;
	}
	return true;
}

static bool add_entry(void *ctx, const struct entry *e, struct span name)
{
	struct dirents *d = ctx;

	d->full = !add_dirent(d, e, name);
	if (!d->full)
		d->cookie = e->cookie;
	return !d->full;
}

uint32_t dirents_bytes(const struct msg_q_readdir *q)
{
	return MAX(MIN(q->bytes_max ? q->bytes_max : DIRENTS_BYTES_DEFAULT, DIRENTS_BYTES_MAX),
	           (uint32_t)DIRENT_BYTES + NAME_BYTES_MAX);
}

static enum status q_readdir(struct catalog *c, const struct msg *q, struct catalog_reply *reply)
{
	const struct msg_q_readdir *op = &q->q_readdir;
	struct dirents d = {.size = dirents_bytes(op), .cookie = op->cookie};
	struct inode dir;

	if (!inode_load(c, op->dir, &dir))
		return STATUS_STALE;
	if (!inode_is(&dir, S_IFDIR))
		return STATUS_NOT_DIR;
	if (dir.nlink == 0)
		return STATUS_OK; /* a removed directory does not even list dots, as in local file systems */
	d.p = reply_bytes(reply, d.size);
	dir.parent = parent_for(c, op->session, &dir);
	d.full = !add_dots(&d, &dir, &d.cookie);
	if (!d.full)
		entries_walk(c, op->dir, d.cookie, add_entry, &d);
	reply->m.r_dirents.next = d.full ? d.cookie : 0;
	reply->m.r_dirents.bytes = (struct span){d.p, (uint32_t)d.len};
	return STATUS_OK;
}

/* --- bytes --- */

static void answer_bytes(struct catalog_reply *reply, struct kv_span v)
{
	uint8_t *p = reply_bytes(reply, v.len);

	if (v.len > 0)
		memcpy(p, v.p, v.len);
	reply->m.r_bytes.bytes = (struct span){p, (uint32_t)v.len};
}

static enum status q_readlink(struct catalog *c, const struct msg *q, struct catalog_reply *reply)
{
	struct key k = key1('y', q->q_readlink.ino);
	struct kv_span v;
	struct inode i;

	if (!inode_load(c, q->q_readlink.ino, &i))
		return STATUS_STALE;
	if (!inode_is(&i, S_IFLNK) || !db_get(c, &k, &v))
		return STATUS_INVALID;
	answer_bytes(reply, v);
	return STATUS_OK;
}

static enum status q_getxattr(struct catalog *c, const struct msg *q, struct catalog_reply *reply)
{
	const struct msg_q_getxattr *op = &q->q_getxattr;
	struct kv_span v;
	struct inode i;

	if (op->name.len == 0 || op->name.len > NAME_BYTES_MAX)
		return op->name.len == 0 ? STATUS_INVALID : STATUS_NAME_TOO_LONG;
	if (!inode_load(c, op->ino, &i))
		return STATUS_STALE;
	struct key k = key_name('x', op->ino, op->name);

	if (i.xattr_names == 0 || !db_get(c, &k, &v))
		return STATUS_NO_ATTR;
	answer_bytes(reply, v);
	return STATUS_OK;
}

static enum status q_listxattr(struct catalog *c, const struct msg *q, struct catalog_reply *reply)
{
	struct key k = key1('x', q->q_listxattr.ino);
	struct kv_span v;
	struct inode i;
	uint8_t *p;
	size_t len = 0;

	if (!inode_load(c, q->q_listxattr.ino, &i))
		return STATUS_STALE;
	if (i.xattr_names == 0)
		return STATUS_OK;
	p = reply_bytes(reply, LISTXATTR_BYTES_MAX);
	while (db_seek(c, &k, 9, &v) && len + k.len - 8 <= LISTXATTR_BYTES_MAX) {
		memcpy(p + len, k.bytes + 9, k.len - 9);
		len += k.len - 9;
		p[len++] = 0;
		k.bytes[k.len++] = 0; /* the key next after this one */
	}
	reply->m.r_bytes.bytes = (struct span){p, (uint32_t)len};
	return STATUS_OK;
}

static enum status q_stale(struct catalog *c, const struct msg *q, struct catalog_reply *reply)
{
	struct key k = key1('t', q->q_stale.ino);
	struct kv_span v;
	struct inode i;

	if (!inode_load(c, q->q_stale.ino, &i))
		return STATUS_STALE;
	if (i.flags & INO_STALE && db_get(c, &k, &v))
		answer_bytes(reply, v);
	return STATUS_OK;
}

static uint32_t holder_of(struct catalog *c, uint64_t ino)
{
	struct catalog_inode i;

	if (!catalog_inode(c, ino, &i))
		return (uint32_t)Q_HOLDER_GONE;
	if (c->restored.open || i.damaged || (i.unclean && !i.holder))
		return (uint32_t)Q_HOLDER_UNFIT;
	if (!i.holder)
		return Q_HOLDER_NONE;
	const server_id_t server = catalog_server_of(c, i.holder);

	return server ? server : (uint32_t)Q_HOLDER_UNFIT;
}

static enum status q_holders(struct catalog *c, const struct msg *q, struct catalog_reply *reply)
{
	const struct span inos = q->q_holders.inos;
	uint32_t holders[Q_HOLDERS_MAX];
	const uint32_t n = inos.len / 8;

	if (inos.len % 8 != 0 || n > Q_HOLDERS_MAX)
		return STATUS_INVALID;
	for (uint32_t k = 0; k < n; k++)
		put_u32le((uint8_t *)&holders[k], holder_of(c, get_u64le(inos.p + 8 * k)));
	answer_bytes(reply, (struct kv_span){holders, 4 * n});
	return STATUS_OK;
}

/* Loads the record of the asker; false: it is not a core server. */
static bool core_asks(struct catalog *c, session_id_t session, struct server_record *out)
{
	struct session_record s;

	return session_load(c, session, &s) && s.kind == SERVER_CORE && server_load(c, s.server, out);
}

/* Which of the files in question were deleted, or have left the asker: only those may be removed there
 * (A15). */
static enum status files_may_go(struct catalog *c, const struct msg *q, bool full, struct catalog_reply *reply)
{
	const struct span inos = q->q_files.inos;
	uint8_t *p = reply_bytes(reply, inos.len / Q_FILES_BYTES * Q_FILES_ANSWER_BYTES);
	struct server_record asker;
	bool core = core_asks(c, q->q_files.session, &asker);
	uint32_t len = 0;

	if (inos.len % Q_FILES_BYTES != 0)
		return STATUS_INVALID;
	if (c->restored.open)
		return STATUS_OK; /* trap A19 */
	for (uint32_t at = 0; at < inos.len; at += Q_FILES_BYTES) {
		uint64_t ino = get_u64le(inos.p + at);

		if (meta_file_gone(c, ino)) {
			memset(p + len, 0, Q_FILES_ANSWER_BYTES);
			put_u64le(p + len, ino);
		} else if (!core || !placing_may_go(c, inos.p + at, asker.id, full, p + len)) {
			continue;
		}
		len += Q_FILES_ANSWER_BYTES;
	}
	reply->m.r_bytes.bytes = (struct span){p, len};
	return STATUS_OK;
}

static enum status q_files(struct catalog *c, const struct msg *q, struct catalog_reply *reply)
{
	return files_may_go(c, q, false, reply);
}

int catalog_query_files_of_full(struct catalog *c, const struct msg *q, struct catalog_reply *reply)
{
	reply_start(reply, MSG_TYPE_r_bytes, q, STATUS_OK);
	reply->m.r_bytes.status = (uint16_t)files_may_go(c, q, true, reply);
	return c->rc;
}

static enum status q_map(struct catalog *c, const struct msg *q, struct catalog_reply *reply)
{
	struct key k = key1('M', q->q_map.map ? q->q_map.map : c->meta.map);
	struct kv_span v;

	if (!db_get(c, &k, &v))
		return STATUS_NOT_FOUND;
	answer_bytes(reply, v);
	return STATUS_OK;
}

/* --- others --- */

static enum status q_getlk(struct catalog *c, const struct msg *q, struct catalog_reply *reply)
{
	const struct msg_q_getlk *g = &q->q_getlk;
	struct msg_op_lock want = {
		.ino = g->ino, .owner = g->owner, .start = g->start, .end = g->end, .pid = g->pid,
		.type = g->type, .flavour = g->flavour,
	};
	struct msg_r_lock *r = &reply->m.r_lock;
	struct catalog_lock blocker;
	struct inode i;

	if (!inode_load(c, g->ino, &i))
		return STATUS_STALE;
	if (g->start > g->end || (g->type != F_RDLCK && g->type != F_WRLCK))
		return STATUS_INVALID;
	if (catalog_turn_in_the_way(c, q))
		return STATUS_BUSY;
	r->type = F_UNLCK;
	if (catalog_lock_blocker(c, g->session, &want, &blocker)) {
		r->type = blocker.type;
		r->start = blocker.start;
		r->end = blocker.end;
		r->pid = blocker.pid & LOCK_PID_CLAIMABLE ? 0 : blocker.pid;
	}
	return STATUS_OK;
}

static enum status q_statfs(struct catalog *c, const struct msg *q, struct catalog_reply *reply)
{
	struct catalog_server s = {0};
	uint64_t total = 0;

	(void)q;
	while (catalog_server_next(c, s.id, &s))
		if (s.flags & CATALOG_SERVER_MAPPED)
			total += s.total;
	reply->m.r_statfs.total = total / catalog_copies(c);
	reply->m.r_statfs.files = c->meta.inodes;
	return STATUS_OK;
}

static enum status q_exports(struct catalog *c, const struct msg *q, struct catalog_reply *reply)
{
	uint8_t *p = reply_bytes(reply, (size_t)c->projects.count * PROJECT_NETWORKS_MAX * EXPORT_BYTES + 1);
	struct catalog_project project = {0};
	struct session_record s;
	uint32_t len = 0;

	if (!session_load(c, q->q_exports.session, &s))
		return STATUS_NO_SESSION;
	while (catalog_project_next(c, project.number, &project)) {
		for (unsigned i = 0; i < project.networks && (!s.project || s.project == project.number); i++) {
			put_u16le(p + len, project.number);
			prefix_encode(&project.network[i], p + len + 2);
			len += EXPORT_BYTES;
		}
	}
	reply->m.r_bytes.next = c->projects.exports;
	reply->m.r_bytes.bytes = (struct span){p, len};
	return STATUS_OK;
}

static const struct {
	query *answer;
	enum msg_type reply;
} queries[MSG_TYPE_MAX] = {
	[MSG_TYPE_q_lookup] = {q_lookup, MSG_TYPE_r_inode},
	[MSG_TYPE_q_inode] = {q_inode, MSG_TYPE_r_inode},
	[MSG_TYPE_q_readdir] = {q_readdir, MSG_TYPE_r_dirents},
	[MSG_TYPE_q_readlink] = {q_readlink, MSG_TYPE_r_bytes},
	[MSG_TYPE_q_getxattr] = {q_getxattr, MSG_TYPE_r_bytes},
	[MSG_TYPE_q_listxattr] = {q_listxattr, MSG_TYPE_r_bytes},
	[MSG_TYPE_q_getlk] = {q_getlk, MSG_TYPE_r_lock},
	[MSG_TYPE_q_map] = {q_map, MSG_TYPE_r_bytes},
	[MSG_TYPE_q_files] = {q_files, MSG_TYPE_r_bytes},
	[MSG_TYPE_q_holders] = {q_holders, MSG_TYPE_r_bytes},
	[MSG_TYPE_q_statfs] = {q_statfs, MSG_TYPE_r_statfs},
	[MSG_TYPE_q_stale] = {q_stale, MSG_TYPE_r_bytes},
	[MSG_TYPE_q_exports] = {q_exports, MSG_TYPE_r_bytes},
	[MSG_TYPE_q_base] = {q_base, MSG_TYPE_r_base},
	[MSG_TYPE_q_durability] = {q_durability, MSG_TYPE_r_durability},
};

int catalog_query(struct catalog *c, const struct msg *q, struct catalog_reply *reply)
{
	unsigned type = (unsigned)q->type;
	enum status status;

	if (type >= MSG_TYPE_MAX || !queries[type].answer) {
		reply_start(reply, MSG_TYPE_r_status, q, STATUS_INVALID);
		return c->rc;
	}
	reply_start(reply, queries[type].reply, q, STATUS_OK);
	status = queries[type].answer(c, q, reply);
	reply->m.r_status.status = (uint16_t)status;
	return c->rc;
}

/* A file whose loss is accepted may never have enough replicas again, and a damaged one gives an error. */
bool catalog_query_passive(struct catalog *c, const struct msg *q, struct catalog_reply *reply)
{
	struct msg_r_lease *r = &reply->m.r_lease;
	struct inode i;

	if (!inode_load(c, q->q_inode.ino, &i) || i.flags & INO_DAMAGED || accept_asked(c, i.ino))
		return false;
	reply_start(reply, MSG_TYPE_r_lease, q, STATUS_OK);
	reply_lease(r, &i);
	r->quorums = quorums_load(c, &i);
	if (i.holder && i.flags & INO_UNWRITTEN)
		r->state |= INODE_CLEAN;
	return true;
}
