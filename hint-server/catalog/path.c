#include "hint-server/catalog/path.h"

#include "hint-server/catalog/records/db.h"

#include <sys/stat.h>

/* Takes the next component off *path; false at the end. */
static bool component(struct span *path, struct span *out)
{
	const uint8_t *end;

	while (path->len > 0 && path->p[0] == '/') {
		path->p++;
		path->len--;
	}
	if (path->len == 0)
		return false;
	end = memchr(path->p, '/', path->len);
	*out = (struct span){path->p, end ? (uint32_t)(end - path->p) : path->len};
	path->p += out->len;
	path->len -= out->len;
	return true;
}

int catalog_path(struct catalog *c, struct span path, uint64_t *ino)
{
	return path.len == 0 || path.p[0] != '/' ? -EINVAL : catalog_path_below(c, FILE_ROOT, path, ino);
}

int catalog_path_below(struct catalog *c, uint64_t dir, struct span path, uint64_t *ino)
{
	struct inode i;
	struct span name;
	uint64_t at = dir;

	while (component(&path, &name)) {
		if (!inode_load(c, at, &i))
			return -ENOENT;
		if (!inode_is(&i, S_IFDIR))
			return -ENOTDIR;
		if (name.len == 1 && name.p[0] == '.')
			continue;
		if (name_check(name) != STATUS_OK)
			return -EINVAL;
		if (!catalog_lookup(c, at, name, &at))
			return -ENOENT;
	}
	*ino = at;
	return 0;
}

/* The name under which `dir` lists the inode. */
static int name_in(struct catalog *c, uint64_t dir, uint64_t ino, struct span *name, unsigned *entries)
{
	struct entry e = {.cookie = 0};

	while (entry_next(c, dir, e.cookie, &e, name)) {
		if (e.ino == ino)
			return 0;
		if (*entries == 0)
			return -E2BIG;
		--*entries;
	}
	return -ENOENT;
}

/* former: deleted inodes count with the names that they had. */
static int path_of(struct catalog *c, uint64_t ino, bool former, char *out, size_t size, unsigned *entries)
{
	struct catalog_deleted d;
	size_t at = size;
	struct span name;
	struct inode i;

	/* Built from the end of the buffer, then moved to its start. */
	if (size < 2)
		return -ENAMETOOLONG;
	out[--at] = 0;
	for (unsigned n = 0; ino != FILE_ROOT && n < CATALOG_PATH_DEPTH_MAX; n++) {
		int rc = -ENOENT;

		if (former && catalog_deleted(c, ino, &d)) {
			name = deleted_name(&d);
			i.parent = d.dir;
			rc = 0;
		} else if (inode_load(c, ino, &i) && i.nlink > 0) {
			rc = name_in(c, i.parent, ino, &name, entries);
		}
		if (rc)
			return rc;
		if (at < name.len + 1)
			return -ENAMETOOLONG;
		at -= name.len;
		memcpy(out + at, name.p, name.len);
		out[--at] = '/';
		ino = i.parent;
	}
	if (at == size - 1)
		out[--at] = '/';
	memmove(out, out + at, size - at);
	return ino == FILE_ROOT ? 0 : -ENAMETOOLONG;
}

int catalog_path_of(struct catalog *c, uint64_t ino, char *out, size_t size, unsigned *entries)
{
	return path_of(c, ino, false, out, size, entries);
}

int catalog_deleted_path(struct catalog *c, uint64_t ino, char *out, size_t size, unsigned *entries)
{
	return path_of(c, ino, true, out, size, entries);
}
