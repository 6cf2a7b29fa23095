/* P11: quotas and allowed sites, judged by what the core servers store. */
#pragma once

#include "tests/sim/world/cluster.h"

struct catalog;

/* The pages of the project's files that were not removed, each as two of its replicas have it. */
uint64_t projects_stored(struct cluster *c, project_t project);
/* Lets time pass. Meanwhile no project stores more than its quota, and none that the leader has once found
 * within its sites is ever outside them. */
void projects_watch(struct cluster *c, nsec_t time);
void projects_look(struct cluster *c); /* the same, once */
/* It may have brought back more files than the quota allows, but there must not be more than these. */
void projects_restored(struct cluster *c, struct catalog *restored);
void projects_sites_change(struct cluster *c, project_t project); /* before the order */
void check_projects_sent(struct cluster *c, const struct node *from, const struct msg *m);
/* Once the writers rest and all is well: every project comes to lie in its sites, with all replicas, its usage
 * is what it stores, and what was synced is read. */
void projects_check_end(struct cluster *c);
