/* The exclusive lease of a file: who may write it, in which epoch (P2).
 *
 *            grant (epoch + 1)                    session ends
 *   clean ---------------------> held ---------------------------------> unclean
 *     ^                           | ^                                     |  |
 *     |      release, clean = 1   | | reclaim (same epoch, nobody else)   |  |
 *     +---------------------------+ +-------------------------------------+  |
 *                                 | ^          grant = recovery (epoch + 1)  |
 *         release, clean = 0      | +----------------------------------------+
 *   unclean <---------------------+
 *
 * A recovery needs two replicas, and a file that is being refilled may have only one. So it stays clean when
 * its holder dies or restarts without having announced a write (INO_UNWRITTEN): the stale map is still true.
 *
 * Shared leases are the leader's own and never stored: nobody may have one while a file is held or
 * unclean, so none is ever lost in a way that a later grant could not tell. */
#include "hint-server/catalog/leases/leases.h"
#include "hint-server/catalog/local/local.h"
#include "hint-server/catalog/placement/placement.h"
#include "hint-server/catalog/records/db.h"
#include "hint-server/catalog/servers/servers.h"

#include "common/wire/release.h"

#include <sys/stat.h>

/* How far above the known epoch a seal may lie: a bad peer must not use up the numbers (P9). */
#define SEAL_AHEAD_MAX ((uint64_t)1 << 40)

static enum status grant_reply(struct catalog *c, const struct inode *i, enum lease_mode mode,
                               struct catalog_reply *reply)
{
	struct msg_r_lease *r = &reply->m.r_lease;

	reply_lease(r, i);
	r->granted = (uint8_t)mode;
	r->quorums = quorums_load(c, i);
	if (mode == LEASE_EXCLUSIVE)
		log_tell(c, i, r);
	if (mode == LEASE_EXCLUSIVE && i->flags & INO_RECOVER)
		r->recover = accept_asked(c, i->ino) ? RECOVER_ACCEPT : RECOVER;
	if (mode != LEASE_NONE)
		reply_spans(c, reply, i);
	return STATUS_OK;
}

/* True if a loss was accepted, and no release has ended that consent. */
static bool consent_is_open(struct catalog *c, const struct inode *i)
{
	return catalog_level(c) >= LEVEL_CONSENT_KEPT && accept_asked(c, i->ino);
}

/* True if no recovery has followed it yet. INO_RECOVER does not tell: it may be older than the consent, since
 * it stays for as long as a replica lags. */
static bool consent_is_unused(struct catalog *c, const struct inode *i)
{
	return !(i->flags & INO_ACCEPTING) && consent_is_open(c, i);
}

static void grant(struct catalog *c, struct inode *i, uint64_t above, enum file_use use)
{
	const bool successor = i->holder && i->flags & INO_UNWRITTEN && above == i->epoch + 1;
	bool recover = i->flags & (INO_UNCLEAN | INO_RECOVER) || (above > i->epoch && !successor);

	CHECK(i->holder == 0 || i->holder == c->session.id);
	i->epoch = MAX(i->epoch, above) + 1;
	i->flags &= (uint16_t)~(INO_UNCLEAN | INO_RECOVER | INO_ACCEPTING | INO_UNWRITTEN);
	if (recover && consent_is_open(c, i))
		i->flags |= INO_ACCEPTING;
	if (recover)
		i->flags |= INO_RECOVER;
	else if (catalog_level(c) >= LEVEL_ONE_COPY && refill_wanted(c, i))
		i->flags |= INO_UNWRITTEN; /* until uses_note() hears of a write */
	if (i->sharing & SHARING_SNAPSHOT && !recover)
		i->flags |= INO_UNWRITTEN;
	if (recover) {
		i->same = 0;
		pins_due(c, i); /* the holder counts the retained pages with that */
	}
	if (!c->restored.open)
		i->pinning &= (uint8_t)~PIN_UNTOLD;
	else if (i->pinning & (PIN_DUE | PIN_FREE))
		i->pinning |= PIN_UNTOLD;
	/* the recovery finds out by itself which disks are new */
	if (recover && accept_asked(c, i->ino))
		i->flags &= (uint16_t)~INO_REFILL;
	if (i->lost_by && uses_known(c))
		i->watched = 1;
	i->lost_by = 0;
	uses_note(c, i, use);
	inode_set_holder(c, i, c->session.id);
	inode_store(c, i);
}

/* Its pages that no pin needs are freed, so a client that returns would read zeros (trap S19). Its
 * repairer may always ask again: after a restart it no longer knows why it holds the file. */
static bool only_for_pins(struct catalog *c, const struct inode *i)
{
	return i->pinning & PIN_KEPT && i->holder != c->session.id && catalog_level(c) >= LEVEL_TRASH;
}

enum status op_lease(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct msg_op_lease *op = &m->op_lease;
	struct inode i;

	if ((op->mode != LEASE_SHARED && op->mode != LEASE_EXCLUSIVE) || op->use > USE_LOOK)
		return STATUS_INVALID;
	if (!inode_load(c, op->ino, &i) || (!op->repair && only_for_pins(c, &i)))
		return STATUS_STALE;
	if (!inode_is(&i, S_IFREG) ||
	    (op->above > i.epoch && op->above - i.epoch > SEAL_AHEAD_MAX))
		return STATUS_INVALID;
	if (i.flags & INO_DAMAGED)
		return STATUS_BAD_PAGE;
	if (i.holder != 0 && i.holder != op->session)
		return STATUS_BUSY;
	if (op->mode == LEASE_EXCLUSIVE && !op->repair && op->use == USE_WRITE)
		trash_reopen(c, &i);
	if (i.holder == op->session && op->above <= i.epoch) {
		if (uses_known(c) && op->use != USE_LOOK) {
			uses_note(c, &i, (enum file_use)op->use);
			inode_store(c, &i);
		}
		return grant_reply(c, &i, LEASE_EXCLUSIVE, reply);
	}
	if (op->mode == LEASE_SHARED && i.holder == 0 && !(i.flags & INO_UNCLEAN) &&
	    op->above <= i.epoch)
		return grant_reply(c, &i, LEASE_SHARED, reply);
	if (!op->repair) /* a reader that has to recover the file keeps this lease, too (trap T5) */
		trash_reopen(c, &i);
	reply->m.r_lease.other_writer = uses_other_writer(c, &i);
	/* A seal above the known epoch: stored data may be newer than the catalog (A8d), so recover. */
	grant(c, &i, op->above, (enum file_use)op->use);
	return grant_reply(c, &i, LEASE_EXCLUSIVE, reply);
}

/* Size and times only count if they are newer than those known. While a holder keeps the lease, its reports
 * may arrive out of order, or be about something else. */
static void take_attributes(struct catalog *c, struct inode *i, const struct msg_op_release *op)
{
	int newer = version_cmp(op->told, (struct version){i->told_epoch, i->told_n});

	if (newer < 0 || (newer == 0 && op->to == LEASE_EXCLUSIVE) || i->sharing & SHARING_SNAPSHOT)
		return;
	if (op->stamped)
		base_set_limit(c, i, op->limit);
	i->told_epoch = op->told.epoch;
	i->told_n = op->told.n;
	i->size = op->size;
	if (!file_project(i->ino))
		i->pages = op->pages;
	else if (op->to != LEASE_EXCLUSIVE) /* until then op_usage tells, which such a report may overtake */
		i->pages = MIN(op->pages, FILE_BYTES_MAX / PAGE_BYTES);
	i->atime = op->atime;
	i->mtime = op->mtime;
	/* chmod, link and the like may have changed it in the catalog meanwhile */
	i->ctime = MAX(i->ctime, op->ctime);
}

static bool moves(const struct msg_op_release *op)
{
	return op->map && op->clean && op->to == LEASE_NONE;
}

static bool reshapes(const struct catalog *c, const struct msg_op_release *op)
{
	return moves(op) && op->from == SITE_FITTED && catalog_level(c) >= LEVEL_QUORUMS;
}

static void end_hold(struct catalog *c, struct inode *i, const struct msg_op_release *op,
                     const struct refused_disks *refused)
{
	if (!op->clean)
		i->flags |= INO_UNCLEAN;
	else
		log_remove(c, i);
	i->flags &= (uint16_t)~(INO_RECOVER | INO_ACCEPTING);
	inode_set_holder(c, i, 0);
	if (reshapes(c, op)) {
		reshape_released(c, i, op);
	} else if (op->clean) {
		quorums_released(c, i);
		if (moves(op))
			move_released(c, i, op);
	}
	for (unsigned k = 0; k < refused->n; k++)
		refill_mark_refused(c, i, refused->id[k]);
	refill_apply(c, i);
}

/* A file may be clean although only lost replicas had some of its blocks. A holder that was trying to repair or
 * move these has not brought them back. */
static bool consent_stays(struct catalog *c, const struct inode *i)
{
	if (i->flags & INO_STALE && consent_is_unused(c, i))
		return true;
	return catalog_level(c) >= LEVEL_ONE_COPY && (i->flags & (INO_STALE | INO_RECOVER)) == INO_STALE &&
	       accept_asked(c, i->ino);
}

/* A release that fits its file to a later map has the stale map of the new places (trap F2). */
static bool stale_is_valid(struct catalog *c, const struct inode *i, const struct msg_op_release *op,
                           const struct stale_map *stale)
{
	const struct map *map;

	if (catalog_level(c) < LEVEL_QUORUMS)
		return stale_is_plain(stale);
	if (!stale_needs_fourth(stale))
		return true;
	map = map_cached(c, reshapes(c, op) ? op->map : i->map);
	return map && map_has_four_copies(map);
}

/* The holder may have filled a disk that is gone since, and no flag would mark the one that has replaced it. */
static bool is_move_refused(struct catalog *c, const struct inode *i, const struct msg_op_release *op,
                            const struct stale_map *stale)
{
	if (reshapes(c, op))
		return i->flags & INO_DISK_CAME || reshape_refused(c, i, op);
	return moves(op) && move_release_refused(c, i, op, stale);
}

/* `refused`: what the message around this release has shown. */
static enum status release(struct catalog *c, const struct msg_op_release *op, struct refused_disks refused)
{
	struct stale_map stale;
	struct inode i;

	if (op->to > LEASE_EXCLUSIVE || op->size > FILE_BYTES_MAX || op->told.epoch > op->epoch)
		return STATUS_INVALID;
	if (!inode_load(c, op->ino, &i))
		return STATUS_STALE;
	if (i.holder != op->session || i.epoch != op->epoch)
		return STATUS_LOST;
	stale_init(&stale);
	if (op->stale.len > 0 && (stale_decode(&stale, op->stale.p, op->stale.len) < 0 ||
	                          !stale_is_valid(c, &i, op, &stale))) {
		stale_fini(&stale);
		return STATUS_INVALID;
	}
	if (shown_take(c, op->shown, c->session.project != 0, &refused) != STATUS_OK) {
		stale_fini(&stale);
		return STATUS_INVALID;
	}
	if (is_move_refused(c, &i, op, &stale)) {
		stale_fini(&stale);
		return STATUS_MOVED;
	}
	if (!op->clean)
		refill_keep(c, &i); /* the holder knew less about new disks than the catalog does */
	refill_carry(c, &i, &stale);
	if (op->clean || !inode_pinned(c, &i)) /* trap S11 */
		inode_set_stale(c, &i, &stale);
	stale_fini(&stale);
	i.flags &= (uint16_t)~INO_UNWRITTEN;
	take_attributes(c, &i, op);
	if (file_project(i.ino) && i.flags & INO_RECOVER) /* the dead holder's loan is free from now on */
		i.pages = MAX(i.pages, MIN(op->pages, FILE_BYTES_MAX / PAGE_BYTES));
	if (op->clean && consent_stays(c, &i)) {
		i.flags |= op->to == LEASE_EXCLUSIVE ? 0 : INO_UNCLEAN;
	} else if (op->clean) {
		i.flags &= (uint16_t)~(INO_UNCLEAN | INO_RECOVER | INO_ACCEPTING);
		if (op->to != LEASE_EXCLUSIVE && !moves(op) && consent_is_open(c, &i))
			quorums_drop_lost_site(c, &i);
		accept_done(c, &i);
	}
	if (op->to != LEASE_EXCLUSIVE)
		end_hold(c, &i, op, &refused);
	if (i.sharing & SHARING_STAMPED)
		pins_released(c, &i, op);
	inode_store(c, &i);
	return STATUS_OK;
}

enum status op_release(struct catalog *c, const struct msg *m, struct catalog_reply *reply UNUSED)
{
	return release(c, &m->op_release, (struct refused_disks){0});
}

enum status op_releases(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct msg_op_releases *op = &m->op_releases;
	struct cursor cur = {op->files.p, op->files.len, false};
	struct refused_disks refused = {0};
	struct msg one;

	if (op->files.len % RELEASE_BYTES != 0 ||
	    shown_take(c, op->shown, c->session.project != 0, &refused) != STATUS_OK)
		return STATUS_INVALID;
	(void)reply_bytes(reply, op->files.len + 1); /* reserves enough: a release is longer than its refusal */
	while (release_take(&cur, op->session, &one)) {
		enum status status = release(c, &one.op_release, refused);

		if (status != STATUS_OK)
			reply_refuse(reply, one.op_release.ino, status);
	}
	return STATUS_OK;
}

/* --- reclaim: handles of a session that ended (A9) --- */

/* Gives the lease back to a holder whose session had ended, in the same epoch: its replicas were not sealed,
 * and its buffer is unchanged. */
static void give_back(struct catalog *c, struct inode *i)
{
	CHECK(i->holder == 0 || i->holder == c->session.id);
	i->flags &= (uint16_t)~INO_UNCLEAN;
	i->lost_by = 0;
	inode_set_holder(c, i, c->session.id);
}

/* Index of the log entry that ended session `old`; from then on others may have got what it had. A flapping
 * link can end several sessions of one process before it reclaims anything, or hears that it did. What it
 * held when one of them ended is still unchanged, so *held is set if `by` is that session or a later one. */
static uint64_t ended_at(const struct server_record *s, session_id_t old, session_id_t by, bool *held)
{
	*held = false;
	for (unsigned k = 0; old != 0 && k < CATALOG_ENDED_MAX; k++) {
		*held |= by != 0 && s->ended[k].id == by;
		if (s->ended[k].id == old)
			return s->ended[k].index;
	}
	return 0;
}

/* True if what others did after entry `ended` takes the file from the server that returns. */
static bool is_fenced(struct catalog *c, const struct inode *i, const struct msg_op_reclaim *op, uint64_t ended)
{
	const bool taken = uses_taken(i, c->session.server, ended), writer = op->role == RECLAIM_WRITER;

	if (writer && taken_over_since(c, i, ended)) /* its guest may have lost commits to another file */
		return true;
	if (op->role == RECLAIM_ANY || !uses_known(c))
		return taken;
	return uses_fence(i, c->session.server, ended, writer) || (taken && locks_passed_on(c, op)) ||
	       (writer && locks_of_others(c, op));
}

enum status op_reclaim(struct catalog *c, const struct msg *m, struct catalog_reply *reply)
{
	const struct msg_op_reclaim *op = &m->op_reclaim;
	struct server_record server;
	struct inode i;
	enum status status;
	bool exclusive = false;
	uint64_t ended;

	if (op->locks.len % CATALOG_RECLAIM_LOCK_BYTES != 0 ||
	    op->locks.len / CATALOG_RECLAIM_LOCK_BYTES > CATALOG_LOCKS_PER_FILE_MAX ||
	    op->role > RECLAIM_READER)
		return STATUS_INVALID;
	if (!inode_load(c, op->ino, &i))
		return STATUS_STALE;
	reply->m.r_lease.taken_by = i.taken_by;
	reply->m.r_lease.told = (struct version){i.told_epoch, i.told_n};
	log_tell(c, &i, &reply->m.r_lease);
	ended = server_load(c, c->session.server, &server) ?
		ended_at(&server, op->old_session, i.lost_by, &exclusive) : 0;
	if (ended == 0 || is_fenced(c, &i, op, ended))
		return STATUS_LOST;
	if (only_for_pins(c, &i))
		return STATUS_LOST;
	/* An unclean file belongs to some dead holder. If our own server was granted it since, its epoch is
	 * another one. */
	if (op->epoch != 0 && (i.epoch != op->epoch || (!exclusive && i.holder != op->session)))
		return STATUS_LOST;
	/* A holder that went on would leave the consent to a recovery at any later time. */
	if (op->epoch != 0 && exclusive && consent_is_unused(c, &i))
		return STATUS_LOST;
	if (catalog_turn_in_the_way(c, m))
		return STATUS_BUSY;
	status = locks_restore(c, op);
	if (status != STATUS_OK)
		return status == STATUS_AGAIN ? STATUS_LOST : status;
	if (op->epoch != 0 && exclusive) {
		give_back(c, &i);
		refill_keep(c, &i);
	}
	trash_reopen(c, &i); /* it was taken for closed when that session had ended */
	/* A server that names its role announces its next use. */
	if (i.holder == op->session || op->locks.len > 0)
		uses_note(c, &i, i.holder == op->session && op->role == RECLAIM_ANY ? USE_WRITE : USE_LOOK);
	inode_store(c, &i);
	return grant_reply(c, &i, i.holder == op->session ? LEASE_EXCLUSIVE : LEASE_NONE, reply);
}
