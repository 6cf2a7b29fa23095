/* Directories that will be emptied or linked next, while a program goes through a tree.
 *
 * `rm -rf` and `cp -al` list one directory after the other. To have it for itself, to list it and to know who
 * else knows its files takes a few round trips, which would be most of the time with small directories. So
 * all that is begun for the next ones beside it, too, as soon as one is listed. Those that are not used are
 * given back soon. */
#include "access-server/volume/names/deleg.h"

#include <sys/stat.h>

#define AHEAD 32
#define LOOKED_AT_MAX 1024
#define LISTED_BYTES 131072 /* of a listing with attributes: about a thousand entries */

struct peek {
	struct peek *prev, *next;
	struct volume *v;
	struct vol_req req;
};

static void on_listed(struct vol_req *req)
{
	struct peek *p = container_of(req, struct peek, req);

	iobuf_put(req->out.buf);
	DL_DELETE(deleg_of(p->v)->peeks, p);
	mem_free(p);
}

void peek_start(struct volume *v, uint64_t dir)
{
	struct peek *p = mem_new(sizeof(*p));

	p->v = v;
	p->req = (struct vol_req){.op = VOL_READDIR, .ino = dir, .flags = VOL_F_PLUS, .len = LISTED_BYTES,
	                          .done = on_listed};
	DL_APPEND(deleg_of(v)->peeks, p);
	names_submit(v, &p->req);
}

void peeks_free(struct volume *v)
{
	while (deleg_of(v)->peeks) {
		struct peek *p = deleg_of(v)->peeks;

		DL_DELETE(deleg_of(v)->peeks, p);
		mem_free(p);
	}
}

static void begin_next(struct volume *v, const struct item *i)
{
	struct held_dir *d;
	unsigned ahead = 0, looked = 0;

	for (i = i->next; i && ahead < AHEAD && looked < LOOKED_AT_MAX; i = i->next, looked++) {
		const struct file *f = i->key[8] == ITEM_ENTRY && i->ino ? file_find(v, i->ino) : NULL;

		if (!f || !S_ISDIR(f->inode.catalog.mode))
			continue;
		ahead++;
		if (held_find(v, f->ino))
			continue;
		hold_begin(v, f->ino);
		d = held_find(v, f->ino);
		if (d)
			d->peeks = true;
	}
}

void deleg_listed(struct volume *v, uint64_t dir)
{
	const struct item *i = item_leading_to(file_find(v, dir));
	const struct held_dir *above = i ? held_find(v, i->node->ino) : NULL;
	const nsec_t removed_at = above ? above->removed_at : 0;

	if (v->now >= deleg_of(v)->linking_until && !(removed_at && v->now < removed_at + REMOVING))
		return;
	hold_begin(v, dir);
	if (i && node_usable(v, i->node))
		begin_next(v, i);
}
