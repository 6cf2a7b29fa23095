/* What the scenarios of local durability are written with. The guest (vm.h) begins in site 1, its home. Each
 * step stops the schedule if it does not go as the story needs. */
#pragma once

#include "tests/sim/clients/vm.h"
#include "tests/sim/operators/takeover.h"
#include "tests/sim/scenarios/scenarios.h"

#define HALF_TRIP (10 * NSEC_MSEC)
#define LAG NSEC_SEC
#define A_WHILE (200 * NSEC_MSEC) /* for all that can arrive */

/* Installs the guest, and gives it the setting. */
void home_install(struct cluster *c, nsec_t lag, unsigned takeover_s);
/* The same in a new cluster; all of its disks have a log, and that is flushed. */
void home_start(struct cluster *c, nsec_t lag, unsigned takeover_s);
void home_set(struct cluster *c, nsec_t lag, unsigned takeover_s);
void home_warm(struct cluster *c, uint32_t file); /* commits until one returns without another site */
void home_warm_all(struct cluster *c);
bool home_has_logs(struct cluster *c);            /* or nobody leads */
/* Heals all, and starts the guest once more; a takeover only if `disk_lost`. Then the logs have to go, and the
 * replicas to become equal. */
void home_end(struct cluster *c, bool disk_lost);
void home_finish(struct cluster *c, bool disk_lost); /* the same, without stage_end() */

void must(struct cluster *c, bool ok, const char *what);
void commit(struct cluster *c, uint32_t file, uint32_t unit); /* it returns without another site */
void commit_at_home(struct cluster *c);                       /* to disk 0, which sends nothing away any more */
void power(struct cluster *c, unsigned site, bool on);
void take_over(struct cluster *c);
void starts(struct cluster *c, unsigned site);                /* the guest, without a takeover */
void starts_by_takeover(struct cluster *c, unsigned site);    /* ... or only after one, which drops something */
void waits(struct cluster *c, unsigned site);                 /* it begins to start */
void rot_logs(struct cluster *c, unsigned site);
void give_up_rotten_logs(struct cluster *c); /* those without a home, after a takeover or a restore */
server_id_t replica_of(struct cluster *c, uint32_t file, uint64_t block, unsigned site); /* 0: none */

/* --- writes and copies that do not arrive --- */

enum part { BLOCK_0 = 1, BLOCK_1 = 2, DATA = 7, LOG = 8, ATTR = 16, ALL_PARTS = 31 };
enum sites { AWAY = 1 << 2 | 1 << 3, ANYWHERE = AWAY | 1 << 1 };

struct withheld {
	uint32_t file;
	unsigned parts, sites;
	uint32_t unit; /* only writes that begin there; 0: all */
	bool but_intents, but_writes;
};

void withhold(struct withheld w);
void withhold_nothing(void);
