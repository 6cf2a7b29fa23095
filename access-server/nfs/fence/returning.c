/* Clients that were cut off and come back, to whatever server: ghosts are told from healthy ones.
 *
 * With version 3 a ghost sends what a client sends that was idle: a write by a handle that is good for ever.
 * Only its last server knows better, because it got no answer from the client any more (liveness.c). That one
 * notes in the catalog what the client was writing, and nobody else, with the time of the last write. The
 * server that hears of the client next compares:
 *
 *   nobody has written the file since: the note goes, and the client goes on
 *   somebody has:                      the client is refused, here and at every other server
 *
 * Whatever the client asks for counts as its return, for all its files. Nothing is noted when a server dies:
 * then nobody knows which of its clients were cut off, and all go on.
 *
 *   unknown --first call--> its calls wait for the note --> known --not heard of for KNOWN_FOR--> unknown
 *
 * A client that reaches another server in the moment that its own gives it up may be known there before the
 * note comes. So that server looks again, and drops it. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "access-server/nfs/shared.h"

#define KNOWN_FOR (20 * NSEC_SEC)
#define LOOK_AGAIN (2 * NSEC_SEC) /* after the first time; then every KNOWN_FOR */
#define LOOK_MAX (4 * NSEC_SEC) /* at a file; the others do not wait for it */
/* An attribute of the root directory that only root sees; behind it comes the client's address. */
#define NOTE_NAME "trusted.distcloud.nfs-away."

enum why {
	RETURNS,
	STAYS,   /* it is known here: what another server notes meanwhile is wrong */
	CUT_OFF,
	LOSES,   /* returning_note_loss() */
};

struct look {
	struct vol_req req;
	struct task *task;
	unsigned i; /* of the file */
	bool busy;
};

/* The note is read, files are looked at, the note is written. */
struct task {
	struct caller *of;
	enum why why;
	struct vol_req req;
	char name[sizeof(NOTE_NAME) + 32];
	uint8_t bytes[AWAY_BYTES_MAX];
	struct away away;
	struct look *look;
	unsigned looks, left;
	nsec_t since;
	bool failed;            /* the note was not read or written */
};

struct caller {
	UT_hash_handle hh;
	struct nfs *n;
	struct nfs_client_addr addr;
	nsec_t heard, done;     /* done: with the last task */
	nsec_t again;           /* when the note is read once more */
	bool known;
	bool waited_for;        /* some of its calls wait */
	bool noted;             /* it is cut off, and the catalog has the note */
	struct away *lost;      /* what the note is still to say; NULL: nothing */
	bool lost_more;         /* ... since the task has taken it in */
	struct task *task;
};

static struct caller *caller_of(struct nfs *n, const struct nfs_client_addr *addr)
{
	struct caller *c;

	HASH_FIND(hh, n->fence.callers, addr->ip, sizeof(addr->ip), c);
	if (c)
		return c;
	c = mem_new(sizeof(*c));
	c->n = n;
	c->addr = *addr;
	HASH_ADD(hh, n->fence.callers, addr.ip, sizeof(c->addr.ip), c);
	return c;
}

static bool is_from(const struct op *op, const struct nfs_client_addr *addr)
{
	return memcmp(op->c->from.ip, addr->ip, sizeof(addr->ip)) == 0;
}

/* --- the end of a task --- */

static void begin(struct caller *c, enum why why);

static void go_on(struct caller *c)
{
	struct op *op, *next;

	c->waited_for = false;
	DL_FOREACH_SAFE(c->n->serve.ops, op, next)
		if (op->waits && is_from(op, &c->addr))
			serve_resume(op);
}

static void refuse_lost(struct caller *c, const struct away *a)
{
	for (unsigned i = 0; i < a->n; i++)
		if (!a->file[i].mtime)
			writers_refuse(c->n, &c->addr, a->file[i].ino, a->file[i].era, a->file[i].loss);
}

/* A note that stays by mistake would refuse the client what it writes itself from now on. So its calls wait
 * until the catalog has taken the change. */
static void task_end(struct task *t)
{
	struct caller *c = t->of;
	const enum why why = t->why;
	const bool failed = t->failed;

	if (why != CUT_OFF && !failed)
		refuse_lost(c, &t->away);
	if (why == LOSES && !failed && !c->lost_more) {
		mem_free(c->lost);
		c->lost = NULL;
	}
	c->done = c->n->env->now(c->n->env);
	if (why != LOSES)
		c->again = failed ? 0 : c->done + (why == RETURNS ? LOOK_AGAIN : KNOWN_FOR);
	c->noted = why == CUT_OFF && !c->waited_for && !failed;
	c->task = NULL;
	mem_free(t->look);
	mem_free(t);
	c->known |= why == RETURNS && !failed;
	if (c->known)
		go_on(c);
	else if (c->waited_for)
		begin(c, RETURNS);
	if (c->lost && !c->task && !failed)
		begin(c, LOSES);
}

/* --- the note --- */

static void ask(struct task *t, enum vol_op what, void (*done)(struct vol_req *req))
{
	struct nfs *n = t->of->n;

	t->req = serve_request(n, what, project_root(vol_project(n->v)), done);
	t->req.name = (struct span){(const uint8_t *)t->name, (uint32_t)strlen(t->name)};
	if (what == VOL_SETXATTR)
		t->req.value = (struct span){t->bytes, (uint32_t)away_encode(&t->away, t->bytes)};
	inode_lru_touch(n, t->req.ino);
	vol_submit(n->v, &t->req);
}

static void on_written(struct vol_req *req)
{
	struct task *t = container_of(req, struct task, req);

	t->failed = req->rc < 0 && req->rc != -ENOSPC; /* a full catalog must not stop the client */
	task_end(t);
}

static bool add_lost(struct task *t)
{
	const struct away *lost = t->of->lost;
	bool changed = false;

	for (unsigned i = 0; i < lost->n; i++)
		changed |= away_lose(&t->away, lost->file[i].ino, lost->file[i].era, lost->file[i].loss);
	t->of->lost_more = false;
	return changed;
}

static void judge(struct task *t)
{
	bool changed = false;

	switch (t->why) {
	case RETURNS:
		changed = away_judge(&t->away);
		break;
	case STAYS:
		changed = away_forgive(&t->away);
		break;
	case CUT_OFF:
		changed = away_confirm(&t->away);
		break;
	case LOSES:
		changed = add_lost(t);
		break;
	}
	if (changed)
		ask(t, t->away.n > 0 ? VOL_SETXATTR : VOL_REMOVEXATTR, on_written);
	else
		task_end(t);
}

/* --- files --- */

static void on_looked(struct vol_req *req)
{
	struct look *l = container_of(req, struct look, req);
	struct task *t = l->task;

	/* The time that is noted has to outlive this server. */
	if (req->op == VOL_FSYNC && req->rc == 0) {
		l->req = (struct vol_req){.op = VOL_GETATTR, .ino = req->ino, .done = on_looked};
		vol_submit(t->of->n->v, &l->req);
		return;
	}
	l->busy = false;
	t->away.file[l->i].found = req->rc == 0 ? req->attr.mtime : 0;
	if (--t->left == 0)
		judge(t);
}

static bool wants_look(const struct task *t, const struct away_file *f)
{
	return t->why == CUT_OFF ? f->fresh : t->why == RETURNS && f->mtime;
}

static void look(struct task *t)
{
	const struct nfs *n = t->of->n;

	t->since = n->env->now(n->env);
	t->look = mem_new_array(MAX(t->away.n, 1), sizeof(*t->look));
	for (unsigned i = 0; i < t->away.n; i++)
		if (wants_look(t, &t->away.file[i]))
			t->look[t->looks++] = (struct look){.task = t, .i = i, .busy = true};
	t->left = t->looks;
	for (unsigned i = 0; i < t->looks; i++) {
		struct look *l = &t->look[i];
		const uint64_t ino = t->away.file[l->i].ino;

		l->req = (struct vol_req){.op = VOL_GETATTR, .ino = ino, .done = on_looked};
		if (t->why == CUT_OFF) {
			l->req.op = VOL_FSYNC;
			l->req.flags = VOL_F_SYNC;
			l->req.handle = writers_find(n, ino);
		}
		vol_submit(n->v, &l->req);
	}
	if (t->looks == 0)
		judge(t);
}

static void on_read(struct vol_req *req)
{
	struct task *t = container_of(req, struct task, req);

	if (req->rc == 0)
		(void)away_decode(&t->away, (struct span){slice_data(req->out), req->out.len});
	iobuf_put(req->out.buf);
	t->failed = req->rc < 0 && req->rc != -ENODATA;
	if (t->failed) {
		task_end(t);
		return;
	}
	if (t->why == CUT_OFF)
		writers_alone(t->of->n, &t->of->addr, &t->away);
	look(t);
}

static void begin(struct caller *c, enum why why)
{
	struct task *t = mem_new(sizeof(*t));
	int len = snprintf(t->name, sizeof(t->name), NOTE_NAME);

	for (unsigned i = 0; i < sizeof(c->addr.ip); i++)
		len += snprintf(t->name + len, 3, "%02x", c->addr.ip[i]);
	t->of = c;
	t->why = why;
	c->task = t;
	ask(t, VOL_GETXATTR, on_read);
}

/* --- what is heard --- */

void fence_enter(struct op *op, void (*proc)(struct op *op))
{
	struct caller *c = caller_of(op->n, &op->c->from);
	const nsec_t now = op->n->env->now(op->n->env);

	if (now > c->heard + KNOWN_FOR)
		c->known = false;
	c->heard = now;
	c->noted = false;
	if (!c->task && (!c->known || now > c->again))
		begin(c, c->known ? STAYS : RETURNS);
	c->waited_for |= !c->known;
	if (c->known)
		proc(op);
	else
		serve_park(op, proc);
}

void returning_note_loss(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, enum loss loss)
{
	struct caller *c = caller_of(n, client);
	const uint32_t era = writers_era_after(n, client, ino, loss);

	if (!c->lost)
		c->lost = mem_new(sizeof(*c->lost));
	c->lost_more |= away_lose(c->lost, ino, era, loss_at_level(n->env->levels.cluster, loss));
	if (!c->task)
		begin(c, LOSES);
}

/* Its last calls have to be done: they changed its files. */
bool returning_note_away(struct nfs *n, const struct nfs_client_addr *client)
{
	struct caller *c;
	struct op *op;

	DL_FOREACH(n->serve.ops, op)
		if (is_from(op, client))
			return false;
	c = caller_of(n, client);
	c->known = false;
	if (!c->noted && !c->task && session_valid(n->session))
		begin(c, CUT_OFF);
	return c->noted;
}

/* It may have nothing to ask for, but it is back. */
void returning_note_back(struct nfs *n, const struct nfs_client_addr *client)
{
	struct caller *c = caller_of(n, client);

	c->heard = n->env->now(n->env);
	c->noted = false;
	if (c->task)
		c->waited_for |= !c->known;
	else if (!c->known)
		begin(c, RETURNS);
}

/* A file that cannot be looked at must not keep the client from the others. */
static void hurry(struct nfs *n, struct task *t, nsec_t now)
{
	if (t->left == 0 || !session_valid(n->session))
		t->since = now;
	if (now <= t->since + LOOK_MAX)
		return;
	t->since = now;
	for (unsigned i = 0; i < t->looks; i++)
		if (t->look[i].busy)
			vol_interrupt(n->v, &t->look[i].req);
}

void returning_tick(struct nfs *n, nsec_t now)
{
	struct caller *c, *next;

	HASH_ITER(hh, n->fence.callers, c, next) {
		if (c->task) {
			hurry(n, c->task, now);
		} else if (c->lost) {
			begin(c, LOSES);
		} else if (now > MAX(c->heard, c->done) + KNOWN_FOR) {
			HASH_DEL(n->fence.callers, c);
			mem_free(c);
		}
	}
}

void returning_free(struct nfs *n)
{
	struct caller *c, *next;

	HASH_ITER(hh, n->fence.callers, c, next) {
		HASH_DEL(n->fence.callers, c);
		if (c->task)
			mem_free(c->task->look);
		mem_free(c->task);
		mem_free(c->lost);
		mem_free(c);
	}
}
