/* The operator who gives classes to disks and projects, by the leader's verbs, and the check of the outcome. */
#pragma once

#include "tests/sim/run.h"

void classing_draw(struct shape *s,
                   const struct run_options *o); /* once it is known whether there are projects */
/* Both return the status of the answer; -1: none has come. */
int classing_set_disk(struct cluster *c, server_id_t id, const char *class);
int classing_set_project(struct cluster *c, const char *project, const char *class);

/* For a random run that has drawn classes: its disks get theirs, and then a project or a disk gets another. */
void classing_start(struct cluster *c);
void classing_act(struct cluster *c, const char *project);

bool classing_in_effect(struct cluster *c); /* a project has a class that some disks have, and others not */
bool classing_reached(struct cluster *c); /* no change is open, and the files' blocks lie in their classes */
void classing_check_end(struct cluster *c);
