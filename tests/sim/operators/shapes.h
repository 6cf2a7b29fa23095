/* Small clusters: three sites with a vote and an access server each, of which one or two have core servers at
 * first. An operator adds core servers, drains them, and changes the policy. */
#pragma once

#include "tests/sim/world/cluster.h"

struct run_options;

void shapes_draw(struct shape *s, const struct run_options *o); /* leaves most other runs as they are */
bool shapes_set_policy(struct cluster *c);                      /* as drawn; true when the leader has it */
/* True if a disk may forget what it has: the shape promises to survive that at any moment of the run. */
bool shapes_survive_disk(const struct shape *s);
void shapes_change(struct cluster *c);           /* one thing that the operator does */
void shapes_cut_link(struct cluster *c, unsigned a, unsigned b, bool cut); /* between two sites only */
/* True if every file has the usual quorums, and as many sites, machines and copies as the map offers. */
bool shapes_settled(struct cluster *c, char *out, size_t size);
