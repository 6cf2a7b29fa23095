/* What a restore promises (P12), apart from the contents of the files that it keeps: the checkers of the
 * history judge those as after any crash. */
#include "tests/sim/operators/restorer.h"

#include <sys/stat.h>

#include "hint-server/catalog/path.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/clients/deleters.h"
#include "tests/sim/clients/tenants.h"

#define HAS(r, f, name) ((r)->file[f].findings >> RESTORE_##name & 1)

static struct node *voter(struct cluster *c)
{
	return cluster_find(c, cluster_hint_id(1));
}

uint64_t check_restore_collected(struct cluster *c)
{
	struct replica_stats s;
	uint64_t n = 0;

	for (const struct node *k = c->node; k < c->node + c->nodes; k++) {
		if (!k->replica)
			continue;
		replica_get_stats(k->replica, &s);
		n += s.files_deleted + s.blocks_dropped;
	}
	return n;
}

static bool has_synced_data(const struct history *h, uint32_t file)
{
	const struct hist_op *written = NULL;

	for (const struct hist_op *o = h->op; o < h->op + h->ops; o++) {
		if (o->file != file || o->rc != 0 || o->ended == NSEC_NEVER)
			continue;
		if (o->type == HIST_WRITE && o->value != 0)
			written = o;
		if (written && (o->sync || o->type == HIST_SYNC) && o->mount == written->mount &&
		    (o == written || o->begun > written->ended))
			return true;
	}
	return false;
}

/* Its reads fail, until the administrator accepts the gaps. */
static void check_damaged(struct restorer *r, struct client *cl, uint32_t f)
{
	struct cluster *c = r->c;
	const char *refused = NULL;

	if (stage_open(cl, f) != 0 || stage_read(cl, f, 0, 1) != -EIO || stage_close(cl, f) != 0)
		world_fail(&c->w, "P12: file %u is reported as damaged, and reading it gives %d", f, cl->rc);
	if (c->hist.file[f].gone)
		return;
	refused = hint_accept_loss(voter(c)->hint, c->hist.file[f].ino);
	node_after(voter(c));
	stage_expect(c, !refused, "P12: the gaps of a damaged file can be accepted");
	stage_wait(c, 200 * NSEC_MSEC);
	c->hist.file[f].gone = c->hist.file[f].first != NULL; /* a clone has zeros where it inherited */
}

static bool some_disk_has_rotted(const struct cluster *c)
{
	for (const struct node *k = c->node; k < c->node + c->nodes; k++)
		if (k->rotted)
			return true;
	return false;
}

static bool is_newest_on_rotten_disk_alone(struct cluster *c, uint64_t ino, uint64_t no)
{
	struct version rotten = VERSION_NONE, sound = VERSION_NONE;
	struct store_block b;

	for (const struct node *k = c->node; k < c->node + c->nodes; k++) {
		struct version *newest = k->rotted ? &rotten : &sound;

		if (k->store && k->serving && store_get_block(k->store, ino, no, &b) &&
		    version_cmp(b.version, *newest) > 0)
			*newest = b.version;
	}
	return version_cmp(rotten, sound) > 0;
}

/* A restore cannot know that a write on one replica was never flushed. So a page that has rotted there is not
 * replaced by an older one (trap R7). */
static bool has_lost_last_write(struct cluster *c, struct client *cl, uint32_t f)
{
	const struct hist_file *file = &c->hist.file[f];
	bool lone = false;

	for (uint64_t no = 0; no < FILE_BYTES >> FILE_BLOCK_SHIFT; no++)
		lone |= is_newest_on_rotten_disk_alone(c, file->ino, no);
	if (!lone || stage_open(cl, f) != 0)
		return false;
	lone = stage_read(cl, f, 0, FILE_BYTES / file->unit_bytes) == -EIO;
	(void)stage_close(cl, f);
	return lone;
}

/* A copy has stopped at a snapshot's state of a block, which later writes are missing from. */
static bool is_half_copied(const struct cluster *c, uint64_t ino)
{
	struct store_block b;

	for (const struct node *k = c->node; k < c->node + c->nodes; k++)
		for (uint64_t no = 0; k->store && k->serving && no < FILE_BYTES >> FILE_BLOCK_SHIFT; no++)
			if (store_get_block(k->store, ino, no, &b) && b.version.epoch && !b.version.n)
				return true;
	return false;
}

static bool has_no_name(struct cluster *c, uint32_t f)
{
	struct catalog_inode i;

	return stage_leader(c) && (!stage_inode(c, f, &i) || i.fields.nlink == 0);
}

/* A deleted or unfinished file may return, also shorter. What it has has to be right, but its last copy may
 * have rotted. So may the only one that an unsynced write ever had. A clone's base may be pruned (trap S16). */
static void check_returned(struct restorer *r, struct client *cl, uint32_t f, uint64_t size)
{
	const uint32_t units = (uint32_t)(size / r->c->hist.file[f].unit_bytes);
	const bool lone = HAS(r, f, THIN) || r->c->hist.file[f].first ||
	                  (some_disk_has_rotted(r->c) && !has_synced_data(&r->c->hist, f));
	int opened = 0, rc = 0;

	if (HAS(r, f, THIN) && is_half_copied(r->c, r->c->hist.file[f].ino))
		return; /* that replica is all that is left, and the report says so */
	if (units > 0 && (opened = stage_open(cl, f)) == -ESTALE && has_no_name(r->c, f))
		return; /* a client has deleted it meanwhile */
	if (units > 0 &&
	    (opened != 0 || ((rc = stage_read(cl, f, 0, units)) != 0 && (rc != -EIO || !lone)) ||
	     stage_close(cl, f) != 0))
		world_fail(&r->c->w, "P12: file %u has returned, and reading it gives %d", f, cl->rc);
	if (rc == -EIO && r->file[f].findings)
		restorer_note_unusable(r, r->c->hist.file[f].ino, r->file[f].path);
	/* Old copies stay while the file is held after a recovery, and no later check uses it. */
	cl = stage_client(r->c, 2);
	if (units > 0 && stage_open(cl, f) == 0) {
		(void)stage_read(cl, f, 0, 1);
		(void)stage_close(cl, f);
	}
}

static void check_name(struct restorer *r, struct catalog *catalog, uint32_t f)
{
	const char *path = r->file[f].path;
	uint64_t ino = 0;

	if (catalog_path(catalog, (struct span){(const uint8_t *)path, (uint32_t)strlen(path)}, &ino) < 0 ||
	    ino != r->c->hist.file[f].ino ||
	    (HAS(r, f, FOUND) && strncmp(path + strlen(r->c->root_path), "/lost+found/", 12) != 0))
		world_fail(&r->c->w, "P12: file %u is not at %s, where the report has it", f, path);
}

static void check_file(struct restorer *r, struct client *cl, uint32_t f)
{
	struct catalog *catalog = hint_catalog(voter(r->c)->hint);
	struct hist_file *file = &r->c->hist.file[f];
	struct catalog_inode i;

	if (!catalog_inode(catalog, file->ino, &i) || i.fields.nlink == 0) {
		if (!file->gone && has_synced_data(&r->c->hist, f))
			world_fail(&r->c->w, "P12: file %u had synced data, and is gone after the restore", f);
		file->gone = true;
		return;
	}
	if (HAS(r, f, GUESSED))
		file->guessed_at = history_stamp(&r->c->hist);
	file->guessed |= HAS(r, f, GUESSED);
	/* The only copy of a block that nobody has synced may be unreadable, or wait for a replaced disk. */
	file->gone |= HAS(r, f, THIN) && (some_disk_has_rotted(r->c) || HAS(r, f, WAITS)) &&
	              !has_synced_data(&r->c->hist, f);
	if (!file->gone && !HAS(r, f, WAITS) && !HAS(r, f, DAMAGED) && has_lost_last_write(r->c, cl, f)) {
		file->gone = true;
		return;
	}
	if (r->file[f].findings)
		check_name(r, catalog, f);
	if (incarnation_of(file->ino) < r->result.incarnation && i.fields.epoch <= r->lost_epoch)
		world_fail(&r->c->w, "A19: the epochs of file %u come twice", f);
	if (i.fields.map <= r->lost.map)
		world_fail(&r->c->w, "A19: version %" PRIu64 " of the map comes twice", i.fields.map);
	if (HAS(r, f, DAMAGED))
		check_damaged(r, cl, f);
	else if (file->gone && !HAS(r, f, WAITS))
		check_returned(r, cl, f, i.fields.size);
}

/* The only copy of a tenant's deleted or unsynced file may have rotted. A lost page keeps it from moving. */
static void note_rotten_of_tenants(struct restorer *r)
{
	const struct tenants *t = r->c->tenants;

	for (const struct restored_item *item = r->item; t && item < r->item + r->items; item++)
		for (const struct tenant_file *f = t->file; f < t->file + t->files; f++)
			if (f->ino == item->ino && (f->removed || !f->synced) &&
			    item->findings & 1u << RESTORE_THIN && some_disk_has_rotted(r->c))
				restorer_note_unusable(r, item->ino, item->path);
}

/* The same holds for what clients of names have made. Such a file has one page at most, and no history. */
static void note_rotten_of_names(struct restorer *r)
{
	const unsigned lone = 1u << RESTORE_FOUND | 1u << RESTORE_THIN;

	for (const struct restored_item *item = r->item; item < r->item + r->items; item++) {
		struct catalog_inode i;

		if ((item->findings & lone) == lone && some_disk_has_rotted(r->c) &&
		    catalog_inode(hint_catalog(voter(r->c)->hint), item->ino, &i) &&
		    i.fields.size <= PAGE_BYTES && !check_trash_judges(r->c, item->ino))
			restorer_note_unusable(r, item->ino, item->path);
	}
}

void check_restore(struct restorer *r)
{
	struct cluster *c = r->c;
	struct client *cl = stage_client(c, 1);
	struct catalog_inode dir;

	if (r->result.incarnation <= r->lost.incarnation)
		world_fail(&c->w, "A19: incarnation %" PRIu64 " comes twice", r->result.incarnation);
	for (uint32_t f = 0; f < c->hist.files && !c->w.failed; f++)
		check_file(r, cl, f);
	note_rotten_of_tenants(r);
	note_rotten_of_names(r);
	if (!catalog_inode(hint_catalog(voter(c)->hint), c->dir, &dir))
		c->dir = FILE_ROOT; /* the copy is older than it */
}

static bool give_up(struct cluster *c, uint64_t ino)
{
	for (uint32_t f = 0; f < c->hist.files; f++)
		if (c->hist.file[f].ino == ino)
			return c->hist.file[f].gone;
	for (unsigned f = 0; c->tenants && f < c->tenants->files; f++)
		if (c->tenants->file[f].ino == ino)
			return c->tenants->file[f].removed |= !c->tenants->file[f].synced;
	return true;
}

/* A member of one project cannot reach the files of another. */
static struct client *client_for(struct cluster *c, uint64_t ino)
{
	struct node *n = stage_access(c, 1);

	for (struct node *k = c->node; k < c->node + c->nodes; k++)
		if (n->project && n->project != file_project(ino) && k->volume)
			n = k;
	return client_new(c, n, CLIENT_SCRIPT);
}

static bool is_named(struct cluster *c, uint64_t ino, struct catalog_inode *out)
{
	return catalog_inode(hint_catalog(voter(c)->hint), ino, out) && out->fields.nlink > 0;
}

/* As the manual says. A snapshot among them would retain pages. */
static void delete_trash(struct restorer *r)
{
	struct client *cl = NULL;
	struct catalog_inode i;

	for (const struct restored_item *item = r->item; item < r->item + r->items; item++) {
		if (!(item->findings & 1u << RESTORE_TRASH) || check_trash_judges(r->c, item->ino) ||
		    !is_named(r->c, item->ino, &i) || !S_ISREG(i.fields.mode) || !give_up(r->c, item->ino))
			continue;
		if (!cl || cl->dead || cl->busy || !project_sees(cl->n->project, item->ino))
			cl = client_for(r->c, item->ino);
		(void)stage_call(cl, VOL_UNLINK, i.parent, strrchr(item->path, '/') + 1);
	}
}

void check_restore_tidy(struct restorer *r)
{
	struct cluster *c = r->c;
	struct catalog_inode i;

	delete_trash(r);
	for (const struct unusable_file *u = r->unusable; u < r->unusable + r->unusables; u++)
		if (give_up(c, u->ino) && is_named(c, u->ino, &i))
			stage_expect(c, stage_call(client_for(c, u->ino), VOL_UNLINK, i.parent, u->name) == 0 ||
			                !is_named(c, u->ino, &i), /* a client may have come first */
			             "P12: a file that cannot be used can be deleted");
}

void check_restore_open(struct restorer *r)
{
	struct node *leader = stage_leader(r->c);
	json_t *status = leader ? hint_status_json(leader->hint) : NULL;

	if (status && !strstr(json_string_value(json_object_get(status, "health")), "is not finished"))
		world_fail(&r->c->w, "P12: the status does not show the unfinished restore");
	json_decref(status);
	if (check_restore_collected(r->c) > r->collected)
		world_fail(&r->c->w, "P12: garbage is collected before the restore is ended");
}
