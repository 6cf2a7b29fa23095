/* The features that a mixed run draws, and how often two of them, or one and a class of faults, have met. */
#pragma once

#include "common/base/base.h"

/* X(NAME, its name in the table, in how many of 1,000 runs it is drawn). Behind it: when it counts as met. */
#define FEATURE_LIST(X) \
	X(MOUNT, "mount", 750)            /* a client of a mount has written */ \
	X(NFS, "nfs", 400)                /* ... one of NFS */ \
	X(NBD, "nbd", 450)                /* ... a guest on NBD */ \
	X(NAMES, "names", 500)            /* a name was made */ \
	X(LOCKS, "locks", 300)            /* a lock was granted */ \
	X(LISTS, "listings", 300)         /* a listing has come to its end */ \
	X(LEASELESS, "leaseless", 350)    /* a file was read without a lease */ \
	X(AHEAD, "read-ahead", 400)       /* a read was answered with what was read ahead */ \
	X(LOCAL, "local", 300)            /* an intent log has got a record */ \
	X(TAKEOVER, "takeover", 300)      /* the catalog has one */ \
	X(SNAPSHOTS, "snapshots", 350)    /* one was taken and read */ \
	X(CLONES, "clones", 300)          /* the same */ \
	X(PROJECTS, "projects", 300)      /* a tenant has synced a file */ \
	X(MOVES, "moves", 400)            /* an access server has moved a replica */ \
	X(SMALL, "small", 300)            /* a write was acknowledged in a small cluster */ \
	X(VOTES, "votes", 250)            /* the list of hint servers has changed */ \
	X(UPGRADE, "upgrade", 250)        /* the level has risen under the faults */ \
	X(RESTARTS, "restarts", 400)      /* an access server has inherited a ledger */ \
	X(LINKS, "links", 200)            /* links of limited rate have carried bytes */ \
	X(COMPRESSION, "compression", 250) /* it has saved bytes */ \
	X(FULL, "full", 200)              /* a write was refused for lack of space */ \
	X(RESTORE, "restore", 250)        /* a restored catalog has served */ \
	X(TRASH, "trash", 300)            /* a deleted file has got its name back */ \
	X(REBUILD, "rebuild", 300)        /* the leader has drained a dead disk */ \
	X(SCRUB, "scrub", 300)            /* a disk has scrubbed itself */ \
	X(QEMU, "qemu", 400)              /* a QEMU on a mount has got the locks of its image, and written */ \
	X(SEEKING, "seeking", 250)        /* a write was acknowledged by disks that seek */ \
	X(COLD, "cold", 400)              /* pages of an index were prefetched */ \
	X(STATS, "stats", 300)            /* a passive stat was answered while the writer was absent */ \
	X(TWO_DISKS, "two-disks", 300)    /* a write was acknowledged where the data has a disk of its own */ \
	X(FOUR, "four-copies", 0)         /* a file has four replicas; drawn with the small cluster's shape */ \
	X(CLASSES, "classes", 0)          /* a project prefers some disks to others; drawn with projects */ \
	X(RELAYS, "relays", 400)          /* a write or a copy has come through a relay */

enum feature {
#define X(name, ...) FEATURE_##name,
	FEATURE_LIST(X)
#undef X
	FEATURES
};

_Static_assert(FEATURES <= 64, "a set of features is a uint64_t");

#define FEATURE(name) ((uint64_t)1 << FEATURE_##name)
#define FAULT_CLASSES 13u /* faults.h */

struct met { /* in one run; a bit for each */
	uint64_t features;
	unsigned faults;
};

struct pairs { /* counts of runs */
	uint32_t features[FEATURES][FEATURES], faults[FEATURES][FAULT_CLASSES];
};

void met_print(const char *title, struct met met); /* one line */
void pairs_add(struct pairs *p, struct met met);
bool pairs_complete(const struct pairs *p); /* every two features have met */
void pairs_print(const struct pairs *p);    /* the table, and the pairs that have never met */
