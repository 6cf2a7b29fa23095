/* Finds out what would be lost, file by file, if this server died now. A server needs that when it ends and has
 * to give something up.
 *
 * For a file that is held here this is all data that is not on two replicas yet, and everything beyond the size
 * that a recovery would find: data may be safe while the attribute record with the new size is not. For a file
 * that is not in the catalog yet it is the whole file. */
#include "access-server/volume/names/deleg.h"
#include "access-server/volume/top.h"

#include <stdlib.h>

#define PATH_BYTES 4096
#define DEPTH_MAX 256

/* --- names --- */

/* Finds a name of the inode and the directory it is in. False: none is known here. */
static bool name_of(struct volume *v, uint64_t ino, uint64_t *dir, struct span *name)
{
	const struct made *m = deleg_find_new(v, ino);
	const struct file *f = file_find(v, ino);

	if (m) {
		*dir = m->f.dir;
		*name = m->f.name;
		return true;
	}
	if (!item_leading_to(f))
		return false;
	*dir = f->names.items->node->ino;
	*name = item_name(f->names.items);
	return true;
}

/* Writes the path backwards from the end of `buf`. NULL: it is unknown or too long. */
static const char *path_of(struct volume *v, uint64_t ino, char buf[PATH_BYTES])
{
	char *p = buf + PATH_BYTES - 1;
	struct span name;

	*p = '\0';
	for (unsigned depth = 0; ino != FILE_ROOT; depth++) {
		if (depth == DEPTH_MAX || (!names_own_root(v, &ino, &name) && !name_of(v, ino, &ino, &name)) ||
		    (size_t)(p - buf) < name.len + 1)
			return NULL;
		p -= name.len;
		memcpy(p, name.p, name.len);
		*--p = '/';
	}
	return p;
}

static bool lacks(struct volume *v, const struct file *f)
{
	return f->lease.mode == LEASE_EXCLUSIVE && file_regular(f) &&
	       (f->blocks.unflushed || f->inode.size_dirty || f->inode.times_dirty ||
	        deleg_find_new(v, f->ino));
}

bool vol_has_unwritten(struct volume *v)
{
	const struct file *f = v->lease.held_lru;

	while (f && !lacks(v, f))
		f = f->lease.lru_next;
	return f || v->ledger.bytes > 0 || v->names.inherited || !deleg_written_back(v, deleg_changes(v));
}

void vol_note_paths(struct volume *v)
{
	char buf[PATH_BYTES];
	struct file *f;

	for (f = v->lease.held_lru; f; f = f->lease.lru_next) {
		const char *path = f->path || !lacks(v, f) ? NULL : path_of(v, f->ino, buf);

		if (path)
			f->path = mem_dup(path, strlen(path) + 1);
	}
}

/* --- amounts --- */

struct part {
	uint64_t start, end;
};

static int by_start(const void *a, const void *b)
{
	const struct part *x = a, *y = b;

	return x->start < y->start ? -1 : x->start > y->start;
}

/* Bytes that were written several times count once. */
static uint64_t covered(struct part *part, unsigned n)
{
	uint64_t bytes = 0, end = 0;

	qsort(part, n, sizeof(*part), by_start);
	for (unsigned i = 0; i < n; i++) {
		uint64_t from = MAX(part[i].start, end);

		end = MAX(end, part[i].end);
		bytes += end - MIN(from, end);
	}
	return bytes;
}

static uint64_t bytes_of(struct volume *v, const struct file *f)
{
	const uint64_t safe = MIN(f->inode.durable.size, f->inode.current.size);
	const struct record *r;
	struct part *part;
	uint64_t bytes;
	unsigned n = 0;

	if (deleg_find_new(v, f->ino))
		return f->inode.current.size;
	part = mem_new_array(f->blocks.records + 1, sizeof(*part));
	DL_FOREACH2(f->blocks.unflushed, r, unext) {
		uint64_t start = r->b->no * file_block_bytes(f) + r->off;

		if (r->b->no < BLOCK_LOG && r->op == WRITE_DATA && start < safe)
			part[n++] = (struct part){start, MIN(start + r->len, safe)};
	}
	bytes = covered(part, n) + f->inode.current.size - safe;
	mem_free(part);
	return bytes;
}

uint64_t vol_each_unwritten(struct volume *v,
                            void (*f)(void *ctx, uint64_t ino, const char *path, uint64_t bytes), void *ctx)
{
	const struct file *file;
	uint64_t sum = 0;

	vol_note_paths(v);
	for (file = v->lease.held_lru; file; file = file->lease.lru_next) {
		uint64_t bytes = lacks(v, file) ? bytes_of(v, file) : 0;

		if (lacks(v, file))
			f(ctx, file->ino, file->path ? file->path : "", bytes);
		sum += bytes;
	}
	for (file = v->ledger.wanted; file; file = file->ledger.next) {
		uint64_t bytes = 0;

		for (const struct entry *e = file->ledger.unapplied; e; e = e->next)
			bytes += e->row->kind == ENTRY_WRITE ? e->row->len : 0;
		if (file->ledger.unapplied)
			f(ctx, file->ino, "", bytes);
		sum += bytes;
	}
	return sum;
}

void vol_each_held(struct volume *v, bool (*f)(void *ctx, uint64_t ino, const char *path), void *ctx)
{
	char buf[PATH_BYTES];

	for (const struct file *file = v->lease.held_lru; file; file = file->lease.lru_next) {
		const char *path = file->path ? file->path : path_of(v, file->ino, buf);

		if (!f(ctx, file->ino, path ? path : ""))
			return;
	}
}

/* --- the last changes --- */

bool unwritten_too_late(const struct volume *v, const struct vol_req *req)
{
	if (req->op == VOL_WRITE)
		return !(req->flags & VOL_F_WRITEBACK);
	if (req->op == VOL_OPEN)
		return (req->flags & VOL_F_TRUNC) != 0;
	if (req->op ==
	    VOL_FSYNC) /* or a program that keeps calling msync(2) would take its file back each time */
		return v->giving_back;
	return req->op == VOL_CREATE || req->op == VOL_SETATTR || vol_op_has(req->op, TRAIT_CHANGES_DATA);
}

void vol_end_changes(struct volume *v)
{
	v->ending = true;
}
