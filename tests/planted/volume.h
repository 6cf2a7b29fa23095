/* Planted bugs of the volume. Each breaks one rule, and the simulator must find it. */
#pragma once

#include "tests/planted/planted.h"

enum volume_bug {
	VOLUME_BUGS = PLANTED_VOLUME,
	VOLUME_BUG_SEAL_SITES,       /* A3: recovery counts sites, not servers per block */
	VOLUME_BUG_LATE_CREATE,      /* A4: the lease in a create's answer counts after a move released it */
	VOLUME_BUG_NO_THIRD,         /* A5: release without the third replica or its stale bit */
	VOLUME_BUG_MERGE_SENT,       /* A6b: merges into a write that was sent already */
	VOLUME_BUG_NO_TRIM,          /* A7: truncate cuts only the size */
	VOLUME_BUG_RETRY_FLUSH,      /* A9a: a failed flush is forgotten */
	VOLUME_BUG_SAME_SITE,        /* A12: two replicas in one site count */
	VOLUME_BUG_CONTAINS_MEETS,   /* R1: slots that contain a quorum may decide a recovery */
	VOLUME_BUG_COUNTS_EARLY,     /* R2: a quorum counts before the catalog lists it */
	VOLUME_BUG_USUAL_LIST,       /* R3: a grant's list of quorums is not read */
	VOLUME_BUG_REMOVES_EARLY,    /* R4: a quorum is removed while replicas still lag */
	VOLUME_BUG_COUNTS_IN_DOUBT,  /* R5: a quorum counts whose answer was lost with the session */
	VOLUME_BUG_DEAD_QUORUMS,     /* R6: quorums with dead slots stay listed */
	VOLUME_BUG_ALONE_UNFLUSHED,  /* R7: what one slot alone has is taken for unflushed */
	VOLUME_BUG_BLANK_MEETS,      /* R8: a blank slot meets a quorum */
	VOLUME_BUG_PROVEN_EXPOSED,   /* A8: a new disk counts while a flushed record is on one replica only */
	VOLUME_BUG_PROVEN_ALONE,     /* A8: ... or while the third replica is out of sync */
	VOLUME_BUG_LAST_COPY_UNCLEAN, /* A8: a file with two new disks is given back unclean */
	VOLUME_BUG_PROVES_DEAD,      /* a move waits for the repair of the replica that it replaces */
	VOLUME_BUG_SETBACKS_UNTOLD,  /* a repair or move fails again and again, and nobody hears of it */
	VOLUME_BUG_PROVEN_UNLISTED,  /* R8: a new disk counts before the replicas that it needs are listed */
	VOLUME_BUG_REVOKED_WAITS,    /* a write confirmed alone waits for the dead room after a policy change */
	VOLUME_BUG_NO_CLOSE,         /* A1: recovery does not close */
	VOLUME_BUG_REPAIR_AHEAD,     /* A5: "repairs" a replica that is ahead */
	VOLUME_BUG_SERVES_LAPSED,    /* A10: serves without a valid session */
	VOLUME_BUG_FLUSH_ONE,        /* P1: one durable replica is enough */
	VOLUME_BUG_FLUSH_ALL,        /* P6: a flush waits for all three replicas */
	VOLUME_BUG_NO_HEDGE,         /* P6: a read waits for the replica it asked first */
	VOLUME_BUG_SUMS_UNCHECKED,   /* P7: what a replica sends is taken as it is */
	VOLUME_BUG_UNBOUNDED,        /* P8: the write buffer has no limit */
	VOLUME_BUG_APPEND_EARLY,     /* P3: appends go to the end known when they were asked for */
	VOLUME_BUG_NO_GRANTS,        /* P8: a write waits for no promise of space */
	VOLUME_BUG_ONE_FULL,         /* P8: one full replica is enough for ENOSPC */
	VOLUME_BUG_TOLD_UNSYNCED,    /* P4: a size is told to others before it is durable */
	VOLUME_BUG_LOSE_EARLY,       /* P1: a page is given up that an absent replica may have */
	VOLUME_BUG_NO_REBUILD,       /* P1: ... or the writes that the holder keeps */
	VOLUME_BUG_TOLD_UNRECOVERED, /* P3: a size is told though recovery failed */
	VOLUME_BUG_OLD_RECALLS,      /* P6: the recall of an earlier lease voids a later one */
	VOLUME_BUG_REPAIR_YIELDS,    /* a file that sites take turns with is never repaired */
	VOLUME_BUG_REPAIR_RESTS,     /* P8: files that nobody holds are repaired at fixed times */
	VOLUME_BUG_LOCK_KEPT,        /* a lock stays although the handle that it was granted to is lost */
	VOLUME_BUG_UNKNOWN_KEPT,     /* P6: a lease unknown to its holder is never given back */
	VOLUME_BUG_ALL_WAIT,         /* P6: a write that waits for space holds up those of other files */
	VOLUME_BUG_LIST_BEHIND,      /* P3: servers that do not count tell which blocks exist */
	VOLUME_BUG_QUEUE_KEPT,       /* A9: an unlock waits for a reclaim that was given up */
	VOLUME_BUG_REPAIRS_ONE,      /* background repair never gives up on a file */
	VOLUME_BUG_EQUAL_AHEAD,      /* a replica with the same version is ahead, if closed later */
	VOLUME_BUG_RECALL_KEPT,      /* P6: a recall goes on although its lease has expired */
	VOLUME_BUG_LOG_READ_LARGE,   /* P14: every recovery asks for more of a log than a slow link brings */
	VOLUME_BUG_FILLS_BLANK,      /* P1: a new disk counts for the whole file after a few blocks */
	VOLUME_BUG_JOINS_UNMOVED,    /* A4: a server that joins a site forgets what it was given */
	VOLUME_BUG_ONE_MISSING,      /* P1: if only one server is missing, every block counts as known */
	VOLUME_BUG_PAGES_HELD,       /* P6: a recall waits for a read that waits for the next lease */
	VOLUME_BUG_UNENTERED,        /* P1: an fsync does not wait until the file has its name */
	VOLUME_BUG_BACK_EARLY,       /* P3: a directory goes back before its new files are entered */
	VOLUME_BUG_CREATE_COUNTED,   /* P1: a file's creation is taken for its next queued change */
	VOLUME_BUG_REMOVES_KNOWN,    /* P3: a file is removed ahead though others know it */
	VOLUME_BUG_MOVED_EMPTY,      /* a file replaces another one before its data is safe */
	VOLUME_BUG_MADE_FORGOTTEN,   /* P3: such files are forgotten when the cache is dropped */
	VOLUME_BUG_ANY_LEADER,       /* A14: leases of a leader that was replaced are taken */
	VOLUME_BUG_OLD_RECORD,       /* P3: an attribute record counts although a release was later */
	VOLUME_BUG_TOLD_TWICE,       /* P1: two different sizes are told under the same number */
	VOLUME_BUG_ACCEPT_EMPTY,     /* P1: after an accepted loss, new disks alone count as complete */
	VOLUME_BUG_ACKS_FORGOTTEN,   /* A8: acknowledgements are forgotten when the server restarts */
	VOLUME_BUG_TAIL_LATE,        /* A7: a file grows before recovery has zeroed beyond its end */
	VOLUME_BUG_SPACE_TWICE,      /* P8: two blocks of a write count on the same promise of space */
	VOLUME_BUG_ALONG_UNSYNCED,   /* P4: ... or the bytes that come with it */
	VOLUME_BUG_TIMES_BACK,       /* P4: times are told to others before they are durable */
	VOLUME_BUG_UNPROVEN_KEPT,    /* A9: leases outlive a session without an answered heartbeat */
	VOLUME_BUG_LATE_RELEASE,     /* A9: a file is given back after it was reclaimed */
	VOLUME_BUG_ALL_HIGH,         /* A1: a write says that all replicas have it, before they do */
	VOLUME_BUG_NAMELESS_DENIED,  /* A15: a file is denied before its number is known */
	VOLUME_BUG_LIST_SKIPS,       /* a listing goes on one place behind the end of its last page */
	VOLUME_BUG_LIST_OLD,         /* P3: a listing begins with what was read for an earlier one */
	VOLUME_BUG_AHEAD_KEPT,       /* P3: attributes asked for ahead stay when the file changes */
	VOLUME_BUG_DORMANT_KEPT,     /* P3: shared leases of unused files do not expire */
	VOLUME_BUG_NAMES_KEPT,       /* P3: ... or those of unused directories */
	VOLUME_BUG_OWED_DROPPED,     /* A9: a client goes on although its buffer was dropped */
	VOLUME_BUG_OLD_ERROR,        /* H13: a guest that returns gets its predecessor's error */
	VOLUME_BUG_CHANGE_HIDDEN,    /* A9: an earlier writer elsewhere ends the error of a lost change */
	VOLUME_BUG_SPARED_KEPT,      /* P3: a lease is used after the leader was told that it is not */
	VOLUME_BUG_OLD_EPOCH,        /* A17a: a successor goes on in the epoch of its predecessor */
	VOLUME_BUG_REPLAYS_TAKEN,    /* A17b: ... or replays in a new session without a reclaim */
	VOLUME_BUG_LEAVES_EARLY,     /* A17c: an entry leaves the ledger before its size is recorded */
	VOLUME_BUG_LEAVES_UNORDERED, /* A17c: ... or before an older one */
	VOLUME_BUG_RUNS_TWICE,       /* A17d: a request runs again that was carried out */
	VOLUME_BUG_RENAMES_FIRST,    /* A17f: an inherited rename is entered before its file's data is safe */
	VOLUME_BUG_IDS_EARLY, /* A17g: inherited inode numbers are given up before their files are entered */
	VOLUME_BUG_GRANT_FORGOTTEN,  /* P8: a lease that the predecessor had asked for is ignored */
	VOLUME_BUG_SUCCESSOR_WAITS,  /* P10: all requests wait until the kernel's attributes have expired */
	VOLUME_BUG_ASKS_SELDOM,      /* P6: after one refusal, a room asks to go on alone only seconds later */
	VOLUME_BUG_INVALIDATES_EACH, /* N1: once the mount has seen a file, each other write waits for it */
	VOLUME_BUG_COPY_UNPACED,     /* N2: a guest's commits wait behind half a second of its own copy */
	VOLUME_BUG_NO_GATE,          /* L1: a write does not wait for its file's log */
	VOLUME_BUG_GATE_OWN,         /* L1: ... or for that of another file of its group */
	VOLUME_BUG_TWO_LOGS,         /* L1: two files of a group have unflushed log records */
	VOLUME_BUG_LOGS_GROWTH,      /* P14: the log confirms a write whose size is not flushed */
	VOLUME_BUG_HOME_UNMET,       /* L2: a recovery does without the home */
	VOLUME_BUG_LOGS_UNLISTED,    /* L2: the log confirms before the catalog lists it */
	VOLUME_BUG_REPLAYS_ANY,      /* L3: an intent is written again whatever its block has */
	VOLUME_BUG_MERGES_LOGGED,    /* L3: a write is merged into a record that is logged */
	VOLUME_BUG_RENUMBERS,        /* L4: intents get new versions */
	VOLUME_BUG_RING_OVERRUN,     /* L4: a log record is overwritten before what it repeats is flushed */
	VOLUME_BUG_LOG_FREED_EARLY,  /* L4: ... or the log is freed */
	VOLUME_BUG_LOG_FREED_PARTLY, /* L4: ... or while a block waits */
	VOLUME_BUG_ENTRIES_STAY,     /* L5: entries stay in the ledger after their flush has returned */
	VOLUME_BUG_HEIR_UNGATED,     /* L5: a successor replays entries before the group's logs are recovered */
	VOLUME_BUG_LOG_UNOWED,       /* L6: handles go on although log records were dropped */
	VOLUME_BUG_GATE_FORGIVES,    /* L6: what waits for dropped log records goes on */
	VOLUME_BUG_GROUP_GOES_ON,    /* L6: ... or the other writers of their group do */
	VOLUME_BUG_DROPPED_SIZE,     /* L6: ... or their releases tell the sizes that were dropped */
	VOLUME_BUG_HEIR_GOES_ON,     /* L6: a successor's handles outlive a takeover */
	VOLUME_BUG_LOG_PASSED_OVER,  /* L7: an unreadable log that only the home has counts as unconfirmed */
	VOLUME_BUG_BLANK_HOME,       /* L7: a new disk stands for the home */
	VOLUME_BUG_HOME_PROVEN,      /* L7: ... or counts while no replica has what the old one confirmed */
	VOLUME_BUG_NAMES_UNGATED,    /* L9: a change of names does not wait at the gate */
	VOLUME_BUG_TOLD_CONFIRMED,   /* L10: other sites are told what only the home has */
	VOLUME_BUG_LOG_IS_DATA,      /* L11: a recovery cuts the log off, as data beyond the size */
	VOLUME_BUG_DEAD_HOME,        /* L12: a log stays listed although its home is down */
	VOLUME_BUG_NO_LAG,           /* P14: the log confirms however far the other sites are behind */
	VOLUME_BUG_NO_WINDOW,        /* P14: ... and however little the links carry */
	VOLUME_POISON,               /* for the test of crash loops: a write of "poison" fails a CHECK */
	VOLUME_BUG_COPIES_LIVE,      /* S5: a copy brings only the live pages */
	VOLUME_BUG_STEP_CLOSES,      /* S6: each step of a copy has the `closed` of the last one */
	VOLUME_BUG_STAMPS_UNSEEN,    /* S7: a copy compares only checksums */
	VOLUME_BUG_NEWEST_KEEP,      /* S8: a copy names the newest pin, whatever it installs */
	VOLUME_BUG_STEP_UNLOGGED,    /* L3: no intent follows a block that a copy has left at a pin */
	VOLUME_BUG_BASE_STALE,       /* P13: a stale replica serves a snapshot */
	VOLUME_BUG_PART_OF_PAGE,     /* S20: a part of an inherited page is written like any other */
	VOLUME_BUG_PUNCH_SKIPS,      /* S21: a punch leaves out blocks that a clone has never written */
	VOLUME_BUG_LIMIT_STAYS,      /* S21: a truncate leaves the limit of a clone's base */
	VOLUME_BUG_LIMIT_FORGOTTEN,  /* S21: ... or a recovery does */
	VOLUME_BUG_SEEKS_OWN,        /* S22: SEEK_DATA finds nothing in the base */
	VOLUME_BUG_STAMPS_UNSENT,    /* S23: a reply without stamps is taken for one of an unwritten clone */
	VOLUME_BUG_RETAINS_FREE,     /* S24: a page that is retained counts for no quota */
	VOLUME_BUG_HOLES_UNCHANGED,  /* S25: changed ranges leave out punched pages */
	VOLUME_BUG_LIMITS_EQUAL,     /* S25: ... or what a clone's truncate has hidden */
	VOLUME_BUG_SURVEY_LATE,      /* S10: a list of pages is judged by the stale map at its arrival */
	VOLUME_BUG_LEARNS_LATE,      /* P1: so is a list of versions, */
	VOLUME_BUG_SCAN_LATE,        /* P1: ... and a scan */
	VOLUME_BUG_LACKS_UNKNOWN,    /* P1: a proof marks a block as stale, and does not keep its version */
	VOLUME_BUG_BAD_UNLISTED,     /* P1: a scan leaves out a block for a bad page in it */
	VOLUME_BUG_LAPSE_FORGOTTEN,  /* S26: a read is answered although a piece has ended without the lease */
	VOLUME_BUG_SEEK_UNLEASED,    /* P1: a seek believes a replica after its lease has expired */
	VOLUME_BUG_PLACEMENT_KEPT,   /* P1: a lease comes with a lookup, and the old placement stays */
	VOLUME_BUG_SCAN_SEALED,      /* P6: a scan goes on asking with the epoch of an earlier lease */
	VOLUME_BUG_SCAN_UNWATCHED,   /* P6: ... or without any lease */
	VOLUME_BUG_REPLAY_SERVES_ON, /* P6: a failed replay drops its records, and keeps the lease */
	VOLUME_BUG_SIZE_UNOWED,      /* A9: a buffered write does not make the size owed that it needs */
};

/* Reads without a lease. */
enum leaseless_bug {
	LEASELESS_BUGS = PLANTED_LEASELESS,
	LEASELESS_BUG_EARLY,     /* P3: versions count that were asked for before the read began */
	LEASELESS_BUG_EPOCH,     /* P3: versions are compared without their epochs */
	LEASELESS_BUG_SIZE,      /* P3: the size is that of an earlier answer */
	LEASELESS_BUG_CUT,       /* P3: a pending truncate is not told */
	LEASELESS_BUG_UNFLUSHED, /* P4: a version is named before it is flushed */
	LEASELESS_BUG_STALE,     /* P3: a stale replica counts */
	LEASELESS_BUG_BLANK,     /* P3: ... or a blank one */
	LEASELESS_BUG_OLDER,     /* P3: ... or one with an older version */
	LEASELESS_BUG_NEWER,     /* P4: ... or with a newer one */
	LEASELESS_BUG_COMPARED,  /* P4: compared pages are told before they are flushed */
	LEASELESS_BUG_HOLE,      /* P4: ... or a hole is */
	VOLUME_BUG_BURSTS,       /* P11: a project at its limit sends each large write at once */
	VOLUME_BUG_PARTIAL_COUNT, /* J3: a partial recovery lowers the usage to what it has found */
	VOLUME_BUG_HEIR_SILENT,  /* J3: a recovered file is reported only if it has grown */
	VOLUME_BUG_ONE_STAYS,    /* J5: a file changes two sites, and some blocks are only in the third */
	VOLUME_BUG_NO_OVERWRITE, /* J4: at the quota, stored pages cannot be written either */
	VOLUME_BUG_OVERTAKEN,    /* P3: an answer counts that the own release has overtaken */
	VOLUME_BUG_LOSS_UNKEPT,  /* L9: a successor changes names that waited at a dropped gate */
	VOLUME_BUG_CLOSED_ALONE, /* A19: one of three sites is enough to close a block, although all are here */
	VOLUME_BUG_TWO_OR_NONE,  /* A19: ... or is not, although no other disk takes a copy */
	VOLUME_BUG_UNCACHED_REPLACES, /* P4: a rename over a name that is not cached does not flush first */
	VOLUME_BUG_COPY_OVERTAKES, /* S9: a copy that came before the close is not repeated */
	VOLUME_BUG_GIVEN_UP_SERVES, /* L6: a file is read after its replayed intents were dropped */
	VOLUME_BUG_GIVEN_UP_READS_ON, /* L6: ... or by a read that was under way */
	VOLUME_BUG_GIVEN_UP_STAYS,    /* L6: a reclaim after a partial recovery does not resume that release */
	VOLUME_BUG_MOVE_PARTIAL,      /* A3: a move closes its target for blocks that wait */
	VOLUME_BUG_PINNED_CLOSED,     /* A3: ... or a recovery, for those that only a snapshot has */
	VOLUME_BUG_SIZE_PARTIAL,      /* A3: a lost size is found without the blocks that wait */
	VOLUME_BUG_BUFFER_TRUSTED,    /* A1: a move closes a stale block that has a buffered write */
	VOLUME_BUG_TARGET_TRUSTED,    /* A8: a move goes on with a target that has been away */
	VOLUME_BUG_COPIES_TRUSTED,    /* A8: ... or a recovery, after a loss was accepted */
	VOLUME_BUG_BLANK_UNREAD,      /* A8: such a recovery cannot read a winner on a new disk */
	VOLUME_BUG_RECOVERY_SPINS,    /* P8: a recovery that blank disks block repeats without a pause */
	VOLUME_BUG_LOSS_REACCEPTED,   /* P1: a loss stays accepted while a guest holds the file */
	VOLUME_BUG_NO_STAND_IN,       /* A3: after a partial recovery, a flush cannot use who is back */
	VOLUME_BUG_BLANKS_AWAITED,    /* A3: ... or waits for new disks, which only the next recovery fills */
	VOLUME_BUG_TESTS_ONCE,        /* M1: QEMU's test fails on a lock that was closed a moment ago */
	VOLUME_BUG_WAITER_WINS,       /* M10: a second start takes the image from a migration */
	VOLUME_BUG_NO_TURN,           /* M2: locks are granted here although the turn was refused */
	VOLUME_BUG_NEIGHBOUR_UNSEEN,  /* M2: a test under a turn misses the locks of this very host */
	VOLUME_BUG_TURN_UNTOLD,       /* M3: a turn ends without its locks */
	VOLUME_BUG_COVER_GOES,        /* M3: a lock is given back before those that it covers are told */
	VOLUME_BUG_TURN_UNKEPT,       /* M4: a successor does not know of locks that were not told */
	VOLUME_BUG_REFUSAL_IGNORED,   /* M5: handles go on without the locks that the catalog has refused */
	VOLUME_BUG_TESTS_UNRECLAIMED, /* M5: a test misses this server's own locks before they are reclaimed */
	VOLUME_BUG_TURN_LINGERS,      /* M7: a turn stays after QEMU's tests */
	VOLUME_BUG_ANY_LOCK_WRITES,   /* M8: each of QEMU's locks announces a write */
	VOLUME_BUG_ANY_READER,        /* M9: any reader makes a writer release its lease at close */
	VOLUME_BUG_COPIES_GAPS,       /* B13: a copy reads the pages between those that differ */
	VOLUME_BUG_COPY_IMPATIENT,    /* B14: a copy is given up while its source seeks */
	VOLUME_BUG_COPY_HOLDS_UP,     /* B14: a handover waits for a copy that its flush no longer needs */
	VOLUME_BUG_FLUSHED_STUCK,     /* B3: a handover repairs only for records that are unflushed */
	VOLUME_BUG_BLANK_UNNOTED,     /* A8: a recovery forgets that it has met a new disk */
	VOLUME_BUG_CUT_MOVE_STAYS,    /* A4: the early copies of a move stay while a recovered file is held */
	VOLUME_BUG_WARNING_UNKEPT,    /* L6: a successor knows of a group's loss only for files that are held */
	VOLUME_BUG_STAT_FENCES,       /* A9: a passive stat recovers the file */
	VOLUME_BUG_STAT_ONE_REPLICA,  /* P3: ... or believes the first replica that answers */
	VOLUME_BUG_HEDGES_SEEKS,      /* B14: a read is hedged while its disk seeks */
	VOLUME_BUG_AHEAD_WRITTEN,     /* B16: what was read ahead outlives a write */
	VOLUME_BUG_AHEAD_UNLEASED,    /* B16: ... or the lease */
	VOLUME_BUG_AHEAD_CUT,         /* B16: ... or the cut of a clone */
	VOLUME_BUG_AHEAD_AWAITED,     /* B16: a reader waits for it for ever */
	VOLUME_BUG_PURGED_READ,       /* S19: a purged file is read under the lease of its repair */
	VOLUME_BUG_ANY_GROUP_LOST,    /* L6: after a restart a loss fails the idle disks of other groups */
	VOLUME_BUG_ONE_HANDLE_TOLD,   /* P1: only one handle reports a lost change of a name */
	VOLUME_BUG_AGAIN_RELEASES,    /* A17: a second call for a new recovery begins a release */
	VOLUME_BUG_SCAN_ASKS_ONCE,    /* P6: a scan never asks a repaired replica again */
	VOLUME_BUG_KEEPS_BAD_PAGE,    /* P7: a repair that leaves the bad page in place counts as done */
	VOLUME_BUG_TARGET_UNASKED,    /* P7: a page counts as lost, although the target of the repair has it */
	VOLUME_BUG_AHEAD_STAYS_STALE, /* P7: the only replica that has taken a write stays stale */
	VOLUME_BUG_REPLAYS_IN_VAIN,   /* L7: every recovery replays a write to a part of a lost page */
	VOLUME_BUG_BAD_LOG_UNTOLD,    /* L7: no command gives up a bad log after a takeover */
	VOLUME_BUG_TOLD_ONE,          /* P1: of the fsyncs that wait, only one reports a loss */
	VOLUME_BUG_BUILDS_ON_LOST,    /* P4: a waiting change of a name runs after the one before it was lost */
	VOLUME_BUG_THREE_OF_THREE, /* F1: a file in three sites waits for all of them */
	VOLUME_BUG_EMPTY_SLOT_SENT, /* F2: a release has the stale bit of the empty fourth slot */
	VOLUME_BUG_SLOTS_BY_NEWEST, /* F5: the newest map decides on the fourth slot */
	VOLUME_BUG_KEEPS_TRIPLES, /* R6: the usual list of four copies is never narrowed */
	VOLUME_BUG_STAYS_SINGLE, /* F7: one replica stays a quorum when its neighbour is back */
	VOLUME_BUG_PROOF_NEEDS_ROOM, /* R8: a new disk is not filled until the other room is back */
	VOLUME_BUG_SEAL_WAITS_FENCED, /* R10: a new disk waits while a fenced server refuses its seal */
	VOLUME_BUG_COPIES_TO_FENCED, /* R10: each copy of a block goes to the fenced server first */
	VOLUME_BUG_TRUSTS_LEFT, /* A4: a writer without a session counts acknowledgements */
	VOLUME_BUG_TRUSTS_SECOND, /* A4: ... except those of a block's first write */
	VOLUME_BUG_OLD_GAPS_DROPPED, /* A4: a release with a move never tells what lags at the old place */
	VOLUME_BUG_ENDS_UNCLOSED, /* A1: a recovery ends before each block is closed on a quorum */
	VOLUME_BUG_WAITING_CLOSED, /* A3: a close covers a block that waits */
	VOLUME_BUG_ABSENT_CLOSED, /* A3: a close covers a waiting block that has no record */
	VOLUME_BUG_PROOF_FORGETS, /* A5: a proof forgets what was written after its listing */
	VOLUME_BUG_FILL_FORGETS, /* A4: a move forgets what was written after its listing */
	VOLUME_BUG_FILL_LEAVES_OLD, /* A4: a move leaves blocks of earlier epochs to the repair */
	VOLUME_BUG_FILL_UNCONFIRMED, /* A4: a move is released although another replica has begun to lag */
	VOLUME_BUG_PASSES_OVER_BLIND, /* R7: a bad version is passed over while a replica is missing */
	VOLUME_BUG_ABSENCE_AGREES, /* P7: a comparison passes over a block that a replica lacks */
	VOLUME_BUG_COMPARES_UNSETTLED, /* P7: ... judges blocks whose records are on their way */
	VOLUME_BUG_ONE_OUTVOTES, /* P7: ... trusts the highest version, however few have it */
	VOLUME_BUG_ABSENCE_OUTRANKS, /* P7: ... marks a replica as stale that outranks the others */
	VOLUME_BUG_TRUSTS_SEAL, /* A4: a writer without a session calls a new disk complete */
	VOLUME_BUG_LOST_OVERWRITES, /* R7: a lost page is installed over a readable one */
	VOLUME_BUG_TRUSTS_COPY, /* A4: ... or a copy that its repair has made */
	VOLUME_BUG_DROPPED_UNPROBED, /* R7: a recovery puts a lost page on a dropped version without need */
	VOLUME_BUG_ONCE_FULL_AVOIDED, /* R7: ... because the other server was full earlier */
	VOLUME_BUG_MOVE_AWAITS_REPAIR, /* B18: a move waits for the repair of a server that it does not fill */
	VOLUME_BUG_MARKS_NOT_CARRIED, /* B18: ... or its release forgets that server's marks */
	VOLUME_BUG_RECOVERY_NEEDS_FULL, /* B18: a recovery waits for a full server that it does not need */
	VOLUME_BUG_RECOVERY_PICKS_FULL, /* B18: ... or completes a quorum there, not on one with space */
	VOLUME_BUG_RECOVERY_STALL_UNTOLD, /* B18: ... or needs that space, and the leader does not hear of it */
	VOLUME_BUG_DRAINED_UNCLEAN, /* B18: a file stays unclean beside a full disk and a dead, drained one */
	VOLUME_BUG_WINNERS_UNLISTED, /* B18: a block is served from one replica that is no listed quorum */
	VOLUME_BUG_RECOVERY_WRITES_WAIT, /* B18: ... or the zeros behind its end wait for the full disk */
	VOLUME_BUG_RECOVERY_MARK_STAYS, /* B18: ... or that replica also confirms a program's change alone */
	VOLUME_BUG_FULL_MUST_CLOSE, /* B18: a full server that lacks very many blocks has to get them */
	VOLUME_BUG_REPAIRED_FROM_LAG, /* A21: a lost block is copied from a replica that lacks a flush */
	VOLUME_BUG_RELAY_ACKS_FOR_TARGET, /* Y1: a relay's acknowledgement counts for its target, too */
	VOLUME_BUG_RELAYS_NEEDED,    /* Y2: a write is relayed although every quorum needs its target */
	VOLUME_BUG_RELAY_NEVER_LATE, /* Y3: a route stays open however slow it is */
	VOLUME_BUG_REPAIRS_FROM_AFAR, /* Y4: a repair reads the replica that is nearest to the file's holder */
	VOLUME_BUG_FAR_SOURCE_AWAITED, /* P6: ... or waits for another source that has died */
	VOLUME_BUG_MOVE_WEAKENS, /* P1: a move leaves a block to the repair that then lies in one site */
	VOLUME_BUG_FOLLOWS_UNCONFIRMED, /* A4: a move's target counts as having a write that it has refused */
	VOLUME_BUG_FILL_LEAVES_UNREAD, /* P7: a move leaves blocks to the repair that the leaver has missed */
	VOLUME_BUG_DOUBTED_TOLD, /* A8: a server that may have gone back is told what all replicas have */
};
