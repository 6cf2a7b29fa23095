/* Files held for background work only, many at once: to be repaired (repair_poll.c) or moved (move.c).
 * Such a lease is given back as soon as anybody wants the file, or when the work is done. If a program
 * here uses the file, the lease becomes an ordinary one. */
#include "access-server/volume/parts.h"

struct file *taken_add(struct volume *v, struct taken *t, uint64_t ino)
{
	struct file *f = file_find(v, ino);

	if (t->n == ARRAY_LEN(t->file) ||
	    (f && (f->phase != PHASE_IDLE || f->lease == LEASE_EXCLUSIVE || f->waiting || f->taken)))
		return NULL;
	if (!f)
		f = file_get(v, ino);
	t->file[t->n++] = f;
	f->taken = t;
	f->repair_only = true;
	f->wants_repair = false;
	lease_ask(f, LEASE_EXCLUSIVE);
	return f;
}

static void drop(struct taken *t, unsigned i)
{
	struct file *f = t->file[i];

	t->file[i] = t->file[--t->n];
	f->taken = NULL;
	f->repair_only = false;
	repair_forget_told(f->v, f->ino); /* core servers report the pages again that are still bad */
	file_put_if_unused(f);
}

void taken_drop_refused(struct taken *t)
{
	for (unsigned i = 0; i < t->n;) {
		if (t->file[i]->lease != LEASE_EXCLUSIVE && t->file[i]->phase == PHASE_IDLE)
			drop(t, i);
		else
			i++;
	}
}

static void drop_file(struct file *f)
{
	unsigned i = 0;

	while (f->taken->file[i] != f)
		i++;
	drop(f->taken, i);
}

void taken_used(struct file *f)
{
	drop_file(f);
}

void taken_ended(struct file *f)
{
	struct volume *v = f->v;
	struct taken *t = f->taken;

	drop_file(f);
	if (t == &v->moving)
		move_ended(v);
	else
		repair_poll_soon(v);
}
