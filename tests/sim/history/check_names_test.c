/* The names checker must be able to fail. A history is a string of steps, by client and in order:
 *   "c1a=5"  client 1 created name a as inode 5     "c1a!"   it was told EEXIST
 *   "u1a"    unlinked                               "u1a-"   it was told ENOENT
 *   "m1ab"   renamed a to b                         "m1ab-"  ENOENT
 *   "l1a=5"  looked up: inode 5, or =0 absent
 *   "(1m1ab" begins only, ")1" returns, "?1" outcome unknown, "e1" client 1's mount is new
 *   "t1a5b6" listed: a is inode 5, b 6, and no more
 *   "s1a" the directory synced      "x1" mount 1 has no session from now on, "f1" it has one again */

#include "tests/sim/history/check_names.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#define MAX_OPS 64

struct history {
	struct name_op op[MAX_OPS];
	struct name_event event[2 * MAX_OPS];
	unsigned ops, events;
	uint32_t under_way[10];
};

static void event(struct history *h, enum name_event_type type, uint32_t op)
{
	h->event[h->events++] = (struct name_event){type, op};
}

static void take_list(struct name_op *o, const char *shown)
{
	o->type = NAME_LIST;
	o->name = 0;
	for (; *shown; shown += 2) {
		unsigned name = (unsigned)(shown[0] - 'a');

		o->again |= (uint8_t)((o->listed[name] != 0) << name);
		o->listed[name] = (uint64_t)(shown[1] - '0');
	}
}

static unsigned op_begin(struct history *h, const char *s)
{
	struct name_op *o = &h->op[h->ops];
	unsigned client = (unsigned)(s[1] - '0');
	const char *rest = s + 3;

	*o = (struct name_op){.mount = client, .name = (uint8_t)(s[2] - 'a')};
	if (s[0] == 't') {
		take_list(o, s + 2);
		h->under_way[client] = h->ops;
		event(h, NAME_INVOKE, h->ops++);
		return client;
	}
	o->type = s[0] == 'c' ? NAME_CREATE : s[0] == 'u' ? NAME_UNLINK : s[0] == 'm' ? NAME_RENAME
	          : s[0] == 's' ? NAME_SYNC : NAME_LOOKUP;
	if (o->type == NAME_RENAME)
		o->to = (uint8_t)(*rest++ - 'a');
	if (*rest == '=')
		o->ino = strtoull(rest + 1, NULL, 10);
	else if (*rest == '-')
		o->outcome = NAME_ABSENT;
	else if (*rest == '!')
		o->outcome = NAME_EXISTS;
	if (o->type == NAME_LOOKUP && o->ino == 0)
		o->outcome = NAME_ABSENT;
	h->under_way[client] = h->ops;
	event(h, NAME_INVOKE, h->ops++);
	return client;
}

static void step(struct history *h, const char *s)
{
	switch (s[0]) {
	case '(':
		op_begin(h, s + 2);
		return;
	case ')':
		event(h, NAME_RETURN, h->under_way[s[1] - '0']);
		return;
	case '?':
		event(h, NAME_UNKNOWN, h->under_way[s[1] - '0']);
		return;
	case 'e':
		event(h, NAME_RETIRE, (uint32_t)(s[1] - '0'));
		return;
	case 'x':
		event(h, NAME_LOOSE, (uint32_t)(s[1] - '0'));
		return;
	case 'f':
		event(h, NAME_FIRM, (uint32_t)(s[1] - '0'));
		return;
	default:
		event(h, NAME_RETURN, h->under_way[op_begin(h, s)]);
	}
}

static enum name_verdict verdict(const char *text)
{
	struct history h = {0};
	struct name_report report;
	char word[16];
	int used;

	for (; sscanf(text, "%15s%n", word, &used) == 1; text += used)
		step(&h, word);
	return names_check(h.op, h.ops, h.event, h.events, &report);
}

#define HOLDS(text) cr_expect_eq(verdict(text), NAMES_OK, "should hold: %s", text)
#define BROKEN(text) cr_expect_eq(verdict(text), NAMES_VIOLATION, "should be found: %s", text)

/* One after the other: what POSIX says. */
Test(names, sequential)
{
	HOLDS("l1a=0 c1a=5 l2a=5 c2a! u1a l2a=0 u2a-");
	BROKEN("c1a=5 l2a=0");
	BROKEN("c1a=5 c2a=6");
	BROKEN("c1a=5 u2a-");
	BROKEN("c1a=5 u1a l2a=5");
	BROKEN("c1a! ");
}

/* Trap A14: after a rename was acknowledged nobody finds the old file. */
Test(names, rename_is_atomic)
{
	HOLDS("c1a=5 c1b=6 m1ab l2b=5 l2a=0");
	BROKEN("c1a=5 c1b=6 m1ab l2b=6");
	BROKEN("c1a=5 c1b=6 m1ab l2a=5");
	HOLDS("c1a=5 (1m1ab l2a=5 l2b=5 )1");
	BROKEN("c1a=5 (1m1ab l2b=5 l2a=5 )1");
	BROKEN("c1a=5 (1m1ab l2b=5 l2b=0 )1");
}

/* Two at once: exactly one succeeds. */
Test(names, concurrent_changes)
{
	HOLDS("(1c1a=5 (2c2a! )2 )1");
	BROKEN("(1c1a=5 (2c2a=6 )2 )1");
	HOLDS("(1c1a=5 (2c2a=6 (3u3a )2 )3 )1 l4a=5");
	HOLDS("c1a=5 (1u1a (2u2a- )1 )2");
	BROKEN("c1a=5 (1u1a (2u2a )1 )2");
}

/* Exactly once: a change without an answer happens once or never, and not in the next session. */
Test(names, unknown_outcomes)
{
	HOLDS("c1a=5 (1u1a ?1 l2a=5 l2a=0");
	BROKEN("c1a=5 (1u1a ?1 l2a=0 l2a=5");
	HOLDS("c1a=5 (1u1a ?1 e1 l2a=0");
	HOLDS("c1a=5 (1u1a ?1 e1 l2a=5");
	BROKEN("c1a=5 (1u1a ?1 e1 l2a=5 l2a=0");
	BROKEN("c1a=5 (1u1a ?1 l2a=0 c2a=6 l2a=0");
	HOLDS("(1c1a ?1 l2a=7");
}

/* P4: what was neither synced nor seen elsewhere may be gone, the newest first. */
Test(names, unsynced_creates_may_go)
{
	HOLDS("c1a=5 x1 l2a=0");
	HOLDS("c1a=5 x1 l2a=5");
	HOLDS("c1a=5 c1b=6 x1 l2a=5 l2b=0");
	BROKEN("c1a=5 c1b=6 x1 l2a=0 l2b=6");
	HOLDS("c1a=5 x1 f1 l1a=0 c1a=6");
	BROKEN("c1a=5 x1 f1 l1a=0 l1a=5");
	BROKEN("c1a=5 l2a=0");
	BROKEN("c1a=5 x1 f1 l2a=5 l2a=0");
	BROKEN("c1a=5 x1 (2l2a=5 )2 l2a=0");
	HOLDS("c2a=7 (2l2a=7 u1a c1b=5 x1 )2 l2b=0");
}

/* The same for what was removed: it may be back, the newest first. */
Test(names, unsynced_unlinks_may_go)
{
	HOLDS("c1a=5 s1a u1a x1 l2a=5");
	HOLDS("c1a=5 s1a u1a x1 l2a=0");
	HOLDS("c2a=5 c2b=6 u1a u1b x1 l2b=6 l2a=0");
	BROKEN("c2a=5 c2b=6 u1a u1b x1 l2b=0 l2a=5");
	BROKEN("c2a=5 u1a l2a=5");
	BROKEN("c2a=5 u1a s1a x1 l2a=5");
	BROKEN("c2a=5 u1a l2b=0 x1 l2a=5");
	HOLDS("c2a=5 u1a c1a=6 x1 l2a=5");
	HOLDS("c2a=5 u1a c1a=6 x1 l2a=0");
	BROKEN("c2a=5 u1a c1a=6 x1 f1 l2a=0 l2a=5");
	HOLDS("c1a=5 c1b=6 u1b x1 l2a=0");
	BROKEN("c1a=5 c1b=6 u1b x1 l2a=0 l2b=6");
}

/* And for renames, each as a whole. */
Test(names, unsynced_renames_may_go)
{
	HOLDS("c1a=5 s1a m1ab x1 l2a=5 l2b=0");
	HOLDS("c1a=5 s1a m1ab x1 l2a=0 l2b=5");
	BROKEN("c1a=5 s1a m1ab x1 l2a=0 l2b=0");
	BROKEN("c1a=5 s1a m1ab x1 l2a=5 l2b=5");
	HOLDS("c2a=5 c2b=6 m1ab x1 l2b=6 l2a=5");
	BROKEN("c2a=5 c2b=6 m1ab x1 l2b=6 l2a=0");
	BROKEN("c2a=5 c2b=6 m1ab s1a x1 l2b=6");
	BROKEN("c2a=5 m1ab l2b=5 x1 l2a=5");
	HOLDS("c1a=5 c1b=6 m1bc x1 l2a=0");
	BROKEN("c1a=5 c1b=6 m1bc x1 l2a=0 l2c=6");
}

/* P1 and P3: ... but only that. */
Test(names, synced_or_seen_creates_stay)
{
	BROKEN("c1a=5 s1a x1 l2a=0");
	BROKEN("c1a=5 l2a=5 x1 l2a=0");
	BROKEN("c1a=5 l2b=0 x1 l2a=0");
	BROKEN("c1a=5 c2b=6 x1 l2a=0");
	HOLDS("c1a=5 s1a c1b=6 x1 l2a=5 l2b=0");
	HOLDS("(1s1a c3a=5 )1 x3 l2a=0");
	HOLDS("c1a=5 s2a x1 l2a=0"); /* others' names are safe once they were seen, not by a sync */
}

/* What is there all the time is listed once, and what is not there at any time never. */
Test(names, listings_are_complete)
{
	HOLDS("t1 c1a=5 c1b=6 t2a5b6 u1a t2b6");
	BROKEN("c1a=5 c1b=6 t2a5");
	BROKEN("c1a=5 t2a5a5");
	BROKEN("c1a=5 t2a6");
	BROKEN("c1a=5 t2a5b6");
	BROKEN("c1a=5 u1a t2a5");
	BROKEN("c1a=5 c1b=6 m1ab t2b6");
}

/* What comes or goes meanwhile may be listed or not; twice only if it went and came back. */
Test(names, listings_during_changes)
{
	HOLDS("c1a=5 c1b=6 (3t3b6 u1a )3");
	HOLDS("c1a=5 c1b=6 (3t3a5b6 u1a )3");
	BROKEN("c1a=5 c1b=6 (3t3a5 u1a )3");
	HOLDS("c1b=6 (3t3b6 c1a=5 )3");
	HOLDS("c1b=6 (3t3a5b6 c1a=5 )3");
	HOLDS("c1a=5 (3t3a5a6 u1a c1a=6 )3");
	BROKEN("c1a=5 (3t3a5a5 c1b=6 u1b )3");
	HOLDS("c1a=5 c1b=6 (3t3 u1a u1b )3");
	HOLDS("(3t3a5b5 c1a=5 m1ab )3");
	HOLDS("c1a=5 (3t3 m1ab )3"); /* a gone, b not yet there when its place was passed */
	BROKEN("c1a=5 c1b=6 (3t3a5 m1ab )3"); /* b was there all the time */
	HOLDS("c1a=5 c1b=6 (3t3a5b5 m1ab )3");
	HOLDS("c1a=5 c1b=6 (3t3b6 m1ab )3");
}

/* No order of the changes explains both. */
Test(names, listings_agree_with_others)
{
	HOLDS("(1u1a- (2c2a=5 )2 )1 t3a5");
	BROKEN("c1a=5 (1u1a t3 t2a5 )1");
	HOLDS("c1a=5 (1u1a t3a5 t2 )1");
	BROKEN("(1c1a=5 ?1 (2t2a5 )2 t3");
	HOLDS("(1c1a=5 ?1 (2t2 )2 t3a5");
	HOLDS("(1t1 (2t2a5 c3a=5 )1 )2");
}

/* As what is looked up: what a listing elsewhere has shown stays. */
Test(names, listings_and_lost_names)
{
	HOLDS("c1a=5 c1b=6 x1 t2a5");
	HOLDS("c1a=5 c1b=6 x1 t2");
	BROKEN("c1a=5 c1b=6 x1 t2b6");
	BROKEN("c1a=5 t2a5 x1 t2");
	BROKEN("c1a=5 x1 t2a5 f1 t2");
	HOLDS("c1a=5 t1a5 x1 t2");
	HOLDS("c1a=5 (2t2 x1 )2 f1 t2");
	BROKEN("c1a=5 (2t2a5 x1 )2 f1 t2");
}
