/* Room for the catalog in the voter's file system, which others may fill (P8).
 *
 * What the catalog may grow by, and some for what deletes and housekeeping need on their way, is taken from
 * the file system in advance. When that gets short this voter is *full*, and tells the leader so with its
 * answers to term checks. The leader refuses what makes the catalog grow while too few voters are left
 * that are not full: NO_SPACE. All else goes on, from the reserve. A commit that has no space even so is
 * kept and tried again: until then nothing more is applied here, and the voter lags as if its disk were slow;
 * if it leads it hands over. There is room again when the file system says so, or when enough was deleted. */
#include "hint-server/quorum/hint_private.h"

#include "common/base/trace.h"
#include "common/wire/catalog_requests.h"

#include <sys/stat.h>

#define LOOK_EVERY NSEC_SEC
#define GROWTH_PARTS 4
#define SERVERS_WITHIN (10 * NSEC_SEC)
#define SITES_WITHIN (600 * NSEC_SEC)

bool room_stuck(const struct hint *h)
{
	return kv_commit_left(h->kv);
}

static void judge(struct hint *h)
{
	uint64_t used, total, reserve = h->config.reserve_bytes;
	bool full;

	kv_space(h->kv, &used, &total);
	used += h->batch_bytes + h->committing_bytes; /* as it will be after the commits */
	full = room_stuck(h) || (h->room_short && MIN(kv_held(h->kv), total) < used + reserve);
	if (full != h->full)
		TRACE("hint.full full used held", full, used, kv_held(h->kv), 0);
	h->full = full;
	voter_choke(h->voter, room_stuck(h));
}

static int hold(struct kv *kv, void *arg)
{
	return kv_hold(kv, *(const uint64_t *)arg);
}

static void on_held(void *ctx, int rc)
{
	struct hint *h = ctx;

	h->room_short = rc < 0;
	judge(h);
	hint_wake(h, hint_now(h));
}

void room_committed(struct hint *h)
{
	uint64_t used, total;

	h->applied_durable = h->committing;
	h->committing_bytes = 0;
	kv_space(h->kv, &used, &total);
	if (kv_held(h->kv) < used + h->config.reserve_bytes)
		h->room_look = 0; /* it grew faster than expected: look again at once */
}

void room_applied(struct hint *h)
{
	if (h->room_short)
		judge(h);
}

void room_refused(struct hint *h)
{
	h->room_look = hint_now(h) + LOOK_EVERY;
	judge(h);
}

nsec_t room_tick(struct hint *h, nsec_t now)
{
	uint64_t used, total;

	if (kv_committing(h->kv) || h->copies.install.step)
		return NSEC_NEVER; /* the end of that wakes this server */
	if (room_stuck(h) && h->leader && !PLANTED(HINT_BUG_FULL_LEADS))
		hand_over(h, 0, ROOM_RESERVE); /* at once, since it applies nothing and answers no heartbeats */
	if (now < h->room_look)
		return h->room_look;
	h->room_look = now + LOOK_EVERY;
	if (room_stuck(h)) {
		judge(h);
		hint_commit_again(h);
		return h->room_look;
	}
	kv_space(h->kv, &used, &total);
	h->room_want = MIN(used + 2 * h->config.reserve_bytes, total);
	if (kv_held(h->kv) < h->room_want && kv_task_start(h->kv, hold, &h->room_want, on_held, h) == 0)
		return NSEC_NEVER;
	h->room_short = h->room_want < used + h->config.reserve_bytes; /* the bound of its size */
	judge(h);
	return h->room_look;
}

/* What the others said when this server led before may be long past. Until they answer they count as not full:
 * what is proposed meanwhile fits into their reserve. */
void room_reset(struct hint *h)
{
	if (!PLANTED(HINT_BUG_FULL_KEPT))
		memset(h->voter_room, ROOM_ENOUGH, sizeof(h->voter_room));
}

void room_told(struct hint *h, const struct msg *m)
{
	for (unsigned i = 0; i < h->config.voters; i++)
		if (h->config.voter[i].id == m->src)
			h->voter_room[i] = (uint8_t)MIN(m->term_check_reply.room, ROOM_NONE);
}

enum room room_of(const struct hint *h)
{
	return room_stuck(h) ? ROOM_NONE : h->full ? ROOM_RESERVE : ROOM_ENOUGH;
}

bool room_full(const struct hint *h, unsigned i)
{
	return h->config.voter[i].id == h->config.server ? h->full : h->voter_room[i] != ROOM_ENOUGH;
}

bool room_grows(const struct msg *op)
{
	switch ((enum catalog_change)op->type) {
	case CHANGE_op_create:
	case CHANGE_op_link:
	case CHANGE_op_hold:
	case CHANGE_op_creates:
		return true;
	case CHANGE_op_setxattr:
		return op->op_setxattr.flags != XATTR_FLAG_REMOVE;
	case CHANGE_op_session:
	case CHANGE_op_session_end:
	case CHANGE_op_unlink:
	case CHANGE_op_rename:
	case CHANGE_op_setattr:
	case CHANGE_op_lease:
	case CHANGE_op_release:
	case CHANGE_op_releases:
	case CHANGE_op_reclaim:
	case CHANGE_op_lock:
	case CHANGE_op_use:
	case CHANGE_op_orphan_gone:
	case CHANGE_op_drain:
	case CHANGE_op_shown:
	case CHANGE_op_refused:
	case CHANGE_op_move:
	case CHANGE_op_accept:
	case CHANGE_op_balance:
	case CHANGE_op_site:
	case CHANGE_op_forget:
	case CHANGE_op_identity:
	case CHANGE_op_level:
	case CHANGE_op_timeline:
		break;
	}
	return false;
}

/* True if too few voters have room for the change, and not just because some are away. Files that exist
 * already, and are only entered now, are not refused: no more ids were given when room got short, and files
 * with earlier ids fit into the reserve. */
bool room_refuses(const struct hint *h, const struct msg *op)
{
	unsigned votes = 0, fit = 0, full = 0;

	if (PLANTED(HINT_BUG_FULL_UNHEARD))
		return false;
	for (unsigned i = 0; i < h->config.voters; i++) {
		if (!h->config.voter[i].vote)
			continue;
		votes++;
		if (room_full(h, i))
			full++;
		else
			fit += hint_hears(h, i);
	}
	return full > 0 && fit < votes / 2 + 1 && room_grows(op) && op->type != MSG_TYPE_op_creates;
}

unsigned sites_with_cores(const struct map *m)
{
	unsigned n = 0;

	for (unsigned i = 0; i < m->sites; i++)
		for (unsigned k = 0; k < m->servers; k++)
			if (m->server[k].site == m->site[i].id) {
				n++;
				break;
			}
	return n;
}

/* True if the file had better wait for more core servers. It gets three replicas, in three sites if possible,
 * and keeps the sites it is created with. Right after an election or a registration others may be about to
 * come: the cluster has just been started, and for the first time if it has no files yet. If the file could
 * not be stored at all, a configured site without core servers is waited for much longer. */
static bool servers_come(struct hint *h, const struct msg *op)
{
	const struct map *m = catalog_map(h->catalog);
	nsec_t until = MAX(h->led_since, h->moves.map_since);
	struct catalog_stats have;
	bool site_missing;

	if (op->type != MSG_TYPE_op_create || !S_ISREG(op->op_create.mode))
		return false;
	catalog_get_stats(h->catalog, &have);
	if (m->servers >= REPLICAS && (have.files || PLANTED(HINT_BUG_FIRST_ANYWHERE)))
		return false;
	site_missing = sites_with_cores(m) < MIN(REPLICAS, m->sites);
	if (m->servers >= REPLICAS && !site_missing)
		return false;
	until += m->servers < REPLICAS && site_missing ? SITES_WITHIN : SERVERS_WITHIN;
	if (hint_now(h) >= until)
		return false;
	hint_wake(h, until);
	return true;
}

/* It takes time to learn what other voters have applied. So changes that are proposed, not committed, and
 * make catalogs grow are limited to much less than the reserve. */
bool room_waits(struct hint *h, const struct msg *op)
{
	if (servers_come(h, op))
		return true;
	return room_grows(op) && h->growing_bytes + h->batch_bytes >= h->config.reserve_bytes / GROWTH_PARTS;
}
