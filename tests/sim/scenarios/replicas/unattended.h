/* What the scenarios of automatic rebuilds are written with. Each step stops the schedule if it fails. */
#pragma once

#include "hint-server/catalog/rebuild.h"
#include "common/admin/status/status.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/checks/check_rebuilds.h"
#include "tests/sim/scenarios/local/steps.h"

#define AFTER_S 8 /* the policy's time */
#define AFTER (AFTER_S * NSEC_SEC)
#define TOO_LONG (AFTER + 5 * NSEC_SEC) /* a rebuild that may begin has begun by then */
#define GUESTS 2

struct unattended {
	struct cluster *c;
	struct check_rebuilds check;
	bool guests; /* write all the time, each to the file of its number */
	struct client *guest[GUESTS];
	nsec_t write_at;
};

void unattended_policy(struct unattended *u, enum policy_time which, uint32_t seconds);
void unattended_begin(struct unattended *u, struct cluster *c); /* in a cluster that runs; turns rebuilds on */
void unattended_pass(struct unattended *u, nsec_t time);
struct node *unattended_leader(struct unattended *u); /* waits for one that is ready */
void unattended_change_leader(struct unattended *u);
/* Waits until the server's flags in the catalog, as far as `mask` goes, are `flags`. */
void unattended_await(struct unattended *u, server_id_t core, unsigned mask, unsigned flags, const char *what);
/* The status has to have that problem of the server, or of any with 0, and these words in its text. */
void unattended_says(struct unattended *u, enum problem_code code, server_id_t core, const char *words);
/* No rebuild begins for TOO_LONG, and the status gives these words as the reason. */
void unattended_refuses(struct unattended *u, enum problem_code code, const char *words);
void unattended_rebuilds(struct unattended *u, server_id_t core); /* to the end */
void unattended_takes_back(struct unattended *u, server_id_t core); /* starts it */
