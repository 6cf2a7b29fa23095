/* QEMUs on mounts that race for the same images: they start, start twice, give their disks up to the target of
 * a migration, pause and exit at random. */
#pragma once

#include "tests/sim/clients/qemu_mount.h"

struct racer {
	struct mount_qemu *q;
	unsigned did; /* its last steps; QEMU_EXITS at first */
	nsec_t due;
};

void racer_turn(struct racer *r); /* begins its next steps, if it is time for them */
