/* Every file regains its copies while its writer stays open, and the dead stay dead.
 *
 * The other checks of a run come after everything has been started again, and after readers in all sites have
 * taken the files from their writers. Either ends a repair that would hang in a real cluster. */
#pragma once

#include "tests/sim/world/cluster.h"

/* In a cluster in which all is well: guests write, a core server dies and is drained or disks are replaced,
 * and other processes restart. `rot`: one site may have bad pages that nobody has found yet. The cluster is of
 * no use afterwards. */
void guests_run(struct cluster *c, bool rot);
/* All replicas of all files are equal and on servers that run, and nobody takes one for stale. */
bool guests_whole(struct cluster *c);
