/* A file that lost too many replicas (distcloud file recover): what is left of it, what may be
 * missing, and the operator's consent to that (catalog/placement/op_accept_loss.c). */
#include "common/server/admin.h"
#include "common/wire/snapshot.h"
#include "hint-server/admin/private.h"
#include "hint-server/health/loss.h"

#define RANGES_SHOWN_MAX 64
#define DEPENDENTS_NAMED_MAX 64

enum left {
	LEFT_WHOLE, /* all its servers can be reached, with their disks */
	LEFT_EMPTY, /* all can be reached, some with a new disk */
	LEFT_AWAY,  /* some cannot be reached */
};
static const char *const left_names[] = {"whole", "new disk", "out of reach"};

static enum left judge(struct hint *h, const struct map *map, uint16_t site, bool empty)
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

static void servers_of(json_t *o, const struct map *map, uint16_t site)
{
	json_t *list = json_array();

	for (unsigned i = 0; i < map->servers; i++)
		if (map->server[i].site == site)
			(void)json_array_append_new(list, json_integer(map->server[i].id));
	(void)json_object_set_new(o, "servers", list);
}

static void add_older(json_t *o, const struct stale_map *stale, unsigned whole)
{
	json_t *list = json_array(), *range;
	struct stale_run run;
	uint64_t at = 0;

	while (json_array_size(list) < RANGES_SHOWN_MAX && loss_next_older(stale, whole, &at, &run)) {
		range = json_object();
		admin_put(range, "first", run.first);
		admin_put(range, "last", run.last);
		(void)json_array_append_new(list, range);
	}
	(void)json_object_set_new(o, "older", list);
}

static const char two_are_whole[] = "two of its replicas are whole and in reach: nothing of it is lost";
static const char all_in_reach[] = "what is in reach of it has every confirmed write: nothing of it is lost";

/* Why the operator's order is refused; NULL: it is not. */
static const char *refusal(const unsigned n[3], bool two)
{
	if (n[LEFT_WHOLE] >= 2)
		return two_are_whole;
	if (n[LEFT_WHOLE] == 1 && !two)
		return "what is left of it is all there was: the others are made whole from it in the "
		       "background, once they are in reach";
	if (n[LEFT_WHOLE] == 0)
		return "none of its replicas is whole and in reach: nothing could be recovered now; start the "
		       "core servers that have it";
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

/* The same for a file whose quorums vary. What is left of it can go on alone, or get a new disk beside it. */
static const char *refusal_by_list(struct hint *h, const struct catalog_inode *i, const struct stale_map *stale)
{
	struct catalog_layout file;
	slot_sets_t left;

	if (!catalog_layout(h->catalog, i, &file))
		return "the map that it is placed by is unknown";
	left = slots_left((struct map_layout){file.map, file.site}, is_gone,
	                  &(struct new_disks){h, i->fields.ino, stale});
	if (left & slot_set(0))
		return refusal((unsigned[3]){0}, true);
	if (slot_sets_meet(left, file.quorums))
		return all_in_reach;
	return NULL;
}

static const char *report(struct hint *h, json_t *o, const struct catalog_inode *i)
{
	const uint16_t site[REPLICAS] = {i->fields.site0, i->fields.site1, i->fields.site2};
	json_t *list = json_array();
	unsigned empty, whole = 0, n[3] = {0};
	struct stale_map stale;
	struct map *map;
	const char *why;

	(void)json_object_set_new(o, "replicas", list);
	if (catalog_map_get(h->catalog, i->fields.map, &map) < 0)
		return "the map that it is placed by is unknown";
	stale_init(&stale);
	(void)catalog_stale(h->catalog, i->fields.ino, &stale);
	empty = loss_empty_replicas(i, &stale);
	for (unsigned k = 0; k < map->servers; k++)
		if (catalog_is_blank(h->catalog, i->fields.ino, &stale, map->server[k].id))
			empty |= slots_in_site(site, map->server[k].site);
	for (unsigned k = 0; k < REPLICAS && site[k]; k++) {
		enum left left = judge(h, map, site[k], empty >> k & 1);
		json_t *r = json_object();

		n[left]++;
		whole |= left == LEFT_WHOLE ? 1u << k : 0;
		admin_put_text(r, "site", hint_site_name(h, site[k]));
		admin_put_text(r, "state", left_names[left]);
		servers_of(r, map, site[k]);
		(void)json_array_append_new(list, r);
	}
	map_free(map);
	add_older(o, &stale, whole);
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

	if ((why != two_are_whole && why != all_in_reach) || !catalog_log(h->catalog, ino, &log))
		return why;
	if (takeovers_cannot_help(h, &log))
		return NULL;
	if (takeovers_find(h, &log).state < LOG_HOME_SILENT)
		return why;
	return "only its last commits are missing, and --accept-loss is not for those: a takeover gives up "
	       "less";
}

/* The snapshots and clones that read from it. */
static void add_dependents(struct hint *h, json_t *o, uint64_t origin)
{
	json_t *named = json_array();
	char path[HEALTH_PATH_BYTES];
	unsigned all = 0, damaged = 0;
	struct catalog_inode i;
	uint64_t ino = 0;

	for (; all < FILES_COUNTED_MAX && catalog_user_next(h->catalog, origin, ino, &ino); all++)
		if (catalog_inode(h->catalog, ino, &i) && i.damaged && damaged++ < DEPENDENTS_NAMED_MAX)
			(void)json_array_append_new(named, admin_path(health_path(h, ino, path)));
	if (all > 0)
		(void)json_object_set_new(o, "dependents", json_pack("{s:i, s:i, s:O}", "total", (int)all,
		                                                     "damaged", (int)damaged, "paths", named));
	json_decref(named);
}

/* A deleted origin has no path, so its snapshots and clones stand for it. 0: none of them has a loss to
 * accept. */
static uint64_t lost_origin(struct hint *h, uint64_t ino)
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
	for (const struct layer *l = b.layer; l < b.layer + b.layers && !lost; l++) {
		json_t *unshown = json_object();

		if (catalog_inode(h->catalog, l->origin, &i) && i.fields.nlink == 0 &&
		    (i.damaged || !report(h, unshown, &i)))
			lost = l->origin;
		json_decref(unshown);
	}
	return lost;
}

json_t *hint_recover_json(struct hint *h, uint64_t ino, bool accept, const char **why)
{
	struct msg op = {.type = MSG_TYPE_op_accept};
	struct catalog_inode i;
	uint64_t epoch, origin;
	json_t *o;

	*why = NULL;
	if (!catalog_inode(h->catalog, ino, &i))
		return NULL;
	o = json_object();
	admin_put(o, "ino", ino);
	if (i.fields.site0 == 0) {
		*why = "it is no regular file: all of it is in the catalog";
		return o;
	}
	admin_put(o, "block_bytes", (uint64_t)1 << i.fields.block_shift);
	admin_put(o, "size", i.fields.size);
	admin_put_bool(o, "unclean", i.unclean || i.recovering || loss_holder_gone(h, &i));
	if (catalog_accepted(h->catalog, ino, &epoch))
		admin_put(o, "accepted_in_epoch", epoch);
	if (i.fields.sharing & SHARING_SNAPSHOT)
		*why = "it is a snapshot, whose data is in the replicas of its origin: ask about that file";
	else
		*why = refusal_with_log(h, ino, report(h, o, &i));
	admin_put_bool(o, "has_origin", i.fields.sharing & (SHARING_SNAPSHOT | SHARING_CLONE));
	add_dependents(h, o, ino);
	durability_add_file(h, o, ino);
	admin_put_bool(o, "damaged", i.damaged);
	if (i.damaged)
		*why = NULL;
	if (*why && i.fields.sharing & (SHARING_SNAPSHOT | SHARING_CLONE) && (origin = lost_origin(h, ino))) {
		json_decref(o);
		return hint_recover_json(h, origin, accept, why);
	}
	if (!accept || *why)
		return o;
	op.op_accept.slot = 0xffff;
	op.op_accept.ino = ino;
	order_propose(h, &op);
	if (loss_holder_gone(h, &i) && sess_find(h, i.holder))
		sess_end(h, sess_find(h, i.holder)); /* or the file would wait until somebody needs it */
	else
		lease_ask_back(h, ino, i.holder);
	return o;
}
