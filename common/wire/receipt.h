/* A core server's proof that it has acknowledged a position of its journal.
 *
 * The catalog refuses a disk that comes back with less than it acknowledged (trap A8), and learns positions
 * from access servers. A project's member is not trusted with that: a false position would take a disk from
 * all projects. So it has to show the receipt, whose key only the core server and the hint servers know. */
#pragma once
#include <stdint.h>

uint64_t receipt_make(uint64_t key, uint64_t boot, uint64_t journal);
