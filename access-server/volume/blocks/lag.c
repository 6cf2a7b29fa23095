/* Replicas that are out of sync (traps A5, A8): single blocks by a bit in the stale map, whole servers by a
 * list. Both count for nothing until repair/ has resynced them. */
#include "access-server/volume/blocks/writer.h"

bool lag_unsynced(const struct file *f, server_id_t s)
{
	for (unsigned i = 0; i < f->blocks.unsynced_n; i++)
		if (f->blocks.unsynced[i] == s)
			return true;
	return false;
}

void lag_add_unsynced(struct file *f, server_id_t s)
{
	if (lag_unsynced(f, s))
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
			return;
		}
}

uint8_t stale_mask(struct file *f, uint64_t no, const server_id_t server[REPLICAS])
{
	uint8_t mask = stale_get(&f->blocks.stale, no);

	for (unsigned i = 0; f->blocks.unsynced_n && i < REPLICAS; i++)
		if (lag_unsynced(f, server[i]))
			mask |= (uint8_t)(1u << i);
	return mask;
}

uint8_t block_stale(struct file *f, const struct block *b)
{
	return stale_mask(f, b->no, b->server);
}

/* Turns servers that count for nothing into stale bits of their site. If another replica is stale there too,
 * the file stays unclean, and the next holder recovers it. */
void lag_unsynced_to_stale(struct file *f)
{
	if (f->blocks.unsynced_n && !f->blocks.map) { /* without the map it is not known where they are */
		f->blocks.unclean = true;
		return;
	}
	for (unsigned k = 0; k < f->blocks.unsynced_n; k++) {
		const struct map_server *s = map_find_server(f->blocks.map, f->blocks.unsynced[k]);

		for (unsigned i = 0; s && i < REPLICAS; i++)
			if (f->blocks.site[i] == s->site && stale_set(&f->blocks.stale, 0, BLOCK_ATTR, i) < 0)
				f->blocks.unclean = true;
	}
}

void resync_schedule(struct file *f, nsec_t after)
{
	if (f->lease.mode == LEASE_EXCLUSIVE)
		timer_set_sooner(f->v, &f->blocks.resync_timer, f->v->now + after);
}

/* The server does not have all of the file, for example because its disk is new. The next exclusive holder
 * repairs that, or the background repair does. */
void lag_note_blank(struct file *f, server_id_t server)
{
	lag_add_unsynced(f, server);
	file_report(f, OUTCOME_BLANK);
	f->blocks.wants_repair = true;
	if (f->lease.phase == PHASE_IDLE)
		resync_schedule(f, NSEC_SEC);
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
	if (f->lease.mode != LEASE_EXCLUSIVE || f->lease.phase != PHASE_IDLE)
		return;
	b = block_get(f, no);
	for (unsigned i = 0; i < REPLICAS; i++) {
		stale = block_stale(f, b) >> i & 1;
		if (b->server[i] != server || stale_set(&f->blocks.stale, no, no, i) < 0)
			continue;
		b->bad |= (uint8_t)(1u << i);
		b->only_bad |= (uint8_t)(stale ? 0 : 1u << i);
		resync_schedule(f, 0);
	}
}
