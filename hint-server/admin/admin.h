/* The operator's commands: a verb and JSON in, JSON out. The table of verbs is in admin.c.
 *
 * Owns h->admin and h->leader->admin. Reads every room, and only the entry points call it. A verb that changes
 * something calls order_propose(), and its answer then waits until the log has applied that. hint.h declares
 * the commands that the simulator calls directly. */
#pragma once

#include "hint-server/quorum/node/node.h"

struct admin_state {
	bool (*find_report)(void *ctx, server_id_t id, struct hint_report *out); /* may be NULL */
	void *reports;
};

struct admin_term {
	struct order *orders;           /* waiting to be applied */
	struct order *current;          /* the one whose message is being read */
	struct purge {                  /* purge.c */
		project_t number;
		struct project_cursor at;
		nsec_t due;
	} purge;
	nsec_t members_due;             /* the next look for sessions of removed projects */
};

/* --- admin.c --- */
void admin_recv(struct hint *h, const struct msg *m);
void order_applied(struct hint *h, struct order *o, enum status status);
void orders_run(struct hint *h);                         /* answers those whose round is confirmed */
void orders_drop(struct hint *h, bool tell);             /* the term ends; tell: answer NOT_LEADER */

/* --- purge.c --- */
nsec_t purge_tick(struct hint *h, nsec_t now);           /* ends the files and sessions of removed projects */
