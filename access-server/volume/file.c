/* Frees a file, with what each room keeps for it. */
#include "access-server/volume/top.h"

void file_destroy(struct file *f)
{
	struct volume *v = f->v;

	holder_file_free(f);
	leaseless_file_free(f);
	while (f->engine.handles)
		handle_close(v, f->engine.handles);
	reads_abort(f);
	scans_abort(f);
	learns_cancel(f);
	recovery_abort(f);
	repair_stop(f);
	fill_stop(f);
	lease_fini(f);
	writer_drop(f);
	blocks_drop(f);
	file_lru_remove(f);
	timer_stop(v, &f->inode.timer);
	names_file_free(f);
	file_not_alone(f);
	locks_file_free(f);
	stale_fini(&f->blocks.stale);
	mem_free(f->io.asks);
	mem_free(f->blocks.unsynced);
	mem_free(f->recovery.refused);
	unreadable_forget(f);
	mem_free(f->path);
	v->engine.errors -= f->engine.error != 0;
	revoke_file_free(f);
	woken_forget(f);
	HASH_DEL(v->engine.files, f);
	if (!f->engine.idle)
		DL_DELETE2(v->engine.active, f, engine.active_prev, engine.active_next);
	mem_free(f);
}

void reap(struct volume *v)
{
	while (v->engine.reap) {
		struct file *f = v->engine.reap;

		v->engine.reap = f->engine.reap_next;
		f->engine.reap = false;
		if (!f->engine.known && !f->names.statahead && file_unused(f))
			file_destroy(f);
	}
}
