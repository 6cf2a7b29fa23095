/* The operator who upgrades a cluster while everything else goes on: servers get the new release in any order,
 * some go back, and the level is ordered again and again, mostly too early. */
#pragma once

#include "tests/sim/world/cluster.h"

/* In runs whose shape says so, until upgrader_finish(). */
void upgrader_start(struct cluster *c);
/* Upgrades what is left, and waits until every server is at the new level. False after a violation. */
bool upgrader_finish(struct cluster *c);

/* Installs the program of that level and restarts the server, if it runs. */
void upgrader_install(struct node *n, unsigned level);
/* Asks the leader to raise the level; as hint_raise_level(). */
enum status upgrader_order(struct cluster *c, server_id_t *culprit);
