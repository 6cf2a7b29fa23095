/* What is known of each inode that the kernel remembers.
 *
 * The kernel may remember millions. Those that no call has asked for in a while rest: only their numbers and
 * names are kept (evicted_inodes.h), and the volume forgets them as well (volume/evict.c). Which size the
 * kernel has for them is not known then, as for any file now and then (kernel_size.h).
 *
 * A successor knows none of the inodes that its predecessors told the kernel of. So it asks the kernel about
 * each that it does not know, and *adopts* it. */
#include "access-server/fuse/fs_internal.h"

#include <string.h>
#include <sys/stat.h>

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/table.h"

#define AWAKE_LONG 32768      /* with more than that, those rest that are not used for ... */
#define LONG (30 * NSEC_SEC)
#define AWAKE_MAX 131072      /* ... and with more than a session can have leases on, those not used lately */
#define LOOKS 1024            /* how many are looked at in one turn, */
#define PAUSE (10 * NSEC_MSEC) /* ... and what comes between two, */
#define LONG_PAUSE NSEC_SEC   /* ... or if hardly any could be let go */
#define HURRY 2048            /* so many beyond AWAKE_MAX halve the pause */
#define BLKSIZE (128 * 1024)
#define ADOPTED 1             /* in rested.type, */
#define ORIGIN_SHIFT 1        /* ... and above it known.origin */

static struct known *known_new(struct fs *fs, uint64_t ino, uint32_t mode, nsec_t cached_at)
{
	struct known *k = mem_new(sizeof(*k));

	k->ino = ino;
	k->mode = mode;
	k->cached_at = cached_at;
	HASH_ADD(hh, fs->known, ino, sizeof(ino), k);
	table_grow_early(&k->hh);
	DL_APPEND(fs->awake, k);
	return k;
}

static void free_known(struct fs *fs, struct known *k)
{
	HASH_DEL(fs->known, k);
	DL_DELETE(fs->awake, k);
	pages_forget(k);
	tails_free(k);
	names_free(k);
	mem_free(k->name);
	mem_free(k);
}

static struct known *wake(struct fs *fs, uint64_t ino)
{
	struct rested *r = resting_take(&fs->resting, ino);
	struct known *k;

	if (!r)
		return NULL;
	k = known_new(fs, ino, r->type & S_IFMT, 0);
	k->lookups = r->lookups;
	k->adopted = r->type & ADOPTED;
	k->origin = (enum size_origin)((r->type & ~S_IFMT) >> ORIGIN_SHIFT);
	names_woken(k, r);
	mem_free(r);
	return k;
}

/* Dropping its attributes fails if the kernel does not have it. The root is never counted. */
static bool kernel_has(struct fs *fs, uint64_t ino)
{
	return fs->inherited.successor && fs->mounted && node_of_ino(fs, ino) > FUSE_ROOT_ID &&
	       fuse_lowlevel_notify_inval_inode(fs->session, ino, -1, 0) == 0;
}

/* Its type comes with the next attributes. It may have pages, and any size. */
static struct known *adopt(struct fs *fs, uint64_t ino)
{
	struct known *k = kernel_has(fs, ino) ? known_new(fs, ino, 0, clock_boottime()) : NULL;

	if (!k)
		return NULL;
	k->adopted = true;
	k->origin = ORIGIN_INHERITED;
	k->lookups = 1;
	fs->stats.inodes_known++;
	return k;
}

struct known *known_if_awake(struct fs *fs, uint64_t ino)
{
	struct known *k;

	HASH_FIND(hh, fs->known, &ino, sizeof(ino), k);
	return k;
}

struct known *known_find(struct fs *fs, uint64_t ino)
{
	struct known *k = known_if_awake(fs, ino);

	if (!k)
		k = wake(fs, ino);
	if (!k)
		k = adopt(fs, ino);
	if (k)
		k->used = true;
	return k;
}

bool known_has(void *ctx, uint64_t ino)
{
	struct fs *fs = ctx;
	struct known *k;

	HASH_FIND(hh, fs->known, &ino, sizeof(ino), k);
	return k || resting_has(&fs->resting, ino) || adopt(fs, ino);
}

struct known *known_add(struct fs *fs, const struct msg_r_inode *a)
{
	struct known *k = known_find(fs, a->ino), *added = NULL;

	if (!k) {
		k = added = known_new(fs, a->ino, a->mode, 0);
		fs->stats.inodes_known++;
	}
	k->lookups++;
	/* It is back from the trash. The kernel never uses a removed directory again, and keeps it while a
	 * process is in it. Another generation makes it take a new inode. */
	if (a->nlink > 0) {
		k->generation += k->dead;
		k->deleted = k->dead = false;
	}
	return added;
}

void known_set_deleted(struct known *k)
{
	k->deleted = true;
}

void known_removed(struct fs *fs, uint64_t ino)
{
	struct known *k = ino ? known_find(fs, ino) : NULL;

	if (k && S_ISDIR(k->mode))
		k->dead = true;
}

uint32_t known_generation(struct fs *fs, const struct msg_r_inode *a)
{
	const struct known *k = S_ISDIR(a->mode) ? known_find(fs, a->ino) : NULL;

	return k ? k->generation + (k->dead && a->nlink > 0) : 0;
}

void known_set_origin(struct known *k, enum size_origin origin)
{
	k->origin = origin;
}

void known_set_type(struct known *k, uint32_t mode)
{
	k->mode = mode;
}

void known_set_place(struct known *k, uint64_t dir, struct span name)
{
	mem_free(k->name);
	k->name = mem_new(name.len + 1);
	memcpy(k->name, name.p, name.len);
	k->dir = dir;
}

void known_forget(struct fs *fs, uint64_t ino, uint64_t lookups)
{
	struct known *k = known_find(fs, ino);

	if (!k && fs->inherited.successor) { /* the volume may have it from the ledger */
		writeback_forget(fs, ino);
		vol_forget(fs->volume, &fs->front, ino);
	}
	if (!k)
		return;
	k->lookups -= MIN(lookups, k->lookups);
	if (!k->lookups && k->adopted && kernel_has(fs, ino))
		k->lookups = 1;
	if (k->lookups)
		return;
	failed_writes_forget(fs, k);
	free_known(fs, k);
	fs->stats.inodes_known--;
	writeback_forget(fs, ino);
	vol_forget(fs->volume, &fs->front, ino);
}

void known_free(struct fs *fs)
{
	struct known *k, *next;

	HASH_ITER(hh, fs->known, k, next)
		free_known(fs, k);
	resting_free(&fs->resting);
}

/* --- letting them rest --- */

/* True if nothing but the number, the type and the names counts. */
static bool is_quiet(const struct fs *fs, const struct known *k)
{
	if (k->reading || k->writing || k->cutting || k->changing || k->appends || k->appending || k->changers)
		return false;
	if (k->recall || k->emptying || k->leftovers || k->tails.list || k->deleted || k->lookups > UINT32_MAX)
		return false;
	if (k->dead || k->generation || k->undo)
		return false;
	/* An older answer could still come, and must not replace what the kernel was told since. */
	return !fs->calls || fs->calls->number > k->newest.told;
}

static bool let_rest(struct fs *fs, struct known *k)
{
	struct rested *r;

	if (!is_quiet(fs, k) || writeback_any(fs, k->ino) || !vol_evict(fs->volume, &fs->front, k->ino))
		return false;
	r = names_rest(k);
	r->ino = k->ino;
	r->lookups = (uint32_t)k->lookups;
	r->type = (uint16_t)((k->mode & S_IFMT) | k->origin << ORIGIN_SHIFT | (k->adopted ? ADOPTED : 0));
	free_known(fs, k);
	for (const uint8_t *p = r->names; p < r->names + r->names_bytes; p += REST_NAME_BYTES(p[8]))
		vol_evict_name(fs->volume, get_u64le(p), (struct span){p + 9, p[8]});
	resting_add(&fs->resting, r);
	return true;
}

/* Each inode takes a few looks, and a listing brings 40,000 a second: the pace has to follow. */
static nsec_t pause_for(unsigned known)
{
	if (known <= AWAKE_MAX)
		return LONG * LOOKS / known;
	return MAX(PAUSE * HURRY / (HURRY + known - AWAKE_MAX), PAUSE / 10);
}

nsec_t known_watch(struct fs *fs, nsec_t now)
{
	const unsigned known = HASH_COUNT(fs->known);
	bool fruit = false;
	nsec_t pause;

	if (known <= AWAKE_LONG)
		return NSEC_NEVER;
	/* One that was not used since it was last looked at rests. */
	pause = pause_for(known);
	if (now < fs->rest_at)
		return fs->rest_at;
	for (unsigned n = MIN(known, LOOKS); n > 0 && HASH_COUNT(fs->known) > AWAKE_LONG; n--) {
		struct known *k = fs->awake;
		bool used = k->used;

		DL_DELETE(fs->awake, k);
		DL_APPEND(fs->awake, k);
		k->used = false;
		fruit |= used || let_rest(fs, k); /* one that was used may rest next time */
	}
	fs->fruitless = fruit ? 0 : fs->fruitless + LOOKS;
	fs->rest_at = now + (fs->fruitless > 3 * HASH_COUNT(fs->known) ? MAX(pause, LONG_PAUSE) : pause);
	return fs->rest_at;
}

/* --- for the kernel and the volume --- */

static struct timespec timespec_of(uint64_t ns)
{
	int64_t t = (int64_t)ns, part = t % NSEC_SEC;

	if (part < 0)
		part += NSEC_SEC;
	return (struct timespec){.tv_sec = (t - part) / NSEC_SEC, .tv_nsec = part};
}

struct stat stat_of(const struct msg_r_inode *a)
{
	struct stat st = {
		.st_ino = a->ino,
		.st_mode = a->mode,
		.st_nlink = a->nlink,
		.st_uid = a->uid,
		.st_gid = a->gid,
		.st_rdev = a->rdev,
		.st_size = (off_t)a->size,
		.st_blksize = BLKSIZE,
		.st_blocks = (blkcnt_t)(S_ISREG(a->mode) ? a->pages * (PAGE_BYTES / 512)
		                                         : DIV_UP(a->size, 512)),
		.st_atim = timespec_of(a->atime),
		.st_mtim = timespec_of(a->mtime),
		.st_ctim = timespec_of(a->ctime),
	};

	return st;
}

struct front *fs_front(struct fs *fs)
{
	return &fs->front;
}

void known_attach(struct fs *fs, struct volume *v, const struct front_ops *ops)
{
	fs->front = (struct front){.ops = ops, .ctx = fs};
	vol_front_add(v, &fs->front);
}
