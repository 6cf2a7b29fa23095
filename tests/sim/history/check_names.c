#include "tests/sim/history/check_names.h"

#include "common/base/hash.h"
#include "common/base/mem.h"

#define SLOTS_MAX 64
#define MOUNTS_MAX 128 /* a bit of `loose` for each */
#define STATES_MAX 8192
#define SOFTS_MAX 64
#define LISTS_MAX 8 /* at the same time */
#define INO_UNKNOWN_BASE ((uint64_t)1 << 63) /* inode of a create whose answer was lost: plus op */

struct state {
	/* Of two states that differ in these alone, the one that has more of them is good for all that the
	 * other one is good for. */
	uint64_t seen;           /* slots of answers without a change that were true meanwhile */
	uint64_t shown, absent;  /* listings under way, NAMES_MAX bits each: names that were as it says, or */
	                         /* absent */
	uint64_t done;           /* slots of changes under way that have taken effect */
	uint64_t ino[NAMES_MAX];
	uint64_t firm[NAMES_MAX]; /* the same without: */
	uint32_t soft[SOFTS_MAX]; /* changes, in order, that may be taken back; all of one mount */
	uint64_t softs;
};

struct set {
	struct state *s;
	unsigned n;
	uint64_t *key;           /* of each state as it was added: a hash of `done` and what follows it */
};

static_assert(LISTS_MAX * NAMES_MAX <= 64, "state.shown has a bit for each");

struct slot {
	bool used;
	unsigned list;           /* LIST: which of those under way */
	bool unknown;            /* outcome never learned */
	uint32_t op;
	uint32_t begun;          /* at that event */
};

struct check {
	const struct name_op *ops;
	struct slot slot[SLOTS_MAX];
	unsigned slots;          /* highest used + 1 */
	struct set now, next;
	bool gave_up;
	uint32_t at;             /* event */
	uint32_t *returned;      /* by op: at that event */
	unsigned __int128 loose; /* mounts, a bit each */
};

/* --- changes that may be taken back --- */

static bool is_soft(const struct name_op *op)
{
	return op->type == NAME_CREATE || op->type == NAME_UNLINK || op->type == NAME_RENAME;
}

static void redo(const struct check *c, uint64_t ino[NAMES_MAX], uint32_t op)
{
	const struct name_op *o = &c->ops[op];

	if (o->type == NAME_RENAME)
		ino[o->to] = ino[o->name];
	ino[o->name] = o->type != NAME_CREATE ? 0 : o->ino ? o->ino : INO_UNKNOWN_BASE + op;
}

static bool same_life(const struct name_op *a, const struct name_op *b)
{
	return a->mount == b->mount && a->life == b->life;
}

/* The first n are in the catalog for good. */
static void harden(const struct check *c, struct state *s, uint64_t n)
{
	for (uint64_t i = 0; i < n; i++)
		redo(c, s->firm, s->soft[i]);
	for (uint64_t i = n; i < s->softs; i++)
		s->soft[i - n] = s->soft[i];
	for (uint64_t i = s->softs - n; i < s->softs; i++)
		s->soft[i] = 0;
	s->softs -= n;
}

/* A change elsewhere, or one that cannot be taken back, comes when all before it is in the catalog. */
static void harden_before(const struct check *c, struct state *s, uint32_t op)
{
	const struct name_op *o = &c->ops[op];

	if (s->softs && (!is_soft(o) || !same_life(o, &c->ops[s->soft[0]])))
		harden(c, s, s->softs);
}

/* What had returned before this op began and was to be seen, or synced, by it. */
static void harden_seen(const struct check *c, struct state *s, const struct slot *t)
{
	const struct name_op *o = &c->ops[t->op];
	uint64_t n = 0;

	/* A sync is for what its own mount did; the others' is safe once it was seen elsewhere. */
	if (s->softs == 0 || (o->type == NAME_SYNC) != same_life(o, &c->ops[s->soft[0]]))
		return;
	for (uint64_t i = 0; i < s->softs; i++) {
		bool that = o->type != NAME_SYNC || o->ino == 0 || c->ops[s->soft[i]].ino == o->ino;

		if (that && c->returned[s->soft[i]] < t->begun)
			n = i + 1;
	}
	harden(c, s, n);
}

static bool may_lose(const struct check *c, const struct state *s)
{
	return s->softs > 0 && ((c->loose >> c->ops[s->soft[0]].mount) & 1);
}

static bool covers(const struct state *s, const struct state *t)
{
	const size_t from = offsetof(struct state, done);

	return !(t->seen & ~s->seen) && !(t->shown & ~s->shown) && !(t->absent & ~s->absent) &&
	       memcmp((const char *)s + from, (const char *)t + from, sizeof(*s) - from) == 0;
}

static void emit(struct check *c, struct set *to, const struct state *s)
{
	const uint64_t key = hash64(&s->done, sizeof(*s) - offsetof(struct state, done));

	for (unsigned i = 0; i < to->n; i++) {
		if (to->key[i] == key && covers(&to->s[i], s))
			return;
	}
	if (to->n == STATES_MAX) {
		c->gave_up = true;
		return;
	}
	to->key[to->n] = key;
	to->s[to->n++] = *s;
}

static bool is_change(const struct slot *t, const struct name_op *op)
{
	return t->unknown || (op->type < NAME_LOOKUP && op->outcome == NAME_OK);
}

/* Inodes of creates without an answer match any inode that a lookup shows for the first time. */
static bool shows(const struct state *s, unsigned name, uint64_t ino)
{
	if (s->ino[name] >= INO_UNKNOWN_BASE)
		return ino != 0;
	return s->ino[name] == ino;
}

/* True if the answer (of an op that changed nothing) fits this state. */
static bool fits(const struct name_op *op, const struct state *s)
{
	switch (op->outcome) {
	case NAME_OK:
		return op->type == NAME_SYNC || shows(s, op->name, op->ino);
	case NAME_ABSENT:
		return s->ino[op->name] == 0;
	case NAME_EXISTS:
		return s->ino[op->type == NAME_RENAME ? op->to : op->name] != 0;
	}
	return false;
}

#define ALL_NAMES ((1ULL << NAMES_MAX) - 1)

/* Looks at the directory for a listing. True: that explains now all that it showed. */
static bool look(const struct slot *t, const struct name_op *op, struct state *s)
{
	const unsigned at = t->list * NAMES_MAX;

	for (unsigned n = 0; n < NAMES_MAX; n++) {
		s->shown |= (uint64_t)shows(s, n, op->listed[n]) << (at + n);
		s->absent |= (uint64_t)(op->again >> n & 1 && s->ino[n] == 0) << (at + n);
	}
	return (s->shown >> at & ALL_NAMES) == ALL_NAMES && (s->absent >> at & ALL_NAMES) == op->again;
}

static void satisfy(const struct check *c, struct state *s)
{
	for (unsigned i = 0; i < c->slots; i++) {
		const struct slot *t = &c->slot[i];
		const struct name_op *op = &c->ops[t->op];

		if (t->used && !is_change(t, op) && (op->type == NAME_LIST ? look(t, op, s) : fits(op, s)))
			s->seen |= 1ULL << i;
	}
}

/* What the slot's op has seen so far does not count. */
static void unsee_slot(const struct slot *t, const struct name_op *op, struct state *s, unsigned slot)
{
	s->seen &= ~(1ULL << slot);
	if (op->type != NAME_LIST)
		return;
	s->shown &= ~(ALL_NAMES << t->list * NAMES_MAX);
	s->absent &= ~(ALL_NAMES << t->list * NAMES_MAX);
}

/* Applies the change in slot i; false if it could not have succeeded in this state. */
static bool apply(struct check *c, struct state *s, unsigned i)
{
	const struct name_op *op = &c->ops[c->slot[i].op];

	harden_before(c, s, c->slot[i].op);
	switch (op->type) {
	case NAME_CREATE:
	case NAME_UNLINK:
	case NAME_RENAME:
		if ((s->ino[op->name] == 0) != (op->type == NAME_CREATE))
			return false;
		if (s->softs == SOFTS_MAX) {
			c->gave_up = true;
			return false;
		}
		redo(c, s->ino, c->slot[i].op);
		s->soft[s->softs++] = c->slot[i].op;
		break;
	case NAME_LOOKUP:
	case NAME_SYNC:
	case NAME_LIST:
		return false;
	}
	s->done |= 1ULL << i;
	satisfy(c, s);
	return true;
}

/* What was made before an op elsewhere began is not seen by it, but was gone by then. */
static void unsee(const struct check *c, struct state *s, uint32_t lost)
{
	for (unsigned i = 0; i < c->slots; i++) {
		const struct slot *t = &c->slot[i];

		if (t->used && !is_change(t, &c->ops[t->op]) && !same_life(&c->ops[t->op], &c->ops[lost]) &&
		    c->returned[lost] < t->begun)
			unsee_slot(t, &c->ops[t->op], s, i);
	}
}

/* Only the first `left` of those not in the catalog are ever there. */
static struct state lose(const struct check *c, const struct state *from, uint64_t left)
{
	struct state s = *from;

	while (s.softs > left) {
		unsee(c, &s, s.soft[--s.softs]);
		s.soft[s.softs] = 0;
	}
	memcpy(s.ino, s.firm, sizeof(s.ino));
	for (uint64_t i = 0; i < left; i++)
		redo(c, s.ino, s.soft[i]);
	satisfy(c, &s);
	return s;
}

static bool finished(const struct check *c, const struct state *s, unsigned slot)
{
	const struct slot *t = &c->slot[slot];

	return ((is_change(t, &c->ops[t->op]) ? s->done : s->seen) >> slot) & 1;
}

/* All states in which the op in `slot` has happened: those of now, or after some order of changes
 * under way. */
static void search(struct check *c, unsigned slot)
{
	static struct state work[STATES_MAX];
	static uint64_t keys[STATES_MAX];
	struct set reached = {work, 0, keys};

	c->next.n = 0;
	for (unsigned k = 0; k < c->now.n; k++) {
		emit(c, finished(c, &c->now.s[k], slot) ? &c->next : &reached, &c->now.s[k]);
		for (uint64_t left = 0; may_lose(c, &c->now.s[k]) && left < c->now.s[k].softs; left++) {
			struct state s = lose(c, &c->now.s[k], left);

			emit(c, finished(c, &s, slot) ? &c->next : &reached, &s);
		}
	}
	for (unsigned k = 0; k < reached.n && !c->gave_up; k++) {
		for (unsigned i = 0; i < c->slots; i++) {
			const struct slot *t = &c->slot[i];
			struct state s = reached.s[k];

			if (!t->used || ((s.done >> i) & 1) || !is_change(t, &c->ops[t->op]) ||
			    !apply(c, &s, i))
				continue;
			emit(c, finished(c, &s, slot) ? &c->next : &reached, &s);
		}
		for (uint64_t left = 0; may_lose(c, &reached.s[k]) && left < reached.s[k].softs; left++) {
			struct state s = lose(c, &reached.s[k], left);

			emit(c, finished(c, &s, slot) ? &c->next : &reached, &s);
		}
	}
}

/* The mount has a session again: what it lost it lost by now. */
static void firm(struct check *c, uint32_t mount)
{
	c->next.n = 0;
	for (unsigned k = 0; k < c->now.n; k++) {
		const struct state *from = &c->now.s[k];

		emit(c, &c->next, from);
		if (!may_lose(c, from) || c->ops[from->soft[0]].mount != mount)
			continue;
		for (uint64_t left = 0; left < from->softs; left++) {
			struct state s = lose(c, from, left);

			emit(c, &c->next, &s);
		}
	}
	c->loose &= ~((unsigned __int128)1 << mount);
}

static void swap(struct check *c)
{
	struct set t = c->now;

	c->now = c->next;
	c->next = t;
}

static void forget_slot(struct check *c, unsigned slot)
{
	const struct slot *t = &c->slot[slot];

	c->slot[slot].used = false;
	c->next.n = 0;
	for (unsigned k = 0; k < c->now.n; k++) {
		struct state s = c->now.s[k];

		s.done &= ~(1ULL << slot);
		unsee_slot(t, &c->ops[t->op], &s, slot);
		emit(c, &c->next, &s);
	}
	swap(c);
}

/* A number that no other listing under way has. */
static unsigned list_number(const struct check *c)
{
	unsigned taken = 0, n = 0;

	for (unsigned i = 0; i < c->slots; i++)
		if (c->slot[i].used && c->ops[c->slot[i].op].type == NAME_LIST)
			taken |= 1u << c->slot[i].list;
	while (taken >> n & 1)
		n++;
	return n;
}

static void begin(struct check *c, uint32_t op)
{
	const unsigned list = c->ops[op].type == NAME_LIST ? list_number(c) : 0;
	unsigned i = 0;

	while (i < SLOTS_MAX && c->slot[i].used)
		i++;
	if (i == SLOTS_MAX || list == LISTS_MAX) {
		c->gave_up = true;
		return;
	}
	c->slot[i] = (struct slot){.used = true, .op = op, .begun = c->at, .list = list};
	c->slots = MAX(c->slots, i + 1);
	for (unsigned k = 0; k < c->now.n; k++)
		satisfy(c, &c->now.s[k]);
}

static unsigned slot_of(const struct check *c, uint32_t op)
{
	unsigned i = 0;

	while (i < c->slots && !(c->slot[i].used && c->slot[i].op == op))
		i++;
	CHECK(i < c->slots);
	return i;
}

/* An unknown outcome is settled: it happened by now, or never. */
static void settle(struct check *c, unsigned slot)
{
	search(c, slot);
	for (unsigned k = 0; k < c->now.n; k++)
		emit(c, &c->next, &c->now.s[k]);
	swap(c);
	forget_slot(c, slot);
}

static void step(struct check *c, const struct name_event *e)
{
	unsigned slot;

	switch (e->type) {
	case NAME_INVOKE:
		begin(c, e->op);
		break;
	case NAME_RETURN:
		slot = slot_of(c, e->op);
		c->returned[e->op] = c->at;
		search(c, slot);
		swap(c);
		for (unsigned k = 0; k < c->now.n; k++)
			harden_seen(c, &c->now.s[k], &c->slot[slot]);
		forget_slot(c, slot);
		break;
	case NAME_UNKNOWN:
		slot = slot_of(c, e->op);
		if (c->ops[e->op].type >= NAME_LOOKUP)
			forget_slot(c, slot);
		else
			c->slot[slot].unknown = true;
		break;
	case NAME_RETIRE:
		for (unsigned i = 0; i < c->slots; i++) {
			if (c->slot[i].used && c->slot[i].unknown && c->ops[c->slot[i].op].mount == e->op)
				settle(c, i);
		}
		break;
	case NAME_LOOSE:
		CHECK(e->op < MOUNTS_MAX);
		c->loose |= (unsigned __int128)1 << e->op;
		break;
	case NAME_FIRM:
		firm(c, e->op);
		swap(c);
		break;
	}
}

enum name_verdict names_check(const struct name_op *ops, unsigned n_ops,
                              const struct name_event *events, unsigned n_events,
                              struct name_report *report)
{
	static struct state a[STATES_MAX], b[STATES_MAX];
	static uint64_t keys[2][STATES_MAX];
	struct check c = {.ops = ops, .now = {a, 1, keys[0]}, .next = {b, 0, keys[1]}};
	enum name_verdict verdict = NAMES_OK;

	memset(&a[0], 0, sizeof(a[0]));
	*report = (struct name_report){0};
	c.returned = mem_new_array(n_ops + 1, sizeof(*c.returned));
	memset(c.returned, 0xff, n_ops * sizeof(*c.returned));
	for (c.at = 0; c.at < n_events && verdict == NAMES_OK; c.at++) {
		CHECK(events[c.at].type >= NAME_RETIRE || events[c.at].op < n_ops);
		step(&c, &events[c.at]);
		report->states_max = MAX(report->states_max, c.now.n);
		report->event = c.at;
		if (c.gave_up)
			verdict = NAMES_GAVE_UP;
		else if (c.now.n == 0)
			verdict = NAMES_VIOLATION;
	}
	mem_free(c.returned);
	return verdict;
}
