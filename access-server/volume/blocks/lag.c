/* Replicas that are out of sync (traps A5, A8): single blocks by a bit in the stale map, whole servers by a
 * list. Both count for nothing until repair/ has resynced them. */
#include "access-server/volume/blocks/writer.h"
#include "common/topology/stale_servers.h"
#include "common/topology/replica_marks.h"

#define PLACED_MORE 64 /* stale blocks that lag_masks() examines, beyond those that two proofs can leave */
#define RUN_LOOKS_MAX 64 /* blocks of one stale run; their placements stand for those of the others */

static struct replica_marks marks_of(const struct file *f)
{
	struct replica_marks marks = marks_of_map(f->blocks.site, &f->blocks.stale);

	marks.unsealed = f->blocks.unsynced;
	marks.unsealed_n = f->blocks.unsynced_n;
	return marks;
}

bool lag_unsynced(const struct file *f, server_id_t s)
{
	const struct replica_marks marks = marks_of(f);

	return marks_name_server(&marks, s);
}

void lag_add_unsynced(struct file *f, server_id_t s)
{
	for (struct block *b = f->recovery.partial ? f->blocks.table : NULL; b; b = b->hh.next)
		for (unsigned i = 0; i < SLOTS; i++)
			if (b->server[i] == s)
				lag_stand_down(b, i);
	for (unsigned i = 0; i < f->blocks.unsynced_n; i++)
		if (f->blocks.unsynced[i] == s)
			return;
	f->blocks.unsynced =
	    mem_resize(f->blocks.unsynced, f->blocks.unsynced_n + 1, sizeof(*f->blocks.unsynced));
	f->blocks.unsynced[f->blocks.unsynced_n++] = s;
}

void lag_remove_unsynced(struct file *f, server_id_t s)
{
	for (unsigned i = 0; i < f->blocks.unsynced_n; i++)
		if (f->blocks.unsynced[i] == s) {
			f->blocks.unsynced[i] = f->blocks.unsynced[--f->blocks.unsynced_n];
			f->blocks.disk_lost &= f->blocks.unsynced_n > 0;
			return;
		}
}

uint8_t stale_mask(struct file *f, uint64_t no, const server_id_t server[SLOTS])
{
	const struct replica_marks marks = marks_of(f);

	return (uint8_t)marks_behind(&marks, no, server);
}

uint8_t block_stale(struct file *f, const struct block *b)
{
	const uint8_t mask = stale_mask(f, b->no, b->server);

	return b->stands_in ? (uint8_t)((mask & ~b->stands_in) | stale_get(&f->blocks.stale, b->no)) : mask;
}

static bool is_unsynced(const void *f, server_id_t s)
{
	return lag_unsynced(f, s);
}

slot_sets_t lag_synced(const struct file *f)
{
	return slots_left(file_layout(f), is_unsynced, f);
}

bool lag_leaves(const struct file *f, slot_sets_t list)
{
	const struct replica_marks marks = marks_of(f);

	return slot_sets_contain(marks_current_sets(&marks, f->blocks.map, NULL, NULL), list);
}

static bool leaves_replica(const struct file *f)
{
	return lag_leaves(f, slot_subsets(SLOTS_ALL));
}

/* The bits of one block that are on servers in sync. */
static unsigned bits_that_count(struct file *f, uint64_t no, unsigned mask)
{
	server_id_t server[SLOTS];

	if (!file_place(f, no, server))
		return mask;
	for (unsigned i = 0; i < SLOTS; i++)
		if (lag_unsynced(f, server[i]))
			mask &= ~(1u << i);
	return mask;
}

/* A slot is on another server from block to block. So the bits that a proof has set for a server that is out of
 * sync look as if they could be on the last one in sync. Only then are blocks placed one by one. */
slot_sets_t lag_masks(struct file *f, uint64_t first, uint64_t last)
{
	uint64_t left = 2 * (uint64_t)f->v->config.exceptions_max + PLACED_MORE, from = first;
	slot_sets_t masks = slot_set(0);
	struct stale_run run;

	if (!f->blocks.unsynced_n || leaves_replica(f))
		return stale_masks(&f->blocks.stale, first, last);
	while (stale_next(&f->blocks.stale, from, &run) && run.first <= last) {
		if (left-- == 0)
			return masks | stale_masks(&f->blocks.stale, run.first, last);
		masks |= slot_set(bits_that_count(f, run.first, run.mask));
		if (run.first == last)
			break;
		from = run.first + 1;
	}
	return masks;
}

static bool run_lacks_replica(struct file *f, const struct stale_run *run)
{
	server_id_t server[SLOTS];

	for (uint64_t k = 0; k < RUN_LOOKS_MAX && k <= run->last - run->first; k++)
		if (file_place(f, run->first + k, server) && stale_mask(f, run->first + k, server) == SLOTS_ALL)
			return true;
	return false;
}

bool lag_lacks_replica(struct file *f)
{
	const struct stale_map *stale = &f->blocks.stale;

	if (leaves_replica(f))
		return false;
	for (unsigned k = 0; k < stale->n; k++)
		if (run_lacks_replica(f, &stale->runs[k]))
			return true;
	return false;
}

static int mark(struct file *f, uint64_t first, uint64_t last, unsigned i)
{
	slot_sets_t allowed = 0;

	FOR_EACH_SLOT_SET(mask, slot_subsets(file_slots(f)))
		if (mask != file_slots(f) &&
		    (slots_count(mask) == 1 || slots_contain(file_slots(f) & ~mask, file_listed(f))))
			allowed |= slot_set(mask);
	return stale_add(&f->blocks.stale, first, last, i, allowed);
}

bool lag_gets_relief(const struct file *f, server_id_t id)
{
	const struct map *newest = f->v->rpc.newest;
	const struct map_server *full = map_find_server(f->blocks.map, id);

	if (!newest || f->v->env->levels.cluster < LEVEL_MOVE_REFUSED)
		return false;
	for (const struct map_server *s = newest->server; s < newest->server + newest->servers; s++)
		if (s->site == full->site && !map_find_server(f->blocks.map, s->id))
			return true;
	return !map_find_server(newest, full->id);
}

/* True if that server is drained, and the file lags on a full one that a move would relieve. An unclean file
 * does not move (trap B18). Until it has moved, the two marks leave some blocks one replica to read. */
static bool only_move_helps(struct file *f, server_id_t missing)
{
	const struct map *map = f->blocks.map, *newest = f->v->rpc.newest;
	const struct replica_marks marks = marks_of_map(f->blocks.site, &f->blocks.stale);

	if (f->recovery.partial || !newest || map_find_server(newest, missing))
		return false;
	for (const struct map_server *s = map->server; s < map->server + map->servers; s++)
		if (s->id != missing && slots_in_site(f->blocks.site, s->site) & marks_partly_behind(&marks) &&
		    peer_get(f->v, s->id)->full_until && lag_gets_relief(f, s->id))
			return true;
	return false;
}

/* Beside a lost disk, the replica that is left may be the only one (trap A8). The mark covers the disk's whole
 * site, so until the repair it also hides good copies on that site's other servers. */
static bool mark_unsynced(struct file *f, uint64_t first, uint64_t last, unsigned i, bool is_lost)
{
	if (mark(f, first, last, i) == 0)
		return true;
	return is_lost && !file_list_varies(f) && f->v->env->levels.cluster >= LEVEL_ONE_COPY &&
	       stale_add_beside(&f->blocks.stale, first, last, i) == 0;
}

/* Turns servers that count for nothing into stale bits of their site, or names them. If too few replicas are
 * left, the file stays unclean, and the next holder recovers it. */
static void unsynced_to_stale(struct file *f)
{
	const bool named = file_list_varies(f) && !sites_distinct(f->blocks.site);

	if (f->blocks.unsynced_n && !f->blocks.map) { /* without the map it is not known where they are */
		f->blocks.unclean = true;
		return;
	}
	for (unsigned k = 0; k < f->blocks.unsynced_n; k++) {
		const struct map_server *s = map_find_server(f->blocks.map, f->blocks.unsynced[k]);
		const bool is_lost = f->blocks.disk_lost || only_move_helps(f, f->blocks.unsynced[k]);

		if (s && named)
			stale_add_server(&f->blocks.stale, s->id);
		for (unsigned i = 0; s && !named && i < SLOTS; i++)
			if (f->blocks.site[i] == s->site && !mark_unsynced(f, 0, BLOCK_ATTR, i, is_lost))
				f->blocks.unclean = true;
	}
	if (named && f->blocks.unsynced_n && !stale_drop_implied(&f->blocks.stale, file_layout(f), f->ino))
		f->blocks.unclean = true;
}

static bool is_server(const void *id, server_id_t other)
{
	return *(const server_id_t *)id == other;
}

void lag_do_without(struct file *f, server_id_t s)
{
	struct stale_map rest;

	if (f->blocks.unclean || lag_unsynced(f, s) ||
	    __builtin_popcount(slots_left(file_layout(f), is_server, &s)) == 1)
		return;
	stale_copy(&rest, &f->blocks.stale);
	for (unsigned k = 0; k < f->blocks.unsynced_n; k++)
		stale_add_server(&rest, f->blocks.unsynced[k]);
	stale_add_server(&rest, s);
	if (stale_drop_implied(&rest, file_layout(f), f->ino)) {
		rest.servers_n = f->blocks.stale.servers_n;
		lag_keep(f, &rest);
		lag_add_unsynced(f, s);
		resync_schedule(f, NSEC_SEC);
	}
	stale_fini(&rest);
}

/* Repair splits runs of stale blocks, and a release has room for so many runs. If they do not fit, the next
 * holder has to find out. */
void lag_prepare_release(struct file *f)
{
	unsynced_to_stale(f);
	if (!f->blocks.unclean && !stale_coarsen(&f->blocks.stale, STALE_RUNS_MAX))
		f->blocks.unclean = true;
}

bool lag_release_is_clean(struct file *f)
{
	struct stale_map before;
	bool clean;

	if (f->blocks.unclean)
		return false;
	stale_copy(&before, &f->blocks.stale);
	lag_prepare_release(f);
	clean = !f->blocks.unclean;
	f->blocks.unclean = false;
	lag_keep(f, &before);
	stale_fini(&before);
	return clean;
}

/* If every possible block is stale, a server of that site did not count when the file was given back. Then
 * all servers of the site are proven again. */
bool lag_spread_runs(struct file *f)
{
	const struct map *map = f->blocks.map;
	bool any = false;

	for (unsigned k = 0; k < f->blocks.stale.servers_n; k++)
		lag_add_unsynced(f, f->blocks.stale.servers[k]);
	stale_clear_servers(&f->blocks.stale);
	for (unsigned i = 0; i < SLOTS; i++) {
		if (!stale_whole(&f->blocks.stale, i))
			continue;
		any = true;
		f->blocks.disk_lost |= !stale_is_plain(&f->blocks.stale);
		stale_clear(&f->blocks.stale, 0, BLOCK_ATTR, i);
		for (unsigned k = map->servers; k-- > 0;)
			if (map->server[k].site == f->blocks.site[i])
				lag_add_unsynced(f, map->server[k].id);
	}
	return !any || !file_list_varies(f) || leaves_replica(f);
}

void lag_reset(struct file *f)
{
	stale_fini(&f->blocks.stale);
	stale_init(&f->blocks.stale);
	f->blocks.unclean = false;
}

void lag_decode(struct file *f, struct span stale)
{
	if (stale_decode(&f->blocks.stale, stale.p, stale.len) == 0)
		return;
	vol_log(f->v, "volume.stale_map", "file=%" PRIu64 " stale map unreadable: recovering", f->ino);
	f->blocks.unclean = true;
}

void lag_keep(struct file *f, const struct stale_map *stale)
{
	stale_fini(&f->blocks.stale);
	stale_copy(&f->blocks.stale, stale);
}

void lag_set_unclean(struct file *f, bool unclean)
{
	f->blocks.unclean = unclean;
}

bool lag_mark_stale(struct file *f, uint64_t no, unsigned i)
{
	return stale_get(&f->blocks.stale, no) >> i & 1 || mark(f, no, no, i) == 0;
}

bool lag_mark_lacking(struct file *f, uint64_t no, unsigned i)
{
	struct block *b = block_find(f, no);

	if (b)
		b->only_bad &= (uint8_t)~(1u << i);
	return stale_get(&f->blocks.stale, no) >> i & 1 || mark_unsynced(f, no, no, i, f->blocks.disk_lost);
}

void lag_resynced(struct file *f, uint64_t no, unsigned i, struct version at)
{
	struct block *b = block_find(f, no);
	const uint8_t others = (uint8_t)~(1u << i);

	stale_clear(&f->blocks.stale, no, no, i);
	if (!b)
		return;
	b->durable[i] = at;
	b->sent[i] = at.epoch == f->lease.epoch ? at.n : 0;
	b->sent_at[i] = f->v->now;
	b->want_stale &= others;
	b->ahead &= others;
	b->no_space &= others;
	b->only_bad &= others;
}

void lag_set_bad(struct block *b, unsigned i, bool bad)
{
	b->bad = (uint8_t)(bad ? b->bad | 1u << i : b->bad & ~(1u << i));
}

void resync_cancel(struct file *f)
{
	timer_stop(f->v, &f->blocks.resync_timer);
}

void resync_schedule(struct file *f, nsec_t after)
{
	if (f->lease.mode == LEASE_EXCLUSIVE)
		timer_set_sooner(f->v, &f->blocks.resync_timer, f->v->now + after);
}

void lag_note_lost_disk(struct file *f)
{
	f->blocks.disk_lost = true;
}

/* The server does not have all of the file, for example because its disk is new. */
void lag_note_blank(struct file *f, server_id_t server)
{
	lag_add_unsynced(f, server);
	lag_note_lost_disk(f);
	file_report(f, OUTCOME_BLANK);
}

/* Only the holder of the exclusive lease can resync. A background repair would give that up for this very
 * reader, each time before it has done anything (trap A8). */
void lag_note_stuck(struct file *f)
{
	if (f->lease.mode == LEASE_SHARED && !file_is_snapshot(f))
		file_report(f, OUTCOME_ACQUIRE);
}

/* A recall waits for the block's records, and they may need this replica. */
static bool may_note_bad(struct file *f, uint64_t no)
{
	const enum file_phase phase = f->lease.phase;
	const struct block *b = block_find(f, no);

	if (phase == PHASE_INVAL || phase == PHASE_DRAIN || phase == PHASE_SETTLE)
		return b && b->records;
	return f->lease.mode == LEASE_EXCLUSIVE && phase == PHASE_IDLE;
}

/* A page on that server has a wrong checksum. The replica is stale until the whole block was copied. Under a
 * shared lease that is not possible, but the server itself remembers the page. */
void lag_note_bad(struct file *f, uint64_t no, server_id_t server, uint32_t page)
{
	struct block *b;
	bool stale;

	if (unreadable_has(f, no, page))
		return;
	vol_log(f->v, "volume.bad_page", "file=%" PRIu64 " block=%" PRIu64 " server=%u", f->ino, no, server);
	if (!may_note_bad(f, no))
		return;
	b = block_get(f, no);
	for (unsigned i = 0; i < SLOTS; i++) {
		stale = block_stale(f, b) >> i & 1;
		if (b->server[i] != server || (!stale && (block_stale(f, b) | 1u << i) == SLOTS_ALL) ||
		    mark(f, no, no, i) < 0)
			continue;
		b->bad |= (uint8_t)(1u << i);
		b->only_bad |= (uint8_t)(stale ? 0 : 1u << i);
		resync_schedule(f, 0);
	}
}
