/* Where the replicas of files lie, and which of them count: what the rest of the catalog needs of that. */
#pragma once

#include "hint-server/catalog/state.h"

/* --- op_accept_loss.c --- */

int accept_read(struct catalog *c);
void accept_ask(struct catalog *c, uint64_t ino);    /* the operator accepts the file's loss */
bool accept_asked(struct catalog *c, uint64_t ino);  /* ... and no recovery has done it yet */
void accept_done(struct catalog *c, const struct inode *i); /* the file was given back clean */

/* --- op_balance.c --- */

void balance_at_once(struct catalog *c, uint64_t map); /* moves by that version need not wait */

/* --- op_class.c --- */

/* Publishes `next` as the newest map, after the steps of the projects that change their class. */
void map_change(struct catalog *c, struct map *next);
void class_store(struct catalog *c, server_id_t server, const struct disk_class *class);
bool classes_sound(struct catalog *c);

/* --- op_drain.c --- */

/* Puts the server into the map: a new version, unless it is there with the same data, or is drained.
 * In a third site beside four copies it marks *s as drained instead. NO_SPACE. */
enum status map_register(struct catalog *c, struct server_record *s);
/* As op_drain. `mark`: the flags that say who has drained it. */
enum status drain_server(struct catalog *c, server_id_t id, enum drain_word word, uint8_t mark);

/* --- op_rebuild.c --- */

#define SERVER_BY_LEADER (CATALOG_SERVER_GIVEN_UP | CATALOG_SERVER_REBUILT)

void rebuild_reset(struct catalog *c, server_id_t server); /* its time begins anew */
void rebuild_forget_all(struct catalog *c);                /* what is known of the servers; a pause stays */
bool rebuild_sound(struct catalog *c);

/* --- rebalance.c --- */

void inode_set_map(struct catalog *c, struct inode *i, uint64_t version); /* op_move.c */
/* For a release with SITE_FITTED. The caller stores the inode (op_reshape.c). */
bool reshape_refused(struct catalog *c, const struct inode *i, const struct msg_op_release *op);
void reshape_released(struct catalog *c, struct inode *i, const struct msg_op_release *op);
/* True if a release with this stale map cannot carry out its move (op_move.c). */
bool move_release_refused(struct catalog *c, const struct inode *i, const struct msg_op_release *op,
                          const struct stale_map *stale);
/* Moves the replica as the release says, if that is possible. The caller stores the inode (op_move.c). */
void move_released(struct catalog *c, struct inode *i, const struct msg_op_release *op);
/* True if the core server that asks may delete some of an existing file: question and answer of q_files. */
bool placing_may_go(struct catalog *c, const uint8_t *asked, server_id_t asker, bool full, uint8_t *answer);

/* --- op_quorums.c, op_policy.c --- */

/* The sets of slots that are up to date in some block, by the stale map. */
slot_sets_t quorums_in_sync(struct catalog *c, const struct inode *i, const struct map *map);
void quorums_released(struct catalog *c, struct inode *i); /* cleanly */
/* At the clean release that ends an accepted loss: removes the quorums within a site, if the replicas in sync
 * contain another one in every block. */
void quorums_drop_lost_site(struct catalog *c, struct inode *i);
int policy_read(struct catalog *c);
void policy_begin(struct catalog *c);       /* of a new cluster */
void policy_lift_verdict(struct catalog *c);
void policy_drain_undone(struct catalog *c); /* holders that flush without some replicas have to ask again */
void policy_map_changed(struct catalog *c, const struct map *before);

/* --- refill.c: core servers with new disks --- */

int refill_read(struct catalog *c);
void refill_add(struct catalog *c, server_id_t server);
void refill_forget(struct catalog *c); /* the caller has deleted its records */
void refill_sweep(struct catalog *c);
/* Moves the flags for new disks into the stale map, as far as it has room: nobody holds the file. */
void refill_apply(struct catalog *c, struct inode *i);
void refill_keep(struct catalog *c, struct inode *i); /* for a holder who does not know of the new disk */
/* A disk that went back serves until it hears of that. So each release that shows it marks its file at once. */
void refill_mark_refused(struct catalog *c, struct inode *i, server_id_t id);
bool refill_has_new_disk(struct catalog *c, const struct inode *i, unsigned k); /* the site of slot k */
bool refill_has_only_new_disks(struct catalog *c, const struct inode *i, unsigned k);
bool refill_wanted(struct catalog *c, const struct inode *i); /* one of three sites is stale as a whole */
/* Before a holder's stale map replaces the stored one: adds the servers with new disks that only this one
 * has. */
void refill_carry(struct catalog *c, const struct inode *i, struct stale_map *to);
