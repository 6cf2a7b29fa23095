/* A file that lost too many replicas (distcloud file recover): what is left of it, what may be
 * missing, and the operator's consent to that (catalog/placement/op_accept_loss.c). */
#include "common/server/admin.h"
#include "common/wire/snapshot.h"
#include "hint-server/admin/private.h"
#include "hint-server/health/loss.h"
#include "hint-server/catalog/marks.h"

#define RANGES_SHOWN_MAX 64
#define DEPENDENTS_NAMED_MAX 64
#define CONDITIONS (LEFT_AWAY + 1)

static enum replica_condition judge(struct hint *h, const struct map *map, uint16_t site, bool empty)
{
	struct catalog_server s;
	bool any = false;

	for (unsigned i = 0; i < map->servers; i++) {
		const struct sess *sess = sessions_of_server(h, map->server[i].id);

		if (map->server[i].site != site)
			continue;
		if (!catalog_server(h->catalog, map->server[i].id, &s) || !sess || sess_lapsed(h, sess))
			return LEFT_AWAY;
		any = true;
	}
	return !any ? LEFT_AWAY : empty ? LEFT_EMPTY : LEFT_WHOLE;
}

/* `whole`: the sets of slots that a block may have left. */
static void add_older(struct arena *a, struct file_loss *o, const struct stale_map *stale, slot_sets_t whole)
{
	struct stale_run run;
	uint64_t at = 0;

	o->has.older = true;
	while (o->older.n < RANGES_SHOWN_MAX && loss_next_older(stale, 0, &at, &run))
		if (!slot_sets_meet(whole, slot_set(SLOTS_ALL & ~run.mask)))
			LIST_NEW(a, &o->older, .first = run.first, .last = run.last);
}

static const char two_are_whole[] = "two of its replicas are whole and in reach: nothing of it is lost";
static const char all_in_reach[] = "what is in reach of it has every confirmed write: nothing of it is lost";

/* Why the operator's order is refused; NULL: it is not. */
static const char *refusal(const unsigned n[CONDITIONS], bool two)
{
	if (n[LEFT_WHOLE] >= 2)
		return two_are_whole;
	if (n[LEFT_WHOLE] == 1 && !two)
		return "what is left of it is all there was: the others are made whole from it in the "
		       "background, once they are in reach";
	if (n[LEFT_WHOLE] == 0)
		return "none of its replicas is whole and in reach: nothing could be recovered now; start the "
		       "core servers that have it, or use distcloud rescue if their disks are new";
	if (n[LEFT_EMPTY] == 0)
		return "what is left of it needs a second place: start the core servers of another replica "
		       "first, on a new disk if theirs is lost";
	return NULL;
}

static bool is_gone(const void *ctx, server_id_t id)
{
	const struct new_disks *d = ctx;
	const struct sess *s = sessions_of_server(d->h, id);

	return !s || sess_lapsed(d->h, s) || loss_is_blank(ctx, id);
}

/* True if every block has a current replica on a server that is not gone. */
static bool has_current(const struct new_disks *d, const struct catalog_layout *file)
{
	const struct replica_marks marks = marks_of_map(file->site, d->stale); /* is_gone() covers the flags */

	return !(marks_current_sets(&marks, file->map, is_gone, d) & slot_set(0));
}

/* The same for a file whose quorums vary. What is left of it can go on alone, or get a new disk beside it. */
static const char *refusal_by_list(struct hint *h, const struct catalog_inode *i, const struct stale_map *stale)
{
	const struct new_disks disks = {h, i->fields.ino, stale};
	struct catalog_layout file;
	slot_sets_t left;

	if (!catalog_layout(h->catalog, i, &file))
		return "the map that it is placed by is unknown";
	left = slots_left((struct map_layout){file.map, file.site}, is_gone, &disks);
	if (left & slot_set(0))
		return refusal((unsigned[CONDITIONS]){0}, true);
	if (slot_sets_meet(left, file.quorums))
		return all_in_reach;
	/* One of four replicas does not meet all usual quorums, but a clean file needs no recovery. */
	if (slots_are_four(file.site) && i->fields.state & INODE_CLEAN && has_current(&disks, &file))
		return all_in_reach;
	return NULL;
}

/* With four copies, a server that is gone leaves the other replica of its site whole. Returns the sets of
 * such slots, which differ from block to block in a site with three or more machines. */
static slot_sets_t whole_of_four(const struct new_disks *d, const struct catalog_inode *i, struct map_layout l)
{
	const struct replica_marks marks = marks_of_map(l.site, d->stale);

	if (!slots_are_four(l.site) || (i->refill && d->stale->servers_n == 0))
		return 0;
	return slot_sets_without(slots_left(l, is_gone, d), slot_set(marks_wholly_behind(&marks)));
}

/* `split`: only one of the site's two replicas is whole. The servers that are gone stand for the other one. */
static void add_servers(struct arena *a, struct recover_replica *r, const struct new_disks *d,
                        const struct map *map, uint16_t site, bool split)
{
	bool any_gone = false;

	for (const struct map_server *s = map->server; s < map->server + map->servers; s++)
		any_gone |= s->site == site && is_gone(d, s->id);
	for (const struct map_server *s = map->server; s < map->server + map->servers; s++)
		if (s->site == site && (!split || !any_gone || is_gone(d, s->id) != (r->state == LEFT_WHOLE)))
			numbers_append(a, &r->servers, s->id);
}

static const char *report(struct hint *h, struct arena *a, struct file_loss *o, const struct catalog_inode *i)
{
	const uint16_t *site = health_file_sites(h, i, (uint16_t[SLOTS]){0});
	unsigned empty, worst, whole = 0, n[CONDITIONS] = {0};
	struct stale_map stale;
	const struct new_disks disks = {h, i->fields.ino, &stale};
	slot_sets_t of_four;
	struct map *map;
	const char *why;

	o->has.replicas = true;
	if (catalog_map_get(h->catalog, i->fields.map, &map) < 0)
		return "the map that it is placed by is unknown";
	stale_init(&stale);
	(void)catalog_stale(h->catalog, i->fields.ino, &stale);
	empty = loss_empty_replicas(h, i, &stale);
	for (unsigned k = 0; k < map->servers; k++)
		if (catalog_is_blank(h->catalog, i->fields.ino, &stale, map->server[k].id))
			empty |= slots_in_site(site, map->server[k].site);
	of_four = whole_of_four(&disks, i, (struct map_layout){map, site});
	worst = of_four ? (unsigned)__builtin_ctz(of_four) : 0;
	for (unsigned k = 0; k < SLOTS && site[k]; k++) {
		enum replica_condition left =
			worst >> k & 1 ? LEFT_WHOLE : judge(h, map, site[k], empty >> k & 1);
		struct recover_replica *r = LIST_NEW(a, &o->replicas, .state = left);

		n[left]++;
		whole |= left == LEFT_WHOLE ? 1u << k : 0;
		r->site = arena_text(a, hint_site_name(h, site[k]));
		add_servers(a, r, &disks, map, site[k], slots_count(worst & slots_in_site(site, site[k])) == 1);
	}
	map_free(map);
	add_older(a, o, &stale, of_four ? of_four : slot_set(whole));
	if (catalog_level(h->catalog) >= LEVEL_QUORUMS && (i->quorums || !sites_distinct(site)))
		why = refusal_by_list(h, i, &stale);
	else
		why = refusal(n, loss_needs_two(h, i, &stale, whole));
	stale_fini(&stale);
	return why;
}

/* A file whose intent log waits is not whole, whatever its replicas are. */
static const char *refusal_with_log(struct hint *h, uint64_t ino, const char *why)
{
	struct catalog_log log;

	if (!catalog_log(h->catalog, ino, &log))
		return why;
	if (takeovers_cannot_help(h, &log))
		return NULL;
	if ((why != two_are_whole && why != all_in_reach) || takeovers_find(h, &log).state < LOG_HOME_SILENT)
		return why;
	return "only its last commits are missing, and --accept-loss is not for those: a takeover gives up "
	       "less";
}

/* The newest version of a block has a bad page, and only a lost disk could tell whether it was flushed, or one
 * that has lost this block. The recovery then refuses the block, and with the operator's consent it goes back
 * to the version before. */
static bool has_refused_block(struct hint *h, const struct catalog_inode *i, const struct file_loss *o)
{
	const struct setback stall = stalls_find(h, false);
	bool may_return = false;

	for (size_t k = 0; k < o->replicas.n; k++)
		may_return |= o->replicas.at[k]->state == LEFT_AWAY;
	return stall.cause == SETBACK_LOST_PAGE && stall.ino == i->fields.ino &&
	       (i->unclean || i->recovering) &&
	       (!may_return || catalog_new_disk_slots(h->catalog, i->fields.ino));
}

/* A host whose programs have long waited for the file, preferably one that has met a blank server; or NULL. */
static const struct sess *find_waiter(const struct hint *h, uint64_t ino)
{
	const struct sess *found = NULL;

	for (const struct sess *s = h->leader->sessions.table; s; s = s->hh.next)
		if (s->kind == SERVER_ACCESS && s->stats.wait_ms >= WAIT_NAMED_MS && s->stats.wait_ino == ino &&
		    (!found || s->stats.wait_blank))
			found = s;
	return found;
}

/* Otherwise another replica serves a block that one server has lost. */
static bool may_depend_on_one(struct hint *h, const struct catalog_inode *i)
{
	const struct sess *holder = i->holder ? sess_find(h, i->holder) : NULL;

	return i->unclean || i->recovering || i->fields.state & INODE_STALE ||
	       (holder && holder->stats.stale_blocks > 0);
}

/* A server that has lost a block of the file counts for nothing in its recovery or repair, although its disk is
 * not new. Its heartbeats tell that something awaits repair, and later it calls itself blank to the holder. */
static bool has_lost_block(struct hint *h, const struct catalog_inode *i, const struct file_loss *o)
{
	const struct sess *waiter = find_waiter(h, i->fields.ino);
	bool damaged = waiter && waiter->stats.wait_blank;

	for (size_t k = 0; k < o->replicas.n; k++) {
		const struct recover_replica *r = o->replicas.at[k];

		if (r->state == LEFT_AWAY)
			return false;
		for (size_t n = 0; n < r->servers.n; n++) {
			const struct sess *s = sessions_of_server(h, (server_id_t)r->servers.at[n]);

			damaged |= s && s->stats.stale_blocks > 0;
		}
	}
	return waiter && damaged && may_depend_on_one(h, i);
}

/* Both look the same if the recovering host cannot reach a server that runs, and that may have the block. */
static bool is_stuck_on_block(struct hint *h, const struct catalog_inode *i, const struct file_loss *o)
{
	return (has_refused_block(h, i, o) || has_lost_block(h, i, o)) && health_hosts_reach_running_cores(h);
}

/* The snapshots and clones that read from it. */
static void add_dependents(struct hint *h, struct arena *a, struct file_dependents *o, uint64_t origin)
{
	char path[HEALTH_PATH_BYTES];
	struct catalog_inode i;
	uint64_t ino = 0;

	for (; o->total < FILES_COUNTED_MAX && catalog_user_next(h->catalog, origin, ino, &ino); o->total++)
		if (catalog_inode(h->catalog, ino, &i) && i.damaged && o->damaged++ < DEPENDENTS_NAMED_MAX)
			LIST_NEW(a, &o->paths, .path = arena_text(a, health_path(h, ino, path)));
}

/* A deleted origin has no path, so its snapshots and clones stand for it. 0: none of them has a loss to
 * accept. */
static uint64_t lost_origin(struct hint *h, struct arena *a, uint64_t ino)
{
	const struct msg q = {.type = MSG_TYPE_q_base, .q_base.ino = ino};
	struct catalog_reply reply = {0};
	struct catalog_inode i;
	uint64_t lost = 0;
	struct base b;

	if (catalog_query(h->catalog, &q, &reply) < 0 || reply.m.type != MSG_TYPE_r_base ||
	    base_decode(reply.m.r_base.base, &b) < 0)
		b.layers = 0;
	catalog_reply_fini(&reply);
	for (const struct layer *l = b.layer; l < b.layer + b.layers && !lost; l++)
		if (catalog_inode(h->catalog, l->origin, &i) && i.fields.nlink == 0 &&
		    (i.damaged || !report(h, a, &(struct file_loss){0}, &i)))
			lost = l->origin;
	return lost;
}

/* Fills in the reply but for its path, and returns the refusal or NULL. */
static const char *recover(struct hint *h, struct arena *a, uint64_t ino, bool accept,
                           struct recover_reply *out)
{
	struct msg op = {.type = MSG_TYPE_op_accept};
	struct file_loss *o = &out->loss;
	struct catalog_inode i;
	uint64_t epoch, origin;
	const char *why;

	*out = (struct recover_reply){.ino = ino};
	if (!catalog_inode(h->catalog, ino, &i))
		return "no such file";
	if (i.fields.site0 == 0)
		return "it is no regular file: all of it is in the catalog";
	*o = (struct file_loss){.block_bytes = (uint64_t)1 << i.fields.block_shift, .size = i.fields.size,
	                        .unclean = i.unclean || i.recovering || loss_holder_gone(h, &i),
	                        .has_origin = i.fields.sharing & (SHARING_SNAPSHOT | SHARING_CLONE),
	                        .group = durability_of_file(h, a, ino), .damaged = i.damaged};
	if (catalog_accepted(h->catalog, ino, &epoch))
		FIELD_SET(o, accepted_in_epoch, epoch);
	if (i.fields.sharing & SHARING_SNAPSHOT)
		why = "it is a snapshot, whose data is in the replicas of its origin: ask about that file";
	else
		why = refusal_with_log(h, ino, report(h, a, o, &i));
	add_dependents(h, a, &o->dependents, ino);
	if (i.damaged || ((why == two_are_whole || why == all_in_reach) && is_stuck_on_block(h, &i, o)))
		why = NULL;
	if (why && o->has_origin && (origin = lost_origin(h, a, ino)))
		return recover(h, a, origin, accept, out);
	if (!accept || why)
		return why;
	op.op_accept.slot = 0xffff;
	op.op_accept.ino = ino;
	order_propose(h, &op);
	if (loss_holder_gone(h, &i) && sess_find(h, i.holder))
		sess_end(h, sess_find(h, i.holder)); /* or the file would wait until somebody needs it */
	else
		lease_ask_back(h, ino, i.holder);
	return NULL;
}

const char *hint_accept_loss(struct hint *h, uint64_t ino)
{
	LOCAL_ARENA(a);

	return recover(h, &a, ino, true, &(struct recover_reply){0});
}

bool recover_run(struct admin_call *call, const struct recover_request *in, struct recover_reply *out)
{
	struct catalog_inode i;

	if (!admin_leader_lookup(call, in->has.path ? in->path : NULL, &i))
		return false;
	out->refused = recover(call->ctx, call->arena, i.fields.ino, in->accept_loss, out);
	out->path = in->path;
	return true;
}
