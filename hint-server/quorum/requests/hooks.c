/* The hooks that rows of catalog/operations.h name: the leader's own part in single operations. */
#include "common/wire/new_file.h"
#include "common/wire/release.h"
#include "hint-server/catalog/operations.h"
#include "hint-server/quorum/requests/private.h"

#include <sys/stat.h>

/* --- urgent --- */

static bool always(struct hint *h UNUSED, const struct msg *m UNUSED)
{
	return true;
}

/* True if the session asks about a file that it holds, even if it does not know that it does. */
static bool from_holder(struct hint *h, const struct msg *m, uint64_t ino)
{
	struct catalog_inode i;

	return ino && catalog_inode(h->catalog, ino, &i) && i.holder == m->request.session;
}

static bool lease_by_holder(struct hint *h, const struct msg *m)
{
	return from_holder(h, m, m->op_lease.ino);
}

static bool setattr_by_holder(struct hint *h, const struct msg *m)
{
	return from_holder(h, m, m->op_setattr.ino);
}

/* --- busy --- */

/* True for a move of a file whose holder is absent and may come back (reclaim_grace.c): it has to find the file
 * unchanged. */
static bool moves_absent(struct hint *h, const struct msg *m)
{
	struct catalog_inode i;
	const struct sess *s;

	if (!catalog_inode(h->catalog, m->op_move.ino, &i) || !i.holder)
		return false;
	s = sess_find(h, i.holder);
	return !s || s->ending || sess_lapsed(h, s);
}

/* A site that has lost the verdict could only take files from the one that goes on. */
static bool lease_by_loser(struct hint *h, const struct msg *m)
{
	return evidence_outvoted(h, m->src) && !lease_by_holder(h, m);
}

/* A user on the repairer's host waits behind its request, and the leader does not hear of that. The refusal
 * makes the host ask for the user, so that the recall gets a deadline (trap B3). */
static bool repair_lingers(struct hint *h, const struct msg *m)
{
	return m->op_lease.repair && !lease_by_holder(h, m) && lease_recall_lingers(h, m->op_lease.ino);
}

static bool lease_busy(struct hint *h, const struct msg *m)
{
	return lease_by_loser(h, m) || repair_lingers(h, m);
}

/* True if others use the directory or wait for it: then nobody can have it for itself. */
static bool holds_shared(struct hint *h, const struct msg *m)
{
	session_id_t mine = m->request.session;
	struct catalog_inode i;

	if (catalog_inode(h->catalog, m->op_hold.ino, &i) && i.holder && i.holder != mine)
		return true;
	return lease_others(h, m->op_hold.ino, mine);
}

/* --- proposed --- */

static void each_release(struct hint *h, const struct msg *m, void (*f)(struct hint *h, const struct msg *m))
{
	struct cursor c = {m->op_releases.files.p, m->op_releases.files.len, false};
	struct msg one;

	while (release_take(&c, m->op_releases.session, &one))
		f(h, &one);
}

static void releases_proposed(struct hint *h, const struct msg *m)
{
	each_release(h, m, lease_release_proposed);
}

/* --- applied --- */

static void session_applied(struct hint *h, const struct msg *m, struct msg *reply)
{
	if (reply->type != MSG_TYPE_r_session || reply->r_session.status != STATUS_OK)
		return;
	sess_add(h, reply->r_session.given, m->op_session.server, m->op_session.kind);
	if (m->op_session.kind == SERVER_CORE)
		repairs_look_again(h);
}

static void shown_applied(struct hint *h, const struct msg *m UNUSED, struct msg *reply UNUSED)
{
	positions_logged(h);
}

/* The change places a file by this map, and the file may have to move further; 0: it places none. */
static void placed_by(struct hint *h, uint64_t map)
{
	if (map)
		moves_placed(h, map);
}

static void release_over(struct hint *h, const struct msg *m)
{
	lease_release_over(h, m);
	repairs_over(h, m->op_release.ino);
}

static void release_applied(struct hint *h, const struct msg *m, struct msg *reply UNUSED)
{
	release_over(h, m);
	placed_by(h, m->op_release.map);
}

static void releases_applied(struct hint *h, const struct msg *m, struct msg *reply UNUSED)
{
	each_release(h, m, release_over);
}

static void move_applied(struct hint *h, const struct msg *m, struct msg *reply UNUSED)
{
	placed_by(h, m->op_move.map);
}

/* A file without a name does not move, so its first name counts. */
static void link_applied(struct hint *h, const struct msg *m UNUSED, struct msg *reply)
{
	if (reply->r_status.status == STATUS_OK && reply->r_inode.nlink == 1)
		placed_by(h, reply->r_inode.map);
}

static void lock_applied(struct hint *h, const struct msg *m, struct msg *reply)
{
	bool waits = m->op_lock.wait == LOCK_WAITS && reply->r_status.status == STATUS_AGAIN;

	if (!waits)
		lock_wait_forget(h, m->op_lock.session, m->op_lock.ino, m->op_lock.owner);
	else if (!lock_wait_add(h, m))
		reply->r_status.status = STATUS_DEADLOCK;
}

/* Whoever created the files knew only an older map. The search for files that have to move did not see them,
 * so it has to start again. */
static void look_for_moves(struct hint *h, const struct msg *m, struct msg *reply UNUSED)
{
	const struct msg_op_creates *op = &m->op_creates;
	struct cursor c = {op->files.p, op->files.len, false};
	struct new_file f = {0};
	struct catalog_inode i;

	while (new_file_take(&c, &f) && !S_ISREG(f.mode))
		;
	if (!S_ISREG(f.mode) || !catalog_inode(h->catalog, f.ino, &i) ||
	    i.fields.map == catalog_map(h->catalog)->version)
		return;
	moves_reset(h);
	hint_wake(h, hint_now(h));
}

/* --- grant --- */

static void grant_kept(struct hint *h, struct sess *s, const struct msg *m, struct msg *reply UNUSED)
{
	if (m->op_release.to == LEASE_SHARED)
		lease_granted(h, s, m->op_release.ino, RECALL_DATA);
}

static void grant_attributes(struct hint *h, struct sess *s, const struct msg *m UNUSED, struct msg *reply)
{
	struct catalog_inode i;

	if (lease_may_grant(h, s, reply->r_inode.ino) && catalog_inode(h->catalog, reply->r_inode.ino, &i) &&
	    (!i.holder || i.holder == s->id) && !i.unclean)
		reply->r_inode.meta = lease_grant(h, s, i.fields.ino, RECALL_META);
}

/* Grants META on the new files: their creator has cached them all along, and nobody else knows them. */
static void grant_new(struct hint *h, struct sess *s, const struct msg *m, struct msg *reply)
{
	const struct msg_op_creates *op = &m->op_creates;
	struct msg_r_hold *r = &reply->r_hold;
	struct cursor c = {op->files.p, op->files.len, false};
	struct new_file f;

	if (reply->type != MSG_TYPE_r_hold)
		return;
	r->meta = 1;
	while (new_file_take(&c, &f))
		if (new_file_made(&f))
			r->meta &= lease_may_grant(h, s, f.ino) && lease_grant(h, s, f.ino, RECALL_META);
}

/* --- the table --- */

const struct op_hooks *hooks_of(const struct msg *m)
{
#define OP(name, reply, slot, grows, names, touches, reads, ...) [MSG_TYPE_##name] = {__VA_ARGS__},
	static const struct op_hooks hooks[MSG_TYPE_MAX] = {CATALOG_OPERATIONS(OP)};
#undef OP

	return &hooks[m->type];
}
