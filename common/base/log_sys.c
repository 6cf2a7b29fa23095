#include "common/base/log.h"
#include "common/base/clock.h"
#include "common/base/log_queue.h"
#include "common/base/text.h"
#include "common/base/trace.h"

#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define KEYS_MAX 128
#define LINES_PER_SECOND 10
#define TEXT_BYTES 1024
#define LINE_BYTES PIPE_BUF /* lines of several servers in one pipe do not mix */
#define FRAME_BYTES 256     /* of a line, for all but its text */
#define LAST_LINES_SECONDS 3

struct key_rate {
	const char *key;
	nsec_t since;
	unsigned lines;
	unsigned left_out;
};

static const char *const level_name[] = {"error", "warn", "info", "debug"};
static const char *const journal_priority[] = {"<3>", "<4>", "<6>", "<7>"}; /* sd-daemon(3) */
static bool to_journal;
static char server_name[64] = "distcloud";
static enum log_level level_max = LOG_INFO;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* lines come from several threads */
static struct key_rate rates[KEYS_MAX];
static struct log_counts counts;

/* The variable alone says nothing: a process inherits it also where its standard error is redirected. */
static bool stderr_is_journal(void)
{
	const char *stream = getenv("JOURNAL_STREAM");
	struct stat st;
	char own[48];

	if (!stream || fstat(STDERR_FILENO, &st) < 0)
		return false;
	snprintf(own, sizeof(own), "%ju:%ju", (uintmax_t)st.st_dev, (uintmax_t)st.st_ino);
	return strcmp(stream, own) == 0;
}

static const char *priority(enum log_level level)
{
	return to_journal ? journal_priority[level] : "";
}

void log_init(const char *who, enum log_level up_to)
{
	to_journal = stderr_is_journal();
	snprintf(server_name, sizeof(server_name), "%s", who);
	level_max = up_to;
}

int log_level_parse(const char *text, enum log_level *out)
{
	for (unsigned i = 0; i < ARRAY_LEN(level_name); i++) {
		if (strcasecmp(text, level_name[i]) == 0) {
			*out = (enum log_level)i;
			return 0;
		}
	}
	return -EINVAL;
}

/* Slot of `key`; the table is small, so an unlucky key shares the last slot. */
static struct key_rate *rate_of(const char *key)
{
	unsigned i = 0;

	while (i < KEYS_MAX - 1 && rates[i].key && strcmp(rates[i].key, key) != 0)
		i++;
	rates[i].key = key;
	return &rates[i];
}

/* Whether this line may be written. *left_out: how many before it were not. */
static bool admit(const char *key, unsigned *left_out)
{
	struct key_rate *r = rate_of(key);
	nsec_t now = clock_boottime();

	*left_out = 0;
	if (now - r->since > NSEC_SEC) {
		*left_out = r->left_out;
		*r = (struct key_rate){.key = key, .since = now};
	}
	if (r->lines >= LINES_PER_SECOND) {
		r->left_out++;
		counts.left_out++;
		return false;
	}
	r->lines++;
	return true;
}

static void put_line(enum log_level level, const char *key, const char *raw, unsigned left_out)
{
	char stamp[32], text[LINE_BYTES - FRAME_BYTES], more[48] = "", line[LINE_BYTES];
	const uint64_t now = (uint64_t)clock_wall();
	const time_t seconds = (time_t)(now / (uint64_t)NSEC_SEC);
	struct tm tm;
	int len;

	gmtime_r(&seconds, &tm);
	strftime(stamp, sizeof(stamp), "%Y-%m-%dT%H:%M:%S", &tm);
	if (left_out > 0)
		snprintf(more, sizeof(more), " (%u such lines left out)", left_out);
	len = snprintf(line, sizeof(line), "%s%s.%03uZ %s %s %.64s: %s%s\n", priority(level), stamp,
	               (unsigned)(now / (uint64_t)NSEC_MSEC % 1000), level_name[level], server_name, key,
	               text_escape(text, sizeof(text), raw), more);
	log_queue_put(line, (size_t)len);
}

void log_line(enum log_level level, const char *key, const char *fmt, ...)
{
	char raw[TEXT_BYTES];
	unsigned left_out;
	bool admitted;
	va_list ap;

	if (level > level_max)
		return;
	pthread_mutex_lock(&lock);
	admitted = admit(key, &left_out);
	counts.lines[level] += admitted;
	pthread_mutex_unlock(&lock);
	if (!admitted)
		return;
	va_start(ap, fmt);
	vsnprintf(raw, sizeof(raw), fmt, ap);
	va_end(ap);
	put_line(level, key, raw, left_out);
}

void log_audit(const char *key, const char *text)
{
	pthread_mutex_lock(&lock);
	counts.lines[LOG_INFO]++;
	pthread_mutex_unlock(&lock);
	put_line(LOG_INFO, key, text, 0);
}

void log_plain(enum log_level level, const char *fmt, ...)
{
	char raw[LINE_BYTES], text[LINE_BYTES - 8], line[LINE_BYTES];
	size_t len;
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(raw, sizeof(raw), fmt, ap);
	va_end(ap);
	len = strlen(raw);
	text_escape_bytes(text, sizeof(text), raw, len - (len > 0 && raw[len - 1] == '\n'));
	log_queue_put(line, (size_t)snprintf(line, sizeof(line), "%s%s\n", priority(level), text));
}

/* As one entry of the queue, since it is larger than all that the queue keeps. */
static void put_lines(enum log_level level, char *text)
{
	char *all = NULL, *rest;
	size_t len = 0;
	FILE *f = open_memstream(&all, &len);

	if (!f)
		return;
	for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest))
		fprintf(f, "%s%s\n", priority(level), line);
	if (fclose(f) == 0 && len > 0)
		log_queue_put(all, len);
	free(all);
}

void log_trace(void)
{
	char *text = NULL;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	if (!f)
		return;
	trace_dump(f);
	if (fclose(f) == 0)
		put_lines(LOG_INFO, text);
	free(text);
}

static void say_dropped(uint64_t lines)
{
	log_warn("log.dropped", "%" PRIu64 " lines were dropped: standard error did not take them", lines);
}

static void flush(void)
{
	log_queue_flush(LAST_LINES_SECONDS * NSEC_SEC);
}

void log_never_block(void)
{
	log_queue_start(say_dropped);
	CHECK(atexit(flush) == 0);
}

static void abort_now(int number UNUSED)
{
	abort();
}

void log_before_abort(void)
{
	if (!log_queue_started())
		return;
	(void)signal(SIGALRM, abort_now);
	alarm(LAST_LINES_SECONDS);
	flush();
}

void log_get_counts(struct log_counts *out)
{
	pthread_mutex_lock(&lock);
	*out = counts;
	pthread_mutex_unlock(&lock);
	log_queue_counts(&out->dropped, &out->queued);
}
