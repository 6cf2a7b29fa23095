/* What the catalog knows of projects: their settings, what they use, and what is lent to their writers. */
#pragma once

#include "common/topology/map.h"
#include "common/wire/msg.h"

#define PROJECT_NETWORKS_MAX 16

struct catalog;

/* Its allowed sites are in the map. For each limit, 0 is none. */
struct catalog_project {
	project_t number;
	char name[PROJECT_NAME_BYTES];
	bool removing;      /* its files are being deleted, and its members have no sessions any more */
	uint64_t nonce;     /* of the order that made it */
	uint64_t quota_pages, files_max;
	uint64_t iops, rate;
	unsigned networks;  /* whose NFS clients get it */
	struct prefix network[PROJECT_NETWORKS_MAX];
};

struct catalog_projects {
	uint32_t last;      /* number */
	uint32_t count, removing;
	uint32_t exports;   /* rises whenever the networks of a project change */
};

/* Of all its inodes but the top directory, deleted ones that are still open included. */
struct project_usage {
	uint64_t pages, files;
	uint64_t in_site[SITES_MAX]; /* [id - 1]: files with a replica there */
};

struct catalog_projects catalog_projects(const struct catalog *c);
bool catalog_project(struct catalog *c, project_t number, struct catalog_project *out);
bool catalog_project_called(struct catalog *c, struct span name, struct catalog_project *out);
bool catalog_project_next(struct catalog *c, project_t after, struct catalog_project *out);
bool catalog_project_lives(struct catalog *c, project_t number); /* true for the default one */
/* As op_project would answer. *other: the project that has one of the networks. */
enum status catalog_can_project(struct catalog *c, const struct msg_op_project *op, project_t *other);
/* A project that would have no allowed core server without that one, or with server 0 without the site. */
project_t catalog_project_needs(struct catalog *c, server_id_t server, uint16_t site);

void catalog_usage(struct catalog *c, project_t number, struct project_usage *out);
uint64_t catalog_lent(struct catalog *c, project_t number); /* pages */
/* The files in each site that is not allowed, added up. */
uint64_t catalog_outside(struct catalog *c, project_t number);
/* True while an access server has ids for new files that an earlier list of sites places (trap J5). */
bool catalog_places_by_old_sites(struct catalog *c, project_t number);

struct project_cursor { /* begin with zeros */
	uint64_t dir, cookie;
};
/* The next name in any directory of the project; it is valid until the next call to the catalog. *full: it is
 * that of a directory with entries. */
bool catalog_project_entry_next(struct catalog *c, project_t number, struct project_cursor *at,
                                struct span *name, bool *full);
