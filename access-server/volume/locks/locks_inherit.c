/* The locks of a predecessor. They are still in the catalog, since the session is the same.
 *
 * Those that were taken through a handle of the mount go on with that handle. The others belong to NFS clients,
 * which see a restarted server and claim them again, and to the floating IP. These are *unclaimed*: they stay
 * for as long as a client's lease would, and are then given back as claimable. A client has another owner
 * number after the restart, but the same pid; it becomes the *heir* of its old number. */
#include "access-server/volume/locks/lock_table.h"

#include <fcntl.h>

#define UNCLAIMED_FOR (30 * NSEC_SEC)

struct heir {
	struct heir *next;
	uint64_t ino, owner, old_owner;
};

struct msg_op_lock lock_of_row(const struct row_lock *r)
{
	return (struct msg_op_lock){.ino = r->ino, .owner = r->owner, .start = r->start, .end = r->end,
	                            .pid = r->pid, .type = r->type, .flavour = r->flavour, .wait = r->wait,
	                            .reader = r->reader};
}

static void end_unclaimed(struct volume *v, bool unlock)
{
	struct msg_op_lock l;
	struct file *f;

	timer_stop(v, &table_of(v)->unclaimed);
	FILES_ACTIVE(v, f) {
		while (held_take(f, HANDLE_UNCLAIMED, &l)) {
			l.wait = LOCK_CLAIMS;
			if (unlock)
				unlock_claimable(v, &l);
			file_put_if_unused(f);
		}
	}
}

static void on_unclaimed(struct volume *v, struct vol_timer *t UNUSED)
{
	end_unclaimed(v, true);
}

void locks_session_ended(struct volume *v)
{
	turns_session_ended(v);
	if (table_of(v)->unclaimed.slot) /* the catalog has made them claimable */
		end_unclaimed(v, false);
}

void held_unclaimed(struct file *f, const struct msg_op_lock *l)
{
	struct lock_table *table = table_of(f->v);

	held_set(f, l, HANDLE_UNCLAIMED);
	table->unclaimed.fire = on_unclaimed;
	timer_set(f->v, &table->unclaimed, f->v->now + UNCLAIMED_FOR);
}

void locks_inherit(struct volume *v)
{
	const struct ledger_rows locks = ledger_inherited(v->config.ledger, ROW_LOCK);
	const struct ledger_rows changes = ledger_inherited(v->config.ledger, ROW_LOCK_CHANGE);

	for (size_t i = 0; i < locks.n; i++) {
		struct row_lock *row = locks.row[i];
		const struct msg_op_lock l = lock_of_row(row);

		if (row->flavour == LOCK_TURN)
			turn_inherit(v, row);
		else if (handle_find(v, row->handle))
			held_set(file_get(v, row->ino), &l, row->handle);
		else
			held_unclaimed(file_get(v, row->ino), &l);
		ledger_drop(v->config.ledger, row);
	}
	for (size_t i = 0; i < changes.n; i++)
		lock_op_inherit(v, changes.row[i]);
}

/* --- heirs --- */

uint64_t heir_owner(const struct volume *v, uint64_t ino, uint64_t owner)
{
	for (const struct heir *h = v->locks.table->heirs; h; h = h->next)
		if (h->ino == ino && h->owner == owner)
			return h->old_owner;
	return owner;
}

static const struct held_lock *find_unclaimed(const struct file *f, const struct msg_op_lock *l)
{
	for (const struct held_lock *h = f->locks.held ? f->locks.held->list : NULL; h; h = h->next)
		if (h->handle == HANDLE_UNCLAIMED && h->pid == l->pid && h->flavour == l->flavour &&
		    h->start <= l->end && l->start <= h->end)
			return h;
	return NULL;
}

void heir_translate(struct file *f, struct msg_op_lock *l)
{
	const bool claims = l->wait == LOCK_CLAIMS && l->type != F_UNLCK && l->pid & LOCK_PID_CLAIMABLE;
	const struct held_lock *old = claims ? find_unclaimed(f, l) : NULL;

	if (old && heir_owner(f->v, f->ino, l->owner) == l->owner) {
		struct heir *h = mem_new(sizeof(*h));

		*h = (struct heir){table_of(f->v)->heirs, f->ino, l->owner, old->owner};
		table_of(f->v)->heirs = h;
	}
	l->owner = heir_owner(f->v, f->ino, l->owner);
	/* It has had the lock all the time, whatever others have done with the file. */
	if (old && old->owner == l->owner && old->start <= l->start && old->end >= l->end &&
	    (old->type == F_WRLCK || l->type == F_RDLCK))
		l->wait = 0;
}

void heirs_free(struct volume *v)
{
	timer_stop(v, &table_of(v)->unclaimed);
	while (table_of(v)->heirs) {
		struct heir *h = table_of(v)->heirs;

		table_of(v)->heirs = h->next;
		mem_free(h);
	}
}
