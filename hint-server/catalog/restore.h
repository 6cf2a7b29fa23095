/* Makes a copy of the catalog, of any age, agree with the core servers' disks (trap A19). No hint server runs
 * meanwhile. Pure: core servers are asked through `ops`, one question at a time.
 *
 * The result has one vote, a new incarnation, and no session. It has been through no earlier state, so it
 * refuses every process that knew the old catalog, and every core server that was not fenced for it. */
#pragma once

#include "common/tls/trust.h"
#include "common/topology/hint_list.h"
#include "common/wire/inventory.h"
#include "hint-server/catalog/catalog.h"

/* What makes a file's state uncertain: X(name, word in the report, what that means). */
#define RESTORE_FINDINGS(X) \
	X(FOUND, "found", "made after the source was, and now in lost+found") \
	X(DELETED, "deleted", "on no disk any more, so its name was removed") \
	X(DAMAGED, "damaged", "it has gaps, and may have been deleted in part: reading it fails until " \
	                      "distcloud file recover --accept-loss") \
	X(GUESSED, "size", "its size is a guess, so it may end in extra zeros or in unsynced data") \
	X(EMPTY, "empty", "it was open for writing, and no disk has anything of it") \
	X(THIN, "thin", "one disk alone has some of it: it was being deleted, or was never synced") \
	X(OLDER, "older", "a disk has a newer block than its replicas") \
	X(WAITS, "waits", "too many of its disks are absent or new: it cannot be used until they are back") \
	X(ACCEPTED, "accepted", "what only the absent or lost disks had of it is missing") \
	X(TRASH, "trash", "it was deleted and in the trash, or still open, and is now in lost+found")

enum restore_finding {
#define X(name, ...) RESTORE_##name,
	RESTORE_FINDINGS(X)
#undef X
	RESTORE_FINDINGS_N
};

struct restore_item {
	uint64_t ino;
	unsigned findings; /* a bit for each */
	uint64_t size;
	uint64_t data_end; /* GUESSED: only zeros follow */
	const char *path;  /* DELETED: as it was */
	const char *was;   /* of a file in lost+found; "": unknown. "?" stands for unknown directories */
};

struct restore_ops {
	/* As inventory_answer() of that core server, asked until it has an answer; or another error. *answer
	 * lives until the next call. -EPROTONOSUPPORT for INVENTORY_MEET: it does not know WIRE_LEVEL. */
	int (*ask)(void *ctx, server_id_t id, const char *addr, struct span question, struct span *answer);
	void (*item)(void *ctx, const struct restore_item *item); /* at the end, for each name of a file */
	void (*progress)(void *ctx, uint64_t files);              /* may be NULL */
};

struct restore_order {
	bool confirmed;            /* false: no core server is changed, and the result is only to look at */
	bool accept_loss;          /* go on although synced data may be on absent disks only */
	struct hint_entry voter;
	const struct trust *trust; /* a new CA, with a version at least two above the copy's; NULL: none */
	uint64_t timeline, origin; /* random, and not 0 */
	uint64_t wall, source_wall;
};

struct restore_result {
	uint64_t incarnation;
	uint64_t files, unclean, reported, count[RESTORE_FINDINGS_N];
	unsigned projects, young_projects; /* the latter are made again, as lost-NUMBER */
	unsigned present, absents;
	server_id_t absent[SERVERS_MAX];
	bool needs_accept; /* too many are absent */
	char why[400];
};

/* After an error, `why` has a sentence and the store has to be thrown away. Core servers may be fenced then, so
 * that only another restore helps. -EBUSY: a catalog serves. -ENODATA: accept_loss is needed. */
MUST_CHECK int catalog_restore(struct catalog *c, const struct restore_order *order,
                               const struct restore_ops *ops, void *ctx, struct restore_result *out);
