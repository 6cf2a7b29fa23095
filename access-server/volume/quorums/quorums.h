/* Quorums: which sets of replicas confirm the flushes of a held file, and how its list in the catalog changes
 * (common/topology/quorums.h, traps R1 to R9). A file with three sites has nothing to do here.
 *
 * Invariants:
 * - a quorum counts only while the catalog lists it for certain: from the answer to the op_quorums that adds
 *   it, until before the one that removes it is sent;
 * - one that is not usual counts only if the leader has agreed in this epoch, and under the present policy;
 * - a quorum is removed only when every block has its flushed state on one that stays;
 * - a file has one change under way at most. After one without an answer the reclaim tells the list. */
#pragma once

#include "access-server/volume/engine/engine.h"
#include "common/topology/quorums.h"

#define QUORUMS_STALL (500 * NSEC_MSEC) /* so long replicas are waited for before others do without them */
#define ABSENT_MAX    16u

enum quorums_change { CHANGE_NONE, CHANGE_QUEUED, CHANGE_SENT, CHANGE_IN_DOUBT };

struct file_quorums {
	slot_sets_t list;    /* as the catalog has told it; 0: the usual one */
	slot_sets_t retired; /* of these, on their way out */
	slot_sets_t granted; /* the leader has agreed that these confirm flushes, */
	uint8_t newest;      /* ... this set of slots last, */
	uint32_t policy;     /* ... under this number of the policy */
	struct vol_timer timer;

	/* What a flush or a write waits for. */
	uint64_t awaited; /* the number of a record */
	nsec_t awaited_since;

	/* ask.c */
	enum quorums_change change;
	slot_sets_t asked; /* the list that is wanted, */
	uint8_t alone;     /* ... and the set in it that is to be granted, */
	server_id_t without[SLOTS]; /* ... without these servers, as far as known */
	unsigned sent_at;  /* its place in vol_quorums.sent */
	nsec_t refused_since, not_before;
	struct file *prev, *next; /* in vol_quorums.queue */

	/* narrow.c */
	slot_sets_t target; /* the list that is to remain; 0: none */
	uint64_t target_n;  /* the next step waits until records up to this one are settled */
};

struct vol_quorums {
	struct file *queue; /* those for which somebody waits come first */
	struct sent_change {
		struct file *f; /* NULL: it takes no part any more */
		uint64_t ino;
	} *sent; /* NULL: no call is under way */
	unsigned sent_n;
	struct session_call call;
	struct vol_timer push;
	struct absent { /* servers that the leader lately agreed to do without */
		server_id_t id;
		nsec_t at;
	} absent[ABSENT_MAX];
	unsigned absent_next;
};

/* --- quorums.c --- */

void quorums_file_init(struct file *f);
void quorums_from_catalog(struct file *f, slot_sets_t list); /* with a grant or a reclaim */
void quorums_lease_ends(struct file *f);
void quorums_step(struct file *f);
void quorums_peer_changed(struct volume *v); /* a server was connected or disconnected */

/* --- ask.c --- */

/* Asks to list `more`, or the usual quorums. `alone`, if not 0, is listed too, and is to confirm flushes. Does
 * nothing while another change is under way, or shortly after a refusal. The file is woken afterwards. */
void quorums_add(struct file *f, slot_sets_t more, unsigned alone);
void quorums_add_within(struct file *f, slot_sets_t sets); /* a quorum for flushes, in one of these sets */
bool quorums_absent(struct volume *v, server_id_t id); /* agreed to be away, and not heard since */
void quorums_fini(struct volume *v);

/* --- among the files of this room --- */

void quorums_ask(struct file *f, slot_sets_t list, unsigned alone, const server_id_t server[SLOTS]);
slot_sets_t quorums_with(const struct file *f, slot_sets_t more); /* the list to ask for */
void quorums_leave(struct file *f); /* forgets the change under way */
bool quorums_narrow(struct file *f); /* true: it has to be called again */
void quorums_keep_all(struct file *f); /* ends a removal that is not sent yet */
