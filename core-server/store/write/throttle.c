/* A change does not say whether somebody waits for it. So the store assumes that for a file with little
 * outstanding, and everything else is bulk. Three things keep bulk out of the way:
 *
 * - Order. Admission and journal are fair queues, with a flow for each file.
 * - A window. What the disk has been given cannot be overtaken, and a sync waits for all of it. So only so
 *   much bulk is on its way that a commit takes a few times as long as on the idle disk. If the data is apart,
 *   the journal's disk tells nothing of the queue before the data's, in which reads wait (trap D3). Large data
 *   is then timed by itself, from its admission until it is durable.
 * - Kept room. Memory and journal are free again only when a checkpoint ends, which may take seconds. Bulk
 *   leaves an eighth of both. A file can take no more of that than it leaves to others. */
#include "core-server/store/state.h"

#define LITTLE_SHARE 8u                /* of config.window_bytes */
#define COMMIT_TIMES 8                 /* a commit beside bulk may take so many idle ones, ... */
#define DATA_TIMES 3                   /* (large data that is apart: so many of its own) */
#define COMMIT_MORE (5 * NSEC_MSEC)    /* ... and this */
#define ALONE_TIMES 4                  /* so many times that if nobody has waited beside bulk ... */
#define ALONE_AFTER (10 * NSEC_SEC)    /* ... for so long */
#define SMALL_RECORD (16 * PAGE_BYTES)

static uint64_t memory_held(const struct store *s)
{
	return s->journal.memory + s->writes.admitted_bytes + s->index.dirty_bytes;
}

/* --- who is waited for --- */

/* Bytes that are left where only the kept room is. UINT64_MAX: there is more. */
static uint64_t kept_left(uint64_t used, uint64_t bytes)
{
	return used < room_for_bulk(bytes) ? UINT64_MAX : bytes - MIN(used, bytes);
}

/* False: the file has had its part. */
static bool take_kept(struct op *op)
{
	const struct store *s = op->store;
	struct file_room *f = &op->file->room;
	uint64_t left = MIN(kept_left(memory_held(s), s->config.cache_bytes),
	                    kept_left(s->journal.used, s->journal.bytes));

	if (left == UINT64_MAX)
		return true;
	if (f->round != s->checkpoints.ended)
		f->taken = 0;
	f->round = s->checkpoints.ended;
	if (f->taken > left)
		return false;
	f->taken += op->cost;
	return true;
}

static void hurry(struct store *s, struct file *f)
{
	f->room.waited_seq = s->writes.submit_seq;
	fair_hurry(&s->writes.queue, f->id);
	fair_hurry(&s->writes.ready, f->id);
}

void room_judge(struct op *op)
{
	struct store *s = op->store;
	struct file *f = op->file;

	op->room.priority = PRIORITY_BACKGROUND;
	if (op->req->background)
		return;
	op->room.priority = PRIORITY_BEHIND;
	op->room.counted = true;
	f->room.outstanding += op->cost;
	if (f->room.outstanding > s->config.window_bytes / LITTLE_SHARE || !take_kept(op))
		return;
	op->room.little = true;
	hurry(s, f);
	if (s->writes.room.flying[LANE_BULK])
		s->writes.room.shared_until = s->config.now(s->config.ctx) + ALONE_AFTER;
}

void store_hurry(struct store *s, file_id_t file)
{
	struct file *f;

	HASH_FIND(hh, s->index.files, &file, sizeof(file), f);
	if (!f || !f->refs)
		return;
	hurry(s, f);
	store_kick(s);
}

enum priority room_priority(const struct op *op)
{
	return op->seq <= op->file->room.waited_seq ? PRIORITY_WAITED : op->room.priority;
}

/* --- admission --- */

static uint64_t window_of(const struct store *s, enum lane lane)
{
	const struct room *r = &s->writes.room;

	if (lane == LANE_WAITED)
		return s->config.window_bytes;
	return MAX(r->window, r->alone ? s->config.window_bytes : s->config.window_bytes / 2);
}

/* Changes that wait for a full disk would keep the window shut for those that need no space, or free some. */
static bool window_open(const struct store *s, enum lane lane)
{
	return s->writes.room.flying[lane] < window_of(s, lane) || (s->writes.no_space && !store_growing(s));
}

/* A change that is huge for the cache counts as less: beside others that come and go it would never fit. */
static bool memory_fits(const struct store *s, enum lane lane, uint64_t cost)
{
	uint64_t bytes = s->config.cache_bytes;

	return memory_held(s) + MIN(cost, bytes / 4) <= (lane == LANE_BULK ? room_for_bulk(bytes) : bytes);
}

bool room_admit(struct op *op)
{
	struct store *s = op->store;
	enum lane lane = room_priority(op) == PRIORITY_WAITED ? LANE_WAITED : LANE_BULK;

	if (!window_open(s, lane)) {
		s->writes.room.window_full |= lane == LANE_BULK;
		return false;
	}
	if (!memory_fits(s, lane, op->cost)) {
		s->writes.room.memory_full = true;
		if (checkpoint_useful(s))
			checkpoint_want(s);
		return false;
	}
	op->room.lane = lane;
	if (s->disk->data_apart)
		op->room.admitted_at = s->config.now(s->config.ctx);
	s->writes.room.flying[lane] += op->cost;
	return true;
}

void room_leave(struct op *op)
{
	if (op->room.counted)
		op->file->room.outstanding -= op->cost;
	if (op->room.lane != LANE_NONE)
		op->store->writes.room.flying[op->room.lane] -= op->cost;
}

uint64_t room_journal_kept(const struct op *op)
{
	uint64_t bytes = op->store->journal.bytes;

	return room_priority(op) == PRIORITY_WAITED ? 0 : bytes - room_for_bulk(bytes);
}

/* --- the window --- */

/* Alone, bulk has the window wider: each commit costs it a sync, and a spinning disk two seeks. */
static bool alone(const struct store *s)
{
	nsec_t now = s->config.now(s->config.ctx), read_at = s->reads.waited_at;

	return now >= s->writes.room.shared_until && (!read_at || now - read_at >= ALONE_AFTER);
}

static bool batch_has_bulk(const struct store *s)
{
	const struct op *op;

	DL_FOREACH(s->writes.batch.ops, op)
		if (op->room.lane == LANE_BULK)
			return true;
	return false;
}

/* How long the batch's oldest large data has been on its way. */
static nsec_t data_took(const struct store *s)
{
	const nsec_t now = s->config.now(s->config.ctx);
	const struct op *op;
	nsec_t oldest = now;

	DL_FOREACH(s->writes.batch.ops, op)
		if (op->writes)
			oldest = MIN(oldest, op->room.admitted_at);
	return now - oldest;
}

/* The data's disk counts as idle with the narrowest window, and only then may it turn out to be slower. */
static void time_data(struct store *s, nsec_t took)
{
	struct room *r = &s->writes.room;
	const bool narrowest = r->window <= (r->alone ? s->config.window_bytes : s->config.window_bytes / 2);

	r->idle_data = r->idle_data ? MIN(took, r->idle_data + (narrowest ? r->idle_data / 8 : 0)) : took;
}

void room_time_commit(struct store *s, nsec_t took)
{
	struct room *r = &s->writes.room;
	const bool apart = s->disk->data_apart && s->writes.batch.data;
	nsec_t aim = COMMIT_TIMES * r->idle_commit + COMMIT_MORE;
	uint64_t window = window_of(s, LANE_BULK);

	if (apart) {
		took = data_took(s);
		time_data(s, took);
		aim = DATA_TIMES * r->idle_data + COMMIT_MORE;
	}
	r->alone = alone(s);
	if (r->alone)
		aim *= ALONE_TIMES;
	if (!r->flying[LANE_BULK]) {
		/* One slow commit says little, a fast one much. */
		if (r->flying[LANE_WAITED] <= SMALL_RECORD && !apart)
			r->idle_commit = r->idle_commit ? MIN(took, r->idle_commit + r->idle_commit / 8) : took;
	} else if (took > aim) {
		r->window = MAX(window / 2, window * (uint64_t)aim / (uint64_t)took);
	} else if (r->window_full && batch_has_bulk(s)) {
		/* Records of small writes have a bound, so they tell nothing of a wider window. */
		uint64_t most = s->writes.batch.data ? s->config.cache_bytes / 2 : s->config.window_bytes;

		r->window = MAX(window, MIN(window + window / 8, most));
		r->window_full = false;
	}
}
