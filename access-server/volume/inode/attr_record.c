/* The attribute record: size, times and one pending trim are one more replicated block of the file
 * (BLOCK_ATTR, one page), with versions, flush and recovery like any other (trap A7).
 * common/wire/attr_record.h has its format.
 *
 * It is written beside the data at a flush that must carry it, and within a second of a change
 * otherwise. */
#include "access-server/volume/inode/copies.h"

/* --- times that others are told ---
 *
 * What another site was told must not go back when this server dies. While a file is open to be written its
 * records that no fsync wrote have times a little ahead of it, so that a look from elsewhere need not wait
 * for one of its own. Once nobody has written for so long, another record has them as they are.
 * The price: after a crash mtime and ctime are up to VOL_TIMES_AHEAD later than the last write. */

static struct times earlier(struct times a, struct times b)
{
	return (struct times){MIN(a.mtime, b.mtime), MIN(a.ctime, b.ctime)};
}

static void take_flushed(struct file *f)
{
	if (f->inode.durable.next_n && file_flushed(f, f->inode.durable.next_n)) {
		f->inode.durable.times = f->inode.durable.next;
		f->inode.durable.next_n = 0;
	}
}

static void attr_times_recorded(struct file *f, struct times t, bool durable)
{
	take_flushed(f);
	f->inode.durable.next = durable || !f->inode.durable.next_n ? t : earlier(f->inode.durable.next, t);
	f->inode.durable.times = durable ? t : earlier(f->inode.durable.times, t);
	f->inode.durable.next_n = durable ? 0 : f->blocks.n;
}

void durable_times_current(struct file *f)
{
	const struct times t = {(int64_t)f->inode.current.mtime, (int64_t)f->inode.current.ctime};

	f->inode.durable.times_ahead = false;
	attr_times_recorded(f, t, true);
}

void durable_times_unknown(struct file *f)
{
	attr_times_recorded(f, (struct times){INT64_MIN, INT64_MIN}, true);
}

bool attr_safe(struct file *f)
{
	take_flushed(f);
	return !f->inode.size_dirty && !f->inode.times_set && file_flushed(f, f->inode.durable.firm_n) &&
	       (int64_t)f->inode.current.mtime <= f->inode.durable.times.mtime &&
	       (int64_t)f->inode.current.ctime <= f->inode.durable.times.ctime;
}

static void on_flushed(struct file *f, struct slice record)
{
	struct attr_record a;

	if (attr_record_decode(slice_data(record), record.len, &a) == 0)
		f->inode.durable.size = a.size;
}

static bool record(struct file *f, int64_t ahead, bool unowed)
{
	struct attr_record a = {f->inode.current.size,
	                        f->inode.current.atime,
	                        f->inode.current.mtime + (uint64_t)ahead,
	                        f->inode.current.ctime + (uint64_t)ahead,
	                        f->inode.trim_from,
	                        f->inode.trim_at};
	const bool firm = f->inode.size_dirty || f->inode.times_set;
	struct new_record w = {.op = WRITE_DATA, .len = PAGE_BYTES, .on_flushed = on_flushed};
	struct block *b;

	CHECK(f->lease.phase != PHASE_RELEASE);
	if (!f->blocks.map || f->lease.mode != LEASE_EXCLUSIVE)
		return false;
	/* A release was under way when the session ended. If the catalog took it, others may have the file
	 * now. */
	if (f->lease.phase == PHASE_RECLAIM && f->lease.given != GIVEN_NOT)
		return false;
	b = block_known(f, BLOCK_ATTR);
	if (!b)
		return false;
	w.data = (struct slice){iobuf_new_reserve(PAGE_BYTES), 0, PAGE_BYTES};
	w.gate = f->blocks.gate;
	w.unowed = unowed || !firm;
	attr_record_encode(&a, w.data.buf->data);
	note_encode(f, w.data.buf->data);
	f->inode.size_dirty = f->inode.times_dirty = f->inode.times_set = false;
	f->inode.ends_in_hole = f->inode.unrecorded = false;
	timer_stop(f->v, &f->inode.timer);
	writer_add(b, &w);
	attr_times_recorded(f, (struct times){(int64_t)a.mtime, (int64_t)a.ctime}, false);
	if (firm)
		f->inode.durable.firm_n = f->blocks.n;
	entries_sized(f);
	f->inode.durable.times_ahead = ahead != 0;
	if (ahead)
		timer_set(f->v, &f->inode.timer, f->v->now + VOL_TIMES_AHEAD);
	return true;
}

bool attr_write(struct file *f)
{
	return record(f, 0, false);
}

bool attr_write_with(struct file *f, bool unowed)
{
	return record(f, 0, unowed);
}

void attr_owed(struct file *f, uint64_t end)
{
	const struct block *b = block_find(f, BLOCK_ATTR);
	uint64_t size = f->inode.durable.size;
	struct record *grows = NULL;
	struct attr_record a;

	for (struct record *r = b ? b->unflushed : NULL; r; r = r->next) {
		if (r->op != WRITE_DATA || attr_record_decode(slice_data(r->data), r->data.len, &a) < 0)
			continue;
		grows = size < end && a.size >= end ? r : grows;
		size = a.size;
	}
	if (grows)
		record_owed(grows);
}

bool attr_write_ahead(struct file *f)
{
	const bool written = f->inode.size_dirty || f->inode.times_dirty;
	const bool ahead = written && !f->inode.times_set && handles_write(f);

	return record(f, ahead ? VOL_TIMES_AHEAD : 0, false);
}

bool attr_note_base(struct file *f)
{
	const struct pinned *p = f->blocks.pinned;
	const struct block *b;

	if (!p || !p->base.layers || p->noted)
		return true;
	b = block_known(f, BLOCK_ATTR);
	if (!b || (version_eq(b->version, VERSION_NONE) && !attr_write(f)))
		return false;
	if (version_eq(b->freed, VERSION_NONE) && !f->blocks.gate && !file_flushed(f, f->blocks.n)) {
		writer_set_gate(f);
		file_hurry(f);
	}
	clone_noted(f);
	return true;
}
