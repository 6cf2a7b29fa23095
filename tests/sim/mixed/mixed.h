/* Mixed runs: each feature of features.h is drawn by itself, and all of them work under all faults. */
#pragma once

#include "tests/sim/run.h"

#define MIXED_FIRST_SEED 1000000001u

struct restorer;
struct vol_req;

/* False for lower seeds, and for options that ask for another kind of run. The others add their feature. */
bool mixed_is(const struct run_options *o);
void mixed_shape(struct shape *s, const struct run_options *o);
void mixed_print(const struct run_options *o, struct met met); /* what the run has drawn, and what has met */
void mixed_run(struct cluster *c);
int mixed_call(struct client *cl, struct vol_req req); /* waits, as the calls of stage.h do */

/* --- mixed_qemu.c: these do nothing in a run without that feature --- */

void mixed_qemu_begin(struct cluster *c); /* makes the images */
void mixed_qemu_turn(void);
/* All processes exit. Then one has to start, and find the last commit. `r` is NULL without a restore. */
void mixed_qemu_end(struct cluster *c, const struct restorer *r);

/* --- mixed_restore.c --- */

/* Of which the restorer takes no older copy: the run's directories and first files are in it. */
struct restorer *mixed_restore_prepare(struct cluster *c);
/* Loses the catalog and restores it. Mounts are without clients then. False: the run ends here. */
bool mixed_restore(struct restorer *r);
