/* What a new machine becomes: its site, its servers, the text of its configuration, and who votes. Pure. */
#pragma once

#include "cli/setup/options.h"

#define PLAN_CORE_PORT 7100 /* of the first one */
#define PLAN_HINT_PORT 7200
#define PLAN_PAGE_PORT 7280
#define PLAN_WHY_BYTES 256

struct host {
	char name[32];               /* the first part of its host name */
	char address[ADDR_TEXT_MAX]; /* without port */
	char names[2][256];          /* for the page: its whole host name, and the canonical one; or "" */
	struct prefix network;       /* of its interface */
};

struct plan {
	struct config config; /* given: the cluster, its sites and hint servers, and the token's project */
	uint32_t number;      /* given: hint-server/catalog/tokens.h */
	bool name_taken;      /* given: another machine is called like this one */
	server_id_t silent[CONFIG_HINTS_MAX]; /* given: hint servers that the leader does not hear, or 0 */
	const char *page, *nfs; /* as in the options */
	bool new_site;        /* config.own_site is not in the cluster yet */
};

bool plan_is_name(const char *text);
/* Adds the machine to p->config. A hint server at its address is left out: that is of an earlier installation.
 * False, with a sentence, if the cluster has no place for it. */
bool plan_machine(struct plan *p, const struct setup_options *o, const struct host *h,
                  char why[PLAN_WHY_BYTES]);
char *plan_text(const struct plan *p); /* mem_free() it */

struct seat { /* a hint server */
	server_id_t id;
	const char *site;
	bool vote, heard, goes;
	bool chosen; /* to have a vote */
};

/* One vote until there are three hint servers, then three, or as many as the cluster has. They lie in as many
 * sites as possible, and move only for that. */
void plan_votes(struct seat *seat, unsigned n);
