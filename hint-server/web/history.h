/* Throughput and latency of the last hour, day and month, in a round-robin database of fixed size (librrd).
 *
 * A thread of its own does all the I/O, so a disk that hangs does not stop the page. */
#pragma once

#include "hint-server/web/board.h"

struct history;

struct history *history_start(struct board *board, const char *directory);
void history_stop(struct history *h);
/* {"step": seconds, "rows": [[time, bytes read and written a second, mean seconds of a read, a write and a
 * flush]], null for what is unknown}, or {"error"}. mem_free() it. NULL: `span` is not hour, day or month. */
char *history_json(struct history *h, const char *span);
