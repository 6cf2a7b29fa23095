/* Directories that another site has moved.
 *
 * Linux has one place for each directory. When a lookup finds the directory elsewhere, Linux moves it there,
 * but needs the lock of the old place for that. During a rename(2) it cannot take this lock, and the caller
 * gets ESTALE. So before a lookup is answered with a new place, the kernel is made to forget the old one.
 *
 * Forgetting takes the lock of the old parent directory, and perhaps that very rename holds it. So after a
 * while the lookup is answered all the same. Then the kernel gives up the lock and tries once more, and by
 * now it has forgotten the old place. ESTALE remains possible for a directory in which a process here works. */
#include "access-server/fuse/fs_internal.h"

#include <string.h>

#include "common/base/clock.h"
#include "common/base/mem.h"

#define LEAVE_MAX (50 * NSEC_MSEC)

static bool is_place(const struct known *k, const struct vol_req *r)
{
	return k->dir == r->ino && strlen(k->name) == r->name.len &&
	       memcmp(k->name, r->name.p, r->name.len) == 0;
}

/* Lookups of "." and "..", which occur if the mount is exported by NFS, say nothing about places. */
static bool names_place(const struct vol_req *r)
{
	bool dots = r->name.len <= 2 && memcmp(r->name.p, "..", r->name.len) == 0;

	return (r->op == VOL_LOOKUP || r->op == VOL_CREATE) && S_ISDIR(r->attr.mode) && !dots;
}

bool place_left(struct call *c)
{
	struct known *k = names_place(&c->req) ? known_find(c->fs, c->req.attr.ino) : NULL;

	/* A move within one directory takes only the lock that the lookup already has. */
	if (!k || !k->name || c->deferred || k->dir == c->req.ino)
		return false;
	c->deferred = true;
	c->leave_until = clock_boottime() + LEAVE_MAX;
	c->fs->leaving++;
	c->leaving = forget_then(c->fs, k->dir, k->name, c);
	return true;
}

void place_told(struct call *c)
{
	const struct vol_req *r = &c->req;
	struct known *k = names_place(r) ? known_find(c->fs, r->attr.ino) : NULL;

	if (k && !(k->name && is_place(k, r)))
		known_set_place(k, r->ino, r->name);
}

void place_listed(struct fs *fs, uint64_t dir, const char *name, uint64_t ino)
{
	struct known *k = known_find(fs, ino);

	if (k && !(k->name && k->dir == dir && strcmp(k->name, name) == 0))
		known_set_place(k, dir, (struct span){(const uint8_t *)name, (uint32_t)strlen(name)});
}

void place_moved(struct call *c)
{
	const struct vol_req *r = &c->req;
	struct known *moved = known_find(c->fs, r->attr.ino), *swapped = known_find(c->fs, r->exchanged_ino);

	if (moved && moved->name)
		known_set_place(moved, r->new_ino, r->new_name);
	if (swapped && swapped->name)
		known_set_place(swapped, r->ino, r->name);
}

nsec_t places_watch(struct fs *fs, nsec_t now)
{
	nsec_t due = NSEC_NEVER;
	struct call *c, *next;

	if (!fs->leaving)
		return due;
	DL_FOREACH_SAFE(fs->calls, c, next) {
		if (!c->leaving)
			continue;
		if (now < c->leave_until) {
			due = MIN(due, c->leave_until);
			continue;
		}
		c->leaving->then = NULL;
		c->leaving = NULL;
		fs->leaving--;
		if (--c->drops == 0)
			call_reply(c);
	}
	return due;
}
