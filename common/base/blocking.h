/* A call that may block for long, such as a name lookup, in a thread of its own. Nobody waits for that thread:
 * its owner polls, and may lose interest or exit at any time. A worker pool would not do, since calls that hang
 * would keep others waiting, and the process from ending. */
#pragma once

#include "common/base/base.h"

struct blocking;

/* Calls run() with a copy of `data`, which is all that it may touch. NULL: the system gives no thread. */
struct blocking *blocking_start(void (*run)(void *data), const void *data, size_t bytes);
const void *blocking_result(const struct blocking *b); /* that copy; NULL until run() has returned */
void blocking_free(struct blocking *b);                /* also while it runs; may be NULL */
