/* Projects and their loans: what the rest of the catalog needs of them. */
#pragma once

#include "hint-server/catalog/state.h"

int projects_read(struct catalog *c);
void project_make_again(struct catalog *c, project_t number, struct span name, uint64_t now); /* in a restore */
void loans_drop(struct catalog *c, project_t number);
