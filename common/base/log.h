/* The log: events an operator acts on, one line each on standard error.
 *
 * A line is: time, level, server, key, text. Keys are stable names such as "net.bad_frame", for
 * searching and alarms. Repeated lines of one key are limited to 10 a second; what was left out
 * is counted in the next line. The text is escaped (text.h), so names in it may have any bytes.
 * Where standard error is the journal, a line begins with its priority.
 * Servers log; protocol cores trace instead (trace.h). */
#pragma once

#include "common/base/base.h"

enum log_level { LOG_ERROR, LOG_WARN, LOG_INFO, LOG_DEBUG };

void log_init(const char *who, enum log_level up_to);
MUST_CHECK int log_level_parse(const char *text, enum log_level *out); /* -EINVAL */
void log_line(enum log_level level, const char *key, const char *fmt, ...) PRINTF(3, 4);
/* A line of the audit log, which neither the level nor the limit leaves out (trap U1). */
void log_audit(const char *key, const char *text);
/* An escaped line without time, key or limit: why a program fails, or what a library says. */
void log_plain(enum log_level level, const char *fmt, ...) PRINTF(2, 3);
void log_trace(void); /* the calling thread's trace ring */

/* From now on lines that standard error does not take are queued, and dropped if they become too many.
 * The program's exit waits a few seconds for them. Called once. */
void log_never_block(void);
/* Writes what is queued. The caller then writes its last lines to stderr and aborts; if nobody reads
 * them, the program aborts in a few seconds all the same. */
void log_before_abort(void);

struct log_counts {
	uint64_t lines[LOG_DEBUG + 1]; /* logged, by level */
	uint64_t left_out;             /* of all keys, since the start */
	uint64_t dropped;              /* standard error did not take them */
	uint64_t queued;               /* it has not taken them yet */
};
void log_get_counts(struct log_counts *out);

#define log_error(key, ...) log_line(LOG_ERROR, key, __VA_ARGS__)
#define log_warn(key, ...) log_line(LOG_WARN, key, __VA_ARGS__)
#define log_info(key, ...) log_line(LOG_INFO, key, __VA_ARGS__)
#define log_debug(key, ...) log_line(LOG_DEBUG, key, __VA_ARGS__)
