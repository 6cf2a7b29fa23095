/* Wire levels: how servers of two neighbouring releases work in one cluster.
 *
 * The catalog has one level for the whole cluster, and the administrator raises it once every server runs
 * the new release. Everybody sends at the cluster's level and reads every level that it knows. New behaviour
 * depends on the cluster's level, never on a peer's release, so a mixed cluster behaves as the old release
 * does. Each release has one level; the level of an unreleased version may change freely.
 *
 *   25  0.1.0 (commit 8171c3a)
 *   26  0.2.0 (commit b82d76bf)
 *   27  0.3.0 (commit 0a1e1cad)
 *   28  0.4.0 (commit b19c7470)
 *   29  0.5.0 (commit 4932decb)
 *   30  0.6.0
 *
 * Greetings keep the form of WIRE_LEVEL_OLDEST for ever. */
#pragma once

#include <stdint.h>

#define WIRE_LEVEL_OLDEST 25
#define WIRE_LEVEL 30

/* The switches. Each names what holds from its level on. */

/* 0.2.0 */
#define LEVEL_BACKUPS 26        /* core servers fetch images of the catalog */
#define LEVEL_LEASELESS 26      /* a file that is being written is read without a lease */
#define LEVEL_NAMED_SITES 26    /* sites need no prefix of their own; a core server keeps its site */
#define LEVEL_NOTES 26          /* core servers keep notes for a rescue: attr_record.h, core-server/notes.h */
#define LEVEL_PARTS 26          /* payloads in parts (outbox.c), READ_BACKGROUND, snapshot_chunk's payload */
#define LEVEL_PROBES 26         /* servers answer the probes of `distcloud check --network` */
#define LEVEL_PROJECTS 26       /* projects: msg_projects.h */
#define LEVEL_QUORUMS 26        /* machines, fewer than three copies, and lists of quorums that change */
#define LEVEL_REPORTS 26        /* servers send reports: common/stats/report.h */
#define LEVEL_TIMELINES 26      /* a catalog that went back in time is noticed: sessions/timeline.c */
#define LEVEL_TLS 26            /* certificates: msg_tls.h */
#define LEVEL_USES 26           /* the catalog tells apart what a server does with a file */
#define LEVEL_VOTES 26          /* the voters can change: common/topology/hint_list.h */

/* 0.3.0 */
#define LEVEL_COMPRESSION 27    /* data between sites may be compressed: common/net/compressor.h */
#define LEVEL_DELETIONS 27      /* a store remembers which files it has deleted */
#define LEVEL_DRILLS 27         /* the catalog keeps drills: hint-server/catalog/drills.h */
#define LEVEL_FEWER_PINGS 27    /* unused connections ping less often: common/net/net_conn_uv.c */
#define LEVEL_LOCAL 27          /* local durability: msg_durability.h */
#define LEVEL_LOCAL_HOP 27      /* a shorter path within one machine: common/net/net_local_uv.c */
#define LEVEL_NBD 27            /* access servers export files by NBD */
#define LEVEL_ONE_COPY 27       /* a block may be stale on two of its three replicas: stale.h */
#define LEVEL_PROBLEMS 27       /* reports have details, and the leader's summary has problem codes */
#define LEVEL_REASONS 27        /* a refused greeting has more reasons: enum hello_no_reason */
#define LEVEL_SETBACKS 27       /* access servers tell why repairs and moves fail: setback.h */
#define LEVEL_SNAPSHOTS 27      /* snapshots and clones: msg_snapshots.h */
#define LEVEL_UNCHECKED 27      /* a read may leave the checksums to the reader: READ_UNCHECKED */
#define LEVEL_UNCOUNTED 27      /* a core server registers though it has no space to count its start */

/* 0.4.0 */
#define LEVEL_BEFORE_LOSS 28    /* a snapshot tells of a later loss in its origin: ORIGIN_BEFORE_LOSS */
#define LEVEL_CLONES_SPARSE 28  /* the snapshots of a clone appear sparse too: clone_pages() */
#define LEVEL_DATASTORE 28      /* the leader's summary has `datastore` */
#define LEVEL_LAST_KNOWN 28     /* listings of what the catalog last knew: listings/last_known.h */
#define LEVEL_NOTIFY 28         /* the catalog keeps the state of notifications */
#define LEVEL_POLICY_TIMES 28   /* the policy has times for scrubs, rebuilds and the trash */
#define LEVEL_PROGRESS 28       /* a slow, large read is answered with PENDING meanwhile */
#define LEVEL_REBUILD 28        /* the leader rebuilds dead disks without an order */
#define LEVEL_SCHEDULES 28      /* the cluster has schedules of snapshots: listings/schedule_pages.h */
#define LEVEL_SCRUBS 28         /* core servers scrub unasked, record it, and report that and `disk` */
#define LEVEL_STOPS 28          /* reports have `stopped_well` */
#define LEVEL_TRASH 28          /* deleted files go to the trash: msg_trash.h */
#define LEVEL_TURNS 28          /* lock turns: qemu_locks.h */
#define LEVEL_WANTED 28         /* a read may ask for only some pages of its range */

/* 0.5.0 */
#define LEVEL_AUDIT 29          /* a relayed order names its sender */
#define LEVEL_DATA_DIRECTORY 29 /* a core server keeps its data apart from its journal and index */
#define LEVEL_DISK_CLASSES 29   /* disks and projects have classes, and placement prefers a project's */
#define LEVEL_FAILED_DISK 29    /* a core server's last report has `failed_disk` */
#define LEVEL_FENCED 29         /* the leader answers whether a machine is fenced */
#define LEVEL_FOUR_COPIES 29    /* a map can give each of two sites two replicas: map_slots() */
#define LEVEL_LARGE_HOSTS 29    /* an access server's report has `saturation` and `group` */
#define LEVEL_HELD_SIZES 29     /* an access server tells the sizes of the files that it holds */
#define LEVEL_DELETED_USE 29    /* op_use with USE_LOOK says that a deleted file is open */
#define LEVEL_LOSS_ROWS 29      /* the ledger names what a loss concerns: common/ledger/rows.h */
#define LEVEL_LOG_UNREADABLE 29 /* a holder reports a bad log that has no home: LOG_WAITS_UNREADABLE */
#define LEVEL_PAGE_SUMS 29      /* page checksums replace those of a frame's payload, and of a write */
#define LEVEL_LARGE_STORES 29   /* a store has more than 16 TiB */
#define LEVEL_REMINDERS 29      /* open errors are mailed again; the state of notifications has `remind_s` */
#define LEVEL_OMISSIONS 29      /* the catalog records what the trash cannot bring back */
#define LEVEL_STATFS_TRASH 29   /* r_statfs tells the size of the trash, which fallocate counts as free */
#define LEVEL_REBUILD_PLANS 29  /* the leader's summary has `rebuilds` */
#define LEVEL_PASSIVE_STAT 29   /* a stat on a mount ends no session, and recovers no file */
#define LEVEL_CONSENT_KEPT 29   /* an accepted loss lasts until a recovery has used it: INO_ACCEPTING */
#define LEVEL_DRAIN_UNDONE 29   /* undoing a drain ends the right to flush without that server */

/* 0.6.0 */
#define LEVEL_REFUSAL_ENDS 30   /* marking a disk as refused ends its server's session */
#define LEVEL_REPLACED_BY 30    /* the order to drain names the core server that was added in exchange */
#define LEVEL_OTHER_WRITER 30   /* a grant tells if another server was the file's last writer */
#define LEVEL_PARTIAL_USAGE 30  /* op_usage tells which files are recovered only in part */
#define LEVEL_MOVE_REFUSED 30   /* a release whose move fails is refused, and flags no replica: op_move.c */
#define LEVEL_REFUSED_MARKED 30 /* a release that shows a rolled-back disk marks its replica as stale */
#define LEVEL_PAST_BOOTS 30     /* a rolled-back disk is noticed although it has restarted twice */
#define LEVEL_GROWTH 30         /* a later registration of the same process does not lower its capacity */
#define LEVEL_COMPARE 30        /* a scrub has the versions of each file's replicas compared */
#define LEVEL_INDEX_SUMS 30     /* a store's index has range sums, and its blocks their tables' checksums */
#define LEVEL_DATA_GENERATION 30 /* a store's index records the generation of its data disk */
#define LEVEL_SCRUB_OVERFLOW 30 /* the scrub's record says that some bad pages are not listed in it */
#define LEVEL_CATALOG_SUMS 30   /* the catalog has range sums: common/kv/kv_sums.h */
#define LEVEL_AUDITS 30         /* op_audit has all hint servers compare their catalogs */
#define LEVEL_CLOSE_NAMES_DISK 30 /* the close of a resync holds only for the disk that was listed */
#define LEVEL_WAIT_BLANK 30     /* a heartbeat tells if the file that a program waits for has a blank server */
#define LEVEL_CLASS_REVERSED 30 /* a project's change of class can be reversed: map_rule.reversed */
#define LEVEL_HOSTS 30          /* reports have `machine`, and the catalog records each server's machine */
#define LEVEL_DISK_CHECK 30     /* the leader answers whether a disk is its server's current one */
#define LEVEL_RECOVERY_SETBACK 30 /* a heartbeat tells that a recovery waits for space */
#define LEVEL_GUEST_RISKS 30    /* an access server's report tells why protected guests are at risk */
#define LEVEL_RELAYS 30         /* core servers forward large writes and copies: msg_relay.h */

struct msg;

/* What one process knows. */
struct levels {
	uint8_t known;   /* the newest level that its program speaks */
	uint8_t cluster; /* the cluster's level as far as it has learned: never too high, and it only rises */
};

/* A process has started, and assumes the oldest level until it learns better. */
static inline struct levels levels_at_start(unsigned known)
{
	return (struct levels){(uint8_t)known, WIRE_LEVEL_OLDEST};
}

/* The cluster has reached `level`. Only the catalog and hint servers may be believed. */
void levels_learn(struct levels *l, unsigned level);
unsigned levels_cluster_on_thread(const struct levels *l); /* `cluster`, for other threads than the loop */
/* Before server `self` sends *m: its own messages get the cluster's level, relayed ones keep theirs. */
void levels_stamp(const struct levels *l, uint32_t self, struct msg *m);
/* The version that introduced a level, such as "0.2.0"; "a later release" for an unknown one. */
const char *level_version(unsigned level);
