/* Core and hint servers that are told to end ask whether they are needed here.
 *
 * They are while this server itself is ending and has something to write or to give back. They are, too,
 * while something is unwritten here and too few servers would be left to write it: perhaps all servers are
 * told to end, and this one hears it last. If several are told to end at once, the lowest numbers go
 * first. So when all core servers are restarted under load, they go one site after the other.
 *
 * A single server that restarts is not kept waiting, unless too few would be left without it: then it
 * stays until everything written here before it asked is durable. */
#include "access-server/access.h"

#include "common/base/clock.h"
#include "common/topology/quorums.h"

#define ASKS_WITHIN NSEC_SEC /* a leaver asks every 100 ms while it runs */
#define LATELY (60 * NSEC_SEC)
#define RESCUE_WITHIN (10 * NSEC_SEC)

enum verdict { MAY_GO, AFTER_SYNC, NEEDED };

static struct leaver *leaver_of(struct access *a, server_id_t id, nsec_t now)
{
	struct leaver *l = NULL;

	for (unsigned i = 0; i < LEAVERS_MAX; i++) {
		struct leaver *p = &a->leaver[i];

		if (p->id == id && now < p->asked + ASKS_WITHIN)
			return p;
		if (!l || p->id == id || (p->asked < l->asked && l->id != id))
			l = p;
	}
	*l = (struct leaver){.id = id, .since = now};
	return l;
}

/* --- who is left --- */

static bool is_there(const struct access *a, server_id_t id)
{
	for (unsigned i = 0; i < LEAVERS_MAX; i++)
		if (a->leaver[i].id == id && a->leaver[i].gone)
			return false;
	return net_is_up(a->server.net, id);
}

static bool majority_is_there(const struct access *a)
{
	const struct hint_list *hints = &a->server.hints.list;
	unsigned there = 0;

	FOR_EACH_HINT(hints, e)
		there += e->vote && is_there(a, e->id);
	return there > hint_list_votes(hints) / 2;
}

/* True if every block has two replicas: at most one site lacks core servers. With fewer than three sites one
 * server may have the only replica of its site. */
static bool replicas_are_there(const struct access *a)
{
	const struct map *map = vol_map(a->volume);
	unsigned sites = 0, lacking = 0;

	for (unsigned i = 0; map && i < map->sites; i++) {
		bool has = false, lacks = false;

		for (unsigned k = 0; k < map->servers; k++) {
			if (map->server[k].site != map->site[i].id)
				continue;
			has = true;
			lacks |= !is_there(a, map->server[k].id);
		}
		sites += has;
		lacking += lacks;
	}
	return lacking <= (sites >= SITES_WANTED ? 1 : 0);
}

static bool is_missing(const void *access, server_id_t id)
{
	return !is_there(access, id);
}

/* True if new files have four copies, and three of every block are left. Older files may still have fewer, so
 * a server that leaves waits for a sync all the same. */
static bool three_of_four_are_there(const struct access *a)
{
	uint16_t site[SLOTS];
	const struct map_layout l = {vol_map(a->volume), site};

	return l.map && map_has_four_copies(l.map) && map_choose_sites(l.map, FILE_ROOT, 0, site) == 0 &&
	       slot_sets_contain(slots_left(l, is_missing, a), quorums_usual(l));
}

static bool enough(const struct access *a, bool hint)
{
	return hint ? majority_is_there(a) : replicas_are_there(a);
}

/* The leaver of that kind with the next higher number that is still asking. */
static struct leaver *next_leaver(struct access *a, server_id_t after, bool hint, nsec_t now)
{
	struct leaver *next = NULL;

	for (unsigned i = 0; i < LEAVERS_MAX; i++) {
		struct leaver *l = &a->leaver[i];

		if (l->id <= after || now >= l->asked + ASKS_WITHIN || (next && next->id < l->id))
			continue;
		if ((server_hint(&a->server, l->id) != NULL) == hint)
			next = l;
	}
	return next;
}

static bool others_left(const struct access *a, const struct leaver *l, nsec_t now)
{
	for (unsigned i = 0; i < LEAVERS_MAX; i++)
		if (a->leaver[i].id && &a->leaver[i] != l && now < a->leaver[i].asked + LATELY &&
		    !is_there(a, a->leaver[i].id))
			return true;
	return false;
}

static enum verdict judge(struct access *a, const struct leaver *asker, nsec_t now)
{
	const bool hint = server_hint(&a->server, asker->id) != NULL;
	enum verdict verdict = MAY_GO;
	struct leaver *l = NULL;

	for (unsigned i = 0; i < LEAVERS_MAX; i++)
		a->leaver[i].gone = false;
	if (!enough(a, hint) && (hint || !three_of_four_are_there(a)))
		return MAY_GO; /* its staying would not help */
	while (l != asker && (l = next_leaver(a, l ? l->id : 0, hint, now))) {
		l->gone = true;
		verdict = enough(a, hint) ? MAY_GO : others_left(a, l, now) ? NEEDED : AFTER_SYNC;
		if (verdict == NEEDED && !hint && three_of_four_are_there(a))
			verdict = AFTER_SYNC;
		l->gone = verdict != NEEDED;
	}
	return verdict;
}

/* --- answers --- */

static void on_rescued(struct vol_req *req)
{
	struct access *a = container_of(req, struct access, rescue);

	a->rescuing = false;
	a->rescued = a->rescue_began;
}

static bool needed(struct access *a, const struct leaver *l, nsec_t now)
{
	enum verdict verdict = judge(a, l, now);

	if (verdict == MAY_GO || !session_valid(a->server.session) || !vol_has_unwritten(a->volume))
		return false;
	if (verdict == AFTER_SYNC && (a->rescued >= l->since || now >= l->since + RESCUE_WITHIN))
		return false;
	if (!a->rescuing) {
		a->rescuing = true;
		a->rescue_began = now;
		a->rescue = (struct vol_req){.op = VOL_SYNC, .done = on_rescued};
		vol_submit(a->volume, &a->rescue);
	}
	return true;
}

void access_asked_by_leaver(struct access *a, const struct msg *m)
{
	struct msg r = {.type = MSG_TYPE_leaving_reply, .dst = m->src, .via = m->via, .id = m->id};
	nsec_t now = clock_boottime();
	struct leaver *l = leaver_of(a, m->src, now);
	struct vol_stats stats;

	l->asked = now;
	vol_note_paths(a->volume); /* while the paths are still known */
	vol_get_stats(a->volume, &stats);
	r.leaving_reply.unwritten = stats.buffered_bytes;
	r.leaving_reply.needed = a->phase == STOP_NOT ? needed(a, l, now) : a->phase < STOP_CLOSE;
	(void)a->server.env.send(&a->server.env, &r); /* if this is lost, the server asks again */
}
