/* Where the leader goes: to the site whose users change things. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/unit/quorum/rig.h"

static struct rig g;
static unsigned leader, other;

/* Its client 0 speaks to another hint server than the leader. */
static void begin(void)
{
	static const char *const name[] = {"nara", "osaka", "otaru"};
	struct hint_config *c = &g.config;

	rig_init(&g, 3, 1, 5);
	c->follow = 2 * NSEC_SEC;
	c->sites = 3;
	for (unsigned i = 0; i < 3; i++) {
		c->site[i] = (struct map_site){.id = (uint16_t)(i + 1), .prefixes = 1,
		                               .prefix = {{4, 24, {10, 0, (uint8_t)i}}}};
		snprintf(c->site[i].name, sizeof(c->site[i].name), "%s", name[i]);
		snprintf(c->voter[i].addr, sizeof(c->voter[i].addr), "10.0.%u.1:7200", i);
	}
	for (unsigned i = 0; i < 3; i++) {
		rig_wipe(&g, i); /* formatted with these sites */
		rig_start(&g, i);
	}
	cr_assert(rig_until(&g, 5 * NSEC_SEC, rig_has_leader));
	leader = (unsigned)rig_leader(&g);
	other = (leader + 1) % 3;
	g.client[0].at = other;
	rig_open(&g, 0);
}

static void stop(void)
{
	rig_fini(&g);
}

TestSuite(follow, .init = begin, .fini = stop);

Test(follow, questions_do_not_move_the_leader)
{
	for (nsec_t until = g.w.now + 6 * NSEC_SEC; g.w.now < until;) {
		cr_assert_eq(rig_lookup(&g, 0, "absent"), STATUS_NOT_FOUND);
		rig_run(&g, 10 * NSEC_MSEC);
	}
	cr_assert_eq(rig_leader(&g), (int)leader);
}

/* ... and none of them waits for leases of the last leader. */
Test(follow, changes_do)
{
	nsec_t longest = 0, began;
	char name[16];

	for (unsigned i = 0; i < 600; i++) {
		snprintf(name, sizeof(name), "f%u", i);
		began = g.w.now;
		cr_assert_eq(rig_create(&g, 0, name), STATUS_OK);
		if (i > 50) /* the first leader waits, as others may have led before */
			longest = MAX(longest, g.w.now - began);
		rig_run(&g, 10 * NSEC_MSEC);
	}
	cr_assert_eq(rig_leader(&g), (int)other);
	cr_assert_lt(longest, 400 * NSEC_MSEC, "%ld ms", (long)(longest / NSEC_MSEC));
}
