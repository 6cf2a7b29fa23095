/* Keeps the last images of the catalog beside the data, so that they survive whatever the data survives. */
#pragma once

#include <uv.h>

#include "common/server/backups.h"
#include "common/wire/msg.h"

struct server;

struct core_backups {
	struct server *server;
	struct backup_stock stock;
	int rc;               /* of the last image that was written */
	nsec_t every;         /* the hint server has one for it so often */
	nsec_t pause;         /* this server's own, after the last image */
	nsec_t due;           /* the next question, or the end of waiting for an answer */
	server_id_t hint;     /* that was asked; 0: no answer is awaited */
	uint64_t id;          /* of that question */
	struct backup image;  /* being fetched; time_ms 0: none */
	uint64_t off;
	nsec_t began;
	nsec_t went_back;     /* the session's end at the first offer of an earlier entry's image; 0: none */

	bool busy;            /* the rest, and `image`, belong to a worker thread */
	uv_work_t work;
	struct backup_writer writer;
	struct slice part;    /* empty: the image is given up */
	struct backup_stock written;
	int written_rc;
};

void core_backups_start(struct core_backups *b, struct server *s);
nsec_t core_backups_tick(struct core_backups *b, nsec_t now);
void core_backups_recv(struct core_backups *b, const struct msg *m); /* MSG_BACKUP_REPLY */
void core_backups_report(const struct core_backups *b, struct figures *f);
void core_backups_close(struct core_backups *b); /* after the loop has ended */
