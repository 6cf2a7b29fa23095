/* From a problem that the leader finds to what the other hint servers know of it. */
#include <criterion/criterion.h>

#include "common/base/mem.h"
#include "hint-server/monitor/summary.h"

static json_t *status;

static void add_server(int id, const char *kind, const char *site, const char *host, const char *state)
{
	json_array_append_new(json_object_get(status, "servers"),
	                      json_pack("{s:i, s:s, s:s, s:s, s:s}", "id", id, "kind", kind, "site", site,
	                                "host", host, "state", state));
}

static void begin(void)
{
	status = json_pack("{s:[]}", "servers");
	problems_begin(status);
	add_server(11, "core", "north", "alpha", "lapsed");
	add_server(12, "core", "north", "alpha", "drained");
	add_server(19, "access", "north", "alpha", "lapsed");
	add_server(21, "core", "north", "b; reboot", "lapsed");
	add_server(28, "hint", "north", "b; reboot", "silent");
	add_server(31, "core", "south", "gamma", "up");
}

static void end(void)
{
	json_decref(status);
}

TestSuite(problems, .init = begin, .fini = end);

static const char *health(void)
{
	problems_merge(status);
	return json_string_value(json_object_get(status, "health"));
}

static const char *first(const char *key)
{
	return json_string_value(json_object_get(json_array_get(json_object_get(status, "checks"), 0), key));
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
	cr_assert(strstr(first("remedy"), "distcloud machine remove alpha"), "%s", first("remedy"));
	cr_assert_eq(json_array_size(json_object_get(status, "problems")), 2);
}

Test(problems, a_remedy_does_not_name_a_machine_that_runs)
{
	add_server(41, "core", "west", "alpha", "up");
	PROBLEM_ADD(status, CORE_DOWN, .server = 11);
	PROBLEM_ADD(status, ACCESS_DOWN, .server = 19);
	cr_assert_str_eq(health(), "degraded: machine alpha in north is down (servers 11, 19)");
	cr_assert(strstr(first("remedy"), "distcloud machine remove 11"), "%s", first("remedy"));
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

Test(problems, a_host_name_does_not_become_a_command)
{
	PROBLEM_ADD(status, HINT_DOWN, .server = 28);
	PROBLEM_ADD(status, CORE_DOWN, .server = 21);
	cr_assert_str_eq(health(), "degraded: machine b; reboot in north is down (servers 21, 28)");
	cr_assert(strstr(first("remedy"), "distcloud machine remove NAME"), "%s", first("remedy"));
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
