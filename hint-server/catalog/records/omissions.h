/* Changes of the omissions (catalog/omissions.h). Below LEVEL_OMISSIONS they do nothing. */
#pragma once

#include "hint-server/catalog/omissions.h"
#include "hint-server/catalog/records/db.h"

void omissions_begin(struct catalog *c); /* the cluster has just reached LEVEL_OMISSIONS */
/* `i` has lost that name, and has another. */
void omission_note_link(struct catalog *c, const struct inode *i, uint64_t dir, struct span name, uint64_t now);
/* Before `i` leaves the trash for good. cause: enum trash_cause or enum omission_cause. */
void omission_note_purge(struct catalog *c, const struct inode *i, const struct catalog_deleted *d,
                         uint8_t cause, uint64_t now);
void omissions_renew(struct catalog *c, uint64_t dir); /* it is restored: their time begins again */
void omissions_drop(struct catalog *c, uint64_t dir);
void omissions_drop_all(struct catalog *c);
/* Forgets those that have had their time. A bounded piece of work, right after the trash's clock was set. */
void omissions_sweep(struct catalog *c);
const char *omissions_fault(struct catalog *c, uint64_t *dir); /* for catalog_check(); NULL: none */
