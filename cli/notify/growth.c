/* A problem that stands for several things is told again when they become more.
 *
 * The status has their number only in its text, also that of an earlier release. */
#include "cli/notify/decide.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdlib.h>

#define FEWER_MINUTES_MAX 120
#define COUNT_MAX INT64_C(1000000000000)

static int64_t number_at(const char *text, char **end)
{
	const int64_t n = strtoll(text, end, 10);

	return MAX(MIN(n, COUNT_MAX), (int64_t)0);
}

/* The count follows the culprit, whose name may have such words too. */
int64_t growth_count_more(const struct status_problem *p)
{
	const char *text = strstr(p->text, p->culprit);

	text = text ? text + strlen(p->culprit) : p->text;
	for (char *end; (text = strstr(text, " and ")); text++) {
		const int64_t n = number_at(text + strlen(" and "), &end);

		if (n > 0 && strncmp(end, " more", strlen(" more")) == 0)
			return n;
	}
	return 0;
}

/* The first word that is a number of files or blocks. */
static int64_t count_files(const char *text)
{
	for (char *end; *text; text += strcspn(text, " "), text += *text != '\0') {
		const int64_t n = number_at(text, &end);

		if (isdigit((uint8_t)*text) &&
		    (!strncmp(end, " file", 5) || !strncmp(end, " block", 6) || !strncmp(end, " or more", 8)))
			return n;
	}
	return 0;
}

static int64_t count_commas(const char *text)
{
	int64_t n = 0;

	for (; *text; text++)
		n += *text == ',';
	return n;
}

static int64_t each_file(const char *text)
{
	return count_files(text) - 1;
}

static int64_t files_tenfold(const char *text)
{
	int64_t powers = 0;

	for (int64_t n = count_files(text); n >= 10; n /= 10)
		powers++;
	return powers;
}

/* The text ends like "(times so far: 3)". */
static int64_t each_time(const char *text)
{
	const char *colon = strrchr(text, ':');

	return colon ? number_at(colon + 1, NULL) - 1 : 0;
}

/* It lists two at least. */
static int64_t each_site(const char *text)
{
	return count_commas(text) - 1;
}

static int64_t each_clock(const char *text)
{
	return count_commas(text) + (strstr(text, " and more") != NULL);
}

/* Each loss is news. A backlog grows with every write of an outage, so only its order of magnitude is. */
static int64_t (*const measures[])(const char *text) = {
	[PROBLEM_FILES_LOST] = each_file,
	[PROBLEM_FILES_DAMAGED] = each_file,
	[PROBLEM_ALONE_SITE_DOWN] = each_file,
	[PROBLEM_HOME_AWAY] = each_file,
	[PROBLEM_HOME_LOST] = each_file,
	[PROBLEM_ALONE] = files_tenfold,
	[PROBLEM_ALONE_OTHER_DOWN] = files_tenfold,
	[PROBLEM_FILES_STALE] = files_tenfold,
	[PROBLEM_BLOCKS_STALE] = files_tenfold,
	[PROBLEM_FILES_UNCLEAN] = files_tenfold,
	[PROBLEM_FILES_GROWING] = files_tenfold,
	[PROBLEM_FILES_CROWDED] = files_tenfold,
	[PROBLEM_ACCESS_CRASHED] = each_time,
	[PROBLEM_BUFFER_DAMAGED] = each_time,
	[PROBLEM_SITES_DOWN] = each_site,
	[PROBLEM_CLOCK_SKEW] = each_clock,
};

int64_t growth_size(const struct status_problem *p)
{
	const bool has_own = p->code < ARRAY_LEN(measures) && measures[p->code];
	const int64_t size = has_own ? measures[p->code](p->text) : growth_count_more(p);

	return MAX(size, (int64_t)0);
}

/* 0.4.0 knew only the sizes of "and 2 more". What it has told of the others must not count as growth. */
void growth_adopt(struct tracked_problem *problem)
{
	const int64_t size = growth_size(&(struct status_problem){
		.code = problem_code_named(problem->code), .text = problem->text, .culprit = problem->culprit});

	if (size > problem->more)
		FIELD_SET(problem, most, size);
}

/* Once some have been well for a while, the next that joins is news again. That takes longer each time. */
static void judge_shrinking(struct tracked_problem *problem, int64_t now, int64_t minute)
{
	if (now - problem->lowered >= FORGET_MINUTES * minute) {
		FIELD_CLEAR(problem, lowered);
		FIELD_CLEAR(problem, lowerings);
	}
	if (!problem->there || problem->more >= problem->most) {
		FIELD_CLEAR(problem, shrunk);
		return;
	}
	if (!problem->has.shrunk)
		FIELD_SET(problem, shrunk, now);
	if (now - problem->shrunk < MIN(watch_quiet_minutes(problem->lowerings), FEWER_MINUTES_MAX) * minute)
		return;
	FIELD_SET(problem, most, problem->more);
	FIELD_CLEAR(problem, shrunk);
	problem->lowered = now;
	problem->lowerings++;
}

/* Figures, dates and the names of runs change from night to night. Other digits within a word or a path count,
 * since they tell guests apart, as in web2 and /vm/101. */
static const char *skip_figure(const char *at, const char *text)
{
	if (fnmatch("???[0-9]-?[0-9]-?[0-9]T?????[0-9]Z*", at, 0) == 0)
		return at + strlen("2031-03-05T010000Z");
	if (isdigit((uint8_t)*at) && (at == text || at[-1] == ' '))
		return at + strspn(at, "0123456789.:-");
	return at;
}

static bool differ_in_words(const char *first, const char *second)
{
	for (const char *a = first, *b = second;; a++, b++) {
		a = skip_figure(a, first);
		b = skip_figure(b, second);
		if (*a != *b || !*a)
			return *a != *b;
	}
}

/* Without the counts, so that fewer guests with the same reason are no news. */
static const char *reason_of(const char *text)
{
	static const char *const before[] = {" a fault: ", " got no backup: "};

	for (unsigned i = 0; i < ARRAY_LEN(before); i++)
		if (strstr(text, before[i]))
			text = strstr(text, before[i]) + strlen(before[i]);
	return text;
}

/* A job may fail for a worse reason, such as a lost target. Only a run changes the text. */
static bool has_new_reason(struct tracked_problem *problem)
{
	if (problem_code_named(problem->code) != PROBLEM_GUEST_BACKUP_FAILED)
		return false;
	if (!problem->has.told_text || !problem->open || problem->more > problem->most)
		FIELD_SET(problem, told_text, problem->text);
	return differ_in_words(reason_of(problem->told_text), reason_of(problem->text));
}

bool growth_is_due(struct tracked_problem *problem, int64_t now, int64_t minute)
{
	const bool is_news = has_new_reason(problem) || problem->more > problem->most;

	judge_shrinking(problem, now, minute);
	if (problem->open && !problem->there)
		return false; /* an interruption does not restart the delay */
	if (!problem->open || !is_news) {
		FIELD_CLEAR(problem, grown);
		return false;
	}
	if (!problem->has.grown)
		FIELD_SET(problem, grown, now);
	return now - problem->grown >= watch_delay_minutes(problem) * minute;
}
