/* From a problem that the leader finds to what the other hint servers know of it. */
#include <criterion/criterion.h>

#include "common/base/mem.h"
#include "hint-server/monitor/summary.h"

static struct arena arena;
static struct cluster_status *status;

static void add_server(server_id_t id, enum server_kind kind, const char *site, const char *host,
                       enum server_state state)
{
	struct status_server *s = status_add_server(status);

	FIELD_SET(s, id, id);
	FIELD_SET(s, kind, kind);
	FIELD_SET(s, site, site);
	FIELD_SET(s, host, host);
	FIELD_SET(s, state, state);
}

static void begin(void)
{
	status = status_new(&arena);
	problems_begin(status);
	add_server(11, SERVER_CORE, "north", "alpha", SERVER_LAPSED);
	add_server(12, SERVER_CORE, "north", "alpha", SERVER_DRAINED);
	add_server(19, SERVER_ACCESS, "north", "alpha", SERVER_LAPSED);
	add_server(21, SERVER_CORE, "north", "b; reboot", SERVER_LAPSED);
	add_server(28, SERVER_HINT, "north", "b; reboot", SERVER_SILENT);
	add_server(31, SERVER_CORE, "south", "gamma", SERVER_UP);
}

static void end(void)
{
	arena_free(&arena);
}

TestSuite(problems, .init = begin, .fini = end);

static const char *health(void)
{
	problems_merge(status);
	return status->health;
}

static const char *first_remedy(void)
{
	return status->checks.at[0]->remedy;
}

static const struct summary *sent_at(unsigned level)
{
	static struct summary s;
	struct coder c = coder_writer();
	struct roster_entry *roster;
	unsigned entries;

	summary_write(&c, status, level);
	roster = summary_read(coder_bytes(&c), &s, &entries);
	cr_assert(roster && entries == 6);
	mem_free(roster);
	mem_free(c.out);
	return &s;
}

Test(problems, a_machine_is_down_only_with_all_its_servers)
{
	PROBLEM_ADD(status, CORE_DOWN, .server = 11);
	cr_assert_str_eq(health(), "degraded: core server 11 on alpha is down");
	PROBLEM_ADD(status, ACCESS_DOWN, .server = 19);
	cr_assert_str_eq(health(), "degraded: machine alpha in north is down (servers 11, 19)");
	cr_assert(strstr(first_remedy(), "distcloud machine remove alpha"), "%s", first_remedy());
	cr_assert_eq(status->problems.n, 2);
}

Test(problems, a_remedy_does_not_name_a_machine_that_runs)
{
	add_server(41, SERVER_CORE, "west", "alpha", SERVER_UP);
	PROBLEM_ADD(status, CORE_DOWN, .server = 11);
	PROBLEM_ADD(status, ACCESS_DOWN, .server = 19);
	cr_assert_str_eq(health(), "degraded: machine alpha in north is down (servers 11, 19)");
	cr_assert(strstr(first_remedy(), "distcloud machine remove 11"), "%s", first_remedy());
}

static const char *remedy_for_voter(bool has_spare)
{
	LIST_NEW(&arena, &status->votes, .id = 28, .vote = true);
	LIST_NEW(&arena, &status->votes, .id = 38, .vote = !has_spare, .heard = true);
	PROBLEM_ADD(status, CORE_DOWN, .server = 21);
	PROBLEM_ADD(status, HINT_DOWN, .server = 28);
	problems_merge(status);
	return first_remedy();
}

Test(problems, a_dead_voter_needs_a_successor_before_its_machine_is_removed)
{
	cr_assert(strstr(remedy_for_voter(false), "first join a successor"), "%s", first_remedy());
}

Test(problems, a_spare_hint_server_is_such_a_successor)
{
	cr_assert(strstr(remedy_for_voter(true), "for good: distcloud machine remove"), "%s", first_remedy());
}

Test(problems, a_coming_rebuild_is_sent_only_at_its_level)
{
	PROBLEM_ADD(status, REBUILD_WAITS, .server = 11, .detail = "55 min");
	cr_assert_eq(sent_at(LEVEL_REBUILD_PLANS - 1)->rebuilds.n, 0);
	cr_assert(strstr(sent_at(LEVEL_REBUILD_PLANS)->rebuilds.check[0].text, "rebuilt in 55 min"));
}

Test(problems, the_count_of_guests_is_sent_only_at_its_level)
{
	FIELD_SET(status, guests, ((struct status_guests){.count = 7, .fresh = 5}));
	cr_assert(!sent_at(LEVEL_REBUILD_PLANS - 1)->guests.known);
	cr_assert_eq(sent_at(LEVEL_REBUILD_PLANS)->guests.fresh, 5);
	cr_assert(!sent_at(LEVEL_REBUILD_PLANS)->guests.has_oldest);
}

Test(problems, a_dead_site_is_one_problem)
{
	PROBLEM_ADD(status, HINT_DOWN, .server = 28);
	PROBLEM_ADD(status, CORE_DOWN, .server = 11);
	PROBLEM_ADD(status, ACCESS_DOWN, .server = 19);
	PROBLEM_ADD(status, CORE_DOWN, .server = 21);
	PROBLEM_ADD(status, FILES_STALE, .n = 1);
	cr_assert_str_eq(health(), "degraded: site north is down (machines alpha, b; reboot); "
	                           "1 file has a stale replica");
	cr_assert_eq(sent_at(LEVEL_PROBLEMS)->problems, 5);
	cr_assert_eq(sent_at(LEVEL_PROBLEMS)->listed.n, 2);
}

/* For each check, the code of its cause. */
static const char *causes(void)
{
	const char *all = "";

	problems_merge(status);
	FOR_EACH_IN(check, &status->checks)
		all = arena_printf(&arena, "%s%s ", all, problem_code_text(problem_cause(status, check)));
	return all;
}

static void kill_north(void)
{
	PROBLEM_ADD(status, HINT_DOWN, .server = 28);
	PROBLEM_ADD(status, CORE_DOWN, .server = 11);
	PROBLEM_ADD(status, ACCESS_DOWN, .server = 19);
	PROBLEM_ADD(status, CORE_DOWN, .server = 21);
	PROBLEM_ADD(status, NO_SECOND_SITE, .name = "north");
	PROBLEM_ADD(status, VOTES_NO_SPARE);
}

Test(problems, a_dead_site_explains_its_effects_and_nothing_else)
{
	kill_north();
	PROBLEM_ADD(status, REBUILD_HELD, .server = 21);
	PROBLEM_ADD(status, STALL_REFUSED, .server = 31);
	PROBLEM_ADD(status, HOME_AWAY, .n = 1);
	cr_assert_str_eq(causes(), "site-down site-down site-down site-down stall-refused home-away ");
}

Test(problems, a_cut_link_explains_only_the_outages_that_are_known_to_follow_from_it)
{
	kill_north();
	PROBLEM_ADD(status, LINK_CUT);
	cr_assert_str_eq(causes(), "site-down site-down link-cut link-cut ");
	status->checks.at[0]->down_by = DOWN_BY_LINK;
	cr_assert_str_eq(causes(), "link-cut link-cut link-cut link-cut ");
	cr_assert_eq(problem_cause_of_outage(status, 21)->code, PROBLEM_LINK_CUT);
	cr_assert_null(problem_cause_of_outage(status, 31));
}

Test(problems, neither_a_warning_nor_a_machine_without_disks_explains_stale_replicas)
{
	add_server(48, SERVER_HINT, "west", "delta", SERVER_SILENT);
	add_server(49, SERVER_ACCESS, "west", "delta", SERVER_LAPSED);
	PROBLEM_ADD(status, HINT_DOWN, .server = 48);
	PROBLEM_ADD(status, ACCESS_DOWN, .server = 49);
	PROBLEM_ADD(status, CLASS_FULL, .server = 31);
	PROBLEM_ADD(status, FILES_STALE, .n = 1);
	PROBLEM_ADD(status, FILES_UNCLEAN, .n = 1);
	cr_assert_str_eq(causes(), "site-down class-full files-stale site-down ");
}

Test(problems, a_link_is_down_only_if_both_ways_and_the_hint_servers_say_so)
{
	LIST_NEW(&arena, &status->all_sites, .name = "north");
	LIST_NEW(&arena, &status->all_sites, .name = "south");
	add_server(38, SERVER_HINT, "south", "gamma", SERVER_UP);
	add_server(39, SERVER_ACCESS, "south", "gamma", SERVER_UP);
	status_find(status, 11)->state = SERVER_UP;
	PROBLEM_ADD(status, CORE_UNREACHABLE, .server = 19, .peer = 31);
	PROBLEM_ADD(status, CORE_UNREACHABLE, .server = 39, .peer = 11);
	problems_of_links(status);
	cr_assert_str_eq(causes(), "core-unreachable core-unreachable ");
	PROBLEM_ADD(status, HINTS_APART, .server = 28, .peer = 38);
	status_find(status, 11)->state = SERVER_LAPSED;
	problems_of_links(status);
	cr_assert_eq(status->checks.n, 3);
	status_find(status, 11)->state = SERVER_UP;
	problems_of_links(status);
	cr_assert_str_eq(causes(), "link-down link-down link-down link-down ");
}

Test(problems, a_host_name_does_not_become_a_command)
{
	PROBLEM_ADD(status, HINT_DOWN, .server = 28);
	PROBLEM_ADD(status, CORE_DOWN, .server = 21);
	cr_assert_str_eq(health(), "degraded: machine b; reboot in north is down (servers 21, 28)");
	cr_assert(strstr(first_remedy(), "distcloud machine remove NAME"), "%s", first_remedy());
}

/* Otherwise no alert would fire for it. */
Test(problems, many_of_one_kind_hide_no_other)
{
	const struct checks *listed;

	for (server_id_t id = 100; id < 100 + 2 * SUMMARY_CHECKS_MAX; id++)
		PROBLEM_ADD(status, CORE_FULL, .server = id);
	PROBLEM_ADD(status, FILES_UNCLEAN, .n = 2);
	listed = &sent_at(LEVEL_PROBLEMS)->listed;
	cr_assert_eq(listed->n, SUMMARY_CHECKS_MAX);
	cr_assert_eq(listed->unlisted, SUMMARY_CHECKS_MAX + 1);
	cr_assert_str_eq(listed->check[listed->n - 1].code, "files-unclean");
}

Test(problems, keep_their_words_and_alert_until_the_upgrade_is_finished)
{
	char path[400] = {0};
	const struct summary *s;

	memset(path, 'x', sizeof(path) - 1);
	PROBLEM_ADD(status, PAGES_LOST, .name = path);
	PROBLEM_ADD(status, HTTP_FAILED, .server = 31);
	s = sent_at(LEVEL_PROBLEMS - 1);
	cr_assert(s->listed.n == 1 && s->listed.check[0].severity == SEVERITY_ERROR);
	cr_assert_str_eq(s->listed.check[0].code, "old-problem");
	cr_assert_eq(strlen(s->listed.check[0].text), 255, "0.2.0 reads no more");
	cr_assert_str_eq(s->warnings.check[0].text, "core server 31 on gamma cannot serve HTTP: see its log, "
	                                            "correct http = and restart it");
}

/* --- the codec --- */

static struct cluster_status *passed_through(const char *text)
{
	json_t *sent = json_loads(text, 0, NULL), *again;
	struct cluster_status *read = status_from_json(&arena, json_deep_copy(sent));

	cr_assert_not_null(sent, "%s", text);
	again = TO_JSON(cluster_status, read);
	cr_assert(json_equal(sent, again), "%s", text);
	json_decref(again);
	json_decref(sent);
	return read;
}

Test(problems, names_of_a_later_release_pass_through_and_are_not_up)
{
	struct cluster_status *later = passed_through(
		"{\"health\": \"fine\", \"tiers\": [1], \"files\": {\"lost\": 2, \"frozen\": 3},"
		" \"servers\": [{\"id\": 7, \"kind\": \"gateway\", \"state\": \"upset\", \"total\": 9}],"
		" \"votes\": [{\"id\": 8, \"goal\": \"observer\", \"weight\": 2}],"
		" \"checks\": [{\"code\": \"stall-frozen\", \"severity\": \"grave\", \"about\": \"tiers\"}]}");
	const struct status_server *s = status_find(later, 7);
	const struct status_problem *p = later->checks.at[0];

	cr_assert(!later->healthy && later->files_lost == 2 && !later->votes.at[0]->has.goal);
	cr_assert(!state_is_in_service(s->state) && !state_is_heard(s->state));
	cr_assert(!server_runs(s) && !state_is_not_missed(s->state));
	cr_assert_str_eq(server_state_text(s), "upset");
	cr_assert(p->code == PROBLEM_UNKNOWN && p->severity == SEVERITY_ERROR && problem_is_stall(p));
}

Test(problems, values_of_another_type_pass_through)
{
	static const char *const texts[] = {
		"{}",
		"{\"servers\": 1, \"votes\": null, \"health\": 2, \"files\": [], \"leader\": -1}",
		"{\"servers\": [1, {\"id\": 4294967296, \"site\": null, \"unreached_hints\": [1, \"x\"]}]}",
	};

	for (unsigned i = 0; i < ARRAY_LEN(texts); i++)
		passed_through(texts[i]);
}
