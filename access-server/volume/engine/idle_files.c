/* Files that nothing uses. Most files in memory are such, and no work goes over all of them.
 *
 *   in vol_engine.active --idle_files_tick()--> idle --file_find()--> in vol_engine.active
 *
 * Whatever concerns all files, such as the end of a session, goes over vol_engine.active only. So it costs the
 * same however many files are known. The one event that concerns idle files too is the expiry of all shared
 * leases, and they catch up on it when they become active.
 *
 * Invariant: nothing that could use a idle file points to it. The way to it is file_find(). */
#include "access-server/volume/state.h"

#define LOOKS_EACH 2   /* for each file that is woken, so that the list shrinks to those that are in use */
#define LOOKS_MAX 4096 /* in one turn */

void file_activate(struct file *f)
{
	struct volume *v = f->v;

	DL_APPEND2(v->engine.active, f, engine.active_prev, engine.active_next);
	v->engine.active_checks += LOOKS_EACH;
	if (f->engine.idle && revoked_all_shared_since(v, f->engine.idle_ticket))
		file_expire(f);
	f->engine.idle = false;
}

void idle_files_tick(struct volume *v, bool (*may_idle)(const struct file *f))
{
	v->engine.active_checks++;
	for (unsigned n = 0; v->engine.active && v->engine.active_checks > 0 && n < LOOKS_MAX; n++) {
		struct file *f = v->engine.active;

		CHECK(!f->engine.idle);
		v->engine.active_checks--;
		DL_DELETE2(v->engine.active, f, engine.active_prev, engine.active_next);
		f->engine.idle = may_idle(f);
		f->engine.idle_ticket = ticket_take(v);
		if (!f->engine.idle)
			DL_APPEND2(v->engine.active, f, engine.active_prev, engine.active_next);
	}
	if (!v->engine.active)
		v->engine.active_checks = 0;
}
