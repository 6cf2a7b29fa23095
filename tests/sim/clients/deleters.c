#include "tests/sim/clients/deleters.h"

#include <stdio.h>
#include <sys/stat.h>

#include "access-server/volume/rights.h"
#include "common/base/mem.h"
#include "common/wire/snapshot.h"

static struct deleter *job_of(const struct client *cl)
{
	return &cl->c->deleters->of[cl->id];
}

static unsigned draw(const struct client *cl, unsigned below)
{
	return (unsigned)random_below(&cl->c->deleters->random, below);
}

static struct span span_of(const char *text)
{
	return (struct span){(const uint8_t *)text, (uint32_t)strlen(text)};
}

static void rest(struct client *cl)
{
	client_wake(cl, (nsec_t)(1 + draw(cl, cl->rc < 0 ? 100 : 30)) * NSEC_MSEC);
}

uint64_t deleter_word(uint64_t origin, uint64_t page)
{
	return (origin + (page << 20)) * 0x9e3779b97f4a7c15ULL | 1;
}

bool deleter_has_file(const struct client *cl)
{
	return cl->kind == CLIENT_TRASH && job_of(cl)->handle;
}

/* NULL: the draws have met none. type 0: any. */
static struct item *any_named(const struct client *cl, uint32_t type)
{
	struct deleters *all = cl->c->deleters;

	for (unsigned tries = 0; all->items > 0 && tries < 8; tries++) {
		struct item *i = &all->item[draw(cl, all->items)];

		if (i->state == ITEM_NAMED && !i->unjudged && (!type || i->type == type))
			return i;
	}
	return NULL;
}

static struct item *item_add(struct client *cl, uint64_t dir, uint64_t origin, uint32_t synced)
{
	struct deleters *all = cl->c->deleters;
	const struct msg_r_inode *attr = &cl->req.attr;
	struct item *i;

	if (all->items == ITEMS_MAX)
		return NULL;
	i = &all->item[all->items++];
	*i = (struct item){.ino = attr->ino,
	                   .dir = dir,
	                   .type = attr->mode & S_IFMT,
	                   .origin = origin ? origin : attr->ino,
	                   .synced = synced};
	snprintf(i->name, sizeof(i->name), "%s", job_of(cl)->name);
	return i;
}

/* --- an open file --- */

static void on_closed(struct client *cl)
{
	job_of(cl)->handle = 0;
	rest(cl);
}

static void on_synced(struct client *cl)
{
	struct deleter *job = job_of(cl);

	if (cl->rc == 0)
		job->item->synced = MAX(job->item->synced, job->pages);
	rest(cl);
}

static void on_written(struct client *cl)
{
	if (cl->rc < 0 || cl->req.out_len < cl->req.len) {
		rest(cl);
		return;
	}
	cl->req = (struct vol_req){.op = VOL_FSYNC, .ino = cl->req.ino, .handle = cl->req.handle};
	client_submit(cl, on_synced);
}

static void on_read(struct client *cl)
{
	if (cl->rc == 0)
		check_trash_pages(cl, job_of(cl)->item, job_of(cl)->pages);
	rest(cl);
}

static void write_on(struct client *cl, struct deleter *job)
{
	const uint32_t from = job->item->synced, more = 1 + draw(cl, 10);

	job->pages = MIN(from + more, ITEM_PAGES_MAX);
	cl->req.op = VOL_WRITE;
	cl->req.off = (uint64_t)from * PAGE_BYTES;
	cl->req.len = (uint64_t)(job->pages - from) * PAGE_BYTES;
	cl->data = iobuf_new_reserve((uint32_t)cl->req.len);
	for (uint64_t at = 0; at < cl->req.len; at += 8)
		put_u64le(cl->data->data + at, deleter_word(job->item->ino, from + at / PAGE_BYTES));
	cl->req.data = (struct slice){cl->data, 0, (uint32_t)cl->req.len};
	client_submit(cl, on_written);
}

static void use(struct client *cl, struct deleter *job)
{
	const struct item *i = job->item;

	cl->req = (struct vol_req){.op = VOL_CLOSE, .ino = job->ino, .handle = job->handle};
	if (!i || job->uses == 0 || cl->c->quiet) {
		job->protected = false;
		client_submit(cl, on_closed);
		return;
	}
	job->uses--;
	if (i->origin == i->ino && i->synced < ITEM_PAGES_MAX && (i->synced == 0 || draw(cl, 4) == 0)) {
		write_on(cl, job);
	} else if (i->synced > 0 && draw(cl, 3) == 0) {
		job->pages = i->synced;
		cl->req.op = VOL_READ;
		cl->req.len = (uint64_t)i->synced * PAGE_BYTES;
		client_submit(cl, on_read);
	} else {
		rest(cl);
	}
}

static void take_handle(struct client *cl, uint64_t ino)
{
	struct deleter *job = job_of(cl);

	job->ino = ino;
	job->handle = cl->req.out_handle;
	job->uses = 1 + draw(cl, draw(cl, 3) ? 3 : 60);
	job->protected = job->item && item_is_sure(job->item) && job->session == session_id(cl->n->session);
}

static void on_opened(struct client *cl)
{
	if (cl->rc == 0)
		take_handle(cl, cl->req.ino);
	else if (cl->rc == -ESTALE && job_of(cl)->was_sure &&
	         job_of(cl)->deletes == job_of(cl)->item->deletes && item_is_sure(job_of(cl)->item))
		world_fail(&cl->c->w, "trash: %" PRIu64 " has its name, and is stale at %u", cl->req.ino,
		           cl->n->id);
	rest(cl);
}

static void on_found(struct client *cl)
{
	struct deleter *job = job_of(cl);
	const struct item *i = job->item;

	if (cl->rc == -ENOENT && job->was_sure && job->deletes == i->deletes && item_is_sure(i))
		world_fail(&cl->c->w, "P3: %" PRIu64 " has its name, and %u does not find it", i->ino,
		           cl->n->id);
	if (cl->rc < 0 || i->type == S_IFDIR || cl->req.attr.ino != i->ino) {
		rest(cl);
		return;
	}
	job->session = session_id(cl->n->session);
	cl->req = (struct vol_req){
		.op = VOL_OPEN, .ino = i->ino, .flags = i->origin != i->ino ? VOL_F_READ_ONLY : 0};
	client_submit(cl, on_opened);
}

/* Also for a deleted one, so that mounts remember that there is no such name. */
static void look_up(struct client *cl, struct deleter *job)
{
	struct deleters *all = cl->c->deleters;

	job->item = &all->item[draw(cl, all->items)];
	if (job->item->unjudged) { /* it may wait for a disk for ever */
		rest(cl);
		return;
	}
	job->was_sure = item_is_sure(job->item);
	job->deletes = job->item->deletes;
	cl->req = (struct vol_req){.op = VOL_LOOKUP, .ino = job->item->dir, .name = span_of(job->item->name)};
	client_submit(cl, on_found);
}

/* --- making --- */

static void on_made(struct client *cl)
{
	job_of(cl)->item = cl->rc == 0 ? item_add(cl, cl->req.ino, 0, 0) : NULL;
	if (cl->rc == 0 && cl->req.out_handle)
		take_handle(cl, cl->req.attr.ino);
	rest(cl);
}

static void on_snapshot_found(struct client *cl)
{
	if (cl->rc == 0)
		(void)item_add(cl, cl->req.ino, job_of(cl)->item->ino, job_of(cl)->pages);
	rest(cl);
}

static void on_taken(struct client *cl)
{
	cl->req = (struct vol_req){.op = VOL_LOOKUP, .ino = cl->req.ino, .name = span_of(job_of(cl)->name)};
	client_submit(cl, on_snapshot_found);
}

static void make(struct client *cl, struct deleter *job)
{
	static const struct who root = {0};
	const struct item *in = draw(cl, 2) ? any_named(cl, S_IFDIR) : NULL;
	const unsigned kind = draw(cl, 8);

	snprintf(job->name, sizeof(job->name), "t%u", cl->c->deleters->names++);
	cl->req = (struct vol_req){.op = VOL_CREATE, .ino = in ? in->ino : cl->c->deleters->top};
	job->item = kind < 2 ? any_named(cl, S_IFREG) : NULL;
	if (job->item && job->item->origin == job->item->ino) {
		const uint8_t *end = snapshot_file_put(
			job->files, &(struct snapshot_file){job->item->ino, span_of(job->name)});

		job->pages = job->item->synced;
		cl->req.op = VOL_SNAPSHOT;
		cl->req.who = &root;
		cl->req.value = (struct span){job->files, (uint32_t)(end - job->files)};
		client_submit(cl, on_taken);
		return;
	}
	cl->req.name = span_of(job->name);
	cl->req.mode = kind == 2 || kind == 3 ? S_IFDIR | 0755 : S_IFREG | 0644;
	cl->req.flags = VOL_F_EXCL;
	client_submit(cl, on_made);
}

/* --- deleting --- */

static void on_deleted(struct client *cl)
{
	job_of(cl)->item->deleting--;
	rest(cl);
}

/* Entries first, as rm -r does. */
static void delete(struct client *cl, struct deleter *job, struct item *i)
{
	struct deleters *all = cl->c->deleters;

	for (struct item *k = all->item; k < all->item + all->items; k++)
		if (k->dir == i->ino && k->state == ITEM_NAMED && !k->unjudged)
			i = k;
	job->item = i;
	i->deleted_at = i->doubted ? i->deleted_at : cl->c->w.now;
	i->doubted = true;
	i->index_then = i->index;
	i->deletes++;
	i->deleting++;
	cl->req = (struct vol_req){
		.op = i->type == S_IFDIR ? VOL_RMDIR : VOL_UNLINK, .ino = i->dir, .name = span_of(i->name)};
	client_submit(cl, on_deleted);
}

void client_step_trash(struct client *cl)
{
	struct deleter *job = job_of(cl);
	const unsigned what = draw(cl, 10), items = cl->c->deleters->items;
	struct item *i;

	if (job->handle)
		use(cl, job);
	else if (items == 0 || (what < (items < 8 ? 5u : 1u) && items < ITEMS_MAX - 8))
		make(cl, job);
	else if (what < 6 && cl->n->env.levels.cluster >= LEVEL_TRASH && (i = any_named(cl, 0)))
		delete (cl, job, i);
	else
		look_up(cl, job);
}
