/* Planted bugs of the catalog. Each breaks one rule, and the simulator must find it. */
#pragma once

#include "tests/planted/planted.h"

enum catalog_bug {
	CATALOG_BUGS = PLANTED_CATALOG,
	CATALOG_BUG_NO_SLOTS,         /* B5: a repeated change is applied again */
	CATALOG_BUG_EPOCH_KEPT,       /* P2: a recovery gets the old epoch */
	CATALOG_BUG_ORPHAN_UNMARKED,  /* an inode without names is in no index of such */
	CATALOG_BUG_UNKNOWN_GONE,     /* A15: a file that the catalog has never had counts as deleted */
	CATALOG_BUG_REFUSED_SERVES,   /* A8: a disk that is marked as refused keeps its session */
	CATALOG_BUG_ACCEPTS,          /* A8: lost data is accepted without the operator's consent */
	CATALOG_BUG_ONE_NEW_DISK,     /* A8: a new disk is marked only where no other replica is stale */
	CATALOG_BUG_REPAIRER_WRITES,  /* A8: the last copy of a file needs a recovery if its repairer dies */
	CATALOG_BUG_MOVE_UNMARKED,    /* A4: a replica that moved counts as complete */
	CATALOG_BUG_LAST_SESSION,     /* only the last session's files can be reclaimed */
	CATALOG_BUG_PLACES_COUNTED,   /* a listing goes on after as many entries as it had */
	CATALOG_BUG_SLOTS_NEWEST,     /* slots keep replies in the form of the newest level */
	CATALOG_BUG_LOOK_IS_WRITER,   /* A9: a look from another host ends the error of dropped writes */
	CATALOG_BUG_WRITES_UNSEEN,    /* A9: a client returns to a file that another one has written */
	CATALOG_BUG_READS_UNSEEN,     /* A9: ... or has read through a handle open for writing */
	CATALOG_BUG_LOCKS_UNSEEN,     /* A9: ... or holds a read lock on */
	CATALOG_BUG_CONFLICTS_UNSEEN, /* A9: ... or has had a conflicting lock on */
	CATALOG_BUG_LOOKS_FENCE,      /* A9: a look counts as a write */
	CATALOG_BUG_READERS_FENCED,   /* A9: a client that only reads is judged like a writer */
	CATALOG_BUG_IDS_GONE,         /* A15: a file on its way to the catalog counts as deleted */
	CATALOG_BUG_VERDICT_IGNORED,  /* R9: a quorum of the site that lost is listed */
	CATALOG_BUG_PROJECTS_NEWER,   /* J2: a project's files count as newer than any disk */
	CATALOG_BUG_PARTIAL_FREES,    /* J3: a partial recovery frees the loan of a dead holder */
	CATALOG_BUG_LENDS_TWICE,      /* J3: a loan ignores those of other sessions */
	CATALOG_BUG_LOAN_FORGOTTEN,   /* J3: the loan of a dead holder is free before its files are recovered */
	CATALOG_BUG_OLD_IDS_UNSEEN,   /* J5: narrowing counts as done while ids of the old list are out */
	CATALOG_BUG_DRAINS_LAST_SITE, /* J5: the last allowed core server of a project may be drained */
	CATALOG_BUG_COLLECTS_EARLY,   /* A19: garbage is collected before the restore is ended */
	CATALOG_BUG_GIVEN_IDS_GONE,   /* A19: files with ids given before the copy count as deleted */
	CATALOG_BUG_YOUNG_KEPT,       /* A19: files younger than the copy are never collected */
	CATALOG_BUG_DELETED_STAY,     /* A19: a file that is on no disk keeps its name */
	CATALOG_BUG_UNWRITTEN_BACK,   /* A19: a file that is unwritten in the copy, and on no disk, is clean */
	CATALOG_BUG_HOLES_DOUBTED,    /* A19: the holes of a file that nobody has deleted count as gaps */
	CATALOG_BUG_DISCARDS_DOUBTED, /* A19: pages that a discard has taken count as gone */
	CATALOG_BUG_GAPS_READ,        /* A19: blocks that are gone count as holes */
	CATALOG_BUG_ABSENT_PROVES,    /* A19: ... in a young file, since an absent server may have them */
	CATALOG_BUG_PLACE_AS_COPIED,  /* A19: a file lies where the copy says */
	CATALOG_BUG_CLOSE_HIDES,      /* A19: ... or on a server that was closed before a move had filled it */
	CATALOG_BUG_ANY_CLOSE,        /* A19: ... or that was closed and never had the block's place */
	CATALOG_BUG_COPY_PROVES,      /* A19: ... or only has a copy that a move has left behind */
	CATALOG_BUG_SITE_UNTRIED,     /* A19: a site that is gone never had two replicas */
	CATALOG_BUG_NEVER_LEFT,       /* A19: a file without a new seal has all its former replicas */
	CATALOG_BUG_RESCUE_ANY_CLOSE, /* A19: a rescue believes the close of every disk that stores the block */
	CATALOG_BUG_SIZE_AS_COPIED,   /* A19: data beyond the last recorded size is cut off */
	CATALOG_BUG_LIST_LOST,        /* A19: every file has the usual quorums */
	CATALOG_BUG_EPOCHS_AGAIN,     /* A19: epochs go on from the copy's */
	CATALOG_BUG_MAPS_AGAIN,       /* A19: so do the versions of maps */
	CATALOG_BUG_SAME_INCARNATION, /* A19: and the incarnation */
	CATALOG_BUG_DISKS_NEW,        /* A19: a disk that was replaced since the copy counts as empty */
	CATALOG_BUG_ABSENT_CLEAN,     /* A19: files stay clean although a server of theirs is absent */
	CATALOG_BUG_NOTES_UNREAD,     /* A19: the name in the attribute record is not used */
	CATALOG_BUG_PROJECT_FORGOTTEN, /* A19: a project that is younger than the copy is not made again */
	CATALOG_BUG_GROUP_UNFENCED,   /* L6: the old writer goes on after a takeover */
	CATALOG_BUG_CONSENT_STAYS,    /* L8: a takeover holds for logs that are listed after it */
	CATALOG_BUG_ANY_LOG_EPOCH,    /* L8: ... or were listed while its entry was under way */
	CATALOG_BUG_MOVES_UNSEEN, /* S10: an origin moves while readers of its snapshots keep the old place */
	CATALOG_BUG_UNCLEAN_MAP, /* S11: an unclean release replaces the stale map that those readers use */
	CATALOG_BUG_DOUBT_UNTOLD,     /* S11: they use that of a restored file before it is recovered */
	CATALOG_BUG_TAKES_HELD,       /* S13: a snapshot does not wait for the holders of all its files */
	CATALOG_BUG_LOSS_UNMARKED,    /* S14: an accepted loss damages no snapshot */
	CATALOG_BUG_RESTORE_PINS_LOST,    /* S15: a restore drops pins that only the disks know */
	CATALOG_BUG_RESTORE_BASE_LOST,    /* S15: ... or the base of a young clone */
	CATALOG_BUG_RESTORE_DROPS_ORIGIN, /* S17: ... or an origin without a name */
	CATALOG_BUG_RESTORE_DROPS_BASED,  /* S17: ... or a snapshot or clone that no disk has */
	CATALOG_BUG_PINNED_GOES,      /* S19: a deleted file is collected although it has pins */
	CATALOG_BUG_BASE_UNCOUNTED,   /* S22: st_blocks leaves out the base */
	CATALOG_BUG_CLONE_UNNOTED,    /* P13: a clone shares the epoch of an earlier one in spite of writes */
	CATALOG_BUG_OLD_ROUND,        /* T1: op_orphan_gone counts for a later deletion */
	CATALOG_BUG_STAYS_KEPT,       /* T3: a file stays in the trash although its writer is back */
	CATALOG_BUG_RETURN_UNSEEN,    /* T3: ... or goes there by answers from before that */
	CATALOG_BUG_READER_KEPT,      /* T5: a file stays kept under a reader that has recovered it */
	CATALOG_BUG_PINNED_SERVED,    /* S19: a file that stays only for its pins is served */
	CATALOG_BUG_REPAIRER_REFUSED, /* P8: ... or is refused to its own holder */
	CATALOG_BUG_ORIGIN_RETURNS,   /* S19: ... or is served again when its last pin has gone */
	CATALOG_BUG_ALL_SMALL,        /* T4: every kept file counts as small */
	CATALOG_BUG_TRASH_FREES,      /* the live pages of a kept origin are freed */
	CATALOG_BUG_UNDELETE_UNSEEN,  /* a restore from the trash recalls no lease of the directory */
	CATALOG_BUG_DIRECTORY_STAYS,  /* a kept directory is not queued when its last entry has gone */
	CATALOG_BUG_RESTORE_DROPS_TRASH, /* P12: a restore of the catalog removes what was in the trash */
	CATALOG_BUG_TURN_UNSEEN,       /* M2: other sessions lock and test during a turn */
	CATALOG_BUG_TURN_BESIDE_LOCKS, /* M2: a turn is granted although another session has locks there */
	CATALOG_BUG_RECLAIMS_IN_TURN,  /* M5: locks are reclaimed during another session's turn */
	CATALOG_BUG_TURN_FENCES,       /* M6: a turn counts as a write lock against absent readers */
	CATALOG_BUG_FOURTH_FLAG, /* F3: a new disk in the fourth slot sets the next flag of the inode */
	CATALOG_BUG_CONSENT_RECLAIMED, /* P1: a holder reclaims a file whose loss was accepted */
	CATALOG_BUG_CONSENT_WASTED,   /* a release ends an accepted loss that no recovery has used */
	CATALOG_BUG_LOST_SITE_LISTED, /* R6: the quorum of a site that was given up outlasts the consent */
	CATALOG_BUG_UNDRAINED_ALONE,  /* P1: flushes do without a server whose drain was undone */
	CATALOG_BUG_NAMELESS_SAFE,    /* P1: a file without a name counts as safe as new files */
	CATALOG_BUG_CLASS_UNSEEN,    /* C1: maps with the same servers are taken to place a file alike */
	CATALOG_BUG_CROSSES_CLASSES, /* C3: a site's last disk of a class is rebuilt onto the others */
	CATALOG_BUG_STEPS_ONCE,      /* C10: the steps of a change of class are not repeated after a drain */
	CATALOG_BUG_KEEPS_FOR_DELETED, /* A4: copies wait for the move of a file that has no name */
	CATALOG_BUG_FAILED_MOVE_ACCEPTED, /* A4: a release whose move fails is accepted at every level */
	CATALOG_BUG_UNCOMPARED_SERVES,    /* A4: no grant marks the replica that such a release has flagged */
	CATALOG_BUG_TARGET_REPLACED, /* A8: a move is carried out although its target has got a new disk */
	CATALOG_BUG_ROLLBACK_SERVES, /* A8: a release that shows a rolled-back disk marks nothing */
	CATALOG_BUG_MOVES_BESIDE_LAG, /* A4: the catalog moves a replica while another one lags */
	CATALOG_BUG_STAYS_UNFLAGGED, /* A4: below level 30 a failed move does not flag the replica that stays */
	CATALOG_BUG_UNSUMMED, /* A20: no record of the catalog gets a range sum */
	CATALOG_BUG_FULL_KEEPS_LEFT, /* B18: a full server keeps blocks that have left while a file lags */
	CATALOG_BUG_FULL_SHEDS_EARLY, /* B18: ... or deletes those that are only about to leave it */
};
