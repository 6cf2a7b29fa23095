/* The replica protocol of one core server: versions, predecessors, AHEAD, seals, closed, installs, lists,
 * space. Pure: store beneath, struct env around. One owner loop.
 * docs/internals/design.md explains the words.
 *
 * Two rules: only a lease holder, in its epoch, changes what this server holds; and a missing block is
 * zeros only if the server was told that it holds the file completely (files created after it registered,
 * `complete_from`, or MSG_CLOSE with complete = 1).
 *
 * Answers a requester gets beyond those described with each message:
 * - silence: the change is accepted and not durable yet, or a limit dropped the reply: ask again;
 * - STALE: the catalog said that the file is gone;
 * - UNKNOWN to a read, list or write: the file is not held completely. INSTALL and SEAL work, a READ with
 *   READ_REPAIR is answered for blocks that have a record, and CLOSE with complete = 1 ends that state;
 * - bad_page, unasked: a page here waits for the repair that only a holder can do;
 * - FENCED to all that is about stamps, until it has learned that the cluster is at LEVEL_SNAPSHOTS;
 * - MOVED to a CLOSE: its epoch is not the one the file is sealed at here: seal first. */
#pragma once

#include "common/base/env.h"
#include "common/stats/report.h"
#include "common/wire/msg.h"
#include "core-server/store/store.h"

struct replica;
struct session;

struct replica_config {
	server_id_t server;
	uint64_t boot;           /* as sent to the catalog */
	uint64_t receipt_key;    /* the same */
	unsigned exceptions_max; /* of a file; default 65536. A CLOSE with more is refused: BUSY */
	unsigned bad_max;        /* pages that await repair; default and most REPLICA_BAD_MAX */
	unsigned list_few;       /* a recovery is told all blocks of a file that has no more; default 256 */
	/* A request is to be forwarded to that server, which has to be dialed unless it is connected. False: it
	 * is no core server of the map. NULL: nothing is forwarded. */
	bool (*dial)(void *ctx, server_id_t core);
	void *ctx;
};

struct replica *replica_new(struct env *env, struct store *store, const struct replica_config *c);
/* At once; the store must be closed before, so that no completion comes any more. */
void replica_free(struct replica *r);

/* The session through which to ask whether files still exist. Without one nothing is ever deleted. It must
 * outlive the replica, or be replaced by NULL first. */
void replica_set_catalog(struct replica *r, struct session *s);

/* A message for this server: data path or MSG_TYPE_forget. Others are ignored and counted. */
void replica_recv(struct replica *r, const struct msg *m);
/* An access server is connected: it may be told of bad pages. Optional: who asks for data is known
 * anyway. Idempotent. */
void replica_peer_up(struct replica *r, server_id_t peer);
/* The peer's connection was lost: its unused grants are taken back after a while. */
void replica_peer_down(struct replica *r, server_id_t peer);
/* Until when this server has a session (0: none): set by the session client, at every change.
 * complete_from (r_session): kept durably here. When it rises, the disk has lost its memory
 * (trap A8): every file up to it counts as incomplete until a holder says otherwise. */
void replica_set_session(struct replica *r, nsec_t valid_until, uint64_t complete_from);
/* The start counter to show to the catalog: 1, like a new disk, until the disk has kept what the catalog
 * answered to such a start. Otherwise a second start before the first registration would hide that the disk
 * is new (trap A8). */
uint64_t replica_shown_start(const struct replica *r);
enum starved replica_starved(const struct replica *r); /* for heartbeats */
/* Returns when it wants to be called next. The store has its own store_tick(). */
nsec_t replica_tick(struct replica *r, nsec_t now);

struct replica_stats {
	uint64_t writes, reads, installs, seals, refused, malformed;
	uint64_t bad_pages, repaired, scrubbed; /* since the last pass of the scrub began */
	uint64_t files_deleted, blocks_dropped;
	uint64_t forwarded_bytes;
};
void replica_get_stats(const struct replica *r, struct replica_stats *out);
/* The store failed for good: every request is answered with DISK; leave service. */
bool replica_disk_failed(const struct replica *r);

/* For a restore of the catalog. False: the disk has never been registered. */
bool replica_complete_from(const struct replica *r, uint64_t *out);
bool replica_is_idle(const struct replica *r); /* all that it has accepted is durable */
/* The durable record of a file, as requests are judged by it; mem_free() its exceptions. False: none. */
bool replica_get_file(const struct replica *r, file_id_t file, struct store_file *out);

/* Starts a full scrub pass, after the present one if there is one; progress in the stats. From LEVEL_SCRUBS on
 * passes also begin by themselves, as often as the session says. */
void replica_scrub(struct replica *r);
void replica_scrub_stop(struct replica *r); /* the next pass begins a period later, at the start */
bool replica_scrubbing(const struct replica *r);
void replica_scrub_report(const struct replica *r, struct report_scrub *out);
void replica_compare_report(const struct replica *r, struct report_comparisons *out);
/* The scrub's record, which the owner keeps across restarts. After each tick it asks for a new one (NULL: there
 * is none; mem_free() it), and tells how writing that has ended before it asks again. */
#define REPLICA_SCRUB_RECORD_MAX (64u << 10)
uint8_t *replica_scrub_record(struct replica *r, size_t *len);
void replica_scrub_recorded(struct replica *r, bool written);
/* Before the first tick. ERR_CORRUPT; -ENOENT: it is of another disk. Nothing has changed then. */
MUST_CHECK int replica_scrub_resume(struct replica *r, const uint8_t *record, size_t len);

#define REPLICA_BAD_MAX 1024
struct replica_bad {              /* a page that failed its checksum and was not repaired yet */
	file_id_t file;
	uint64_t block;
	uint32_t page;
	struct store_range range;
	unsigned told, wait;      /* how often access servers heard of it; rounds until the next time */
	bool awaited;             /* they have in this round */
	uint64_t change;          /* of one that is to be verified again: the change that replaces it, or 0 */
};
/* Up to `max` of them; returns how many are known. */
unsigned replica_get_bad(const struct replica *r, struct replica_bad *out, unsigned max);
/* These, and those that are still to be verified again. It counts one more until a pass has found again what
 * the list had no room for, so 0 means that the disk is whole as far as anybody has seen. */
unsigned replica_unrepaired(const struct replica *r);
