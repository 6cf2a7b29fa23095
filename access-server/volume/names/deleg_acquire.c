/* Decides when to hold a directory, and gets inode numbers for the files created in it: see deleg.c. */
#include "access-server/volume/names/deleg.h"

#define HOLD_AFTER 4              /* after so many new files in a row */
#define HOLD_REST (10 * NSEC_SEC) /* for so long after another server wanted the directory */
#define RUN_PAUSE (2 * NSEC_SEC)  /* a longer pause ends a row */
#define IDS_LOW 512

struct held_dir *held_find(struct volume *v, uint64_t ino)
{
	struct held_dir *d;

	HASH_FIND(hh, deleg_of(v)->dirs, &ino, sizeof(ino), d);
	return d;
}

struct held_dir *held_new(struct volume *v, uint64_t ino, enum held_state state)
{
	struct held_dir *d = mem_new(sizeof(*d));

	d->ino = ino;
	d->state = state;
	d->used = v->now;
	d->asks_before = deleg_of(v)->asks;
	HASH_ADD(hh, deleg_of(v)->dirs, ino, sizeof(ino), d);
	if (v->config.ledger)
		d->row = ledger_replace(v->config.ledger, NULL, ROW_DIRECTORY, &ino, sizeof(*d->row));
	return d;
}

void held_free(struct volume *v, struct held_dir *d)
{
	HASH_DEL(deleg_of(v)->dirs, d);
	ledger_drop(v->config.ledger, d->row);
	alone_end(v, d);
	mem_free(d);
}

static void ids_keep(struct volume *v, uint64_t end)
{
	if (v->config.ledger && end > v->ledger.row->ids_end)
		ledger_store(v->config.ledger, &v->ledger.row->ids_end, end);
}

/* The catalog gives no more while it believes that enough are left. */
void deleg_ids_unusable(struct volume *v, uint64_t end)
{
	struct deleg *c = deleg_of(v);

	ids_keep(v, end);
	if (end > MAX(c->ids.end, c->more.end))
		c->ids = c->more = (struct ids){end, end, 0};
}

static void ids_take(struct volume *v, const struct msg_r_hold *r)
{
	struct deleg *c = deleg_of(v);

	if (r->end <= r->first || r->first < MAX(c->ids.end, c->more.end))
		return;
	/* The rest of an older range is not used any more. The catalog notices that when it sees higher
	 * numbers. */
	if (c->more.first < c->more.end)
		c->ids = c->more;
	c->more = (struct ids){r->first, r->end, r->map};
	ids_keep(v, r->end);
	maps_want_newest(v, r->map);
}

/* A disk that was replaced since the numbers were given counts for no file that gets one of them (trap A8):
 * each would need a repair. The catalog gives new ones when it hears that these are gone, see used(). */
static void ids_discard(struct deleg *c)
{
	c->ids.first = c->ids.end;
	c->more.first = c->more.end;
	c->discarded = MAX(c->ids.end, c->more.end);
}

void deleg_note_blank(struct volume *v, uint64_t ino)
{
	if (file_order(ino) >= file_order(deleg_of(v)->discarded))
		ids_discard(deleg_of(v));
}

/* --- having the directory --- */

static struct run *run_of(struct volume *v, uint64_t dir)
{
	struct run *r = &deleg_of(v)->run[dir % HELD_RUNS];

	if (r->dir != dir)
		*r = (struct run){.dir = dir};
	return r;
}

static nsec_t rest(const struct volume *v)
{
	return v->config.hold_rest ? v->config.hold_rest : HOLD_REST;
}

static void on_hold(struct session_call *call, const struct msg *m)
{
	struct hold_call *h = container_of(call, struct hold_call, call);
	struct volume *v = h->v;
	struct held_dir *d = held_find(v, h->ino);
	bool ok = m && m->type == MSG_TYPE_r_hold && m->r_hold.status == STATUS_OK;

	DL_DELETE(deleg_of(v)->holds, h);
	mem_free(h);
	if (ok)
		ids_take(v, &m->r_hold);
	else
		deleg_of(v)->no_ids_until = v->now + NSEC_SEC;
	if (!d || d->state != DIR_ASKED)
		return;
	d->used = v->now;
	if (ok) {
		d->state = DIR_HELD;
		if (d->peeks)
			peek_start(v, d->ino);
		else if (v->now < MAX(deleg_of(v)->removing_until, deleg_of(v)->linking_until))
			alone_look_listed(v, d);
		alone_wake(v, d);
		load_start(v, d);
		if (d->recalled)
			deleg_hurry(v);
		if (!deleg_of(v)->idle.slot)
			timer_set(v, &deleg_of(v)->idle, v->now + HELD_IDLE / 2);
		return;
	}
	run_of(v, d->ino)->rest_until = v->now + rest(v);
	held_free(v, d);
}

/* Returns the lowest number that may still be used, for the catalog. Numbers from an older map do not count,
 * because they will not be used. */
static uint64_t used(const struct volume *v)
{
	const struct deleg *c = v->names.deleg;
	uint64_t map = v->rpc.newest ? v->rpc.newest->version : 0;
	const struct made *m = c->queue;

	while (m && !new_file_made(&m->f))
		m = m->next;
	if (m)
		return m->ino;
	if (c->ids.first < c->ids.end && c->ids.map >= map)
		return c->ids.first;
	return c->more.first < c->more.end && c->more.map >= map ? c->more.first : MAX(c->ids.end, c->more.end);
}

/* Without a directory they are of no use: the next one brings its own. */
uint64_t deleg_ids_used(struct volume *v)
{
	if (v->names.inherited)
		return 0;
	if (!deleg_of(v)->dirs && !deleg_of(v)->holds)
		ids_discard(deleg_of(v));
	return used(v);
}

/* Asks for the directory, or only for more inode numbers if `dir` is 0. */
static void hold_ask(struct volume *v, uint64_t dir)
{
	struct hold_call *h = mem_new(sizeof(*h));
	struct msg m = {.type = MSG_TYPE_op_hold};

	h->v = v;
	h->ino = dir;
	h->call.done = on_hold;
	DL_APPEND(deleg_of(v)->holds, h);
	m.op_hold.ino = dir;
	m.op_hold.used = used(v);
	session_call(v->session, &h->call, &m);
}

/* Asks for the directory, unless others have wanted it lately. A session gets ids of its own project only. */
void hold_begin(struct volume *v, uint64_t dir)
{
	if (v->now < run_of(v, dir)->rest_until || names_contended(v, dir, rest(v)) || held_find(v, dir) ||
	    HASH_COUNT(deleg_of(v)->dirs) >= HELD_DIRS_MAX || file_project(dir) != v->config.project)
		return;
	if (!deleg_of(v)->dirs) /* they may be old, and new ones come with the directory */
		ids_discard(deleg_of(v));
	held_new(v, dir, DIR_ASKED);
	hold_ask(v, dir);
}

void deleg_note(struct volume *v, uint64_t dir)
{
	struct deleg *c = deleg_of(v);
	struct run *r = run_of(v, dir);
	const struct node *n = node_find(v, dir);
	unsigned after = v->config.hold_after ? v->config.hold_after : HOLD_AFTER;

	if (v->now - r->last > RUN_PAUSE)
		r->files = 0;
	r->files++;
	r->last = v->now;
	/* A program that fills one new directory after the other will fill this one as well. So will one that
	 * empties them. */
	if (v->now < c->removing_until || (n && n->whole && v->now < c->busy_until))
		after = 1;
	if (r->files >= after)
		hold_begin(v, dir);
}

void deleg_recalled(struct volume *v, uint64_t dir)
{
	struct held_dir *d = held_find(v, dir);

	run_of(v, dir)->rest_until = v->now + rest(v);
	names_note_contended(v, dir);
	if (!d) /* the answer that granted it was lost */
		d = held_new(v, dir, DIR_BACK);
	d->recalled = true;
	if (d->state != DIR_ASKED)
		deleg_hurry(v);
}

/* True if there are unused inode numbers by the newest map known here. */
bool ids_left(struct volume *v)
{
	struct deleg *c = deleg_of(v);
	uint64_t left = c->ids.end - c->ids.first + c->more.end - c->more.first;

	if (!v->rpc.newest)
		return false;
	if ((left < IDS_LOW || c->more.map < v->rpc.newest->version) && !c->holds &&
	    v->now >= c->no_ids_until)
		hold_ask(v, 0);
	if (c->ids.first == c->ids.end || c->ids.map < v->rpc.newest->version) {
		c->ids = c->more;
		c->more.first = c->more.end;
	}
	return c->ids.first < c->ids.end && c->ids.map == v->rpc.newest->version;
}

void deleg_idle(struct volume *v, struct vol_timer *t)
{
	struct held_dir *d, *next;
	bool old = false;

	HASH_ITER(hh, deleg_of(v)->dirs, d, next)
		old |= d->state == DIR_HELD && v->now - d->used >= HELD_IDLE;
	if (old)
		deleg_push(v, t);
	if (deleg_of(v)->dirs)
		timer_set(v, t, v->now + HELD_IDLE / 2);
}
