/* The one definition of health: a cluster is healthy if this finds no problem.
 *
 * A problem is something that somebody has to mend, or that makes the next failure cost more than the
 * cluster's shape allows. What is by design, or only worth knowing, is a notice. */
#pragma once

#include "hint-server/quorum/hint.h"

#define FILES_COUNTED_MAX 20000u /* at 2 us each, while others wait */

/* What a problem endangers. `distcloud server ok-to-stop` goes by it. */
enum health_about {
	ABOUT_VOTES,     /* the vote of that hint server does not count */
	ABOUT_DATA,      /* some replicas cannot be used */
	ABOUT_ACCESS,    /* programs on one access server */
	ABOUT_SPACE,
	ABOUT_PLACEMENT, /* it lasts until somebody adds servers or moves files */
};

struct problem {
	enum health_about about;
	server_id_t server;  /* the culprit; 0: no single one */
	server_id_t peer;    /* a second one that is involved; 0: none */
	uint64_t ino;        /* a file that is concerned; 0: none in particular */
	const char *site;    /* files depend on this one alone; NULL: it is not about that */
	const char *remedy;
};

/* Appends {"text", "remedy", "about", "server", "peer", "ino", "site"} to the list. The text names the
 * culprit. */
void health_add(json_t *problems, const struct problem *p, const char *fmt, ...) PRINTF(3, 4);
/* Adds "health", "problems" and "notices" to a status that has its "files". Looks at so many inodes.
 * With fewer than FILES_COUNTED_MAX it sets "partial" in "files" while it may have missed a problem. */
void health_judge(struct hint *h, json_t *status, unsigned files_max);

/* --- health_data.c --- */
/* Space, sites and files; adds "crowded" to the status' "files". */
void health_judge_data(struct hint *h, json_t *files, json_t *problems, unsigned files_max);
bool health_serves(const char *state); /* of hint_server_state() */
