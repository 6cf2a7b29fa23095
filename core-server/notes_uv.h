/* DIR/catalog.notes: written in the background. A server that cannot write it warns, and serves. */
#pragma once

#include <uv.h>

#include "core-server/notes.h"

struct server;

struct notes_file {
	struct notes notes;
	struct server *server;
	nsec_t retry_at;
	bool failed;    /* the last write, which was logged */
	bool full;      /* ... for lack of space */

	uint8_t *bytes; /* not NULL: these, and the rest, belong to a worker thread */
	size_t len;
	uv_work_t work;
	int rc;
};

void notes_file_open(struct notes_file *f, struct server *s); /* once s->identity is set */
nsec_t notes_file_tick(struct notes_file *f, uint64_t newest_map, nsec_t now);
