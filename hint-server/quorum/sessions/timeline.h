/* Refuses servers that have seen another catalog, or a later state of this one (trap A16). */
#pragma once

#include <jansson.h>

#include "common/wire/msg.h"

#define TIMELINE_REFUSED_MAX 64

struct hint;

struct timeline {
	bool continued; /* this process has seen the log grow under a running leader */
	nsec_t core_refused_until;
	struct {        /* on the leader, for the status */
		server_id_t server;
		uint8_t kind;
		enum status why;
		nsec_t at;
	} refused[TIMELINE_REFUSED_MAX];
};

uint64_t timeline_new_id(const struct hint *h);
void timeline_applied(struct hint *h, uint64_t term); /* a command of that term was applied */
void timeline_lead(struct hint *h);                   /* this leader has become ready */
bool timeline_pending(const struct hint *h);          /* ... and its timeline is not applied yet */

/* OK, OTHER_CATALOG or OLDER_CATALOG. A refusal counts only if a majority has confirmed this leader since the
 * message arrived: one that was replaced is behind, too. */
enum status timeline_judge_opening(struct hint *h, const struct msg_op_session *op);
enum status timeline_judge_beat(struct hint *h, server_id_t server, const struct msg_heartbeat *hb);
/* True if requests of the session have to wait until it is known who accepts this catalog. */
bool timeline_holds_back(struct hint *h, session_id_t session);

void timeline_note_refused(struct hint *h, server_id_t server, uint8_t kind, enum status why);
bool timeline_refuses(const struct hint *h, server_id_t server); /* it was refused a moment ago */
void timeline_add_problems(const struct hint *h, json_t *problems); /* health.h */
