/* The cluster's level on a hint server: which release each server runs, and when the level may rise. */
#pragma once

#include "hint-server/quorum/hint.h"

#define LEVEL_REFUSED_MAX 16

struct level {
	uint8_t voter_knows[HINT_VOTERS_MAX]; /* as last heard; 0: never */
	uint64_t proposed_in;                 /* the term in which this server proposed to raise it */
	struct {
		server_id_t server;
		nsec_t at;
	} refused[LEVEL_REFUSED_MAX];         /* servers that came with an older release, and when last */
};

/* Takes the level from the catalog, which has changed. */
void level_follow(struct hint *h);
/* False: the message is dropped. Its source is too old for the cluster, or it is a request in a form that
 * the log may not have yet. */
bool level_admits(const struct hint *h, const struct msg *m);
/* On the leader: raises the level of a cluster that has never been used. True until that is applied; no
 * session is given meanwhile. */
bool level_start_new(struct hint *h);
/* The verb "upgrade-finish" -> {"changed": bool, "level"}. */
json_t *level_run_finish(void *ctx, const json_t *args, enum status *status);
/* Adds "level", and a warning for each server that is refused as too old. */
void level_add_status(const struct hint *h, json_t *root, json_t *warnings);
