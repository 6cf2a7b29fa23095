/* The one definition of a problem: a row of table.h. A cluster is healthy if it has none of the severities
 * "error" and "critical". Pure.
 *
 * Whoever finds one adds it to the lists of a status (status.h). */
#pragma once

#include "common/admin/status/status.h"

#define EVENT_SHOWN_MINUTES (24 * 60) /* the warning of something that is over */

/* One case of a row. The comments name the fields of its text and remedy that each member fills. A remedy is
 * a label of a metric, so it must not have a field that changes while the problem lasts. */
struct problem {
	enum problem_code code;
	/* The culprit; 0: no single one. {id}; {server}: "core server 21 on alpha"; {host}: its machine;
	 * {retire}: the command that takes it out of the cluster. */
	server_id_t server;
	enum server_kind kind; /* if the status may not list the server */
	const char *host;   /* {host}, if there is no single server */
	server_id_t member; /* not 0: that name is ambiguous, so a remedy names this server of the machine */
	unsigned more;      /* {more}: " and 2 more"; {or_more}: " or more". Nothing if it is 0 */
	server_id_t peer;   /* {peer}: a second server that is involved; 0: none */
	uint64_t ino;       /* a file that is concerned; 0: none in particular */
	const char *site;   /* {site}. In "problems" it means that files depend on this site alone */
	const char *name;   /* {name}: a path, project, site or address; the culprit if there is no server */
	const char *other;  /* {other} */
	uint64_t n;         /* {n}; it also chooses between {singular|plural} */
	const char *detail; /* {detail} */
};

/* Servers are named by the status' servers, so add those first. */
void problem_add(struct cluster_status *status, const struct problem *p);
#define PROBLEM_ADD(status, name, ...) \
	problem_add(status, &(const struct problem){.code = PROBLEM_##name, __VA_ARGS__})

void problems_begin(struct cluster_status *status); /* gives it the lists that it lacks, and a health */
/* A new entry for `checks`, which is in no list yet. */
struct status_problem *problem_check(struct cluster_status *status, const struct problem *p);
void problems_sum_up(struct cluster_status *status); /* sets the health after `checks` was changed directly */

/* --- certs.c --- */
void problems_of_certs(struct cluster_status *status, const struct status_cert_list *certs);
/* NULL, or what follows the server's name; mem_free() it. */
char *problem_cert_lack(const struct status_cert *cert);

/* --- merge.c --- */
/* Replaces the checks of servers that are down by one for their site or machine, if all of its servers are. */
void problems_merge(struct cluster_status *status);

/* --- servers.c --- */
/* Adds the warnings that follow from what the servers say of themselves. */
void problems_of_servers(struct cluster_status *status);
