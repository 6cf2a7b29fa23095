/* What the files of scenarios know of each other: all shapes and schedules, and a few steps. */
#pragma once

#include "tests/sim/scenarios/stage.h"
#include "tests/sim/world/sim_disk.h"

#define SCENARIO(name, text, shaper, schedule) \
	void shaper(struct shape *s); \
	void schedule(struct cluster *c);
#include "tests/sim/scenarios/table.def"
#undef SCENARIO

/* --- data/recovery.c --- */

/* A block of file 1 of which two servers are away, while the attribute record and another block have two each;
 * UINT64_MAX: not with this seed. */
uint64_t a3_waiting_block(struct cluster *c, server_id_t away[2], uint64_t *other);

/* --- names/: site 1 has a directory for itself --- */

/* Starts the cluster. A client in site 1 makes names 0 to 2, slowly enough to get their directory. */
struct client *held_start(struct cluster *c);
/* The catalog hears site 1 again after half a second: the result of what the client has begun. */
int held_finish(struct client *cl);
/* Site 1 syncs the directory of names: not before the catalog hears of it. Then it dies. */
void held_sync_and_crash(struct cluster *c, struct client *a);
void held_end(struct cluster *c); /* it comes back */
/* Site 1 gets the directory with the data files for itself. */
void held_take_files(struct cluster *c, struct client *a);

/* --- replicas/grown.c --- */

server_id_t grown_add(struct cluster *c, unsigned site); /* starts the second core server of the site */
void grown_fill(struct cluster *c);                      /* rebalances, until all files have moved */

/* --- replicas/rooms.c: sites 1 and 2 have the core servers, site 3 is the witness --- */

void rooms_lose_data(struct cluster *c, unsigned site); /* the site's core and access servers lose power */
void rooms_expect_waits(struct client *cl, uint32_t file, uint32_t unit); /* a read, which stays under way */

/* --- servers/servers.c --- */

/* A buffered write of up to a page, one bit of which then flips in the access server's memory. */
void write_and_damage(struct client *cl, uint32_t file, uint32_t unit, uint32_t len);
