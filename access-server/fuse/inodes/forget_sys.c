/* The kernel forgets inodes, and is made to when it knows more than a million.
 *
 * By itself it forgets only when the machine needs memory, and does not count the server's part of that.
 * Dropping names one by one (FUSE_NOTIFY_INVAL_ENTRY) would unmount what is mounted on them. A remount that
 * changes nothing drops all that nobody uses, and only these. It syncs first, so an asker does it, which takes
 * root. Files that are not open lose their cached pages with it.
 *
 * The kernel then names up to 65,000 inodes in each FORGET, and puts 16 of these requests before any other. So
 * reading one only queues it: if each took a turn of the loop, a write would wait for 16 turns. */
#include "access-server/fuse/fs_internal.h"

#include <string.h>
#include <sys/socket.h>
#include <sys/sysmacros.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"

#define KNOWN_MAX 1000000
#define TURN 2048     /* inodes at a time, */
#define TURN_MIN 256  /* ... or so many if the loop has worked for long */
/* a remount for deleted inodes that a predecessor knew; they may be in use */
#define ADOPTED_EVERY (300 * NSEC_SEC)

struct forgotten {
	struct letter letter;
	struct forgotten *prev, *next; /* in fs.forgotten */
	struct fs *fs;
	size_t n;                      /* how many are left */
	struct fuse_forget_data item[];
};

static void forget_some(struct fs *fs)
{
	for (unsigned i = 0; i < TURN && fs->forgotten && (i < TURN_MIN || !clock_turn_over()); i++) {
		struct forgotten *f = fs->forgotten;

		if (f->n > 0) {
			f->n--;
			known_forget(fs, f->item[f->n].ino, f->item[f->n].nlookup);
		}
		if (f->n == 0) {
			DL_DELETE(fs->forgotten, f);
			mem_free(f);
		}
	}
}

static void deliver(struct letter *letter)
{
	struct forgotten *f = container_of(letter, struct forgotten, letter);

	DL_APPEND(f->fs->forgotten, f);
}

void forget_post(struct fs *fs, const struct fuse_forget_data *items, size_t n)
{
	struct forgotten *f = mem_new(sizeof(*f) + n * sizeof(*items));

	f->fs = fs;
	f->n = n;
	memcpy(f->item, items, n * sizeof(*items));
	fs_post(fs, &f->letter, deliver);
}

/* Inodes in use stay. If they are very many, the next try waits for a quarter of the limit more. */
static void bound(struct fs *fs, nsec_t now)
{
	const uint64_t most = KNOWN_MAX;
	const uint64_t known = fs->stats.inodes_known;
	const dev_t device = makedev(fs->connection.major, fs->connection.minor);
	const struct asked a = {.what = ASK_FORGET, .size = device};
	const bool orphan = fs->inherited.remount_due && now >= fs->inherited.remount_at;

	fs->forget_above = MAX(most, MIN(fs->forget_above, known + most / 4));
	if ((known <= fs->forget_above && !orphan) || fs->remounting || fs->stopping ||
	    fs->sizes.askers.ask < 0)
		return;
	fs->inherited.remount_due = false;
	fs->inherited.remount_at = now + ADOPTED_EVERY;
	fs->forget_above = known + most / 4;
	fs->remounting = send(fs->sizes.askers.ask, &a, sizeof(a), MSG_DONTWAIT | MSG_NOSIGNAL) == sizeof(a);
}

void forget_remounted(struct fs *fs, int rc)
{
	fs->remounting = false;
	if (rc < 0)
		log_warn("fuse.forget",
		         "the kernel knows %" PRIu64 " files, and the remount that makes it forget them "
		         "failed: %s; each costs this server about 80 bytes",
		         fs->stats.inodes_known,
		         rc == -EXDEV ? "another mount covers this one" : strerror(-rc));
}

nsec_t forget_watch(struct fs *fs, nsec_t now)
{
	forget_some(fs);
	bound(fs, now);
	return fs->forgotten ? now : NSEC_NEVER;
}

void forget_free(struct fs *fs)
{
	struct forgotten *f, *next;

	DL_FOREACH_SAFE(fs->forgotten, f, next)
		mem_free(f);
}

void forget_by_remount(struct fs *fs)
{
	fs->inherited.remount_due = true;
}
