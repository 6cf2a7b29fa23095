/* check --network: what lies between this machine and the others, and what follows from it.
 *
 * This machine's servers need not run or exist: the check listens on their ports in their place. It leaves
 * nothing behind, here or in the cluster. Where TLS is demanded it needs an administrator's certificate. */
#pragma once

#include "common/tls/keyring.h"
#include "cli/output/check_report.h"
#include "cli/rpc/rpc.h"

#define NETWORK_SITE_BYTES 64

struct network_server { /* a core or hint server: nobody dials an access server */
	server_id_t id;                /* of an own one, 0: it has none yet */
	enum server_kind kind;
	char addr[ADDR_TEXT_MAX];      /* what others dial */
	/* of another machine: */
	char site[NETWORK_SITE_BYTES];
	bool down;                     /* the cluster misses it, too: only a warning */
	/* of this machine: */
	char listen[ADDR_TEXT_MAX];
	char directory[CONFIG_PATH_MAX]; /* if it is missing, the nearest one above it is measured */
};

struct network_plan {
	uint64_t cluster;
	const char *config_path;       /* for messages */
	const struct keyring *keys;    /* NULL: none */
	char site[NETWORK_SITE_BYTES]; /* of this machine; "": none */
	char from[ADDR_TEXT_MAX];      /* the IP address that its servers dial from; "": any */
	bool direct;                   /* the cluster's policy: core servers forward nothing */
	unsigned owns, others;
	struct network_server *own, *other;
};

/* The whole check, for the machine that c->config_path describes. It asks the leader who the others are.
 * CTL_FAILED: a port or a disk cannot be used. CTL_DEGRADED: loss, a wrong clock or MTU, slowness. */
enum ctl_exit ctl_check_network(struct ctl *c, const char *unused);

/* --- the same in steps, for a machine whose configuration is not written yet. A plan begins zeroed --- */
/* A server as config_load_server() or config_parse() gives it, of any kind. Sets `site` and `from`. */
void network_plan_add_own(struct network_plan *p, const struct config *server);
/* The servers of the leader's status, without the own ones: so add those first. */
void network_plan_add_servers(struct network_plan *p, const struct server_list *servers);
void network_plan_add_other(struct network_plan *p, const struct network_server *s);
void network_plan_fini(struct network_plan *p);
/* Measures, prints and adds "network" to the report, between report_begin() and report_end(). Without others it
 * checks only that the ports are free, and the disks. It takes a few seconds. */
void network_check(const struct network_plan *p, struct report *r);
