/* How fast a checkpoint writes home. Done all at once, every commit beside it would wait behind a queue of
 * random writes. So the pages go out as the room for the next checkpoint fills, to be done when half of it
 * is full (as PostgreSQL does, see its checkpoint_completion_target), or after some seconds. Whoever waits
 * for the checkpoint has it at once.
 *
 * It yields to reads: while they come it takes a minute, and hurries only as far as new writes need room. */
#include "core-server/store/state.h"

#define KEPT_SHARE 8u /* of memory and journal is kept for changes that somebody waits for */
#define LONGEST (5 * NSEC_SEC)
#define LONGEST_YIELDING (60 * NSEC_SEC)
#define READ_LATELY (20 * NSEC_MSEC)
#define WRITTEN_LATELY (5 * NSEC_MSEC)

uint64_t room_for_bulk(uint64_t bytes)
{
	return bytes - bytes / KEPT_SHARE;
}

/* Somebody waits for room. */
static bool urgent(const struct store *s)
{
	return s->writes.room.memory_full || s->journal.full || (s->writes.no_space && !store_growing(s)) ||
	       s->checkpoints.waiters || s->space.refused;
}

/* Not if much was deleted: people look whether it is free. */
static bool yields(const struct store *s, const struct pace *p, nsec_t now)
{
	nsec_t read_at = s->reads.waited_at;

	return read_at && now - read_at < READ_LATELY && !p->frees_much && s->space.deleted < MUCH_DELETED;
}

static bool being_written(const struct store *s, nsec_t now)
{
	return s->writes.ops_n || (!s->journal.sealed && now - s->journal.written < WRITTEN_LATELY);
}

static uint64_t memory_used(const struct store *s)
{
	return s->journal.memory + s->index.dirty_bytes;
}

void pace_start(struct store *s, struct pace *p)
{
	*p = (struct pace){
		.journal = s->journal.used,
		.memory = memory_used(s),
		.frees_much = s->space.deleted >= MUCH_DELETED,
		.at = s->config.now(s->config.ctx),
	};
}

/* The share of `all` that corresponds to `used`, if half of `room` is the whole. */
static uint64_t share(uint64_t all, uint64_t used, uint64_t room)
{
	return used >= room / 2 ? all : (uint64_t)((double)all * (double)used / (double)(room / 2));
}

static uint64_t grown(uint64_t now, uint64_t before)
{
	return now > before ? now - before : 0;
}

static uint64_t due_for_room(const struct store *s, const struct pace *p, size_t pages)
{
	uint64_t journal = room_for_bulk(s->journal.bytes - JOURNAL_FIRST);
	uint64_t memory = room_for_bulk(s->config.cache_bytes);

	if (s->journal.used > s->journal.bytes / 4 * 3)
		return pages;
	return MAX(share(pages, grown(s->journal.used, p->journal), grown(journal, p->journal)),
	           share(pages, grown(memory_used(s), p->memory), grown(memory, p->memory)));
}

size_t pace_due(const struct store *s, struct pace *p, size_t pages, size_t begun)
{
	nsec_t now = s->config.now(s->config.ctx);
	bool yielding = yields(s, p, now);
	uint64_t due;

	if (yielding)
		p->timed = MAX(p->timed, (double)begun);
	p->timed += (double)pages * (double)(now - p->at) / (double)(yielding ? LONGEST_YIELDING : LONGEST);
	p->at = now;
	if (urgent(s))
		return pages;
	due = MIN((uint64_t)p->timed, pages);
	return yielding && !being_written(s, now) ? due : MAX(due, due_for_room(s, p, pages));
}
