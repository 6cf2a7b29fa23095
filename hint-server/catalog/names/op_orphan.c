/* The end of files that nobody has open any more: at once, or after their time in the trash (trash.h). */
#include "common/base/mem.h"
#include "hint-server/catalog/names/names.h"
#include "hint-server/catalog/records/omissions.h"

/* Origins that stayed only for its pins go with it. As orphans they would stay for a client that has returned
 * with an old handle, and would read as zeros (trap S19). */
static void remove_with_origins(struct catalog *c, struct inode *i)
{
	uint64_t *kept = NULL;
	size_t n = 0;
	bool more = true;

	for (struct inode gone = *i, origin; more;) {
		struct base b;

		if (catalog_level(c) < LEVEL_TRASH || !base_load(c, &gone, &b, NULL))
			b.layers = 0;
		for (const struct layer *l = b.layer; l < b.layer + b.layers; l++) {
			if (!inode_load(c, l->origin, &origin) || !(origin.pinning & PIN_KEPT))
				continue;
			kept = mem_resize(kept, n + 1, sizeof(*kept));
			kept[n++] = l->origin;
		}
		inode_remove(c, &gone);
		/* One that is still pinned is listed again with its last user. */
		for (more = false; !more && n > 0;)
			more = inode_load(c, kept[--n], &gone) && !inode_pinned(c, &gone);
	}
	mem_free(kept);
}

/* `i` is an orphan without a record of its name. */
static void collect(struct catalog *c, struct inode *i)
{
	if (inode_pinned(c, i)) {
		pins_keep(c, i);
		inode_store(c, i);
	} else {
		remove_with_origins(c, i);
	}
}

static bool is_wanted(struct catalog *c, const struct catalog_deleted *d)
{
	return c->policy.time[POLICY_TRASH].seconds > 0 && !d->unwanted &&
	       catalog_project_lives(c, file_project(d->ino));
}

void deleted_left(struct catalog *c, uint64_t dir)
{
	struct catalog_deleted d;
	struct inode i;

	while (catalog_deleted(c, dir, &d) && d.kept && inode_load(c, dir, &i) && !deleted_any_in(c, &i)) {
		if (is_wanted(c, &d)) {
			trash_follow(c, &i);
			return;
		}
		omission_note_purge(c, &i, &d, OMISSION_TRASH_OFF, 0);
		deleted_forget(c, &i, &d, false);
		collect(c, &i);
		dir = d.dir;
	}
}

static void purge(struct catalog *c, struct inode *i, struct catalog_deleted *d, uint8_t cause, uint64_t now)
{
	omission_note_purge(c, i, d, cause, now);
	deleted_forget(c, i, d, false);
	collect(c, i);
	deleted_left(c, d->dir);
}

enum status op_orphan_gone(struct catalog *c, const struct msg *m, struct catalog_reply *reply UNUSED)
{
	const struct msg_op_orphan_gone *op = &m->op_orphan_gone;
	struct catalog_deleted d;
	struct inode i;

	if (op->inos.len % 8 != 0)
		return STATUS_INVALID;
	trash_set_clock(c, op->clock);
	for (uint32_t at = 0; at < op->inos.len; at += 8) {
		if (!inode_load(c, get_u64le(op->inos.p + at), &i) || i.nlink > 0 || i.pinning & PIN_KEPT)
			continue;
		if (!catalog_deleted(c, i.ino, &d))
			collect(c, &i);
		else if (d.kept || d.since > op->seen)
			continue;
		else if (is_wanted(c, &d) || deleted_any_in(c, &i))
			trash_keep(c, &i, &d);
		else
			purge(c, &i, &d, OMISSION_TRASH_OFF, 0);
	}
	return STATUS_OK;
}

/* Of lately purged files the status tells the gravest cause. */
static void note_cause(struct catalog *c, project_t project, uint8_t cause)
{
	struct catalog_trash t = trash_load(c, project);

	if (cause < TRASH_CROWDED || (cause == TRASH_CROWDED && t.cause > cause))
		return;
	t.cause = cause;
	t.gave_way_at = catalog_trash_clock(c);
	trash_store(c, &t);
}

static void forget_causes(struct catalog *c)
{
	const uint64_t clock = catalog_trash_clock(c);
	struct catalog_trash t;

	for (unsigned from = 0; catalog_trash_from(c, from, &t); from = t.project + 1u) {
		if (!t.cause || clock - t.gave_way_at < TRASH_CAUSE_SHOWN_MS)
			continue;
		t.cause = 0;
		t.gave_way_at = 0;
		trash_store(c, &t);
	}
}

enum status op_trash_purge(struct catalog *c, const struct msg *m, struct catalog_reply *reply UNUSED)
{
	const struct msg_op_trash_purge *op = &m->op_trash_purge;
	struct catalog_deleted d;
	struct inode i;

	if (op->inos.len % 8 != 0 || op->cause > TRASH_CATALOG || catalog_level(c) < LEVEL_TRASH)
		return STATUS_INVALID;
	trash_set_clock(c, op->clock);
	forget_causes(c);
	if (op->clock) /* an operator's order has none */
		omissions_sweep(c);
	for (uint32_t at = 0; at < op->inos.len; at += 8) {
		if (!catalog_deleted(c, get_u64le(op->inos.p + at), &d) || d.queue == TRASH_QUEUE_NONE ||
		    d.since > op->seen || !inode_load(c, d.ino, &i))
			continue;
		purge(c, &i, &d, op->cause, op->now);
		note_cause(c, file_project(d.ino), op->cause);
	}
	return STATUS_OK;
}

enum status op_discard(struct catalog *c, const struct msg *m, struct catalog_reply *reply UNUSED)
{
	const struct msg_op_discard *op = &m->op_discard;
	struct inode i;

	if (catalog_level(c) < LEVEL_TRASH)
		return STATUS_INVALID;
	if (!inode_load(c, op->ino, &i) || i.nlink == 0)
		return STATUS_STALE;
	if ((op->uid != 0 && op->uid != i.uid) || file_order(i.ino) == FILE_ROOT)
		return STATUS_NOT_PERMITTED;
	trash_mark_unwanted(c, i.ino, !op->undo);
	return STATUS_OK;
}
