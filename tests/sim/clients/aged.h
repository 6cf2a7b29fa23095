/* A large image that ages under snapshots. It is too large for the history, so it keeps a model of its own: the
 * hour in which each page was written. Each call runs the world until it is done. An error is a violation. */
#pragma once

#include "tests/sim/world/cluster.h"

#define AGED_HOURS_MAX 32

struct aged;

/* Writes all of it through that access server, and keeps it open there. */
struct aged *aged_new(struct node *n, uint32_t bytes);
/* Takes a snapshot, overwrites about that share of the pages, and syncs. Returns how many. */
uint32_t aged_hour(struct aged *a, unsigned permille);
/* Reads and compares the snapshot with which that hour began, as an export does. The first hour is 1. */
void aged_export(struct aged *a, unsigned hour);
void aged_reopen(struct aged *a); /* its handle does not outlive a restart of the access server */
void aged_touch(struct aged *a); /* writes a page again as it is, and syncs */
bool aged_held(const struct aged *a); /* by its guest's server, as the catalog has it */
bool aged_lags(const struct aged *a); /* the catalog says that a replica does */
void aged_end(struct aged *a); /* compares the image, removes it with its snapshots, and frees it */
