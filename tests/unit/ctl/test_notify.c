/* What three voters mail, over hours in virtual time. The test stands in for the leader and for sendmail. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/notify/message.h"
#include "common/base/mem.h"
#include "common/admin/status/problems.h"

#define MINUTE 60000
#define LOOK_MS 30000
#define VOTERS 3u

static struct world {
	int64_t now;
	struct voter {
		char *state; /* as its file has it */
		bool stopped, cut_off, mail_fails, reports_failure;
	} voter[VOTERS];
	json_t *told; /* {mark: time} */
	struct program_list programs;
	struct drill_report drill;
	struct problem problem[64];
	unsigned problems;
	bool by_drill, test;
	char sent[1 << 16]; /* "minute:voter event code, ...;" for each mail */
	unsigned mails, program_runs;
	struct notify_message last;
	struct arena arena;
} w;

static void begin(void)
{
	w = (struct world){.told = json_object()};
	for (unsigned i = 0; i < VOTERS; i++)
		w.voter[i].state = mem_printf("{}");
}

static void end(void)
{
	for (unsigned i = 0; i < VOTERS; i++)
		mem_free(w.voter[i].state);
	json_decref(w.told);
	arena_free(&w.arena);
}

TestSuite(notify, .init = begin, .fini = end);

#define HAVE(name, ...) (w.problem[w.problems++] = (struct problem){.code = PROBLEM_##name, __VA_ARGS__})

static struct notify_settings *leaders_answer(void)
{
	struct notify_settings *o = arena_alloc(ctl_arena(), sizeof(*o));
	const char *mark;
	json_t *at;

	o->after_s = 300;
	LIST_APPEND(ctl_arena(), &o->mail, "ops@example.org");
	LIST_APPEND(ctl_arena(), &o->mail, "|/bin/sh");
	json_object_foreach(w.told, mark, at)
		LIST_NEW(ctl_arena(), &o->told, .name = mark,
		         .value = (uint64_t)(w.now - json_integer_value(at)));
	for (unsigned i = 0; i < VOTERS; i++)
		LIST_NEW(ctl_arena(), &o->voters, .id = i + 1, .heard = !w.voter[i].cut_off, .has.age_ms = true,
		         .failure = w.voter[i].reports_failure ? "no" : "");
	return o;
}

static struct notify_state state_of(unsigned i)
{
	struct notify_state state;

	CHECK(FROM_JSON_TEXT(notify_state, ctl_arena(), w.voter[i].state, strlen(w.voter[i].state), &state));
	return state;
}

static struct cluster_status *leaders_status(void)
{
	struct cluster_status *status = status_new(ctl_arena());

	problems_begin(status);
	for (unsigned i = 0; i < w.problems; i++)
		LIST_APPEND(ctl_arena(), &status->checks, problem_check(status, &w.problem[i]));
	FOR_EACH_IN(p, &status->checks)
		p->drill = w.by_drill;
	status->drill.last = w.drill;
	return status;
}

static void note_mail(unsigned i, const struct notify_state *state, const struct channel *channel)
{
	const struct notify_message message =
		message_make("demo", "st", &channel->events, &state->problems, leaders_status());
	const struct text_list marks = channel_marks(channel);

	arena_free(&w.arena);
	CHECK(FROM_JSON(notify_message, &w.arena, arena_take_json(&w.arena, TO_JSON(notify_message, &message)),
	                &w.last));
	snprintf(w.sent + strlen(w.sent), 32, "%g:%u", (double)w.now / MINUTE, i + 1);
	FOR_EACH_IN(one, &w.last.events)
		snprintf(w.sent + strlen(w.sent), 64, "%s %s %s", one != w.last.events.at[0] ? "," : "",
		         event_kind_name(one->event), one->code);
	snprintf(w.sent + strlen(w.sent), 2, ";");
	FOR_EACH_IN(mark, &marks)
		if (!w.voter[i].cut_off)
			json_object_set_new(w.told, mark, json_integer(w.now));
	w.mails++;
}

static void look(unsigned i)
{
	CTL_ARENA_SCOPE;
	struct voter *v = &w.voter[i];
	const struct notify_settings *cluster = v->cut_off ? NULL : leaders_answer();
	const struct cluster_status *status = v->cut_off ? NULL : leaders_status();
	struct notify_state state = state_of(i);
	struct channel_list due;

	notify_take_settings(&state, cluster);
	due = notify_decide(&state, &(struct look){w.now, w.now + 1000, i + 1, "st", cluster, status,
	                                           w.programs, "report\n", w.test});
	FOR_EACH_IN(channel, &due) {
		const bool is_mail = channel_is_mail(channel);

		if (is_mail && !v->mail_fails)
			note_mail(i, &state, channel);
		if (is_mail)
			v->reports_failure = v->mail_fails;
		w.program_runs += !is_mail;
		channel_done(channel, w.now, notify_minute(&state), is_mail && v->mail_fails ? "no" : NULL);
	}
	mem_free(v->state);
	v->state = mem_printf("%s", TO_JSON_TEXT(notify_state, ctl_arena(), &state, 0));
}

/* The last in turn looks first, which is the worst order. */
static void pass(int minutes)
{
	for (int n = 0; n < minutes * MINUTE / LOOK_MS; n++, w.now += LOOK_MS)
		for (unsigned i = VOTERS; i-- > 0;)
			if (!w.voter[i].stopped)
				look(i);
}

Test(notify, three_voters_mail_a_begin_and_an_end_once)
{
	HAVE(CORE_DOWN, .server = 21, .kind = SERVER_CORE);
	HAVE(REBUILD_WAITS, .server = 21, .kind = SERVER_CORE, .detail = "55 min");
	pass(20);
	cr_assert(strstr(w.last.text, "to do: start it, or repair its network"));
	cr_assert(strstr(w.last.text, "notice: the data of core server 21 will be rebuilt in 55 min"));
	cr_assert_str_eq(w.last.subject, "[demo] error: core server 21 is down");
	w.problems = 0;
	pass(600);
	cr_assert_str_eq(w.sent, "5:1 began core-down;25:1 ended core-down;");
}

Test(notify, delays_are_those_of_the_alerts)
{
	HAVE(CORE_FULL, .server = 11);
	HAVE(LINK_SLOW, .name = "a");
	HAVE(NO_BBR, .server = 11);
	HAVE(VOTES_EVEN, .n = 2);
	HAVE(TLS_OFF, .n = 0);
	pass(600);
	cr_assert_str_eq(w.sent, "1:3 began core-full;1:2 began core-full;1:1 began core-full;"
	                         "5:1 began link-slow;15:1 began no-bbr;");
}

Test(notify, a_reboot_and_a_drill_are_no_problem_and_a_scheduled_drill_is_reported_by_each)
{
	w.drill = (struct drill_report){.id = 1, .outline.scheduled = true, .result = DRILL_RESULT_PASSED};
	HAVE(MACHINE_DOWN, .host = "st2");
	pass(4);
	w.by_drill = true;
	pass(30);
	w.problems = 0;
	w.drill.id = 2;
	pass(30);
	w.drill.id = 3;
	w.drill.outline.scheduled = false;
	pass(30);
	cr_assert_str_eq(w.sent, "34:3 drill ;34:2 drill ;34:1 drill ;");
	cr_assert(strstr(w.last.text, "drill: the scheduled drill has passed\nreport\n"));
}

Test(notify, the_next_voter_stands_in_for_one_that_is_stopped_or_fails)
{
	w.voter[0].stopped = true;
	HAVE(CORE_DOWN, .server = 21);
	pass(10);
	w.voter[1].mail_fails = true;
	w.problems = 0;
	pass(60);
	cr_assert_str_eq(w.sent, "6.5:2 began core-down;17:3 ended core-down;");
}

Test(notify, what_has_failed_is_sent_later_and_not_again_by_other_ways)
{
	LIST_NEW(ctl_arena(), &w.programs, "hook", "");
	for (unsigned i = 0; i < VOTERS; i++)
		w.voter[i].mail_fails = true;
	HAVE(CORE_DOWN, .server = 21);
	HAVE(ACCESS_DOWN, .server = 29);
	pass(20);
	w.problems = 1;
	pass(100);
	w.voter[1].mail_fails = false;
	pass(11);
	cr_assert_eq(w.mails, 1);
	cr_assert(strstr(w.sent, ":2 began core-down, ended access-down;"), "%s", w.sent);
	cr_assert_eq(w.program_runs, 2 * VOTERS);
}

Test(notify, a_voter_that_is_cut_off_remembers_the_addresses_and_ends_nothing)
{
	HAVE(CORE_DOWN, .server = 21);
	pass(10);
	w.voter[2].cut_off = true;
	pass(60);
	cr_assert_eq(state_of(2).mail.n, 1, "it has taken a program");
	w.voter[2].cut_off = false;
	pass(60);
	cr_assert_str_eq(w.sent, "5:1 began core-down;11:3 began no-leader;75:3 ended no-leader;");
}

Test(notify, without_a_leader_the_vote_that_was_heard_last_counts)
{
	struct notify_state state = {0};
	struct notify_settings *cluster = leaders_answer();

	cr_assert(notify_take_vote(&state, NULL, 1, true));
	cr_assert_not(notify_take_vote(&state, NULL, 1, false));
	cr_assert(notify_take_vote(&state, cluster, 1, false));
	cr_assert(notify_take_vote(&state, NULL, 1, false));
	list_remove(&cluster->voters, 0);
	cr_assert_not(notify_take_vote(&state, cluster, 1, true));
	cr_assert_not(notify_take_vote(&state, NULL, 1, true));
}

Test(notify, a_second_failure_behind_the_first_is_told_once)
{
	HAVE(SCHEDULE_FAILED, .name = "/a and b", .detail = "no");
	pass(60);
	for (unsigned i = 0; i < 3; i++) {
		w.problem[0].more = 1;
		pass(30);
		w.problem[0].more = 0;
		pass(30);
	}
	cr_assert_str_eq(w.sent, "15:1 began schedule-failed;75:1 began schedule-failed;");
	cr_assert(strstr(w.last.subject, "/a and b and 1 more has failed"));
	pass(120);
	w.problem[0].more = 1;
	pass(30);
	cr_assert_eq(w.mails, 3, "one that fails hours later is told too: %s", w.sent);
}

Test(notify, a_problem_that_another_one_hides_has_not_ended)
{
	HAVE(SCRUB_OVERDUE, .server = 21, .detail = "long");
	pass(60);
	w.problem[0].server = 11;
	w.problem[0].more = 1;
	pass(60);
	cr_assert_str_eq(w.sent, "15:1 began scrub-overdue;75:1 began scrub-overdue;");
	w.problem[0].more = 0;
	pass(60);
	cr_assert(strstr(w.sent, ";125:1 ended scrub-overdue;"), "%s", w.sent);
	cr_assert(w.mails == 3 && strstr(w.last.subject, "server 21"));
}

Test(notify, an_end_waits_for_what_follows_from_it)
{
	HAVE(CORE_DOWN, .server = 21);
	pass(10);
	w.problems = 0;
	HAVE(CORE_SPACE_LOW, .server = 21);
	pass(60);
	cr_assert_str_eq(w.sent, "5:1 began core-down;25:1 began core-space-low, ended core-down;");
}

/* The last word is true, too. */
Test(notify, a_link_that_flaps_for_a_day_is_told_and_sends_no_flood)
{
	static const int periods[][2] = {{1, 1}, {3, 2}, {6, 6}, {10, 30}, {7, 90}};

	for (unsigned k = 0; k < ARRAY_LEN(periods); k++) {
		HAVE(SITE_DOWN, .site = "nara", .host = "");
		while (w.now < 24 * 60 * MINUTE) {
			w.problems = 1;
			pass(periods[k][0]);
			w.problems = 0;
			pass(periods[k][1]);
		}
		cr_assert(w.mails <= 7 && strstr(strrchr(w.sent, ':'), "began"), "%s", w.sent);
		pass(330);
		cr_assert(w.mails <= 8 && strstr(strrchr(w.sent, ':'), "ended"), "%s", w.sent);
		end();
		begin();
	}
}

Test(notify, a_return_is_told_although_the_voter_that_told_the_end_is_gone)
{
	HAVE(CORE_DOWN, .server = 21);
	pass(10);
	w.problems = 0;
	w.voter[1].stopped = w.voter[2].stopped = true;
	pass(10);
	w.problems = 1;
	w.voter[0].stopped = true;
	w.voter[1].stopped = w.voter[2].stopped = false;
	pass(60);
	cr_assert_str_eq(w.sent, "5:1 began core-down;15:1 ended core-down;21.5:2 began core-down;");
}

Test(notify, tests_hold_up_no_real_message)
{
	w.voter[1].stopped = w.voter[2].stopped = w.test = true;
	pass(5);
	cr_assert_eq(w.mails, 10);
	w.test = false;
	HAVE(CORE_DOWN, .server = 21);
	pass(30);
	cr_assert(strstr(w.sent, ";10:1 began core-down;"), "%s", w.sent);
}

static unsigned count(const char *text, const char *word)
{
	unsigned n = 0;

	for (; (text = strstr(text, word)); text++)
		n++;
	return n;
}

Test(notify, fifty_problems_at_once_are_one_mail)
{
	while (w.problems < 50)
		w.problem[w.problems] = (struct problem){PROBLEM_CORE_DOWN, .server = w.problems + 1},
		w.problems++;
	pass(60);
	cr_assert_eq(w.mails, 1);
	cr_assert_eq(count(w.last.text, "to do: "), 50);
}

Test(notify, fifty_problems_in_an_hour_are_few_mails_and_none_is_left_out)
{
	for (server_id_t id = 1; id <= 50; id++) {
		HAVE(CORE_DOWN, .server = id);
		pass(1);
	}
	pass(30);
	cr_assert_leq(w.mails, 12, "%s", w.sent);
	cr_assert_eq(count(w.sent, "began"), 50, "%s", w.sent);
}

Test(notify, a_name_stays_text)
{
	static char name[4000] = "/a\r\nBcc: x@y\n\n.\n\033[2J\xff=?UTF-8?Q?x?=";
	const struct text_list to = {.at = (const char *[]){"root", NULL}, .n = 1};
	const char *mail, *body;

	while (strlen(name) < 3000)
		memcpy(name + strlen(name), "\xe5\xba\x83", 4);
	HAVE(PAGES_LOST, .name = name);
	pass(2);
	mail = message_mail(&w.last, &to);
	body = strstr(mail, "\n\n");
	for (const char *line = mail; *line; line += strcspn(line, "\n") + 1) {
		cr_assert_leq(strcspn(line, "\n"), line < body ? 76 : 998);
		cr_assert(*line != '.' && strncmp(line, "Bcc", 3) != 0);
	}
	for (const char *p = mail; *p; p++)
		cr_assert(*p == '\n' || (p < body ? *p >= ' ' && *p <= '~' : (uint8_t)*p >= ' '));
	cr_assert(strstr(body, "critical: /a\\r\\nBcc: x@y\\n\\n.\\n\\x1b[2J\\xff=?UTF-8?Q?x?="));
	cr_assert(strstr(mail, "=?UTF-8?Q?x?=") > body);
	cr_assert(w.last.has.subject);
}
