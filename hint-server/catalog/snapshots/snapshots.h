/* Snapshots, clones and pins: what the rest of the catalog needs of them. */
#pragma once

#include "common/wire/snapshot.h"
#include "hint-server/catalog/state.h"

/* --- q_base.c --- */

enum status q_base(struct catalog *c, const struct msg *q, struct catalog_reply *reply);
