/* The leader's part of notifications: addresses, marks, and the warnings about voters' machines. */
#include <criterion/criterion.h>
#include <jansson.h>
#include <stdio.h>

#include "hint-server/catalog/notify.h"
#include "tests/unit/quorum/rig.h"

#define HOUR (3600 * NSEC_SEC)
#define SET "{\"step\": \"set\", \"mail\": [\"ops@example.org\"]}"

static struct rig g;
static json_t *answer;

static void start(void)
{
	rig_init(&g, 3, 2, 7);
	for (unsigned i = 0; i < 3; i++)
		rig_start(&g, i);
	cr_assert(rig_until(&g, 10 * NSEC_SEC, rig_has_leader), "no leader");
	rig_run(&g, 2 * NSEC_SEC);
	g.client[0].at = g.client[1].at = (unsigned)rig_leader(&g);
	g.jitter = 0;
}

static void stop(void)
{
	json_decref(answer);
	rig_fini(&g);
}

TestSuite(notify, .init = start, .fini = stop);

static void say(unsigned client, const char *json)
{
	struct msg m = {.type = MSG_TYPE_admin, .admin = {.verb = span_of("notify"), .json = span_of(json)}};

	rig_send(&g, client, &m);
}

static uint16_t heard(unsigned client)
{
	for (unsigned i = 0; i < 1000 && !rig_replied(&g, client); i++)
		rig_run(&g, NSEC_MSEC);
	cr_assert(rig_replied(&g, client));
	return g.client[client].reply.admin_reply.status;
}

static uint16_t step(const char *json)
{
	say(0, json);
	return heard(0);
}

static json_t *part(const char *key)
{
	struct span text;

	cr_assert_eq(step("{}"), STATUS_OK);
	text = g.client[0].reply.admin_reply.json;
	json_decref(answer);
	answer = json_loadb((const char *)text.p, text.len, 0, NULL);
	return json_object_get(answer, key);
}

static void report(unsigned voter, const char *failure, const char *marks)
{
	static char text[32768];

	snprintf(text, sizeof(text), "{\"step\": \"report\", \"id\": %d, \"failure\": \"%s\", \"told\": [%s]}",
	         (int)json_integer_value(json_object_get(json_array_get(part("voters"), voter), "id")), failure,
	         marks);
	cr_assert_eq(step(text), STATUS_OK);
}

static void skip_time(nsec_t time)
{
	for (unsigned i = 0; i < 3; i++)
		g.node[i].clock_ahead += time;
}

static const char *warnings(void)
{
	static char text[128];
	json_t *status = hint_status_json(g.node[rig_leader(&g)].hint), *check;
	size_t i;

	text[0] = '\0';
	json_array_foreach(json_object_get(status, "checks"), i, check) {
		const char *code = json_string_value(json_object_get(check, "code"));

		if (strncmp(code, "notify-", 7) == 0)
			snprintf(text + strlen(text), 32, "%s;", code + 7);
	}
	json_decref(status);
	return text;
}

Test(notify, stores_no_program_path_or_option_as_an_address)
{
	static const char *const bad[] = {
		"\"|/bin/sh\"", "\"/etc/passwd\"", "\"-oQ/tmp\"", "\":include:x\"", "\"a@b\\nBcc: c\"",
		"\"a@b,c@d\"",  "\"a@\"",          "\"a@b@c\"",   "\"\"",           "7"};
	char text[128];

	for (unsigned i = 0; i < ARRAY_LEN(bad); i++) {
		snprintf(text, sizeof(text), "{\"step\": \"set\", \"mail\": [\"root\", %s]}", bad[i]);
		cr_assert_eq(step(text), STATUS_INVALID, "%s", bad[i]);
	}
	cr_assert_eq(json_array_size(part("mail")), 0);
	cr_assert_eq(step(SET), STATUS_OK);
	cr_assert_str_eq(json_string_value(json_array_get(part("mail"), 0)), "ops@example.org");
}

Test(notify, reminders_are_daily_until_they_are_turned_off)
{
	cr_assert_eq(json_integer_value(part("remind_s")), 86400);
	cr_assert_eq(step("{\"step\": \"set\", \"remind_s\": -1}"), STATUS_INVALID);
	cr_assert_eq(step("{\"step\": \"set\", \"remind_s\": 0}"), STATUS_OK);
	cr_assert_eq(step(SET), STATUS_OK);
	cr_assert(json_is_integer(part("remind_s")) && json_integer_value(part("remind_s")) == 0);
}

Test(notify, of_two_changes_at_once_none_is_lost_silently)
{
	say(0, SET);
	say(1, "{\"step\": \"set\", \"after_s\": 7}");
	cr_assert_eq(heard(0), STATUS_OK);
	cr_assert_eq(heard(1), STATUS_MOVED);
}

Test(notify, a_voter_that_fails_or_falls_silent_is_a_warning)
{
	cr_assert_eq(step(SET), STATUS_OK);
	report(1, "sendmail has ended with 75", "");
	cr_assert_str_eq(warnings(), "failed;");
	report(1, "", "");
	cr_assert_str_eq(warnings(), "");
	skip_time(2 * HOUR);
	report(0, "", "");
	cr_assert_str_eq(warnings(), "silent;silent;");
	cr_assert_eq(step("{\"step\": \"set\", \"mail\": []}"), STATUS_OK);
	cr_assert_str_eq(warnings(), "");
	cr_assert_eq(step(SET), STATUS_OK);
	cr_assert_str_eq(warnings(), "");
}

Test(notify, marks_are_bounded_and_none_is_from_the_future)
{
	static char marks[20000];

	for (unsigned i = 0; i < 2 * NOTIFY_MARKS_MAX; i++)
		snprintf(marks + strlen(marks), 24, "%s\"%016x\"", i ? "," : "", i);
	report(0, "", marks);
	cr_assert_eq(json_object_size(part("told")), NOTIFY_MARKS_MAX);
	skip_time(29 * 24 * HOUR);
	cr_assert_eq(json_object_size(part("told")), NOTIFY_MARKS_MAX);
	skip_time(25 * HOUR);
	report(0, "", "\"ffffffffffffffff\"");
	cr_assert_eq(json_object_size(part("told")), 1);
	skip_time(-HOUR);
	cr_assert_eq(json_object_size(part("told")), 0);
}
