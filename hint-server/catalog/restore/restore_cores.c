/* The core servers of a restore: finds them, fences them, reads their lists side by side, and records them. */
#include "hint-server/catalog/classes.h"
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/records/db.h"
#include "hint-server/catalog/restore/restore_private.h"

static unsigned place_of(const struct restore *r, server_id_t id)
{
	unsigned low = 0, high = r->cores;

	while (low < high) {
		const unsigned mid = low + (high - low) / 2;

		if (r->core[mid].server.id < id)
			low = mid + 1;
		else
			high = mid;
	}
	return low;
}

struct restore_core *cores_find(const struct restore *r, server_id_t id)
{
	const unsigned at = place_of(r, id);

	return at < r->cores && r->core[at].server.id == id ? &r->core[at] : NULL;
}

static int ask(struct restore *r, const struct restore_core *k, enum inventory_word word, const uint64_t *args,
               unsigned n, struct cursor *answer)
{
	struct inventory_bytes q = {0};
	struct span bytes = {0};
	int rc;

	*inventory_grow(&q, 1) = (uint8_t)word;
	for (unsigned i = 0; i < n; i++)
		inventory_put_u64(&q, args[i]);
	rc = r->ops->ask(r->ctx, k->server.id, k->server.addr, (struct span){q.p, (uint32_t)q.len}, &bytes);
	mem_free(q.p);
	*answer = (struct cursor){bytes.p, rc < 0 ? 0 : bytes.len, false};
	if (rc == -EBUSY)
		restore_fail(r, rc, "core server %u has a session, so the cluster still has a catalog: see "
		             "distcloud status", k->server.id);
	else if (rc < 0 && word != INVENTORY_MEET)
		restore_fail(r, rc, "core server %u has stopped answering (%s): repeat the command",
		             k->server.id, err_text(rc));
	return rc;
}

static void check_answer(struct restore *r, const struct restore_core *k, bool good)
{
	if (!good)
		restore_fail(r, ERR_CORRUPT, "core server %u answers nonsense: stop it, and repeat the command",
		             k->server.id);
}

/* --- finding them --- */

static void learn(struct restore *r, const struct map_server *s, uint64_t by_map)
{
	const unsigned at = place_of(r, s->id);

	if (!cores_find(r, s->id)) {
		r->core = mem_resize(r->core, r->cores + 1, sizeof(*r->core));
		memmove(r->core + at + 1, r->core + at, (r->cores++ - at) * sizeof(*r->core));
		r->core[at] = (struct restore_core){0};
	}
	if (by_map < r->core[at].by_map)
		return;
	r->core[at].server = *s;
	r->core[at].by_map = by_map;
}

static void learn_from_maps(struct restore *r)
{
	for (unsigned at = 0; at < r->maps; at++)
		for (unsigned i = 0; i < r->map[at]->servers; i++)
			learn(r, &r->map[at]->server[i], r->map_was[at]);
}

/* A drained server is in no new map, so only its record has its address. */
static void learn_from_records(struct restore *r)
{
	struct catalog_server s = {0};

	while (catalog_server_next(r->c, s.id, &s)) {
		struct map_server server = {.id = s.id, .site = s.site, .class = catalog_class(r->c, s.id)};

		memcpy(server.addr, s.addr, sizeof(server.addr));
		memcpy(server.machine, s.machine, sizeof(server.machine));
		if (s.kind == SERVER_CORE)
			learn(r, &server, r->c->meta.map);
	}
}

static void fetch_maps(struct restore *r, const struct restore_core *k)
{
	uint64_t from = r->c->meta.map + 1;
	struct cursor c;
	struct map *m;

	while (r->rc == 0 && ask(r, k, INVENTORY_MAPS, &from, 1, &c) == 0 && c.left > 0) {
		while (r->rc == 0 && c.left > 0) {
			const struct span bytes = cursor_span(&c);

			check_answer(r, k, !c.bad && map_decode(bytes.p, bytes.len, &m) == 0);
			if (r->rc < 0)
				return;
			check_answer(r, k, m->version >= from && m->version < UINT32_MAX);
			from = m->version + 1;
			maps_add(r, m);
		}
	}
}

/* Trap A8. Such a disk counts as absent, and is refused when it registers. */
static bool went_back(struct catalog *c, const struct restore_core *k)
{
	struct server_record s;

	if (!server_load(c, k->server.id, &s))
		return false;
	if (s.disk == k->disk.disk)
		return s.flags & CATALOG_SERVER_REFUSED || k->disk.opened < s.opened ||
		       k->disk.journal < s.journal;
	for (unsigned i = 0; i < SERVER_PAST_DISKS; i++)
		if (s.past_disk[i] == k->disk.disk)
			return true;
	return false;
}

static void meet(struct restore *r, struct restore_core *k)
{
	struct server_record s;
	struct cursor c;
	const int rc = ask(r, k, INVENTORY_MEET, NULL, 0, &c);

	memcpy(k->tried, k->server.addr, sizeof(k->tried));
	r->met_older |= rc == -EPROTONOSUPPORT;
	if (rc < 0)
		return;
	inventory_take_disk(&c, &k->disk);
	check_answer(r, k, cursor_done(&c));
	k->unused = !k->disk.registered;
	k->present = k->disk.registered && !went_back(r->c, k);
	k->same_disk = k->present && server_load(r->c, k->server.id, &s) && s.disk == k->disk.disk;
	if (k->present)
		fetch_maps(r, k);
}

/* A server's maps may name further servers, and other addresses. */
void cores_meet(struct restore *r)
{
	learn_from_maps(r);
	learn_from_records(r);
	for (unsigned i = 0; i < r->cores && r->rc == 0; i++) {
		if (r->core[i].present || strcmp(r->core[i].tried, r->core[i].server.addr) == 0)
			continue;
		meet(r, &r->core[i]);
		learn_from_maps(r);
		i = UINT32_MAX; /* from the first again */
	}
	if (r->met_older)
		restore_fail(r, -EPROTONOSUPPORT,
		             "core servers of an older release would be shut out, so nothing has been changed: "
		             "install this release on their machines, restart them, and repeat the command");
}

/* An unused disk may have heard of the old catalog, and the new one would refuse it for that. */
void cores_fence(struct restore *r, uint64_t index)
{
	const uint64_t args[] = {r->out->incarnation, r->order->timeline, index};
	struct cursor c;

	for (const struct restore_core *k = r->core; k < r->core + r->cores && r->rc == 0; k++)
		if (k->present || k->unused)
			(void)ask(r, k, INVENTORY_FENCE, args, ARRAY_LEN(args), &c);
}

/* --- lists --- */

/* False at the end of the last list. */
static bool has_more(struct restore *r, struct restore_core *k)
{
	while (k->at.left == 0 && k->next_file != 0 && r->rc == 0) {
		const uint64_t from[] = {k->next_file, k->next_block};
		struct cursor c;

		if (ask(r, k, INVENTORY_LIST, from, ARRAY_LEN(from), &c) < 0)
			return false;
		k->next_file = cursor_u64(&c);
		k->next_block = cursor_u64(&c);
		check_answer(r, k, !c.bad && (k->next_file == 0 || k->next_file > from[0] ||
		                              (k->next_file == from[0] && k->next_block > from[1])));
		k->list.len = 0;
		if (c.left > 0)
			memcpy(inventory_grow(&k->list, c.left), c.p, c.left);
		k->at = (struct cursor){k->list.p, k->list.len, false};
	}
	return k->at.left > 0 && r->rc == 0;
}

static bool take_block(struct restore_core *k, struct disk_listing *h)
{
	struct inventory_block b;

	inventory_take_block(&k->at, &b);
	if (k->at.bad || h->file.file == 0 || (h->blocks > 0 && h->block[h->blocks - 1].no >= b.no))
		return false;
	if ((h->blocks & (h->blocks - 1)) == 0)
		h->block = mem_resize(h->block, 2 * h->blocks + 1, sizeof(b));
	h->block[h->blocks++] = b;
	h->file.complete &= !b.damaged; /* it answers UNKNOWN then */
	return true;
}

/* Takes the blocks of k->head, and stops at the next file. */
static void read_on(struct restore *r, struct restore_core *k, struct restore_file *f, struct disk_listing *h)
{
	struct inventory_history history;

	*h = (struct disk_listing){.server = k->server.id, .site = k->server.site, .file = k->head,
	                           .map = r->map[maps_find(r, (uint32_t)k->head.map)]};
	while (has_more(r, k)) {
		const enum inventory_tag tag = (enum inventory_tag)cursor_u8(&k->at);

		if (tag == INVENTORY_BLOCK) {
			check_answer(r, k, take_block(k, h));
			continue;
		}
		if (tag == INVENTORY_HISTORY) {
			inventory_take_history(&k->at, &history);
			check_answer(r, k, f && !k->at.bad);
			if (r->rc == 0)
				history_add(f, &history);
			continue;
		}
		inventory_take_file(&k->at, &k->head);
		check_answer(r, k, tag == INVENTORY_FILE && !k->at.bad && k->head.file >= h->file.file);
		if (k->head.file != h->file.file)
			return;
	}
	k->head.file = 0;
}

void cores_begin_lists(struct restore *r)
{
	struct disk_listing none;

	for (struct restore_core *k = r->core; k < r->core + r->cores; k++) {
		k->next_file = k->present ? 1 : 0;
		read_on(r, k, NULL, &none);
	}
}

file_id_t cores_next_file(const struct restore *r)
{
	file_id_t next = 0;

	for (const struct restore_core *k = r->core; k < r->core + r->cores; k++)
		if (k->head.file != 0 && (next == 0 || k->head.file < next))
			next = k->head.file;
	return next;
}

void cores_take_file(struct restore *r, struct restore_file *f, file_id_t file)
{
	for (struct restore_core *k = r->core; k < r->core + r->cores; k++) {
		if (k->head.file != file)
			continue;
		f->holding = mem_resize(f->holding, f->holdings + 1, sizeof(*f->holding));
		read_on(r, k, f, &f->holding[f->holdings++]);
	}
}

/* --- pages --- */

static void take_page(struct restore_file *f, struct wanted_page *w, const struct inventory_page *page)
{
	w->end = MAX(w->end, page->end);
	w->used = page->readable ? page->used : w->end;
	w->read = page->readable;
	w->untried = w->read ? 0 : w->untried & (w->untried - 1);
	if (!w->read || w != &f->attr)
		return;
	f->record = mem_new(PAGE_BYTES);
	if (page->bytes.len > 0)
		memcpy(f->record, page->bytes.p, page->bytes.len);
}

/* Asks one server for the next pages that it is the first untried holder of. False: there are none. */
static bool look_at(struct restore *r, const struct restore_core *k, struct restore_file *file, unsigned files,
                    bool attr)
{
	struct restore_file *asked[INVENTORY_LOOKS_MAX];
	uint64_t args[2 * INVENTORY_LOOKS_MAX];
	struct inventory_page page;
	struct cursor c;
	unsigned n = 0;

	for (struct restore_file *f = file; f < file + files && n < INVENTORY_LOOKS_MAX; f++) {
		const struct wanted_page *w = attr ? &f->attr : &f->tail;

		if (!w->untried || w->view.server[__builtin_ctz(w->untried)] != k->server.id)
			continue;
		args[2 * (size_t)n] = f->i.ino;
		args[2 * (size_t)n + 1] = w->view.winner.no;
		asked[n++] = f;
	}
	if (n == 0 || r->rc < 0 || ask(r, k, INVENTORY_LOOK, args, 2 * n, &c) < 0)
		return false;
	for (unsigned i = 0; i < n; i++) {
		inventory_take_page(&c, &page);
		check_answer(r, k, !c.bad);
		if (c.bad)
			return false;
		take_page(asked[i], attr ? &asked[i]->attr : &asked[i]->tail, &page);
	}
	return true;
}

void cores_look(struct restore *r, struct restore_file *file, unsigned files, bool attr)
{
	for (bool any = true; any;) {
		any = false;
		for (const struct restore_core *k = r->core; k < r->core + r->cores; k++)
			any |= look_at(r, k, file, files, attr);
	}
}

/* --- deletions --- */

/* Asks about the next files that still count as intact. Returns the first one after them. */
static struct restore_file *ask_deleted(struct restore *r, const struct restore_core *k, struct restore_file *f,
                                        const struct restore_file *end)
{
	struct restore_file *asked[INVENTORY_LOOKS_MAX];
	uint64_t args[INVENTORY_LOOKS_MAX];
	struct cursor c;
	unsigned n = 0;

	for (; f < end && n < INVENTORY_LOOKS_MAX; f++) {
		if (!f->intact)
			continue;
		args[n] = f->i.ino;
		asked[n++] = f;
	}
	if (n == 0 || ask(r, k, INVENTORY_DELETED, args, n, &c) < 0)
		return f;
	for (unsigned i = 0; i < n; i++)
		asked[i]->intact = cursor_u8(&c) == 0;
	check_answer(r, k, cursor_done(&c));
	return f;
}

void cores_check_intact(struct restore *r, struct restore_file *file, unsigned files)
{
	for (const struct restore_core *k = r->core; k < r->core + r->cores; k++)
		for (struct restore_file *f = file; k->present && f < file + files && r->rc == 0;)
			f = ask_deleted(r, k, f, file + files);
}

/* --- their records --- */

/* The disk registers as it is, also if it has been replaced since the copy. */
static void take_disk(struct server_record *s, const struct inventory_disk *d)
{
	if (s->disk != d->disk && s->disk != 0) {
		memmove(s->past_disk + 1, s->past_disk, sizeof(s->past_disk) - sizeof(s->past_disk[0]));
		s->past_disk[0] = s->disk;
		s->flags |= CATALOG_SERVER_BLANK;
	}
	s->flags &= (uint8_t)~(CATALOG_SERVER_REFUSED | CATALOG_SERVER_ABSENT | CATALOG_SERVER_FORGOTTEN);
	s->disk = d->disk;
	s->complete_from = d->complete_from;
	s->boot = s->start = s->opened = s->journal = s->began = 0;
	memset(s->past, 0, sizeof(s->past));
	memset(s->past_lacked, 0, sizeof(s->past_lacked));
}

static void store_core(struct catalog *c, const struct restore_core *k)
{
	const struct span machine = {(const uint8_t *)k->server.machine, (uint32_t)strlen(k->server.machine)};
	struct server_record s;

	if (!server_load(c, k->server.id, &s))
		s.total = (uint64_t)k->server.weight << 30;
	s.id = k->server.id;
	s.kind = SERVER_CORE;
	s.site = k->server.site;
	memcpy(s.addr, k->server.addr, sizeof(s.addr));
	if (k->present)
		take_disk(&s, &k->disk);
	else
		s.flags |= CATALOG_SERVER_ABSENT;
	if (map_find_server(c->map, s.id))
		s.flags &= (uint8_t)~(CATALOG_SERVER_DRAINED | CATALOG_SERVER_FORGOTTEN | SERVER_BY_LEADER);
	else
		s.flags |= CATALOG_SERVER_DRAINED;
	s.ended[0] = (struct ended_session){meta_new_session(c), c->index}; /* or it would be a stranger */
	server_store(c, &s);
	(void)machine_store(c, s.id, machine);
	class_store(c, s.id, &k->server.class);
}

void cores_store(struct restore *r)
{
	struct server_record s;

	for (uint64_t id = 0; db_next(r->c, 'v', id, &id) && server_load(r->c, (server_id_t)id, &s);) {
		memset(s.ended, 0, sizeof(s.ended)); /* nothing can be reclaimed */
		server_store(r->c, &s);
	}
	for (const struct restore_core *k = r->core; k < r->core + r->cores; k++)
		store_core(r->c, k);
}
