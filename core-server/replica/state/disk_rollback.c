/* A disk without memory (trap A8): new, or rolled back to an older state.
 *
 * The catalog remembers the highest file id that existed when this disk joined (complete_from). Files up
 * to it are complete here only where a holder's MSG_CLOSE said so. When the catalog's number rises, the
 * disk has shown less than it had shown before. What its records say about completeness is worth nothing
 * then, and is taken back file by file. The new number is written when all that is durable, so that a
 * crash in between starts the walk again: in the store, changes of different files overtake one another. It
 * is kept in the journal, as the record of a file that never exists. */
#include "core-server/replica/internal.h"

static void write_book(struct replica *r)
{
	struct file_state *book = file_get(r, FILE_BOOK);

	if (book == NULL)
		return; /* too many files in memory: the next session brings the number again */
	book->rec.closed = book->rec.seal = r->complete_from;
	(void)file_submit_record(r, book);
}

static void write_book_if_due(struct replica *r)
{
	if (!r->doubt.book_due || r->doubt.in_flight > 0 || r->disk_failed)
		return;
	r->doubt.book_due = false;
	write_book(r);
}

void doubt_change_done(const struct change *c)
{
	struct replica *r = c->r;

	if (!r->doubt.book_due || c->number > r->doubt.last)
		return;
	r->doubt.in_flight--;
	write_book_if_due(r);
}

void doubt_load(struct replica *r)
{
	struct store_file rec;

	if (!store_get_file(r->store, FILE_BOOK, &rec))
		return;
	r->complete_from = rec.closed;
	r->complete_from_known = r->joined = true;
}

bool file_is_older(const struct replica *r, file_id_t file)
{
	return file_order(file) <= r->complete_from;
}

void doubt_start(struct replica *r, uint64_t complete_from)
{
	struct file_state *f;
	bool known = r->complete_from_known;

	r->complete_from = complete_from;
	r->complete_from_known = true;
	if (!known) {
		write_book(r);
		return;
	}
	r->doubt.on = true;
	r->doubt.book_due = false;
	r->doubt.after = 0;
	for (f = r->files; f != NULL; f = f->hh.next)
		if (file_is_older(r, f->file))
			f->rec.complete = false;
	TRACE("doubt complete_from", complete_from, 0, 0, 0);
}

bool file_doubted(const struct replica *r, file_id_t file)
{
	return r->doubt.on && file > r->doubt.after && file_is_older(r, file);
}

static void doubt_file(struct replica *r, file_id_t file)
{
	struct store_file durable;
	struct file_state *f;

	if (!file_durable(r, file, &durable) || !durable.complete)
		return;
	f = file_get(r, file);
	if (f == NULL || f->gone || f->rec.complete) /* a holder has confirmed it since */
		return;
	TRACE("doubt.file file", file, 0, 0, 0);
	(void)file_submit_record(r, f);
}

nsec_t doubt_tick(struct replica *r, nsec_t now)
{
	if (!r->doubt.on || r->disk_failed)
		return NSEC_NEVER;
	if (prefetch_begins(r, &r->doubt.prefetch))
		store_fetch_next_files(r->store, &r->doubt.prefetch.fetch, r->doubt.after, DOUBT_BATCH);
	if (!prefetch_ends(&r->doubt.prefetch))
		return NSEC_NEVER;
	for (unsigned i = 0; i < DOUBT_BATCH; i++) {
		file_id_t file;

		if (r->n_changes >= CHANGES_MAX / 2)
			return now + NSEC_MSEC;
		file = store_next_file(r->store, r->doubt.after);
		if (file == 0 || file > project_last_id(PROJECT_NUMBER_MAX)) {
			r->doubt.on = false;
			r->doubt.book_due = true;
			r->doubt.last = r->accepted;
			r->doubt.in_flight = r->n_changes;
			write_book_if_due(r);
			return NSEC_NEVER;
		}
		if (file_is_older(r, file))
			doubt_file(r, file);
		else
			file = MAX(file, project_last_id(file_project(file))); /* the rest is newer, too */
		r->doubt.after = file;
	}
	return now;
}
