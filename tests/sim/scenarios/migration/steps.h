/* What the scenarios of migrations are written with. A step stops the schedule if it does not go as the story
 * needs. */
#pragma once

#include "tests/sim/clients/qemu_mount.h"
#include "tests/sim/scenarios/scenarios.h"

extern struct mount_image guest_images[QEMU_DISKS_MAX];

void guest_need(struct cluster *c, bool ok, const char *what);
/* Starts the cluster, and makes the images. The leader is in that site; 0: anywhere. */
void guest_stage(struct cluster *c, bool qcow2, unsigned leader);
/* A process in that site with the first images. It lasts until the next guest_stage(). */
struct mount_qemu *guest_new(struct cluster *c, unsigned site, unsigned disks);
struct mount_qemu *guest_running(struct cluster *c, unsigned site, unsigned disks); /* it has committed */

int guest_finish(struct mount_qemu *q, nsec_t limit); /* the result, or -ETIMEDOUT while it is under way */
int guest_do(struct mount_qemu *q, unsigned steps);
void guest_must(struct mount_qemu *q, unsigned steps, const char *what);
/* From the source's first step to the target's first commit. Returns how long that took; both stay. */
nsec_t guest_switch_over(struct mount_qemu *source, struct mount_qemu *target);

unsigned guest_locks(struct cluster *c, unsigned flavour); /* in the catalog, on all images */
/* All processes exit, and no lock or turn may stay. Then a guest has to start in every site. */
void guest_end(struct cluster *c);
