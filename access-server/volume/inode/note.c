/* The note in an attribute record: placement, owner, mode and path, as far as this server knows them. A restore
 * or a rescue reads it of files that are younger than its image of the catalog.
 *
 * It rides on records that are written anyway, so a file that was never synced may have none. Three cases get a
 * record for the sake of a restore:
 * - a file is synced and then renamed under the same lease. That is how programs replace a file, and its new
 *   content would be known only by the temporary name;
 * - a file is synced after its size was reported to the catalog, as by `cp` and then `sync FILE`;
 * - a file may end in a hole, so that its last page does not tell its size.
 *
 * A mode without a file type says that the file was deleted, and stays only for its pins (repair/pins.c). */
#include "access-server/volume/inode/copies.h"

struct known_name {
	uint64_t dir;
	uint8_t len;
	uint8_t text[];
};

static bool is_known_as(const struct file *f, uint64_t dir, struct span name)
{
	const struct known_name *n = f->inode.name;

	return n && n->dir == dir && n->len == name.len && memcmp(n->text, name.p, name.len) == 0;
}

void note_known_as(struct file *f, uint64_t dir, struct span name)
{
	struct known_name *n;

	if (!name.len || (name.len <= 2 && memcmp(name.p, "..", name.len) == 0) || is_known_as(f, dir, name))
		return;
	n = mem_new(sizeof(*n) + name.len);
	n->dir = dir;
	n->len = (uint8_t)name.len;
	memcpy(n->text, name.p, name.len);
	note_free(f);
	f->inode.name = n;
}

void note_renamed(struct file *f, uint64_t dir, struct span name)
{
	if (is_known_as(f, dir, name))
		return;
	note_known_as(f, dir, name);
	if (f->inode.noted && f->lease.phase == PHASE_IDLE && !f->ledger.inherited && !f->engine.error)
		(void)attr_write(f);
}

void note_hole(struct file *f)
{
	if (f->v->env->levels.cluster < LEVEL_NOTES)
		return;
	f->inode.ends_in_hole = true;
	attr_dirty(f, true);
}

void note_recovered(struct file *f, const uint8_t page[PAGE_BYTES])
{
	struct attr_note note;
	struct attr_step step;

	if (!f->inode.name && attr_note_decode(page, &note) == 0 && attr_path_next(&note.path, &step))
		note_known_as(f, step.dir, step.name);
}

void note_free(struct file *f)
{
	mem_free(f->inode.name);
	f->inode.name = NULL;
}

/* Unlike file_find(), it leaves an idle directory idle. */
static const struct file *parent_of(const struct file *f)
{
	struct file *dir;

	HASH_FIND(hh, f->v->engine.files, &f->inode.name->dir, sizeof(uint64_t), dir);
	return dir;
}

/* Names that others have changed may form a cycle: the walk ends with the room in the page. */
void note_encode(struct file *f, uint8_t page[PAGE_BYTES])
{
	const struct msg_r_inode *c = &f->inode.catalog;
	const bool freed = f->blocks.pinned && f->blocks.pinned->due & DUE_FREE;
	const struct attr_note note = {
		.map = c->map,
		.site = {c->site0, c->site1, c->site2},
		.moved = {c->moved0, c->moved1, c->moved2},
		.block_shift = c->block_shift,
		.mode = freed ? c->mode & 07777 : c->mode,
		.uid = c->uid,
		.gid = c->gid,
	};

	if (f->v->env->levels.cluster < LEVEL_NOTES)
		return;
	attr_note_encode(&note, page);
	if (f->blocks.pinned && f->blocks.pinned->base.layers)
		attr_base_encode(&f->blocks.pinned->base, page);
	f->inode.noted = true;
	for (const struct file *at = f; at && at->inode.name; at = parent_of(at)) {
		const struct known_name *n = at->inode.name;

		if (!attr_note_add_step(page, (struct attr_step){n->dir, {n->text, n->len}}))
			break;
	}
}
