/* What a new machine becomes: its site, its servers, the text of its configuration, and who votes. Pure. */
#pragma once

#include "cli/host/system.h"
#include "cli/setup/options.h"

#define PLAN_CORE_PORT 7100 /* of the first one */
#define PLAN_HINT_PORT 7200
#define PLAN_PAGE_PORT 7280
#define PLAN_WHY_BYTES 256

struct plan {
	struct config config; /* given: the cluster, its sites and hint servers, and the token's project */
	uint32_t number;      /* given: hint-server/catalog/tokens.h */
	bool name_taken;      /* given: another machine is called like this one */
	server_id_t silent[CONFIG_HINTS_MAX]; /* given: hint servers that the leader does not hear, or 0 */
	const char *page, *nfs, *nbd; /* as in the options */
	const char *data_on[SETUP_DISKS_MAX]; /* likewise */
	bool libvirt;
	bool new_site;        /* config.own_site is not in the cluster yet */
	uint16_t enclosing;   /* the site in whose network the new one lies; 0: none */
};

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
