/* What the catalog's files share. Not for other modules.
 *
 * Every record is a key of one letter and big-endian numbers, so that keys sort as their numbers
 * do, and a little-endian value:
 *
 *   m                   meta: identity, counters, applied index
 *   M version           an encoded map (map.h)          n version   how many files it places
 *   v server            a server as remembered          s session   an open session
 *   r session slot      a slot: sequence, cached reply
 *   i ino               an inode                        d dir name  entry: cookie, ino, type
 *   c dir cookie        the same entry in readdir order: ino, type, name
 *   x ino name          extended attribute              y ino       a symlink's target
 *   t ino               stale map (stale.h)             l ino       locks
 *   h session ino       holds it exclusively            k session ino  has locks on it
 *   o ino               orphan; "n": never named        u ino       wants repair: unclean or stale
 *   e session           ended, still named by index h and by inodes it held (expired_leases.c)
 *   a ino               its loss was accepted           b server    new disk: how far files are marked
 *   f session           ids that it may make files with (op_delegation.c)
 *   g ino               locks of ended sessions that may be claimed (reclaimable_locks.c)
 *   G ino               all locks of ended sessions, until somebody gets a conflicting one (the same file)
 *   j server identity   a directory that has the server's id, had it, or is refused (op_identity.c)
 *   Z, z id             the cluster's CA; the certificate of a server or an administrator (op_cert.c)
 *   J 0, J hash         the last number that a joining machine got; a token (op_token.c)
 *   T, T id             the present timeline, earlier ones (op_timeline.c)
 *   q ino               its list of quorums, unless that is the usual one (op_quorums.c)
 *   Q site              how many of these lists have a quorum within the site
 *   P 0                 the policy and the verdict (op_policy.c)
 *   N server            the machine of a core server    K server    the keys of its receipts
 *   V 0, V server       the hint servers, one that was removed (hints.c)
 *   W 0, W number       how many projects there are, a project (op_project.c)
 *   X number, Y number session  what a project uses, a loan of its quota (op_usage.c)
 *   R 0, D ino          the last restore; a file in which it found gaps (op_restore.c)
 *
 * Errors of the kv stick in catalog.rc, and reads then find nothing: handlers stay straight-line
 * code, and catalog_apply() fails as a whole. Handlers check first and change afterwards, so a
 * refused request changes nothing. */
#pragma once

#include "common/base/bytes.h"
#include "hint-server/catalog/bugs.h"
#include "hint-server/catalog/catalog.h"
#include "hint-server/catalog/operations.h"
#include "hint-server/catalog/projects.h"

#define FORMAT_VERSION 10 /* at WIRE_LEVEL_OLDEST; one more with each level, so that older programs refuse it */
#define SERVER_PAST_BOOTS 8
#define SERVER_PAST_DISKS 8
#define SWEEP_DEFAULT 1024
#define DIRENT_BYTES 22 /* in a listing: u64 ino, u64 next cookie, u32 type, u16 name length */
#define COOKIE_FIRST 3 /* 0: start, 1: after ".", 2: after ".." */
#define ID_COUNTER_BITS 48

#define KEY_BYTES_MAX (9 + NAME_BYTES_MAX + 1) /* room for the key next after the longest */

struct key {
	uint8_t bytes[KEY_BYTES_MAX];
	size_t len;
};

/* --- records: lists of (kind, name), as in msg.h --- */

/* balance: the map up to which files may be moved only to be spread (op_balance). */
#define META_RECORD(X) \
	X(u32, format) X(u64, cluster) X(u64, incarnation) X(u64, next_file) X(u64, next_session) \
	X(u64, map) X(u64, map_files) X(u64, applied) X(u64, inodes) X(u64, files) X(u64, orphans) \
	X(u64, repairs) X(u64, sessions) X(u32, session_ms) X(u32, margin_ms) X(u32, shared_ms) \
	X(u32, sweep) X(u64, balance) X(u8, balance_off)

/* It begins with what replies tell (INODE_FIELDS), but does not grow with them. state: as of when it was
 * stored, by whatever release; see reply_derive().
 * cookie: of the entry added last (directories). taken_by: server that was last granted a lease or
 * lock, at taken_index; other_index: when last another server was (A9, "lost handles"). lost_by:
 * session that held the exclusive lease when it ended, until somebody is granted it. */
#define INODE_RECORD(X) \
	X(u64, ino) X(u32, mode) X(u32, uid) X(u32, gid) X(u32, nlink) X(u64, rdev) X(u64, size) \
	X(u64, pages) X(u64, atime) X(u64, mtime) X(u64, ctime) X(u64, epoch) X(u64, map) \
	X(u16, site0) X(u16, site1) X(u16, site2) X(u32, moved0) X(u32, moved1) X(u32, moved2) \
	X(u8, block_shift) X(u8, state) \
	X(u64, holder) X(u64, parent) X(u16, flags) X(u64, cookie) X(u32, taken_by) \
	X(u64, taken_index) X(u64, other_index) X(u64, lost_by) X(u32, xattr_names) \
	X(u32, xattr_values) X(u64, told_epoch) X(u64, told_n)

/* The inode's record goes on with these, unless they only repeat taken_* (uses.c). They are like those, for
 * writes (wrote) and for writes or reads through a handle open for writing (used). */
#define INODE_USES(X) \
	X(u32, wrote_by) X(u64, wrote_index) X(u64, wrote_other) \
	X(u32, used_by) X(u64, used_index) X(u64, used_other) X(u8, watched)

#define SESSION_RECORD(X) X(u64, id) X(u32, server) X(u8, kind) X(u64, boot) X(u64, index)

/* began: the journal when the present boot registered; UINT64_MAX: on a new disk. */
#define SERVER_RECORD(X) \
	X(u32, id) X(u8, kind) X(u8, flags) X(u16, site) X(u64, boot) X(u64, start) X(u64, journal) \
	X(u64, total) X(u64, complete_from) X(u64, session) X(u64, disk) X(u64, opened) X(u64, began)

#define X(kind, name) FIELD_##kind(name)
struct meta {
	META_RECORD(X)
};
struct inode {
	INODE_RECORD(X)
	INODE_USES(X)
};
struct session_record {
	SESSION_RECORD(X)
	project_t project; /* follows in the record, unless it is 0 */
};
struct server_record {
	SERVER_RECORD(X)
	struct ended_session {
		session_id_t id;
		uint64_t index; /* of the log entry that ended the session */
	} ended[CATALOG_ENDED_MAX]; /* newest first; 0: none */
	uint64_t past[SERVER_PAST_BOOTS]; /* earlier boots, newest first; 0: none */
	uint64_t past_disk[SERVER_PAST_DISKS]; /* the same of disks that were replaced */
	char addr[ADDR_TEXT_MAX];
};
#undef X

enum inode_flag { /* of struct inode */
	INO_UNCLEAN = 1,   /* the next grant is a recovery */
	INO_RECOVER = 2,   /* the holder's grant was one, and is not done */
	INO_STALE = 4,     /* has a stale map */
	INO_LISTED = 8,    /* in the repair index; inode_store()'s own */
	INO_REFILL_0 = 16, /* replica 0 has a new disk, and the stale map does not show it yet */
	INO_REFILL = 7 * INO_REFILL_0, /* ... or 1, or 2 */
	INO_CAPS = 128,    /* has security.capability */
	INO_ACL = 256,
	INO_DEFAULT_ACL = 512,
	INO_QUORUMS = 1024, /* has a list of quorums */
	INO_DAMAGED = 2048,
	INO_UNWRITTEN = 4096, /* its last holder took it to restore a replica, and announced no write */
};

struct entry {
	uint64_t cookie;
	uint64_t ino;
	uint8_t type; /* mode >> 12 */
};

struct catalog {
	struct kv *kv;
	int rc;                /* first error of the kv since the batch began */
	bool batch;
	bool meta_dirty;
	struct meta meta;
	struct map *map;       /* version meta.map */
	struct map *old_map[3]; /* registry.c: versions looked at lately, decoded; NULL: none */
	unsigned used_old_map; /* the last one used: it is not replaced */
	struct {
		uint64_t by, to;        /* maps compared last (rebalance.c) */
		uint64_t left, differs; /* bit per site: a server has left it; its servers or shares differ */
		uint64_t renamed;       /* ... a server of it is on another machine */
		uint64_t had_sites, has_sites; /* that the file's project may use */
		struct map_safety had, has;
	} compared;
	uint64_t index;        /* of the entry being applied */
	struct session_record session; /* of the op being applied */
	session_id_t *ending;  /* ended sessions with leases left to tidy, ascending */
	size_t endings;
	struct swept {
		session_id_t session; /* the one being tidied: */
		uint64_t ino;         /* done up to this */
	} swept;
	struct catalog_policy policy;
	struct catalog_projects projects;
	struct catalog_restored restored;
	bool refilling;        /* files of new disks still have to be marked stale */
	bool accepts;          /* some file's loss was accepted; otherwise op_accept_loss.c need not look */
	struct given {         /* op_delegation.c: ids not used yet, of all sessions, as in the records */
		session_id_t session;
		uint64_t first, end, map;
	} *given;
	size_t givens;
	bool given_known;
	const struct catalog_watch *watch;
	void *watch_ctx;
	uint64_t parent_read; /* the directory that prefetch.c read last */
	uint8_t *scratch;
	size_t scratch_bytes;
};

/* --- db.c: keys and raw access --- */

struct key key1(char letter, uint64_t a);
struct key key2(char letter, uint64_t a, uint64_t b);
struct key key_name(char letter, uint64_t a, struct span name); /* name: at most NAME_BYTES_MAX */

bool db_get(struct catalog *c, const struct key *k, struct kv_span *value);
void db_put(struct catalog *c, const struct key *k, const void *p, size_t len);
void db_mark(struct catalog *c, const struct key *k); /* an index entry without a value */
void db_del(struct catalog *c, const struct key *k);  /* absent: nothing happens */
/* First key >= *from that starts with its first `prefix` bytes; *from becomes that key. */
bool db_seek(struct catalog *c, struct key *from, size_t prefix, struct kv_span *value);
void db_walk(struct catalog *c, const struct key *from, size_t prefix, kv_each *each, void *ctx);
/* First number > `after` behind letter (and `a`, when two is set) in an index. */
bool db_next(struct catalog *c, char letter, uint64_t after, uint64_t *out);
bool db_next2(struct catalog *c, char letter, uint64_t a, uint64_t after, uint64_t *out);
/* Memory of at least `bytes`, the catalog's own, until the next call. */
uint8_t *catalog_scratch(struct catalog *c, size_t bytes);
/* Stored data cannot be what was written: catalog.rc becomes ERR_CORRUPT. */
void db_corrupt(struct catalog *c);

/* --- query.c --- */

uint32_t dirents_bytes(const struct msg_q_readdir *q); /* the most that its answer has */

/* --- meta.c --- */

void meta_changed(struct catalog *c);
file_id_t meta_last_file(const struct meta *m);
file_id_t meta_new_file(struct catalog *c, project_t project);
session_id_t meta_new_session(struct catalog *c);
/* True if `ino` once existed in this catalog, and does not any more (A15). */
bool meta_file_gone(struct catalog *c, uint64_t ino);
int meta_flush(struct catalog *c);

/* --- inode.c --- */

bool inode_load(struct catalog *c, uint64_t ino, struct inode *out);
void inode_store(struct catalog *c, struct inode *i); /* also updates the state and the repair index */
uint8_t inode_state(const struct inode *i); /* enum inode_state */
void inode_remove(struct catalog *c, struct inode *i); /* with everything that belongs to it */
void inode_set_holder(struct catalog *c, struct inode *i, session_id_t holder);
/* A new file becomes an orphan that may still get a name, once (O_TMPFILE). */
void inode_make_nameless(struct catalog *c, struct inode *i);
bool inode_nameless(struct catalog *c, const struct inode *i);
void inode_unmark_orphan(struct catalog *c, const struct inode *i); /* it gets a name */
/* One link less; at zero it becomes an orphan. A directory loses all. */
void inode_drop_link(struct catalog *c, struct inode *i, uint64_t now);
void inode_set_stale(struct catalog *c, struct inode *i, const struct stale_map *s);
static inline bool inode_is(const struct inode *i, uint32_t type)
{
	return (i->mode & 0170000u) == type;
}

void reply_inode(struct msg_r_inode *r, const struct inode *i);
void answer_inode(struct msg_r_inode *r, const struct inode *i); /* for queries: with reply_derive() done */
void reply_lease(struct msg_r_lease *r, const struct inode *i);
/* Adds to the inode's state in a reply what the first release did not store. Slots keep the reply without
 * it, as voters of level 25 do. */
void reply_derive(struct catalog *c, struct msg *reply);
/* r->stale := the file's stale runs. */
void reply_stale(struct catalog *c, struct catalog_reply *reply, uint64_t ino);

/* --- entry.c: names in directories --- */

enum status name_check(struct span name); /* OK, INVALID, NAME_TOO_LONG */
bool entry_find(struct catalog *c, uint64_t dir, struct span name, struct entry *out);
/* The caller stores `dir`, whose size and cookie change. */
void entry_add(struct catalog *c, struct inode *dir, struct span name, const struct inode *i);
void entry_remove(struct catalog *c, struct inode *dir, struct span name, const struct entry *e);
/* The name now leads to `i`; its place in readdir stays. */
/* Another name that nothing has, in the same directory and at the same place. */
void entry_rename(struct catalog *c, uint64_t dir, struct span name, const struct entry *e,
                  struct span new_name);
void entry_replace(struct catalog *c, uint64_t dir, struct span name, const struct entry *e,
                   const struct inode *i);
/* The first entry behind `cookie`; name points into the kv. */
bool entry_next(struct catalog *c, uint64_t dir, uint64_t cookie, struct entry *out,
                struct span *name);
/* Calls each() for the entries behind `cookie`, until it returns false. It may not use the catalog. */
typedef bool entry_each(void *ctx, const struct entry *e, struct span name);
void entries_walk(struct catalog *c, uint64_t dir, uint64_t cookie, entry_each *each, void *ctx);
/* True if directory `below` is `dir` or lies under it. */
bool entry_is_below(struct catalog *c, uint64_t below, uint64_t dir);

/* --- registry.c: servers, sessions and the map --- */

bool server_load(struct catalog *c, server_id_t id, struct server_record *out);
void server_store(struct catalog *c, const struct server_record *s);
bool session_load(struct catalog *c, session_id_t id, struct session_record *out);
void session_store(struct catalog *c, const struct session_record *s);
void machine_load(struct catalog *c, server_id_t id, char out[MACHINE_NAME_MAX]);
bool machine_store(struct catalog *c, server_id_t id, struct span name); /* false: that is no name */
void map_count(struct catalog *c, uint64_t version, int files); /* one more or one less file is placed by it */
/* Takes over `next`; the one before stays while files name it or an older one. */
void map_publish(struct catalog *c, struct map *next);
/* Valid until the second call after this one; NULL: there is no such version. */
const struct map *map_cached(struct catalog *c, uint64_t version);
void map_cache_drop(struct catalog *c); /* after an import, when versions may mean other maps */
int map_read(struct catalog *c);

/* Puts the server into the map: a new version, unless it is there with the same data, or is drained.
 * NO_SPACE. */
enum status map_enter(struct catalog *c, const struct server_record *s); /* op_drain.c */

/* --- rebalance.c --- */

#define INODE_SITES(i) ((const uint16_t[REPLICAS]){(i)->site0, (i)->site1, (i)->site2})

void inode_set_map(struct catalog *c, struct inode *i, uint64_t version); /* op_move.c */
/* For a release with SITE_FITTED. The caller stores the inode (op_reshape.c). */
void reshape_released(struct catalog *c, struct inode *i, const struct msg_op_release *op);
/* Moves the replica as the release says, if that is possible. The caller stores the inode (op_move.c). */
void move_released(struct catalog *c, struct inode *i, const struct msg_op_release *op);
/* True if the core server that asks may delete some of an existing file: question and answer of q_files. */
bool placing_may_go(struct catalog *c, const uint8_t *asked, server_id_t asker, uint8_t *answer);

/* --- op_quorums.c, op_policy.c --- */

slot_sets_t quorums_load(struct catalog *c, const struct inode *i); /* 0: the usual list */
void quorums_store(struct catalog *c, struct inode *i, slot_sets_t list); /* the caller stores the inode */
/* The sets of slots that are up to date in some block, by the stale map. */
slot_sets_t quorums_in_sync(struct catalog *c, const struct inode *i, const struct map *map);
void quorums_released(struct catalog *c, struct inode *i); /* cleanly */
int policy_read(struct catalog *c);
void policy_begin(struct catalog *c);       /* of a new cluster */
void policy_lift_verdict(struct catalog *c);
void policy_map_changed(struct catalog *c, const struct map *before);

/* --- op_create.c --- */

/* Placement of a new file, and with `holder` the lease that saves the creator a round trip. False: the map has
 * too few core servers. */
bool new_file_place(struct catalog *c, struct inode *i, const struct map *map, uint16_t home,
                    uint8_t block_shift, session_id_t holder);
bool new_file_shift_ok(unsigned block_shift);
bool symlink_ok(struct span target);
void symlink_store(struct catalog *c, struct inode *i, struct span target);

/* --- op_delegation.c: ids given to a session for files that it makes by itself --- */

struct ids {
	uint64_t first, end; /* [first, end) are left */
	uint64_t map;        /* the map that places them, and is kept for them */
	bool old;            /* given before a core server got its new disk */
};
#define IDS_RANGES_MAX 4

/* The session's unused ids, ascending; returns how many ranges. */
unsigned ids_load(struct catalog *c, session_id_t s, struct ids out[IDS_RANGES_MAX]);
void ids_drop(struct catalog *c, session_id_t s); /* the session has ended: it will create no more files */
void ids_age(struct catalog *c);                  /* a core server has a new disk */
void ids_used(struct catalog *c, uint64_t last);  /* the session's ids up to that are used, or never will be */
uint64_t ids_of_project(struct catalog *c, project_t number); /* how many all sessions have left */

/* --- op_project.c, op_usage.c --- */

int projects_read(struct catalog *c);
void project_make_again(struct catalog *c, project_t number, struct span name, uint64_t now); /* in a restore */
bool project_admits(struct catalog *c, const struct msg_op_session *op);
void usage_add(struct project_usage *u, const struct inode *i, int sign);
/* Before an inode of a project is stored, or with next NULL removed. */
void usage_follow(struct catalog *c, uint64_t ino, const struct inode *next);
bool quota_takes_file(struct catalog *c, project_t number);
uint64_t quota_ids(struct catalog *c, project_t number, uint64_t want); /* how many may be given */
void loans_drop(struct catalog *c, project_t number);

/* --- op_accept_loss.c --- */

int accept_read(struct catalog *c);
void accept_ask(struct catalog *c, uint64_t ino);    /* the operator accepts the file's loss */
bool accept_asked(struct catalog *c, uint64_t ino);  /* ... and no recovery has done it yet */
void accept_done(struct catalog *c, const struct inode *i); /* the file was given back clean */

/* --- expired_leases.c: the leases of ended sessions --- */

int ending_read(struct catalog *c);
/* The session has ended: its exclusive leases are lost from now on, whether the inodes say so yet or not. */
void ending_add(struct catalog *c, session_id_t s);
/* For inode_load() only: shows an inode whose holder has ended as it will be once it is updated. */
void ending_apply(const struct catalog *c, struct inode *i);
/* A bounded piece of work, the same on every voter; once per entry. */
void ending_sweep(struct catalog *c);

/* --- refill.c: core servers with new disks --- */

int refill_read(struct catalog *c);
void refill_add(struct catalog *c, server_id_t server);
void refill_sweep(struct catalog *c);
/* Moves the flags for new disks into the stale map, as far as it has room: nobody holds the file. */
void refill_apply(struct catalog *c, struct inode *i);
void refill_keep(struct catalog *c, struct inode *i); /* for a holder who does not know of the new disk */
bool refill_wanted(struct catalog *c, const struct inode *i); /* one of three sites is stale as a whole */
/* Before a holder's stale map replaces the stored one: adds the servers with new disks that only this one
 * has. */
void refill_carry(struct catalog *c, const struct inode *i, struct stale_map *to);
bool ending_has(const struct catalog *c, session_id_t s);

/* --- reply.c --- */

uint8_t *reply_bytes(struct catalog_reply *r, size_t len); /* memory for spans */
void reply_start(struct catalog_reply *r, enum msg_type type, const struct msg *op,
                 enum status status);
/* Adds one to r_hold.refused: reply_bytes() has reserved the memory. */
void reply_refuse(struct catalog_reply *r, uint64_t ino, enum status status);

/* --- op_*.c: each answers with the status and fills *reply --- */

typedef enum status catalog_op(struct catalog *c, const struct msg *op,
                               struct catalog_reply *reply);

#define OP(name, ...) catalog_op name;
CATALOG_OPERATIONS(OP)
#undef OP

/* Ends a session that exists: leases become unclean, locks drop, slots go. */
void session_end(struct catalog *c, const struct session_record *s);

/* --- uses.c: what others did with a file while a client was away --- */

bool uses_known(const struct catalog *c); /* the level has them */
void uses_assume(struct inode *i);        /* nothing was recorded: every grant counts as a write */
bool uses_assumed(const struct inode *i); /* ... and that is all that the inode says */
/* The session's server gets a lease or a lock, or announces a use. The caller stores the inode. */
void uses_note(struct catalog *c, struct inode *i, enum file_use use);
void uses_watch(struct catalog *c, uint64_t ino); /* a client that is away has left locks */
/* True if a server but `mine` has had a lease or lock after that entry; if it has used the file in a way that
 * takes it from a writer, or from a reader. */
bool uses_taken(const struct inode *i, server_id_t mine, uint64_t index);
bool uses_fence(const struct inode *i, server_id_t mine, uint64_t index, bool writer);

/* --- op_level.c --- */

uint32_t level_format(unsigned level); /* meta.format at that level */

/* --- op_timeline.c --- */

enum status timeline_begin(struct catalog *c, uint64_t id); /* with the entry being applied; EXISTS */
void timeline_begin_history(struct catalog *c, uint64_t id); /* the same, and forgets all earlier ones */

/* --- op_restore.c --- */

int restored_read(struct catalog *c);
void restored_store(struct catalog *c);
void inode_set_damaged(struct catalog *c, struct inode *i, bool damaged); /* the caller stores the inode */

/* --- op_identity.c --- */

bool identities_sound(struct catalog *c); /* catalog_check()'s own */
bool hints_sound(struct catalog *c);      /* the same */

/* --- op_attr.c: what is taken away when a file is written --- */

/* True if that mode gives the file setuid or setgid, which it does not have now. */
bool mode_gives_rights(const struct inode *i, uint32_t mode);
/* True if another session holds the file. A holder clears setuid, setgid and capabilities when it writes, and
 * knows about them from its lease: so they can only be set while nobody else holds one. */
bool held_by_other(const struct inode *i, session_id_t session);

/* --- op_xattr.c --- */

#define XATTR_CAPS "security.capability"

/* True if the change gives the file capabilities, setuid or setgid. */
bool xattr_gives_rights(const struct msg_op_setxattr *op, const struct inode *i);
/* The caller stores the inode, which has the attributes' total size. */
void xattr_put(struct catalog *c, struct inode *i, struct span name, struct span value);
bool xattr_remove(struct catalog *c, struct inode *i, struct span name); /* there was one */
/* Changes the ACL to match a new mode. */
void acl_follow(struct catalog *c, struct inode *i);
/* The mode of a new inode, and its ACLs, from what was asked for and the directory. */
void acl_inherit(struct catalog *c, struct inode *i, const struct inode *dir, uint32_t umask);

/* --- op_lock.c: the locks of an inode --- */

/* Remembers how far core servers were, in op_shown's form. INVALID: what comes before the error is kept. */
enum status shown_take(struct catalog *c, struct span shown, bool member);
void receipt_key_store(struct catalog *c, server_id_t id, uint64_t key);
/* Sets all locks of op_reclaim or none. AGAIN: another session's lock is in the way; INVALID, NO_SPACE. */
enum status locks_restore(struct catalog *c, const struct msg_op_reclaim *op);
/* True if another client holds any lock on the file; if one may have had a lock that conflicts with these. */
bool locks_of_others(struct catalog *c, const struct msg_op_reclaim *op);
bool locks_passed_on(struct catalog *c, const struct msg_op_reclaim *op);
void locks_drop_session(struct catalog *c, uint64_t ino, session_id_t s);
void locks_drop_all(struct catalog *c, uint64_t ino);

/* --- reclaimable_locks.c: locks whose owners may claim them after the session has ended --- */

struct lock_table;
/* Of those held, the session's that may be claimed; pid != 0: only what `of` unlocks. */
void left_add(struct catalog *c, uint64_t ino, const struct lock_table *held, const struct catalog_lock *of);
/* Somebody else had it since, or has used the file: it cannot be claimed. */
bool left_passed_on(struct catalog *c, const struct inode *i, const struct catalog_lock *claimed, bool writer);
bool left_has(struct catalog *c, uint64_t ino, const struct catalog_lock *claimed); /* a record of it */
/* `before`: the session that had this very lock, if it is reclaimed; else 0. */
void left_granted(struct catalog *c, uint64_t ino, const struct catalog_lock *l, session_id_t before);
void left_used(struct catalog *c, uint64_t ino, enum file_use use);
/* The locks that ended sessions left, and that nobody has had since. The caller frees the table. */
void left_by_sessions(struct catalog *c, uint64_t ino, struct lock_table *t);
void locks_load(struct catalog *c, char letter, uint64_t ino, struct lock_table *t); /* op_lock.c */

/* --- markers.c: locks that stand for opens --- */

/* Gives it its range. False: it is not valid. */
bool marker_prepare(const struct catalog *c, struct catalog_lock *l);
/* The same client's newest marker under another session or owner; NULL: none. */
const struct catalog_lock *marker_elsewhere(const struct lock_table *held, const struct catalog_lock *m);
/* Another server was the last to write the file, and began after the marker was set. */
bool marker_overwritten(struct catalog *c, uint64_t ino, const struct catalog_lock *m);
/* The same of a marker that is claimed while the client's former server still has it. */
bool marker_lost_elsewhere(struct catalog *c, uint64_t ino, const struct catalog_lock *claimed);
/* For q_getlk: the asker's own marker, if another server has written the file since it was set; else NULL. */
const struct catalog_lock *marker_test(struct catalog *c, uint64_t ino, const struct lock_table *held,
                                       const struct catalog_lock *want);
void left_drop(struct catalog *c, uint64_t ino);
