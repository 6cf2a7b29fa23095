/* Texts come escaped (watch.c), so a file's name can neither begin a line nor add a header. */
#include "cli/notify/message.h"

#include "cli/base/times.h"
#include "common/base/mem.h"
#include "common/base/text.h"

#include <stdio.h>
#include <stdlib.h>

#define LISTED_MAX 100u /* in the text */
#define SUBJECT_BYTES 160
#define NAME_BYTES 256
#define WORD_BYTES 18       /* of the subject: encoded, they fit on a line */
#define MAIL_LINE_BYTES 900 /* SMTP allows 998 */

/* The most severe begin comes first. */
static unsigned place_of(const json_t *event)
{
	const unsigned severity = SEVERITY_CRITICAL - MAX(notify_severity(event), SEVERITY_WARNING);

	return ctl_is(event, "event", "began")       ? severity
	       : ctl_is(event, "event", EVENT_ENDED) ? 3 + severity
	                                             : 6;
}

static json_t *sorted(const json_t *events)
{
	json_t *list = json_array(), *event;
	const char *key;

	for (unsigned place = 0; place <= 6; place++) {
		json_object_foreach((json_t *)events, key, event) {
			json_t *shown = place_of(event) == place ? json_deep_copy(event) : NULL;

			(void)json_object_del(shown, "after");
			(void)json_object_del(shown, "queued");
			(void)json_array_append_new(list, shown);
		}
	}
	return list;
}

static const char *label_of(const json_t *event)
{
	return ctl_text(event, ctl_is(event, "event", "began") ? "severity" : "event");
}

static json_t *subject_of(const char *cluster, const json_t *list)
{
	const json_t *first = json_array_get(list, 0);
	char text[SUBJECT_BYTES], more[40] = "";

	text_escape(text, sizeof(text), ctl_text(first, "text"));
	if (json_array_size(list) > 1)
		snprintf(more, sizeof(more), " (and %zu more)", json_array_size(list) - 1);
	return json_sprintf("[%s] %s: %s%s%s", *cluster ? cluster : "distcloud", label_of(first), text,
	                    strlen(text) < strlen(ctl_text(first, "text")) ? "..." : "", more);
}

/* --- the text --- */

static void write_time(FILE *f, const char *title, const json_t *event, const char *key)
{
	const int64_t ms = notify_number(event, key);

	if (ms / 1000)
		fprintf(f, "    %s %s\n", title, date_text(DATE_ZONE, (uint64_t)ms));
}

static void write_event(FILE *f, const json_t *event)
{
	const int64_t returns = notify_number(event, "returns");

	fprintf(f, "%s: %s\n%s", label_of(event), ctl_text(event, "text"), ctl_text(event, "report"));
	write_time(f, "since:", event, "began_ms");
	if (ctl_is(event, "event", EVENT_ENDED))
		write_time(f, "until:", event, "ended_ms");
	if (returns)
		fprintf(f, "    it went and came back %" PRId64 " time%s\n", returns, returns == 1 ? "" : "s");
	if (ctl_is(event, "event", "began") && *ctl_text(event, "remedy"))
		fprintf(f, "    to do: %s\n", ctl_text(event, "remedy"));
	fputc('\n', f);
}

/* So that an end does not read as if all were well. */
static void write_others(FILE *f, const json_t *events, const json_t *problems)
{
	json_t *problem;
	const char *key;
	unsigned n = 0;

	json_object_foreach((json_t *)problems, key, problem)
		if (notify_flag(problem, "there") && !json_object_get(events, key) && n++ < LISTED_MAX)
			fprintf(f, "%s    %s: %s\n", n == 1 ? "Other problems now:\n" : "",
			        ctl_text(problem, "severity"), ctl_text(problem, "text"));
	if (n > LISTED_MAX)
		fprintf(f, "    and %u more\n", n - LISTED_MAX);
	fputs(n ? "\n" : "No other problem is known.\n\n", f);
}

json_t *message_make(const char *cluster, const char *host, const json_t *events, const json_t *problems)
{
	json_t *list = sorted(events), *message;
	char name[NAME_BYTES], machine[NAME_BYTES], *text;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	CHECK(f);
	text_escape(name, sizeof(name), cluster);
	text_escape(machine, sizeof(machine), host);
	for (size_t i = 0; i < json_array_size(list) && i < LISTED_MAX; i++)
		write_event(f, json_array_get(list, i));
	if (json_array_size(list) > LISTED_MAX)
		fprintf(f, "and %zu more\n\n", json_array_size(list) - LISTED_MAX);
	write_others(f, events, problems);
	fprintf(f, "Sent by %s, of the cluster %s. distcloud status shows the present state.\n", machine, name);
	CHECK(fclose(f) == 0);
	message = json_pack("{s:s, s:s, s:o, s:s, s:o}", "cluster", name, "host", machine, "subject",
	                    subject_of(name, list), "text", text, "events", list);
	CHECK(message);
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

/* sendmail adds From, Date and Message-ID, as this machine's mail is set up. */
char *message_mail(const json_t *message, const json_t *addresses)
{
	char *text, *mail;
	size_t len, i;
	FILE *f = open_memstream(&text, &len);
	json_t *one;

	CHECK(f);
	json_array_foreach(addresses, i, one)
		fprintf(f, "%s %s", i ? ",\n" : "To:", json_string_value(one));
	fputc('\n', f);
	write_subject(f, ctl_text(message, "subject"));
	fputs("Auto-Submitted: auto-generated\nMIME-Version: 1.0\nContent-Type: text/plain; charset=UTF-8\n"
	      "Content-Transfer-Encoding: 8bit\n\n",
	      f);
	write_body(f, ctl_text(message, "text"));
	CHECK(fclose(f) == 0);
	mail = mem_dup(text, len + 1);
	free(text);
	return mail;
}
