/* Planted bugs of the NFS server. Each breaks one rule, and the simulator must find it. */
#pragma once

#include "tests/planted/planted.h"

enum nfs_bug {
	NFS_BUGS = PLANTED_NFS,
	NFS_BUG_COMMIT_EARLY, /* P1: COMMIT waits for nothing */
	NFS_BUG_JOINED,       /* A9: a client goes on with a file that was taken over */
	NFS_BUG_SYNC_EARLY,   /* P1: a stable WRITE waits for nothing */
	NFS_BUG_REPEATED,     /* a call that comes twice is carried out twice */
	NFS_BUG_SLOT,         /* the same, of a session */
	NFS_BUG_VERIFIER,     /* P1: the write verifier stays when a server has died */
	NFS_BUG_CLAIMED,      /* P3: a lock that is claimed is given, whoever has it */
	NFS_BUG_UNASKED,      /* P3: ... or whoever had it meanwhile */
	NFS_BUG_MOVED_ON,     /* A9: a client that was cut off goes on with what others wrote */
	NFS_BUG_UNCHANGED,    /* ... or is refused what nobody else wrote */
	NFS_BUG_ANYBODY,      /* ... or others are refused with it */
	NFS_BUG_UNMARKED,     /* A9: an open for writing is claimed, whoever wrote the file meanwhile */
	NFS_BUG_UNSHARED,     /* ... or is refused although its client shares the file */
	NFS_BUG_ONE_OPEN,     /* ... or readers with a lock lose the file with its writer */
};
