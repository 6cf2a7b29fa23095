/* The catalog: what the whole cluster agrees on, as a deterministic state
 * machine in a struct kv. Pure: no clock, no randomness, no I/O but the kv.
 *
 * Every voter applies the same log entries in the same order and holds the same bytes. Changes
 * (op_*) come in by catalog_apply() only; questions (q_*) and the getters below change nothing.
 * The caller decides *when* (leader, read index, recalls, liveness); the catalog decides *what*.
 * One owner loop. Changes of the same batch are seen by queries at once.
 *
 * Return values: 0 or a negative errno of the kv (-ENOSPC, -EIO, ERR_CORRUPT): the voter must then
 * stop. What a request deserves (NOT_FOUND, BUSY, ...) is the `status` in its reply. */
#pragma once

#include "common/kv/kv.h"
#include "common/topology/quorums.h"
#include "common/wire/msg.h"
#include "common/wire/stale.h"

/* Of op_setxattr. */
enum {
	XATTR_FLAG_CREATE = 1, XATTR_FLAG_REPLACE = 2, XATTR_FLAG_REMOVE = 4,
	XATTR_FLAG_KILL_SGID = 8, /* with an ACL: setgid goes, for the caller is not in the group */
};

#define CATALOG_SLOTS 256
#define CATALOG_LINKS_MAX 65000
#define CATALOG_LOCKS_PER_FILE_MAX 2048 /* hard limit: unlocking the middle of a lock makes two of it */
#define CATALOG_LOCKS_NEW_MAX 1024      /* beyond this, new locks are refused */
#define CATALOG_XATTR_NAMES_BYTES_MAX 65536   /* of one inode, as listxattr shows them */
#define CATALOG_XATTR_VALUES_BYTES_MAX (1u << 20)
#define CATALOG_RECLAIM_LOCK_BYTES 30         /* op_reclaim.locks: see struct catalog_lock */
#define CATALOG_SHOWN_BYTES OP_SHOWN_BYTES    /* op_shown.shown, op_release.shown */

struct catalog;

/* A reply and the memory its spans point into. Reusable; valid until used again. */
struct catalog_reply {
	struct msg m;           /* type 0: nothing to answer */
	uint8_t *bytes;
	size_t capacity;
};

void catalog_reply_init(struct catalog_reply *r);
void catalog_reply_fini(struct catalog_reply *r);

/* --- life --- */

struct catalog_seed {
	uint64_t cluster;
	unsigned sites;                 /* the configured sites: all voters must have the same */
	const struct map_site *site;
	uint32_t session_ms, margin_ms; /* told to servers in r_session */
	uint32_t shared_ms;             /* how long shared leases are good */
	uint32_t sweep;                 /* leases of ended sessions tidied per entry; 0: default */
	uint8_t level;                  /* 0: the oldest, at which the log of every real cluster begins */
};

/* Writes the state of a new cluster, the root directory (mode 0755, root) included, and commits.
 * -EEXIST: the kv holds a catalog already. */
MUST_CHECK int catalog_format(struct kv *kv, const struct catalog_seed *seed);
/* ERR_CORRUPT, ERR_VERSION; -ENOENT: not formatted. The kv stays the caller's. */
MUST_CHECK int catalog_open(struct catalog **out, struct kv *kv);
void catalog_close(struct catalog *c);
/* After kv_import_*(): reads again what it had cached. */
MUST_CHECK int catalog_reload(struct catalog *c);

/* What the leader needs to know about an entry beyond the reply. Called from inside catalog_apply(), on every
 * voter, while the entry is half applied: only take a note, and look when catalog_apply() has returned. All
 * optional. */
struct catalog_watch {
	/* Locks of the inode were released: sessions that wait for one may ask again (lock_ready). */
	void (*locks_freed)(void *ctx, uint64_t ino);
	/* The exclusive lease of the inode changed hands, or was given back (holder 0). */
	void (*holder_changed)(void *ctx, uint64_t ino, session_id_t holder);
	void (*session_ended)(void *ctx, session_id_t ended, server_id_t server);
	void (*map_changed)(void *ctx, uint64_t version);
	void (*orphaned)(void *ctx, uint64_t ino);
	/* The inode is gone for good. */
	void (*removed)(void *ctx, uint64_t ino);
};
void catalog_set_watch(struct catalog *c, const struct catalog_watch *watch, void *ctx);

/* --- the log --- */

/* Index of the last entry applied (0: none): replay goes on behind it. In a batch: with it. */
uint64_t catalog_applied(const struct catalog *c);
unsigned catalog_level(const struct catalog *c); /* of the cluster, as of that entry */
bool catalog_is_unused(const struct catalog *c); /* no server has ever had a session */
struct catalog_timeline {
	uint64_t id, first; /* first: index of the entry that began it */
};
struct catalog_timeline catalog_timeline(struct catalog *c); /* the present one (op_timeline.c) */
/* True if the catalog is, or once was, in that state. */
bool catalog_went_through(struct catalog *c, uint64_t timeline, uint64_t index);
struct hint_list;
void catalog_hints(struct catalog *c, struct hint_list *out); /* version 0: none are recorded yet */
bool catalog_hint_removed(struct catalog *c, server_id_t server);
/* Applies the log entry that has this list, in place of catalog_apply(). A batch has to be open. */
MUST_CHECK int catalog_apply_hints(struct catalog *c, const struct hint_list *list,
                                   struct catalog_reply *reply);
/* Fills in only the times that the catalog was formatted with. */
void catalog_get_times(const struct catalog *c, struct catalog_seed *out);

/* Opens a batch: one kv transaction for several entries, applied index included. */
MUST_CHECK int catalog_begin(struct catalog *c);
MUST_CHECK int catalog_commit(struct catalog *c);
/* As kv_commit_start(): the next batch may begin before done() is called. */
MUST_CHECK int catalog_commit_start(struct catalog *c, void (*done)(void *ctx, int rc), void *ctx);
void catalog_abort(struct catalog *c);

/* Applies the committed entry `index` (in a transaction of its own outside a batch). op NULL: an
 * entry without a change for the catalog (barrier, configuration); op of a type that is no op_*:
 * INVALID. Entries at or below catalog_applied() are skipped: reply type 0.
 *
 * Exactly once: op.session's slot remembers seq and reply; the same seq again gives the same reply
 * and changes nothing, an older one INVALID; op_refused
 * gives a request its refusal as the reply. op_session, op_session_end, op_orphan_gone, op_drain, op_balance,
 * op_site, op_forget, op_identity, op_level, op_timeline, op_policy, op_side, op_compression, op_shown
 * op_rebuild, op_links, op_copies, op_disk_class, op_classes_reached and op_policy_time use no slot
 * (session 0, slot 0xffff); they are idempotent by themselves.
 *
 * Statuses of note, beyond the obvious:
 *   op_lease      BUSY: another session holds it exclusively (recall first). A request for SHARED
 *                 on an unclean file is granted EXCLUSIVE with recover = 1; on a clean one nobody
 *                 holds it changes nothing, granted = SHARED (the caller need not log it). The
 *                 holder asking again gets the same epoch, or, when `above` names a seal it met
 *                 over its epoch, a recovery above that.
 *   op_release    LOST: not the holder in that epoch. to = EXCLUSIVE: stores attributes and stale
 *                 runs, keeps the lease. A move that it brings is made if it can be, without a word.
 *   op_reclaim    OK with granted = EXCLUSIVE (the epoch is the old one), or NONE when the old
 *                 session held no exclusive lease but nobody took anything since: handles and
 *                 locks live on. LOST otherwise.
 *   op_setattr    BUSY: atime or mtime of a file that another session holds exclusively.
 *   op_lock       AGAIN: see catalog_lock_blocker(). NO_SPACE: too many locks on the file. LOST: it is claimed,
 *                 and somebody else had it since. BUSY, also for q_getlk and op_reclaim: another session has
 *                 the turn.
 *   op_turn       AGAIN: another session has a lock there. LOST: it tells of a lock that it could not grant.
 *   op_move       BUSY: held or unclean. EXISTS: it is so. NOT_FOUND: there is no such map. MOVED: the file is
 *                 placed by a later one. INVALID: some replica would lie elsewhere.
 *   op_balance    MOVED: another map is the newest. EXISTS: it is so, or the operator said to stop.
 *   op_site       EXISTS: it is there just so. BUSY: another site has its number, its name or a prefix of it.
 *                 NO_SPACE: there are too many.
 *   op_create     EXISTS carries the existing inode's fields in r_inode.
 *   op_rename     MOVED: a directory would enter or leave a group of local durability.
 *   op_durability EXISTS: it is so.
 *   op_takeover   NOT_FOUND: none of these logs waits for one.
 *   op_hold       BUSY: another session holds the directory.
 *   op_creates    OK also when some of the files are refused: r_hold names them.
 *   op_releases   the same, each file as by an op_release of its own.
 *   op_session    NO_SESSION: that boot of the server was succeeded by another. DISK: a core server
 *                 shows less than is remembered of it (A8): only a new disk may come back; or its identity was
 *                 replaced or refused. NOT_FOUND: a core
 *                 server in no site that is known (op_site).
 *   op_drain      EXISTS: it is so. NO_SPACE: it is the last server, or files would become less safe and
 *                 that is not confirmed; or the map is full.
 *                 NOT_FOUND: no core server is called that. A drain by the leader becomes the operator's.
 *   op_quorums    OK also when some of the files are refused: r_hold names them. LOST: not the holder in that
 *                 epoch. BUSY: it may not go on alone.
 *   op_compression, op_links, op_copies, op_policy_time  EXISTS: it is so.
 *   op_policy, op_side  EXISTS: it is so. INVALID: no such site, or no site may go on alone.
 *   op_project    EXISTS: the name does. NOT_FOUND, NOT_EMPTY. NO_SPACE: the sites have no core server. BUSY:
 *                 another project has one of the networks. RANGE: there are too many.
 *   op_identity   EXISTS: what it says of the identity, or another last word on it, is known.
 *   op_level      EXISTS: the cluster has that level, or a higher one.
 *   op_forget     EXISTS: it is so. BUSY: it has a session. NOT_FOUND: no server is called that.
 *                 NOT_EMPTY: a core server that was not told to leave (op_drain). */
MUST_CHECK int catalog_apply(struct catalog *c, uint64_t index, const struct msg *op,
                             struct catalog_reply *reply);

/* True if applying `op` now would only repeat a cached reply; *reply is then filled. Lets the
 * leader answer a resent request without logging it again. */
bool catalog_repeated(struct catalog *c, const struct msg *op, struct catalog_reply *reply);

/* Answers a q_* from the state as it is. meta, lease (r_inode, r_bytes), total and free (r_statfs:
 * total is the sum last registered / copies, free 0) are for the caller to refine. q_lookup knows
 * "." and "..", q_readdir lists them first. */
MUST_CHECK int catalog_query(struct catalog *c, const struct msg *q, struct catalog_reply *reply);
/* Answers a passive q_inode about a file whose writer is absent. False: it needs the usual answer. */
bool catalog_query_passive(struct catalog *c, const struct msg *q, struct catalog_reply *reply);

/* --- where replicas are to go --- */

/* As in op_release, or as in op_move if from = 0. map 0: the replica has to leave, but cannot now. */
struct catalog_move {
	uint64_t ino;
	uint16_t from, to;
	uint64_t map;
	bool spread;           /* no server has to be left: it is only to spread the load */
	bool grows;            /* no server has to be left, but the file becomes safer: that does not wait */
	bool gains;            /* a server has to be left, and the file becomes safer as well */
	bool changes_class;    /* its map is from before the end of its project's change of class */
	bool nameless;         /* it does not move, and needs the server until it is closed or gets a name */
	bool damaged;          /* `nameless` is set for this instead: a restore found gaps in it */
	uint64_t pages;        /* of the file */
	uint64_t placed_by;    /* its present map */
};

/* True: a replica lies on a core server that left the map, or the newest map has it on others as well;
 * *out is the next step. */
bool catalog_move_wanted(struct catalog *c, uint64_t ino, struct catalog_move *out);
/* Another step that is as good, but not to one of these sites. False: there is none. */
bool catalog_move_elsewhere(struct catalog *c, struct catalog_move *move, const uint16_t *but, unsigned n);
/* False: the newest map places all files, so none should be moved. */
bool catalog_has_old_maps(struct catalog *c);
bool catalog_may_grow(struct catalog *c); /* the oldest map that places files is less safe than the newest */
/* Looks at up to `max` inodes above *ino for one that should be moved. False: there is none among them; *ino
 * is 0 then if these were the last. Of the step only `spread`, `grows`, `nameless`, `pages` and `map` (not 0 if
 * a step is possible) are set. */
bool catalog_move_next(struct catalog *c, uint64_t *ino, unsigned max, struct catalog_move *out);

/* Files with several replicas in one site. */
struct catalog_crowded {
	uint64_t files, first; /* first: an inode of them */
	bool more;             /* there may be more, behind the inodes that were looked at */
	uint64_t last;         /* of those */
};
void catalog_count_crowded(struct catalog *c, uint64_t after, unsigned inodes_max, struct catalog_crowded *out);

enum balance_word {
	BALANCE_STOP,  /* not by this map or by later ones, until the operator says otherwise */
	BALANCE_START, /* by this map */
	BALANCE_DUE,   /* the same, but not the operator's order: does nothing if that was to stop */
};

/* Whether files may be moved only to spread them. It concerns the newest map, once op_balance has named it. */
enum catalog_balance { CATALOG_BALANCE_WAITS, CATALOG_BALANCE_ON, CATALOG_BALANCE_OFF };
enum catalog_balance catalog_balance(const struct catalog *c);

/* As op_site would answer. */
enum status catalog_can_add_site(const struct catalog *c, const struct map_site *site);
/* As op_forget would answer. */
enum status catalog_can_forget(struct catalog *c, server_id_t server);
enum drain_word {
	DRAIN_UNDO,
	DRAIN_SAFE,      /* only if files stay as safe as they are */
	DRAIN_CONFIRMED, /* from LEVEL_QUORUMS on: also if they become less safe */
};

/* What the map offers without one core server, or with server 0 without all of a site. */
struct map_safety catalog_safety_without(const struct catalog *c, server_id_t server, uint16_t site);
/* True if a core server there would end four copies. It stays drained until the operator undoes that. */
bool catalog_is_third_site(const struct catalog *c, uint16_t site);
bool catalog_drain_changes(uint8_t flags, enum drain_word word); /* of a core server with these flags */
/* As op_drain would answer. */
enum status catalog_can_drain(struct catalog *c, server_id_t server, enum drain_word word);
/* The same of all core servers of the site together; NOT_FOUND: it has none. */
enum status catalog_can_drain_site(struct catalog *c, uint16_t site, enum drain_word word);

/* --- two sites, and one that goes on alone (op_policy.c, op_quorums.c) --- */

/* The numbers are stored. */
enum policy_time { POLICY_SCRUB_EVERY, POLICY_REBUILD_AFTER, POLICY_TRASH, POLICY_TIMES };
#define SCRUB_EVERY_DEFAULT_S (30 * 86400)

struct catalog_policy {
	bool go_on;       /* with exactly two data sites, one may confirm flushes while the other is away */
	uint16_t prefer;  /* the site that wins if nothing else decides; 0: the first */
	uint16_t verdict; /* the site that goes on while the link is cut; 0: none is in force */
	uint32_t number;  /* rises whenever holders have to ask again before they go on alone */
	bool compress;    /* file data between sites, however many there are */
	enum site_links_policy links;
	struct catalog_policy_time {
		uint32_t seconds; /* 0: never, or off */
		bool set;         /* by somebody; otherwise `seconds` is the default */
	} time[POLICY_TIMES];
};

struct catalog_policy catalog_policy(const struct catalog *c);
/* False unless exactly two sites have core servers. */
bool catalog_two_sites(const struct catalog *c, uint16_t out[2]);
uint64_t catalog_files_alone(struct catalog *c, uint16_t site); /* whose list has a quorum within that site */

/* --- what a change touches: for recalls before it is proposed --- */

struct catalog_touch {
	uint64_t ino;
	uint8_t what;          /* enum recall_what: shared leases on these have to end first */
	session_id_t holder;   /* the session that has to give back its exclusive lease first, or 0 */
};

#define CATALOG_TOUCH_MAX 33 /* a directory and SNAPSHOT_FILES_MAX */

/* Inodes whose cached attributes, entries (META) or data `op` would change, as far as known from
 * the state now. Returns how many; 0 for ops that need no recall. op.session's own are included. */
unsigned catalog_touches(struct catalog *c, const struct msg *op,
                         struct catalog_touch out[CATALOG_TOUCH_MAX]);

struct catalog_name {
	uint64_t dir;
	struct span name;
};

#define CATALOG_NAMES_MAX 2

/* The directory entries that `op` adds, removes or replaces. Returns how many. */
unsigned catalog_names(const struct msg *op, struct catalog_name out[CATALOG_NAMES_MAX]);
bool catalog_grows(const struct msg *op); /* it makes the catalog larger */

/* How far that has come; all 0 at first. */
struct catalog_ahead {
	uint32_t at;           /* bytes of the request's list, or of the listing that it asks for */
	uint64_t cookie;
};

/* Reads the next of the many files that a question or change names, and does nothing else: the disk is waited
 * for in small steps. False: there are no more. */
bool catalog_read_ahead(struct catalog *c, const struct msg *m, struct catalog_ahead *a);

/* --- getters: true when found. *_next: the first above `after`, ascending; start with 0 --- */

struct catalog_session {
	session_id_t id;
	server_id_t server;
	uint8_t kind;          /* enum server_kind */
	uint64_t boot;
	uint64_t index;        /* log entry that opened it */
	project_t project;     /* the only one that it sees; 0: all */
};

bool catalog_session(struct catalog *c, session_id_t id, struct catalog_session *out);
session_id_t catalog_session_of(struct catalog *c, server_id_t server); /* 0: none */
bool catalog_session_next(struct catalog *c, session_id_t after, struct catalog_session *out);

enum catalog_server_flag {
	CATALOG_SERVER_REFUSED = 1,  /* its disk shows less than is remembered: it gets no session */
	CATALOG_SERVER_BLANK = 2,    /* its disk was replaced: files up to complete_from are unknown */
	CATALOG_SERVER_MAPPED = 4,   /* in the current map */
	CATALOG_SERVER_DRAINED = 8,  /* taken out of the map */
	CATALOG_SERVER_FORGOTTEN = 16, /* the operator said that it will not come back */
	CATALOG_SERVER_ABSENT = 32,  /* it took no part in the restore, and has not registered since */
	CATALOG_SERVER_GIVEN_UP = 64, /* it was drained by the leader, and returns by itself (rebuild.h) */
	CATALOG_SERVER_REBUILT = 128, /* ... and its files have moved */
};

#define CATALOG_ENDED_MAX 8 /* sessions of a server that are remembered: what they held can be reclaimed */

struct catalog_server {
	server_id_t id;
	uint8_t kind;
	uint8_t flags;
	uint16_t site;                  /* 0: none known */
	char addr[ADDR_TEXT_MAX];
	char machine[MACHINE_NAME_MAX]; /* core; "": unknown */
	uint64_t boot, start, journal;  /* as last registered, or shown in heartbeats since (op_shown) */
	uint64_t disk;
	uint64_t total;
	uint64_t complete_from;         /* core: highest file id given when its disk was new */
	session_id_t session;           /* 0: none */
	session_id_t ended[CATALOG_ENDED_MAX]; /* the last ones that ended, newest first; 0: none */
};

bool catalog_server(struct catalog *c, server_id_t id, struct catalog_server *out);
server_id_t catalog_server_of(struct catalog *c, session_id_t id); /* open or ended; 0: not known any more */
session_id_t catalog_last_session(struct catalog *c, server_id_t id); /* open or ended; 0: it never had one */
bool catalog_knows_disk(struct catalog *c, server_id_t id, uint64_t disk); /* its own, or a replaced one */
/* True if another process registers with the server's disk, and shows less than is remembered (trap A8). */
bool catalog_disk_went_back(struct catalog *c, const struct msg_op_session *op);
/* Passes over those that are forgotten. */
bool catalog_server_next(struct catalog *c, server_id_t after, struct catalog_server *out);

/* Whether a directory, known by its random identity, has the server's id. */
enum catalog_identity {
	CATALOG_IDENTITY_NONE,     /* none is registered yet */
	CATALOG_IDENTITY_OWN,      /* this one */
	CATALOG_IDENTITY_OTHER,    /* another directory has it */
	CATALOG_IDENTITY_REPLACED, /* another directory took its place */
	CATALOG_IDENTITY_REFUSED,  /* it came while the server was alive */
};
enum catalog_identity catalog_identity(struct catalog *c, server_id_t server, uint64_t identity);

struct catalog_refused {
	server_id_t server;
	uint64_t identity;
	char addr[ADDR_TEXT_MAX]; /* the address it came from */
};
/* The next one that is refused; begin with zeros. */
bool catalog_refused_next(struct catalog *c, struct catalog_refused *r);

struct catalog_inode {
	struct msg_r_inode fields;   /* reply fields zero, INODE_FIELDS set */
	uint64_t parent;             /* directory: its parent; others: where a link was made last */
	session_id_t holder;         /* of the exclusive lease; 0: nobody */
	bool in_use;            /* it has a name, is in the trash, or has snapshots or clones that need it */
	bool deleted, kept;     /* its former name is known (trash.h); it is in the trash */
	bool pins_due;          /* a holder has to see to its pins, */
	bool pins_untold;       /* ... and the present one does not know that */
	bool doubted;           /* readers of its snapshots wait for a clean release */
	uint64_t retained;      /* pages that only they see */
	bool unclean;                /* the next grant has to be a recovery */
	bool damaged;                /* a restore found gaps in it: nobody gets its lease */
	session_id_t lost_by;        /* the session that held it when it ended, and may reclaim it; or 0 */
	bool recovering;             /* the present holder's grant was a recovery */
	server_id_t taken_by;        /* the server that was last granted a lease or a lock; 0: none yet */
	uint8_t refill;              /* bits: replicas on new disks, not marked stale yet */
	slot_sets_t quorums;         /* its list; 0: the usual one */
	struct version told;         /* size and times are newer than attribute records up to this one */
};

/* Where a regular file lies, and its list. The map is valid until the next call to the catalog. */
struct catalog_layout {
	const struct map *map;
	uint16_t site[SLOTS];
	slot_sets_t quorums;
};

bool catalog_layout(struct catalog *c, const struct catalog_inode *i, struct catalog_layout *out);
/* True if the file marks the server as out of sync, and it got a new disk after the file was made. */
bool catalog_is_blank(struct catalog *c, uint64_t ino, const struct stale_map *stale, server_id_t id);
unsigned catalog_new_disk_slots(struct catalog *c, uint64_t ino); /* those in the sites of such servers */

bool catalog_inode(struct catalog *c, uint64_t ino, struct catalog_inode *out);
/* True if the operator has accepted that some of the file is lost. *epoch: since when it is recovered that
 * way; 0: not yet. */
bool catalog_accepted(struct catalog *c, uint64_t ino, uint64_t *epoch);
bool catalog_lookup(struct catalog *c, uint64_t dir, struct span name, uint64_t *ino);
/* The spans of these two are valid until the next call to the catalog. */
struct catalog_entry {
	uint64_t cookie, ino;
	struct span name;
};
bool catalog_entry_next(struct catalog *c, uint64_t dir, uint64_t after, struct catalog_entry *out);
bool catalog_xattr(struct catalog *c, uint64_t ino, struct span name, struct span *value);
/* The file's stale map; `out` initialised by the caller, empty when there is none. */
bool catalog_stale(struct catalog *c, uint64_t ino, struct stale_map *out);

/* Files the session holds exclusively; files it has locks on. session 0 has none. */
bool catalog_lease_next(struct catalog *c, session_id_t s, uint64_t after, uint64_t *ino);
bool catalog_locked_next(struct catalog *c, session_id_t s, uint64_t after, uint64_t *ino);

/* On the wire (op_reclaim): owner, start, end u64, pid u32, type, flavour u8, little-endian. */
struct catalog_lock {
	session_id_t session;
	uint64_t owner;
	uint64_t start, end;   /* inclusive */
	uint32_t pid;
	uint8_t type;          /* F_RDLCK, F_WRLCK */
	uint8_t flavour;       /* enum lock_flavour */
};

/* Fills up to `max` (CATALOG_LOCKS_PER_FILE_MAX holds all); returns how many. */
unsigned catalog_locks(struct catalog *c, uint64_t ino, struct catalog_lock *out, unsigned max);
/* The session whose lock turn the request has to wait for; 0: none. */
session_id_t catalog_turn_in_the_way(struct catalog *c, const struct msg *m);
/* The first lock in the way of the one that session `s` asks for by op_lock or q_getlk; false: none. */
bool catalog_lock_blocker(struct catalog *c, session_id_t s, const struct msg_op_lock *want,
                          struct catalog_lock *out);

/* The session that was given this id and may still create the file; 0: none. */
session_id_t catalog_id_owner(struct catalog *c, uint64_t ino);

bool catalog_orphan_next(struct catalog *c, uint64_t after, uint64_t *ino);
/* Files unclean or with stale replicas, held or not. What an ended session held appears here within
 * the next entries: a session may have held very many files, and one entry must not take long. */
bool catalog_repair_next(struct catalog *c, uint64_t after, uint64_t *ino);
bool catalog_work_next(struct catalog *c, uint64_t after, uint64_t *ino); /* those, and files with pins_due */
/* The snapshots and clones that read from the file. */
bool catalog_user_next(struct catalog *c, uint64_t origin, uint64_t after, uint64_t *ino);
/* Of a snapshot: the pages that its origin retains, divided by the origin's pins. Else 0. */
uint64_t catalog_snapshot_share(struct catalog *c, uint64_t ino);
/* Files of a core server's new disk still have to be marked stale there: a few with each entry. */
bool catalog_refilling(const struct catalog *c);

/* The newest map (version 0, sites only, before the first core server). Valid until the next
 * apply that changes the map (watch) or reload. */
const struct map *catalog_map(const struct catalog *c);
unsigned catalog_copies(const struct catalog *c); /* of a new file, for figures of space: at least 1 */
/* Any version still in use; map_free() it. -ENOENT. */
MUST_CHECK int catalog_map_get(struct catalog *c, uint64_t version, struct map **out);

struct catalog_stats {
	uint64_t cluster;
	uint64_t incarnation;
	uint64_t last_file;      /* highest file id given */
	uint64_t inodes, files;  /* files: regular ones */
	uint64_t orphans, repairs, sessions;
	uint64_t map;
};
void catalog_get_stats(const struct catalog *c, struct catalog_stats *out);

/* --- upkeep --- */

static inline bool catalog_nearly_full(uint64_t used, uint64_t total) /* as kv_space() gives them */
{
	return used >= total / 5 * 4;
}

/* The last restore (restore.h). All 0: there was none. */
struct catalog_restored {
	uint8_t open;             /* the administrator has not ended it, so nothing is collected */
	server_id_t server;       /* the one vote, */
	uint64_t timeline, index; /* ... and the state that it began with */
	uint64_t wall, source_wall;
	uint64_t reported;        /* files */
};
struct catalog_restored catalog_restored(const struct catalog *c);
bool catalog_damaged_next(struct catalog *c, uint64_t after, uint64_t *ino);

/* Checks every invariant of the stored state, in full. 0, or ERR_CORRUPT and a sentence in `why`. */
MUST_CHECK int catalog_check(struct catalog *c, char *why, size_t size);
