/* Checker of the drains that the leader begins by itself, against what the simulator knows to be true. Each is
 * of a disk that has been off for the policy's time while its site ran. No other machine is off or being
 * rebuilt, no pause or restore is open, and the site's other disks have room. Only such drains are undone.
 *
 * It knows no cut links, so it is for runs in which servers only lose power. */
#pragma once

#include "tests/sim/world/cluster.h"

struct check_rebuilds {
	struct cluster *c;
	nsec_t looked_at;
	uint64_t applied; /* of the newest catalog that it has seen */
	struct seen_disk {
		nsec_t off, on; /* `off` is a sum, and begins anew once it has been on for a while */
		uint64_t used;  /* when it last ran */
		uint8_t flags;  /* in the catalog */
	} disk[NODES_MAX];
	server_id_t undrained; /* by the operator */
	unsigned begun;
};

void check_rebuilds(struct check_rebuilds *k); /* at least ten times a second */
unsigned rebuilds_flags(struct cluster *c, server_id_t core); /* in the leader's catalog; 0: nobody leads */
