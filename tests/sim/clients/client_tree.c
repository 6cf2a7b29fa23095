#include "tests/sim/clients/client_tree.h"

#include <stdio.h>
#include <sys/stat.h>

#include "common/base/mem.h"
#include "tests/sim/scenarios/stage.h"
#include "tests/support/chance.h"

#define SET_TIMES_BELOW 100000 /* nanoseconds: calls set such times, clocks give later ones */
#define WRITE_BYTES 512

static const uint32_t modes[] = {0644, 0600, 0755, 0750, 04755, 02750, 06775};
static const uint8_t letters[TREE_NAMES] = {'a', 'b', 'c', 'd', 'e', 'f'};
static const struct span xattr_name = {(const uint8_t *)"user.x", 6}, target = {(const uint8_t *)"target", 6};

static unsigned below(struct tree_user *u, unsigned n)
{
	return (unsigned)random_below(&u->random, n);
}

static struct tree_attr *attr_of(struct tree_user *u, unsigned inode)
{
	return &u->tree.now.attr[inode];
}

/* --- requests --- */

static void nothing(struct client *cl UNUSED)
{
}

static int ask(struct tree_user *u, struct vol_req req)
{
	if (u->c->w.failed)
		return -ETIMEDOUT;
	u->cl->req = req;
	client_submit(u->cl, nothing);
	node_after(u->cl->n);
	if (stage_finish(u->cl, STAGE_OP_MAX) == -ETIMEDOUT)
		world_fail(&u->c->w, "liveness: metadata call %u (op %d) does not end", u->tree.calls,
		           (int)req.op);
	return u->c->w.failed ? -ETIMEDOUT : u->cl->rc;
}

static void expect(struct tree_user *u, struct vol_req req, int want)
{
	const int rc = ask(u, req);

	if (rc != want)
		world_fail(&u->c->w, "P3: metadata call %u (op %d) gives %d, a local file system %d",
		           u->tree.calls, (int)req.op, rc, want);
}

static struct vol_req named(const struct tree_user *u, enum vol_op op, struct tree_place p)
{
	return (struct vol_req){.op = op, .ino = u->ino[p.dir], .name = {&letters[p.name], 1}};
}

/* --- answers --- */

static uint64_t time_of(uint64_t ns)
{
	return ns < SET_TIMES_BELOW ? ns : TREE_NOW;
}

/* The attribute's value is its length. */
static struct tree_attr told(const struct msg_r_inode *r, uint32_t xattr)
{
	return (struct tree_attr){.mode = r->mode, .uid = r->uid, .gid = r->gid, .links = r->nlink,
	                          .xattr = xattr, .size = r->size, .atime = time_of(r->atime),
	                          .mtime = time_of(r->mtime)};
}

static void print_attr(char *out, size_t size, const struct tree_attr *a)
{
	snprintf(out, size,
	         "mode %o, owner %u:%u, %u links, xattr %u, size %" PRIu64 ", times %" PRIu64 " %" PRIu64,
	         a->mode, a->uid, a->gid, a->links, a->xattr, a->size, a->atime, a->mtime);
}

static void attr_differs(struct tree_user *u, const char *what, unsigned inode, const struct tree_attr *got)
{
	char is[120], should[120];

	print_attr(is, sizeof(is), got);
	print_attr(should, sizeof(should), attr_of(u, inode));
	world_fail(&u->c->w, "%s: after %u metadata calls, %u says of inode %" PRIu64 ": %s; expected %s",
	           what, u->tree.calls, u->cl->n->id, u->ino[inode], is, should);
}

static bool same_attr(const struct tree_attr *a, const struct tree_attr *b)
{
	return a->mode == b->mode && a->uid == b->uid && a->gid == b->gid && a->links == b->links &&
	       a->xattr == b->xattr && a->size == b->size && a->atime == b->atime && a->mtime == b->mtime;
}

/* The last answer had the inode's attributes. */
static void check_answer(struct tree_user *u, unsigned inode)
{
	const struct tree_attr got = told(&u->cl->req.attr, attr_of(u, inode)->xattr);

	if (!same_attr(&got, attr_of(u, inode)))
		attr_differs(u, "P3", inode, &got);
}

/* As the kernel does before it uses a name, unless it has it cached. */
static void look_up(struct tree_user *u, struct tree_place p)
{
	const unsigned inode = tree_at(&u->tree, p);

	if (random_chance(&u->random, 300))
		return;
	expect(u, named(u, VOL_LOOKUP, p), inode ? 0 : -ENOENT);
	if (inode && u->cl->req.attr.ino != u->ino[inode])
		world_fail(&u->c->w, "P3: after %u metadata calls a name leads to %" PRIu64 ", not %" PRIu64,
		           u->tree.calls, u->cl->req.attr.ino, u->ino[inode]);
}

/* --- what a call is about --- */

/* A kernel knows inodes by their names only, but may keep them open from then on. */
static unsigned reached(struct tree_user *u, unsigned inode)
{
	const uint8_t site = (uint8_t)(1u << u->cl->n->site);

	for (unsigned i = 0; inode != TREE_TOP && !(u->told[inode] & site); i++) {
		const struct tree_place p = {i / TREE_NAMES, i % TREE_NAMES};

		if (tree_at(&u->tree, p) != inode)
			continue;
		reached(u, p.dir);
		expect(u, named(u, VOL_LOOKUP, p), 0);
		u->told[inode] |= site;
	}
	return inode;
}

static unsigned any_inode(struct tree_user *u)
{
	unsigned inode = random_chance(&u->random, u->faithful) ? u->last : 0;

	while (attr_of(u, inode)->links == 0)
		inode = below(u, u->tree.inodes);
	return u->last = reached(u, inode);
}

static struct tree_place any_place(struct tree_user *u)
{
	unsigned dir = 0;

	while (attr_of(u, dir)->links == 0 || !S_ISDIR(attr_of(u, dir)->mode))
		dir = below(u, u->tree.inodes);
	return (struct tree_place){reached(u, dir), below(u, TREE_NAMES)};
}

/* One of the names of some inode. False: it is the top. */
static bool any_entry(struct tree_user *u, struct tree_place *out)
{
	const unsigned inode = any_inode(u), places = u->tree.inodes * TREE_NAMES, first = below(u, places);

	for (unsigned i = 0; i < places; i++) {
		*out = (struct tree_place){(first + i) % places / TREE_NAMES, (first + i) % TREE_NAMES};
		if (tree_at(&u->tree, *out) == inode)
			return reached(u, out->dir);
	}
	return false;
}

/* --- calls; false: the drawn one is not possible, or the kernel would not pass it on --- */

static bool create(struct tree_user *u, uint32_t type)
{
	const struct tree_place p = any_place(u);
	struct vol_req req = named(u, VOL_CREATE, p);

	if (tree_at(&u->tree, p) || u->tree.inodes == TREE_INODES)
		return false;
	req.flags = VOL_F_EXCL;
	req.mode = type | (type == S_IFLNK ? 0777 : modes[below(u, 4)]);
	if (type == S_IFLNK)
		req.value = target;
	look_up(u, p);
	expect(u, req, 0);
	u->last = tree_create(&u->tree, p, req.mode, req.value.len);
	u->ino[u->last] = u->cl->req.attr.ino;
	u->told[u->last] = (uint8_t)(1u << u->cl->n->site);
	check_answer(u, u->last);
	if (type == S_IFREG)
		expect(u, (struct vol_req){.op = VOL_CLOSE, .ino = u->ino[u->last],
		                           .handle = u->cl->req.out_handle}, 0);
	return true;
}

static bool do_create(struct tree_user *u)
{
	return create(u, S_IFREG);
}

static bool do_mkdir(struct tree_user *u)
{
	return create(u, S_IFDIR);
}

static bool do_special(struct tree_user *u)
{
	return create(u, below(u, 4) ? S_IFLNK : S_IFIFO);
}

static bool do_link(struct tree_user *u)
{
	const unsigned inode = any_inode(u);
	const struct tree_place p = any_place(u);
	struct vol_req req = named(u, VOL_LINK, p);

	if (tree_at(&u->tree, p) || S_ISDIR(attr_of(u, inode)->mode))
		return false;
	req.new_ino = u->ino[inode];
	look_up(u, p);
	expect(u, req, 0);
	tree_link(&u->tree, inode, p);
	check_answer(u, inode);
	return true;
}

static bool has_entries(const struct tree_attr *a)
{
	return S_ISDIR(a->mode) && a->size > 0;
}

static bool do_remove(struct tree_user *u)
{
	struct tree_place p;
	const struct tree_attr *a;

	if (!any_entry(u, &p))
		return false;
	a = attr_of(u, tree_at(&u->tree, p));
	look_up(u, p);
	expect(u, named(u, S_ISDIR(a->mode) ? VOL_RMDIR : VOL_UNLINK, p), has_entries(a) ? -ENOTEMPTY : 0);
	if (!has_entries(a))
		tree_unlink(&u->tree, p);
	return true;
}

static bool do_rename(struct tree_user *u)
{
	const struct tree_place to = any_place(u);
	const unsigned there = tree_at(&u->tree, to);
	const bool exchange = there && below(u, 8) == 0, refused = !exchange && has_entries(attr_of(u, there));
	struct tree_place from;
	struct vol_req req;

	if (!any_entry(u, &from) || u->last == there || tree_is_below(&u->tree, to.dir, u->last) ||
	    tree_is_below(&u->tree, from.dir, there))
		return false;
	if (there && !exchange && S_ISDIR(attr_of(u, there)->mode) != S_ISDIR(attr_of(u, u->last)->mode))
		return false;
	req = named(u, VOL_RENAME, from);
	req.new_ino = u->ino[to.dir];
	req.new_name = (struct span){&letters[to.name], 1};
	req.rename_flags = exchange ? RENAME_EXCHANGE : !there && below(u, 4) == 0 ? RENAME_NOREPLACE : 0;
	look_up(u, from);
	look_up(u, to);
	expect(u, req, refused ? -ENOTEMPTY : 0);
	if (!refused)
		tree_rename(&u->tree, from, to, exchange);
	return true;
}

/* The model has the result already. */
static bool set_attr(struct tree_user *u, unsigned inode, unsigned valid, unsigned flags)
{
	const struct tree_attr *a = attr_of(u, inode);

	expect(u, (struct vol_req){.op = VOL_SETATTR, .ino = u->ino[inode], .valid = valid, .flags = flags,
	                           .mode = a->mode, .uid = a->uid, .gid = a->gid, .size = a->size,
	                           .atime = a->atime, .mtime = a->mtime}, 0);
	check_answer(u, inode);
	return true;
}

static bool do_chmod(struct tree_user *u)
{
	struct tree_attr *a = attr_of(u, any_inode(u));

	if (S_ISLNK(a->mode))
		return false;
	a->mode = (a->mode & S_IFMT) | modes[below(u, ARRAY_LEN(modes))];
	return set_attr(u, u->last, SETATTR_MODE, 0);
}

static bool do_chown(struct tree_user *u)
{
	struct tree_attr *a = attr_of(u, any_inode(u));
	const bool owner = below(u, 2);

	*(owner ? &a->uid : &a->gid) = u->tree.calls;
	if (!S_ISDIR(a->mode))
		tree_strip(&u->tree, u->last);
	return set_attr(u, u->last, owner ? SETATTR_UID : SETATTR_GID, S_ISDIR(a->mode) ? 0 : VOL_F_KILL_SUID);
}

static bool do_utimes(struct tree_user *u)
{
	struct tree_attr *a = attr_of(u, any_inode(u));
	const unsigned which = 1 + below(u, 3);

	if (which & 1)
		a->atime = u->tree.calls;
	if (which & 2)
		a->mtime = u->tree.calls;
	return set_attr(u, u->last, (which & 1 ? SETATTR_ATIME : 0u) | (which & 2 ? SETATTR_MTIME : 0u), 0);
}

static bool do_truncate(struct tree_user *u)
{
	struct tree_attr *a = attr_of(u, any_inode(u));

	if (!S_ISREG(a->mode))
		return false;
	a->size = below(u, 2 * WRITE_BYTES);
	a->mtime = TREE_NOW;
	return set_attr(u, u->last, VOL_ATTR_SIZE, 0);
}

/* As a user without privileges. */
static bool do_write(struct tree_user *u)
{
	struct tree_attr *a = attr_of(u, any_inode(u));

	if (!S_ISREG(a->mode) || u->c->w.failed)
		return false;
	u->cl->data = iobuf_new_reserve(WRITE_BYTES);
	memset(u->cl->data->data, 'w', WRITE_BYTES);
	expect(u, (struct vol_req){.op = VOL_WRITE, .ino = u->ino[u->last], .flags = VOL_F_KILL_SUID,
	                           .len = WRITE_BYTES, .data = {u->cl->data, 0, WRITE_BYTES}}, 0);
	a->size = MAX(a->size, WRITE_BYTES);
	a->mtime = TREE_NOW;
	tree_strip(&u->tree, u->last);
	return true;
}

static bool do_xattr(struct tree_user *u)
{
	struct tree_attr *a = attr_of(u, any_inode(u));
	const uint32_t value = below(u, TREE_NAMES);

	if (!S_ISREG(a->mode) && !S_ISDIR(a->mode))
		return false;
	expect(u, (struct vol_req){.op = value ? VOL_SETXATTR : VOL_REMOVEXATTR, .ino = u->ino[u->last],
	                           .name = xattr_name, .value = {letters, value}},
	       value || a->xattr ? 0 : -ENODATA);
	a->xattr = value;
	return true;
}

static bool do_stat(struct tree_user *u)
{
	any_inode(u);
	expect(u, (struct vol_req){.op = VOL_GETATTR, .ino = u->ino[u->last]}, 0);
	check_answer(u, u->last);
	return true;
}

int tree_user_sync(struct tree_user *u, unsigned inode)
{
	const uint32_t mode = attr_of(u, inode)->mode;
	int rc = -EINVAL;

	if (S_ISREG(mode) || S_ISDIR(mode))
		rc = ask(u, (struct vol_req){.op = VOL_FSYNC, .ino = u->ino[inode], .flags = VOL_F_SYNC});
	if (rc == 0)
		tree_sync(&u->tree, inode);
	return rc;
}

/* Lets the queue of changes leave between two calls on one inode. */
static bool do_pause(struct tree_user *u)
{
	stage_wait(u->c, below(u, 8000) * (nsec_t)1000);
	return true;
}

/* As programs that unpack or copy: a new file, and at once a few changes of it. */
static bool do_unpack(struct tree_user *u)
{
	static bool (*const changes[])(struct tree_user *u) = {do_chown, do_chown, do_chmod, do_chmod,
	                                                       do_utimes, do_link, do_rename};
	const unsigned faithful = u->faithful;

	if (!do_create(u))
		return false;
	do_pause(u);
	u->faithful = 1000;
	for (unsigned i = 0; i < TREE_STEPS_MAX - 1; i++) {
		tree_called(&u->tree);
		changes[below(u, ARRAY_LEN(changes))](u);
	}
	u->faithful = faithful;
	return true;
}

static const struct {
	bool (*call)(struct tree_user *u);
	unsigned weight;
	bool always;
} kinds[] = {
        {do_create, 3, true}, {do_mkdir, 2, true}, {do_pause, 5, true}, {do_special, 2, false},
        {do_link, 4, false}, {do_remove, 3, false}, {do_rename, 5, false}, {do_chmod, 6, false},
        {do_chown, 6, false}, {do_utimes, 3, false}, {do_truncate, 2, false}, {do_write, 3, false},
        {do_unpack, 6, true}, {do_xattr, 1, false}, {do_stat, 3, false},
};
static_assert(ARRAY_LEN(kinds) <= TREE_KINDS_MAX, "tree_user.weight");

/* Each run leaves out some kinds: those that go to the catalog at once keep the queue short. */
struct tree_user *tree_user_new(struct client *cl, uint64_t seed)
{
	struct tree_user *u = mem_new(sizeof(*u));

	u->c = cl->c;
	u->cl = cl;
	random_seed(&u->random, seed);
	u->faithful = 300 + below(u, 600);
	for (unsigned i = 0; i < ARRAY_LEN(kinds); i++)
		u->weight[i] = kinds[i].always || random_chance(&u->random, 700) ? kinds[i].weight : 0;
	expect(u, (struct vol_req){.op = VOL_CREATE, .ino = FILE_ROOT, .name = {(const uint8_t *)"tree", 4},
	                           .mode = S_IFDIR | 0755, .flags = VOL_F_EXCL}, 0);
	tree_init(&u->tree, S_IFDIR | 0755);
	u->last = TREE_TOP;
	u->ino[TREE_TOP] = cl->req.attr.ino;
	return u;
}

void tree_user_call(struct tree_user *u)
{
	unsigned i;

	do
		i = below(u, ARRAY_LEN(kinds));
	while (below(u, 6) >= u->weight[i] || !kinds[i].call(u));
	tree_called(&u->tree);
}

/* --- the whole tree --- */

static unsigned inode_numbered(const struct tree_user *u, uint64_t ino)
{
	unsigned inode = TREE_TOP;

	while (inode < u->tree.inodes && u->ino[inode] != ino)
		inode++;
	return inode;
}

static void compare_attr(struct tree_user *u, unsigned inode, enum tree_loss loss)
{
	const int rc = ask(u, (struct vol_req){.op = VOL_GETXATTR, .ino = u->ino[inode], .name = xattr_name});
	const uint32_t xattr = rc == 0 ? u->cl->req.out.len : rc == -ENODATA ? 0 : UINT32_MAX;
	struct tree_attr got;

	expect(u, (struct vol_req){.op = VOL_GETATTR, .ino = u->ino[inode]}, 0);
	got = told(&u->cl->req.attr, xattr);
	if (loss == TREE_LOST_NOTHING && !same_attr(&got, attr_of(u, inode)))
		attr_differs(u, "P3", inode, &got);
	else if (!tree_attr_may_be(&u->tree, inode, &got, loss != TREE_LOST_DATA))
		attr_differs(u, "P1: older than its last fsync", inode, &got);
}

static void compare(struct tree_user *u, unsigned inode, enum tree_loss loss)
{
	const unsigned names = S_ISDIR(attr_of(u, inode)->mode) ? TREE_NAMES : 0;

	compare_attr(u, inode, loss);
	for (struct tree_place p = {inode, 0}; p.name < names; p.name++) {
		const int rc = ask(u, named(u, VOL_LOOKUP, p));
		const uint64_t ino = u->cl->req.attr.ino;
		const unsigned found = rc == -ENOENT ? 0 : rc ? TREE_INODES : inode_numbered(u, ino);
		const unsigned now = tree_at(&u->tree, p);

		if (loss == TREE_LOST_NOTHING ? found != now : !tree_entry_may_be(&u->tree, p, found))
			world_fail(&u->c->w, "%s: %u finds %" PRIu64 " (rc %d) as %" PRIu64 "/%c, not %" PRIu64,
			           loss ? "P1: older than its last fsync" : "P3", u->cl->n->id, ino, rc,
			           u->ino[inode], letters[p.name], u->ino[now]);
		else if (found)
			compare(u, found, loss);
	}
}

void tree_user_compare(struct tree_user *u, enum tree_loss loss)
{
	compare(u, TREE_TOP, loss);
}
