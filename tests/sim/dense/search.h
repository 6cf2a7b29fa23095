/* What the command line does with dense runs. Each run is guarded by a child process. */
#pragma once

#include "tests/sim/dense/script.h"
#include "tests/sim/jobs.h"

/* Plays the script, or draws the seed's steps into it. A run that dies or spins has failed, too. */
struct run_result dense_guarded(struct script *script, uint64_t seed);
/* Removes steps and settings from a script that fails, for as long as it fails in the same way. */
void dense_shrink(struct script *script, struct run_result *failure);
/* Plays the script of that name until it fails: as it is, and then with other seeds for the network and the
 * disks. */
void dense_find(const char *directory, const char *name, unsigned runs, struct jobs_result *out);

/* Each of these returns the exit code. */

/* Runs o's seeds. Each failure is shrunk and printed, and written into the directory `keep` unless that is
 * NULL. A soak of ten minutes or more also fails if no run reaches one of the rare paths. */
int dense_search(const struct jobs_options *o, const char *keep);
int dense_replay(const char *path, const struct run_options *o,
                 bool shrinks); /* a file, or a directory of them */
