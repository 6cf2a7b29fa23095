/* What is kept in memory per file: the accepted record and the accepted, not yet durable changes.
 *
 * The store is the truth; a state is built from it at first need and dropped, least recently used
 * first, when nothing of the file is on its way. `rec` is the record as it will be once everything
 * accepted is durable:
 *
 *   closed <= seal          a recovery closes what it sealed
 *   seal_durable <= seal    a seal counts at once, and is answered once it is durable
 *
 * file_check() has these and what is counted beside them. */
#include "core-server/replica/internal.h"

#include "common/wire/inventory.h"

bool file_durable(const struct replica *r, file_id_t file, struct store_file *out)
{
	if (!store_get_file(r->store, file, out)) {
		*out = (struct store_file){0};
		return false;
	}
	if (out->damaged && out->seal == UINT64_MAX)
		*out = (struct store_file){.damaged = true};
	return true;
}

static void load(struct replica *r, struct file_state *f)
{
	struct store_file rec;

	f->exists = file_durable(r, f->file, &rec);
	if (!f->exists)
		return;
	f->rec = rec;
	f->rec.exception = NULL;
	if (rec.exceptions > 0)
		f->rec.exception = mem_dup(rec.exception, rec.exceptions * sizeof(*rec.exception));
	f->seal_durable = rec.seal;
	if (file_doubted(r, f->file))
		f->rec.complete = false;
}

struct file_state *file_cached(const struct replica *r, file_id_t file)
{
	struct file_state *f;

	HASH_FIND(hh, r->files, &file, sizeof(file), f);
	return f;
}

struct file_state *file_get(struct replica *r, file_id_t file)
{
	struct file_state *f;

	HASH_FIND(hh, r->files, &file, sizeof(file), f);
	if (f != NULL) {
		HASH_DELETE(hh, r->files, f); /* to the end: most recently used */
		HASH_ADD(hh, r->files, file, sizeof(f->file), f);
		return f;
	}
	if (r->n_files >= FILES_CACHED_MAX + CHANGES_MAX)
		return NULL;
	f = mem_new(sizeof(*f));
	f->file = file;
	load(r, f);
	HASH_ADD(hh, r->files, file, sizeof(f->file), f);
	r->n_files++;
	return f;
}

void file_free(struct replica *r, struct file_state *f)
{
	struct seal_wait *w, *next;

	CHECK(f->busy == 0);
	DL_FOREACH_SAFE(f->seal_waits, w, next)
		mem_free(w);
	HASH_DELETE(hh, r->files, f);
	r->n_files--;
	mem_free(f->rec.exception);
	mem_free(f);
}

static void free_changes(struct change *list)
{
	struct change *c, *next;

	DL_FOREACH_SAFE(list, c, next)
		mem_free(c);
}

void files_free(struct replica *r)
{
	struct file_state *f, *next_f;
	struct block_state *b, *next_b;

	HASH_ITER(hh, r->files, f, next_f) {
		HASH_ITER(hh, f->blocks, b, next_b) {
			free_changes(b->changes);
			HASH_DELETE(hh, f->blocks, b);
			mem_free(b);
		}
		free_changes(f->changes);
		free_changes(f->asides);
		f->busy = 0;
		file_free(r, f);
	}
}

/* Drops idle states past the limit, but not the one in use. */
void file_put_idle(struct replica *r, struct file_state *used)
{
	struct file_state *f, *next;
	unsigned tries = 16;

	if (r->n_files <= FILES_CACHED_MAX)
		return;
	HASH_ITER(hh, r->files, f, next) {
		if (f->busy == 0 && f != used)
			file_free(r, f);
		if (r->n_files <= FILES_CACHED_MAX || --tries == 0)
			return;
	}
}

bool file_complete(const struct replica *r, const struct file_state *f)
{
	return f->exists ? f->rec.complete : !f->moved_here && !file_is_older(r, f->file);
}

/* Trap A19: a restore may give the file an earlier place, and the numbers of its moves then come again. */
bool file_placement_is_old(const struct file_state *f, uint64_t map)
{
	if ((uint32_t)map >> INCARNATION_MAPS_SHIFT > (uint32_t)f->rec.map >> INCARNATION_MAPS_SHIFT)
		return false;
	return f->rec.map != 0 && f->rec.map != map && !placement_later(f->rec.map, map);
}

enum status file_take_placement(struct replica *r, struct file_state *f, uint64_t map)
{
	if (f->rec.map == 0)
		f->moved_here = placement_moved(map) > 0;
	if (f->rec.map == 0 || f->rec.map == map)
		return STATUS_OK;
	if (file_placement_is_old(f, map))
		return STATUS_WRONG_MAP;
	if (placement_moved(map) == placement_moved(f->rec.map)) {
		/* Blocks that the new map places here were copied before it came into force, and no others
		 * were deleted yet. */
		f->rec.map = map;
		f->rec.tidy = false;
		return STATUS_OK;
	}
	if (r->n_changes >= CHANGES_MAX)
		return STATUS_BUSY;
	TRACE("move.here file map before", f->file, map, f->rec.map, 0);
	f->rec.map = map;
	f->rec.complete = f->rec.tidy = false;
	(void)file_submit_record(r, f);
	return STATUS_OK;
}

void file_end_exception(struct file_state *f, uint64_t block)
{
	struct store_file *rec = &f->rec;
	unsigned i = 0;

	/* A record under way was accepted after the install, and already says what is true then. */
	if (f->changes != NULL)
		return;
	while (i < rec->exceptions && rec->exception[i] != block)
		i++;
	if (i == rec->exceptions)
		return;
	rec->exceptions--;
	memmove(rec->exception + i, rec->exception + i + 1,
	        (rec->exceptions - i) * sizeof(*rec->exception));
}

struct change *file_submit_record(struct replica *r, struct file_state *f)
{
	struct change *c = change_new(r, f, CHANGE_RECORD);

	c->epoch = f->rec.seal;
	c->req.op = STORE_FILE;
	c->req.record = &f->rec;
	f->exists = true;
	change_submit(c, 0);
	c->req.record = NULL; /* copied */
	return c;
}

/* No change is accepted in an epoch above the seal, so when the seal rises all changes under way are older. */
static void file_raise_seal(struct file_state *f, uint64_t epoch)
{
	if (epoch <= f->rec.seal)
		return;
	f->rec.seal = epoch;
	f->older = f->changing;
}

void file_meet_epoch(struct file_state *f, uint64_t epoch)
{
	if (epoch <= f->rec.seal)
		return;
	file_raise_seal(f, epoch);
	f->only_written = true;
}

void file_ensure_record(struct replica *r, struct file_state *f, uint64_t map, uint64_t epoch)
{
	if (f->exists && f->rec.map != 0)
		return;
	f->rec.complete = file_complete(r, f);
	f->rec.tidy = !f->exists;
	f->rec.map = map;
	file_meet_epoch(f, epoch);
	(void)file_submit_record(r, f);
}

void file_hold(struct file_state *f)
{
	f->busy++;
}

void file_release(struct file_state *f)
{
	f->busy--;
}

void file_seal_stored(struct file_state *f, uint64_t epoch)
{
	f->seal_durable = MAX(f->seal_durable, epoch);
}

void file_seal(const struct replica *r, struct file_state *f, uint64_t map, uint64_t epoch)
{
	file_raise_seal(f, epoch);
	f->only_written = false;
	f->asked_since_seal = false;
	if (!f->exists) {
		f->rec.complete = file_complete(r, f);
		f->rec.tidy = true;
	}
	if (f->rec.map == 0)
		f->rec.map = map;
}

void file_meet_install(struct file_state *f)
{
	f->rec.tidy = false;
	f->installs++;
}

void file_close(struct file_state *f, const struct msg_close *q, unsigned n)
{
	mem_free(f->rec.exception);
	f->rec.exception = n == 0 ? NULL : mem_new_array(n, sizeof(*f->rec.exception));
	for (unsigned i = 0; i < n; i++)
		f->rec.exception[i] = get_u64le(q->exceptions.p + 8 * i);
	f->rec.exceptions = n;
	f->rec.closed = q->epoch;
	if (q->complete != 0) {
		f->rec.complete = true;
		f->rec.damaged = false;
	}
}

void file_note_asked(struct file_state *f)
{
	f->asked_since_seal = true;
}

void file_set_tidy(struct file_state *f)
{
	f->rec.tidy = true;
}

void file_deleted(struct file_state *f, bool may_return)
{
	f->exists = false;
	if (!may_return)
		return;
	mem_free(f->rec.exception);
	f->rec = (struct store_file){0};
	f->seal_durable = 0;
}

bool block_may_lag(const struct file_state *f, uint64_t block, struct version version, uint64_t epoch)
{
	return version.epoch < epoch && store_is_exception(&f->rec, block);
}

struct block_state *block_find(const struct file_state *f, uint64_t block)
{
	struct block_state *b;

	HASH_FIND(hh, f->blocks, &block, sizeof(block), b);
	return b;
}

bool block_broken(const struct file_state *f, uint64_t block)
{
	const struct block_state *b = block_find(f, block);

	return b != NULL && b->broken;
}

struct store_block block_tip(const struct replica *r, const struct file_state *f, uint64_t block)
{
	const struct block_state *b = block_find(f, block);
	const struct change *c;
	struct store_block tip = {.version = VERSION_NONE};

	if (!store_get_block(r->store, f->file, block, &tip))
		tip = (struct store_block){.version = VERSION_NONE};
	if (b == NULL)
		return tip;
	tip.version = b->changes->prev->req.version; /* the newest: the head's prev is the tail */
	tip.exists = true;
	tip.damaged = false; /* a damaged block accepts nothing but a whole install */
	for (c = b->closes > 0 ? b->changes : NULL; c != NULL; c = c->next)
		if (c->kind != CHANGE_WRITE)
			tip.closed = c->req.closed;
	return tip;
}

struct durable block_durable(const struct replica *r, file_id_t file, uint64_t block)
{
	struct durable d = {0};
	struct store_file rec;

	if (!store_get_block(r->store, file, block, &d.block))
		d.block = (struct store_block){.version = VERSION_NONE};
	(void)file_durable(r, file, &rec);
	d.closed = store_closed_of(&rec, block, &d.block);
	d.seal = rec.seal;
	return d;
}

void file_check(const struct file_state *f)
{
	CHECK(f->rec.closed <= f->rec.seal);
	CHECK(f->seal_durable <= f->rec.seal);
	CHECK(f->older <= f->changing);
	CHECK((f->changing == 0) == (f->blocks == NULL));
	CHECK((f->n_seal_waits == 0) == (f->seal_waits == NULL));
	CHECK(f->busy >= f->changing + f->n_seal_waits);
	CHECK(f->rec.exceptions == 0 || f->rec.exception != NULL);
}
