#include "cli/snapshots/chain.h"

#include <stdlib.h>

/* --- paths --- */

static const char *last_part(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash ? slash + 1 : path;
}

char *chain_path(const char *path, const char *backing)
{
	return mem_printf("%.*s%s", backing[0] == '/' ? 0 : (int)(last_part(path) - path), path, backing);
}

/* Removes ".", ".." and doubled slashes from an absolute path, without a look at any file. */
static char *make_plain(char *path)
{
	char *out = path;

	for (const char *at = path; *(at += strspn(at, "/"));) {
		const size_t len = strcspn(at, "/");

		if (len == 2 && at[0] == '.' && at[1] == '.') {
			while (out > path && *--out != '/')
				continue;
		} else if (len != 1 || at[0] != '.') {
			*out++ = '/';
			out = (char *)memmove(out, at, len) + len;
		}
		at += len;
	}
	*out = '\0';
	return path;
}

/* With the directory of `path` spelt as `top` followed by `rest`. */
static bool leads_to(const char *top, const char *rest, const char *backing)
{
	char *path = make_plain(mem_printf("%s/%s", top, rest)), *other = make_plain(chain_path(path, backing));
	const bool same = strcmp(path, other) == 0;

	mem_free(other);
	mem_free(path);
	return same;
}

bool chain_builds_on(const struct header *neighbour, const char *path)
{
	const char *backing = neighbour->backing.text;
	char top[PATH_MAX] = "", *dir;
	bool builds;

	if (strcmp(last_part(backing), last_part(path)) != 0)
		return false;
	dir = chain_path(path, ".");
	builds = ((path[0] == '/' || getcwd(top, sizeof(top))) && leads_to(top, path, backing)) ||
	         (realpath(dir, top) && leads_to(top, last_part(path), backing));
	mem_free(dir);
	return builds;
}

static bool is_same_file(const struct stat *a, const struct stat *b)
{
	return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

/* For files that need not exist. */
static bool is_same_name(const char *a, const char *b)
{
	char *dir[] = {chain_path(a, "."), chain_path(b, ".")};
	struct stat st[2];
	const bool same = strcmp(last_part(a), last_part(b)) == 0 && stat(dir[0], &st[0]) == 0 &&
	                  stat(dir[1], &st[1]) == 0 && is_same_file(&st[0], &st[1]);

	mem_free(dir[0]);
	mem_free(dir[1]);
	return same;
}

/* --- one file --- */

int chain_open(const char *path, struct header *out)
{
	struct stat st;
	int fd, rc;

	*out = (struct header){0};
	if (stat(path, &st) < 0)
		return -errno;
	if (!S_ISREG(st.st_mode))
		return -EMEDIUMTYPE;
	fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	rc = fd < 0 ? -errno : header_read(fd, out);
	if (rc < 0)
		shut(fd);
	return rc < 0 ? rc : fd;
}

/* QEMU takes what precedes a colon for a protocol. */
static bool is_protocol(const char *backing)
{
	return backing[strcspn(backing, ":/")] == ':';
}

/* These two complete "it ", or return NULL. */
static const char *own_fault(int fd, const struct header *h)
{
	if (h->format != FORMAT_QCOW2)
		return "is no qcow2 image";
	if (h->damaged || h->corrupt)
		return h->damaged ? "has a damaged header" : "is marked as corrupt";
	if (h->data_file.is_there)
		return "keeps its data in another file";
	if (header_is_cut_off(fd, h))
		return "is cut off, or its tables are damaged";
	if (!h->labelled)
		return h->backing.is_there ? "is no export, and has a backing file of its own" : NULL;
	if (h->knows_parent && h->backing.is_there != (h->parent.label.ino != 0))
		return h->backing.is_there ? "was exported whole, and has a backing file now"
		                           : "has only changes, and has lost the name of its backing file";
	if (h->backing.is_there && (!h->backing_is_qcow2 || is_protocol(h->backing.text)))
		return "names a backing file that is no plain qcow2 file";
	return NULL;
}

/* An export of 0.3.0 does not know its parent, but that cannot be newer. A whole image without a label has
 * replaced the start of the chain, and only its size can be compared. So has one that later exports were
 * committed to. With a backing file that is refused, since a guest can write such a header. */
static const char *fault_as_parent(int fd, const struct header *h, const struct header *child)
{
	const struct qcow2_label *wanted = child->knows_parent ? &child->parent.label : NULL;

	if (h->labelled && wanted && (h->label.ino != wanted->ino || h->label.taken_ms != wanted->taken_ms) &&
	    (!child->parent.written || h->backing.is_there || qcow2_is_unchanged(fd, &h->label)))
		return "was not exported from the snapshot that is needed there";
	if (h->labelled && !wanted && h->label.taken_ms > child->label.taken_ms)
		return "is of a later snapshot, so its name was used again";
	if (h->labelled && !child->parent.written && !qcow2_is_unchanged(fd, &h->label))
		return "has been written to since it was exported";
	if (wanted && h->size != ALIGN_UP(wanted->size, QCOW2_SECTOR_BYTES))
		return "has another size than the snapshot that is needed there";
	return NULL;
}

/* --- the walk --- */

struct walk {
	const char *top;
	char *path;           /* of the child, */
	struct header header; /* ... and its header */
	struct stat *seen;
	size_t n;
};

static bool was_seen(struct walk *w, int fd)
{
	struct stat st = {0};

	(void)fstat(fd, &st);
	for (size_t i = 0; i < w->n; i++)
		if (is_same_file(&w->seen[i], &st))
			return true;
	w->seen = mem_resize(w->seen, w->n + 1, sizeof(*w->seen));
	w->seen[w->n++] = st;
	return false;
}

static const char *fault(struct walk *w, const char *path, int fd, const struct header *h)
{
	const char *own;

	if (is_same_name(path, w->top) || (fd >= 0 && was_seen(w, fd)))
		return "closes a ring, since it builds on that file in turn";
	if (fd < 0)
		return fd == -ENOENT ? NULL : fd == -EMEDIUMTYPE ? "is not a regular file" : "cannot be read: ";
	own = own_fault(fd, h);
	return own ? own : fault_as_parent(fd, h, &w->header);
}

/* Goes on to the parent. */
static void step(struct walk *w, struct chain *out)
{
	char *path = chain_path(w->path, w->header.backing.text);
	struct header h;
	const int fd = chain_open(path, &h);
	const char *why;

	h.knows_parent &= !w->header.parent.written; /* qemu-img rebase may have given it another */
	why = fault(w, path, fd, &h);
	if (why)
		out->broken =
			mem_printf("%s, the backing file of %s, %s%s", shown(path, NULL), shown(w->path, NULL),
		                   why, fd < 0 && fd != -ENOENT && fd != -EMEDIUMTYPE ? err_text(fd) : "");
	else if (fd < 0)
		out->missing = mem_printf("%s", path);
	shut(fd);
	mem_free(w->path);
	w->path = path;
	w->header = h;
}

void chain_check(const char *path, const char *backing, const struct qcow2_parent *parent, struct chain *out)
{
	struct walk w = {path, mem_printf("%s", path), {.knows_parent = true, .parent = *parent}, NULL, 0};

	*out = (struct chain){0};
	snprintf(w.header.backing.text, sizeof(w.header.backing.text), "%s", backing);
	do
		step(&w, out);
	while (!out->broken && w.header.backing.is_there);
	mem_free(w.seen);
	mem_free(w.path);
}

void chain_free(struct chain *c)
{
	mem_free(c->missing);
	mem_free(c->broken);
	*c = (struct chain){0};
}
