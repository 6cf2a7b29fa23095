/* The queue of files whose step is due. */
#include "access-server/volume/state.h"
#include "common/base/trace.h"

void file_wake(struct file *f)
{
	if (!f->engine.woken_prev)
		DL_APPEND2(f->v->engine.woken, f, engine.woken_prev, engine.woken_next);
}

void file_report(struct file *f, enum outcome outcome)
{
	TRACE("volume.outcome file epoch outcome phase", f->ino, f->lease.epoch, outcome, f->lease.phase);
	f->engine.outcomes |= outcome;
	file_wake(f);
}

void woken_forget(struct file *f)
{
	if (!f->engine.woken_prev)
		return;
	DL_DELETE2(f->v->engine.woken, f, engine.woken_prev, engine.woken_next);
	f->engine.woken_prev = NULL;
	f->engine.outcomes = 0;
}

struct file *woken_next(struct volume *v, unsigned *out)
{
	struct file *f = v->engine.woken;

	if (!f)
		return NULL;
	*out = f->engine.outcomes;
	woken_forget(f);
	return f;
}
