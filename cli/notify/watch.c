/* When a problem has begun, and when it has ended. */
#include "cli/notify/decide.h"

#include "common/base/text.h"

#include <stdlib.h>

#define NO_LEADER "no-leader"
#define NEVER (-1)
#define QUIET_MINUTES 5
#define QUIET_MINUTES_MAX 320
#define FEWER_MINUTES 120
#define FORGET_MINUTES (24 * 60)

/* As hint-server/web/prometheus-rules.yml has them. */
static int delay_minutes(const struct tracked_problem *problem)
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
		if (strcmp(problem->code, own[i].code) == 0)
			return own[i].minutes;
	return problem->severity == SEVERITY_CRITICAL ? 1 : problem->severity == SEVERITY_ERROR ? 5 : 15;
}

/* What has flapped before has to stay away four times as long each time. */
static int64_t quiet_minutes(const struct tracked_problem *problem)
{
	int64_t minutes = QUIET_MINUTES;

	for (int64_t n = problem->ends; n > 0 && minutes < QUIET_MINUTES_MAX; n--)
		minutes *= 4;
	return minutes;
}

/* --- what is there now --- */

static const char *escaped(const char *text)
{
	const size_t size = TEXT_ESCAPED_BYTES(strlen(text));

	return text_escape(arena_alloc(ctl_arena(), size), size, text);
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
static void add_found(struct tracked_problem_list *found, const struct status_problem *p, const char *code)
{
	struct tracked_problem o = {.code = escaped(code),
	                            .severity = p->severity,
	                            .culprit = escaped(p->culprit),
	                            .text = escaped(p->text),
	                            .remedy = escaped(p->remedy),
	                            .more = count_more(p->text)};

	o.key = p->server ? arena_printf(ctl_arena(), "%s #%" PRIu32, o.code, p->server)
	                  : arena_printf(ctl_arena(), "%s %s", o.code, o.culprit);
	if (delay_minutes(&o) != NEVER && !MAP_FIND(found, o.key))
		*LIST_NEW(ctl_arena(), found, 0) = o;
}

static void add_no_leader(struct tracked_problem_list *found, const char *host)
{
	const struct status_problem p = {
		.severity = SEVERITY_CRITICAL,
		.culprit = host,
		.text = arena_printf(ctl_arena(), "%s reaches no leader, so programs may wait", host),
		.remedy = "start the missing hint servers, or repair the network between the sites; distcloud "
			  "status on that machine says which ones it misses",
	};

	add_found(found, &p, NO_LEADER);
}

static struct tracked_problem_list find_problems(const struct look *look)
{
	struct tracked_problem_list found = {0};

	if (!look->status) {
		add_no_leader(&found, look->host);
		return found;
	}
	FOR_EACH_IN(p, &look->status->checks)
		if (p->severity >= SEVERITY_WARNING && !p->drill)
			add_found(&found, p, problem_code_text(p));
	return found;
}

/* --- how long --- */

static void note_there(struct tracked_problem *problem, const struct look *look, int64_t elapsed)
{
	if (!problem->has.since) {
		FIELD_SET(problem, since, look->now);
		problem->began_ms = look->wall_ms;
		problem->present = 0;
		problem->returns = 0;
	}
	if (problem->there)
		problem->present += elapsed;
	else if (problem->open)
		problem->returns += 1;
	problem->seen = look->now;
	FIELD_CLEAR(problem, ended_ms);
	problem->there = true;
}

static void note_gone(struct tracked_problem *problem, const struct look *look, int64_t elapsed)
{
	if (problem->there) {
		problem->ended_ms = look->wall_ms;
		FIELD_SET(problem, absent, 0);
	} else {
		problem->absent += elapsed;
	}
	problem->there = false;
}

/* --- the verdicts --- */

struct notify_event *watch_event(const struct tracked_problem *p, enum event_kind kind, int64_t after)
{
	struct notify_event e = {.key = p->key,
	                         .event = kind,
	                         .code = p->code,
	                         .text = p->text,
	                         .began_ms = p->began_ms,
	                         .ended_ms = p->ended_ms};

	FIELD_SET(&e, severity, severity_name(p->severity));
	FIELD_SET(&e, culprit, p->culprit);
	FIELD_SET(&e, remedy, p->remedy);
	FIELD_SET(&e, returns, p->returns);
	FIELD_SET(&e, after, after);
	return arena_dup(ctl_arena(), &e, sizeof(e));
}

/* "It is down" must not end alone when "it is down, and is being drained" is about to begin. */
static bool has_successor(const struct tracked_problem_list *problems, const struct tracked_problem *problem)
{
	const char *culprit = problem->culprit;

	FOR_EACH_IN(other, problems)
		if (*culprit && strcmp(other->culprit, culprit) == 0 && other->there && !other->open)
			return true;
	return false;
}

/* It may be among the "2 more" of another. */
static bool may_be_hidden(const struct tracked_problem_list *found, const struct tracked_problem *problem)
{
	FOR_EACH_IN(other, found)
		if (strcmp(other->code, problem->code) == 0 && other->more > 0)
			return true;
	return false;
}

/* Once some have been well for a while, the next that joins is news again. */
static void judge_shrinking(struct tracked_problem *problem, int64_t now, int64_t minute)
{
	if (!problem->there || problem->more >= problem->most) {
		FIELD_CLEAR(problem, shrunk);
		return;
	}
	if (!problem->has.shrunk)
		FIELD_SET(problem, shrunk, now);
	if (now - problem->shrunk >= FEWER_MINUTES * minute)
		FIELD_SET(problem, most, problem->more);
}

/* One that fails for good must not hide that others have joined it. */
static void judge_growth(struct tracked_problem *problem, int64_t now, int64_t minute,
                         struct notify_event_list *events)
{
	judge_shrinking(problem, now, minute);
	if (!problem->open || !problem->there || problem->more <= problem->most) {
		FIELD_CLEAR(problem, grown);
		return;
	}
	if (!problem->has.grown)
		FIELD_SET(problem, grown, now);
	if (now - problem->grown < delay_minutes(problem) * minute)
		return;
	LIST_APPEND(ctl_arena(), events, watch_event(problem, EVENT_BEGAN, problem->grown));
	FIELD_SET(problem, most, problem->more);
	FIELD_CLEAR(problem, grown);
}

static void judge_begin(struct tracked_problem *problem, int64_t minute, struct notify_event_list *events)
{
	if (problem->open || !problem->there || problem->present < delay_minutes(problem) * minute)
		return;
	problem->open = true;
	FIELD_SET(problem, most, problem->more);
	LIST_APPEND(ctl_arena(), events, watch_event(problem, EVENT_BEGAN, problem->since));
}

/* True if it is to be forgotten. */
static bool judge_end(const struct tracked_problem_list *problems, struct tracked_problem *problem,
                      int64_t minute, struct notify_event_list *events)
{
	const int64_t absent = problem->there ? 0 : problem->absent;

	if (problem->open) {
		if (absent < quiet_minutes(problem) * minute || has_successor(problems, problem))
			return false;
		LIST_APPEND(ctl_arena(), events, watch_event(problem, EVENT_ENDED, problem->seen));
		FIELD_CLEAR(problem, open);
		problem->ends++;
	}
	if (absent >= QUIET_MINUTES * minute)
		FIELD_CLEAR(problem, since);
	return absent >= (problem->ends ? FORGET_MINUTES : QUIET_MINUTES) * minute;
}

static void take_description(struct tracked_problem_list *problems, const struct tracked_problem *now)
{
	struct tracked_problem *p = MAP_FIND(problems, now->key);

	p = p ? p : LIST_NEW(ctl_arena(), problems, .key = now->key);
	p->code = now->code;
	FIELD_SET(p, severity, now->severity);
	p->culprit = now->culprit;
	p->text = now->text;
	p->remedy = now->remedy;
	p->more = now->more;
}

/* Without a leader nothing is known of the other problems, so their time stands still. */
void watch_problems(struct tracked_problem_list *problems, const struct look *look, int64_t elapsed,
                    int64_t minute, struct notify_event_list *events)
{
	const struct tracked_problem_list found = find_problems(look);
	struct tracked_problem_list kept = {0};

	FOR_EACH_IN(problem, &found)
		take_description(problems, problem);
	FOR_EACH_IN(problem, problems) {
		if (MAP_FIND(&found, problem->key))
			note_there(problem, look, elapsed);
		else if (look->status && !(problem->open && may_be_hidden(&found, problem)))
			note_gone(problem, look, elapsed);
		if (look->status)
			judge_growth(problem, look->now, minute, events);
		judge_begin(problem, minute, events);
	}
	FOR_EACH_IN(problem, problems)
		if (!judge_end(problems, problem, minute, events))
			LIST_APPEND(ctl_arena(), &kept, problem);
	*problems = kept;
}
