/* The names by which the kernel knows an inode, for deleted_inodes_sys.c. */
#include "access-server/fuse/fs_internal.h"

#include <string.h>

#include "common/base/mem.h"

#define NAMES_MAX 16 /* per inode; if more are in use, the kernel forgets the inode only when it needs memory */

static bool is_name(const struct told_name *t, uint64_t dir, struct span name)
{
	return t->dir == dir && strlen(t->name) == name.len && memcmp(t->name, name.p, name.len) == 0;
}

void names_told(struct fs *fs, uint64_t ino, uint64_t dir, struct span name)
{
	struct known *k = known_find(fs, ino);
	struct told_name *t, **at;
	unsigned n = 0;

	if (!k || !name.len || S_ISDIR(k->mode)) /* for directories see moved_dirs_sys.c */
		return;
	for (at = &k->names; *at && !is_name(*at, dir, name) && n < NAMES_MAX; at = &(*at)->next)
		n++;
	if (*at && n < NAMES_MAX)
		return;
	if (*at) { /* replaces the oldest */
		mem_free(*at);
		*at = NULL;
	}
	t = mem_new(sizeof(*t) + name.len + 1);
	t->dir = dir;
	memcpy(t->name, name.p, name.len);
	t->next = k->names;
	k->names = t;
}

void names_free(struct known *k)
{
	while (k->names) {
		struct told_name *t = k->names;

		k->names = t->next;
		mem_free(t);
	}
}

static uint8_t *put_name(uint8_t *p, uint64_t dir, const char *name)
{
	size_t len = strlen(name);

	put_u64le(p, dir);
	p[8] = (uint8_t)len;
	memcpy(p + 9, name, len);
	return p + REST_NAME_BYTES(len);
}

struct rested *names_rest(const struct known *k)
{
	size_t bytes = k->name ? REST_NAME_BYTES(strlen(k->name)) : 0;
	struct rested *r;
	uint8_t *p;

	for (const struct told_name *t = k->names; t; t = t->next)
		bytes += REST_NAME_BYTES(strlen(t->name));
	r = mem_new(sizeof(*r) + bytes);
	r->names_bytes = (uint16_t)bytes;
	p = k->name ? put_name(r->names, k->dir, k->name) : r->names;
	for (const struct told_name *t = k->names; t; t = t->next)
		p = put_name(p, t->dir, t->name);
	return r;
}

void names_woken(struct known *k, const struct rested *r)
{
	struct told_name **last = &k->names;

	for (const uint8_t *p = r->names; p < r->names + r->names_bytes; p += REST_NAME_BYTES(p[8])) {
		if (S_ISDIR(k->mode)) {
			k->dir = get_u64le(p);
			k->name = mem_new(p[8] + 1u);
			memcpy(k->name, p + 9, p[8]);
			continue;
		}
		*last = mem_new(sizeof(**last) + p[8] + 1);
		(*last)->dir = get_u64le(p);
		memcpy((*last)->name, p + 9, p[8]);
		last = &(*last)->next;
	}
}
