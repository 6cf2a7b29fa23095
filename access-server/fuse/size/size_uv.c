/* Makes sure that the kernel has the right size of a file before anybody reads it.
 *
 * read(2) and lseek(2) first ask the server for the attributes, but then they use the size that the kernel
 * has: everything beyond is end of file. Asynchronous reads and mappings do not even ask; their programs
 * call fstat(2) before. Now Linux ignores an answer if anything else touched the inode since the question
 * (attr_version in its fs/fuse), and does not say so. Therefore, if the kernel may have another size than the
 * answer, the answer has to wait. Meanwhile another process (stat_helper_sys.c) asks for the size and checks
 * that the kernel has taken it. Then it does not matter any more whether the kernel ignores the answer.
 *
 *   GETATTR answered -> size not certain -> an asker asks, and is told -> the kernel has it -> answers leave
 *                                                ^--- it has another one: something else was faster
 *
 * - With a new size the kernel drops pages, so the asker may have to wait for a page that somebody reads. But
 *   the size is set before, and another asker that only looks can see it.
 * - The answers also wait until pages from an earlier lease are dropped (pages_sys.c).
 * - If the file was written or cut here a moment ago, the caller may not have woken up yet. It would set an
 *   older size again, so the asker waits for the inode's lock.
 * - While a write that extends the file is waiting, the kernel takes no size at all. It may wait for space for
 *   ever, so after a second the answers leave in any case.
 *
 * A file without handles may get an inexact size, from a passive stat. Its ctime says nothing of its order
 * among others, and it never replaces the answer to another GETATTR. The next open corrects it before it
 * returns (reply_sys.c). */
#include "access-server/fuse/fs_internal.h"

#include <sys/socket.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/wire/level.h"

#define ROOT 1
#define LOOK_AFTER NSEC_MSEC
#define AGAIN_AFTER NSEC_MSEC
#define WAIT_MAX NSEC_SEC

struct question {
	UT_hash_handle hh;
	uint64_t ino;
	struct msg_r_inode attr; /* the newest attributes that are known */
	struct call *waiting;
	nsec_t since;
	nsec_t due;              /* when to look, or to ask again */
	bool asked;              /* an asker is making the kernel ask */
	bool seen;               /* the kernel has the size */
	bool inexact;            /* a passive stat has answered since the last exact attributes */
};

static bool newer(const struct msg_r_inode *a, const struct msg_r_inode *than)
{
	return a->ctime > than->ctime; /* each change of a file raises it */
}

static struct question *find(struct fs *fs, uint64_t ino)
{
	struct question *q;

	HASH_FIND(hh, fs->sizes.questions, &ino, sizeof(ino), q);
	return q;
}

static void finish(struct fs *fs, struct question *q)
{
	struct call *c, *next;

	HASH_DEL(fs->sizes.questions, q);
	DL_FOREACH_SAFE2(q->waiting, c, next, wait_next) {
		if (!q->inexact || c->req.op == VOL_LOOKUP) {
			c->req.attr = q->attr;
			c->req.inexact = q->inexact;
		}
		c->req.attr_valid = c->req.entry_valid = 0; /* that time has partly passed */
		c->reply(c);
		call_finish(c);
	}
	mem_free(q);
}

static void ask(struct fs *fs, struct question *q, bool look)
{
	const struct known *k = known_find(fs, q->ino);
	bool stays = !k || kernel_size_stays(&k->size, q->attr.size);
	struct asked a = {.ino = q->ino,
	                  .what = look ? ASK_LOOK : stays ? ASK_SIZE : ASK_LAST,
	                  .callers = k ? k->size.callers : 0};
	int to = look ? fs->sizes.askers.look : fs->sizes.askers.ask;

	if (!look && taking_size(fs, q->ino))
		return; /* its report wakes this question */
	if (send(to, &a, sizeof(a), MSG_DONTWAIT | MSG_NOSIGNAL) != sizeof(a)) {
		q->due = clock_boottime() + AGAIN_AFTER; /* the askers have too much to do */
		return;
	}
	q->asked |= !look;
	q->due = NSEC_NEVER;
	fs->stats.sizes_told += !look;
}

static void step(struct fs *fs, struct question *q)
{
	struct known *k = known_find(fs, q->ino);
	nsec_t now = clock_boottime();

	if (!k || now >= q->since + WAIT_MAX) {
		finish(fs, q);
		return;
	}
	q->seen |= kernel_size_is(&k->size, q->attr.size);
	if (q->seen && !q->inexact)
		tails_size_seen(fs, k, q->attr.size);
	if (q->seen && !k->leftovers)
		finish(fs, q);
	else if (!q->seen && !q->asked && q->due == NSEC_NEVER)
		ask(fs, q, false);
}

static bool is_asker(const struct fs *fs, pid_t thread)
{
	for (unsigned i = 0; i < ASKERS; i++)
		if (thread > 0 && fs->sizes.askers.pid[i] == thread) /* it is 0 in another pid namespace */
			return true;
	return false;
}

static void replace(struct question *q, const struct msg_r_inode *a, bool inexact)
{
	q->seen &= q->attr.size == a->size;
	q->attr = *a;
	q->inexact = inexact;
}

/* Newer attributes became known while calls wait for the old ones. */
static void renew(struct question *q, const struct msg_r_inode *a)
{
	if (q->inexact || newer(a, &q->attr))
		replace(q, a, false);
}

/* While a writer is absent, the answers to other calls than these have the catalog's old size. After a chmod
 * they have the newest ctime all the same. */
static void renew_by_call(struct question *q, const struct vol_req *r, const struct msg_r_inode *a)
{
	if (r->inexact || (r->op == VOL_GETATTR && a->ctime == q->attr.ctime))
		replace(q, a, r->inexact);
	else if (!q->inexact || r->op == VOL_GETATTR || r->op == VOL_READ)
		renew(q, a);
}

/* Without askers no open could correct the size. */
void size_allow_passive(struct call *c)
{
	const struct sizes *s = &c->fs->sizes;

	if ((c->req.op == VOL_LOOKUP || c->req.op == VOL_GETATTR) && s->askers.ask >= 0 && !s->forbidden)
		c->req.flags |= VOL_F_PASSIVE;
}

void size_pages_dropped(struct fs *fs, uint64_t ino)
{
	struct question *q = find(fs, ino);

	if (q)
		step(fs, q);
}

bool size_ask_lock(struct fs *fs, uint64_t ino, uint32_t number)
{
	struct asked a = {.ino = ino, .what = ASK_LOCK, .callers = number};
	int to = fs->sizes.askers.ask;

	return to >= 0 && send(to, &a, sizeof(a), MSG_DONTWAIT | MSG_NOSIGNAL) == sizeof(a);
}

static bool size_awaits(struct call *c, const struct msg_r_inode *a)
{
	struct fs *fs = c->fs;
	struct known *k = known_find(fs, a->ino);
	struct question *q;

	if (k && !k->changers && k->changer == c->thread)
		kernel_size_awake(&k->size, k->size.callers); /* this thread's own change is through */
	if (!k || fs->sizes.askers.ask < 0)
		return false;
	if (kernel_size_is(&k->size, a->size) && !k->leftovers && !tails_below(k, a->size))
		return false;
	q = find(fs, a->ino);
	if (!q) {
		q = mem_new(sizeof(*q));
		q->ino = a->ino;
		q->attr = *a;
		q->since = clock_boottime();
		q->due = NSEC_NEVER;
		HASH_ADD(hh, fs->sizes.questions, ino, sizeof(q->ino), q);
	}
	renew_by_call(q, &c->req, a);
	c->submitted = false; /* the volume is done with it */
	c->deferred = true;
	call_answered(c);
	DL_APPEND2(q->waiting, c, wait_prev, wait_next);
	step(fs, q);
	return true;
}

/* When a caller takes a new size, the kernel drops pages behind it, but perhaps much later than it set the
 * size. Until then others would see zeros. So lookups wait as well, and the kernel gets new sizes through
 * askers only. */
bool size_holds(struct call *c)
{
	const struct vol_req *r = &c->req;
	struct known *k = r->inexact ? known_find(c->fs, r->ino) : NULL;

	if (k)
		known_set_origin(k, ORIGIN_PASSIVE);
	return (r->op == VOL_GETATTR || r->op == VOL_LOOKUP) && r->rc == 0 && S_ISREG(r->attr.mode) &&
	       !is_asker(c->fs, c->thread) && size_awaits(c, &r->attr);
}

/* --- what askers ask --- */

static void read_reports(struct fs *fs);

/* The newest attributes known here, which are never older than what the kernel has. For the root directory
 * they may be missing; those sent last are good enough for the permission check when it is opened. */
static bool attributes_for_asker(struct fs *fs, uint64_t ino, struct msg_r_inode *out)
{
	struct question *q = find(fs, ino);
	bool here = vol_leased_attr(fs->volume, ino, out);

	if (here && q)
		renew(q, out);
	if (q)
		*out = q->attr;
	else if (!here && ino == ROOT && fs->sizes.root.ino)
		*out = fs->sizes.root;
	else
		return here;
	return true;
}

bool size_asked(struct call *c)
{
	struct fs *fs = c->fs;
	struct known *k;
	struct question *q;
	struct stat st;

	if ((c->req.op != VOL_GETATTR && c->req.op != VOL_REMOVEXATTR) || !is_asker(fs, c->thread))
		return false;
	if (c->req.op == VOL_REMOVEXATTR) {
		call_answered(c);
		fuse_reply_err(c->fuse, ENODATA);
		call_finish(c);
		return true;
	}
	read_reports(fs); /* of its last question, or that would count for this one */
	if (!attributes_for_asker(fs, c->req.ino, &c->req.attr))
		return false;
	st = stat_of(&c->req.attr);
	k = known_find(fs, c->req.ino);
	if (k)
		kernel_size_told(&k->size, c->req.attr.size);
	if (S_ISREG(c->req.attr.mode)) /* and not the root, through which it opened the file */
		taking_begins(fs, c->thread, c->req.ino, c->req.attr.size);
	q = find(fs, c->req.ino);
	if (q)
		q->due = clock_boottime() + LOOK_AFTER;
	call_answered(c);
	fuse_reply_attr(c->fuse, &st, 0);
	call_finish(c);
	return true;
}

/* One call of a program may arrive in pieces, all from one thread. The first one may be answered before the
 * last one arrives. */
void size_changer(struct call *c)
{
	enum vol_op op = c->req.op;
	bool changes = (op == VOL_WRITE && !call_is_writeback(c)) || op == VOL_SETATTR || op == VOL_FALLOCATE;
	struct known *k = changes ? known_find(c->fs, c->req.ino) : NULL;

	if (!k)
		return;
	if (!k->changers || k->changer != c->thread)
		kernel_size_awake(&k->size, k->size.callers);
	k->changers++;
	k->changer = c->thread;
	c->changes = true;
	c->grows = c->cached || op == VOL_FALLOCATE ||
	           (k->size.known && c->req.off + c->req.len > k->size.size);
}

void size_changed(struct call *c)
{
	struct known *k = c->changes ? known_find(c->fs, c->req.ino) : NULL;

	if (k)
		k->changers -= MIN(k->changers, 1);
}

void size_told(struct call *c, struct msg_r_inode *a)
{
	struct fs *fs = c->fs;
	struct known *k = known_find(fs, a->ino);
	struct question *q = fs->sizes.questions ? find(fs, a->ino) : NULL;

	if (a->ino == ROOT)
		fs->sizes.root = *a;
	if (k && !k->mode)
		known_set_type(k, a->mode);
	if (k && S_ISREG(a->mode) && !c->req.inexact) {
		newest_tell(&k->newest, c->number, fs->stats.calls, a);
		k->told_seq = MAX(k->told_seq, c->req.seq);
		tails_size_told(c, k, a->size);
		if (k->origin == ORIGIN_PASSIVE && c->req.op == VOL_GETATTR && !c->open)
			known_set_origin(k, ORIGIN_REPLACED);
	}
	if (k)
		kernel_size_told(&k->size, a->size);
	if (q)
		renew_by_call(q, &c->req, a);
}

void size_introduce(struct call *c, struct msg_r_inode *a)
{
	struct known *added = known_add(c->fs, a);

	if (added)
		kernel_size_introduced(&added->size, a->size);
	size_told(c, a);
}

bool size_needs_correction(const struct fs *fs, const struct known *k)
{
	if (k->origin == ORIGIN_INHERITED)
		return fs->sizes.askers.ask >= 0 && fs->config.levels->cluster >= LEVEL_PASSIVE_STAT;
	return k->origin != ORIGIN_EXACT;
}

bool size_corrected(struct call *c)
{
	struct known *k = known_find(c->fs, c->req.ino);

	CHECK(!c->req.inexact);
	size_told(c, &c->req.attr);
	if (!k || !kernel_size_is(&k->size, c->req.attr.size))
		return false;
	known_set_origin(k, ORIGIN_EXACT);
	return true;
}

void size_written(struct call *c, uint64_t end)
{
	const struct vol_req *r = &c->req;
	struct known *k = known_find(c->fs, r->ino);
	struct question *q = c->fs->sizes.questions ? find(c->fs, r->ino) : NULL;
	struct msg_r_inode attr;

	if (k) {
		kernel_size_written(&k->size, end, c->grows);
		tails_size_written(c, k, end);
	}
	if (q && vol_leased_attr(c->fs->volume, r->ino, &attr))
		renew(q, &attr);
}

/* --- and what they report --- */

/* Around a passive stat sizes go back and forth. The kernel may have the right one while an asker is about to
 * set another, so only the last asker's own report counts. It waits for no page of a file that is not open. */
static bool is_premature(struct fs *fs, const struct known *k, const struct asked *a)
{
	return k && (k->origin == ORIGIN_PASSIVE || k->origin == ORIGIN_REPLACED) &&
	       (a->what == ASK_LOOK || taking_size(fs, a->ino));
}

static void on_report(struct fs *fs, const struct asked *a)
{
	struct question *q = find(fs, a->ino);
	struct known *k = known_find(fs, a->ino);
	nsec_t now = clock_boottime();

	fs->sizes.taking[a->by % ASKERS].ino = 0;
	if (a->what == ASK_FORGET)
		forget_remounted(fs, a->rc);
	else
		fs->sizes.forbidden |= a->rc == -EPERM || a->rc == -ENOSYS;
	if (a->what == ASK_LOCK)
		tails_locked(fs, a->ino, a->callers);
	if (!q || a->what == ASK_NAME || a->what == ASK_LOCK || is_premature(fs, k, a))
		return;
	q->asked &= a->what == ASK_LOOK;
	if (a->rc < 0) {
		finish(fs, q); /* not root, or another mount covers it */
		return;
	}
	if (k && a->what == ASK_LAST)
		kernel_size_awake(&k->size, a->callers);
	q->seen = a->size == q->attr.size && (!k || kernel_size_stays(&k->size, a->size));
	if (q->seen && k)
		kernel_size_seen(&k->size, a->size);
	if (!q->seen)
		q->due = now + (a->what == ASK_LOOK ? LOOK_AFTER : AGAIN_AFTER);
	step(fs, q);
}

static void read_reports(struct fs *fs)
{
	struct asked a;

	while (recv(fs->sizes.askers.ask, &a, sizeof(a), MSG_DONTWAIT) == sizeof(a))
		on_report(fs, &a);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
	clock_awake();
	(void)events;
	if (status == 0)
		read_reports(container_of(container_of(poll, struct sizes, poll), struct fs, sizes));
}

nsec_t size_watch(struct fs *fs, nsec_t now)
{
	struct question *q, *next;
	nsec_t due = NSEC_NEVER;

	HASH_ITER(hh, fs->sizes.questions, q, next) {
		if (now >= q->since + WAIT_MAX) {
			finish(fs, q);
			continue;
		}
		if (!q->seen && (now >= q->due || !(q->asked || q->due < NSEC_NEVER)))
			ask(fs, q, q->asked);
		due = MIN(due, MIN(q->due, q->since + WAIT_MAX));
	}
	return due;
}

/* --- start and end --- */

int size_start(struct fs *fs)
{
	struct sizes *s = &fs->sizes;
	int rc = geteuid() == 0 ? askers_start(&s->askers, fs->path) : 0;

	if (rc < 0 || s->askers.ask < 0)
		return rc;
	rc = uv_poll_init(fs->loop, &s->poll, s->askers.ask);
	if (rc < 0)
		return rc;
	s->open = true;
	return uv_poll_start(&s->poll, UV_READABLE, on_readable);
}

static void on_closed(uv_handle_t *handle)
{
	struct sizes *s = container_of((uv_poll_t *)(void *)handle, struct sizes, poll);

	askers_stop(&s->askers);
	s->closed(container_of(s, struct fs, sizes));
}

void size_close(struct fs *fs, void (*closed)(struct fs *fs))
{
	struct sizes *s = &fs->sizes;

	if (!s->open) {
		askers_stop(&s->askers);
		closed(fs);
		return;
	}
	s->open = false;
	s->closed = closed;
	uv_close((uv_handle_t *)&s->poll, on_closed);
}

/* The calls that wait are freed with all others. */
void size_free(struct fs *fs)
{
	struct question *q, *next;

	HASH_ITER(hh, fs->sizes.questions, q, next) {
		HASH_DEL(fs->sizes.questions, q);
		mem_free(q);
	}
}
