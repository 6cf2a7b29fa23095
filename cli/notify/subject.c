/* The order of a message's events, and its subject, which names a cause before its symptoms. */
#include "cli/notify/message.h"

#include "common/base/text.h"

#define SUBJECT_TEXT_BYTES 160

enum effect { WAITS = 1, REPAIRS = 2, RECOVERIES = 4, VOTES = 8, SILENCE = 16 };
#define OF_DISK (WAITS | REPAIRS)
#define OF_MACHINE (WAITS | REPAIRS | RECOVERIES | VOTES)

/* clang-format off */
/* An earlier row explains more. A problem without a row stands between the causes and the symptoms. */
static const struct role {
	enum problem_code code;
	unsigned causes;
	unsigned symptom_of;
} roles[] = {
	{PROBLEM_LINK_CUT, OF_MACHINE | SILENCE, 0}, {PROBLEM_SITE_DOWN, OF_MACHINE, SILENCE},
	{PROBLEM_MACHINE_DOWN, OF_MACHINE, 0},
	{PROBLEM_DISK_BLANK, OF_DISK, 0},         {PROBLEM_DISK_REPLACED, OF_DISK, 0},
	{PROBLEM_CORE_DOWN, OF_DISK, 0},          {PROBLEM_CORE_DOWN_DRAINING, OF_DISK, 0},
	{PROBLEM_DISK_STARVED, OF_DISK, 0},       {PROBLEM_DISK_HANGS, OF_DISK, 0},
	{PROBLEM_CORE_FULL, OF_DISK, 0},          {PROBLEM_CORE_UNREACHABLE, OF_DISK, 0},
	{PROBLEM_CLASS_FULL, OF_DISK, 0},
	{PROBLEM_CORE_OTHER_CATALOG, OF_DISK, 0}, {PROBLEM_RESTORE_NEEDS_DISK, OF_DISK, 0},
	{PROBLEM_SERVER_REVOKED, OF_MACHINE, 0},  {PROBLEM_NOT_REJOINED, OF_MACHINE, 0},
	{PROBLEM_PAGES_LOST, REPAIRS, 0},         {PROBLEM_ACCESS_DOWN, RECOVERIES, 0},
	{PROBLEM_HINT_DOWN, VOTES, 0},            {PROBLEM_HINT_LAGS, VOTES, 0},
	{PROBLEM_HINT_SYNCING, VOTES, 0},         {PROBLEM_HINT_NEW, VOTES, 0},
	{PROBLEM_UNKNOWN, 0, 0},
	{PROBLEM_SITES_DOWN, 0, WAITS},        {PROBLEM_FLUSHES_WAIT, 0, WAITS},
	{PROBLEM_NO_SECOND_SITE, 0, WAITS},    {PROBLEM_HOME_AWAY, 0, WAITS},
	{PROBLEM_ALONE_SITE_DOWN, 0, WAITS},   {PROBLEM_ALONE_OTHER_DOWN, 0, WAITS},
	{PROBLEM_COMMITS_BEHIND, 0, WAITS},    {PROBLEM_SLOW_REQUEST, 0, WAITS},
	{PROBLEM_STALL_UNREACHED, 0, WAITS},   {PROBLEM_STALL_BEHIND, 0, REPAIRS},
	{PROBLEM_STALL_LOST_PAGE, 0, REPAIRS}, {PROBLEM_ALONE, 0, REPAIRS},
	{PROBLEM_DISK_REFILLING, 0, REPAIRS},  {PROBLEM_FILES_UNCLEAN, 0, RECOVERIES},
	{PROBLEM_FILES_STALE, 0, REPAIRS},     {PROBLEM_BLOCKS_STALE, 0, REPAIRS},
	{PROBLEM_VOTES_NO_SPARE, 0, VOTES},
};
/* clang-format on */

static const struct role *role_of(const char *code_text)
{
	const enum problem_code code = problem_code_named(code_text ? code_text : "");
	const struct role *neutral = NULL;

	for (const struct role *role = roles; role < roles + ARRAY_LEN(roles); role++) {
		if (role->code == code)
			return role;
		neutral = role->code == PROBLEM_UNKNOWN ? role : neutral;
	}
	return neutral;
}

/* Begins come first, then reminders, ends and the rest. Each of these goes by severity, and then by role. */
static size_t place_of(const struct notify_event *e)
{
	const size_t group = e->event == EVENT_BEGAN ? e->reminder : e->event == EVENT_ENDED ? 2 : 3;
	const size_t mildness = SEVERITY_CRITICAL - event_severity(e);

	return (group * (SEVERITY_CRITICAL + 1) + mildness) * ARRAY_LEN(roles) +
	       (size_t)(role_of(e->code) - roles);
}

/* Events of one place keep their order. */
struct notify_event_list subject_sort(const struct notify_event_list *events)
{
	struct notify_event_list list = {0};

	FOR_EACH_IN(e, events) {
		const size_t place = place_of(e);
		size_t i = list.n;

		LIST_APPEND(ctl_arena(), &list, e);
		for (; i > 0 && place_of(list.at[i - 1]) > place; i--)
			list.at[i] = list.at[i - 1];
		list.at[i] = e;
	}
	return list;
}

/* It may have been told before, or not have lasted for its own delay yet. NULL: none is known. */
static const struct tracked_problem *cause_of(const struct notify_event *e,
                                              const struct tracked_problem_list *problems)
{
	const struct tracked_problem *cause = NULL;

	FOR_EACH_IN(p, problems)
		if (p->there && !p->hidden && role_of(p->code)->causes & role_of(e->code)->symptom_of &&
		    (!cause || role_of(p->code) < role_of(cause->code)))
			cause = p;
	return cause;
}

static const char *shortened(const char *whole)
{
	char text[SUBJECT_TEXT_BYTES];

	text_escape(text, sizeof(text), whole);
	return arena_printf(ctl_arena(), "%s%s", text, strlen(text) < strlen(whole) ? "..." : "");
}

const char *subject_label(const struct notify_event *event)
{
	return event->event == EVENT_BEGAN ? event->severity : FIELD_TEXT_OF(notify_event, event, event);
}

const char *subject_of(const char *cluster, const struct notify_event_list *sorted,
                       const struct tracked_problem_list *problems)
{
	const struct notify_event *first = sorted->at[0];
	const struct tracked_problem *cause = first->event == EVENT_BEGAN ? cause_of(first, problems) : NULL;
	const size_t more = sorted->n - 1 - (cause && MAP_FIND(sorted, cause->key));

	return arena_printf(ctl_arena(), "[%s] %s: %s%s%s%s%s", *cluster ? cluster : "distcloud",
	                    subject_label(first), cause ? shortened(cause->text) : "", cause ? "; " : "",
	                    shortened(first->text),
	                    more ? arena_printf(ctl_arena(), " (and %zu more)", more) : "",
	                    first->reminder ? " (reminder)" : "");
}
