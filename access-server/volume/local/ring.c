/* Log records: what goes into them, where they lie in the ring, and when they confirm a flush.
 *
 * A flush that cannot have a log record now simply waits. It ends when its records are flushed, or by a later
 * log record. */
#include "access-server/volume/state.h"
#include "common/wire/intent_log.h"

#define RECORD_SHARE 4 /* of the ring, at most: bulk writes are not stored twice */
#define WINDOW_MIN (128u << 10)
#define GATHER_FOR (4 * NSEC_MSEC) /* behind others in flight, log records go to other sites together */

struct log_slot {
	struct log_slot *prev, *next;
	uint64_t n;
	uint32_t off, bytes;
	nsec_t confirmed_at;
};

static nsec_t lag(const struct file *f)
{
	return MAX(f->blocks.log.lag_ms, 1u) * NSEC_MSEC;
}

void ring_clear(struct file *f)
{
	struct file_local *l = &f->local;
	struct log_slot *s, *next;

	DL_FOREACH_SAFE(l->ring, s, next)
		mem_free(s);
	l->ring = l->unflushed = l->unconfirmed = NULL;
	l->unflushed_bytes = 0;
	l->on_quorum = false;
}

/* --- confirming --- */

static bool home_has(struct file *f, uint64_t n)
{
	const struct block *b = block_find(f, BLOCK_LOG);
	const unsigned home = f->local.home;

	if (!b || block_stale(f, b) & home)
		return false;
	for (unsigned i = 0; i < SLOTS; i++)
		if (home >> i & 1 && version_cmp(b->durable[i], (struct version){f->lease.epoch, n}) < 0)
			return false;
	return true;
}

nsec_t local_behind(const struct file *f)
{
	const struct log_slot *oldest = f->local.unflushed;

	return oldest && oldest->n <= f->blocks.log.confirmed ? f->v->now - oldest->confirmed_at : 0;
}

void local_confirm(struct file *f)
{
	struct file_local *l = &f->local;
	struct log_slot *s;

	if (!l->ring || f->blocks.log.dropped)
		return;
	for (; (s = l->unflushed) && s->n <= f->blocks.log.flushed; l->unflushed = s->next) {
		l->unflushed_bytes -= s->bytes;
		l->on_quorum = true;
		meter_add(&l->flushed, s->bytes, lag(f) / 4, f->v->now);
	}
	for (; (s = l->unconfirmed) && l->on_quorum; l->unconfirmed = s->next) {
		const bool too_far = local_behind(f) > lag(f);

		if (s->n > f->blocks.log.flushed && (!home_has(f, s->n) || too_far))
			break;
		s->confirmed_at = f->v->now;
		gate_confirm(f, s->n);
	}
	while ((s = l->ring) && file_flushed(f, s->n)) {
		DL_DELETE(l->ring, s);
		mem_free(s);
	}
}

/* --- a new log record --- */

/* Size and truncates are not logged, and the times of a write are not waited for. */
static bool size_is_flushed(const struct file *f)
{
	return !f->inode.size_dirty && !f->inode.times_set && file_flushed(f, f->inode.durable.firm_n) &&
	       f->inode.trim_from == UINT64_MAX && !f->blocks.gate;
}

/* The oldest record that is neither flushed nor older than the last log record. It stops above `most` bytes. */
static struct record *first_unlogged(const struct file *f, uint64_t most, uint64_t *bytes)
{
	struct record *r = f->blocks.unflushed ? f->blocks.unflushed->uprev : NULL, *first = NULL;

	for (*bytes = 0; r && r->n > f->local.newest && *bytes <= most;) {
		if (r->b->no < BLOCK_LOG)
			*bytes += intent_bytes((enum write_op)r->op, r->len);
		first = r;
		r = r == f->blocks.unflushed ? NULL : r->uprev;
	}
	return first;
}

static bool find_place(const struct file *f, uint32_t bytes, uint32_t *off)
{
	const struct log_slot *oldest = f->local.ring, *newest = oldest ? oldest->prev : NULL;

	*off = newest ? newest->off + newest->bytes : 0;
	if (!newest)
		return true;
	if (newest->off >= oldest->off) {
		if (*off + bytes <= intent_log_bytes(f->inode.catalog.block_shift))
			return true;
		*off = 0;
	}
	return *off + bytes <= oldest->off;
}

/* No more is on its way than the links have carried in a quarter of the lag. Otherwise a burst would be
 * confirmed at once, and take many times the lag to cross a slow link. */
static bool link_has_room(const struct file *f, uint32_t bytes)
{
	const struct file_local *l = &f->local;

	return !l->unflushed ||
	       l->unflushed_bytes + bytes <= MAX(meter_read(l->flushed, lag(f) / 4, f->v->now), WINDOW_MIN);
}

/* False: one of the records is damaged. */
static bool encode(struct file *f, struct record *first, struct slice out)
{
	struct intent_writer w =
		intent_record_begin(out.buf->data, out.len, (struct version){f->lease.epoch, f->blocks.n + 1});

	for (struct record *r = first; r; r = r->unext) {
		record_logged(r); /* an attribute record too: a new size must get a new number */
		if (r->b->no >= BLOCK_LOG)
			continue;
		if (!record_intact(r, r->off, r->off + r->len))
			return false;
		intent_put(&w, &(struct intent){r->b->no, r->before, r->version, r->off, r->len,
		                                (enum write_op)r->op,
		                                r->data.buf ? slice_data(r->data) : NULL});
	}
	return true;
}

static void append(struct file *f, struct block *b, struct record *first, uint32_t off, uint32_t bytes)
{
	const struct slice data = {iobuf_new_reserve(bytes), 0, bytes};
	struct file_local *l = &f->local;
	struct log_slot *s;

	if (!encode(f, first, data)) {
		iobuf_put(data.buf);
		return;
	}
	writer_add(b, &(struct new_record){.op = WRITE_DATA, .off = off, .len = bytes, .data = data,
	                                   .due = l->unflushed ? f->v->now + GATHER_FOR : 0,
	                                   .reserved = true});
	s = mem_new(sizeof(*s));
	*s = (struct log_slot){.n = f->blocks.n, .off = off, .bytes = bytes};
	DL_APPEND(l->ring, s);
	l->unflushed = l->unflushed ? l->unflushed : s;
	l->unconfirmed = l->unconfirmed ? l->unconfirmed : s;
	l->unflushed_bytes += bytes;
	l->newest = s->n;
	f->v->stats.logged++;
	file_keep_sizes(f); /* a successor has to know before anything is confirmed (trap L6) */
	file_hurry(f);
}

enum local_obstacle ring_append(struct file *f)
{
	const uint64_t most = intent_log_bytes(f->inode.catalog.block_shift) / RECORD_SHARE;
	struct block *b = block_known(f, BLOCK_LOG);
	struct record *first;
	uint64_t intents, bytes;
	uint32_t off;

	if (!size_is_flushed(f))
		return LOCAL_GROWS;
	if (gate_of_another(f))
		return LOCAL_OTHER_FILE;
	first = first_unlogged(f, most, &intents);
	bytes = intent_record_bytes(intents);
	if (bytes > most)
		return LOCAL_BULK;
	if (!find_place(f, (uint32_t)bytes, &off) || !link_has_room(f, (uint32_t)bytes))
		return LOCAL_SLOW_LINK;
	if (!b || !first || f->lease.phase == PHASE_RECLAIM)
		return LOCAL_NONE;
	if (space_check(f, b->server, block_stale(f, b), bytes) <= 0)
		return LOCAL_NO_SPACE;
	append(f, b, first, off, (uint32_t)bytes);
	return LOCAL_NONE;
}
