/* Planted bugs of the catalog. Each breaks one rule, and the simulator must find it. */
#pragma once

#include "common/base/planted.h"

enum catalog_bug {
	CATALOG_BUGS = PLANTED_CATALOG,
	CATALOG_BUG_NO_SLOTS,         /* B5: a repeated change is applied again */
	CATALOG_BUG_EPOCH_KEPT,       /* P2: a recovery gets the old epoch */
	CATALOG_BUG_ORPHAN_UNMARKED,  /* an inode without names is in no index of such */
	CATALOG_BUG_UNKNOWN_GONE,     /* A15: a file that the catalog has never had counts as deleted */
	CATALOG_BUG_ACCEPTS,          /* A8: lost data is accepted without the operator's consent */
	CATALOG_BUG_MOVE_UNMARKED,    /* A4: a replica that moved counts as complete */
	CATALOG_BUG_LAST_SESSION,     /* only the last session's files can be reclaimed */
	CATALOG_BUG_PLACES_COUNTED,   /* a listing goes on after as many entries as it had */
	CATALOG_BUG_SLOTS_NEWEST,     /* slots keep replies in the form of the newest level */
	CATALOG_BUG_WRITES_UNSEEN,    /* A9: a client returns to a file that another one has written */
	CATALOG_BUG_READS_UNSEEN,     /* A9: ... or has read through a handle open for writing */
	CATALOG_BUG_LOCKS_UNSEEN,     /* A9: ... or holds a read lock on */
	CATALOG_BUG_CONFLICTS_UNSEEN, /* A9: ... or has had a conflicting lock on */
	CATALOG_BUG_LOOKS_FENCE,      /* A9: a look counts as a write */
	CATALOG_BUG_READERS_FENCED,   /* A9: a client that only reads is judged like a writer */
	CATALOG_BUG_IDS_GONE,         /* A15: a file on its way to the catalog counts as deleted */
	CATALOG_BUG_VERDICT_IGNORED,  /* R9: a quorum of the site that lost is listed */
	CATALOG_BUG_PROJECTS_NEWER,   /* J2: a project's files count as newer than any disk */
	CATALOG_BUG_LENDS_TWICE,      /* J3: a loan ignores those of other sessions */
	CATALOG_BUG_LOAN_FORGOTTEN,   /* J3: the loan of a dead holder is free before its files are recovered */
	CATALOG_BUG_OLD_IDS_UNSEEN,   /* J5: narrowing counts as done while ids of the old list are out */
	CATALOG_BUG_DRAINS_LAST_SITE, /* J5: the last allowed core server of a project may be drained */
};
