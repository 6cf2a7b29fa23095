/* Links of limited rate between sites. A connection over such a link is a stream of bytes
 * between the real outbox and the real receiver of common/net. All connections from one site to another share
 * one router, whose queue has no limit. */
#pragma once

#include "tests/sim/world/node.h"

struct compressor;
struct simlink;

/* From now on every link carries so many bytes a second in each direction. */
void simlink_start(struct cluster *c, uint64_t rate);
void simlink_set_rate(struct simlink *l, unsigned from_site, unsigned to_site, uint64_t rate); /* 0: as all */
void simlink_free(struct simlink *l); /* may be NULL */

/* True if messages between the two take such a link. `l` may be NULL. */
bool simlink_between(const struct simlink *l, const struct node *a, const struct node *b);
void simlink_connected(struct simlink *l, struct node *a, struct node *b); /* anew */
void simlink_process_ended(struct simlink *l, const struct node *n);       /* `l` may be NULL */
MUST_CHECK int simlink_send(struct simlink *l, struct node *from, struct node *to, const struct msg *m);

/* As net_expedite(), net_position() and net_on_its_way(). `l` may be NULL. */
void simlink_expedite(struct simlink *l, struct node *from, file_id_t file);
uint64_t simlink_position(struct simlink *l, const struct node *from, const struct node *to);
bool simlink_on_its_way(struct simlink *l, const struct node *from, const struct node *to, file_id_t file,
                        uint64_t position);

uint64_t simlink_carried(const struct simlink *l, unsigned from_site, unsigned to_site); /* bytes so far */
const struct compressor *simlink_compressor(const struct simlink *l, const struct node *n);
