/* Moves of replicas: which files are moved from here, and when.
 *
 * The leader says which files must leave core servers that were drained. The holder of such a file's
 * lease, or a server that takes the lease for this purpose, makes the replica whole at its new place
 * (move_fill.c). The release of the lease is then the move (hint-server/catalog/placement/op_move.c).
 *
 * Follow the writer: a file that has been held for writing here for a while, and has its home in another
 * site, gets its home replica here. The lease is given back for a moment, so this is only begun when it
 * can succeed: nothing of the file lags, the servers of all its replicas answer, and the disks here have
 * space for it. */
#include "access-server/volume/repair/work.h"
#include "common/topology/classes.h"

#define LOOK_AGAIN NSEC_SEC
#define LOOKS 12             /* how often files are examined within follow_writer */
#define LOOK_MIN (100 * NSEC_MSEC)
#define LOOKED_AT_MAX 20000  /* files */

/* The new replica may lack something. If nobody uses the file, background repair fetches that now. Then the
 * next file can be moved. */
static void moved(struct volume *v)
{
	v->stats.moves++;
	timer_set_sooner(v, &v->repair.poll, v->now);
}

void move_ended(struct volume *v)
{
	timer_set_sooner(v, &v->repair.poll, v->now);
	move_poll(v);
}

static void on_moved(struct session_call *c, const struct msg *m)
{
	struct volume *v = container_of(c, struct volume, repair.move_call);

	v->repair.move_asking = false;
	if (m && (m->r_status.status == STATUS_OK || m->r_status.status == STATUS_EXISTS))
		moved(v);
	else if (m && m->r_status.status != STATUS_BUSY)
		vol_log(v, "volume.move", "a replica of file=%" PRIu64 " is not moved: %s", v->repair.move_ino,
		        status_text((enum status)m->r_status.status));
}

static bool ask(struct volume *v, uint64_t ino, uint16_t from, uint16_t to, uint64_t map)
{
	struct msg m = {.type = MSG_TYPE_op_move};

	if (v->repair.move_asking || !vol_session_valid(v))
		return false;
	v->repair.move_asking = true;
	v->repair.move_ino = ino;
	v->repair.move_call.done = on_moved;
	m.op_move.ino = ino;
	m.op_move.from = from;
	m.op_move.to = to;
	m.op_move.map = map;
	session_call(v->session, &v->repair.move_call, &m);
	return true;
}

static bool has_replica(const struct file *f, uint16_t site)
{
	return slots_in_site(f->blocks.site, site) & SLOTS_STORED;
}

/* --- files that have to leave a core server: the leader says which --- */

bool move_go(struct file *f)
{
	bool leaves_copies;

	/* The close of a target would also cover its blocks that wait for a recovery (trap A3). */
	if (f->recovery.partial)
		return false;
	if (!f->repair.to_move.wanted || f->lease.phase != PHASE_IDLE || f->lease.recalled ||
	    move_others_lag(f))
		return false;
	if (f->blocks.site[0] == f->repair.to_move.from && f->repair.to_move.to != f->repair.to_move.from &&
	    has_replica(f, f->repair.to_move.to)) {
		f->repair.to_move.wanted = false; /* its replica there becomes the home */
		(void)ask(f->v, f->ino, f->repair.to_move.from, f->repair.to_move.to, 0);
		return false;
	}
	switch (fill_run(f)) {
	case FILL_RUNS:
		resync_schedule(f, LOOK_AGAIN);
		return true;
	case FILL_READY:
		f->v->stats.moves++;
		file_report(f, OUTCOME_RELEASE); /* the release carries out the move */
		return true;
	case FILL_FAILED:
		f->repair.to_move.wanted = false;
		/* The copies go when this epoch ends. Their site may be one that the project has lost, or the
		 * next attempt needs their space. */
		leaves_copies = (f->repair.fill && file_project(f->ino)) || fill_needs_tidying(f);
		fill_stop(f);
		file_settle(f); /* records that were answered during a copy of their block are still kept */
		if (leaves_copies)
			file_report(f, OUTCOME_RELEASE);
		return leaves_copies;
	}
	return false;
}

void move_refused(struct file *f)
{
	f->repair.to_move.wanted = false;
	fill_stop(f);
}

static void want(struct file *f, uint16_t from, uint16_t to, uint64_t map)
{
	if (f->repair.to_move.wanted && f->repair.to_move.from == from && f->repair.to_move.to == to &&
	    f->repair.to_move.map == map)
		return;
	fill_stop(f);
	f->repair.to_move.wanted = true;
	f->repair.to_move.follows = false;
	f->repair.to_move.from = from;
	f->repair.to_move.to = to;
	f->repair.to_move.map = map;
}

bool move_begin(struct volume *v, uint64_t ino, uint16_t from, uint16_t to, uint64_t map)
{
	struct file *f = file_find(v, ino);

	if (from == 0) /* nothing has to be copied: the catalog moves it by itself */
		return ask(v, ino, from, to, map);
	if (f && f->lease.mode == LEASE_EXCLUSIVE && f->repair.background != &v->repair.moving &&
	    !f->ledger.inherited) {
		want(f, from, to, map); /* while the file is in use, or held for a repair that may never end */
		resync_schedule(f, 0);
		if (f->recovery.partial)
			file_wake(f); /* the rest of its recovery may only lack a quorum */
		return true;
	}
	/* Its lease is on the way. A repair that a full disk refuses ends before the next poll. */
	if (f && f->repair.background == &v->repair.repairs && !f->ledger.inherited) {
		want(f, from, to, map);
		return true;
	}
	f = vol_session_valid(v) && v->repair.moving.n < MOVERS_MAX ? background_add(v, &v->repair.moving, ino)
	                                                            : NULL;
	if (!f)
		return false;
	want(f, from, to, map);
	return true;
}

static void on_found(struct session_call *c, const struct msg *m)
{
	struct volume *v = container_of(c, struct volume, repair.move_call);

	v->repair.move_asking = false;
	if (!m || m->type != MSG_TYPE_r_bytes || m->r_bytes.status != STATUS_OK)
		return;
	for (uint32_t at = 0; at + Q_MOVE_BYTES <= m->r_bytes.bytes.len; at += Q_MOVE_BYTES) {
		const uint8_t *p = m->r_bytes.bytes.p + at;

		(void)move_begin(v, get_u64le(p), get_u16le(p + 8), get_u16le(p + 10), get_u64le(p + 12));
	}
}

void move_poll(struct volume *v)
{
	struct msg m = {.type = MSG_TYPE_q_move};

	background_drop_refused(&v->repair.moving);
	if (v->repair.move_asking || v->repair.moving.n > MOVERS_MAX / 2 || !vol_session_valid(v))
		return;
	v->repair.move_asking = true;
	v->repair.move_call.done = on_found;
	m.q_move.max = MOVERS_MAX - v->repair.moving.n;
	session_call(v->session, &v->repair.move_call, &m);
}

/* --- files that follow their writers --- */

/* True if all servers of the file's sites and of this site are connected. */
static bool all_up(struct file *f)
{
	uint16_t here = f->v->config.site;

	for (unsigned k = 0; k < f->blocks.map->servers; k++) {
		const struct map_server *s = &f->blocks.map->server[k];
		bool ours = s->site == here || has_replica(f, s->site);

		if (ours && peer_get(f->v, s->id)->down)
			return false;
	}
	return true;
}

static bool serves_here(const struct file *f, const struct map_server *s)
{
	const struct map_rule rule = map_rule_of(f->blocks.map, file_project(f->ino));

	return s->site == f->v->config.site && map_server_serves(f->blocks.map, &rule, s);
}

/* False if a disk of this site has no space for its share of the file, or is not known to have it yet. The
 * replica that the file would give up for one here may be one of the two that a write needs (P8). */
static bool space_here(struct file *f)
{
	const struct map_server *s = f->blocks.map->server;
	const double bytes = (double)f->blocks.pages * PAGE_BYTES;
	uint64_t weight = 0;
	bool left = true;

	for (unsigned k = 0; k < f->blocks.map->servers; k++)
		weight += serves_here(f, &s[k]) ? s[k].weight : 0;
	for (unsigned k = 0; k < f->blocks.map->servers; k++)
		if (serves_here(f, &s[k]) &&
		    !space_left(f->v, s[k].id, (uint64_t)(bytes * s[k].weight / (double)weight)))
			left = false;
	return left;
}

/* The same conditions as in op_move() of the catalog. */
static bool can_follow(struct file *f)
{
	uint16_t here = f->v->config.site, sites[SLOTS] = {here};
	server_id_t server[SLOTS];

	if (!sites_distinct(f->blocks.site) || !map_allows_site(f->blocks.map, f->ino, here) ||
	    !map_allows_site(f->v->rpc.newest, f->ino, here))
		return false;
	for (unsigned i = 1; i < SLOTS; i++)
		sites[i] = f->blocks.site[f->blocks.site[i] == here ? 0 : i];
	return map_place(f->blocks.map, sites, f->ino, 0, server) == 0;
}

static bool wants_to_follow(struct file *f)
{
	const struct volume *v = f->v;

	if (f->lease.mode != LEASE_EXCLUSIVE || f->lease.phase != PHASE_IDLE || f->lease.recalled ||
	    f->repair.only || !f->blocks.map || f->repair.to_move.wanted)
		return false;
	if (f->blocks.site[0] == v->config.site ||
	    v->now < MAX(f->lease.granted_at + v->config.follow_writer, f->repair.follow_after))
		return false;
	if (f->blocks.n == 0 || f->blocks.unclean || f->blocks.unsynced_n || !stale_empty(&f->blocks.stale))
		return false;
	return can_follow(f) && all_up(f);
}

/* If this site already has a replica of the file nothing is copied, and the leader only changes the home.
 * That is done for one file at a time. */
static void on_follow(struct volume *v, struct vol_timer *t)
{
	const nsec_t look = MAX(v->config.follow_writer / LOOKS, LOOK_MIN);
	struct file *f;
	unsigned n = 0;

	timer_set(v, t, v->now + look);
	DL_FOREACH2(v->lease.held_lru, f, lease.lru_next) {
		if (v->repair.move_asking)
			timer_set(v, t, v->now + LOOK_MIN); /* for the next file */
		if (++n > LOOKED_AT_MAX || v->repair.move_asking)
			return;
		if (!wants_to_follow(f))
			continue;
		f->repair.follow_after = v->now + look;
		if (has_replica(f, v->config.site)) {
			(void)ask(v, f->ino, f->blocks.site[0], v->config.site, 0);
			continue;
		}
		if (!space_here(f))
			continue;
		want(f, f->blocks.site[0], v->config.site, f->inode.catalog.map);
		f->repair.to_move.follows = true;
		resync_schedule(f, 0);
	}
}

void follow_start(struct volume *v)
{
	v->repair.follow.fire = on_follow;
	if (v->config.follow_writer > 0 && v->config.site != 0)
		timer_set(v, &v->repair.follow, v->now + MAX(v->config.follow_writer / LOOKS, LOOK_MIN));
}

void move_stop(struct volume *v)
{
	timer_stop(v, &v->repair.follow);
	if (v->repair.move_asking)
		session_cancel(v->session, &v->repair.move_call);
	v->repair.move_asking = false;
}
