/* Decides as a recovery does (access-server/volume/recovery), but with the replicas that there are.
 *
 * Of each block the highest rank counts. A disk without the block says that it is a hole only if the block
 * belongs there and the disk has the file completely (traps A4, A8). The block is sure if the replicas that
 * were seen meet every quorum that the file may have had. With three sites any two do. With fewer, one site may
 * have gone on alone, and only the lost catalog knew that: so all have to be there. */
#include "hint-server/ctl/rescue/private.h"

#include "common/base/mem.h"

/* --- one disk --- */

static void take_record(struct plan *p, struct holding *h)
{
	struct store_file *rec = &h->rec;

	bare_uses_index(h->disk->dir);
	h->recorded = store_get_file(h->disk->store, p->ino, rec);
	bare_uses_index(NULL);
	rec->exception = rec->exceptions ? mem_dup(rec->exception, rec->exceptions * sizeof(uint64_t)) : NULL;
	p->recorded |= h->recorded;
	if (rec->seal != UINT64_MAX)
		p->seal = MAX(p->seal, rec->seal);
}

/* The first block from there on that it has a record of; BLOCK_ATTR if there is none before that. */
static uint64_t next_of(const struct plan *p, struct holding *h, uint64_t from)
{
	struct store_block at;

	if (!h->recorded)
		return BLOCK_ATTR;
	if (from < h->from || from >= h->next) {
		h->from = from;
		bare_uses_index(h->disk->dir);
		if (!store_next_block(h->disk->store, p->ino, from, &h->next, &at))
			h->next = BLOCK_ATTR;
		bare_uses_index(NULL);
	}
	return h->next;
}

bool plan_next_block(struct rescue *r, struct plan *p, uint64_t from, uint64_t *block)
{
	*block = BLOCK_ATTR;
	for (unsigned i = 0; i < r->disks; i++)
		*block = MIN(*block, next_of(p, &p->holding[i], from));
	return *block < FILE_BYTES_MAX >> p->shift;
}

/* `slot`: REPLICAS if it is not known. */
static bool is_complete(const struct plan *p, const struct holding *h, unsigned slot)
{
	if (bare_trouble(h->disk))
		return false;
	if (!h->recorded)
		return slot < REPLICAS && !p->moved[slot] && file_order(p->ino) > h->disk->complete_from;
	return h->rec.complete && (slot == REPLICAS || placement_moved(h->rec.map) >= p->moved[slot]);
}

/* --- one block --- */

static void add_candidate(struct choice *c, struct candidate new)
{
	unsigned i = c->n++;

	for (; i > 0; i--) {
		const int order = rank_cmp(new.rank, c->candidate[i - 1].rank);

		if (order < 0 || (order == 0 && !new.placed))
			break;
		c->candidate[i] = c->candidate[i - 1];
	}
	c->candidate[i] = new;
}

struct witnesses {
	server_id_t server[REPLICAS];
	unsigned n;
};

/* Two copies of one disk are one witness. */
static void add_witness(struct witnesses *w, server_id_t server)
{
	for (unsigned i = 0; i < w->n; i++)
		if (w->server[i] == server)
			return;
	if (w->n < REPLICAS)
		w->server[w->n++] = server;
}

static unsigned witnesses_needed(const struct plan *p, bool placed)
{
	return !placed || sites_distinct(p->site) ? 2 : slots_count(slots_used(p->site));
}

void plan_choose(struct rescue *r, struct plan *p, uint64_t block)
{
	server_id_t server[REPLICAS] = {0};
	const bool known = p->map && map_place(p->map, p->site, p->ino, block, server) == 0;
	struct choice *c = &r->choice;
	struct witnesses witnesses = {0};

	c->n = 0;
	c->by_default = true;
	for (struct holding *h = p->holding; h < p->holding + r->disks; h++) {
		struct store_block at = {0};
		unsigned slot = 0;
		bool placed, complete;

		while (slot < REPLICAS && (!known || server[slot] != h->disk->server))
			slot++;
		placed = !known || slot < REPLICAS;
		complete = placed && is_complete(p, h, slot);
		if (h->recorded && next_of(p, h, block) == block) {
			bare_uses_index(h->disk->dir);
			(void)store_get_block(h->disk->store, p->ino, block, &at);
			bare_uses_index(NULL);
		}
		if (at.damaged || (version_eq(at.version, VERSION_NONE) && !(known && complete)))
			continue;
		/* What was left behind by a move took part in no recovery. */
		add_candidate(c, (struct candidate){
			.disk = h->disk,
			.rank = {placed ? store_closed_of(&h->rec, block, &at) : 0, at.version},
			.pages = version_eq(at.version, VERSION_NONE) ? 0 : at.pages,
			.placed = placed,
		});
		c->by_default &= !h->recorded;
		if (complete)
			add_witness(&witnesses, h->disk->server);
	}
	c->sure = c->n > 0 && c->candidate[0].placed && witnesses.n >= witnesses_needed(p, known);
}

/* True if all servers that may have that replica of a block are here, and have the file completely. */
static bool has_whole_slot(const struct rescue *r, const struct plan *p, unsigned slot, bool *recorded)
{
	const struct holding *const end = p->holding + r->disks;

	*recorded = true;
	for (const struct map_server *s = p->map->server; s < p->map->server + p->map->servers; s++) {
		const struct holding *h = p->holding;

		if (s->site != p->site[slot])
			continue;
		while (h < end && (h->disk->server != s->id || !is_complete(p, h, slot)))
			h++;
		if (h == end)
			return false;
		*recorded &= h->recorded;
	}
	return map_site_servers(p->map, p->site[slot]) > 0;
}

void plan_choose_absent(struct rescue *r, const struct plan *p)
{
	struct choice *c = &r->choice;
	bool recorded;

	c->n = 0;
	c->by_default = true;
	for (unsigned slot = 0; p->map && slot < REPLICAS; slot++) {
		if (!has_whole_slot(r, p, slot, &recorded))
			continue;
		c->n++;
		c->by_default &= !recorded;
	}
	c->sure = c->n >= witnesses_needed(p, true);
}

/* --- where it lies --- */

static uint32_t last_move(const uint32_t moved[REPLICAS])
{
	return MAX(moved[0], MAX(moved[1], moved[2]));
}

/* In a cluster of three core servers at most, each has every block. */
static void place_by_map_alone(struct plan *p)
{
	if (p->map && p->map->servers > REPLICAS)
		p->map = NULL;
	for (unsigned i = 0; p->map && i < p->map->servers; i++)
		p->site[i] = p->map->server[i].site;
}

/* By the catalog or the note, whichever is later. The disks may know a later map, or of a later move. */
static void find_placement(struct rescue *r, struct plan *p)
{
	const struct msg_r_inode *i = &p->inode.fields;
	const uint16_t site[REPLICAS] = {i->site0, i->site1, i->site2};
	const uint32_t moved[REPLICAS] = {i->moved0, i->moved1, i->moved2};
	const uint64_t listed = placement_id(i->map, last_move(moved));
	const uint64_t noted = placement_id(p->note.map, last_move(p->note.moved));
	const bool by_note = p->has_note && (!p->in_catalog || placement_later(listed, noted));
	uint64_t version = by_note ? p->note.map : i->map;
	bool moved_since = false;

	memcpy(p->site, by_note ? p->note.site : site, sizeof(site));
	memcpy(p->moved, by_note ? p->note.moved : moved, sizeof(moved));
	for (const struct holding *h = p->holding; h < p->holding + r->disks; h++) {
		version = MAX(version, (uint64_t)(uint32_t)h->rec.map);
		moved_since |= placement_moved(h->rec.map) > last_move(p->moved);
	}
	p->map = moved_since || !version ? NULL : sources_map(r, version);
	if (!p->site[0])
		place_by_map_alone(p);
}

static void find_shift(struct rescue *r, struct plan *p)
{
	p->shift = p->in_catalog ? p->inode.fields.block_shift : p->has_note ? p->note.block_shift : 0;
	for (struct holding *h = p->holding; h < p->holding + r->disks; h++)
		for (uint64_t at = 0; !p->shift && (at = next_of(p, h, at)) != BLOCK_ATTR; at++)
			p->shift = store_block_shift(h->disk->store, p->ino, at);
	if (p->shift < BLOCK_SHIFT_MIN || p->shift > BLOCK_SHIFT_MAX)
		p->shift = BLOCK_SHIFT_DEFAULT;
}

/* --- its attributes --- */

/* The best record that can be read; returns its version. */
static struct version read_record(struct rescue *r, struct plan *p)
{
	plan_choose(r, p, BLOCK_ATTR);
	p->has_note = false;
	for (const struct candidate *c = r->choice.candidate; c < r->choice.candidate + r->choice.n; c++) {
		struct block_name name = {p->ino, BLOCK_ATTR, 0};

		if (!c->pages && c == r->choice.candidate)
			break;
		name.shift = store_block_shift(c->disk->store, p->ino, BLOCK_ATTR);
		if (!name.shift)
			name.shift = BLOCK_SHIFT_DEFAULT;
		if (!c->pages || !bare_read(c->disk, name, 0, 1, &r->pages) || !r->pages.present[0] ||
		    attr_record_decode(r->pages.data, PAGE_BYTES, &p->attr) < 0)
			continue;
		memcpy(p->page, r->pages.data, PAGE_BYTES);
		p->has_note = attr_note_decode(p->page, &p->note) == 0;
		return c->rank.version;
	}
	return VERSION_NONE;
}

static void find_size(struct rescue *r, struct plan *p)
{
	const struct msg_r_inode *i = &p->inode.fields;
	const struct version record = read_record(r, p);
	const struct version best = r->choice.n ? r->choice.candidate[0].rank.version : VERSION_NONE;

	p->sized = !version_eq(record, VERSION_NONE);
	p->sized_at = record;
	if (p->in_catalog && version_cmp(record, p->inode.told) <= 0) {
		p->attr = (struct attr_record){
			MIN(i->size, FILE_BYTES_MAX), i->atime, i->mtime, i->ctime, UINT64_MAX, VERSION_NONE};
		p->sized = true;
		p->sized_at = p->inode.told;
	}
	if (!p->sized)
		p->attr = (struct attr_record){.trim_from = UINT64_MAX};
	if (!r->choice.sure)
		p->outcome.remarks |= REMARK_FEW_REPLICAS;
	/* The catalog's size says little of a file that was being written. */
	if ((p->inode.holder || p->inode.unclean) && (r->choice.n == 0 || !p->recorded))
		p->outcome.remarks |= r->choice.n == 0 ? REMARK_GAPS : REMARK_MAYBE_DELETED;
	/* A later holder may have told its size to the catalog alone. */
	if (p->sized && (version_cmp(best, p->sized_at) > 0 || p->seal > MAX(p->sized_at.epoch, i->epoch)))
		p->outcome.remarks |= REMARK_SIZE_OLD;
}

void plan_make(struct rescue *r, struct plan *p, file_id_t ino)
{
	*p = (struct plan){.ino = ino, .holding = mem_new_array(r->disks, sizeof(*p->holding))};
	p->in_catalog = sources_inode(r, ino, &p->inode);
	for (unsigned i = 0; i < r->disks; i++) {
		p->holding[i].disk = &r->disk[i];
		take_record(p, &p->holding[i]);
	}
	(void)read_record(r, p); /* its note may say which replicas count, also of the record itself */
	find_placement(r, p);
	find_shift(r, p);
	find_size(r, p);
}

void plan_free(const struct rescue *r, struct plan *p)
{
	for (unsigned i = 0; i < r->disks; i++)
		mem_free(p->holding[i].rec.exception);
	mem_free(p->holding);
}
