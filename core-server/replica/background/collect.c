/* Garbage collection (trap A15): files are deleted when the catalog says, in a linearizable read, that
 * they do not exist any more. Nothing is inferred.
 *
 * A hint (MSG_FORGET) makes the server ask at once; a slow walk over all files finds those that no hint
 * reached. File ids are never reused, so that answer stays true.
 *
 * The catalog also says which files have no replica here any more and are whole elsewhere. That answer can
 * become untrue, because a file can come back. So the question includes the file's seal here: whoever
 * makes a replica here holds the file in an epoch that is sealed here first, and as long as it does the
 * catalog does not call the file gone from here. The answer counts only if no request for the file has
 * arrived since the question. If the file still has a replica here, single blocks may have left:
 * collect_moved.c.
 *
 * The store notes which files it has deleted, so that a restore can tell them from those that it never had. */
#include "core-server/replica/internal.h"

#include "common/wire/inventory.h"

static void delete_file(struct replica *r, struct file_state *f)
{
	struct change *c;

	DL_FOREACH(f->changes, c)
		if (c->kind == CHANGE_DELETE)
			return;
	c = change_new(r, f, CHANGE_DELETE);
	c->epoch = f->rec.seal;
	c->req.op = STORE_DELETE;
	c->req.block = r->collect.noted ? STORE_DELETE_NOTED : 0;
	TRACE("collect.delete file leaving", f->file, f->leaving, 0, 0);
	change_submit(c, 0);
}

static void file_gone(struct replica *r, file_id_t file)
{
	struct file_state *f = file_get(r, file);

	if (f == NULL)
		return; /* the next walk over all files finds it again */
	f->gone = true;
	delete_file(r, f);
}

/* Deletes a file whose replica moved to another site, unless it has changed since the catalog was asked:
 * `asked`. */
static void file_left(struct replica *r, const struct collect_asked *asked)
{
	struct file_state *f = file_get(r, asked->file);

	if (f == NULL || f->gone || f->leaving)
		return;
	if (f->busy > 0 || f->rec.map != asked->map || f->rec.seal != asked->seal)
		return;
	f->leaving = true;
	delete_file(r, f);
}

void collect_deleted(struct change *c)
{
	struct file_state *f = c->file;
	bool leaving = f->leaving;

	f->leaving = false;
	if (c->req.result != 0)
		return;
	c->r->stats.files_deleted++;
	if (leaving)
		TRACE("collect.left file server level", f->file, c->r->config.server,
		      c->r->env->levels.cluster, 0);
	file_deleted(f, leaving);
	scrub_note_deleted(c->r, f->file);
}

static const struct collect_asked *was_asked(const struct replica *r, file_id_t file)
{
	for (unsigned i = 0; i < r->collect.n_asked; i++)
		if (r->collect.asked[i].file == file)
			return &r->collect.asked[i];
	return NULL;
}

static void on_answer(struct session_call *call, const struct msg *reply)
{
	struct replica *r = container_of(call, struct replica, collect.call);
	const struct collect_asked *asked;
	struct span may_go;

	r->collect.asking = false;
	if (reply == NULL || reply->type != MSG_TYPE_r_bytes ||
	    reply->r_bytes.status != STATUS_OK)
		return;
	/* The answer may come before the heartbeat's reply that tells of the level. */
	r->collect.noted = MAX(reply->level, r->env->levels.cluster) >= LEVEL_DELETIONS;
	may_go = reply->r_bytes.bytes;
	for (uint32_t at = 0; at + Q_FILES_ANSWER_BYTES <= may_go.len; at += Q_FILES_ANSWER_BYTES) {
		uint64_t id = get_u64le(may_go.p + at);

		asked = was_asked(r, id & ~((uint64_t)Q_FILES_LEFT << Q_FILES_WHAT_SHIFT));
		if (asked == NULL)
			continue;
		switch ((enum q_files_what)(id >> Q_FILES_WHAT_SHIFT)) {
		case Q_FILES_GONE:
			file_gone(r, asked->file);
			break;
		case Q_FILES_LEFT:
			file_left(r, asked);
			break;
		case Q_FILES_PLACED:
		case Q_FILES_HELD:
			tidy_add(r, may_go.p + at, asked->map, asked->seal);
			break;
		}
	}
	file_put_idle(r, NULL);
}

static void ask(struct replica *r)
{
	uint8_t files[Q_FILES_BYTES * COLLECT_BATCH];
	struct msg m = {.type = MSG_TYPE_q_files};

	for (unsigned i = 0; i < r->collect.n_asked; i++) {
		struct collect_asked *a = &r->collect.asked[i];
		struct file_state *f = file_get(r, a->file);
		uint8_t *p = files + Q_FILES_BYTES * i;

		if (f)
			file_note_asked(f);
		a->map = f ? f->rec.map : 0;
		a->seal = f ? f->rec.seal : UINT64_MAX;
		put_u64le(p, a->file);
		put_u64le(p + 8, a->seal);
		put_u64le(p + 16, f && f->rec.tidy ? (uint32_t)f->rec.map : 0);
	}
	file_put_idle(r, NULL);
	m.q_files.inos = (struct span){files, Q_FILES_BYTES * r->collect.n_asked};
	r->collect.asking = true;
	r->collect.call.done = on_answer;
	session_call(r->catalog, &r->collect.call, &m);
}

static void take_forgets(struct replica *r)
{
	unsigned n = MIN(r->collect.n_forgets, (unsigned)COLLECT_BATCH);

	for (unsigned i = 0; i < n; i++)
		r->collect.asked[i].file = r->collect.forgets[i];
	r->collect.n_asked = n;
	r->collect.n_forgets -= n;
	memmove(r->collect.forgets, r->collect.forgets + n,
	        r->collect.n_forgets * sizeof(r->collect.forgets[0]));
}

static void take_next_batch(struct replica *r, nsec_t now)
{
	if (prefetch_begins(r, &r->collect.prefetch))
		store_fetch_next_files(r->store, &r->collect.prefetch.fetch, r->collect.after, COLLECT_BATCH);
	if (!prefetch_ends(&r->collect.prefetch))
		return;
	r->collect.n_asked = 0;
	while (r->collect.n_asked < COLLECT_BATCH) {
		r->collect.after = store_next_file(r->store, r->collect.after);
		if (r->collect.after == FILE_BOOK)
			r->collect.after = 0; /* it has the highest number of all */
		if (r->collect.after == 0)
			break;
		r->collect.asked[r->collect.n_asked++].file = r->collect.after;
	}
	r->collect.due = now + (r->collect.after == 0 ? COLLECT_PAUSE : COLLECT_EVERY);
}

nsec_t collect_tick(struct replica *r, nsec_t now)
{
	if (r->catalog == NULL || r->disk_failed || r->collect.asking || r->tidy.n > 0)
		return NSEC_NEVER;
	if (replica_fenced(r))
		return r->collect.n_forgets > 0 ? now + COLLECT_EVERY : NSEC_NEVER;
	r->collect.n_asked = 0;
	if (now >= r->collect.due) /* before the hints, which may never end */
		take_next_batch(r, now);
	if (r->collect.n_asked == 0 && r->collect.n_forgets > 0)
		take_forgets(r);
	if (r->collect.n_asked > 0)
		ask(r);
	return r->collect.asking || r->collect.prefetch.begun ? NSEC_NEVER : r->collect.due;
}

void collect_stop(struct replica *r)
{
	if (r->collect.asking)
		session_cancel(r->catalog, &r->collect.call);
	r->collect.asking = false;
}

static void forget(struct replica *r, file_id_t file)
{
	struct store_file rec;

	if (!check_file(file) || r->collect.n_forgets >= FORGETS_MAX)
		return;
	for (unsigned i = 0; i < r->collect.n_forgets; i++)
		if (r->collect.forgets[i] == file)
			return;
	if (store_get_file(r->store, file, &rec))
		r->collect.forgets[r->collect.n_forgets++] = file;
}

void replica_forget(struct replica *r, const struct msg *m)
{
	const struct span files = m->forget.files;

	for (uint32_t at = 0; at + 8 <= files.len && !r->disk_failed; at += 8)
		forget(r, get_u64le(files.p + at));
}
