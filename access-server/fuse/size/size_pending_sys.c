/* While an asker (size_uv.c) has the kernel take a new size of a file.
 *
 * Linux sets the size first, and then cuts the file's pages there. In between it waits for a page that is being
 * read. That page would be cut after it was filled, although the file may have grown meanwhile: programs would
 * see zeros where data is. So until the asker is through,
 *
 * - the kernel is told no other size of the file;
 * - a read ends where the kernel is about to cut, as if it had come first, unless a write here has ended behind
 *   that;
 * - what reads and writes leave in the cache is dropped after the answer, and attributes wait for that. */
#include "access-server/fuse/fs_internal.h"

#include <sys/wait.h>

#include "common/base/clock.h"

#define LOOK_AFTER NSEC_SEC

void taking_begins(struct fs *fs, pid_t asker, uint64_t ino, uint64_t size)
{
	for (unsigned i = 0; i < ASKERS; i++)
		if (fs->sizes.askers.pid[i] == asker)
			fs->sizes.taking[i] =
				(struct taking){.ino = ino, .size = size, .since = clock_boottime()};
}

static bool has_ended(pid_t child)
{
	siginfo_t info = {0};

	return waitid(P_PID, (id_t)child, &info, WEXITED | WNOHANG | WNOWAIT) < 0 || info.si_pid != 0;
}

static bool still_takes(struct fs *fs, unsigned i, uint64_t ino)
{
	struct taking *t = &fs->sizes.taking[i];

	if (t->ino == ino && clock_boottime() >= t->since + LOOK_AFTER && has_ended(fs->sizes.askers.pid[i]))
		t->ino = 0;
	return t->ino == ino;
}

bool taking_size(struct fs *fs, uint64_t ino)
{
	bool any = false;

	for (unsigned i = 0; i < ASKERS; i++)
		any |= still_takes(fs, i, ino);
	return any;
}

static void limit(struct vol_req *r, struct taking *t)
{
	if (r->off + r->out_len <= t->size)
		return;
	r->no_cache = true;
	t->passed |= r->op == VOL_WRITE;
	if (t->passed)
		return;
	r->out_len = t->size - MIN(t->size, r->off);
	r->out.len = (uint32_t)MIN(r->out.len, r->out_len);
}

void taking_limits(struct call *c)
{
	struct vol_req *r = &c->req;
	bool reads = r->op == VOL_READ && c->cached;

	if (r->rc || !(reads || r->op == VOL_WRITE))
		return;
	for (unsigned i = 0; i < ASKERS; i++)
		if (still_takes(c->fs, i, r->ino))
			limit(r, &c->fs->sizes.taking[i]);
}
