/* Checker of `distcloud rescue` for clones (trap S18). It runs the command's own decisions on the stores
 * of every subset of the core servers. What is not called incomplete or missing has to be right. */
#pragma once

#include "tests/sim/clients/images.h"
#include "tests/sim/operators/restorer.h"

/* The file `ino` reads as `like`, no replica of it lags, and only core servers run. `copy` has the image of the
 * catalog; NULL: there is none. True: some subset has given all of the file. */
bool check_rescue(struct cluster *c, const struct restorer *copy, uint64_t ino, const struct image *like);
