/* Handover: giving a lease back because somebody else wants it (traps A5, A11).
 *
 * 1. INVAL: the kernel drops its pages. Reads and writes go on meanwhile, since the kernel waits for pages
 *    that requests have locked. If some were served, the kernel is told again, a few times at most.
 * 2. DRAIN: new requests wait; running ones end, or start again under the next lease.
 * 3. SETTLE: everything is flushed, with the attribute record; then every record is on all three replicas,
 *    or the one that lags has its stale bit.
 * 4. RELEASE: size, times and the stale map go to the catalog with the release, in one entry.
 *
 * A shared lease skips 3 and 4 and ends with recall_ack. A lease lasts for at least one operation, or 200
 * ms. */
#include "access-server/volume/io/remote.h"
#include "access-server/volume/names/deleg.h"
#include "access-server/volume/recovery/recovery_run.h"
#include "common/wire/release.h"

#define LEAST (200 * NSEC_MSEC)
#define SYNCS_AGAIN NSEC_MSEC /* a writer that starts the next fsync within this time keeps its turn */
#define READS_FOR (2 * NSEC_SEC)
#define DRAIN_FOR (100 * NSEC_MSEC)
/* For a lease that has served nothing yet; far from the servers nothing would ever be served otherwise. */
#define DRAIN_FIRST_FOR (500 * NSEC_MSEC)
#define SETTLE_FIRST_LOOK NSEC_MSEC /* soon, because a replica may be known to be down */
#define SETTLE_LOOK (310 * NSEC_MSEC)
#define RECOVERY_MAY_TAKE NSEC_SEC
#define REPAIR_MAY_TAKE NSEC_SEC
#define RECOVERY_DECIDED_MAY_TAKE (3 * NSEC_SEC)
#define INVAL_ROUNDS 3
#define INVAL_HELD_FOR (ATTR_VALID_MAX + 50 * NSEC_MSEC) /* the kernel rounds times to jiffies */
#define HELD_LOOK (50 * NSEC_MSEC)

static void ack(struct file *f)
{
	vol_send_recall_ack(f->v, f->ino, RECALL_DATA, f->recall_to, f->recall_id);
	f->recalled = false;
}

/* The recall may be meant for the exclusive lease that this server is asking for. Then it also applies to
 * that one when it arrives. */
static void ack_while_asking(struct file *f)
{
	if (f->recall_to == LEASE_NONE)
		f->lease = LEASE_NONE;
	ack(f);
	f->recalled = f->recall_held && f->asked == LEASE_EXCLUSIVE;
}

static void inval_start(struct file *f)
{
	f->phase = PHASE_INVAL;
	f->inval_dirty = false;
	f->front_caches = true;
	lease_inval_fronts(f);
	if (f->lease == LEASE_EXCLUSIVE)
		timer_set(f->v, &f->lease_timer, f->v->now + INVAL_HELD_FOR);
}

static void drain_start(struct file *f)
{
	f->phase = PHASE_DRAIN;
	timer_set(f->v, &f->lease_timer, f->v->now + (f->served ? DRAIN_FOR : DRAIN_FIRST_FOR));
	recall_step(f);
}

/* The invalidation waits for pages that reads and writes keep locked. If these wait for something that only
 * the next lease brings, such as a recovery with a missing server, the recall goes on without the
 * invalidation. By now all attributes that the kernel was told have expired: it asks before it uses old
 * pages, and drops them if mtime has grown. The price: data that a program stored to a mapping behind such a
 * page can reach other sites later. */
static void inval_held(struct file *f)
{
	bool needs_repair = f->no_room && f->unflushed && block_stale(f, f->unflushed->b);
	bool held = (f->recovery_waits && f->waiting) || space_waits(f) || needs_repair ||
	            reads_since(f, f->v->now - INVAL_HELD_FOR);

	if (held && !PLANTED(VOLUME_BUG_PAGES_HELD))
		drain_start(f);
	else
		timer_set(f->v, &f->lease_timer, f->v->now + HELD_LOOK);
}

/* How long a lease is kept that has served nothing yet. A write may need a replica to be repaired first.
 * Giving the lease back before that would not help others, since they would have to repair it too. */
static nsec_t least(const struct file *f)
{
	if (space_waits(f) && f->repair)
		return REPAIR_MAY_TAKE;
	return f->waiting || room_waits(f) ? LEAST : 0;
}

/* True if the writer syncs again and again and still has its turn (lease_granted()). Not while a replica
 * lags, because it is repaired after the file was given back, and hardly between such writes. */
static bool syncs(const struct file *f)
{
	if (f->lease != LEASE_EXCLUSIVE || !stale_empty(&f->stale) || f->behinds)
		return false;
	return f->v->now < f->turn_until && f->recall_id &&
	       (f->flushing || f->v->now < f->synced_at + SYNCS_AGAIN);
}

void recall_start(struct file *f)
{
	struct volume *v = f->v;

	if (!f->recalled || f->phase != PHASE_IDLE || f->in_run)
		return;
	if (f->lease == LEASE_NONE || f->recall_to >= f->lease) {
		ack(f);
		return;
	}
	if (repair_turn(f)) {
		timer_set_sooner(v, &f->lease_timer, repair_turn(f));
		return;
	}
	if (!f->served && !f->repair_only && v->now < f->granted_at + least(f)) {
		timer_set_sooner(v, &f->lease_timer, f->granted_at + least(f));
		return;
	}
	if (v->now < leaseless_keeps(f)) {
		timer_set_sooner(v, &f->lease_timer, leaseless_keeps(f));
		return;
	}
	if (syncs(f)) {
		timer_set_sooner(v, &f->lease_timer, MIN(f->turn_until, v->now + SYNCS_AGAIN));
		return;
	}
	f->inval_rounds = 0;
	f->turn_ended = v->now;
	if (f->no_room)
		file_hurry(f); /* the kernel may wait for these writes */
	timer_stop(v, &f->lease_timer);
	/* This is also needed if a shared lease remains: the kernel writes pages that were dirtied through a
	 * mapping only when it has to drop them. An earlier invalidation may still be under way. */
	if ((f->front_caches || f->inval_cookie) && !f->again)
		inval_start(f);
	else
		drain_start(f);
}

void recall_invalidated(struct volume *v, uint64_t cookie)
{
	struct file *f;

	HASH_FIND(hh_inval, v->invals, &cookie, sizeof(cookie), f);
	if (!f || --f->inval_waiting > 0)
		return;
	lease_inval_forget(f);
	f->cache_suspect = false;
	if (f->phase == PHASE_ASK && f->recalled && f->lease == LEASE_SHARED) {
		/* Reads have put new pages into the cache meanwhile. */
		if (f->front_caches && ++f->inval_rounds < INVAL_ROUNDS) {
			lease_inval_fronts(f);
			return;
		}
		f->cache_suspect = f->front_caches;
		ack_while_asking(f);
	} else if (f->phase == PHASE_INVAL && f->inval_dirty && ++f->inval_rounds < INVAL_ROUNDS) {
		inval_start(f);
	} else if (f->phase == PHASE_INVAL) {
		/* There were new pages each time. The next open drops them. */
		f->cache_suspect = f->inval_dirty;
		drain_start(f);
	}
}

/* --- the release --- */

void lease_released(struct file *f, enum status status, uint64_t seq)
{
	enum lease_mode kept;
	struct stale_map stale;

	if (status == STATUS_BUSY || status == STATUS_NOT_LEADER) {
		f->phase = PHASE_SETTLE;
		timer_set(f->v, &f->lease_timer, f->v->now + 50 * NSEC_MSEC);
		return;
	}
	if (status == STATUS_STALE)
		file_deleted(f);
	if (status != STATUS_OK) {
		if (f->lease != LEASE_NONE)
			lease_lost(f, "taken by another before it was given back", 0);
		else
			file_run(f);
		return;
	}
	kept = f->release_to;
	stale = f->stale;
	stale_init(&f->stale);
	f->attr.state = (uint8_t)((f->attr.state & ~(INODE_HELD | INODE_STALE | INODE_CLEAN)) |
	                          (f->unclean ? 0 : INODE_CLEAN));
	f->attr.size = f->size;
	f->attr.pages = f->pages;
	f->attr.atime = f->atime;
	f->attr.mtime = f->mtime;
	f->attr.ctime = MAX(f->ctime, f->attr.ctime);
	lease_none(f);
	/* The remaining lease may have been recalled or expired before this answer came. */
	if (kept == LEASE_SHARED && session_shared_valid(f->v->session) &&
	    !vol_recalled_since(f->v, f->ino, seq)) {
		f->stale = stale;
		f->lease = LEASE_SHARED;
	} else {
		stale_fini(&stale);
	}
	if (f->taken)
		taken_ended(f);
	file_run(f);
	file_put_if_unused(f);
}

static void on_release(struct session_call *c, const struct msg *m)
{
	uint64_t seq;
	struct file *f = lease_call_end(c, &seq);

	if (f && m) /* without a session op_reclaim finds out whether it was taken */
		lease_released(f, (enum status)m->r_status.status, seq);
}

/* Turns servers that count for nothing into stale bits of their site. If another replica is stale there too,
 * the file stays unclean, and the next holder recovers it. */
static void behind_to_stale(struct file *f)
{
	if (f->behinds && !f->map) { /* without the map it is not known where they are */
		f->unclean = true;
		return;
	}
	for (unsigned k = 0; k < f->behinds; k++) {
		const struct map_server *s = map_find_server(f->map, f->behind[k]);

		for (unsigned i = 0; s && i < REPLICAS; i++)
			if (f->site[i] == s->site && stale_set(&f->stale, 0, BLOCK_ATTR, i) < 0)
				f->unclean = true;
	}
}

/* Collects how far the file's servers acknowledged writes to this server. The catalog may not have heard it
 * in their heartbeats, and then would not notice a disk that forgets. */
struct span servers_shown(struct file *f)
{
	unsigned servers = f->map ? f->map->servers : 0;
	server_id_t *id = mem_new_array(servers + 1, sizeof(*id));
	unsigned n = f->map ? file_servers(f, id, servers, -1) : 0;
	uint8_t *bytes = mem_new_array(n + 1, PEER_SHOWN_MAX), *p = bytes;

	for (unsigned k = 0; k < n; k++)
		p = peer_shown(peer_get(f->v, id[k]), p);
	mem_free(id);
	return (struct span){bytes, (uint32_t)(p - bytes)};
}

static void settle_step(struct file *f);

bool release_tells(const struct file *f)
{
	return !f->unclean && !f->again && !f->recovery_waits && f->trim_from == UINT64_MAX;
}

void release_of(const struct file *f, struct msg_op_release *m)
{
	m->ino = f->ino;
	m->epoch = f->epoch;
	m->clean = !f->unclean;
	m->size = f->size;
	m->pages = f->pages;
	m->atime = f->atime;
	m->mtime = f->mtime;
	m->ctime = f->ctime;
	m->told = release_tells(f) ? (struct version){f->epoch, f->n} : f->told;
}

static void release_send(struct file *f)
{
	struct msg m = {.type = MSG_TYPE_op_release};
	struct stale_map stale;
	size_t len;
	uint8_t *bytes;

	releases_leave(f);
	behind_to_stale(f);
	/* Repair splits runs of stale blocks, and a release has room for so many runs. If they do not fit,
	 * the next holder has to find out. */
	if (!f->unclean && !stale_coarsen(&f->stale, STALE_RUNS_MAX))
		f->unclean = true;
	if (!release_tells(f) && (f->size_dirty || f->times_dirty)) {
		settle_step(f);
		return;
	}
	stale_copy(&stale, &f->stale);
	if (fill_release(f, &m.op_release, &stale) || f->unclean)
		f->recall_to = LEASE_NONE;
	CHECK(f->lease == LEASE_EXCLUSIVE);
	CHECK(!f->records); /* all replicas have everything, or are marked (trap A5) */
	f->phase = PHASE_RELEASE;
	f->release_to = f->recall_to;
	len = stale_encoded_bytes(&stale);
	bytes = mem_new(len ? len : 1);
	stale_encode(&stale, bytes);
	stale_fini(&stale);
	m.op_release.to = (uint8_t)f->recall_to;
	release_of(f, &m.op_release);
	m.op_release.stale = (struct span){bytes, (uint32_t)len};
	timer_stop(f->v, &f->lease_timer);
	if (!f->recall_id && release_is_plain(&m.op_release) && !creates_find(f->v, f->ino)) {
		releases_add(f, &m.op_release);
	} else {
		m.op_release.shown = servers_shown(f);
		lease_call(f, &m, on_release);
	}
	mem_free(bytes);
	mem_free((void *)m.op_release.shown.p);
}

static void settle_step(struct file *f)
{
	if (f->lease_call)
		return; /* the catalog is being told size and times; this is called again afterwards */
	if (!release_tells(f) && (f->size_dirty || f->times_dirty) && !attr_write(f))
		return; /* the version of its block is not known yet */
	if (PLANTED(VOLUME_BUG_NO_THIRD) && !f->unflushed)
		writer_drop(f);
	file_hurry(f);
	if (f->records || (f->trim_from != UINT64_MAX && !f->recovery_waits && f->trim_n != TRIM_DROPPED))
		return;
	if (f->again)
		lease_again(f);
	else
		release_send(f);
}

/* To be called when something has ended that the recall may wait for. */
void recall_step(struct file *f)
{
	struct volume *v = f->v;

	if (f->phase == PHASE_DRAIN) {
		if ((f->reads || f->scan_ops) && v->now < f->lease_timer.due && f->lease_timer.slot)
			return;
		reads_abort(f);
		scans_abort(f);
		if (f->lease != LEASE_EXCLUSIVE) {
			f->phase = PHASE_IDLE;
			f->lease = LEASE_NONE;
			timer_stop(v, &f->lease_timer);
			ack(f);
			file_run(f);
			return;
		}
		repair_stop(f);
		f->phase = PHASE_SETTLE;
		repair_kick(f, 0); /* it runs only if the flush needs it */
		f->settle_since = v->now;
		timer_set(v, &f->lease_timer, v->now + SETTLE_FIRST_LOOK);
	}
	if (f->phase == PHASE_SETTLE)
		settle_step(f);
}

void recall_timer(struct file *f)
{
	if (f->phase == PHASE_RECOVER) {
		/* A recovery that has all its seals is nearly done, and gets more time. Otherwise two sites
		 * with slow disks that both want the file would interrupt each other for ever. */
		if (f->recovery && f->recovery->phase != REC_GATHER &&
		    f->v->now < f->granted_at + RECOVERY_DECIDED_MAY_TAKE)
			timer_set(f->v, &f->lease_timer, f->granted_at + RECOVERY_DECIDED_MAY_TAKE);
		else
			recovery_failed(f);
		return;
	}
	if (f->phase == PHASE_INVAL) {
		inval_held(f);
		return;
	}
	if (f->phase == PHASE_SETTLE) {
		timer_set(f->v, &f->lease_timer, f->v->now + SETTLE_LOOK);
		repair_kick(f, 0);
		file_settle(f);
	}
	recall_step(f);
}

/* The lease is given back. Nothing was served in this epoch, and the next holder recovers. */
void recovery_failed(struct file *f)
{
	recovery_abort(f);
	f->unclean = f->unserved = true;
	f->recalled = true;
	f->recall_to = LEASE_NONE;
	f->lease = LEASE_EXCLUSIVE;
	f->phase = PHASE_SETTLE;
	settle_step(f);
}

void give_back(struct file *f, enum lease_mode to)
{
	if (f->phase != PHASE_IDLE || f->lease == LEASE_NONE || f->recalled)
		return;
	f->recalled = f->served = true;
	f->recalled_at = f->v->now;
	f->recall_to = to;
	f->recall_id = 0;
	recall_start(f);
}

/* Blocks that waited for missing servers can be decided now. The lease is kept: to give it back the kernel
 * would have to drop its pages, and those stay locked that somebody is reading from such a block. */
void recover_again(struct file *f)
{
	if (f->phase == PHASE_INVAL) { /* the leader will repeat the recall */
		f->again = true;
		drain_start(f);
		return;
	}
	f->again = f->phase == PHASE_IDLE && f->lease == LEASE_EXCLUSIVE && !f->recalled;
	give_back(f, LEASE_NONE);
}

/* --- recalls --- */

/* The catalog says that this server has a lease which is unknown here: the answer was lost, or a late copy of
 * the question was granted. Nobody else gets the file until it is given back with its size, times and stale
 * map. Asking for a lease brings these. A shared one is enough, as the recall may be a late copy itself. */
static void take_unknown(struct file *f)
{
	f->v->taken_seq = f->v->recall_seq;
	lease_ask(f, LEASE_SHARED);
	f->recalled = f->phase == PHASE_ASK;
}

/* The leader may wait for this answer before it grants the lease that was asked for. If the recall means that
 * very lease, on_lease() notices it by its number. */
static void recall_while_asking(struct file *f)
{
	if (f->lease == LEASE_SHARED && f->recall_to == LEASE_NONE) {
		if (f->inval_cookie)
			return; /* the leader repeats the recall */
		if (f->front_caches) {
			f->inval_rounds = 0;
			lease_inval_fronts(f);
			return;
		}
	}
	ack_while_asking(f);
}

void recall_ask_timer(struct file *f)
{
	if (f->recalled && f->lease == LEASE_SHARED && f->recall_to == LEASE_NONE)
		recall_while_asking(f);
}

/* Tells the leader that giving the file back takes longer, for example on a slow link. Without progress
 * nothing is sent. */
static void tell_progress(struct file *f)
{
	if (!f->recall_held || f->acked == f->acked_told)
		return;
	f->acked_told = f->acked;
	vol_send_recall_ack(f->v, f->ino, RECALL_DATA | RECALL_HELD, f->recall_to, f->recall_id);
}

static void recall_data(struct file *f, bool held, unsigned to, uint64_t id)
{
	struct volume *v = f->v;

	f->recall_to = to == LEASE_SHARED ? LEASE_SHARED : LEASE_NONE;
	f->recall_id = id;
	f->recall_held = held || (f->recalled && f->recall_held);
	if (f->lease == LEASE_EXCLUSIVE && f->n == 0)
		f->reads_until = v->now + READS_FOR;
	if (!f->recalled)
		f->recalled_at = v->now;
	switch (f->phase) {
	case PHASE_IDLE:
		if (held && f->lease != LEASE_EXCLUSIVE) {
			take_unknown(f);
			break;
		}
		f->recalled = true;
		recall_start(f);
		break;
	case PHASE_ASK:
		f->recalled = true;
		recall_while_asking(f);
		break;
	case PHASE_RECOVER:
		if (!f->recalled)
			timer_set(v, &f->lease_timer, v->now + RECOVERY_MAY_TAKE);
		f->recalled = true;
		break;
	case PHASE_RELEASE:
		releases_hurry(f);
		break;
	case PHASE_INVAL:
	case PHASE_DRAIN:
	case PHASE_SETTLE:
		tell_progress(f);
		break;
	case PHASE_RECLAIM:
		break;
	}
}

void recall_arrived(struct volume *v, uint64_t ino, unsigned what, unsigned to, uint64_t id)
{
	struct file *f = file_find(v, ino);
	bool held = what & RECALL_HELD && !PLANTED(VOLUME_BUG_UNKNOWN_KEPT);

	if (what & RECALL_DIR) {
		creates_recalled(v, ino);
		return;
	}
	v->recall_seq++;
	if (f)
		f->recall_seq = f->others_seq = v->recall_seq;
	else
		v->recall_unknown = v->recall_seq;
	if (what & RECALL_DATA && f)
		f->recalled_id = MAX(f->recalled_id, id);
	else if (what & RECALL_DATA)
		v->unknown_id = MAX(v->unknown_id, id);
	if (!f && held)
		f = file_get(v, ino);
	if (what == RECALL_META)
		names_recall_meta(v, ino, id);
	else if (f)
		recall_data(f, held, to, id);
	else
		vol_send_recall_ack(v, ino, what, to, id);
}
