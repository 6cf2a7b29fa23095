/* What the scenarios of snapshots and clones are written with. Each step waits until it is done, and stops the
 * schedule if it does not go as the story needs. */
#pragma once

#include "tests/sim/clients/images.h"
#include "tests/sim/scenarios/scenarios.h"

#define BLOCK_PAGES 16u
#define ALL_PAGES 48u

void shots_need(struct cluster *c, bool ok, const char *what);
/* Returns the first image; the result is in cl->rc and image_job(cl)->refusal. */
struct image *shots_try(struct client *cl, const struct image_source *from, unsigned n, bool clones);
struct image *shots_snapshot(struct client *cl, uint32_t file);
/* It is read, becomes a file of the history, and is opened. Returns that file. */
uint32_t shots_clone(struct client *cl, uint32_t file, struct image **image);
int shots_examine(struct client *cl, struct image *i, const struct image *since); /* -ETIMEDOUT: it waits */
void shots_read(struct client *cl, struct image *i);
void shots_delete(struct client *cl, struct image *i);
void shots_write(struct client *cl, uint32_t file, uint32_t unit, uint32_t units); /* and syncs */
void shots_read_file(struct client *cl, uint32_t file); /* all of it, and its size */
void shots_await_repair(struct cluster *c, uint32_t file);

/* From now on copies get no further than to their last step, on that server or with 0 on all. */
void shots_withhold_last(struct cluster *c, server_id_t to);
void shots_withhold_nothing(void);
