/* What the leader says of the others, for `distcloud status`. */
#include <criterion/criterion.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/kv/kv_ops.h"
#include "tests/unit/quorum/rig.h"

static struct rig g;

static void stop(void)
{
	rig_fini(&g);
}

TestSuite(status, .fini = stop);

/* The leader's warning about `what`, "" if it has none. */
static const char *warning(const char *what)
{
	static char text[256];
	json_t *status = hint_status_json(g.node[rig_leader(&g)].hint), *w;
	size_t i;

	text[0] = '\0';
	json_array_foreach(json_object_get(status, "warnings"), i, w)
		if (strstr(json_string_value(w), what))
			snprintf(text, sizeof(text), "%s", json_string_value(w));
	json_decref(status);
	return text;
}

#define DIFFER "clocks differ from most others: of server"
#define ADVICE ": let NTP set them, files get wrong times"

Test(status, names_clocks_that_are_wrong)
{
	char expected[128];
	unsigned leader;

	rig_begin(&g, 3, 3, 1, 0);
	leader = (unsigned)rig_leader(&g);
	rig_run(&g, NSEC_SEC);
	cr_assert_str_eq(warning("clocks"), "");
	g.client[1].clock_ahead = -3600 * NSEC_SEC;
	rig_run(&g, NSEC_SEC);
	cr_assert_str_eq(warning("clocks"), DIFFER " 101 (60 min behind)" ADVICE);
	g.client[1].clock_ahead = 0;
	g.node[leader].clock_ahead = 30 * NSEC_SEC; /* then all others seem to be behind */
	rig_run(&g, NSEC_SEC);
	snprintf(expected, sizeof(expected), DIFFER " %u (30 s ahead)" ADVICE, g.node[leader].id);
	cr_assert_str_eq(warning("clocks"), expected);
}

static uint64_t used;

static void space(struct kv *kv, uint64_t *out_used, uint64_t *total)
{
	(void)kv;
	*out_used = used;
	*total = 1000u << 20;
}

Test(status, warns_before_the_catalog_is_full)
{
	static struct kv_ops ops;
	struct kv *kv;

	rig_begin(&g, 3, 1, 1, 0);
	kv = g.node[rig_leader(&g)].kv.kv;
	ops = *kv->ops;
	ops.space = space;
	kv->ops = &ops;
	used = 790u << 20;
	cr_assert_str_eq(warning("the catalog"), "");
	used = 800u << 20;
	cr_assert_str_eq(warning("the catalog"),
	                 "the catalog takes 80 % of its 1000 MiB: write a higher catalog = into the "
	                 "configuration of all hint servers and restart them, or delete files");
}

static bool is_led(struct rig *r)
{
	return rig_leader(r) >= 0;
}

/* They may have said so when this one led before. Whoever makes a file just then would get ENOSPC. */
Test(status, a_new_leader_does_not_take_voters_for_full)
{
	struct msg full = {.type = MSG_TYPE_term_check_reply, .term_check_reply = {.room = 1}};
	unsigned leader;
	json_t *status, *vote;
	size_t i;

	rig_begin(&g, 3, 1, 1, 0);
	leader = (unsigned)rig_leader(&g);
	for (unsigned a = 0; a < 3; a++)
		for (unsigned b = 0; b < 3; b++) {
			full.src = g.node[b].id;
			full.dst = g.node[a].id;
			if (a != leader && a != b)
				hint_recv(g.node[a].hint, &full);
		}
	rig_kill(&g, leader);
	cr_assert(rig_until(&g, 10 * NSEC_SEC, is_led));
	status = hint_status_json(g.node[rig_leader(&g)].hint);
	json_array_foreach(json_object_get(status, "votes"), i, vote)
		cr_assert(json_is_false(json_object_get(vote, "full")));
	json_decref(status);
}

/* The others' files still name its old place. */
Test(status, shows_a_hint_server_where_it_is)
{
	unsigned moved;
	json_t *status, *vote;

	rig_begin(&g, 3, 1, 1, 0);
	moved = ((unsigned)rig_leader(&g) + 1) % 3;
	rig_kill(&g, moved);
	snprintf(g.config.voter[moved].addr, sizeof(g.config.voter[moved].addr), "[fd00:7::7]:7200");
	rig_start(&g, moved);
	rig_run(&g, 2 * NSEC_SEC);
	status = hint_status_json(g.node[rig_leader(&g)].hint);
	vote = json_array_get(json_object_get(status, "votes"), moved);
	cr_expect_str_eq(json_string_value(json_object_get(vote, "addr")), "[fd00:7::7]:7200");
	json_decref(status);
}

static bool counted_moves(unsigned i)
{
	json_t *status = hint_status_json(g.node[i].hint);
	bool counted = json_is_true(json_object_get(json_object_get(status, "moves"), "counted"));

	json_decref(status);
	return counted;
}

Test(status, a_former_leader_does_not_report_what_it_counted_in_its_term)
{
	unsigned first;

	rig_init(&g, 3, 1, 1);
	for (unsigned i = 0; i < 3; i++)
		rig_start(&g, i);
	cr_assert(rig_until(&g, 10 * NSEC_SEC, rig_has_leader));
	g.client[0].kind = SERVER_CORE; /* so that there is a map to count by */
	g.client[0].total = (uint64_t)1 << 40;
	rig_open(&g, 0);
	first = (unsigned)rig_leader(&g);
	rig_run(&g, NSEC_SEC);
	cr_assert(counted_moves(first));
	hint_stepdown(g.node[first].hint);
	rig_run(&g, 2 * NSEC_SEC);
	cr_assert_neq((unsigned)rig_leader(&g), first);
	cr_assert(counted_moves((unsigned)rig_leader(&g)));
	cr_assert_not(counted_moves(first));
}

/* --- whole answers --- */

static void note_status(json_t *seen, const char *state, unsigned i)
{
	json_object_set_new(seen, state, hint_status_json(g.node[i].hint));
}

/* With $RECORD it writes the file anew. */
Test(status, is_as_recorded)
{
	json_t *seen = json_object(), *recorded, *status;
	const char *state;
	unsigned leader;

	rig_init(&g, 3, 4, 1);
	for (unsigned i = 0; i < 3; i++)
		rig_start(&g, i);
	cr_assert(rig_until(&g, 10 * NSEC_SEC, rig_has_leader));
	leader = (unsigned)rig_leader(&g);
	note_status(seen, "empty", leader);
	for (unsigned i = 0; i < 4; i++) {
		g.client[i].kind = i < 3 ? SERVER_CORE : SERVER_ACCESS;
		g.client[i].total = (uint64_t)1 << 40;
		g.client[i].free = g.client[i].total / (i == 2 ? 15 : 2);
		rig_open(&g, i);
	}
	cr_assert_eq(rig_create(&g, 3, "disk"), STATUS_OK);
	rig_run(&g, NSEC_SEC);
	note_status(seen, "running", leader);
	note_status(seen, "follower", (leader + 1) % 3);
	rig_kill(&g, (leader + 1) % 3);
	g.client[0].beating = g.client[3].beating = false;
	rig_run(&g, 5 * NSEC_SEC);
	note_status(seen, "lapsed", leader);
	g.client[1].beating = g.client[2].beating = false;
	rig_run(&g, 120 * NSEC_SEC);
	note_status(seen, "ended", leader);
	if (getenv("RECORD"))
		cr_assert_eq(json_dump_file(seen, RECORDED_STATUS, JSON_INDENT(1) | JSON_SORT_KEYS), 0);
	recorded = json_load_file(RECORDED_STATUS, 0, NULL);
	json_object_foreach(seen, state, status)
		cr_expect(json_equal(status, json_object_get(recorded, state)),
		          "%s differs: run this test with RECORD=1, and see git diff", state);
	json_decref(recorded);
	json_decref(seen);
}

static bool tells_of_alike_sites(void)
{
	json_t *status = hint_status_json(g.node[rig_leader(&g)].hint);
	char *text = json_dumps(status, 0);
	const bool tells = strstr(text, "the sites nara and Nara differ only in case") != NULL;

	free(text);
	json_decref(status);
	return tells;
}

Test(status, names_sites_that_differ_only_in_case_while_both_have_servers)
{
	rig_init(&g, 1, 2, 1);
	g.config.site[g.config.sites++] = (struct map_site){.id = 2, .name = "Nara"};
	rig_wipe(&g, 0);
	rig_start(&g, 0);
	cr_assert(rig_until(&g, 10 * NSEC_SEC, rig_has_leader));
	rig_open(&g, 0);
	cr_assert_not(tells_of_alike_sites());
	g.client[1].site = "Nara";
	rig_open(&g, 1);
	cr_assert(tells_of_alike_sites());
}
