/* Texts come escaped (watch.c), so a file's name can neither begin a line nor add a header. */
#include "cli/notify/message.h"

#include "cli/base/times.h"
#include "common/base/text.h"

#include <stdio.h>
#include <stdlib.h>

#define LISTED_MAX 100u /* in the text */
#define NAME_BYTES 256
#define WORD_BYTES 18       /* of the subject: encoded, they fit on a line */
#define MAIL_LINE_BYTES 900 /* SMTP allows 998 */

/* --- the text --- */

static void write_time(FILE *f, const char *title, int64_t ms)
{
	if (ms / 1000)
		fprintf(f, "    %s %s\n", title, date_text(DATE_ZONE, (uint64_t)ms));
}

static void write_event(FILE *f, const struct notify_event *event)
{
	const int64_t returns = event->returns;

	fprintf(f, "%s: %s\n%s", subject_label(event), event->text, event->report ? event->report : "");
	write_time(f, "since:", event->began_ms);
	if (event->event == EVENT_ENDED)
		write_time(f, "until:", event->ended_ms);
	if (event->reminder)
		fputs("    it still lasts; this is a reminder\n", f);
	if (returns)
		fprintf(f, "    it went and came back %" PRId64 " time%s\n", returns, returns == 1 ? "" : "s");
	if (event->event == EVENT_BEGAN && *event->remedy)
		fprintf(f, "    to do: %s\n", event->remedy);
	fputc('\n', f);
}

/* So that an end does not read as if all were well. */
static void write_others(FILE *f, const struct notify_event_list *events,
                         const struct tracked_problem_list *problems)
{
	unsigned n = 0;

	FOR_EACH_IN(problem, problems) {
		const struct notify_event *e = MAP_FIND(events, problem->key);

		/* One may have returned while the message of its end was waiting. */
		if ((problem->there || problem->hidden) && (!e || e->event == EVENT_ENDED) && n++ < LISTED_MAX)
			fprintf(f, "%s    %s: %s%s\n", n == 1 ? "Other problems now:\n" : "",
			        severity_name(problem->severity), problem->text,
			        problem->hidden ? " (as last seen)" : "");
	}
	if (n > LISTED_MAX)
		fprintf(f, "    and %u more\n", n - LISTED_MAX);
	fputs(n ? "\n" : "No other problem is known.\n\n", f);
}

/* Notices cause no message, but who reads of a dead disk has to know whether the cluster helps itself. */
static void write_rebuilds(FILE *f, const struct cluster_status *status)
{
	char line[MAIL_LINE_BYTES];

	FOR_EACH_IN(p, &status->checks) {
		if (p->code != PROBLEM_REBUILD_WAITS && p->code != PROBLEM_REBUILD_HELD)
			continue;
		fprintf(f, "notice: %s\n", text_escape(line, sizeof(line), p->text));
		fprintf(f, "    %s\n\n", text_escape(line, sizeof(line), p->remedy));
	}
}

struct notify_message message_make(const char *cluster, const char *host,
                                   const struct notify_event_list *events,
                                   const struct tracked_problem_list *problems,
                                   const struct cluster_status *status)
{
	struct notify_message message = {.events = subject_sort(events)};
	const struct notify_event_list *list = &message.events;
	char name[NAME_BYTES], machine[NAME_BYTES], *text;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	CHECK(f);
	text_escape(name, sizeof(name), cluster);
	text_escape(machine, sizeof(machine), host);
	for (size_t i = 0; i < list->n && i < LISTED_MAX; i++)
		write_event(f, list->at[i]);
	if (list->n > LISTED_MAX)
		fprintf(f, "and %zu more\n\n", list->n - LISTED_MAX);
	if (status)
		write_rebuilds(f, status);
	write_others(f, events, problems);
	fprintf(f, "Sent by %s, of the cluster %s. distcloud status shows the present state.\n", machine, name);
	CHECK(fclose(f) == 0);
	message.cluster = arena_text(ctl_arena(), name);
	message.host = arena_text(ctl_arena(), machine);
	message.subject = subject_of(name, list, problems);
	message.text = arena_text(ctl_arena(), text);
	free(text);
	return message;
}

/* --- as a mail --- */

/* How many of the `len` bytes are whole characters, and no more than `max`. */
static size_t whole(const char *text, size_t len, size_t max)
{
	if (len <= max)
		return len;
	while ((text[max] & 0xc0) == 0x80)
		max--;
	return max;
}

static bool is_plain(const char *text)
{
	for (const char *p = text; *p; p++)
		if (*p < ' ' || *p > '~')
			return false;
	return !strstr(text, "=?"); /* a reader would decode what follows */
}

/* RFC 2047. */
static void write_subject(FILE *f, const char *text)
{
	if (is_plain(text)) {
		fprintf(f, "Subject: %s\n", text);
		return;
	}
	fputs("Subject:", f);
	while (*text) {
		fputs(" =?UTF-8?Q?", f);
		for (size_t n = whole(text, strlen(text), WORD_BYTES); n > 0; n--, text++)
			fprintf(f, *text >= 'a' && *text <= 'z' ? "%c" : "=%02X", (uint8_t)*text);
		fputs("?=\n", f);
	}
}

static void write_body(FILE *f, const char *text)
{
	while (*text) {
		const size_t len = strcspn(text, "\n"), n = whole(text, len, MAIL_LINE_BYTES);

		fprintf(f, "%.*s\n%s", (int)n, text, n < len ? "        " : "");
		text += n + (text[n] == '\n');
	}
}

/* sendmail adds From, Date and Message-ID, as this machine's mail is set up. Not each adds a domain to a bare
 * name in To, and relays refuse such a header. */
const char *message_mail(const struct notify_message *message, const char *address)
{
	char *text, *mail;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	CHECK(f);
	fprintf(f, "To: %s\n", strchr(address, '@') ? address : "undisclosed-recipients:;");
	write_subject(f, message->subject);
	fputs("Auto-Submitted: auto-generated\nMIME-Version: 1.0\nContent-Type: text/plain; charset=UTF-8\n"
	      "Content-Transfer-Encoding: 8bit\n\n",
	      f);
	write_body(f, message->text);
	CHECK(fclose(f) == 0);
	mail = arena_text(ctl_arena(), text);
	free(text);
	return mail;
}
