/* The steps that destroy data, and what the run may demand afterwards.
 *
 * A disk is lost only while every block keeps complete replicas that meet its quorums, as P1 demands. A script
 * with the setting `beyond` needs only one complete replica, and its operator may have to accept a loss. Pages
 * rot anywhere. One that no current replica has at some time may give EIO until it is written again. */
#include "tests/sim/dense/private.h"

#include "core-server/replica/replica.h"
#include "core-server/store/store.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/clients/content.h"
#include "tests/sim/world/core_damage.h"
#include "tests/sim/world/sim_disk.h"
#include "tests/sim/world/sim_kv_damage.h"

/* --- whole disks --- */

struct without {
	const struct dense *d;
	const struct view_file *f;
	const struct node *lost; /* may be NULL */
};

static bool is_missing(const void *ctx, server_id_t id)
{
	const struct without *w = ctx;
	const struct node *n = cluster_find(w->d->c, id);

	return n == w->lost || core_is_damaged(n) || !view_is_complete(committed_view(w->d->c), w->f, n);
}

/* The sets of slots that a block of the file may have on complete servers. 0: that is not known now. */
static slot_sets_t slots_complete(const struct dense *d, uint32_t file, const struct node *lost)
{
	const struct without w = {d, dense_file(d, file), lost};
	struct catalog *catalog = stage_catalog(d->c);
	struct catalog_layout l;
	struct catalog_inode i;

	if (!w.f || !catalog || !catalog_inode(catalog, w.f->ino, &i) || !catalog_layout(catalog, &i, &l) ||
	    l.map->version != w.f->map || memcmp(l.site, w.f->site, sizeof(l.site)) != 0)
		return 0;
	return slots_left((struct map_layout){l.map, l.site}, is_missing, &w);
}

static bool was_replaced(const void *c, server_id_t id)
{
	const struct node *n = cluster_find((struct cluster *)c, id);

	return n->replaced || core_is_damaged(n);
}

/* An accepted loss needs one replica whose disks are all the old ones, and undamaged, since the leader does not
 * know how far a new one has been filled. Otherwise only `distcloud rescue` helps. */
bool damage_left_nothing(const struct dense *d, uint64_t ino)
{
	struct catalog *catalog = stage_catalog(d->c);
	struct catalog_layout l;
	struct catalog_inode i;
	unsigned always = SLOTS_ALL;
	slot_sets_t old;

	if (!catalog || !catalog_inode(catalog, ino, &i) || !catalog_layout(catalog, &i, &l))
		return false;
	old = slots_left((struct map_layout){l.map, l.site}, was_replaced, d->c);
	FOR_EACH_SLOT_SET(slots, old)
		always &= slots;
	return sites_distinct(l.site) ? !always : old & slot_set(0);
}

bool damage_blocks_recovery(const struct dense *d, uint32_t file)
{
	const struct view_file *f = dense_file(d, file);
	const slot_sets_t left = slots_complete(d, file, NULL);

	return f && left && !slot_sets_meet(left, f->listed);
}

/* The release of a move may still be on its way when the disk is lost, and then makes that a replica. */
static bool may_be_closed_target(const struct view_file *f, const struct node *n)
{
	const struct stored_file *s = f ? f->on[n->index] : NULL;

	if (!s || !s->exists || !s->complete)
		return false;
	for (unsigned b = 0; b < ARRAY_LEN(f->place); b++)
		for (unsigned k = 0; k < SLOTS; k++)
			if (f->place[b].at[k] == n)
				return false;
	return true;
}

/* With three sites, two of them have everything whatever happens later. A smaller cluster may come to depend on
 * a disk that is lost already: by a drain, or when a room goes on alone. */
static bool may_lose_disk(struct dense *d, const struct node *n)
{
	bool within = !d->c->shape.small && !d->settings->local && !d->c->restored && !d->attributes_spoiled;
	bool meet = true, is_target = false;

	for (uint32_t file = 0; file < d->c->hist.files; file++) {
		const slot_sets_t left =
			d->c->hist.file[file].gone ? slot_set(SLOTS_ALL) : slots_complete(d, file, n);
		const struct view_file *f = dense_file(d, file);

		if (!left || left & slot_set(0))
			return false;
		meet &= !f || slot_sets_meet(left, f->listed);
		is_target |= may_be_closed_target(f, n);
	}
	if (!meet && !d->settings->beyond)
		return false;
	d->beyond |= !meet || !within;
	d->beyond |= d->disk_lost && d->moves && d->settings->older; /* it may be the target (trap A8) */
	d->target_lost |= is_target;
	d->beyond |= d->disk_lost && d->target_lost;
	d->disk_lost = true;
	return true;
}

/* The catalog notices a disk that goes back behind what it has recorded. The acknowledgements since then are
 * known to their writers alone. */
static bool rollback_shows(const struct dense *d, const struct node *n)
{
	struct catalog *catalog = stage_catalog(d->c);
	struct catalog_server s;

	return catalog && catalog_server(catalog, n->id, &s) && s.journal > d->image_journal[n->index];
}

/* One that does not show counts in a recovery, which may then lose data if a further replica is missing. Below
 * LEVEL_REFUSED_MARKED it may also serve old data, so only progress is demanded there. */
static void roll_back(struct dense *d, struct node *n)
{
	const bool shows = rollback_shows(d, n);

	if ((!shows && (!d->settings->beyond || d->disk_lies || d->settings->local)) || !may_lose_disk(d, n))
		return;
	node_crash(n, true);
	node_restore(n);
	if (shows)
		return;
	d->beyond = d->disk_lies = true;
	check_committed_rolled_back(d->c);
	check_wire_forget(&d->c->wire, n->id); /* its last seals are among what it has lost */
	for (uint32_t file = 0; file < d->c->hist.files && d->settings->older; file++)
		d->c->hist.file[file].given_up = true;
}

static void play_disk(struct dense *d, struct node *n, const struct step *s)
{
	if (core_is_damaged(n) && s->kind != STEP_LOSE_DISK)
		return;
	/* With `beyond` a second disk may be lost. The leader then refuses to accept the loss, since it does
	 * not know that a damaged block has made its replica incomplete. */
	if (d->settings->beyond && s->kind >= STEP_KEEP_INDEX)
		return;
	if (s->kind == STEP_KEEP_INDEX) {
		sim_kv_remember(&n->kv);
	} else if (s->kind == STEP_DAMAGE_INDEX && core_may_damage_index(n) && may_lose_disk(d, n)) {
		(void)core_damage_index(n, (char)s->arg[1], s->arg[2], s->arg[3]);
	} else if (s->kind == STEP_DAMAGE_JOURNAL && core_may_damage_journal(n) && may_lose_disk(d, n)) {
		core_damage_journal(n, s->arg[1] % JOURNAL_DAMAGES, s->arg[2]);
	} else if (s->kind == STEP_KEEP_IMAGE && n->serving) {
		node_remember(n);
		d->image_journal[n->index] = store_journal_position(n->store) + (64u << 10); /* and a batch */
	} else if (s->kind == STEP_LOSE_DISK && may_lose_disk(d, n)) {
		node_crash(n, true);
		node_wipe(n);
	} else if (s->kind == STEP_ROLL_BACK && n->image) {
		roll_back(d, n);
	}
}

/* --- pages --- */

struct page_of_file {
	uint32_t family, page;
};

static bool is_page(void *ctx, const uint8_t *bytes)
{
	const struct page_of_file *p = ctx;

	for (unsigned chunk = 0; chunk < PAGE_BYTES / CHUNK_BYTES; chunk++) {
		const uint64_t value = content_read(bytes + chunk * CHUNK_BYTES, p->family,
		                                    (uint64_t)p->page * (PAGE_BYTES / CHUNK_BYTES) + chunk);

		if (value != 0 && value != CONTENT_GARBAGE)
			return true;
	}
	return false;
}

static bool has_magic(void *magic, const uint8_t *bytes)
{
	return memcmp(bytes, magic, 4) == 0;
}

/* Every version of the page on that disk is hit, also those of snapshots and clones. */
static void spoil_page(struct dense *d, struct node *n, const struct step *s)
{
	const struct history *h = &d->c->hist;
	struct page_of_file p;

	if (s->arg[1] >= h->files || s->arg[2] >= hist_file_blocks(h) * BLOCK_PAGES)
		return;
	p = (struct page_of_file){hist_family(h, s->arg[1]), s->arg[2]};
	if (!(s->kind == STEP_ROT ? sim_disk_rot_if : sim_disk_break_if)(n->disk, "data", is_page, &p))
		return;
	d->page[p.family][p.page].servers |= (uint64_t)1 << n->index;
	d->spoiled = n->rotted = true;
}

static bool is_sound_somewhere(const struct view_place *place, const struct view_replicas *r, struct version v,
                               uint64_t spoiled)
{
	for (unsigned k = 0; k < SLOTS; k++)
		if (r->complete >> k & 1 && !(spoiled >> place->at[k]->index & 1) &&
		    version_eq(r->rank[k].version, v))
			return true;
	return false;
}

/* A recovery may choose the committed version, or any later one. */
static bool has_sound_replica(const struct dense *d, uint32_t file, unsigned b, uint64_t spoiled)
{
	const struct view_file *f = dense_file(d, file);

	if (!f || f->moving || d->moves) /* a move does not read the replicas that stay */
		return false;
	const struct view_replicas r = view_replicas(committed_view(d->c), f, b);
	const struct version committed = committed_block(d->c, f, b).version;

	for (unsigned k = 0; k < SLOTS; k++)
		if (r.complete >> k & 1 && version_cmp(r.rank[k].version, committed) >= 0 &&
		    !is_sound_somewhere(&f->place[b], &r, r.rank[k].version, spoiled))
			return false;
	return r.complete != 0;
}

/* In these runs a version may count that the invariant does not know as committed. */
static bool is_uncertain(const struct dense *d)
{
	return d->c->restored || d->beyond || d->settings->local;
}

static bool is_at_risk(const struct dense *d, uint64_t spoiled)
{
	return spoiled && (spoiled & (spoiled - 1) || d->disk_lost || d->c->shape.small || is_uncertain(d));
}

/* A bad page can make a recovery drop a version, and with it the good copy of another page. */
static uint64_t spoiled_in_block(const struct spoiled_page *pages, uint32_t page)
{
	uint64_t servers = 0;

	for (uint32_t k = 0; k < BLOCK_PAGES && pages[page].servers; k++)
		servers |= pages[page - page % BLOCK_PAGES + k].servers;
	return servers;
}

void damage_note_losses(struct dense *d)
{
	struct history *h = &d->c->hist;

	for (uint32_t file = 0; file < h->files && d->spoiled; file++) {
		for (uint32_t page = 0; page < hist_file_blocks(h) * BLOCK_PAGES; page++) {
			const uint64_t spoiled = d->page[hist_family(h, file)][page].servers;

			if (is_at_risk(d, spoiled_in_block(d->page[hist_family(h, file)], page)) &&
			    (h->file[file].first || is_uncertain(d) ||
			     !has_sound_replica(d, file, page / BLOCK_PAGES, spoiled)))
				d->page[file][page].lost = true;
		}
	}
	d->beyond |= d->disk_lost && (d->spoiled || d->attributes_spoiled);
	d->beyond |= d->settings->local && d->spoiled; /* an intent log may cover a part of a lost page */
	/* The size of a file whose newest attribute record is lost is a guess, and so is what lies beyond. */
	for (uint32_t file = 0; file < h->files && is_at_risk(d, d->attributes_spoiled); file++)
		h->file[file].given_up |= h->file[file].first || is_uncertain(d) ||
		                          !has_sound_replica(d, file, VIEW_ATTR, d->attributes_spoiled);
}

static bool is_only_on_damaged(const struct dense *d, const struct view_file *f, unsigned b)
{
	const struct view_replicas r = view_replicas(committed_view(d->c), f, b);
	const struct version committed = committed_block(d->c, f, b).version;
	bool damaged = false;

	for (unsigned k = 0; k < SLOTS && f->place[b].at[k]; k++) {
		if (core_is_damaged(f->place[b].at[k]))
			damaged = true;
		else if (version_cmp(r.rank[k].version, committed) >= 0)
			return false;
	}
	return damaged;
}

/* A room that goes on alone may confirm a write on one disk. P19 needs another replica that is current. */
void damage_note_single_copies(struct dense *d)
{
	const struct history *h = &d->c->hist;

	for (uint32_t file = 0; file < h->files && d->c->shape.small; file++) {
		const struct view_file *f = dense_file(d, file);

		for (uint32_t page = 0; f && page < hist_file_blocks(h) * BLOCK_PAGES; page++)
			d->page[file][page].lost |= is_only_on_damaged(d, f, page / BLOCK_PAGES);
	}
}

bool damage_risks_images(const struct dense *d)
{
	for (uint32_t file = 0; file < d->c->hist.files && d->spoiled; file++)
		for (uint32_t page = 0; page < ARRAY_LEN(d->page[file]); page++)
			if (is_at_risk(d, d->page[file][page].servers))
				return true;
	return false;
}

static void checkpoint_done(void *done, int rc)
{
	*(bool *)done = rc == 0;
}

/* Bad data of the journal's last records looks like a torn write, and the disk then goes back as a whole. */
static bool is_checkpointed(const struct dense *d, const struct node *n)
{
	const struct checkpoint *c = &d->checkpoint[n->index];

	return n->serving && c->done && c->life == n->life && c->journal == store_journal_position(n->store);
}

static void begin_checkpoint(struct dense *d, struct node *n)
{
	struct checkpoint *c = &d->checkpoint[n->index];

	if (c->life == n->life && !c->done)
		return;
	*c = (struct checkpoint){n->life, store_journal_position(n->store), false};
	store_checkpoint(n->store, checkpoint_done, &c->done);
}

bool damage_play(struct dense *d, const struct step *s)
{
	struct node *n = dense_server(d, s->arg[0], SERVER_CORE);

	if (s->kind > STEP_ROT_LOG)
		return false;
	if (!n || n->blank)
		return true;
	if (s->kind == STEP_CHECKPOINT || s->kind == STEP_SCRUB) {
		if (!dense_is_awake(n) || !n->serving || node_disk_failed(n))
			return true;
		if (s->kind == STEP_SCRUB)
			replica_scrub(n->replica);
		else
			begin_checkpoint(d, n);
		node_after(n);
	} else if (s->kind <= STEP_DAMAGE_JOURNAL) {
		play_disk(d, n, s);
	} else if (!is_checkpointed(d, n)) {
		return true;
	} else if (s->kind <= STEP_BREAK) {
		spoil_page(d, n, s);
	} else if (s->kind == STEP_ROT_ATTRIBUTES && sim_disk_rot_if(n->disk, "data", has_magic, "datr")) {
		d->attributes_spoiled |= (uint64_t)1 << n->index;
		n->rotted = true;
	} else if (s->kind == STEP_ROT_LOG && sim_disk_rot_if(n->disk, "data", has_magic, "dilg")) {
		d->beyond = d->log_spoiled = n->rotted = true;
	}
	return true;
}
