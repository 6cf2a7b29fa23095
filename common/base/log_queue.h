/* Standard error behind a queue and a thread, so that a reader that stops, or a disk that hangs, stops
 * no server. For log_sys.c alone; any thread may call. */
#pragma once

#include "common/base/base.h"

#define LOG_QUEUE_BYTES (64u << 10) /* with more, the oldest lines are dropped */

/* Starts the thread; before that, log_queue_put() writes by itself. `resumed` is called by the thread
 * when it has caught up after dropping lines, with their number. */
void log_queue_start(void (*resumed)(uint64_t dropped));
bool log_queue_started(void);

/* Whole lines, which are written or dropped together. If nothing else is queued it waits some
 * milliseconds at most for them to be written: then a kill or a crash loses no line. */
void log_queue_put(const char *lines, size_t len);

/* Waits until all is written, but no longer than `patience`. */
void log_queue_flush(nsec_t patience);

/* Lines that were dropped or could not be written since the start, and lines that are not written yet. */
void log_queue_counts(uint64_t *dropped, uint64_t *queued);
