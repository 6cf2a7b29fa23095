/* The one definition of a problem: a row of table.h. A cluster is healthy if it has none of the severities
 * "error" and "critical". Pure.
 *
 * Whoever finds one adds it to a status, which is JSON:
 *
 *   "checks"    [{"code", "severity", "text", "remedy", "culprit", "server"}]: all of them, as people see them
 *   "problems"  those that make the cluster unhealthy, with "about", "host", "peer", "ino" and "site" as well.
 *               There is one for each server that is down, also where "checks" has one for its machine
 *   "warnings", "notices"  the others, each as one sentence
 *   "health"    "healthy", or "degraded: " and the texts */
#pragma once

#include <jansson.h>

#include "common/base/types.h"
#include "hint-server/problems/table.h"

#define HEALTH_DEGRADED "degraded: "
#define EVENT_SHOWN_MINUTES (24 * 60) /* the warning of something that is over */

enum severity { SEVERITY_NOTICE, SEVERITY_WARNING, SEVERITY_ERROR, SEVERITY_CRITICAL };

/* What a problem endangers. `distcloud server ok-to-stop` goes by it, also that of earlier releases. */
enum problem_about {
	ABOUT_NOTHING,   /* it never stands in "problems" */
	ABOUT_VOTES,     /* the vote of that hint server does not count */
	ABOUT_DATA,      /* some replicas cannot be used */
	ABOUT_ACCESS,    /* programs on one access server */
	ABOUT_SERVER,    /* one of these three, by the kind of the server */
	ABOUT_SPACE,
	ABOUT_PLACEMENT, /* it lasts until somebody adds servers or moves files */
	ABOUT_PROJECT,   /* in the status that a project's member gets */
};

enum problem_code {
#define X(name, code, severity, about, text, remedy) PROBLEM_##name,
	PROBLEMS(X)
#undef X
};

/* One case of a row. The comments name the fields of its text and remedy that each member fills. A remedy is
 * a label of a metric, so it must not have a field that changes while the problem lasts. */
struct problem {
	enum problem_code code;
	/* The culprit; 0: no single one. {id}; {server}: "core server 21 on alpha"; {host}: its machine;
	 * {retire}: the command that takes it out of the cluster. */
	server_id_t server;
	const char *kind;   /* "core", "access" or "hint", if the status may not list the server */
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

/* Servers are named by the status' "servers", so add those first. */
void problem_add(json_t *status, const struct problem *p);
#define PROBLEM_ADD(status, name, ...) \
	problem_add(status, &(const struct problem){.code = PROBLEM_##name, __VA_ARGS__})

void problems_begin(json_t *status); /* gives it the lists that it lacks, and "health" */
json_t *problem_check(const json_t *status, const struct problem *p); /* a new entry for "checks" */
bool problem_is(const json_t *check, enum problem_code code);
const char *problem_code_name(enum problem_code code);
enum severity problem_severity(const json_t *check);
const char *severity_name(enum severity s);
const json_t *problem_server(const json_t *status, uint64_t id); /* its entry of "servers"; NULL: none */
void problems_sum_up(json_t *status); /* sets "health" after "checks" was changed directly */

/* --- certs.c --- */
/* A row is {"id", "state" and "generation" of its certificate in the catalog, "vote", "tls": what that server
 * says of its keys, if it answers}. */
void problems_of_certs(json_t *status, const json_t *rows);
char *problem_cert_lack(const json_t *row); /* NULL, or what follows the server's name; mem_free() it */

/* --- merge.c --- */
/* Replaces the checks of servers that are down by one for their site or machine, if all of its servers are. */
void problems_merge(json_t *status);

/* --- servers.c --- */
/* Adds the warnings that follow from what the servers say of themselves, which their entries have as "keeper",
 * "unreached_hints", "up_seconds", "site_configured" and "http_any_name". */
void problems_of_servers(json_t *status);
