/* Brings each file's inode up to date, going through the copy and the servers' lists side by side.
 *
 * A file stays clean if no disk has seen a later epoch and all its replicas are here and equal. Every other one
 * is left to a recovery, which needs three things from the catalog:
 *
 * - a layout (restore_place.c);
 * - a list of quorums. The old one is lost, so the replicas that have a block's winner are listed wherever they
 *   contain no usual quorum: no recovery can then do without them;
 * - the size, if it was told to the catalog alone. The end of the last page that was written stands in for it.
 *
 * If the disks have pages of an intent log, the recovery is told to read that as well (trap L11).
 *
 * Bases and pins are left alone here, since origins wait in the window. The entry of each file that has any
 * carries what the disks say of them to restore_snapshots.c.
 *
 * An absent server may have anything, so all its files are recovered, and it is compared when it returns. */
#include "hint-server/catalog/leases/leases.h"
#include "hint-server/catalog/local/local.h"
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/records/db.h"
#include "hint-server/catalog/restore/restore_private.h"
#include "hint-server/catalog/snapshots/snapshots.h"

#include <sys/stat.h>

#define WINDOW_FILES 1024          /* whose pages are asked for together */
#define WINDOW_BLOCKS (1u << 18)
#define COMMIT_FILES 65536
#define HOLES_CHECKED_MAX 65536
#define MOVES_SKIPPED 4096         /* that an absent site may have seen */

/* What the lists say of a file in its layout. */
struct survey {
	uint64_t pages;
	slot_sets_t quorums;
	struct version newest;
	unsigned findings;
	bool equal;     /* all replicas */
	bool discards;  /* a block with holes has changed since the copy */
	bool one_sided; /* one of two sites has a block, and the other one no record of the file */
	bool elsewhere; /* a version that no quorum has is also on a server outside the layout */
};

static struct version told(const struct inode *i)
{
	return (struct version){i->told_epoch, i->told_n};
}

static bool one_of_two_sites(const struct inferred_layout *l, unsigned slots)
{
	for (unsigned k = 0; k < SLOTS && l->site[k] && sites_count(l->site) == 2; k++)
		if (!(slots_in_site(l->site, l->site[k]) & ~slots))
			return true;
	return false;
}

static struct survey survey(const struct restore_file *f)
{
	const struct inferred_layout *l = &f->layout;
	struct survey s = {.quorums = l->usual, .findings = f->doubted ? FINDING(OLDER) : 0, .equal = true};
	struct block_view v;

	for (const struct inventory_block *b = f->best; b < f->best + f->blocks; b++) {
		infer_view(&f->evidence, l, b->no, &v);
		s.pages += b->no >= BLOCK_LOG ? 0 : v.winner.pages;
		s.discards |= b->no < BLOCK_LOG && version_cmp(v.winner.rank.version, told(&f->i)) > 0 &&
		              v.winner.pages < 1u << (f->i.block_shift - PAGE_SHIFT);
		s.equal &= v.holding == slots_used(l->site);
		if (version_cmp(v.winner.rank.version, s.newest) > 0)
			s.newest = v.winner.rank.version;
		if (v.holding && !slots_contain(v.holding, l->usual))
			s.quorums |= slot_set(v.holding);
		s.elsewhere |= v.holding && !slots_contain(v.holding, l->usual) &&
		               infer_servers_with(&f->evidence, b) > slots_count(v.holding);
		if (slots_contain(v.unaware, l->usual) && v.winner.pages > 0)
			s.findings |= FINDING(THIN);
		s.one_sided |= v.winner.pages > 0 && one_of_two_sites(l, v.unaware);
		if (v.counting && !infer_is_right(&v, b))
			s.findings |= FINDING(OLDER);
	}
	return s;
}

/* A server that has collected a deleted file lists as little as one that never got a block of it. So unless the
 * file is known to be intact, a hole on such servers may be a block that is gone. One of two sites may have had
 * it alone, and a server that was still to get it proves nothing. Nor do the others if pages have gone: they
 * may have lagged. But with three sites, two that have the file have all that was synced, and a discard may
 * have taken those pages. If the file is younger than the copy or has changed since, the count of its pages
 * proves nothing, so a server that is absent or has a new disk is silent too. */
static bool is_gap(const struct restore_file *f, const struct survey *s, const struct block_view *v)
{
	const unsigned silent = v->unaware | v->excepted, missing = slots_used(f->layout.site) & ~v->counting;
	const bool discarded = s->discards && sites_distinct(f->layout.site) &&
	                       slots_meet(v->counting & ~silent, s->quorums);

	return v->unaware && version_eq(v->winner.rank.version, VERSION_NONE) &&
	       (silent == v->counting || slots_contain(silent, f->layout.usual) ||
	        (!f->unchanged && slots_contain(silent | missing, f->layout.usual)) ||
	        (s->pages < f->i.pages && !discarded) ||
	        (s->one_sided && one_of_two_sites(&f->layout, v->unaware)));
}

static bool has_gap(const struct restore_file *f, const struct survey *s)
{
	const uint64_t blocks = DIV_UP(f->i.size, (uint64_t)1 << f->i.block_shift);
	const struct inventory_block *listed = f->best;
	struct block_view v;
	unsigned holes = 0;

	for (uint64_t no = 0; no < blocks; no++) {
		const bool is_listed = listed < f->best + f->blocks && listed->no == no;

		infer_view(&f->evidence, &f->layout, no, &v);
		if ((!is_listed || listed->pages > 0) && is_gap(f, s, &v))
			return true;
		listed += is_listed;
		if (!is_listed && ++holes == HOLES_CHECKED_MAX)
			break;
	}
	return false;
}

/* --- size and times --- */

static void want_record(struct restore_file *f)
{
	infer_view(&f->evidence, &f->layout, BLOCK_ATTR, &f->attr.view);
	if (version_cmp(f->attr.view.winner.rank.version, told(&f->i)) > 0)
		f->attr.untried = f->attr.view.holding;
}

/* Takes size and times from the attribute record, and finds the last block that was written after them. */
static void want_tail(struct restore_file *f)
{
	struct version known = told(&f->i);
	struct attr_record a;

	if (f->record && attr_record_decode(f->record, PAGE_BYTES, &a) == 0) {
		f->i.size = a.size;
		f->i.atime = a.atime;
		f->i.mtime = a.mtime;
		f->i.ctime = MAX(f->i.ctime, a.ctime);
		known = f->attr.view.winner.rank.version;
	} else {
		mem_free(f->record);
		f->record = NULL;
	}
	for (size_t n = f->blocks; n-- > 0 && !f->tail.untried;) {
		if (f->best[n].no >= BLOCK_LOG)
			continue;
		if ((f->best[n].no + 1) << f->i.block_shift <= f->i.size)
			return;
		infer_view(&f->evidence, &f->layout, f->best[n].no, &f->tail.view);
		if (version_cmp(f->tail.view.winner.rank.version, known) <= 0)
			continue;
		f->end_changed = true;
		if (f->tail.view.winner.pages > 0)
			f->tail.untried = f->tail.view.holding;
	}
}

/* Then the file was not released since that record, which the recovery needs to finish the truncate. */
static bool is_being_cut(const struct restore_file *f)
{
	struct attr_record a;

	if (!f->record || attr_record_decode(f->record, PAGE_BYTES, &a) < 0)
		return false;
	for (const struct inventory_block *b = f->best; b < f->best + f->blocks && b->no < BLOCK_LOG; b++)
		if (b->pages > 0 && (b->no + 1) << f->i.block_shift > a.trim_from &&
		    version_cmp(b->rank.version, a.trim_at) < 0)
			return true;
	return false;
}

static void guess_size(struct restore_file *f, struct version newest, struct restore_entry *e)
{
	const uint64_t start = f->tail.view.winner.no << f->i.block_shift;
	const uint64_t end = f->tail.end ? MIN(start + f->tail.end, FILE_BYTES_MAX) : 0;
	const bool unreadable = !f->record && version_cmp(f->attr.view.winner.rank.version, told(&f->i)) > 0;

	e->data_end = f->i.size;
	if (end <= f->i.size && !unreadable && !f->end_changed)
		return;
	e->findings |= FINDING(GUESSED);
	if (is_being_cut(f))
		return;
	if (end > ALIGN_UP(f->i.size, PAGE_BYTES) || (end && start + f->tail.used > f->i.size)) {
		f->i.size = end;
		e->data_end = start + f->tail.used;
	} else if (!unreadable) {
		return;
	}
	f->i.told_epoch = newest.epoch;
	f->i.told_n = newest.n;
}

/* --- the intent log --- */

/* No log confirms anything before a quorum has pages of it. */
static bool has_log(const struct restore_file *f)
{
	for (size_t n = f->blocks; n-- > 0 && f->best[n].no >= BLOCK_LOG;)
		if (f->best[n].no == BLOCK_LOG && (f->best[n].pages > 0 || f->best[n].damaged))
			return true;
	return f->i.flags & INO_LOG;
}

/* It is listed without a home: if one site alone has its end, survey() has made that a quorum. The disks do not
 * say which site confirmed by it, so any replica that is not here may have had more. A server that does not
 * know the file may stand in for such a one. */
static unsigned list_log(struct restore *r, struct restore_file *f)
{
	struct catalog_log log = {.ino = f->i.ino, .group = f->i.ino};
	struct catalog_group g;
	struct block_view v;

	if (!catalog_log(r->c, f->i.ino, &log) && group_find(r->c, &f->i, &g))
		log.group = g.ino;
	log.epoch = incarnation_first_epoch(r->out->incarnation);
	log.home = 0;
	log_store(r->c, &f->i, &log);
	infer_view(&f->evidence, &f->layout, BLOCK_LOG, &v);
	if (v.counting == slots_used(f->layout.site) && !(v.unaware && r->out->absents))
		return 0;
	f->i.generation++; /* as in a takeover */
	return FINDING(ACCEPTED);
}

/* --- the inode --- */

static void report(struct restore *r, struct restore_file *f, struct restore_entry e)
{
	e.history = f->history;
	f->history = NULL;
	e.hidden = f->i.nlink == 0;
	if (e.findings || e.history)
		entries_add(r, &e);
}

/* It has no name, and stays for its snapshots and clones (trap S17). */
static bool is_kept(const struct restore *r, const struct restore_file *f)
{
	return f->known && f->i.nlink == 0 && inode_pinned(r->c, &f->i);
}

/* Before the file gets its new epoch. */
static void note_history(struct restore_file *f)
{
	struct history_found *h = f->history;

	if (!h)
		return;
	h->known = f->known;
	h->stored = f->holdings > 0;
	h->copy_epoch = f->i.epoch;
	h->most = MAX(h->most, f->i.size);
	for (const struct inventory_block *b = f->best; b < f->best + f->blocks && b->no < BLOCK_LOG; b++)
		h->most = MAX(h->most, MIN((b->no + 1) << f->i.block_shift, FILE_BYTES_MAX));
	if (!(f->i.sharing & SHARING_SNAPSHOT))
		f->i.sharing |= SHARING_STAMPED; /* trap S16 */
}

/* A truncate may have lowered a clone's limit. Returns the findings: it is not known how far. */
static unsigned take_base(struct restore *r, struct restore_file *f)
{
	const bool unreadable = !f->record && version_cmp(f->attr.view.winner.rank.version, told(&f->i)) > 0;
	struct base b;

	if (f->record && attr_base_decode(f->record, &b) == 0) {
		history_of(f)->base = b;
		note_history(f);
		base_set_limit(r->c, &f->i, b.layer[0].limit);
	}
	base_set_limit(r->c, &f->i, f->i.size);
	return unreadable && f->i.sharing & SHARING_CLONE ? FINDING(DAMAGED) : 0;
}

/* Its holder has begun to zero what no snapshot sees (inode/note.c in the access server). */
static bool is_freed(const struct restore_file *f)
{
	struct attr_note note;

	return f->history && f->record && attr_note_decode(f->record, &note) == 0 && !(note.mode & S_IFMT);
}

/* A deleted origin is freed while its snapshots live, so its size shows no gap in them. */
static unsigned findings_of_users(const struct restore_file *f, const struct standing *st, unsigned findings)
{
	if (findings & FINDING(ACCEPTED) || (f->history && st->unaware && !f->intact)) /* traps S14, S16 */
		findings |= FINDING(DAMAGED);
	return findings & ~(FINDING(FOUND) | FINDING(GUESSED) | FINDING(EMPTY));
}

/* It gets its name later (restore_names.c). */
static void adopt(struct restore *r, struct restore_file *f, struct restore_entry *e)
{
	struct attr_note note;
	const bool noted = f->record && attr_note_decode(f->record, &note) == 0;

	e->findings |= FINDING(FOUND);
	e->moves = true;
	f->i.nlink = 1;
	if (noted && note.path.len > 0) {
		e->path = mem_dup(note.path.p, note.path.len);
		e->path_len = note.path.len;
	}
	if (f->known) {
		inode_unmark_orphan(r->c, &f->i);
		return;
	}
	if (noted) {
		f->i.mode = S_IFREG | (note.mode & 0777);
		f->i.uid = note.uid;
		f->i.gid = note.gid;
	}
	meta_add_inode(r->c);
	meta_add_file(r->c);
}

static void store(struct restore *r, struct restore_file *f)
{
	const struct inferred_layout *l = &f->layout;
	struct inode *i = &f->i;

	map_count(r->c, l->map->version, 1);
	if (f->known)
		map_count(r->c, i->map, -1);
	i->map = l->map->version;
	i->site0 = l->site[0];
	i->site1 = l->site[1];
	i->site2 = l->site[2];
	i->moved0 = l->moved[0];
	i->moved1 = l->moved[1];
	i->moved2 = l->moved[2];
	i->lost_by = 0;
	i->epoch = incarnation_first_epoch(r->out->incarnation);
	inode_store(r->c, i);
}

/* A site that is absent may have got the file by a later move, and would refuse an earlier one for ever. What
 * it has then counts for nothing, like a new disk. */
static void skip_moves(struct restore_file *f, unsigned absent_slots)
{
	const uint32_t last = slots_last_move(f->layout.moved);

	for (unsigned k = 0; k < SLOTS; k++)
		if (absent_slots >> k & 1)
			f->layout.moved[k] = last + MOVES_SKIPPED;
	f->i.flags |= (uint16_t)((absent_slots & SLOTS_STORED) * INO_REFILL_0);
}

/* For a file that its servers cannot decide, or that one of two sites may have written alone. */
static unsigned judge_loss(struct restore *r, struct restore_file *f, const struct standing *st)
{
	/* So that `file recover` sees a loss, also that of a further disk. A fourth slot has no flag (trap
	 * F3). */
	if (st->decides || !r->order->accept_loss)
		f->i.flags |= (uint16_t)((st->blank_slots & SLOTS_STORED) * INO_REFILL_0);
	if (st->decides)
		return st->absent && r->had_two_sites && sites_count(f->layout.site) == 2 ? FINDING(ACCEPTED)
		                                                                          : 0;
	if (r->order->accept_loss) {
		accept_ask(r->c, f->i.ino);
		return FINDING(ACCEPTED);
	}
	return FINDING(WAITS);
}

/* A listed quorum is needed for every block, also for those on an absent server of its site. One of three
 * sites has never confirmed a write alone, so no file waits for it, unless the other two have forgotten it,
 * or the target of a move may have confirmed it too. */
static struct standing stand_with_list(const struct restore_file *f, struct survey *s)
{
	struct inferred_layout listed = f->layout;
	struct standing st;

	listed.usual = s->quorums;
	st = infer_standing(&f->evidence, &listed);
	if (st.decides || s->quorums == f->layout.usual || s->findings & FINDING(THIN) || s->elsewhere ||
	    !sites_distinct(listed.site))
		return st;
	s->quorums = f->layout.usual;
	s->findings |= FINDING(THIN);
	return infer_standing(&f->evidence, &f->layout);
}

static void leave_to_recovery(struct restore *r, struct restore_file *f)
{
	struct survey s = survey(f);
	const bool forgotten = s.findings & FINDING(THIN); /* by a whole quorum */
	const struct standing st = stand_with_list(f, &s);
	/* A recovery that accepts a loss would take that quorum's word, and find holes. */
	const bool emptied = forgotten && !st.decides && r->order->accept_loss;
	const bool short_of_pages = s.pages < f->i.pages;
	struct restore_entry e = {.ino = f->i.ino, .findings = s.findings};
	struct stale_map none;

	e.findings |= take_base(r, f);
	guess_size(f, s.newest, &e);
	if (!f->known || (f->i.nlink == 0 && !is_kept(r, f)))
		adopt(r, f, &e);
	else if (f->holdings == 0 && f->i.size == 0 && f->i.flags & (INO_UNCLEAN | INO_RECOVER))
		e.findings |= FINDING(EMPTY);
	if ((st.unaware && !f->intact && (!f->unchanged || short_of_pages) && has_gap(f, &s)) || emptied ||
	    f->i.flags & INO_DAMAGED) {
		e.findings |= FINDING(DAMAGED);
		e.moves |= short_of_pages && f->i.nlink > 0;
	}
	stale_init(&none);
	inode_set_stale(r->c, &f->i, &none);
	quorums_store(r->c, &f->i, 0);
	f->i.flags &= (uint16_t)~(INO_UNCLEAN | INO_RECOVER | INO_REFILL);
	e.findings |= judge_loss(r, f, &st);
	e.passed_on = findings_of_users(f, &st, e.findings);
	if (has_log(f))
		e.findings |= list_log(r, f);
	e.freed = f->i.nlink > 0 && is_freed(f);
	if (e.freed) {
		e.findings = FINDING(DELETED);
		e.moves = false;
	}
	if (e.findings & FINDING(DAMAGED) && f->i.nlink > 0) /* nobody could name the others to accept that */
		inode_set_damaged(r->c, &f->i, true);
	else
		f->i.flags |= INO_UNCLEAN;
	if (st.decides && !f->unchanged && sites_distinct(f->layout.site))
		skip_moves(f, st.absent_slots);
	f->i.pages = s.pages;
	store(r, f);
	if (s.quorums != f->layout.usual) {
		quorums_store(r->c, &f->i, s.quorums);
		inode_store(r->c, &f->i);
	}
	e.size = f->i.size;
	report(r, f, e);
}

/* --- one file after the other --- */

/* No disk has a record of a clone or thin image that was never written, nor of one that was written after the
 * copy and then deleted. Only the core servers' word on its deletion tells them apart. */
static bool may_be_collected(const struct restore *r, const struct restore_file *f)
{
	return f->holdings == 0 && f->i.size > 0 && !(f->i.sharing & SHARING_SNAPSHOT) && r->deletions_noted;
}

static bool is_unchanged(const struct restore *r, const struct restore_file *f)
{
	if (may_be_collected(r, f))
		return false;
	for (unsigned i = 0; i < f->holdings; i++)
		if (f->holding[i].file.seal > f->i.epoch)
			return false;
	return f->known && !(f->i.flags & (INO_UNCLEAN | INO_RECOVER));
}

static bool was_given(const struct restore *r, uint64_t ino)
{
	for (size_t i = 0; i < r->givens; i++)
		if (ino >= r->given[i].first && ino < r->given[i].end)
			return true;
	return false;
}

/* Before the copy was made. Ids that a session had may have been used since. */
static bool was_deleted(const struct restore *r, uint64_t ino)
{
	if (!catalog_project_lives(r->c, file_project(ino)))
		return true;
	if (was_given(r, ino))
		return false;
	return incarnation_of(ino) == 0 || incarnation_of(ino) >= r->out->incarnation ||
	       meta_file_gone(r->c, ino);
}

/* 0: no server has ever had a page of the file. */
static uint8_t shift_on_disks(const struct restore_file *f)
{
	for (const struct disk_listing *h = f->holding; h < f->holding + f->holdings; h++)
		for (size_t i = 0; i < h->blocks; i++)
			if (h->block[i].shift)
				return h->block[i].shift;
	return 0;
}

/* False: it is no regular file, or none that is to have a name. */
static bool load(struct restore *r, struct restore_file *f, uint64_t ino)
{
	const uint64_t now = r->order->wall;

	f->known = inode_load(r->c, ino, &f->i);
	if (f->known && f->i.sharing)
		history_of(f)->known = true;
	if (!f->known) {
		projects_meet(r, file_project(ino));
		f->i = (struct inode){.ino = ino, .mode = S_IFREG | 0600, .block_shift = shift_on_disks(f),
		                      .atime = now, .mtime = now, .ctime = now};
		return f->i.block_shift && !was_deleted(r, ino);
	}
	if (!inode_is(&f->i, S_IFREG))
		return false;
	if (f->i.nlink > 0 || is_kept(r, f) ||
	    (inode_nameless(r->c, &f->i) && shift_on_disks(f) &&
	     catalog_project_lives(r->c, file_project(ino))))
		return true;
	if (f->i.sharing) /* its pins go first */
		report(r, f, (struct restore_entry){.ino = ino, .passed_on = FINDING(DELETED)});
	else
		inode_remove(r->c, &f->i);
	return false;
}

/* What only its base has is not missed on its own disks (trap S17). */
static bool had_pages(const struct inode *i)
{
	return i->pages > 0 || i->retained > 0;
}

/* It has no blocks, so there is nothing to recover. */
static void store_snapshot(struct restore *r, struct restore_file *f)
{
	struct stale_map none;

	stale_init(&none);
	inode_set_stale(r->c, &f->i, &none);
	quorums_store(r->c, &f->i, 0);
	f->i.flags &= (uint16_t)~(INO_UNCLEAN | INO_RECOVER | INO_REFILL);
	store(r, f);
	report(r, f, (struct restore_entry){.ino = f->i.ino, .size = f->i.size,
	                                    .findings = f->i.flags & INO_DAMAGED ? FINDING(DAMAGED) : 0});
}

/* Clones of it may have been written. Its own attribute record would have come before its first write. */
static void note_blank_clone(struct restore *r, struct restore_file *f)
{
	if (f->known || !f->history || !f->history->clone || shift_on_disks(f) || r->out->needs_accept)
		return;
	f->intact = true;
	cores_check_intact(r, f, 1);
	if (f->intact)
		report(r, f, (struct restore_entry){.ino = f->i.ino, .blank = true});
}

/* False: it needs its pages, and a recovery. */
static bool settle(struct restore *r, struct restore_file *f, uint64_t ino)
{
	struct standing st;
	struct survey s;

	if (!load(r, f, ino)) {
		note_blank_clone(r, f);
		return true;
	}
	f->unchanged = is_unchanged(r, f);
	place_file(r, f);
	if (!f->layout.map) {
		restore_fail(r, ERR_CORRUPT, "no map has a place for file %" PRIu64, ino);
		return true;
	}
	note_history(f);
	st = infer_standing(&f->evidence, &f->layout);
	if (f->holdings == 0 && had_pages(&f->i) && st.decides) {
		report(r, f, (struct restore_entry){.ino = ino, .size = f->i.size, .findings = FINDING(DELETED),
		                                    .passed_on = FINDING(DELETED)});
		return true;
	}
	if (f->i.sharing & SHARING_SNAPSHOT) {
		store_snapshot(r, f);
		return true;
	}
	if (!f->unchanged || (f->i.nlink == 0 && !is_kept(r, f)) || st.blank || has_log(f) ||
	    (st.unaware && inode_pinned(r->c, &f->i)) ||
	    f->i.flags & (INO_STALE | INO_REFILL | INO_QUORUMS | INO_DAMAGED) || st.absent)
		return false;
	s = survey(f);
	if ((!s.equal && !st.absent) || s.pages < f->i.pages)
		return false;
	store(r, f);
	report(r, f, (struct restore_entry){.ino = ino, .size = f->i.size});
	return true;
}

static void file_fini(struct restore_file *f)
{
	for (unsigned i = 0; i < f->holdings; i++)
		mem_free(f->holding[i].block);
	mem_free(f->holding);
	mem_free(f->best);
	mem_free(f->record);
	history_free(f->history);
	*f = (struct restore_file){0};
}

/* True if the core servers' word on its deletion is needed, and counts. A file with an id that a session had
 * may have come and gone before they began to note that. One with stamps or a base cannot. */
static bool may_prove_intact(const struct restore *r, const struct restore_file *f)
{
	struct base b;
	const bool stamped = f->history || (f->record && attr_base_decode(f->record, &b) == 0);

	return (stamped || (r->deletions_noted && !f->unchanged && (f->known || !was_given(r, f->i.ino)))) &&
	       infer_standing(&f->evidence, &f->layout).unaware;
}

static void finish_window(struct restore *r, struct restore_file *file, unsigned files)
{
	for (unsigned i = 0; i < files; i++)
		want_record(&file[i]);
	cores_look(r, file, files, true);
	for (unsigned i = 0; i < files; i++)
		want_tail(&file[i]);
	cores_look(r, file, files, false);
	for (unsigned i = 0; i < files; i++)
		file[i].intact = may_prove_intact(r, &file[i]);
	cores_check_intact(r, file, files);
	for (unsigned i = 0; i < files; i++) {
		if (r->rc == 0)
			leave_to_recovery(r, &file[i]);
		file_fini(&file[i]);
	}
}

/* The next file that the copy or a server has; 0: there is none. */
static uint64_t next_file(struct restore *r, uint64_t after)
{
	const uint64_t listed = cores_next_file(r);
	uint64_t known;

	if (r->rc < 0 || !db_next(r->c, 'i', after, &known))
		return r->rc < 0 || r->c->rc < 0 ? 0 : listed;
	return listed ? MIN(listed, known) : known;
}

static void commit(struct restore *r, uint64_t files)
{
	int rc = catalog_commit(r->c);

	if (rc == 0)
		rc = catalog_begin(r->c);
	if (rc < 0)
		restore_fail(r, rc, "the catalog cannot be rewritten: %s", err_text(rc));
	if (r->ops->progress)
		r->ops->progress(r->ctx, files);
}

void files_restore(struct restore *r)
{
	struct restore_file *window = mem_new_array(WINDOW_FILES, sizeof(*window));
	uint64_t done = 0, blocks = 0;
	unsigned n = 0;

	cores_begin_lists(r);
	for (uint64_t ino = 0; (ino = next_file(r, ino)) != 0;) {
		cores_take_file(r, &window[n], ino);
		if (r->rc < 0 || settle(r, &window[n], ino))
			file_fini(&window[n]);
		else
			blocks += window[n++].blocks;
		if (n == WINDOW_FILES || blocks >= WINDOW_BLOCKS) {
			finish_window(r, window, n);
			blocks = n = 0;
		}
		if (++done % COMMIT_FILES == 0 && r->rc == 0)
			commit(r, done);
	}
	finish_window(r, window, n);
	mem_free(window);
}
