/* The volume: files of the datastore as one access server sees them. Pure protocol core.
 *
 * Turns file operations into replicated block operations under leases: write buffer and versions,
 * majority flush, nearest-replica reads with hedging, stale map and repair, lease take, recall and
 * handover, recovery after a dead holder, session loss, lost handles (docs/internals/design.md).
 * This header is for the program around it. Front ends and the simulator's clients use front.h. One owner
 * loop; no I/O, no clock but env->now. */
#pragma once

#include "access-server/volume/front.h"
#include "common/base/env.h"
#include "common/session/session.h"
#include "common/topology/map.h"
#include "common/wire/msg.h"

struct volume_config {
	server_id_t server;
	uint16_t site;                   /* the site of this access server; 0: none */
	project_t project;               /* the only one that it serves, as in its session; 0: all */
	char project_name[PROJECT_NAME_BYTES];
	bool exports;                    /* vol_exported_to() is used */
	uint8_t block_shift;             /* of new files; default BLOCK_SHIFT_DEFAULT */
	uint64_t buffer_bytes;           /* write buffer; default 256 MiB */
	uint64_t backlog_bytes;          /* of it, what a file may always have; default 4 MiB */
	uint32_t relay_bytes;            /* smaller records and blocks are never relayed; default 64 KiB */
	uint32_t relay_backlog;          /* nor are records of a file with less unsettled; default 2 MiB */
	uint64_t journal_slack_bytes;    /* space asked of each core server in advance */
	nsec_t stale_after;              /* a replica that is silent for so long becomes stale; default 1 s */
	nsec_t repair_every;             /* how often background repair looks for work; default 2 s */
	unsigned repairs_max;            /* unused files repaired at the same time; at most 32, the default */
	uint64_t copy_rate;              /* limit for background copies in bytes a second; 0: none */
	nsec_t follow_writer;            /* a file written here for so long gets its home here; 0: never */
	unsigned hold_after;             /* after so many new files in a row a directory is held; default 4 */
	unsigned load_max;               /* names of such a directory fetched at a time; default 20000 */
	nsec_t hold_rest;                /* ... but not so soon after others wanted it; default 10 s */
	unsigned held_max;               /* exclusive leases on unused files; default 20000 */
	unsigned exceptions_max;         /* exceptions in one CLOSE; default 65536, which core servers accept */
	unsigned clean_blocks_max;       /* blocks without records in the files' tables; default 262144 */
	unsigned evicted_blocks_max;     /* further ones of which only the version is kept; default 8388608 */
	unsigned turn_blocks;            /* blocks that are decided or settled in a turn; default 4096 */
	unsigned turn_items;             /* cached names that are freed without a pause; default 4096 */
	uint32_t dirents_bytes;          /* of a directory are asked for at once; default 256 KiB */
	uint32_t look_bytes;             /* of a file are read through its holder a second; default 2 MiB */
	struct ledger *ledger;           /* the one of the session; NULL: nothing outlives the process */
};

/* What the volume wants from the program around it. */
struct volume_ops {
	/* Round-trip time to a server in ns; 0: unknown. The nearest replica is asked first. */
	nsec_t (*rtt)(void *ctx, server_id_t server);
	/* net_position(), net_on_its_way() and net_expedite(). NULL: the connections have no queues. */
	uint64_t (*position)(void *ctx, server_id_t server);
	bool (*on_its_way)(void *ctx, server_id_t server, uint64_t ino, uint64_t position);
	void (*expedite)(void *ctx, uint64_t ino);
	void (*log)(void *ctx, const char *key, const char *text);
	void (*note)(void *ctx, const char *key, const char *text); /* the same for what is no fault */
};

struct volume *vol_new(struct env *env, struct session *session, const struct volume_config *c,
                       const struct volume_ops *ops, void *ctx);
void vol_free(struct volume *v);

/* For a successor, right after vol_new(): goes on from the ledger. `front` has the handles, or is NULL. With
 * `blame` the entries of a file are dropped if the predecessor died while it replayed one; then it returns
 * true. vol_resubmit_done() follows. */
bool vol_inherit(struct volume *v, struct front *front, nsec_t died_at, bool blame);

/* Messages for the volume: answers of core servers, recalls and others. Answers to session requests go to the
 * session. */
void vol_recv(struct volume *v, const struct msg *m);
void vol_peer_up(struct volume *v, server_id_t peer);    /* connected, or able to send again after -EAGAIN */
void vol_peer_down(struct volume *v, server_id_t peer);
nsec_t vol_tick(struct volume *v, nsec_t now);
/* For tests, after vol_tick(): checks the invariants of the files that are in use (check.c). */
void vol_check(const struct volume *v);

/* The session module calls these, with the volume as ctx. */
extern const struct session_ops vol_session_ops;

/* Moves the file's replica in site `from` to site `to`, or within its site (to = from) to the servers that
 * `map` has there; map 0: the file's present one. from = to = 0: only the map changes. If the file is not
 * held here, its lease is taken for this. The catalog knows how it ends. False: not possible now. */
bool vol_move(struct volume *v, uint64_t ino, uint16_t from, uint16_t to, uint64_t map);

/* The newest map that is in use here; NULL: none yet. */
const struct map *vol_map(const struct volume *v);
/* Files may be placed by older maps, so the access server has to connect to the core servers of all maps in
 * use. vol_maps() counts the maps that have arrived. vol_map_next() returns the first one for `after` = NULL,
 * and NULL at the end. */
unsigned vol_maps(const struct volume *v);
const struct map *vol_map_next(const struct volume *v, const struct map *after);
bool vol_knows_server(const struct volume *v, server_id_t core);

/* Why a flush of a file with local durability has to wait for another site. */
enum local_obstacle {
	LOCAL_NONE,
	LOCAL_NO_REPLICA, /* the file has none in this site */
	LOCAL_NOT_NEEDED, /* this site confirms alone anyway */
	LOCAL_HOME_STALE, /* a replica in this site is down or lags */
	LOCAL_NO_SPACE,
	LOCAL_TOO_MANY,   /* files of its group have a log */
	LOCAL_GROWS,      /* its size has changed, or its times were set */
	LOCAL_BULK,       /* too much was written since the last flush */
	LOCAL_OTHER_FILE, /* of its group is using the log */
	LOCAL_SLOW_LINK,  /* the other sites do not keep up */
};

struct vol_stats {
	uint64_t files, buffered_bytes, stale_blocks, repairs, recoveries, hedged, lost_handles;
	uint64_t lost_pages; /* pages that no replica can read */
	uint64_t writes, reads, flushes;
	uint64_t version_lists;                 /* LISTs that were sent to learn the version of a block */
	uint64_t read_ahead, read_ahead_unused; /* bytes */
	uint64_t leaseless, compared; /* reads without a lease, and questions about pages that differ */
	uint64_t held; /* files */
	uint64_t moves; /* moves asked for and completed here */
	uint64_t acknowledged; /* records that core servers acknowledged */
	uint64_t logged; /* records of intent logs */
	uint64_t routes_closed; /* how often a relay was given up for a while */
};
/* --- for a server that is about to end --- */

/* From now on requests that change files are not accepted, and never answered. The kernel may still write its
 * dirty pages. */
void vol_end_changes(struct volume *v);
/* Notes the paths of files with unwritten data, which may be unknown later. */
void vol_note_paths(struct volume *v);
bool vol_has_unwritten(struct volume *v);
/* Calls f for each file that would lose something if this server died now. `path` is "" if it is unknown.
 * `bytes` is how much of its content would be lost; 0: only times, or a change of its size. Returns the
 * sum. */
uint64_t vol_each_unwritten(struct volume *v,
                            void (*f)(void *ctx, uint64_t ino, const char *path, uint64_t bytes), void *ctx);
/* Calls f for the files that are held exclusively, until it returns false. `path` as above. */
void vol_each_held(struct volume *v, bool (*f)(void *ctx, uint64_t ino, const char *path), void *ctx);
/* Gives all exclusive leases back, as if they were recalled. From now on no fsync is accepted. */
void vol_give_back(struct volume *v);
bool vol_gave_back(const struct volume *v); /* true if none is left */
void vol_get_stats(const struct volume *v, struct vol_stats *out);
/* How long the oldest request about that inode has waited, except for a lock; 0: there is none. */
nsec_t vol_waiting(struct volume *v, uint64_t ino);
/* How many bytes of the space that the core server promised are still needed here. */
uint64_t vol_promised(const struct volume *v, server_id_t core);

struct vol_file_stats {
	uint64_t epoch, size, mtime;
	uint64_t pages, retained;   /* its own, and those that only its snapshots and clones see */
	uint64_t unflushed_bytes;   /* not on two replicas yet, including times and trims */
};
/* The last time that a file was lost here: another server took its lease or locks, and unwritten data was
 * gone. */
struct vol_loss {
	uint64_t ino, epoch;
	nsec_t at;                  /* when it was noticed, on the clock of vol_tick() */
	server_id_t by;             /* the server that last got a lease or lock on it; 0: unknown */
	const char *why;
	unsigned handles;           /* lost handles that are not closed yet */
};
bool vol_get_loss(struct volume *v, uint64_t ino, struct vol_loss *out);

/* The file as it is here, for the administrator. False: not held for writing, not recovered yet, or no valid
 * session. */
bool vol_get_file(struct volume *v, uint64_t ino, struct vol_file_stats *out);
/* The same without what has to be counted: unflushed_bytes is 0. */
bool vol_get_held(struct volume *v, uint64_t ino, struct vol_file_stats *out);

struct vol_open_file {
	uint64_t ino;
	bool writing;
};
/* Returns how many regular files have a handle. `out` gets up to `max` of them, written ones first. */
unsigned vol_get_open_files(const struct volume *v, struct vol_open_file *out, unsigned max);
