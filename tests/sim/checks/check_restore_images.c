/* What a restore does for snapshots and clones (traps S15 to S17). Those that it has found get their names
 * back, as from an administrator, so check_images.h goes on to compare them with their full copies. */
#include "tests/sim/operators/restorer.h"

#include <stdio.h>

#include "hint-server/catalog/path.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/clients/images.h"

#define FINDING(name) (1u << RESTORE_##name)
#define UNUSABLE (FINDING(DAMAGED) | FINDING(WAITS))

static struct catalog *catalog_of(struct restorer *r)
{
	return hint_catalog(cluster_find(r->c, cluster_hint_id(1))->hint);
}

static struct span span_of(const char *text)
{
	return (struct span){(const uint8_t *)text, (uint32_t)strlen(text)};
}

static struct restored_item *item_of(const struct restorer *r, uint64_t ino)
{
	for (struct restored_item *item = r->item; item < r->item + r->items; item++)
		if (item->ino == ino)
			return item;
	return NULL;
}

unsigned restorer_findings(const struct restorer *r, uint64_t ino)
{
	return item_of(r, ino) ? item_of(r, ino)->findings : 0;
}

/* 0: there is none. */
static uint64_t inode_at(struct restorer *r, const char *directory, const char *name)
{
	char path[64];
	uint64_t ino;

	snprintf(path, sizeof(path), "%s%s%s", r->c->root_path, directory, name);
	return catalog_path(catalog_of(r), span_of(path), &ino) == 0 ? ino : 0;
}

static bool is_found_snapshot(struct restorer *r, const struct restored_item *item, struct layer *shows)
{
	const struct msg q = {.type = MSG_TYPE_q_base, .q_base.ino = item->ino};
	struct catalog_reply reply;
	struct base b = {0};
	bool is;

	catalog_reply_init(&reply);
	is = item->findings & FINDING(FOUND) && catalog_query(catalog_of(r), &q, &reply) == 0 &&
	     reply.m.r_base.sharing & SHARING_SNAPSHOT && base_decode(reply.m.r_base.base, &b) == 0;
	catalog_reply_fini(&reply);
	*shows = b.layer[0];
	return is;
}

static struct restored_item *found_snapshot(struct restorer *r, const struct image *i)
{
	struct layer l;

	for (struct restored_item *item = r->item; item < r->item + r->items; item++)
		if (is_found_snapshot(r, item, &l) && l.origin == i->point.origin && l.epoch == i->point.epoch)
			return item;
	return NULL;
}

/* True if a core server that has taken part has the pin in its list, or retains a page for it. A young
 * clone that was never written is only what it was made from. */
static bool disks_know(const struct restorer *r, const struct image *i)
{
	const uint64_t origin = i->point.origin, epoch = i->point.epoch;
	struct store_block at;
	uint64_t first;

	for (const struct node *n = r->c->node; n < r->c->node + r->c->nodes; n++) {
		if (n->kind != SERVER_CORE || !n->serving || !session_valid(n->session))
			continue;
		if (pin_below(store_get_pins(n->store, origin).list, epoch + 1) == epoch &&
		    store_next_block(n->store, origin, 0, &first, &at))
			return true;
		for (uint64_t block = 0; block < FILE_BYTES >> FILE_BLOCK_SHIFT; block++)
			if (store_next_keep(n->store, origin, block, epoch - 1) == epoch)
				return true;
	}
	return false;
}

static void nothing(struct client *cl)
{
	(void)cl;
}

static int finish(struct client *cl)
{
	node_after(cl->n);
	return stage_finish(cl, 3 * STAGE_OP_MAX);
}

static void name_again(struct restorer *r, struct client *cl, struct restored_item *item, struct image *i)
{
	item->taken = true;
	if (item->findings & UNUSABLE)
		return;
	cl->req = (struct vol_req){.op = VOL_RENAME, .ino = inode_at(r, "/lost+found", ""),
	                           .name = span_of(strrchr(item->path, '/') + 1),
	                           .new_ino = cluster_depot(r->c), .new_name = span_of(i->name)};
	client_submit(cl, nothing);
	stage_expect(r->c, finish(cl) == 0, "P12: what was found can be renamed");
	for (struct unusable_file *u = r->unusable; u < r->unusable + r->unusables; u++)
		if (u->ino == item->ino) /* its only copy may have rotted */
			snprintf(u->name, sizeof(u->name), "%s", i->name);
	if (i->ino != item->ino) {
		if (item->findings & FINDING(GUESSED) ? item->size < i->size : item->size != i->size)
			world_fail(&r->c->w, "P12: %s had %" PRIu64 " bytes, and has %" PRIu64, i->name,
			           i->size, item->size);
		i->size = item->size;
		i->clone = false;
	}
	i->ino = item->ino;
}

static void give_up(struct image *i)
{
	i->damaged = true;
	if (i->file == NO_FILE)
		i->state = IMAGE_DELETED;
}

static void check_image(struct restorer *r, struct client *cl, struct image *i)
{
	const uint64_t named = inode_at(r, r->c->depot ? "/" DEPOT "/" : "/", i->name);
	struct restored_item *item = item_of(r, named ? named : i->ino);

	if (item && item->findings & FINDING(DELETED) && i->state == IMAGE_MADE)
		world_fail(&r->c->w, "P12: %s was never deleted, and the restore has removed it", i->name);
	if (i->state == IMAGE_DELETED) {
		if (named && i->file == NO_FILE && !(item && item->findings & UNUSABLE)) {
			image_examine(cl, i, NULL, nothing); /* right, or refused */
			stage_expect(r->c, finish(cl) == 0 || cl->rc == -EIO, "P13: a deleted one is answered");
		}
		give_up(i);
		return;
	}
	if (!named && !item && i->bytes && i->file == NO_FILE)
		item = found_snapshot(r, i);
	if (!named && !item && i->bytes && !i->clone && disks_know(r, i))
		world_fail(&r->c->w, "P12: the disks know of %s, and the restore has not found it", i->name);
	if (!named && (!item || item->taken || !(item->findings & FINDING(FOUND))))
		give_up(i);
	else if (!named)
		name_again(r, cl, item, i);
	if (item && item->findings & UNUSABLE)
		give_up(i);
}

void check_restore_images(struct restorer *r)
{
	struct images *all = r->c->images;
	struct client *cl = stage_client(r->c, 1);
	struct layer l;

	for (unsigned clones = 0; clones < 2; clones++) /* an unwritten one may get a spare snapshot */
		for (struct image *i = all->image; i < all->image + all->n && !r->c->w.failed; i++)
			if (i->clone == clones && i->state != IMAGE_REFUSED)
				check_image(r, cl, i);
	for (const struct restored_item *item = r->item; item < r->item + r->items && !r->c->w.failed; item++)
		if (!item->taken && !(item->findings & UNUSABLE) && is_found_snapshot(r, item, &l))
			stage_expect(r->c, stage_call(cl, VOL_UNLINK, inode_at(r, "/lost+found", ""),
			                              strrchr(item->path, '/') + 1) == 0,
			             "P12: a snapshot that was found can be deleted");
}
