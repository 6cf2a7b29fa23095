/* The leader drains a disk that stays dead, and undoes that when the disk stays back.
 *
 *   works --> dead --(for the policy's time, and no obstacle)--> given up --(its files have moved)--> rebuilt
 *     ^        |                                                    |                                    |
 *     +--------+--------------------- it works for a while ---------+------------------------------------+
 *
 * Only time counts in which a leader has watched without a gap. It goes to the log in small steps, so the next
 * leader goes on from there. The same holds for the pause. jobs/moves.c moves the files, as for any drain. */
#include "hint-server/quorum/jobs/auto_rebuild.h"

#include "common/base/mem.h"

#define LOOK_EVERY (250 * NSEC_MSEC)
#define GAP (2 * NSEC_SEC)       /* between two looks: the leader has slept */
#define STEP_MAX (2 * NSEC_SEC)  /* of a dead disk's time: a change of leader loses no more */
#define PAUSE_STEP (5 * NSEC_SEC)
#define STAYS_MAX (60 * NSEC_SEC)
#define REPEAT_AFTER NSEC_SEC    /* a proposal has been applied by then, as a rule */
#define USAGE_PARTS 100          /* usage is logged when it has changed by one of so many of the disk */

struct watched_disk {
	UT_hash_handle hh;
	server_id_t id;
	bool works;
	nsec_t lasted;   /* so long has this leader seen it in that state */
	nsec_t unlogged; /* of its time as a dead one */
	nsec_t rests_until;
};

static struct msg entry(enum rebuild_word what, server_id_t server, uint64_t value)
{
	return (struct msg){.type = MSG_TYPE_op_rebuild,
	                    .op_rebuild = {.slot = 0xffff, .what = what, .server = server, .value = value}};
}

static void propose(struct hint *h, enum rebuild_word what, server_id_t server, uint64_t value)
{
	const struct msg op = entry(what, server, value);

	if (what == REBUILD_BEGIN)
		hint_audit(h, hint_audit_number(h), "from leader: rebuild {\"server\":%" PRIu32 "}", server);
	propose_own(h, &op);
}

static struct watched_disk *watched(struct hint *h, server_id_t id)
{
	struct disk_watch *w = &h->leader->jobs.watch;
	struct watched_disk *d;

	HASH_FIND(hh, w->disks, &id, sizeof(id), d);
	if (!d) {
		d = mem_new(sizeof(*d));
		d->id = id;
		HASH_ADD(hh, w->disks, id, sizeof(d->id), d);
	}
	return d;
}

void auto_rebuild_drop(struct hint *h)
{
	struct disk_watch *w = &h->leader->jobs.watch;
	struct watched_disk *d, *next;

	HASH_ITER(hh, w->disks, d, next) {
		HASH_DEL(w->disks, d);
		mem_free(d);
	}
}

/* A part of the policy's time, so that a short one works like a long one. */
static nsec_t part_of_time(const struct hint *h, unsigned parts, nsec_t most)
{
	const nsec_t after = (nsec_t)rebuild_after_ms(h) * NSEC_MSEC;

	return after ? MIN(after / parts, most) : most;
}

/* --- one disk --- */

static void count_time(struct hint *h, struct watched_disk *d, nsec_t passed)
{
	const struct map_server *core = map_find_server(catalog_map(h->catalog), d->id);

	if (d->works || !core || catalog_disk(h->catalog, d->id).silent_ms >= rebuild_after_ms(h) ||
	    rebuild_time_stands(h, core))
		return;
	d->unlogged += passed;
	if (d->unlogged < part_of_time(h, 16, STEP_MAX))
		return;
	propose(h, REBUILD_SILENT, d->id, (uint64_t)(d->unlogged / NSEC_MSEC));
	d->unlogged = 0;
}

static bool usage_has_changed(struct hint *h, const struct sess *s, struct catalog_disk last)
{
	if (!rebuild_after_ms(h) || !s || !s->stats.total)
		return false;
	return !last.known ||
	       MAX(last.used, disk_used(s)) - MIN(last.used, disk_used(s)) > s->stats.total / USAGE_PARTS;
}

/* A server that crashes soon after each start is not back. */
static void update_record(struct hint *h, const struct catalog_server *s, struct watched_disk *d)
{
	const struct catalog_disk last = catalog_disk(h->catalog, s->id);
	const struct sess *sess = sessions_of_server(h, s->id);
	const bool given_up = s->flags & CATALOG_SERVER_GIVEN_UP;

	if (hint_now(h) < d->rests_until)
		return;
	if (d->works && d->lasted >= part_of_time(h, 8, STAYS_MAX) && (given_up || last.silent_ms))
		propose(h, REBUILD_BACK, s->id, 0);
	else if (given_up && !(s->flags & CATALOG_SERVER_REBUILT) && moves_done(h))
		propose(h, REBUILD_DONE, s->id, 0);
	else if (usage_has_changed(h, sess, last))
		propose(h, REBUILD_USES, s->id, disk_used(sess));
	else
		return;
	d->rests_until = hint_now(h) + REPEAT_AFTER;
}

/* A drained disk has left the map, through which the status names the machines of access servers. */
static bool shares_machine(struct hint *h, const struct catalog_server *access,
                           const struct catalog_server *core)
{
	const char *port = strrchr(core->addr, ':');
	char machine[HOST_BYTES];

	hint_machine_of(h, access->id, machine);
	return (machine[0] && strcmp(machine, core->machine) == 0) ||
	       (port && strncmp(core->addr, access->addr, (size_t)(port - core->addr) + 1) == 0);
}

/* If its machine is not known, any of its site may be it. */
static bool died_with_a_disk(struct hint *h, server_id_t access)
{
	struct catalog_server holder, s = {0};
	char machine[HOST_BYTES];
	bool found = false;

	if (!catalog_server(h->catalog, access, &holder))
		return false;
	hint_machine_of(h, access, machine);
	while (catalog_server_next(h->catalog, s.id, &s)) {
		if (s.kind != SERVER_CORE || s.site != holder.site)
			continue;
		if (shares_machine(h, &holder, &s) && disk_works(h, s.id))
			return false;
		found |= s.flags & CATALOG_SERVER_GIVEN_UP && !(s.flags & CATALOG_SERVER_REBUILT) &&
		         (!machine[0] || !s.machine[0] || shares_machine(h, &holder, &s));
	}
	return found;
}

/* The machine's access server has died too. What it held moves only after a recovery, and its session lasts
 * until somebody needs one of these files. Other hosts may only be partitioned, and keep theirs (trap A9). */
static void free_held_files(struct hint *h)
{
	const struct moves *m = &h->leader->jobs.moves;
	struct catalog_inode i;

	for (unsigned k = 0; k < m->n; k++) {
		struct sess *s = catalog_inode(h->catalog, m->list[k].ino, &i) ? sess_find(h, i.holder) : NULL;

		if (!s || s->ending || !reclaim_grace_over(h, s->id) || !died_with_a_disk(h, s->server))
			continue;
		reclaim_grace_spent(h, s->id);
		sess_end(h, s);
	}
}

static void watch(struct hint *h, const struct catalog_server *s, nsec_t passed)
{
	struct watched_disk *d = watched(h, s->id);
	const bool works = disk_works(h, s->id);

	if (works != d->works)
		d->lasted = d->unlogged = passed = 0;
	d->works = works;
	d->lasted += passed;
	count_time(h, d, passed);
	update_record(h, s, d);
}

/* --- the beginning --- */

/* Whatever earlier leaders have counted, the disks get a session's time to find this one. */
static bool is_due(struct hint *h, const struct map_server *core)
{
	const struct watched_disk *d = watched(h, core->id);

	return !d->works && d->lasted >= part_of_time(h, 2, h->node.session_timeout) &&
	       hint_now(h) >= d->rests_until &&
	       catalog_disk(h->catalog, core->id).silent_ms >= rebuild_after_ms(h);
}

static void begin_if_due(struct hint *h, const struct map_server *core)
{
	const struct map *map = catalog_map(h->catalog);
	const struct map_server *end = map->server + map->servers;
	struct rebuild_plan plan;

	if (!is_due(h, core))
		return;
	if (!rebuild_plan(h, core, &plan) || plan.wait_ms || plan.obstacle)
		return;
	for (const struct map_server *s = core; s < end; s++) {
		if (!rebuild_includes(h, &plan, s))
			continue;
		propose(h, REBUILD_BEGIN, s->id, 0);
		watched(h, s->id)->rests_until = hint_now(h) + REPEAT_AFTER;
	}
}

/* --- the pause --- */

static void count_pause(struct hint *h, nsec_t passed)
{
	struct disk_watch *w = &h->leader->jobs.watch;
	const nsec_t left = (nsec_t)catalog_rebuild_pause_ms(h->catalog) * NSEC_MSEC;

	w->paused = left ? w->paused + passed : 0;
	if (!left || w->paused < MIN(left, PAUSE_STEP))
		return;
	propose(h, REBUILD_PAUSED, 0, (uint64_t)(w->paused / NSEC_MSEC));
	w->paused = 0;
}

struct msg auto_rebuild_prepare_pause(struct hint *h, uint32_t seconds)
{
	h->leader->jobs.watch.paused = 0;
	return entry(REBUILD_PAUSE, 0, seconds * (uint64_t)1000);
}

/* --- the job --- */

nsec_t auto_rebuild_tick(struct hint *h, nsec_t now)
{
	struct disk_watch *w = &h->leader->jobs.watch;
	const nsec_t passed = w->looked_at && now - w->looked_at <= GAP ? now - w->looked_at : 0;
	const struct map *map = catalog_map(h->catalog);
	struct catalog_server s = {0};
	bool runs = false;

	if (catalog_level(h->catalog) < LEVEL_REBUILD || !h->leader->ready)
		return NSEC_NEVER;
	if (now >= w->looked_at + LOOK_EVERY && hint_knows_sessions(h)) {
		w->looked_at = now;
		count_pause(h, passed);
		while (catalog_server_next(h->catalog, s.id, &s)) {
			if (s.kind == SERVER_CORE)
				watch(h, &s, passed);
			runs |= s.flags & CATALOG_SERVER_GIVEN_UP && !(s.flags & CATALOG_SERVER_REBUILT);
		}
		if (runs)
			free_held_files(h);
		for (unsigned i = 0; i < map->servers && rebuild_after_ms(h); i++)
			begin_if_due(h, &map->server[i]);
	}
	/* Heartbeats bring the ticks, but a pause also ends while nobody sends any. */
	return w->paused ? now + LOOK_EVERY : NSEC_NEVER;
}
