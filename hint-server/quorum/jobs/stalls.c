/* Repairs, moves and recoveries that make no progress.
 *
 * Only the access server that works on a file sees it fail, and the next attempt may be another's. So setbacks
 * that go on for a while are a stall, whoever tells them. Files that are given to nobody have no setbacks:
 * they stall when no file has moved and no block was copied for as long. A move also stalls when its new
 * place has been full for as long, whatever the others do. */
#include "common/topology/classes.h"
#include "hint-server/quorum/state.h"

#define LOOK_EVERY (400 * NSEC_MSEC) /* a setback is told for a second */
#define STALL_AFTER (20 * NSEC_SEC)
#define PAUSE_MAX (30 * NSEC_SEC)     /* between two setbacks: an attempt may hang for 20 s */
#define UNTAKEN_AFTER (90 * NSEC_SEC) /* on a very slow link one copy takes long */

/* False if the file's project has gone back to another class, for example. */
static bool may_get_blocks(struct hint *h, const struct setback *s)
{
	const struct map *map = catalog_map(h->catalog);
	const struct map_rule rule = map_rule_of(map, file_project(s->ino));
	const struct map_server *core = map_find_server(map, s->server);

	return core && map_server_serves(map, &rule, core);
}

static bool is_due(struct hint *h, const struct setback *s)
{
	const struct sess *holder;
	struct catalog_inode i;
	struct catalog_move move;

	if (s->moves)
		return catalog_move_wanted(h->catalog, s->ino, &move) &&
		       (!move.spread || s->cause != SETBACK_NO_SPACE || may_get_blocks(h, s));
	if (!catalog_inode(h->catalog, s->ino, &i))
		return false;
	if (s->cause == SETBACK_RECOVERY_SPACE)
		return i.unclean || i.recovering;
	holder = i.holder ? sess_find(h, i.holder) : NULL;
	return i.fields.state & INODE_STALE || (holder && holder->stats.stale_blocks > 0);
}

/* A stall keeps its file and cause while these are told, so that its alert stays the same. */
static void hear(struct hint *h, const struct sess *sess, nsec_t now)
{
	const struct msg_heartbeat *hb = &sess->stats;
	const struct setback s = {hb->setback, hb->setback_moves, hb->setback_ino, hb->setback_server};
	const bool recovers = s.cause == SETBACK_RECOVERY_SPACE;
	struct stall *t = recovers ? &h->leader->jobs.stalls.recovery : &h->leader->jobs.stalls.told[s.moves];

	if (s.cause == SETBACK_NONE || (s.cause > SETBACK_BEHIND && !recovers) || !evidence_alive(h, sess) ||
	    !project_sees(sess_project(h, sess->id), s.ino) || !is_due(h, &s))
		return;
	if (!t->setback.cause || now > t->heard_at + PAUSE_MAX)
		*t = (struct stall){s, now, now, now};
	if (t->setback.cause == s.cause && t->setback.server == s.server)
		t->heard_at = now;
	/* The catalog calls a file recovering for as long as a replica lags, so only silence shows the end. */
	if (recovers && t->heard_at == now && (t->setback.ino == s.ino || now > t->named_at + PAUSE_MAX))
		*t = (struct stall){s, t->since, now, now};
	if (!is_due(h, &t->setback))
		*t = (struct stall){s, now, now, now};
}

static void watch_space(struct hint *h, nsec_t now)
{
	struct stalls *t = &h->leader->jobs.stalls;
	const struct setback s = moves_lack_space(h, h->leader->jobs.moves.left.first_no_space);

	if (s.ino != t->no_space.ino)
		t->no_space_since = now;
	t->no_space = s;
}

void stalls_tick(struct hint *h, nsec_t now)
{
	struct stalls *t = &h->leader->jobs.stalls;
	const struct moves_count *left = &h->leader->jobs.moves.left;
	const uint64_t waiting = left->files + left->grow + left->ungrown;
	uint64_t copies = 0, untaken;

	if (!h->leader->ready || now < t->due)
		return;
	t->due = now + LOOK_EVERY;
	for (const struct sess *s = h->leader->sessions.table; s; s = s->hh.next) {
		if (s->kind != SERVER_ACCESS)
			continue;
		copies += s->stats.copies;
		hear(h, s, now);
	}
	if (copies != t->copies || waiting != t->waiting || !t->waiting)
		t->changed_at = now;
	untaken = repairs_first_free(h);
	if (copies != t->copies || untaken != t->untaken)
		t->untaken_since = now;
	t->untaken = untaken;
	t->copies = copies;
	t->waiting = waiting;
	watch_space(h, now);
}

static bool lacks_space(struct hint *h, const struct setback *s)
{
	return s->cause == SETBACK_NO_SPACE || (s->cause == SETBACK_REFUSED && space_is_full(h, s->server));
}

/* The repair that a mover waits for is a problem of its own, and its end would not make space. A repair that
 * lacks space needs no further disk if the move to the last one waits for a server. */
static struct setback deepest(struct hint *h, const struct setback *told)
{
	struct setback s;

	if (told->moves ? told->cause != SETBACK_BEHIND : !lacks_space(h, told))
		return *told;
	s = moves_obstacle(h, told->ino);
	return s.cause == (told->moves ? SETBACK_NO_PLACE : SETBACK_UNREACHED) ? s : *told;
}

static bool has_lasted(struct hint *h, const struct stall *t)
{
	return t->setback.cause && t->heard_at >= t->since + STALL_AFTER &&
	       hint_now(h) <= t->heard_at + PAUSE_MAX && is_due(h, &t->setback);
}

struct setback stalls_find_recovery(struct hint *h)
{
	const struct stall *t = &h->leader->jobs.stalls.recovery;

	return has_lasted(h, t) ? t->setback : (struct setback){0};
}

struct setback stalls_find(struct hint *h, bool moves)
{
	const struct stalls *all = &h->leader->jobs.stalls;
	const struct stall *t = &all->told[moves];
	const struct moves_count *left = &h->leader->jobs.moves.left;
	const uint64_t first = left->first ? left->first : left->an_ungrown;
	const nsec_t now = hint_now(h), still = now - all->changed_at;
	struct setback s = {0};

	if (has_lasted(h, t))
		return deepest(h, &t->setback);
	if (!moves && all->untaken && now - all->untaken_since >= UNTAKEN_AFTER &&
	    catalog_level(h->catalog) >= LEVEL_SETBACKS)
		return (struct setback){.cause = SETBACK_UNTAKEN, .ino = all->untaken};
	if (moves && first && all->waiting && still >= STALL_AFTER)
		s = moves_obstacle(h, first);
	if (moves && (!s.cause || s.cause == SETBACK_UNTAKEN) && all->no_space.cause &&
	    now - all->no_space_since >= STALL_AFTER)
		return all->no_space;
	if (s.cause == SETBACK_UNTAKEN && (still < UNTAKEN_AFTER || catalog_level(h->catalog) < LEVEL_SETBACKS))
		s.cause = SETBACK_NONE;
	return s;
}
