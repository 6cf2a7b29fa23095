/* Blocks that left (trap A4): where a site gets or loses core servers, some blocks of a file go to another one,
 * and the rest of the file stays. What is left here of those counts for nothing, and is deleted.
 *
 * The catalog says where the file lies (q_files, a linearizable read): by the map that places it now, and by
 * the newest, for which a lease holder may be copying blocks here in advance. What lies elsewhere by both
 * may go, unless somebody counts on it. That could only be a holder who makes a replica here, and finds that
 * this block is good already. It asks for a seal first, so:
 * - it is over if the seal rose since the catalog was asked;
 * - while the file is held in the epoch of the seal, only what this server knows to have met with writes
 *   alone in that epoch is touched (only_written). A restart forgets that, and a guest's epoch may last for
 *   months. If the catalog says that no later map exists, no seal before the question was for a move, so only
 *   one after it counts (trap B18);
 * - a seal waits for every drop under way, and none begins behind it.
 * Before the first drop the record names the map, so that nobody is answered who goes by an older one.
 *
 * `tidy` in the record says that nothing is left to go by that map: the catalog need not answer again.
 *
 * An install may bring a block that belongs elsewhere, so all blocks have to be looked at after the last one.
 * That is put off while a file is repaired: each look would only be followed by the next. But on a full
 * disk the repair waits for the space. */
#include "common/topology/capacity.h"
#include "common/topology/quorums.h"
#include "core-server/replica/internal.h"

#define REPAIR_OVER (5 * NSEC_SEC)  /* without an install */
#define FETCH_BLOCKS 128u
#define PUT_OFF_MAX (600 * NSEC_SEC)

struct tidy {
	file_id_t file;
	uint64_t map, seal;       /* of its record when the catalog was asked; then of the placement told */
	uint64_t place, newest;
	uint16_t site[SLOTS];
	bool held;
	bool no_later_map;
	bool began, recorded;
	bool more;                /* something stays: in use, or placed here by the newest map only */
	uint64_t next;
};

void tidy_note_install(struct replica *r, file_id_t file)
{
	nsec_t now = r->env->now(r->env);
	struct tidy_repair *p = r->tidy.repair;

	for (unsigned i = 1; i < TIDY_REPAIRS && p->file != file; i++)
		if (r->tidy.repair[i].file == file || r->tidy.repair[i].last < p->last)
			p = &r->tidy.repair[i];
	if (p->file != file || now >= p->last + REPAIR_OVER)
		*p = (struct tidy_repair){.file = file, .since = now};
	p->last = now;
}

static bool put_off(struct replica *r, file_id_t file)
{
	nsec_t now = r->env->now(r->env);
	struct store_space space;

	for (struct tidy_repair *p = r->tidy.repair; p < r->tidy.repair + TIDY_REPAIRS; p++) {
		if (p->file != file || now >= p->last + REPAIR_OVER)
			continue;
		store_get_space(r->store, &space);
		if (now < p->since + PUT_OFF_MAX && capacity_for_moves(space.total, space.free) > 0)
			return true;
		p->since = now;
	}
	return false;
}

void tidy_add(struct replica *r, const uint8_t *a, uint64_t map, uint64_t seal)
{
	uint64_t id = get_u64le(a);
	struct tidy t = {
		.file = id & ~((uint64_t)Q_FILES_LEFT << Q_FILES_WHAT_SHIFT),
		.map = map,
		.seal = seal,
		.place = get_u64le(a + 8),
		.newest = get_u64le(a + 16),
		.held = id >> Q_FILES_WHAT_SHIFT == Q_FILES_HELD,
	};

	for (unsigned i = 0; i < SITES_WANTED; i++)
		t.site[i] = get_u16le(a + 24 + 2 * i);
	t.no_later_map = t.newest == 0;
	if (t.no_later_map)
		t.newest = (uint32_t)t.place;
	if (put_off(r, t.file))
		return; /* the next walk over all files finds it again */
	r->tidy.list = mem_resize(r->tidy.list, r->tidy.n + 1, sizeof(t));
	r->tidy.list[r->tidy.n++] = t;
}

static void end_file(struct replica *r)
{
	if (r->tidy.file)
		file_release(r->tidy.file);
	r->tidy.file = NULL;
	r->tidy.fetched = 0;
	if (++r->tidy.at < r->tidy.n)
		return;
	mem_free(r->tidy.list);
	r->tidy.list = NULL;
	r->tidy.n = r->tidy.at = 0;
}

/* --- maps --- */

static void on_map(struct session_call *call, const struct msg *m)
{
	struct replica *r = container_of(call, struct replica, tidy.call);
	struct map *map;

	r->tidy.asking = false;
	if (m == NULL || m->type != MSG_TYPE_r_bytes || m->r_bytes.status != STATUS_OK ||
	    map_decode(m->r_bytes.bytes.p, m->r_bytes.bytes.len, &map) != 0) {
		end_file(r); /* the next walk over all files finds it again */
		return;
	}
	r->tidy.used = (r->tidy.used + 1) % TIDY_MAPS;
	map_free(r->tidy.map[r->tidy.used]);
	r->tidy.map[r->tidy.used] = map;
}

/* NULL: not known yet, and asked for. */
static const struct map *map_of(struct replica *r, uint64_t version)
{
	struct msg m = {.type = MSG_TYPE_q_map};

	for (unsigned i = 0; i < TIDY_MAPS; i++)
		if (r->tidy.map[i] && r->tidy.map[i]->version == version)
			return r->tidy.map[i];
	m.q_map.map = version;
	r->tidy.asking = true;
	r->tidy.call.done = on_map;
	session_call(r->catalog, &r->tidy.call, &m);
	return NULL;
}

/* --- blocks --- */

static bool lies_here(const struct replica *r, const struct tidy *t, const struct map *m, uint64_t block)
{
	server_id_t server[SLOTS];
	uint16_t site[SLOTS];

	memcpy(site, t->site, sizeof(site));
	if (map_place(m, map_slots(m, site), t->file, block, server) < 0)
		return false;
	return slot_of_server(server, r->config.server) < SLOTS;
}

/* The catalog's answer is still true, and nobody counts on what is here. The file need not be complete here: a
 * move that has filled this disk goes on only when what a newer map has elsewhere is gone. */
static bool may_drop(const struct tidy *t, const struct file_state *f)
{
	return !f->gone && f->exists && f->rec.seal == t->seal && f->rec.map == t->map &&
	       (!t->held || f->only_written || (t->no_later_map && f->asked_since_seal));
}

/* Installs that are not durable yet are not listed, and may bring blocks that belong elsewhere. Writes do
 * not. */
static bool installing(const struct file_state *f)
{
	const struct block_state *b;
	const struct change *c;

	for (b = f->blocks; b != NULL; b = b->hh.next)
		DL_FOREACH(b->changes, c)
			if (c->kind == CHANGE_INSTALL || c->kind == CHANGE_KEEP)
				return true;
	return false;
}

static bool begin(struct replica *r, struct tidy *t)
{
	struct file_state *f = file_get(r, t->file);

	if (f == NULL || f->leaving || !may_drop(t, f))
		return false;
	if (t->place != f->rec.map && (placement_moved(t->place) != placement_moved(f->rec.map) ||
	                               file_take_placement(r, f, t->place) != STATUS_OK))
		return false;
	t->map = t->place;
	t->began = true;
	t->more = installing(f);
	file_hold(f);
	r->tidy.file = f;
	r->tidy.installs = f->installs;
	return true;
}

static void drop(struct replica *r, struct tidy *t, uint64_t block)
{
	struct file_state *f = r->tidy.file;
	struct change *c;

	if (!t->recorded)
		(void)file_submit_record(r, f);
	t->recorded = true;
	c = change_new(r, f, CHANGE_DROP);
	c->req.op = STORE_DROP;
	c->req.version = VERSION_NONE;
	TRACE("tidy.drop file block map", f->file, block, t->map, 0);
	scrub_note_dropped(r, f->file, block);
	c->req.background = true;
	change_submit(c, block);
}

/* False: that was the last block. */
static bool look(struct replica *r, struct tidy *t, const struct map *now, const struct map *newest)
{
	struct store_block b;
	uint64_t block;

	if (!store_next_block(r->store, t->file, t->next, &block, &b))
		return false;
	t->next = block + 1;
	if (!lies_here(r, t, now, block)) {
		if (lies_here(r, t, newest, block) || block_find(r->tidy.file, block) != NULL)
			t->more = true;
		else
			drop(r, t, block);
	}
	return block != BLOCK_ATTR;
}

struct next_blocks {
	uint64_t block[FETCH_BLOCKS];
	unsigned n;
};

static bool note_block(void *ctx, uint64_t block, const struct store_block *b UNUSED)
{
	struct next_blocks *next = ctx;

	next->block[next->n++] = block;
	return next->n < FETCH_BLOCKS;
}

/* Applying a drop reads all page tables of its block. */
static void fetch_leaving(struct replica *r, const struct tidy *t, const struct map *now)
{
	struct next_blocks next = {.n = 0};

	store_walk_blocks(r->store, t->file, t->next, BLOCK_ATTR, note_block, &next);
	for (unsigned i = 0; i < next.n; i++)
		if (!lies_here(r, t, now, next.block[i]))
			store_fetch_block(r->store, &r->tidy.tables.fetch, t->file, next.block[i]);
}

/* False: the next block waits for the index. */
static bool may_look(struct replica *r, const struct tidy *t, const struct map *now)
{
	struct prefetch *records = &r->tidy.records, *tables = &r->tidy.tables;

	if (r->tidy.fetched == 0 && !tables->begun) {
		if (prefetch_begins(r, records))
			store_fetch_walk(r->store, &records->fetch, t->file, t->next, BLOCK_ATTR, FETCH_BLOCKS);
		if (!prefetch_ends(records))
			return false;
		if (!prefetch_begins(r, tables))
			return true;
		fetch_leaving(r, t, now);
		r->tidy.fetched = FETCH_BLOCKS;
	}
	if (!prefetch_ends(tables))
		return false;
	r->tidy.fetched -= r->tidy.fetched > 0;
	return true;
}

static void finish(struct replica *r, const struct tidy *t)
{
	struct file_state *f = r->tidy.file;

	if (t->more || f->installs != r->tidy.installs)
		return;
	file_set_tidy(f);
	(void)file_submit_record(r, f);
}

nsec_t tidy_tick(struct replica *r, nsec_t now)
{
	if (r->tidy.n == 0 || r->tidy.asking || r->disk_failed)
		return NSEC_NEVER;
	for (unsigned n = 0; n < TIDY_BLOCKS && r->tidy.n > 0; n++) {
		struct tidy *t = &r->tidy.list[r->tidy.at];
		const struct map *by = map_of(r, (uint32_t)t->place);
		const struct map *newest = by ? map_of(r, t->newest) : NULL;

		if (!newest)
			return NSEC_NEVER;
		if (r->n_changes >= CHANGES_MAX / 2)
			return now + NSEC_MSEC;
		if (!t->began ? !begin(r, t) : !may_drop(t, r->tidy.file)) {
			end_file(r);
		} else if (!may_look(r, t, by)) {
			return NSEC_NEVER;
		} else if (!look(r, t, by, newest)) {
			finish(r, t);
			end_file(r);
		}
	}
	file_put_idle(r, NULL);
	return r->tidy.n > 0 ? now + NSEC_MSEC : NSEC_NEVER;
}

void tidy_stop(struct replica *r)
{
	if (r->tidy.asking)
		session_cancel(r->catalog, &r->tidy.call);
	r->tidy.asking = false;
	while (r->tidy.n > 0)
		end_file(r);
	for (unsigned i = 0; i < TIDY_MAPS; i++) {
		map_free(r->tidy.map[i]);
		r->tidy.map[i] = NULL;
	}
}
