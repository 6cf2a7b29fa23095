/* P13: every snapshot, and every clone that nobody has written, reads as its full copy does (images.h). */
#pragma once

#include "tests/sim/clients/images.h"

void check_image_refused(struct client *cl, struct image *i);
void check_image_found(struct client *cl, const struct image *i, uint64_t ino);
/* The job has read all of its image. The first one to do so gives it its full copy. */
void check_image_read(struct client *cl, struct image_job *job, uint64_t pages);
void check_image_hole(struct client *cl, const struct image *i, uint64_t from, uint64_t to);
void check_image_changes(struct client *cl, const struct image_job *job);
uint64_t *image_values(struct cluster *c, const struct image *i); /* one for each unit; the caller frees them */

/* Once all is well again; both do nothing in a run without images. */

/* Several sites read all of them, and a new snapshot can be taken. */
bool images_verify(struct cluster *c);
/* Replicas have the same history. Then the snapshots are deleted, and what only they needed has to go. */
bool images_end(struct cluster *c);
