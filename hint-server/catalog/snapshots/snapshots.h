/* Snapshots, clones and pins: what the rest of the catalog needs of them. */
#pragma once

#include "common/wire/snapshot.h"
#include "hint-server/catalog/state.h"

/* --- pins.c. The caller stores `i`. Its origins are loaded and stored here, so keep no copy of one. --- */

/* `taken` may be NULL. */
bool base_load(struct catalog *c, const struct inode *i, struct base *out, uint64_t *taken);
/* Makes `i` a snapshot or a clone (SHARING_SNAPSHOT, SHARING_CLONE), and pins all layers. Their origins must
 * exist. A pin that is new takes its size and limit from `b`. */
void base_give(struct catalog *c, struct inode *i, enum sharing kind, const struct base *b, uint64_t taken);
void base_set_limit(struct catalog *c, const struct inode *i, uint64_t limit); /* of a clone; it never rises */
/* What it shows may have changed. Exports know it by the time of its making, so that moves. */
void base_renew(struct catalog *c, const struct inode *i);
void base_remove(struct catalog *c, struct inode *i); /* if it has one; with its pins */

bool inode_pinned(struct catalog *c, const struct inode *i);
bool inode_in_use(struct catalog *c, const struct inode *i); /* as in struct catalog_inode */
bool pin_find(struct catalog *c, uint64_t origin, uint64_t after, struct pin *out); /* the next above `after` */
unsigned pins_count(struct catalog *c, uint64_t origin);
unsigned snapshots_count(struct catalog *c, uint64_t origin, bool also_deleted); /* which still pin */
void pins_follow(struct catalog *c, struct inode *i, bool exists); /* index 'w', for inode_store() */
void pins_due(struct catalog *c, struct inode *i); /* if it has any: some core server may lack their list */
void pins_keep(struct catalog *c, struct inode *i); /* an orphan that nobody has open stays for its pins */

/* Fills in PINNING_FIELDS. `out` has room for PINNING_BYTES_MAX. */
#define PINNING_BYTES_MAX (PINS_MAX * PIN_BYTES + LAYERS_MAX * LAYER_BYTES)
void pins_tell(struct catalog *c, const struct inode *i, struct msg_r_lease *r, uint8_t *out);
void pins_released(struct catalog *c, struct inode *i, const struct msg_op_release *op); /* after all else */
void pins_lose(struct catalog *c, const struct inode *i); /* its loss is accepted (trap S14) */

/* --- q_base.c --- */

enum status q_base(struct catalog *c, const struct msg *q, struct catalog_reply *reply);
