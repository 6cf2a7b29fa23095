/* The file `incidents`: the slots of the journal (monitor/journal.h). It is read at the start. Changed slots
 * are written by libuv's threads, one at a time, so a slow disk delays nothing else.
 *
 * The file's modification time tells the next process until when this one ran. */
#pragma once

#include <uv.h>

#include "hint-server/monitor/journal.h"

struct incidents_file {
	struct journal journal;
	uv_loop_t *loop;
	char *path;
	uint8_t *changed[JOURNAL_SLOTS]; /* bytes that are still to be written */
	uint64_t ran_until_ms;           /* the previous process, since 1970; 0: unknown */
	nsec_t touch_at;                 /* 0: it has not been touched yet */
	uv_work_t work;
	bool working;                    /* a thread does */
	uint8_t *writing;                /* NULL: it only touches the file */
	unsigned slot;
	int rc;
	bool failing, slot_failed;       /* anything; the last write of a slot */
};

void incidents_open(struct incidents_file *f, uv_loop_t *loop, const char *directory);
void incidents_touch(struct incidents_file *f, nsec_t now); /* does so every few seconds */
void incidents_close(struct incidents_file *f); /* after the loop has ended */
