/* Files that lag, or that a dead holder left: given to access servers that ask for such work (q_repair),
 * each file to one of them.
 *
 * Each asker goes through all files with a cursor of its own, many at a time, and begins again after a
 * while. A file that was given to somebody is passed over until that server holds it, or has had the time
 * to. This is volatile: a new leader may give a file twice, and the second server then takes it from the
 * first for nothing.
 *
 * While a site is away there may be a million files of which none can be repaired. If a search found none,
 * nobody searches again for a while. A search takes some microseconds for each file, and all of them
 * together at most a tenth of the leader's time. */
#include "common/base/bytes.h"
#include "common/base/mem.h"
#include "hint-server/catalog/uncompared.h"
#include "hint-server/quorum/state.h"
#include "hint-server/catalog/marks.h"

#define SCAN_MAX 1024
#define LOOK_REST (NSEC_MSEC / 12)  /* for each file that was looked at in vain */
#define GIVEN_FOR (500 * NSEC_MSEC) /* by then its request for the lease has arrived */
#define GIVEN_MAX 4096
#define RECOVERER_MIN (2 * NSEC_SEC) /* how long a holder that recovers is left alone */
#define RECOVERER_MAX (60 * NSEC_SEC)

struct repair_given {
	uint64_t ino;
	nsec_t until;
	UT_hash_handle hh;
};

/* A file with a new disk whose holder was asked for it during a recovery. */
struct recoverer {
	uint64_t ino, epoch;
	nsec_t until, patience;
	UT_hash_handle hh;
};

static void forget_recoverer(struct hint *h, struct recoverer *r)
{
	HASH_DEL(h->leader->jobs.repairs.recoverers, r);
	mem_free(r);
}

static void forget(struct hint *h, struct repair_given *g)
{
	HASH_DEL(h->leader->jobs.repairs.given, g);
	mem_free(g);
}

void repairs_look_again(struct hint *h)
{
	h->leader->jobs.repairs.passed_over.until = 0;
}

void repairs_drop(struct hint *h)
{
	while (h->leader->jobs.repairs.given)
		forget(h, h->leader->jobs.repairs.given);
	while (h->leader->jobs.repairs.recoverers)
		forget_recoverer(h, h->leader->jobs.repairs.recoverers);
}

void repairs_over(struct hint *h, uint64_t ino)
{
	struct repair_given *g;

	HASH_FIND(hh, h->leader->jobs.repairs.given, &ino, sizeof(ino), g);
	if (g)
		forget(h, g);
}

/* The hash keeps the order in which files were given. */
static void give(struct hint *h, uint64_t ino)
{
	struct repair_given *g = mem_new(sizeof(*g));

	repairs_over(h, ino);
	if (HASH_COUNT(h->leader->jobs.repairs.given) >= GIVEN_MAX)
		forget(h, h->leader->jobs.repairs.given);
	g->ino = ino;
	g->until = hint_now(h) + GIVEN_FOR;
	HASH_ADD(hh, h->leader->jobs.repairs.given, ino, sizeof(g->ino), g);
}

static bool given(struct hint *h, uint64_t ino, nsec_t now)
{
	struct repair_given *g;

	HASH_FIND(hh, h->leader->jobs.repairs.given, &ino, sizeof(ino), g);
	return g && g->until > now;
}

bool repairs_asks(struct hint *h, const struct msg *m)
{
	return m->type == MSG_TYPE_q_repair || m->type == MSG_TYPE_q_move ||
	       (m->type == MSG_TYPE_op_lease && m->op_lease.repair) ||
	       (m->type == MSG_TYPE_op_release && given(h, m->op_release.ino, 0));
}

/* True if somebody uses the file or waits for it: they come first. */
static bool awaited(struct hint *h, uint64_t ino)
{
	struct ilease *il = lease_find(h, ino);

	return il && (il->claim || il->changes);
}

/* True if all core servers that the map has in the site are up. */
static bool site_alive(struct hint *h, const struct map *map, uint16_t site)
{
	const struct sess *sess;
	bool all = true;

	for (unsigned s = 0; s < map->servers; s++) {
		if (map->server[s].site != site)
			continue;
		sess = sessions_of_server(h, map->server[s].id);
		all &= sess && !sess_lapsed(h, sess);
	}
	return all;
}

/* The file's slots whose sites have all core servers up, drained ones included if the file is on them: without
 * such a server it can only be moved. */
static unsigned slots_alive(struct hint *h, const struct msg_r_inode *i)
{
	const uint16_t site[SLOTS] = {i->site0, i->site1, i->site2};
	const struct map *map = catalog_map(h->catalog);
	struct map *own = NULL;
	unsigned alive = 0;

	if (i->map != map->version && catalog_map_get(h->catalog, i->map, &own) < 0)
		return 0;
	for (unsigned k = 0; k < SITES_WANTED; k++)
		if (site_alive(h, map, site[k]) && (!own || site_alive(h, own, site[k])))
			alive |= 1u << k;
	if (own)
		map_free(own);
	return alive;
}

/* True if a block is stale in one of these slots, and whole in another. The third site may never come back. */
static bool repairable_within(struct hint *h, uint64_t ino, unsigned alive)
{
	struct stale_map stale;
	bool any = false;

	stale_init(&stale);
	(void)catalog_stale(h->catalog, ino, &stale);
	FOR_EACH_SLOT_SET(mask, stale_masks(&stale, 0, BLOCK_ATTR))
		any |= mask & alive && ~mask & alive;
	stale_fini(&stale);
	return any;
}

static bool is_down(const void *hint, server_id_t id)
{
	const struct sess *s = sessions_of_server(hint, id);

	return !s || sess_lapsed(hint, s);
}

static bool is_down_for_now(const void *hint, server_id_t id)
{
	const struct hint *h = hint;

	return is_down(h, id) && map_find_server(catalog_map(h->catalog), id);
}

static bool loss_is_accepted(struct hint *h, uint64_t ino)
{
	uint64_t epoch;

	return catalog_accepted(h->catalog, ino, &epoch) && epoch == 0;
}

/* True if a server that is up is out of sync as a whole, and every block is on another one that is up. */
static bool server_repairable(struct hint *h, uint64_t ino, struct map_layout l)
{
	struct stale_map stale;
	const struct replica_marks marks = marks_of_map(l.site, &stale);
	slot_sets_t sources;
	bool found = false;

	stale_init(&stale);
	(void)catalog_stale(h->catalog, ino, &stale);
	for (unsigned k = 0; k < stale.servers_n; k++)
		found |= !is_down(h, stale.servers[k]);
	sources = marks_current_sets(&marks, l.map, is_down, h);
	stale_fini(&stale);
	return found && !(sources & slot_set(0));
}

/* With four copies, what is left has to survive one more failure. So replicas are repaired while others are
 * away. A site that is left alone also recovers the files of dead holders: until then, either of its replicas
 * may be the only one with a flush. */
static bool part_suffices(struct hint *h, const struct catalog_inode *i, const struct catalog_layout *file)
{
	const struct map_layout l = {file->map, file->site};
	const slot_sets_t left = slots_left(l, is_down, h);
	unsigned alive = SLOTS_ALL;

	FOR_EACH_SLOT_SET(slots, left)
		alive &= slots;
	if (!i->unclean && !i->holder)
		return repairable_within(h, i->fields.ino, alive) || server_repairable(h, i->fields.ino, l);
	return catalog_policy(h->catalog).go_on && left == slot_set(alive) && slots_count(alive) == 2 &&
	       slots_meet(alive, file->quorums);
}

/* For a file whose quorums vary. A recovery in the background lets it depend on fewer servers only if
 * the others are drained, or if it has four copies. */
static bool servers_suffice(struct hint *h, const struct catalog_inode *i)
{
	struct catalog_layout file;
	struct map_layout l;

	if (!catalog_layout(h->catalog, i, &file))
		return false;
	l = (struct map_layout){file.map, file.site};
	if (slots_are_four(file.site) && part_suffices(h, i, &file))
		return true;
	if (!i->unclean && !i->holder)
		return slots_left(l, is_down, h) == slot_set(slots_used(file.site)) ||
		       (sites_distinct(file.site) && part_suffices(h, i, &file));
	if (loss_is_accepted(h, i->fields.ino))
		return true;
	return slot_sets_meet(slots_left(l, is_down, h), file.quorums) &&
	       slot_sets_contain(slots_left(l, is_down_for_now, h), file.quorums | quorums_usual(l));
}

/* While another replica lags too, a holder cannot give the file back clean, and the catalog keeps its flag for
 * the new disk. Only a repair ends that, and a recall stops it. So each further holder gets twice as long.
 * The same holds for the flag of a replica that has to be compared. */
static bool leaves_alone(struct hint *h, const struct catalog_inode *i)
{
	struct recoverer **all = &h->leader->jobs.repairs.recoverers, *r;

	if (!i->recovering && !catalog_is_uncompared(h->catalog, i->fields.ino))
		return false;
	HASH_FIND(hh, *all, &i->fields.ino, sizeof(r->ino), r);
	if (!r) {
		if (HASH_COUNT(*all) >= GIVEN_MAX)
			forget_recoverer(h, *all);
		r = mem_new(sizeof(*r));
		*r = (struct recoverer){.ino = i->fields.ino, .epoch = i->fields.epoch};
		HASH_ADD(hh, *all, ino, sizeof(r->ino), r);
	} else if (r->epoch != i->fields.epoch) {
		r->epoch = i->fields.epoch;
		r->patience = MIN(MAX(2 * r->patience, RECOVERER_MIN), RECOVERER_MAX);
		r->until = hint_now(h) + r->patience;
	}
	return hint_now(h) < r->until;
}

/* True if the asker could repair the file now. */
static bool wanted(struct hint *h, uint64_t ino, session_id_t asker)
{
	struct catalog_inode c;
	const struct sess *s;
	unsigned alive;

	if (!catalog_inode(h->catalog, ino, &c) || c.damaged)
		return false;
	/* The holder's next grant has the new list. A deadline would not hasten that: a holder that cannot
	 * flush reclaims its lease in each new session. */
	if (c.holder && c.pins_untold && evidence_can_release(h, &c))
		lease_ask_back_patiently(h, c.fields.ino, c.holder);
	if (c.pins_untold && !c.holder && !c.unclean) /* the servers that are up get the new list at once */
		return true;
	/* nothing else is wrong */
	if (!c.unclean && !c.quorums && !(c.fields.state & INODE_STALE) && c.pins_due)
		return !c.holder && slots_alive(h, &c.fields) == SLOTS_STORED;
	s = c.holder ? sess_find(h, c.holder) : NULL;
	if (c.holder == asker || (s && !sess_lapsed(h, s))) {
		/* The holder may not know about a new disk. It is asked for the file once, and its next grant
		 * tells it. A deleted file would otherwise count as degraded until it is closed. */
		if (c.refill && !leaves_alone(h, &c))
			lease_ask_back_patiently(h, ino, c.holder);
		return false;
	}
	if (((c.unclean && c.lost_by && !reclaim_grace_over(h, c.lost_by)) ||
	     (s && sess_lapsed(h, s) && !reclaim_grace_over(h, c.holder))) && !loss_is_accepted(h, ino))
		return false;
	if (catalog_level(h->catalog) >= LEVEL_QUORUMS &&
	    (c.quorums || !sites_distinct((uint16_t[SLOTS]){c.fields.site0, c.fields.site1, c.fields.site2})))
		return servers_suffice(h, &c);
	alive = slots_alive(h, &c.fields);
	if (slots_count(alive) != SITES_WANTED - 1)
		return alive == SLOTS_STORED;
	return c.unclean || c.holder || repairable_within(h, ino, alive);
}

uint64_t repairs_first_free(struct hint *h)
{
	const session_id_t nobody = (session_id_t)-1;
	uint64_t ino;

	return catalog_repair_next(h->catalog, 0, &ino) && wanted(h, ino, nobody) ? ino : 0;
}

/* Skips files that were looked at lately. */
static uint64_t skip(const struct hint *h, uint64_t after)
{
	const struct passed_over *p = &h->leader->jobs.repairs.passed_over;
	bool known = hint_now(h) < p->until && after >= p->from;

	return known ? MAX(after, p->to) : after;
}

static void note_passed(struct hint *h, uint64_t after, uint64_t to, unsigned files)
{
	struct passed_over *p = &h->leader->jobs.repairs.passed_over;

	if (hint_now(h) >= p->until || after < p->from || after > p->to) {
		p->from = after;
		p->files = 0;
	}
	p->to = to;
	p->files += files;
	p->until = hint_now(h) + (nsec_t)p->files * LOOK_REST;
}

/* A session lasts until somebody needs one of its files. But a site with two of four copies that is left alone
 * has to recover them all before it can lose a disk (trap F7). */
static void free_held_files(struct hint *h)
{
	struct sess *s, *next;
	uint16_t two[2];

	if (!map_has_four_copies(catalog_map(h->catalog)) || !catalog_policy(h->catalog).go_on ||
	    !catalog_two_sites(h->catalog, two) ||
	    evidence_site_silent(h, two[0], SILENT_AFTER) == evidence_site_silent(h, two[1], SILENT_AFTER))
		return;
	HASH_ITER(hh, h->leader->sessions.table, s, next) {
		struct catalog_server server;

		if (s->ending || !sess_lapsed(h, s) || !reclaim_grace_over(h, s->id) ||
		    !catalog_server(h->catalog, s->server, &server) || server.kind != SERVER_ACCESS)
			continue;
		reclaim_grace_spent(h, s->id);
		sess_end(h, s);
	}
}

void repairs_answer(struct hint *h, const struct msg *q, struct msg *reply)
{
	const struct msg_q_repair *ask = &q->q_repair;
	unsigned max = MIN(ask->max, REPAIRS_MAX), n = 0, looked = 0;
	uint8_t *p = h->leader->jobs.repairs.answer;
	const project_t project = sess_project(h, ask->session);
	const uint64_t after = skip(h, project ? MAX(ask->ino, project_root(project)) : ask->ino);
	const uint64_t last = project ? project_last_id(project) : UINT64_MAX;
	uint64_t ino = after;
	bool more = true;

	free_held_files(h);
	for (; n < max && looked < SCAN_MAX; looked++) {
		more = (deletions_halted(h) ? catalog_repair_next : catalog_work_next)(h->catalog, ino, &ino) &&
		       ino <= last;
		if (!more)
			break;
		if (given(h, ino, hint_now(h)) || awaited(h, ino) || !wanted(h, ino, ask->session))
			continue;
		give(h, ino);
		put_u64le(p + 8 * n++, ino);
	}
	if (n == 0 && looked > 0)
		note_passed(h, after, more ? ino : last, looked);
	*reply = (struct msg){.type = MSG_TYPE_r_bytes};
	reply->r_bytes.status = STATUS_OK;
	reply->r_bytes.session = ask->session;
	reply->r_bytes.slot = ask->slot;
	reply->r_bytes.seq = ask->seq;
	reply->r_bytes.next = more ? ino : 0;
	reply->r_bytes.bytes = (struct span){p, 8 * n};
}
