/* DIR/catalog.seen: the newest state of the catalog that this server has seen (trap A16). */
#pragma once

#include <uv.h>

#include "common/session/session.h"

struct server;

struct seen_file {
	struct server *server;       /* NULL: not open */
	int fd;                      /* negative: it could not be opened */
	uint64_t disk;
	struct catalog_seen written; /* or tried in vain */
	nsec_t synced_at;
	bool failed;                 /* the last write, which was logged */

	bool busy;                   /* the rest belongs to a worker thread */
	uv_work_t work;
	struct catalog_seen writing;
	bool sync;
	int rc;
};

/* Returns what the file says of this disk: zeros if nothing. */
struct catalog_seen seen_file_open(struct seen_file *f, struct server *s, uint64_t disk);
/* Writes in the background if it is news; the server is woken afterwards. True once the timeline is durable. */
bool seen_file_keep(struct seen_file *f, struct catalog_seen seen);
/* After the loop has ended. */
void seen_file_close(struct seen_file *f);
