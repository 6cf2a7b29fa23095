/* Courtesy clients (RFC 8881, 8.4.3): a client whose lease has expired keeps its sessions, opens and locks
 * until somebody else needs them.
 *
 * Who needs a lock at another server cannot be seen from here, and QEMU only tests for the locks of others. So
 * the locks are released in the catalog when the lease expires, and remembered here. When the client returns
 * they are taken again, and its requests wait until it is known for each file whether somebody has taken it:
 *
 *   open for writing: somebody has written it, holds any lock on it, or had a conflicting one
 *   open for reading: somebody has written it, or has or had a conflicting lock
 *
 * The client is refused such a file (writers.c), also by any server at which it claims the locks later
 * (returning.c). Its stateids are not revoked: on that news Linux gives up all its locks, on every file. The
 * marker of an open for writing (markers.c) is released and claimed like a lock.
 *
 *   lease expires:  note attributes -> release locks -> released
 *   client returns: open -> [marker -> guard -> probe] -> lock -> [drop guard] -> compare attributes -> done
 *
 * A client that has both kinds of opens takes that way twice: for its writers, and then for its readers.
 *
 * The order is QEMU's own: first lock, then look for others. So of two hosts that start at the same time one at
 * least sees the other. A probe does not tell the client's other lock owners from strangers, so a single owner,
 * the guard, stands in for all their read locks until it is over. Write locks need no guard: the catalog knows
 * whether somebody had them. */
#include "access-server/nfs/v4/compound.h"

#include <errno.h>
#include <fcntl.h>

#include "access-server/volume/held_locks.h"

/* For a file's attributes, while this server reaches the cluster. Less than a claim at another server waits
 * for the locks. */
#define LOOK_MAX (15 * NSEC_SEC)

struct kept_lock {
	struct state *of;
	struct vol_range range;
};

/* A file that a courtesy client has locked, or open for writing. Its states do not change meanwhile, as no
 * request of the client is carried out. */
struct kept_file {
	UT_hash_handle hh;             /* of the client, by inode */
	struct kept_file *prev, *next; /* in clients->asking, while `then` is set */
	struct nfs *n;
	struct nfs_client *c;          /* NULL: it has ended, while `req` was under way */
	struct nfs_client_addr addr;
	uint64_t ino, guard;
	struct state *states;          /* linked by `sibling` */
	struct state *state_at;
	struct kept_lock *lock;
	unsigned locks, lock_at;
	bool writes;                   /* it has opens for writing, and their turn is not over */
	bool claiming;                 /* it waits for markers */
	bool unsure;                   /* its locks or attributes could not be noted */
	struct version_of_file {
		uint64_t size, mtime, ctime, epoch;
	} left;                        /* as it was when the locks were released */
	struct vol_req req;
	void (*then)(struct kept_file *f, int rc);
	nsec_t since;
};

/* --- requests to the volume --- */

static void file_free(struct kept_file *f)
{
	f->n->v4.kept_locks -= f->locks;
	mem_free(f->lock);
	mem_free(f);
}

static void on_done(struct vol_req *req)
{
	struct kept_file *f = container_of(req, struct kept_file, req);
	void (*then)(struct kept_file *f, int rc) = f->then;

	DL_DELETE(f->n->v4.asking, f);
	f->then = NULL;
	if (req->op == VOL_OPEN && req->rc == 0)
		writers_adopt(f->n, &f->addr, f->ino, req->out_handle);
	if (f->c) {
		then(f, req->rc);
		return;
	}
	state_unlock(f->n, f->ino, f->guard, true);
	if (req->op == VOL_SETLK)
		state_unlock(f->n, f->ino, req->lock.owner, true);
	file_free(f);
}

static void ask(struct kept_file *f, struct vol_req req, void (*then)(struct kept_file *f, int rc))
{
	f->req = req;
	f->req.ino = f->ino;
	f->req.done = on_done;
	f->then = then;
	f->since = f->n->env->now(f->n->env);
	DL_APPEND(f->n->v4.asking, f);
	vol_submit(f->n->v, &f->req);
}

static struct vol_req whole_file(enum vol_op op, uint64_t owner, uint8_t type)
{
	return (struct vol_req){.op = op, .lock = {.owner = owner, .end = UINT64_MAX, .type = type}};
}

static struct vol_req claim_of(const struct kept_file *f, const struct kept_lock *l, uint64_t owner)
{
	return (struct vol_req){
		.op = VOL_SETLK, .flags = VOL_F_CLAIM | (f->writes ? 0u : VOL_F_READ_ONLY),
		.handle = writers_find_to_lock(f->n, f->ino, f->writes),
		.lock = {owner, l->range.start, l->range.end, l->of->pid, l->range.type}};
}

/* --- the client returns --- */

static void proc_return(struct op *op);

static void resume(struct nfs *n, struct nfs_client *c)
{
	struct op *op, *next;

	c->presence = CLIENT_PRESENT;
	c->heard = n->env->now(n->env);
	DL_FOREACH_SAFE(n->serve.ops, op, next)
		if (op->waits == proc_return && nfs_session_client(n, &op->of->a.sequence.session) == c)
			serve_end(op, NFS3_OK);
}

static bool is_writers(const struct kept_file *f, const struct state *s)
{
	return ((s->open ? state_number(f->n, s->open) : s)->access & NFS4_SHARE_WRITE) != 0;
}

static bool is_refused(const struct kept_file *f, const struct state *s)
{
	if (!is_writers(f, s))
		return s->open && !state_is_good_reader(f->n, state_number(f->n, s->open));
	return (s->open || s->marker) && !writers_admit(f->n, &f->addr, f->ino, s->era);
}

static bool has_locks(const struct kept_file *f, bool of_writers_too)
{
	for (unsigned i = 0; i < f->locks; i++)
		if ((of_writers_too || !is_writers(f, f->lock[i].of)) && !is_refused(f, f->lock[i].of))
			return true;
	return false;
}

/* The client may also have lost the file in another way, such as by the end of this server's session. */
static void restored(struct kept_file *f)
{
	struct nfs_client *c = f->c;
	struct nfs *n = f->n;

	for (struct state *s = f->states; s; s = s->sibling) {
		if (!is_refused(f, s))
			continue;
		if (s->open)
			state_unlock(n, f->ino, s->use.owner, false);
		returning_note_loss(n, &f->addr, f->ino, LOSS_OF_WRITERS);
		if (writers_era_after(n, &f->addr, f->ino, LOSS_OF_ALL) > s->era)
			returning_note_loss(n, &f->addr, f->ino, LOSS_OF_ALL);
	}
	HASH_DEL(c->kept, f);
	file_free(f);
	if (!c->kept)
		resume(n, c);
}

static void restore(struct kept_file *f);

static void turn_over(struct kept_file *f)
{
	if (!f->writes || !has_locks(f, false)) {
		restored(f);
		return;
	}
	f->writes = false;
	f->lock_at = 0;
	restore(f);
}

/* The era of a lock may come from another server, whose clock is ahead. */
static void lose(struct kept_file *f)
{
	const enum loss loss = f->writes && !f->unsure ? LOSS_OF_WRITERS : LOSS_OF_ALL;
	uint32_t era = 0;

	state_unlock(f->n, f->ino, f->guard, false);
	for (const struct state *s = f->states; s; s = s->sibling)
		era = MAX(era, s->era);
	writers_refuse(f->n, &f->addr, f->ino, 0, loss);
	writers_refuse(f->n, &f->addr, f->ino, era + 1, loss);
	turn_over(f);
}

/* A writer may have set the mtime back. The epoch alone also grows by repairs, the ctime alone by chmod. */
static void on_compared(struct kept_file *f, int rc)
{
	const struct msg_r_inode *a = &f->req.attr;

	if (rc < 0 || a->size != f->left.size || a->mtime != f->left.mtime ||
	    (a->ctime != f->left.ctime && a->epoch != f->left.epoch))
		lose(f);
	else
		turn_over(f);
}

static void compare(struct kept_file *f, int rc)
{
	if (rc < 0)
		lose(f);
	else
		ask(f, (struct vol_req){.op = VOL_GETATTR}, on_compared);
}

/* NULL: that was all. */
static const struct kept_lock *next_lock(struct kept_file *f, bool reads_only)
{
	while (f->lock_at < f->locks) {
		const struct kept_lock *l = &f->lock[f->lock_at++];

		if (is_writers(f, l->of) == f->writes && !is_refused(f, l->of) &&
		    (!reads_only || l->range.type == F_RDLCK))
			return l;
	}
	f->lock_at = 0;
	return NULL;
}

static void lock_next(struct kept_file *f, int rc)
{
	const struct kept_lock *l = next_lock(f, false);

	if (rc < 0)
		lose(f);
	else if (l)
		ask(f, claim_of(f, l, l->of->use.owner), lock_next);
	else
		ask(f, whole_file(VOL_SETLK, f->guard, F_UNLCK), compare);
}

static void on_probed(struct kept_file *f, int rc)
{
	lock_next(f, rc == 0 && f->req.lock.type != F_UNLCK ? -EAGAIN : rc);
}

static void guard_next(struct kept_file *f, int rc)
{
	const struct kept_lock *l = next_lock(f, true);

	if (rc < 0)
		lose(f);
	else if (l)
		ask(f, claim_of(f, l, f->guard), guard_next);
	else
		ask(f, whole_file(VOL_GETLK, f->guard, F_WRLCK), on_probed);
}

static void take_locks(struct kept_file *f, int rc)
{
	f->lock_at = 0;
	if (f->unsure)
		lose(f);
	else if (!has_locks(f, f->writes))
		restored(f);
	else if (f->writes)
		guard_next(f, rc);
	else
		lock_next(f, rc);
}

static bool awaits_markers(const struct kept_file *f)
{
	const struct state *s = f->states;

	while (s && !(s->marker && marker_awaited(s->marker)))
		s = s->sibling;
	return s != NULL;
}

void courtesy_claimed(struct nfs *n, uint64_t client, uint64_t ino)
{
	const struct nfs_client *c = client_find(n, client);
	struct kept_file *f = NULL;

	if (c)
		HASH_FIND(hh, c->kept, &ino, sizeof(ino), f);
	if (!f || !f->claiming || awaits_markers(f))
		return;
	f->claiming = false;
	take_locks(f, f->req.rc);
}

static void on_opened(struct kept_file *f, int rc)
{
	for (struct state *s = f->states; s; s = s->sibling) {
		if (rc == 0)
			state_hold(f->n, s);
		if (s->marker)
			marker_return(s->marker);
	}
	f->claiming = awaits_markers(f);
	if (!f->claiming)
		take_locks(f, rc);
}

static void restore(struct kept_file *f)
{
	ask(f, (struct vol_req){.op = VOL_OPEN, .flags = f->writes ? 0 : VOL_F_READ_ONLY}, on_opened);
}

static void proc_return(struct op *op)
{
	struct nfs_client *c = nfs_session_client(op->n, &op->of->a.sequence.session);
	struct kept_file *f, *next;

	if (c && c->presence == CLIENT_SILENT) {
		c->presence = c->kept ? CLIENT_RETURNING : CLIENT_PRESENT;
		c->heard = op->n->env->now(op->n->env);
		HASH_ITER(hh, c->kept, f, next) {
			f->addr = op->c->from;
			if (!f->then)
				restore(f);
		}
	}
	if (c && c->presence == CLIENT_RETURNING)
		serve_park(op, proc_return);
	else
		serve_end(op, NFS3_OK);
}

void courtesy_return(struct compound *co, void (*then)(struct compound *co, enum nfs4_status status))
{
	compound_step_alone(co, NFS3_PROC_null, proc_return, then);
}

/* --- the lease expires --- */

static void note_lock(void *ctx, struct vol_range r)
{
	struct kept_file *f = ctx;

	if (f->n->v4.kept_locks == KEPT_LOCKS_MAX) {
		f->unsure = true;
		return;
	}
	f->lock = mem_resize(f->lock, f->locks + 1, sizeof(*f->lock));
	f->lock[f->locks++] = (struct kept_lock){f->state_at, r};
	f->n->v4.kept_locks++;
}

/* The volume's handle may be closed now, so a dead client does not keep the space of a deleted file. */
static void released(struct kept_file *f)
{
	for (struct state *s = f->states; s; s = s->sibling) {
		if (s->marker)
			marker_leave(s->marker);
		state_unhold(f->n, s);
	}
	if (f->c->presence == CLIENT_RETURNING)
		restore(f);
}

/* They stay claimable: the client may come to another server. */
static void release_next(struct kept_file *f, int rc)
{
	struct state *s = f->state_at;
	struct vol_req unlock;

	(void)rc; /* a lock that is still there is taken again, or released once more */
	while (s && !s->open)
		s = s->sibling;
	if (!s) {
		released(f);
		return;
	}
	f->state_at = s;
	vol_each_lock(f->n->v, f->ino, s->use.owner, note_lock, f);
	f->state_at = s->sibling;
	unlock = whole_file(VOL_SETLK, s->use.owner, F_UNLCK);
	unlock.flags = VOL_F_CLAIM;
	unlock.lock.pid = LOCK_PID_CLAIMABLE;
	ask(f, unlock, release_next);
}

static void on_noted(struct kept_file *f, int rc)
{
	const struct msg_r_inode *a = &f->req.attr;

	if (f->c->presence == CLIENT_RETURNING) { /* in time */
		restored(f);
		return;
	}
	f->unsure = rc < 0;
	f->left = (struct version_of_file){a->size, a->mtime, a->ctime, a->epoch};
	f->state_at = f->states;
	release_next(f, 0);
}

static struct kept_file *file_of(struct nfs *n, struct nfs_client *c, uint64_t ino)
{
	struct kept_file *f;

	HASH_FIND(hh, c->kept, &ino, sizeof(ino), f);
	if (f)
		return f;
	f = mem_new(sizeof(*f));
	f->n = n;
	f->c = c;
	f->addr = c->addr;
	f->ino = ino;
	f->guard = client_lock_owner(c, n->env->random(n->env));
	HASH_ADD(hh, c->kept, ino, sizeof(ino), f);
	return f;
}

static bool has_lock_owner(const struct kept_file *f)
{
	const struct state *s = f->states;

	while (s && !s->open)
		s = s->sibling;
	return s != NULL;
}

void courtesy_begin(struct nfs *n, struct nfs_client *c)
{
	struct kept_file *f, *next;
	struct state *s;

	c->presence = CLIENT_SILENT;
	DL_FOREACH(c->states, s) {
		if (!s->held && !s->open && !(s->access & NFS4_SHARE_WRITE))
			continue;
		f = file_of(n, c, s->use.ino);
		f->writes |= (s->access & NFS4_SHARE_WRITE) != 0;
		LL_PREPEND2(f->states, s, sibling);
	}
	HASH_ITER(hh, c->kept, f, next) {
		if (has_lock_owner(f))
			ask(f, (struct vol_req){.op = VOL_GETATTR}, on_noted);
		else
			released(f);
	}
}

/* --- life --- */

void courtesy_end(struct nfs_client *c)
{
	struct kept_file *f, *next;

	HASH_ITER(hh, c->kept, f, next) {
		HASH_DEL(c->kept, f);
		f->c = NULL;
		if (!f->then)
			file_free(f);
	}
}

/* A file that cannot be looked at must keep neither its locks from others, nor the client from its other
 * files. */
void courtesy_tick(struct nfs *n, nsec_t now)
{
	struct kept_file *f;

	DL_FOREACH(n->v4.asking, f) {
		if (!session_valid(n->session))
			f->since = now;
		if (now > f->since + LOOK_MAX && (f->req.op == VOL_GETATTR || f->req.op == VOL_OPEN))
			vol_interrupt(n->v, &f->req);
	}
}

void courtesy_free(struct nfs *n)
{
	struct kept_file *f, *next;

	DL_FOREACH_SAFE(n->v4.asking, f, next)
		file_free(f);
}
