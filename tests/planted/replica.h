/* Planted bugs of the replica protocol. Each breaks one rule, and the simulator must find it. */
#pragma once

#include "tests/planted/planted.h"

enum replica_bug {
	REPLICA_BUGS = PLANTED_REPLICA,
	REPLICA_BUG_NO_CLOSED,       /* A1: rank ignores closed */
	REPLICA_BUG_ACK_AFTER_SEAL,  /* A2: seals wait for nothing, acks still leave after one */
	REPLICA_BUG_DUP_ACKED_EARLY, /* A6: a repeated version is acked before it is durable */
	REPLICA_BUG_BLANK_COUNTS,    /* A8: unknown blocks are served as zeros */
	REPLICA_BUG_SERVES_FENCED,   /* A10: reads go on without a session */
	REPLICA_BUG_INSTALL_BLIND,   /* B2: install does not look at the target's version */
	REPLICA_BUG_WRITES_FENCED,   /* P5: writes and seals go on without a session */
	REPLICA_BUG_GAP_ACCEPTED,    /* P4: a write goes upon any older version */
	REPLICA_BUG_WALKS_ONCE,      /* A15: looks for deleted files only after the start */
	REPLICA_BUG_DROPS_COUNTED,   /* A4: deletes moved blocks that a holder counts on */
	REPLICA_BUG_KEEPS_LEFT,      /* blocks that belong elsewhere are never deleted */
	REPLICA_BUG_KEEPS_GRANTS,    /* P8: space of writes that never arrive stays promised */
	REPLICA_BUG_FULL_EARLY,      /* P8: says "full" just before deleted data frees space */
	REPLICA_BUG_PROJECTS_NEWER,  /* J2: a project's files count as newer than any disk */
	REPLICA_BUG_SCRUBS_TOGETHER, /* all first passes begin after the same time */
	REPLICA_BUG_SCRUB_FROM_START, /* a restart takes a pass back to its start */
	REPLICA_BUG_SCRUB_FORGETS_BAD, /* a restart forgets the bad pages that the pass has found */
	REPLICA_BUG_SCRUB_WAITS_ANEW, /* a restart begins the period anew */
	REPLICA_BUG_OLD_LEASES,      /* A19: leases of the catalog before a restore are served */
	REPLICA_BUG_DELETES_UNNOTED, /* A19: it denies that it has deleted a file */
	REPLICA_BUG_OLD_MOVES,       /* A19: a move from before a restore outranks later ones */
	REPLICA_BUG_STEP_ENDS_EXCEPTION,       /* S6: a step of a copy ends the block's exception */
	REPLICA_BUG_EXCEPTION_SERVES,  /* S9: a block that was never copied here serves a snapshot */
	REPLICA_BUG_STAMPS_TOO_EARLY, /* S23: it answers about stamps at a level that cannot carry them */
	REPLICA_BUG_WARM_OVERTAKES,  /* B17: a request that needs no fetch passes those that wait for theirs */
	REPLICA_BUG_SEAL_UNORDERED,  /* B17: seals and writes pass one another while they wait for the index */
	REPLICA_BUG_COLLECTS_FOURTH, /* F4: the collector deletes the fourth copy */
	REPLICA_BUG_LEFT_IS_NEW,     /* A4: a file that was deleted here is written like a new one */
	REPLICA_BUG_SEALED_COLLECTED, /* A15: a file that has left is deleted although it was sealed since */
	REPLICA_BUG_CLOSES_UNSEALED, /* A8: a close is accepted above the seal */
	REPLICA_BUG_SCRUB_DROPS_OVERFLOW, /* P7: a bad page that the list has no room for is forgotten */
	REPLICA_BUG_SCRUB_TRUSTS_WRITE, /* P7: a block counts as repaired when its first bad page is written */
	REPLICA_BUG_DROPS_AFTER_SEAL, /* B18: a full server deletes blocks that a move counts on */
};
