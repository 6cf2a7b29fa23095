/* The schedules of this folder. */
#pragma once

#include "tests/sim/scenarios/stage.h"

void shape_projects(struct shape *s);
void shape_j3(struct shape *s);
void shape_j5(struct shape *s);
void shape_projects_faults(struct shape *s);
void shape_a19_projects(struct shape *s);
void shape_restore_projects(struct shape *s);
void shape_limits(struct shape *s);

void scenario_project_new(struct cluster *c);
void scenario_project_thousand(struct cluster *c);
void scenario_project_remove(struct cluster *c);
void scenario_j1(struct cluster *c);
void scenario_j2(struct cluster *c);
void scenario_j3(struct cluster *c);
void scenario_j3_dies(struct cluster *c);
void scenario_j3_heir(struct cluster *c);
void scenario_j4(struct cluster *c);
void scenario_j5(struct cluster *c);
void scenario_j5_two(struct cluster *c);
void scenario_j5_drain(struct cluster *c);
void scenario_projects(struct cluster *c);
void scenario_a19_projects(struct cluster *c);
void scenario_restore_projects(struct cluster *c);
void scenario_limit_ops(struct cluster *c);
void scenario_limit_bytes(struct cluster *c);
void scenario_limit_beside(struct cluster *c);
void scenario_shares(struct cluster *c);
void scenario_shares_hosts(struct cluster *c);
void scenario_shares_syncs(struct cluster *c);
void scenario_shares_disk(struct cluster *c);
