/* When a problem has begun, and when it has ended. One that is remembered has what the status says of it, and:
 *
 *   "there"            at the last look that could tell
 *   "open"             its begin is told, and its end is not
 *   "present", "absent"  how long it has been there in all, and how long it is gone now
 *   "since", "seen"    when it was seen first, and last
 *   "returns"          how often it has come back while it was open
 *   "more", "most"     how many others its text stands for, and the most that it was told with
 *   "grown"            since when "more" is above "most"
 *   "ends"             how often its end was told, without a quiet day in between */
#include "cli/notify/decide.h"

#include "common/base/mem.h"
#include "common/base/text.h"

#include <stdlib.h>

#define NO_LEADER "no-leader"
#define NEVER (-1)
#define QUIET_MINUTES 5
#define QUIET_MINUTES_MAX 320
#define FEWER_MINUTES 120
#define FORGET_MINUTES (24 * 60)

/* As hint-server/web/prometheus-rules.yml has them. */
static int delay_minutes(const json_t *problem)
{
	static const struct {
		const char *code;
		int minutes;
	} own[] = {
		{"project-full", 1},
		{"alone", 1},
		{"alone-other-down", 1},
		{"votes-no-spare", 5},
		{"link-slow", 5},
		{"disk-slow", 5},
		{"clock-skew", 5},
		{"votes-even", NEVER},
		{"votes-in-one-site", NEVER},
		{"sites-empty", NEVER},
		{"sites-empty-old", NEVER},
	};

	for (unsigned i = 0; i < ARRAY_LEN(own); i++)
		if (ctl_is(problem, "code", own[i].code))
			return own[i].minutes;
	const enum severity severity = notify_severity(problem);

	return severity == SEVERITY_CRITICAL ? 1 : severity == SEVERITY_ERROR ? 5 : 15;
}

/* What has flapped before has to stay away four times as long each time. */
static int64_t quiet_minutes(const json_t *problem)
{
	int64_t minutes = QUIET_MINUTES;

	for (int64_t n = notify_number(problem, "ends"); n > 0 && minutes < QUIET_MINUTES_MAX; n--)
		minutes *= 4;
	return minutes;
}

/* --- what is there now --- */

static json_t *escaped(const char *text)
{
	const size_t size = TEXT_ESCAPED_BYTES(strlen(text));
	char *safe = mem_new(size);
	json_t *string = json_string(text_escape(safe, size, text));

	mem_free(safe);
	return string;
}

/* The status names the first of its kind, and counts the others only in words: " and 2 more". */
static int64_t count_more(const char *text)
{
	for (char *end; (text = strstr(text, " and ")); text++) {
		const long n = strtol(text + strlen(" and "), &end, 10);

		if (n > 0 && strncmp(end, " more", strlen(" more")) == 0)
			return n;
	}
	return 0;
}

/* A server is known by its id, since its description changes with what the leader knows of it. */
static void add_found(json_t *found, const struct status_problem *p, const char *code)
{
	json_t *o = json_pack("{s:o, s:s, s:o, s:o, s:o}", "code", escaped(code), "severity",
	                      severity_name(p->severity), "culprit", escaped(p->culprit), "text",
	                      escaped(p->text), "remedy", escaped(p->remedy));
	char *key = p->server ? mem_printf("%s #%" PRIu32, ctl_text(o, "code"), p->server)
	                      : mem_printf("%s %s", ctl_text(o, "code"), ctl_text(o, "culprit"));

	notify_put(o, "more", count_more(p->text));
	if (delay_minutes(o) != NEVER && !json_object_get(found, key))
		(void)json_object_set(found, key, o);
	json_decref(o);
	mem_free(key);
}

static void add_no_leader(json_t *found, const char *host)
{
	char *text = mem_printf("%s reaches no leader, so programs may wait", host);
	const struct status_problem p = {
		.severity = SEVERITY_CRITICAL,
		.culprit = host,
		.text = text,
		.remedy = "start the missing hint servers, or repair the network between the sites; distcloud "
			  "status on that machine says which ones it misses",
	};

	add_found(found, &p, NO_LEADER);
	mem_free(text);
}

static json_t *find_problems(const struct look *look)
{
	json_t *found = json_object();

	if (!look->status) {
		add_no_leader(found, look->host);
		return found;
	}
	FOR_EACH_IN(p, &look->status->checks)
		if (p->severity >= SEVERITY_WARNING && !p->drill)
			add_found(found, p, problem_code_text(p));
	return found;
}

/* --- how long --- */

static void add_to(json_t *problem, const char *key, int64_t more)
{
	notify_put(problem, key, notify_number(problem, key) + more);
}

static void note_there(json_t *problem, const struct look *look, int64_t elapsed)
{
	if (!json_object_get(problem, "since")) {
		notify_put(problem, "since", look->now);
		notify_put(problem, "began_ms", look->wall_ms);
		notify_put(problem, "present", 0);
		notify_put(problem, "returns", 0);
	}
	if (notify_flag(problem, "there"))
		add_to(problem, "present", elapsed);
	else if (notify_flag(problem, "open"))
		add_to(problem, "returns", 1);
	notify_put(problem, "seen", look->now);
	(void)json_object_del(problem, "ended_ms");
	(void)json_object_set_new(problem, "there", json_true());
}

static void note_gone(json_t *problem, const struct look *look, int64_t elapsed)
{
	if (notify_flag(problem, "there")) {
		notify_put(problem, "ended_ms", look->wall_ms);
		notify_put(problem, "absent", 0);
	} else {
		add_to(problem, "absent", elapsed);
	}
	(void)json_object_set_new(problem, "there", json_false());
}

/* --- the verdicts --- */

json_t *watch_event(const json_t *problem, const char *kind)
{
	static const char *const keys[] = {"code",   "severity", "culprit",  "text",
	                                   "remedy", "began_ms", "ended_ms", "returns"};
	json_t *event = json_pack("{s:s}", "event", kind);

	for (unsigned i = 0; i < ARRAY_LEN(keys); i++)
		(void)json_object_set(event, keys[i], json_object_get(problem, keys[i]));
	notify_put(event, "after", notify_number(problem, strcmp(kind, EVENT_ENDED) == 0 ? "seen" : "since"));
	return event;
}

/* "It is down" must not end alone when "it is down, and is being drained" is about to begin. */
static bool has_successor(json_t *problems, const json_t *problem)
{
	const char *culprit = ctl_text(problem, "culprit"), *key;
	json_t *other;

	json_object_foreach(problems, key, other)
		if (*culprit && ctl_is(other, "culprit", culprit) && notify_flag(other, "there") &&
		    !notify_flag(other, "open"))
			return true;
	return false;
}

/* It may be among the "2 more" of another. */
static bool may_be_hidden(json_t *found, const json_t *problem)
{
	const char *key;
	json_t *other;

	json_object_foreach(found, key, other)
		if (ctl_is(other, "code", ctl_text(problem, "code")) && notify_number(other, "more") > 0)
			return true;
	return false;
}

/* Once some have been well for a while, the next that joins is news again. */
static void judge_shrinking(json_t *problem, int64_t now, int64_t minute)
{
	if (!notify_flag(problem, "there") ||
	    notify_number(problem, "more") >= notify_number(problem, "most")) {
		(void)json_object_del(problem, "shrunk");
		return;
	}
	if (!json_object_get(problem, "shrunk"))
		notify_put(problem, "shrunk", now);
	if (now - notify_number(problem, "shrunk") >= FEWER_MINUTES * minute)
		notify_put(problem, "most", notify_number(problem, "more"));
}

/* One that fails for good must not hide that others have joined it. */
static void judge_growth(json_t *problem, const char *key, int64_t now, int64_t minute, json_t *events)
{
	json_t *event;

	judge_shrinking(problem, now, minute);
	if (!notify_flag(problem, "open") || !notify_flag(problem, "there") ||
	    notify_number(problem, "more") <= notify_number(problem, "most")) {
		(void)json_object_del(problem, "grown");
		return;
	}
	if (!json_object_get(problem, "grown"))
		notify_put(problem, "grown", now);
	if (now - notify_number(problem, "grown") < delay_minutes(problem) * minute)
		return;
	event = watch_event(problem, "began");
	notify_put(event, "after", notify_number(problem, "grown"));
	(void)json_object_set_new(events, key, event);
	notify_put(problem, "most", notify_number(problem, "more"));
	(void)json_object_del(problem, "grown");
}

static void judge_begin(json_t *problem, const char *key, int64_t minute, json_t *events)
{
	if (notify_flag(problem, "open") || !notify_flag(problem, "there") ||
	    notify_number(problem, "present") < delay_minutes(problem) * minute)
		return;
	(void)json_object_set_new(problem, "open", json_true());
	notify_put(problem, "most", notify_number(problem, "more"));
	(void)json_object_set_new(events, key, watch_event(problem, "began"));
}

static void judge_end(json_t *problems, const char *key, int64_t minute, json_t *events)
{
	json_t *problem = json_object_get(problems, key);
	const int64_t absent = notify_flag(problem, "there") ? 0 : notify_number(problem, "absent");

	if (notify_flag(problem, "open")) {
		if (absent < quiet_minutes(problem) * minute || has_successor(problems, problem))
			return;
		(void)json_object_set_new(events, key, watch_event(problem, EVENT_ENDED));
		(void)json_object_del(problem, "open");
		add_to(problem, "ends", 1);
	}
	if (absent >= QUIET_MINUTES * minute)
		(void)json_object_del(problem, "since");
	if (absent >= (notify_number(problem, "ends") ? FORGET_MINUTES : QUIET_MINUTES) * minute)
		(void)json_object_del(problems, key);
}

/* Without a leader nothing is known of the other problems, so their time stands still. */
void watch_problems(json_t *problems, const struct look *look, int64_t elapsed, int64_t minute, json_t *events)
{
	json_t *found = find_problems(look), *problem;
	const char *key;
	void *next;

	json_object_foreach(found, key, problem)
		if (json_object_update(json_object_get(problems, key), problem) < 0)
			(void)json_object_set(problems, key, problem);
	json_object_foreach(problems, key, problem) {
		if (json_object_get(found, key))
			note_there(problem, look, elapsed);
		else if (look->status && !(notify_flag(problem, "open") && may_be_hidden(found, problem)))
			note_gone(problem, look, elapsed);
		if (look->status)
			judge_growth(problem, key, look->now, minute, events);
		judge_begin(problem, key, minute, events);
	}
	json_object_foreach_safe(problems, next, key, problem) judge_end(problems, key, minute, events);
	json_decref(found);
}

enum severity notify_severity(const json_t *of)
{
	enum severity s = SEVERITY_CRITICAL;

	while (s > SEVERITY_NOTICE && !ctl_is(of, "severity", severity_name(s)))
		s--;
	return s;
}
