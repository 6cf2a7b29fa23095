/* What the scenarios of NBD are written with: one image, and a model of it. The model has the value of the last
 * answered write of each page. A step stops the schedule if it does not go as the story needs. */
#pragma once

#include "tests/sim/clients/qemu.h"
#include "tests/sim/scenarios/scenarios.h"

#define IMAGE "raw:/disk"
#define IMAGE_PAGES 64

extern uint64_t image_model[IMAGE_PAGES];

void image_need(struct cluster *c, bool ok, const char *what);
void image_make(struct cluster *c, uint64_t bytes); /* in a cluster that has started */
/* Waits until no client is left, compares the image through a read-only export, and ends the run. */
void image_end(struct cluster *c);

bool image_opens(struct qemu *q, struct cluster *c, unsigned site); /* a new process, for writing */
/* Starts the cluster and makes the image. The guest runs in site 1, and has flushed its first page. */
void image_start(struct qemu *q, struct cluster *c);
void image_migrates(struct qemu *target, struct cluster *c, unsigned site); /* is announced, and opens */

int image_put(struct qemu *q, uint32_t page, uint16_t flags); /* a new value; returns the error */
int image_flush(struct qemu *q);
void image_check(struct qemu *q, const char *promise); /* all pages are as in the model */

/* A request through the mount of that client, about the image. */
int image_call(struct client *cl, struct vol_req req);
