/* Every change of a lease's phase or mode, and which ones are legal.
 *
 *   IDLE --lease_ask--> ASK --r_lease--> IDLE (lease held) or RECOVER (recovery/) --> IDLE
 *   IDLE --recall--> INVAL --> DRAIN --> SETTLE --> RELEASE --> IDLE            (recall.c, release.c)
 *   any but RECOVER --session ended--> RECLAIM --r_lease--> IDLE                (reclaim.c)
 *   any --lost, expired or deleted--> IDLE without a lease                      (loss.c) */
#include "access-server/volume/lease/machine.h"

#include "common/base/trace.h"

#define TO(phase) (1u << PHASE_##phase)
#define WITH(mode) (1u << LEASE_##mode)
#define WITH_ANY (WITH(NONE) | WITH(SHARED) | WITH(EXCLUSIVE))

static const struct {
	unsigned next;  /* the phases that may follow */
	unsigned modes; /* the leases that may be held in this one */
} legal[] = {
        [PHASE_IDLE] = {TO(IDLE) | TO(ASK) | TO(INVAL) | TO(DRAIN) | TO(RECLAIM), WITH_ANY},
        [PHASE_ASK] = {TO(IDLE) | TO(ASK) | TO(RECOVER) | TO(RECLAIM), WITH(NONE) | WITH(SHARED)},
        [PHASE_RECOVER] = {TO(IDLE) | TO(SETTLE), WITH(NONE)},
        [PHASE_INVAL] = {TO(IDLE) | TO(INVAL) | TO(DRAIN) | TO(RECLAIM), WITH(SHARED) | WITH(EXCLUSIVE)},
        [PHASE_DRAIN] = {TO(IDLE) | TO(DRAIN) | TO(SETTLE) | TO(RECLAIM), WITH_ANY},
        [PHASE_SETTLE] = {TO(IDLE) | TO(RELEASE) | TO(RECLAIM), WITH(EXCLUSIVE)},
        [PHASE_RELEASE] = {TO(IDLE) | TO(SETTLE) | TO(RECLAIM), WITH(EXCLUSIVE)},
        [PHASE_RECLAIM] = {TO(IDLE) | TO(RECLAIM), WITH_ANY},
};

static bool is_legal(enum file_phase from, enum file_phase to, enum lease_mode mode)
{
	return legal[from].next >> to & 1 && legal[to].modes >> mode & 1;
}

void lease_move(struct file *f, enum file_phase phase, enum lease_mode mode)
{
	TRACE("volume.lease file epoch phase mode", f->ino, f->lease.epoch, phase, mode);
	CHECK(is_legal(f->lease.phase, phase, mode));
	read_ahead_end(f);
	if (phase == PHASE_IDLE && mode == LEASE_NONE && (f->lease.phase != phase || f->lease.mode != mode))
		passive_stats_ask_again(f);
	f->lease.phase = phase;
	f->lease.mode = mode;
	file_keep(f);
}

void lease_set_phase(struct file *f, enum file_phase phase)
{
	lease_move(f, phase, f->lease.mode);
}
