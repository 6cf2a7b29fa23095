/* Threads that make the kernel drop cached pages, attributes and names, through the notifier (notifier_sys.h).
 *
 * An invalidation waits for locked pages. So these threads serve no requests (trap A11), and each invalidation
 * goes to the least busy one. Different kinds have threads of their own, so that none waits behind another:
 *
 * - names: these wait for the directory's lock, which a rename holds while the file is flushed;
 * - pages for a recall: nobody gives up waiting for these;
 * - pages that this server drops by itself (pages_sys.c): these may wait for a page that is read under the next
 *   lease only, or that a cached write keeps locked until its answer;
 * - pages that have to go before such a write is answered;
 * - all but the locked pages, if a recall takes too long (recalls_sys.c). */
#include "access-server/fuse/fs_internal.h"

#include <time.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/mem.h"

#define INTRODUCED_WITHIN (550 * NSEC_MSEC) /* the kernel uses what it was told no longer than that */
#define AGAIN_AFTER (NSEC_MSEC / 2)

static _Thread_local int own_line = -1;

int invalidator_line(void)
{
	return own_line;
}

static void post(struct invalidator *v, struct invalidation *in)
{
	queue_put(&v->head, &v->tail, &in->node);
	sem_post(&v->count);
}

/* The kernel may not have received the answer yet that tells it of the inode. The caller takes that answer
 * when it wakes up, and then the attributes in it count as valid. If the kernel has forgotten the inode, the
 * server will be told. */
static bool is_too_early(const struct invalidation *in)
{
	return in->absent && in->cookie && in->by && known_find(in->fs, in->ino) && !in->fs->stop_done &&
	       clock_boottime() < in->since + INTRODUCED_WITHIN;
}

static void deliver_done(struct letter *letter)
{
	struct invalidation *in = container_of(letter, struct invalidation, letter);

	if (is_too_early(in)) {
		in->again = true;
		post(in->by, in);
		return;
	}
	in->fs->stats.invalidations++;
	in->fs->dropping -= in->posted;
	if (in->by)
		in->by->given--;
	if (in->ranges)
		recall_others_dropped(in->fs, in);
	else if (!in->entry)
		pages_dropped(in->fs, in);
	if (in->then) {
		if (in->then->leaving == in) {
			in->fs->leaving--;
			in->then->leaving = NULL;
		}
		if (--in->then->drops == 0)
			call_reply(in->then);
	} else if (in->cookie) {
		vol_invalidated(in->fs->volume, in->cookie);
	}
	mem_free(in->ranges);
	mem_free(in);
}

/* If the kernel forgets an entry, processes that work in this directory lose it, and getcwd(2) fails. So the
 * kernel is only made to look the name up again before its next use, if it can. If it might go on using the
 * old entry, the volume is not told that the entry is gone, and waits until its time has run out. */
static void drop_entry(struct invalidation *in)
{
	const struct kernel_names *kernel = &in->fs->kernel_names;
	struct fuse_session *se = in->fs->session;
	int rc = 0;

	if (!in->forget && kernel->expires)
#if FUSE_VERSION >= FUSE_MAKE_VERSION(3, 16)
		rc = fuse_lowlevel_notify_expire_entry(se, node_of_ino(in->fs, in->ino), in->name,
		                                       in->name_len);
#else
		rc = fuse_lowlevel_notify_expire_entry(se, node_of_ino(in->fs, in->ino), in->name, in->name_len,
		                                       FUSE_LL_EXPIRE_ONLY);
#endif
	else if (!in->keep)
		rc = fuse_lowlevel_notify_inval_entry(se, node_of_ino(in->fs, in->ino), in->name, in->name_len);
	if (rc == -ENOENT && !in->keep && kernel->keeps_absent)
		in->cookie = 0;
}

static void drop_each(const struct invalidation *in)
{
	for (unsigned i = 0; i < in->ranges_n; i++) {
		const struct pages *p = &in->ranges[i];

		if (p->from < p->end)
			fuse_lowlevel_notify_inval_inode(in->fs->session, in->ino, (off_t)p->from,
			                                 p->end == UINT64_MAX ? 0 : (off_t)(p->end - p->from));
	}
}

/* With -ENOENT the kernel knows no such inode or entry: usually there is nothing to drop then. */
static void drop(struct invalidation *in)
{
	struct fuse_session *se = in->fs->session;
	int rc = 0;

	if (in->again)
		nanosleep(&(struct timespec){.tv_nsec = AGAIN_AFTER}, NULL);
	if (in->ranges)
		drop_each(in);
	else if (in->entry && in->name_len)
		drop_entry(in);
	else if (in->entry || in->off == VOL_ATTRIBUTES_ONLY)
		rc = fuse_lowlevel_notify_inval_inode(se, node_of_ino(in->fs, in->ino), -1, 0);
	else
		rc = fuse_lowlevel_notify_inval_inode(se, node_of_ino(in->fs, in->ino), (off_t)in->off,
		                                      (off_t)in->len);
	in->absent = rc == -ENOENT;
}

static struct invalidation *next(struct invalidator *v)
{
	struct cds_wfcq_node *node;

	while (sem_wait(&v->count) < 0)
		;
	node = queue_take(&v->head, &v->tail);
	CHECK(node);
	return container_of(node, struct invalidation, node);
}

static void *run(void *arg)
{
	struct invalidator *v = arg;

	pthread_setname_np(pthread_self(), "invalidate");
	own_line = v->line;
	for (;;) {
		struct invalidation *in = next(v);

		if (in->quit) {
			mem_free(in);
			return NULL;
		}
		drop(in);
		mailbox_post(&v->fs->mailbox, &in->letter, deliver_done);
	}
}

/* So an invalidation that waits does not hold up others while another thread is free. */
static struct invalidator *least_busy(struct fs *fs, unsigned kind)
{
	struct invalidator *v = &fs->invalidator[kind * FS_INVALIDATORS], *least = v;

	for (unsigned i = 1; i < FS_INVALIDATORS && least->given; i++)
		if (v[i].given < least->given)
			least = &v[i];
	return least;
}

/* Without a mount nothing is cached, but the answer still comes from the loop. A mount that is being ended is
 * served until fs_stop(), while other sites take its leases over. If it was cut off in use, programs can read
 * old data for as long as the kernel believes its attributes. So in this case the volume is not told that the
 * pages are gone. */
static void give(struct fs *fs, unsigned kind, struct invalidation *in)
{
	in->since = clock_boottime();
	in->calls = fs->stats.calls;
	if (fs->mounted && !fs->stop_done) {
		in->posted = kind != INVALIDATE_NAMES;
		fs->dropping += in->posted;
		if (in->posted)
			writebacks_answer(fs);
		in->by = least_busy(fs, kind);
		in->by->given++;
		post(in->by, in);
		return;
	}
	if (fs->cut_off)
		in->cookie = 0;
	mailbox_post(&fs->mailbox, &in->letter, deliver_done);
}

static struct invalidation *drop_then(struct fs *fs, unsigned kind, uint64_t ino, uint64_t off, uint64_t len,
                                      struct call *then)
{
	struct invalidation *in = mem_new(sizeof(*in));

	if (then) {
		then->deferred = true;
		then->drops++;
	}
	*in = (struct invalidation){.fs = fs, .then = then, .ino = ino, .off = off, .len = len};
	give(fs, kind, in);
	return in;
}

void drop_pages(struct fs *fs, uint64_t ino, uint64_t off, uint64_t len, struct call *then)
{
	drop_then(fs, INVALIDATE_OWN, ino, off, len, then);
}

void drop_overtaken(struct fs *fs, uint64_t ino, uint64_t off, uint64_t len, struct call *then)
{
	drop_then(fs, INVALIDATE_OVERTAKEN, ino, off, len, then);
}

void drop_tail(struct fs *fs, uint64_t ino, uint64_t off, struct call *then, nsec_t limit)
{
	const unsigned kind = then->cached ? INVALIDATE_OVERTAKEN : INVALIDATE_OWN;
	struct invalidation *in = drop_then(fs, kind, ino, off, 1, then);

	if (!limit)
		return;
	then->leaving = in;
	then->leave_until = in->since + limit;
	fs->leaving++;
}

void leftover_begins(struct known *k)
{
	k->leftovers++;
}

bool leftover_ends(struct known *k)
{
	return k->leftovers > 0 && --k->leftovers == 0;
}

void drop_leftover(struct fs *fs, uint64_t ino, uint64_t off, uint64_t len)
{
	struct invalidation *in = mem_new(sizeof(*in));

	*in = (struct invalidation){.fs = fs, .leftover = true, .ino = ino, .off = off, .len = len};
	give(fs, INVALIDATE_OWN, in);
}

void drop_attributes(struct fs *fs, uint64_t ino)
{
	if (fs->mounted && !fs->stopping)
		fuse_lowlevel_notify_inval_inode(fs->session, node_of_ino(fs, ino), -1, 0);
}

void drop_ranges(struct fs *fs, uint64_t ino, struct pages *list, unsigned n, uint64_t recall)
{
	struct invalidation *in = mem_new(sizeof(*in));

	*in = (struct invalidation){.fs = fs, .ranges = list, .ranges_n = n, .recall = recall, .ino = ino};
	give(fs, INVALIDATE_OTHERS, in);
}

struct invalidation *forget_then(struct fs *fs, uint64_t dir, const char *name, struct call *then)
{
	size_t len = strlen(name);
	struct invalidation *in = mem_new(sizeof(*in) + len + 1);

	*in = (struct invalidation){.fs = fs, .then = then, .entry = true, .forget = true, .ino = dir,
	                            .name_len = (uint32_t)len};
	memcpy(in->name, name, len);
	if (then)
		then->drops++;
	give(fs, INVALIDATE_NAMES, in);
	return in;
}

static void on_invalidate(void *ctx, uint64_t ino, uint64_t off, uint64_t len, uint64_t cookie)
{
	struct fs *fs = ctx;
	struct invalidation *in = mem_new(sizeof(*in));
	struct known *k = off != VOL_ATTRIBUTES_ONLY ? known_find(fs, ino) : NULL;

	*in = (struct invalidation){.fs = fs, .ino = ino, .off = off, .len = len, .cookie = cookie};
	if (k)
		k->foreign_changes++;
	if (k && fs->inherited.dropping) { /* the predecessor may have been about to drop some of these pages */
		in->leftover = true;
		leftover_begins(k);
	}
	give(fs, INVALIDATE_RECALLED, in);
	if (k && cookie)
		recall_begins(fs, k, in);
}

void fs_invalidate(struct fs *fs, uint64_t ino)
{
	on_invalidate(fs, ino, 0, 0, 0);
}

static void drop_name(struct fs *fs, uint64_t dir, struct span name, uint64_t cookie, bool keep)
{
	struct invalidation *in = mem_new(sizeof(*in) + name.len + 1);

	*in = (struct invalidation){.fs = fs, .entry = true, .keep = keep, .ino = dir, .cookie = cookie,
	                            .name_len = name.len};
	if (name.len)
		memcpy(in->name, name.p, name.len);
	give(fs, name.len ? INVALIDATE_NAMES : INVALIDATE_RECALLED, in);
}

static void on_invalidate_entry(void *ctx, uint64_t dir, struct span name, uint64_t cookie)
{
	drop_name(ctx, dir, name, cookie, false);
}

static void on_expire_entry(void *ctx, uint64_t dir, struct span name, uint64_t cookie)
{
	drop_name(ctx, dir, name, cookie, true);
}

const struct front_ops fs_front_ops = {
	.invalidate = on_invalidate,
	.invalidate_entry = on_invalidate_entry,
	.expire_entry = on_expire_entry,
	.forget_unused = unused_forget,
	.has_inode = known_has,
	.pins_inodes = true,
};

int invalidators_start(struct fs *fs)
{
	int line[INVALIDATE_KINDS * FS_INVALIDATORS];
	int rc = notifier_start(&fs->notifier, fuse_session_fd(fs->session), line, ARRAY_LEN(line));

	for (unsigned i = 0; rc == 0 && i < ARRAY_LEN(line); i++) {
		struct invalidator *v = &fs->invalidator[i];

		v->fs = fs;
		v->line = line[i];
		cds_wfcq_init(&v->head, &v->tail);
		CHECK(sem_init(&v->count, 0, 0) == 0);
		rc = -pthread_create(&v->thread, NULL, run, v);
	}
	return rc;
}

/* To be called after the connection has ended: no invalidation can wait any more. */
void invalidators_stop(struct fs *fs)
{
	for (unsigned i = 0; i < INVALIDATE_KINDS * FS_INVALIDATORS; i++) {
		struct invalidation *in = mem_new(sizeof(*in));

		in->quit = true;
		post(&fs->invalidator[i], in);
	}
	for (unsigned i = 0; i < INVALIDATE_KINDS * FS_INVALIDATORS; i++) {
		pthread_join(fs->invalidator[i].thread, NULL);
		sem_destroy(&fs->invalidator[i].count);
		close(fs->invalidator[i].line);
	}
	notifier_stop(&fs->notifier);
}
