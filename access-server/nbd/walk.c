/* From a path to a file, by the rules of Linux. Neither .. nor a symbolic link leads out of the root, and an
 * absolute link is refused, since on a mount it would name a file of the host. */
#include "access-server/nbd/state.h"

#include <sys/stat.h>

#define LINKS_MAX 40
#define PATH_BYTES_MAX (2 * NBD_NAME_MAX) /* of what is left, with the links in it */

static void arrive(struct walk *w);

static struct walk *walk_of(struct step *s)
{
	return container_of(s, struct walk, step);
}

static void on_attr(struct step *s)
{
	struct walk *w = walk_of(s);

	w->attr = s->req.attr;
	if (s->req.rc < 0)
		w->done(w, s->req.rc);
	else
		arrive(w);
}

static void go_to(struct walk *w, uint64_t dir)
{
	step_begin(&w->step, (struct vol_req){.op = VOL_GETATTR, .ino = dir}, on_attr);
}

static void on_link(struct step *s)
{
	struct walk *w = walk_of(s);
	const char *target = (const char *)slice_data(s->req.out);
	const uint32_t len = s->req.out.len;
	char *path;

	if (s->req.rc < 0 || len == 0 || target[0] == '/') {
		w->done(w, s->req.rc < 0 ? s->req.rc : -EXDEV);
		return;
	}
	if (++w->links > LINKS_MAX || len + strlen(w->rest) > PATH_BYTES_MAX) {
		w->done(w, w->links > LINKS_MAX ? -ELOOP : -ENAMETOOLONG);
		return;
	}
	path = mem_printf("%.*s%s", (int)len, target, w->rest);
	mem_free(w->path);
	w->rest = w->path = path;
	arrive(w);
}

static void on_lookup(struct step *s)
{
	struct walk *w = walk_of(s);

	if (s->req.rc == 0 && S_ISLNK(s->req.attr.mode)) {
		step_begin(s, (struct vol_req){.op = VOL_READLINK, .ino = s->req.attr.ino}, on_link);
		return;
	}
	w->above = mem_resize(w->above, w->depth + 1, sizeof(*w->above));
	w->above[w->depth++] = w->attr.ino;
	on_attr(s);
}

/* It stands in a directory that it may search. */
static void take_name(struct walk *w)
{
	struct span name;

	do {
		w->rest += strspn(w->rest, "/");
		name = (struct span){(const uint8_t *)w->rest, (uint32_t)strcspn(w->rest, "/")};
		w->rest += name.len;
	} while (name.len == 1 && name.p[0] == '.');
	if (name.len == 0)
		w->done(w, -EINVAL);
	else if (name.len != 2 || memcmp(name.p, "..", 2) != 0)
		step_begin(&w->step, (struct vol_req){.op = VOL_LOOKUP, .ino = w->attr.ino, .name = name},
		           on_lookup);
	else if (w->depth == 0)
		w->done(w, -EXDEV);
	else
		go_to(w, w->above[--w->depth]);
}

static void check(struct walk *w, struct span acl)
{
	const bool dir = S_ISDIR(w->attr.mode);
	const int rc = rights_check(w->who, &(struct secured){&w->attr, acl}, dir ? RIGHT_EXECUTE : w->want);

	if (rc < 0 || !dir)
		w->done(w, rc);
	else
		take_name(w);
}

static void on_acl(struct step *s)
{
	if (s->req.rc < 0 && s->req.rc != -ENODATA)
		walk_of(s)->done(walk_of(s), s->req.rc);
	else
		check(walk_of(s), (struct span){slice_data(s->req.out), s->req.out.len});
}

static void arrive(struct walk *w)
{
	if (!S_ISDIR(w->attr.mode) && (*w->rest || !S_ISREG(w->attr.mode)))
		w->done(w, *w->rest ? -ENOTDIR : -EINVAL);
	else if (w->attr.state & INODE_ACL)
		step_begin(&w->step, (struct vol_req){.op = VOL_GETXATTR, .ino = w->attr.ino,
		                                      .name = span_of("system.posix_acl_access")}, on_acl);
	else
		check(w, (struct span){0});
}

void walk_begin(struct walk *w, const char *path, void (*done)(struct walk *w, int rc))
{
	walk_fini(w);
	w->rest = w->path = mem_printf("%s", path);
	w->above = NULL;
	w->depth = w->links = 0;
	w->done = done;
	go_to(w, project_root(vol_project(w->step.n->v)));
}

void walk_fini(struct walk *w)
{
	mem_free(w->path);
	mem_free(w->above);
}
